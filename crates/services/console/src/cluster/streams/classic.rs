//! An application on the classic group protocol. Its coordinator holds only the bytes that the members exchange. They
//! name the instances, their tasks and the partitions that each task reads, and only while the group is stable.

use std::collections::BTreeMap;

use client::Str;
use client::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use cluster_view::groups::{Listed, STREAMS_ASSIGNOR};
use streams_rules::TaskId;
use streams_rules::user_data::{MemberAssignment, Subscription};

use super::application::{Application, Protocol, Subtopology, Thread};
use super::names::{self, CHANGELOG, REPARTITION};

/// None if the group has another assignor, or neither an assignor nor internal topics.
pub fn application(group: Listed, described: &DescribedGroup, internal: &[Str]) -> Option<Application> {
    let assignor = described.protocol_data.as_str();
    if assignor != STREAMS_ASSIGNOR && (!assignor.is_empty() || internal.is_empty()) {
        return None;
    }
    let mut subtopologies: BTreeMap<String, Subtopology> = BTreeMap::new();
    let mut threads = Vec::new();
    for member in &described.members {
        let assignment = MemberAssignment::decode(member.member_assignment.clone()).unwrap_or_default();
        for (task, partitions) in assignment.active.iter().chain(&assignment.standby) {
            let topics = partitions.iter().map(|one| &*one.topic);
            let topics = topics.map(|topic| (Str::from(topic), names::is_repartition(&group.id, topic)));
            subtopologies.entry(task.subtopology.to_string()).or_default().sources.extend(topics);
        }
        threads.push(thread(member, &assignment));
    }
    let mut other_changelogs = Vec::new();
    for changelog in internal {
        let Some(stem) = changelog.strip_suffix(CHANGELOG) else { continue };
        // The DSL names the repartition topic before an aggregation after the aggregation's store.
        let (input, is_alone) = (Str::from(format!("{stem}{REPARTITION}")), subtopologies.len() == 1);
        match subtopologies.values_mut().find(|one| is_alone || one.sources.contains_key(&input)) {
            Some(owner) => owner.changelogs.push(changelog.clone()),
            None => other_changelogs.push(changelog.clone()),
        }
    }
    Some(Application { group, protocol: Protocol::Classic, subtopologies, other_changelogs, threads })
}

fn thread(member: &DescribedGroupMember, assignment: &MemberAssignment) -> Thread {
    let task = |task: &TaskId| (task.subtopology.to_string(), task.partition);
    let mut thread = Thread {
        client_id: member.client_id.to_string(),
        host: member.client_host.trim_start_matches('/').to_owned(),
        active: assignment.active.keys().map(task).collect(),
        standby: assignment.standby.keys().map(task).collect(),
        ..Default::default()
    };
    match Subscription::decode(member.member_metadata.clone()).filter(|it| !it.is_from_the_future) {
        Some(Subscription { process_id: (high, low), host, .. }) => {
            let digits = format!("{high:016x}{low:016x}");
            thread.process_id = [0..8, 8..12, 12..16, 16..20, 20..32].map(|part| &digits[part]).join("-");
            thread.endpoint = host.map(|host| host.to_string());
        }
        None => thread.process_id = thread.instance().to_owned(),
    }
    thread
}
