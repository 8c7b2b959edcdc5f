//! An application as its group's coordinator describes it, in one form for both group protocols.

use std::collections::BTreeMap;

use client::messages::streams_group_describe_response::{self as described, DescribedGroup, TaskIds};
use client::messages::{DescribeGroupsRequest, StreamsGroupDescribeRequest};
use client::{Cluster, Error, ErrorCode, Str};
use cluster_view::ask;
use cluster_view::groups::{GroupKind, Listed};
use serde::Serialize;
use utoipa::ToSchema;

use super::classic;
use super::names::InternalTopics;
use crate::list::{Cell, ToCell};

/// The application's `group.protocol`.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Protocol {
    Streams,
    Classic,
}

impl ToCell for Protocol {
    fn to_cell(&self) -> Cell<'_> {
        Cell::Text(["streams", "classic"][*self as usize].into())
    }
}

/// The id of a subtopology, and a partition.
pub type Task = (String, i32);

pub struct Application {
    pub group: Listed,
    pub protocol: Protocol,
    pub subtopologies: BTreeMap<String, Subtopology>,
    /// The changelogs whose subtopology is not known.
    pub other_changelogs: Vec<Str>,
    pub threads: Vec<Thread>,
}

#[derive(Default)]
pub struct Subtopology {
    /// Each topic that it reads, and whether that is a repartition topic.
    pub sources: BTreeMap<Str, bool>,
    pub repartition_sinks: Vec<Str>,
    pub changelogs: Vec<Str>,
}

/// A member of the group.
#[derive(Default)]
pub struct Thread {
    pub process_id: String,
    pub client_id: String,
    pub host: String,
    /// `application.server`.
    pub endpoint: Option<String>,
    pub active: Vec<Task>,
    /// With the tasks that warm up before they move here.
    pub standby: Vec<Task>,
}

impl Application {
    /// All changelogs, each with the id of its subtopology.
    pub fn changelogs(&self) -> impl Iterator<Item = (Option<&String>, &Str)> {
        let placed = self.subtopologies.iter();
        let placed = placed.flat_map(|(id, one)| one.changelogs.iter().map(move |topic| (Some(id), topic)));
        placed.chain(self.other_changelogs.iter().map(|topic| (None, topic)))
    }
}

impl Thread {
    /// The name of the thread's instance: its endpoint, or else its `client.id`.
    pub fn instance(&self) -> &str {
        let client_id = self.client_id.rsplit_once("-StreamThread-").map(|(instance, _)| instance);
        self.endpoint.as_deref().or(client_id).unwrap_or(&self.client_id)
    }
}

/// The error for a group of something else.
pub fn is_none(id: &str) -> Error {
    Error::Broker(ErrorCode::GroupIdNotFound, Some(format!("The group '{id}' is not a Streams application.")))
}

/// Describes applications whose groups have one kind and one coordinator.
pub async fn describe(
    cluster: &Cluster,
    coordinator: i32,
    kind: GroupKind,
    ids: &[Str],
    internal: &InternalTopics,
) -> Result<Vec<Result<Application, Error>>, Error> {
    let listed =
        |id: &Str, state: &Str| Listed { id: id.clone(), kind, state: state.to_string(), coordinator };
    Ok(match kind {
        GroupKind::Streams => {
            let request = StreamsGroupDescribeRequest { group_ids: ids.to_vec(), ..Default::default() };
            Vec::from_iter(ask(cluster, coordinator, &request).await?.groups.iter().map(|group| {
                Error::check(group.error_code, group.error_message.as_ref())?;
                Ok(of_streams_group(listed(&group.group_id, &group.group_state), group))
            }))
        }
        GroupKind::Classic => {
            let request = DescribeGroupsRequest { groups: ids.to_vec(), ..Default::default() };
            Vec::from_iter(ask(cluster, coordinator, &request).await?.groups.iter().map(|group| {
                Error::check(group.error_code, group.error_message.as_ref())?;
                let id = &group.group_id;
                classic::application(listed(id, &group.group_state), group, internal.of_group(id))
                    .ok_or_else(|| is_none(id))
            }))
        }
        _ => ids.iter().map(|id| Err(is_none(id))).collect(),
    })
}

fn of_streams_group(group: Listed, described: &DescribedGroup) -> Application {
    let subtopologies =
        described.topology.iter().flat_map(|topology| topology.subtopologies.iter().flatten());
    let subtopologies = subtopologies.map(|one| {
        let repartitioned = one.repartition_source_topics.iter().map(|topic| (topic.name.clone(), true));
        let subtopology = Subtopology {
            sources: one
                .source_topics
                .iter()
                .map(|name| (name.clone(), false))
                .chain(repartitioned)
                .collect(),
            repartition_sinks: one.repartition_sink_topics.clone(),
            changelogs: one.state_changelog_topics.iter().map(|topic| topic.name.clone()).collect(),
        };
        (one.subtopology_id.to_string(), subtopology)
    });
    Application {
        group,
        protocol: Protocol::Streams,
        subtopologies: subtopologies.collect(),
        other_changelogs: Vec::new(),
        threads: described.members.iter().map(thread).collect(),
    }
}

fn thread(member: &described::Member) -> Thread {
    let tasks = |all: &[TaskIds]| {
        let of = |ids: &TaskIds| {
            Vec::from_iter(ids.partitions.iter().map(|at| (ids.subtopology_id.to_string(), *at)))
        };
        Vec::from_iter(all.iter().flat_map(of))
    };
    let assignment = &member.assignment;
    Thread {
        process_id: member.process_id.to_string(),
        client_id: member.client_id.to_string(),
        host: member.client_host.trim_start_matches('/').to_owned(),
        endpoint: member.user_endpoint.as_ref().map(|at| format!("{}:{}", at.host, at.port)),
        active: tasks(&assignment.active_tasks),
        standby: [tasks(&assignment.standby_tasks), tasks(&assignment.warmup_tasks)].concat(),
    }
}
