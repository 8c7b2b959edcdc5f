//! Invariant: once a node has confirmed that a topic was created or got more partitions, that node knows the new
//! partitions on every connection, so a producer can start using them at once. This does not extend to changes that
//! other nodes have confirmed.

use std::collections::BTreeMap;

use protocol::{ErrorCode, Response, Str};
use types::Uuid;

use crate::model::{Model, Stage, Topic};
use crate::world::{MachineIndex, SECOND};

/// A response that took longer than this guarantees nothing. A node that is not receiving the metadata log responds
/// anyway after 2 s, as measured by its own clock, and that clock may run up to 4.4 times too fast.
const RESPONSE_TIME_MAX: u64 = 9 * SECOND / 20;

/// For each node and topic, the partition counts that the node has reported to clients, and when it did so.
#[derive(Default)]
pub struct ConfirmedTopics(BTreeMap<(MachineIndex, Uuid), Vec<(u64, i32)>>);

impl ConfirmedTopics {
    /// Records that the node on `machine` has just confirmed the topic and its partition count, in response to a
    /// request sent at `sent_at`. Responses that took `RESPONSE_TIME_MAX` or longer are ignored.
    pub fn confirm(&mut self, machine: Option<MachineIndex>, topic: &Topic, sent_at: u64, now: u64) {
        if let Some(machine) = machine.filter(|_| now < sent_at + RESPONSE_TIME_MAX) {
            self.0.entry((machine, topic.id)).or_default().push((now, topic.partitions));
        }
    }

    /// The highest partition count that the node had reported for topic `id` before `sent_at`, or 0 if none.
    pub fn known(&self, machine: MachineIndex, id: Uuid, sent_at: u64) -> i32 {
        let told = self.0.get(&(machine, id)).into_iter().flatten().filter(|(told_at, _)| *told_at < sent_at);
        told.map(|(_, partitions)| *partitions).max().unwrap_or(0)
    }
}

/// Checks that `response` does not report a partition as unknown if the node had confirmed its existence before the
/// request was sent at `sent_at`.
pub fn check(model: &mut Model, machine: MachineIndex, response: &Response, sent_at: u64) {
    for PartitionError { name, id, partition, code } in partition_errors(response) {
        let code = ErrorCode::from(code);
        if !matches!(code, ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId) {
            continue;
        }
        let is_meant = |topic: &&Topic| match id.is_zero() {
            // Do not match a reused name, because the error may be about another topic that had the same name.
            true => !topic.is_reused && topic.name == name,
            false => topic.id == id,
        };
        let topic = model.topics.iter().find(is_meant).filter(|topic| topic.stage == Stage::Live);
        let known =
            topic.filter(|topic| partition < model.confirmed_topics.known(machine, topic.id, sent_at));
        if let Some(text) =
            known.map(|topic| format!("{}-{partition} exists, and now answers {code} for it", topic.name))
        {
            model.violation(format!("node {} had answered that {text}", machine + 1));
        }
    }
}

/// The error code of a partition in an answer. The answer names the topic either by its name or by its id.
struct PartitionError {
    name: Str,
    id: Uuid,
    partition: i32,
    code: i16,
}

/// The error codes in an answer to Produce, ListOffsets or Fetch.
fn partition_errors(response: &Response) -> Vec<PartitionError> {
    let mut all = Vec::new();
    let mut say = |name: &Str, id: Uuid, partition: i32, code: i16| {
        all.push(PartitionError { name: name.clone(), id, partition, code });
    };
    match response {
        Response::Produce(response) => response.responses.iter().for_each(|topic| {
            let partitions = topic.partition_responses.iter();
            partitions.for_each(|one| say(&topic.name, topic.topic_id, one.index, one.error_code));
        }),
        Response::ListOffsets(response) => response.topics.iter().for_each(|topic| {
            let partitions = topic.partitions.iter();
            partitions.for_each(|one| say(&topic.name, Uuid::ZERO, one.partition_index, one.error_code));
        }),
        Response::Fetch(response) => response.responses.iter().for_each(|topic| {
            let partitions = topic.partitions.iter();
            partitions.for_each(|one| say(&topic.topic, topic.topic_id, one.partition_index, one.error_code));
        }),
        _ => {}
    }
    all
}
