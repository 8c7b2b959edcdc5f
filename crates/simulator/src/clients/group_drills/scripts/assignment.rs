//! The broker's assignments: which assignor runs, what it yields, how often it runs, and which topics a regular
//! expression finds.

use std::collections::BTreeSet;

use protocol::messages::streams_group_describe_response::{Member as StreamsMember, TaskIds};
use protocol::{ErrorCode, Response, Str};

use super::super::admin::Times;
use super::super::drill::{Drill, Outcome, require};
use super::super::members::{Member, Protocol};
use crate::clients::application::{self, indexes, of_topic};
use crate::invariants::handovers::Partitions;

/// Whether these numbers differ by at most one.
fn is_balanced(counts: impl Iterator<Item = usize> + Clone) -> bool {
    counts.clone().max().unwrap_or(0) <= counts.min().unwrap_or(0) + 1
}

/// The group uses the assignor that most members ask for.
pub async fn assignors(drill: &mut Drill) -> Outcome {
    drill.configure(Times::IMMEDIATE).await;
    let (majority, minority) =
        if drill.random.one_in(2) { ("range", "uniform") } else { ("uniform", "range") };
    let mut wishes = [majority; 3];
    wishes[drill.random.below(3) as usize] = minority;
    for assignor in wishes {
        let mut member = Member { assignor: Some(assignor), ..drill.new_member(Protocol::Consumer) };
        drill.join(&mut member).await?;
    }
    drill.allow_failover().await;
    let answer = drill.send_describe(drill.group.clone(), Protocol::Consumer).await;
    answer.accepted("of an administrator")?;
    let Response::ConsumerGroupDescribe(described) = answer.response else {
        unreachable!("it was asked for")
    };
    let group = &described.groups[0];
    require(group.assignor_name == majority, || format!("{wishes:?} have chosen {}", group.assignor_name))?;
    let mut targets: Vec<Partitions> = Vec::new();
    for member in &group.members {
        let topics = member.target_assignment.topic_partitions.iter();
        targets.push(topics.flat_map(|topic| of_topic(topic.topic_id, topic.partitions.clone())).collect());
    }
    let mut assigned: Vec<_> = targets.iter().flatten().copied().collect();
    assigned.sort();
    let has_shape = match majority {
        "uniform" => is_balanced(targets.iter().map(Partitions::len)),
        _ => drill.inputs.iter().all(|input| {
            let mut ranges = targets.iter().map(|target| indexes(target, input.id));
            is_balanced(ranges.clone().map(|range| range.len()))
                && ranges.all(|range| range.windows(2).all(|pair| pair[0] + 1 == pair[1]))
        }),
    };
    require(has_shape && assigned.into_iter().eq(drill.all_partitions()), || {
        format!("the assignor {majority} has made {targets:?}")
    })
}

/// A regular expression must match the whole name, and can match internal topics.
pub async fn pattern(drill: &mut Drill) -> Outcome {
    drill.configure(Times::IMMEDIATE).await;
    let [whole, partial] = drill.inputs.clone();
    let pattern = format!("{}|{}|__consumer_.*", whole.name, &partial.name[1..]);
    let mut member =
        Member { topics: Vec::new(), pattern: Some(pattern.into()), ..drill.new_member(Protocol::Consumer) };
    // The first heartbeat searches, and the second one assigns.
    drill.join(&mut member).await?;
    drill.heartbeat(&mut member).await?;
    let all = drill.all_partitions();
    require(&member.owned & &all == whole.partitions() && !member.owned.is_subset(&all), || {
        format!("{:?} has found {:?}", member.pattern, member.owned)
    })?;
    let invalid = Member { pattern: Some("(".into()), ..member };
    drill
        .send_heartbeat(&invalid)
        .await
        .refused(ErrorCode::InvalidRegularExpression, "with an open group")?;
    drill.require_state(Protocol::Consumer, "Stable").await
}

/// The assignor waits for the assignment interval, except for the first member of an empty consumer group.
pub async fn interval(drill: &mut Drill, protocol: Protocol) -> Outcome {
    drill.configure(Times { assignment_interval_ms: 15_000, ..Times::IMMEDIATE }).await;
    let all = drill.all_partitions();
    let mut first = drill.new_member(protocol);
    if protocol == Protocol::Consumer {
        let mut earlier = drill.new_member(protocol);
        drill.join(&mut earlier).await?;
        drill.leave(&earlier).await.accepted("of the last member")?;
    }
    drill.join(&mut first).await?;
    first.require_owned(&all, "the first member of an empty group")?;
    let mut second = drill.new_member(protocol);
    drill.join(&mut second).await?;
    drill.heartbeat(&mut first).await?;
    first.require_owned(&all, "the first member within the assignment interval")?;
    drill.require_state(protocol, "Assigning").await?;
    drill.configure(Times::IMMEDIATE).await;
    drill.heartbeat(&mut first).await?;
    require(first.owned != all, || "a shorter assignment interval has no effect".to_owned())
}

fn tasks(lists: &[TaskIds]) -> impl Iterator<Item = (&Str, i32)> + Clone {
    lists.iter().flat_map(|list| list.partitions.iter().map(|partition| (&list.subtopology_id, *partition)))
}

/// Checks the targets of the application's streams group. Its members share processes and have standbys.
pub async fn sticky_assignor(drill: &mut Drill) -> Outcome {
    if !drill.are_logs_whole {
        drill.give_up().await;
    }
    let answer = drill.send_describe(drill.group.clone(), Protocol::Streams).await;
    let Response::StreamsGroupDescribe(described) = answer.response else { unreachable!("it was asked for") };
    let group = &described.groups[0];
    if !matches!(&*group.group_state, "Reconciling" | "Stable") {
        drill.give_up().await;
    }
    let active = |member: &StreamsMember| tasks(&member.target_assignment.active_tasks).count();
    require(is_balanced(group.members.iter().map(active)), || {
        format!("active tasks are uneven in {group:?}")
    })?;
    let mut copies = BTreeSet::new();
    for StreamsMember { process_id, target_assignment: target, .. } in &group.members {
        for task in tasks(&target.active_tasks).chain(tasks(&target.standby_tasks)) {
            require(copies.insert((process_id, task)), || {
                format!("{process_id} has {task:?} twice in {group:?}")
            })?;
        }
    }
    let processes: BTreeSet<_> = group.members.iter().map(|member| &member.process_id).collect();
    let standbys =
        group.members.iter().flat_map(|member| tasks(&member.target_assignment.standby_tasks)).count();
    let expected = if processes.len() > 1 { application::COUNTING_TASKS as usize } else { 0 };
    require(standbys == expected, || format!("{standbys} standbys instead of {expected} are in {group:?}"))
}
