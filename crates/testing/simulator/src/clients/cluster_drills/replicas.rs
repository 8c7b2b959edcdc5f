//! Scripts about the leader and the followers of a new topic with one partition.

use metadata::image::ConfigResource;
use protocol::ErrorCode::{
    self, DuplicateSequenceNumber, InvalidFetchSessionEpoch, InvalidReplicaAssignment, InvalidTopicException,
    NotEnoughReplicasAfterAppend, NotLeaderOrFollower, RequestTimedOut, UnknownLeaderEpoch,
};
use protocol::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use protocol::messages::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
use protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic, ReplicaState};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::*;
use protocol::{Request, Response};
use records::{BatchBuilder, BatchOptions};
use types::{ProducerEpoch, ProducerId, TopicIdPartition};

use super::requests::{TIMEOUT_MS, broker_ids, create, describe, set_config, topic};
use super::step::{Answer, Step, Target, Verdict};
use crate::clients::raft_requests::STRANGER;
use crate::commands::ClientContext;
use crate::model::Model;
use crate::node::directory_path;
use crate::world::{MachineIndex, SECOND};

const THROTTLED: &str = "throttled.topic";
const THROTTLE_BYTES_PER_SECOND: usize = 2000;
/// The large batch takes three seconds at the throttled rate, or a tenth less on a fast clock.
const LARGE_BYTES: usize = 3 * THROTTLE_BYTES_PER_SECOND;
const THROTTLED_US_MIN: u64 = 2_500_000;

/// Under a throttle of the leader or of the followers, a follower that is in sync gets records at once. A new replica
/// has to wait for the rate, and then its reassignment ends.
pub fn throttle(api: &mut ClientContext<'_>) -> Vec<Step> {
    let machines: [MachineIndex; 3] = draw_machines(api);
    let leader = Target::Broker(machines[0]);
    let side = if api.random.one_in(2) { "leader" } else { "follower" };
    let rate = THROTTLE_BYTES_PER_SECOND.to_string();
    let rate = set_config(ConfigResource::BROKER, "", &format!("{side}.replication.throttled.rate"), &rate);
    let name = format!("{side}.replication.throttled.replicas").into();
    let configs = vec![CreatableTopicConfig { name, value: Some("*".into()) }];
    let partitions =
        vec![ReassignablePartition { partition_index: 0, replicas: Some(broker_ids(&machines)) }];
    let reassignment = AlterPartitionReassignmentsRequest {
        timeout_ms: TIMEOUT_MS,
        allow_replication_factor_change: true,
        topics: vec![ReassignableTopic { name: THROTTLED.into(), partitions }],
    };
    let write = |what, bytes| {
        Step::new(what, leader, produce(THROTTLED, -1, BatchOptions::default(), api.wall_ms, bytes))
    };
    let mut steps = vec![Step::new("the rate", leader, rate)];
    steps.extend(prepare(api, CreatableTopic { configs, ..topic(THROTTLED, &machines[..2]) }));
    steps.extend([
        write("a write that exceeds the rate", LARGE_BYTES).judged(|answer| {
            answer.notes.throttled_since = answer.sent_at;
            is_replicated_at_once(answer)
        }),
        write("a write while the rate is exceeded", 1).judged(is_replicated_at_once),
        Step::new("the reassignment", leader, reassignment).unless(InvalidReplicaAssignment),
        Step::new("the end of the reassignment", leader, describe(THROTTLED)).judged(ends_after_throttle),
    ]);
    steps
}

/// A leader confirms neither an old duplicate nor a deletion before its follower has followed.
pub fn waits(api: &mut ClientContext<'_>) -> Vec<Step> {
    const TOPIC: &str = "awaited.topic";
    let machines: [MachineIndex; 2] = draw_machines(api);
    let leader = Target::Broker(machines[0]);
    let wall_ms = api.wall_ms;
    let batch = move |base_sequence, acks| {
        let producer_id = ProducerId(1 << 42);
        let options = BatchOptions {
            producer_id,
            producer_epoch: ProducerEpoch(0),
            base_sequence,
            ..Default::default()
        };
        Request::from(produce(TOPIC, acks, options, wall_ms, 1))
    };
    // The leader remembers five batches, so it knows the first one only by its sequence number.
    let burst =
        move |_: &Model, _: &_| (0..6).map(|sequence| batch(sequence, 1)).chain([batch(0, -1)]).collect();
    let deletion = |timeout_ms| {
        let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset: 1 }];
        DeleteRecordsRequest {
            topics: vec![DeleteRecordsTopic { name: TOPIC.into(), partitions }],
            timeout_ms,
        }
    };
    let mut steps = prepare(api, topic(TOPIC, &machines));
    steps.extend([
        Step::new("a deletion without time", leader, deletion(0)).refused(&[RequestTimedOut]),
        Step::new("a deletion with time", leader, deletion(TIMEOUT_MS)),
        // The batch is appended again if its producer has just expired.
        Step::built("an old duplicate", leader, burst)
            .refused(&[NotEnoughReplicasAfterAppend, DuplicateSequenceNumber])
            .unless(ErrorCode::None),
    ]);
    steps
}

