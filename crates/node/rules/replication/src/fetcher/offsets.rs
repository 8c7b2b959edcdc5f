//! Handles an OFFSET_OUT_OF_RANGE error in a fetch response. The fetcher first asks for the leader's log end offset. If
//! that is at or beyond the follower's log end offset, it also asks for the leader's log start offset. ListOffsets uses
//! topic names instead of topic ids, so the results are matched to partitions by name.
//!
//! The follower of a tiered partition asks in the same way which records the leader has uploaded.

use std::collections::BTreeMap;

use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::list_offsets_response::ListOffsetsPartitionResponse;
use protocol::messages::{ListOffsetsRequest, ListOffsetsResponse};
use protocol::{ErrorCode, Str};
use types::{LeaderEpoch, Offset, TopicIdPartition};

use super::{Delivery, Fetcher, NextRequest, PendingRequest, Position, Uploaded, Wait};

const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const LATEST_TIERED: i64 = -5;

impl Fetcher {
    /// Builds a ListOffsets request for either the log end or the log start offset, depending on which of the two the
    /// first partition needs. All other partitions that need the same kind of offset are included.
    pub(super) fn list_offsets_request(&mut self) -> Option<ListOffsetsRequest> {
        let ready = |id: &&TopicIdPartition| {
            self.partitions.get(id).is_some_and(|followed| followed.wait == Wait::None)
        };
        let first = self.seeking.iter().find(ready)?;
        let next_request = self.partitions.get(first)?.next_request;
        let timestamp = match next_request {
            NextRequest::LeaderEnd => LATEST,
            NextRequest::UploadedEnd { .. } => LATEST_TIERED,
            _ => EARLIEST,
        };
        let mut asked = BTreeMap::new();
        let mut topics: BTreeMap<Str, Vec<ListOffsetsPartition>> = BTreeMap::new();
        for id in &self.seeking {
            let Some(followed) = self.partitions.get(id) else {
                debug_assert!(false, "`seeking` has only followed partitions");
                continue;
            };
            if followed.wait != Wait::None || followed.next_request != next_request {
                continue;
            }
            let current_leader_epoch = followed.position.leader_epoch.0;
            let one = ListOffsetsPartition { partition_index: id.partition, current_leader_epoch, timestamp };
            topics.entry(followed.topic.clone()).or_default().push(one);
            asked.insert((followed.topic.clone(), id.partition), (*id, followed.position));
        }
        let topics = topics.into_iter().map(|(name, partitions)| ListOffsetsTopic { name, partitions });
        let request = ListOffsetsRequest {
            replica_id: self.settings.node.0,
            topics: topics.collect(),
            ..ListOffsetsRequest::default()
        };
        self.pending_request = Some(PendingRequest::Offsets(next_request, asked));
        Some(request)
    }

    pub fn on_offsets(&mut self, now_us: u64, response: &ListOffsetsResponse) -> Vec<Delivery> {
        let Some(PendingRequest::Offsets(next_request, mut asked)) = self.pending_request.take() else {
            return Vec::new();
        };
        self.failures = 0;
        let mut deliveries = Vec::new();
        for topic in &response.topics {
            for answer in &topic.partitions {
                let Some((id, position)) = asked.remove(&(topic.name.clone(), answer.partition_index)) else {
                    continue;
                };
                let epoch = self.partitions.get(&id).map(|followed| followed.position.leader_epoch);
                if epoch != Some(position.leader_epoch) {
                    // The new epoch has overtaken this answer. Fencing the partition now would make it wait for yet
                    // another epoch.
                    continue;
                }
                match ErrorCode::from(answer.error_code) {
                    ErrorCode::None => {
                        deliveries.extend(self.on_offset(id, &position, next_request, answer));
                    }
                    ErrorCode::FencedLeaderEpoch => {
                        self.wait(&id, Wait::Fenced);
                        deliveries.push(Delivery::Fenced { id });
                    }
                    _ => self.back_off(&id, now_us),
                }
            }
        }
        for (id, _) in asked.into_values() {
            self.back_off(&id, now_us);
        }
        deliveries
    }

    fn on_offset(
        &mut self,
        id: TopicIdPartition,
        position: &Position,
        next_request: NextRequest,
        answer: &ListOffsetsPartitionResponse,
    ) -> Option<Delivery> {
        let offset = Offset(answer.offset);
        let followed = self.partitions.get_mut(&id)?;
        let is_missing = offset.0 < 0 && !matches!(next_request, NextRequest::UploadedEnd { .. });
        if followed.position != *position || followed.next_request != next_request || is_missing {
            return None;
        }
        let own_end = position.fetch_offset;
        match next_request {
            NextRequest::LeaderEnd if offset < own_end => Some(Delivery::LeaderEndsAt { id, offset }),
            NextRequest::LeaderEnd if position.has_uncertain_records => {
                Some(Delivery::LeaderAnswers { id, offset: own_end })
            }
            NextRequest::LeaderEnd => {
                self.set_next_request(id, NextRequest::LeaderStart);
                None
            }
            NextRequest::LeaderStart if offset > own_end => Some(Delivery::LeaderStartsAt { id, offset }),
            NextRequest::UploadedStart { is_required } => {
                followed.uploaded_start = offset;
                self.set_next_request(id, NextRequest::UploadedEnd { is_required });
                None
            }
            NextRequest::UploadedEnd { is_required } => {
                let uploaded = Uploaded {
                    log_start_offset: followed.uploaded_start,
                    last_offset: offset,
                    last_epoch: LeaderEpoch(answer.leader_epoch),
                    is_required,
                };
                Some(Delivery::LeaderUploaded { id, uploaded })
            }
            // The follower's log end offset is within the leader's offset range, so resume fetching records.
            NextRequest::LeaderStart | NextRequest::Records => {
                self.set_next_request(id, NextRequest::Records);
                None
            }
        }
    }
}
