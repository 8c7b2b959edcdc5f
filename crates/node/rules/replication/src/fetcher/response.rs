//! Handles fetch responses: extracts the results for the shard, and reacts to the error of each partition.

use protocol::ErrorCode;
use protocol::messages::FetchResponse;
use protocol::messages::fetch_response::PartitionData;
use types::{LeaderEpoch, Offset, TopicIdPartition};

use super::{Delivery, Fetcher, NextRequest, PendingRequest, Wait};

impl Fetcher {
    pub fn on_fetched(&mut self, now_us: u64, response: FetchResponse) -> Vec<Delivery> {
        if self.pending_request != Some(PendingRequest::Fetch) {
            return Vec::new();
        }
        self.pending_request = None;
        match ErrorCode::from(response.error_code) {
            ErrorCode::None => {}
            ErrorCode::FetchSessionIdNotFound => {
                self.session.on_lost();
                return Vec::new();
            }
            ErrorCode::InvalidFetchSessionEpoch | ErrorCode::FetchSessionTopicIdError => {
                self.session.reset();
                return Vec::new();
            }
            _ => {
                self.on_failed(now_us);
                return Vec::new();
            }
        }
        self.failures = 0;
        self.responses += 1;
        self.session.on_answered(response.session_id);
        let mut deliveries = Vec::new();
        for topic in response.responses {
            deliveries.reserve(topic.partitions.len());
            for data in topic.partitions {
                let id = TopicIdPartition { topic_id: topic.topic_id, partition: data.partition_index };
                deliveries.extend(self.on_partition(now_us, id, data));
            }
        }
        deliveries
    }

    fn on_partition(&mut self, now_us: u64, id: TopicIdPartition, data: PartitionData) -> Option<Delivery> {
        let followed = self.partitions.get_mut(&id)?;
        // The first result can change the log, so a second one in the same response would not fit it.
        if std::mem::replace(&mut followed.last_response, self.responses) == self.responses {
            return None;
        }
        let known = followed.position;
        // `changed` is nearly always empty here, which spares the search in `sent`.
        let asked = if self.changed.contains(&id) { self.session.sent.get(&id)? } else { &known };
        // Ignore this result if the partition has started waiting or has changed its position since the request was
        // sent. The next fetch of the partition uses the new position.
        if !followed.is_fetched()
            || (asked.fetch_offset, asked.leader_epoch) != (known.fetch_offset, known.leader_epoch)
        {
            return None;
        }
        match ErrorCode::from(data.error_code) {
            ErrorCode::None
                if (0..data.log_start_offset).contains(&data.diverging_epoch.end_offset)
                    && known.fetch_offset.0 == data.log_start_offset =>
            {
                // The log has to start again. It is not truncated first, because this replica may be elected before
                // the leader answers, and must then not reuse the offsets of deleted records.
                followed.position.fetch_offset = Offset(data.diverging_epoch.end_offset);
                self.changed.insert(id);
                None
            }
            ErrorCode::None => {
                followed.failures = 0;
                Some(delivery(id, data))
            }
            ErrorCode::OffsetOutOfRange
                if data.records.size() > 0 && data.log_start_offset > known.fetch_offset.0 =>
            {
                let offset = Offset(data.log_start_offset);
                Some(Delivery::LeaderDeleted { id, offset, producers: data.records })
            }
            ErrorCode::OffsetOutOfRange => {
                if followed.failures > 0 {
                    // Back off first. The previous fetch failed too, so asking for the leader's offsets may not fix the
                    // problem.
                    self.back_off(&id, now_us);
                } else {
                    followed.failures = 1;
                }
                self.set_next_request(id, NextRequest::LeaderEnd);
                Some(Delivery::Failed { id, error: ErrorCode::OffsetOutOfRange })
            }
            ErrorCode::OffsetMovedToTieredStorage => {
                self.set_next_request(id, NextRequest::UploadedStart { is_required: true });
                None
            }
            ErrorCode::FencedLeaderEpoch => {
                self.wait(&id, Wait::Fenced);
                Some(Delivery::Fenced { id })
            }
            error => {
                self.back_off(&id, now_us);
                Some(Delivery::Failed { id, error })
            }
        }
    }

    pub(super) fn set_next_request(&mut self, id: TopicIdPartition, next_request: NextRequest) {
        let Some(followed) = self.partitions.get_mut(&id) else {
            debug_assert!(false, "only a followed partition has a next request");
            return;
        };
        followed.next_request = next_request;
        match next_request {
            NextRequest::Records => self.seeking.remove(&id),
            _ => self.seeking.insert(id),
        };
        self.changed.insert(id);
    }
}

fn delivery(id: TopicIdPartition, data: PartitionData) -> Delivery {
    let diverging = data.diverging_epoch;
    if diverging.end_offset >= 0 || diverging.epoch >= 0 {
        return Delivery::Diverged {
            id,
            leader_epoch: LeaderEpoch(diverging.epoch),
            end_offset: Offset(diverging.end_offset),
        };
    }
    Delivery::Records {
        id,
        records: data.records,
        high_watermark: Offset(data.high_watermark),
        log_start_offset: Offset(data.log_start_offset),
    }
}