/// A leader refuses a broker that is not a replica, a wrong epoch in the session of such a broker, and the move of a
/// replica whose name leaves no room for the suffix of the copy.
pub fn refusals(api: &mut ClientContext<'_>) -> Vec<Step> {
    let [machine] = draw_machines(api);
    let leader = Target::Broker(machine);
    let name = "long.".repeat(46);
    let fetch = |what, target, leader_epoch, session_epoch| {
        let name = name.clone();
        Step::built(what, target, move |model, notes| {
            let request = fetch_of_stranger(model, &name, leader_epoch);
            vec![FetchRequest { session_id: notes.session_id, session_epoch, ..request }.into()]
        })
    };
    let topics = vec![AlterReplicaLogDirTopic { name: name.as_str().into(), partitions: vec![0] }];
    let path = directory_path(api.model.directories - 1).display().to_string().into();
    let movement = AlterReplicaLogDirsRequest { dirs: vec![AlterReplicaLogDir { path, topics }] };
    let mut steps = prepare(api, topic(&name, &[machine]));
    steps.extend([
        fetch("a stranger with the leader's epoch", leader, 0, -1).refused(&[UnknownLeaderEpoch]),
        fetch("a stranger's session", leader, -1, 0).judged(|answer| match answer.response {
            // The cache of sessions may be full.
            Response::Fetch(response) if response.session_id == 0 => Verdict::Abandoned,
            Response::Fetch(response) => {
                answer.notes.session_id = response.session_id;
                answer.expect(&[NotLeaderOrFollower])
            }
            _ => Verdict::Abandoned,
        }),
        fetch("a wrong session epoch", Target::SameConnection, -1, 5)
            .refused(&[InvalidFetchSessionEpoch])
            .unless(ErrorCode::FetchSessionIdNotFound),
        // The directory may be cordoned.
        Step::new("a move", leader, movement).refused(&[InvalidTopicException, InvalidReplicaAssignment]),
    ]);
    steps
}

/// Draws different machines.
fn draw_machines<const COUNT: usize>(api: &mut ClientContext<'_>) -> [MachineIndex; COUNT] {
    let first = api.random.below(api.model.nodes as u64) as usize;
    std::array::from_fn(|at| (first + at) % api.model.nodes)
}

/// Creates a topic, and writes one record so that all its replicas are known to work.
fn prepare(api: &ClientContext<'_>, topic: CreatableTopic) -> Vec<Step> {
    let replicas = topic.assignments[0].broker_ids.len();
    let leader = Target::Broker(topic.assignments[0].broker_ids[0] as usize - 1);
    let name = topic.name.clone();
    let first = produce(&name, -1, BatchOptions::default(), api.wall_ms, 1);
    let is_replicated = move |answer: &mut Answer<'_>| match in_sync_count(answer.model, &name) == replicas {
        true => answer.expect(&[ErrorCode::None]),
        false => Verdict::Abandoned,
    };
    vec![
        // An operator may have cordoned all log directories of a broker.
        Step::new("the topic", leader, create(vec![topic])).unless(InvalidReplicaAssignment),
        Step::new("the first record", leader, first).judged(is_replicated).when_led(),
    ]
}

fn produce(topic: &str, acks: i16, options: BatchOptions, timestamp: i64, bytes: usize) -> ProduceRequest {
    let mut batch = BatchBuilder::new(options);
    batch.append(timestamp, None, Some(&vec![0; bytes]), &[]).expect("a small record");
    let records = Some(batch.build().expect("a batch with a record"));
    let partition_data = vec![PartitionProduceData { index: 0, records }];
    let topic_data = vec![TopicProduceData { name: topic.into(), partition_data, ..Default::default() }];
    ProduceRequest { acks, timeout_ms: TIMEOUT_MS, topic_data, transactional_id: None }
}

fn partition_of(model: &Model, topic: &str) -> Option<TopicIdPartition> {
    let (_, image) = model.newest_image.as_ref()?;
    Some(TopicIdPartition { topic_id: image.topics.by_name(topic)?.id, partition: 0 })
}

fn in_sync_count(model: &Model, topic: &str) -> usize {
    let partition = partition_of(model, topic).and_then(|id| model.partitions.get(&id));
    partition.map_or(0, |partition| partition.in_sync.len())
}

fn fetch_of_stranger(model: &Model, topic: &str, current_leader_epoch: i32) -> FetchRequest {
    let topic_id = partition_of(model, topic).expect("the script has written to the topic").topic_id;
    let partitions =
        vec![FetchPartition { current_leader_epoch, partition_max_bytes: 1000, ..Default::default() }];
    FetchRequest {
        replica_state: ReplicaState { replica_id: STRANGER, replica_epoch: -1 },
        topics: vec![FetchTopic { topic_id, partitions, ..Default::default() }],
        ..Default::default()
    }
}

fn is_replicated_at_once(answer: &mut Answer<'_>) -> Verdict {
    let took_us = answer.now - answer.sent_at;
    let in_sync = in_sync_count(answer.model, THROTTLED);
    if took_us > SECOND || in_sync < 2 {
        return Verdict::Failed(format!(
            "it takes {} ms, and {in_sync} replicas are in sync",
            took_us / 1000
        ));
    }
    answer.expect(&[ErrorCode::None])
}

fn ends_after_throttle(answer: &mut Answer<'_>) -> Verdict {
    let took_us = answer.now - answer.notes.throttled_since;
    match in_sync_count(answer.model, THROTTLED) {
        3 if took_us < THROTTLED_US_MIN => {
            Verdict::Failed(format!("it ends after only {} ms", took_us / 1000))
        }
        3 => Verdict::Passed,
        2 => Verdict::NotYet,
        _ => Verdict::Failed("a follower has left the in-sync set".into()),
    }
}
