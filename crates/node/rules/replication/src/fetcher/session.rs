//! The follower's side of a fetch session: what the leader knows about the requested partitions, and how the next
//! request describes the changes.

use std::collections::BTreeMap;

use protocol::messages::FetchRequest;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic, ReplicaState};
use types::TopicIdPartition;

use super::{Fetcher, Position, ms_until};

/// A fetch session. `id` and `epoch` follow KIP-227: a request with epoch 0 asks for a new session, and closes the one
/// with the given id.
#[derive(Debug, Default)]
pub(super) struct Session {
    id: i32,
    epoch: i32,
    /// The position that was last sent for each partition.
    pub sent: BTreeMap<TopicIdPartition, Position>,
}

impl Session {
    /// Makes the next request ask for a new session with all partitions. The request also contains the id of the old
    /// session, which the leader then closes.
    pub fn reset(&mut self) {
        self.epoch = 0;
        self.sent.clear();
    }

    /// Called when the leader no longer knows the session.
    pub fn on_lost(&mut self) {
        self.id = 0;
        self.reset();
    }

    pub fn on_answered(&mut self, id: i32) {
        if id == 0 {
            // The leader did not create a session, or has closed it. `sent` is not cleared, because the caller still
            // needs it to interpret the response.
            self.id = 0;
            self.epoch = 0;
        } else {
            self.id = id;
            self.epoch = if self.epoch == i32::MAX { 1 } else { self.epoch + 1 };
        }
    }
}

impl Fetcher {
    /// Builds the next Fetch request, or returns `None` if there is nothing to fetch.
    pub(super) fn fetch_request(&mut self, now_us: u64, broker_epoch: i64) -> Option<FetchRequest> {
        let full = self.session.epoch == 0;
        let changed = std::mem::take(&mut self.changed);
        let mut topics: Vec<FetchTopic> = Vec::new();
        let mut forgotten: Vec<ForgottenTopic> = Vec::new();
        if full {
            self.session.sent.clear();
            let fetched = self.partitions.iter().filter(|(_, followed)| followed.is_fetched());
            let wished: Vec<_> = fetched.map(|(id, followed)| (*id, followed.position)).collect();
            for (id, position) in wished {
                self.session.sent.insert(id, position);
                push(&mut topics, id, self.partition(&id, &position));
            }
        } else {
            for id in changed {
                self.add_change(id, &mut topics, &mut forgotten);
            }
        }
        debug_assert!(
            self.session.sent.len() <= self.partitions.len(),
            "a session has only followed partitions"
        );
        if self.session.sent.is_empty() {
            // There is nothing to fetch, so abandon the fetch session. The leader will evict it eventually.
            self.session.reset();
            return None;
        }
        Some(FetchRequest {
            replica_state: ReplicaState { replica_id: self.settings.node.0, replica_epoch: broker_epoch },
            max_wait_ms: self.wait_ms(now_us),
            min_bytes: self.settings.bytes_min,
            max_bytes: self.settings.response_bytes_max,
            session_id: self.session.id,
            session_epoch: self.session.epoch,
            topics,
            forgotten_topics_data: forgotten,
            ..FetchRequest::default()
        })
    }

    /// How long the leader may delay its response. The wait is capped so that it ends by the time the next waiting
    /// partition is due to be fetched again. A held partition can be released at any moment, and then has to wait for
    /// this response. That adds at most a quarter to the time for which it was held.
    fn wait_ms(&self, now_us: u64) -> i32 {
        let next = self.waiting.first().map_or(i32::MAX, |(at, _)| ms_until(now_us, *at).max(1));
        let held = self.held_since_us.map_or(i32::MAX, |since_us| ms_until(since_us, now_us) / 4);
        self.settings.wait_ms_max.min(next).min(held)
    }

    fn add_change(
        &mut self,
        id: TopicIdPartition,
        topics: &mut Vec<FetchTopic>,
        forgotten: &mut Vec<ForgottenTopic>,
    ) {
        match self.partitions.get(&id).filter(|followed| followed.is_fetched()) {
            Some(followed) => {
                let position = followed.position;
                if self.session.sent.insert(id, position) != Some(position) {
                    push(topics, id, self.partition(&id, &position));
                }
            }
            None => {
                if self.session.sent.remove(&id).is_some() {
                    match forgotten.last_mut().filter(|last| last.topic_id == id.topic_id) {
                        Some(last) => last.partitions.push(id.partition),
                        None => forgotten.push(ForgottenTopic {
                            topic_id: id.topic_id,
                            partitions: vec![id.partition],
                            ..ForgottenTopic::default()
                        }),
                    }
                }
            }
        }
    }

    fn partition(&self, id: &TopicIdPartition, position: &Position) -> FetchPartition {
        FetchPartition {
            partition: id.partition,
            current_leader_epoch: position.leader_epoch.0,
            fetch_offset: position.fetch_offset.0,
            last_fetched_epoch: position.last_fetched_epoch.0,
            log_start_offset: position.log_start_offset.0,
            partition_max_bytes: self.settings.partition_bytes_max,
            ..FetchPartition::default()
        }
    }
}

fn push(topics: &mut Vec<FetchTopic>, id: TopicIdPartition, partition: FetchPartition) {
    match topics.last_mut().filter(|last| last.topic_id == id.topic_id) {
        Some(last) => last.partitions.push(partition),
        None => topics.push(FetchTopic {
            topic_id: id.topic_id,
            partitions: vec![partition],
            ..FetchTopic::default()
        }),
    }
}
