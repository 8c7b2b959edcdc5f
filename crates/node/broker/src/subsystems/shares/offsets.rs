//! Fills in a DescribeShareGroupOffsets response. The share coordinators know the start offsets and how many later
//! records are complete, and the leaders of the partitions know where the records end. The lag follows from both.

use std::collections::BTreeMap;

use actor::call::Call;
use actor::message::WorkId;
use coordinator::share::Operation;
use protocol::Response;
use protocol::messages::DescribeShareGroupOffsetsResponse;
use types::TopicIdPartition;

use super::queue::UNKNOWN_COUNT;
use super::rpcs::{Ask, Purpose, Rpc};
use super::{Completed, Shares};
use crate::cluster::{Cluster, InternalTopic};
use crate::runtime::{Answer, Turn};

/// The indexes of a group, a topic and a partition in the response.
pub(super) type Place = (usize, usize, usize);
pub(super) type Descriptions = BTreeMap<WorkId, Description>;

pub(super) struct Description {
    call: Call,
    /// While a partition's end offset is being read, its `lag` holds the number of its complete records.
    response: DescribeShareGroupOffsetsResponse,
    /// The number of partitions that are not complete.
    missing: usize,
}

impl Shares {
    /// Describes the partitions of the response that exist and have no error.
    pub fn describe_offsets(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        call: Call,
        response: DescribeShareGroupOffsetsResponse,
    ) -> Answer {
        let (id, mut missing) = (turn.new_work(), 0);
        let has_states = cluster.topic_by_name(InternalTopic::ShareGroupState.name()).is_some();
        for (g, group) in response.groups.iter().enumerate().filter(|_| has_states) {
            for (t, topic) in group.topics.iter().enumerate() {
                for (p, one) in topic.partitions.iter().enumerate() {
                    let partition =
                        TopicIdPartition { topic_id: topic.topic_id, partition: one.partition_index };
                    if one.error_code == 0 && cluster.leader_of(&partition).is_some() {
                        let (ask, purpose) =
                            (Ask::State(Operation::Summarize), Purpose::Describe(id, (g, t, p)));
                        self.rpcs.push(Rpc::new(turn, group.group_id.clone(), partition, ask, purpose));
                        missing += 1;
                    }
                }
            }
        }
        if missing == 0 {
            return Response::DescribeShareGroupOffsets(response).into();
        }
        self.descriptions.insert(id, Description { call, response, missing });
        Answer::Later
    }

    pub(super) fn on_offset_described(&mut self, turn: &mut Turn, id: WorkId, (g, t, p): Place, rpc: Rpc) {
        let Some(description) = self.descriptions.get_mut(&id) else {
            debug_assert!(false, "a description waits for all its RPCs");
            return;
        };
        let group = &mut description.response.groups[g];
        let topic = &mut group.topics[t];
        let (one, outcome) = (&mut topic.partitions[p], rpc.outcome);
        if outcome.error.is_error() {
            (one.error_code, one.error_message, one.lag) = (outcome.error.code(), outcome.message, -1);
        } else if matches!(rpc.ask, Ask::EndOffset(_)) {
            if one.lag == i64::from(UNKNOWN_COUNT) && rpc.offset == 0 {
                one.start_offset = -1;
            } else {
                one.lag = (rpc.offset - one.start_offset - one.lag.max(0)).max(0);
            }
        } else {
            (one.start_offset, one.leader_epoch) = (outcome.start_offset, outcome.leader_epoch);
            // At offset 0, a group without a count has not begun.
            if outcome.start_offset == 0 || (outcome.start_offset > 0 && outcome.complete_count >= 0) {
                one.lag = outcome.complete_count.into();
                let ask = Ask::EndOffset(topic.topic_name.clone());
                return self.rpcs.push(Rpc::new(
                    turn,
                    group.group_id.clone(),
                    rpc.partition,
                    ask,
                    rpc.purpose,
                ));
            }
        }
        description.missing -= 1;
        if description.missing == 0
            && let Some(Description { call, response, .. }) = self.descriptions.remove(&id)
        {
            self.completed.push_back(Completed::Offsets(call, response));
        }
    }
}
