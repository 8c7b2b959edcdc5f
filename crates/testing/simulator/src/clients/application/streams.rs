//! StreamsGroupHeartbeat (KIP-1071). Each input topic has a subtopology of the same name, which writes to a repartition
//! topic. The counting subtopology reads that topic and has a changelog, so its tasks have standbys. The broker creates
//! both internal topics.

use protocol::messages::streams_group_heartbeat_request::{Subtopology, TaskIds, TopicInfo, Topology};
use protocol::messages::{
    StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse, streams_group_heartbeat_response,
};
use protocol::{ApiKey, Str};
use types::{TopicIdPartition, Uuid};

use super::heartbeat::{Answer, Heartbeat};
use super::instance::Instance;
use super::{GROUP, indexes, inputs, of_topic};
use crate::clients::member::REBALANCE_MS;
use crate::commands::ClientContext;
use crate::invariants::handovers::Partitions;
use crate::model::Model;

const COUNTING: &str = "counting";
pub const COUNTING_TASKS: i32 = 2;
const REPARTITION_TOPIC: &str = "application-repartition";
/// This stands for the id of the repartition topic, which the members never learn.
const REPARTITION_ID: Uuid = Uuid::ZERO;

pub(super) fn counting_tasks() -> impl Iterator<Item = TopicIdPartition> {
    of_topic(REPARTITION_ID, 0..COUNTING_TASKS)
}

fn topology(model: &Model) -> Topology {
    let replication_factor = model.nodes.min(2) as i16;
    let internal = |name: &str, partitions| {
        vec![TopicInfo { name: name.into(), partitions, replication_factor, topic_configs: Vec::new() }]
    };
    let readers = inputs(model).map(|topic| Subtopology {
        subtopology_id: topic.name.clone(),
        source_topics: vec![topic.name.clone()],
        repartition_sink_topics: vec![REPARTITION_TOPIC.into()],
        ..Default::default()
    });
    let counting = Subtopology {
        subtopology_id: COUNTING.into(),
        repartition_source_topics: internal(REPARTITION_TOPIC, COUNTING_TASKS),
        state_changelog_topics: internal("application-changelog", 0),
        ..Default::default()
    };
    Topology { epoch: 0, subtopologies: readers.chain([counting]).collect() }
}

/// The id of each subtopology, and the id of the topic that it reads.
fn subtopologies(model: &Model) -> impl Iterator<Item = (Str, Uuid)> {
    inputs(model).map(|topic| (topic.name.clone(), topic.id)).chain([(COUNTING.into(), REPARTITION_ID)])
}

fn encode_tasks(model: &Model, tasks: &Partitions) -> Vec<TaskIds> {
    let list = |(subtopology_id, topic_id)| TaskIds { subtopology_id, partitions: indexes(tasks, topic_id) };
    subtopologies(model).map(list).filter(|list| !list.partitions.is_empty()).collect()
}

fn decode_tasks(model: &Model, lists: &[streams_group_heartbeat_response::TaskIds]) -> Partitions {
    let tasks = lists.iter().flat_map(|list| {
        let found = subtopologies(model).find(|(id, _)| *id == list.subtopology_id);
        of_topic(found.expect("a task belongs to the topology").1, list.partitions.clone())
    });
    tasks.collect()
}

impl Instance {
    pub fn streams_heartbeat(
        &self,
        api: &ClientContext<'_>,
        heartbeat: Heartbeat,
    ) -> StreamsGroupHeartbeatRequest {
        let report = |tasks: &Partitions| heartbeat.has_partitions.then(|| encode_tasks(api.model, tasks));
        StreamsGroupHeartbeatRequest {
            group_id: GROUP.into(),
            member_id: self.member_id.clone(),
            member_epoch: heartbeat.epoch,
            rebalance_timeout_ms: if heartbeat.has_all_fields { REBALANCE_MS } else { -1 },
            topology: (heartbeat.epoch == 0).then(|| topology(api.model)),
            active_tasks: report(&self.member.used),
            standby_tasks: report(&self.member.standbys),
            warmup_tasks: report(&Partitions::new()),
            // Up to two members are threads of the same process.
            process_id: heartbeat.has_all_fields.then(|| format!("process-{}", api.client / 2).into()),
            ..Default::default()
        }
    }

    pub fn on_streams_heartbeat(
        &mut self,
        api: &mut ClientContext<'_>,
        response: &StreamsGroupHeartbeatResponse,
        sent_at: u64,
    ) {
        let assigned = response.active_tasks.as_ref().map(|lists| decode_tasks(api.model, lists));
        if let Some(lists) = &response.standby_tasks {
            self.member.standbys = decode_tasks(api.model, lists);
        }
        if assigned.as_ref().is_some_and(|active| !active.is_disjoint(&self.member.standbys)) {
            api.model.violation(format!("a member got a task both as active and as standby: {response:?}"));
        }
        let (error_code, epoch) = (response.error_code, response.member_epoch);
        self.on_heartbeat(
            api,
            Answer { api_key: ApiKey::StreamsGroupHeartbeat, error_code, epoch, assigned },
            sent_at,
        );
    }
}
