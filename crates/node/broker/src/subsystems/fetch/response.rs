//! Ends a fetch: assembles its response, counts what it serves, and removes its watches.

use std::collections::BTreeMap;
use std::sync::Arc;

use actor::event::ShardId;
use actor::fetch_part::PartitionFetchResult;
use actor::message::{Message, NodeResource, WorkId};
use actor::metrics::TopicCounts;
use protocol::ErrorCode;
use protocol::messages::fetch_response::FetchableTopicResponse;
use types::{NodeId, TopicIdPartition};

use super::limit::keep_within_limit;
use super::sessions::Answered;
use super::waiting::FetchedPartition;
use super::{FetchKind, FetchWait, Fetches};
use crate::cluster::Cluster;
use crate::partitions::{Partitions, Watcher};
use crate::runtime::Turn;

/// What a response has of the partitions of each other shard.
type ServedElsewhere = BTreeMap<ShardId, Vec<(TopicIdPartition, TopicCounts)>>;

impl FetchWait {
    /// Must come before `create_session` and `finish`.
    pub fn limit_size(&mut self) {
        let outcomes = self.partitions.iter_mut().map(|partition| &mut partition.outcome);
        keep_within_limit(outcomes, &self.conditions);
    }
}

impl Fetches {
    /// Returns the id of a new session for a full fetch, or 0. The session may evict another one: call `poll_leftovers`.
    pub fn create_session(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        wait: &FetchWait,
        owner: Option<Arc<str>>,
    ) -> i32 {
        let partitions = wait.partitions.iter();
        let answered = partitions.map(|read| (read.item.clone(), answered(&read.outcome, None)));
        let elsewhere = cluster.other_shards.usage(NodeResource::FetchSessions);
        let session = self.sessions.create(turn.now, turn.random, wait.kind, elsewhere, answered);
        self.sessions.set_owner(session, owner);
        session
    }

    /// Returns the partitions of the response, and the leaders that they name. `id` is `None` if the fetch has not waited.
    pub fn finish(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &mut Partitions,
        id: Option<WorkId>,
        mut wait: FetchWait,
    ) -> (Vec<FetchableTopicResponse>, Vec<NodeId>) {
        let mut topics: Vec<FetchableTopicResponse> = Vec::new();
        let mut served = ServedElsewhere::new();
        // Report the current leader only from version 16 on. Older responses cannot carry the leader's address, and a
        // client may fail if it is told about a leader whose address it does not know.
        let names_leaders = wait.call.api_version >= 16;
        let mut leaders = Vec::new();
        let fetched = std::mem::take(&mut wait.partitions);
        for FetchedPartition { item, location, mut outcome, watched_from } in fetched {
            if let FetchKind::Incremental { session } = wait.kind {
                // A fetch that has lost its session must not say what is watched, because a newer one may be under way.
                let answered = answered(&outcome, wait.watched_session.and(watched_from));
                if !self.sessions.must_answer(session, &item, answered) {
                    continue;
                }
            }
            match wait.conditions.is_from_replica() {
                true => turn.metrics.replication_bytes_out += outcome.size,
                false => count_read(turn, cluster, partitions, location.ok(), &outcome, &mut served),
            }
            if !names_leaders {
                outcome.leader = None;
            }
            // Clients of older versions may not know this error, and would not retry.
            if wait.call.api_version < 6 && outcome.error == ErrorCode::KafkaStorageError {
                outcome.error = ErrorCode::NotLeaderOrFollower;
            }
            leaders.extend(outcome.leader.map(|(node, _)| node));
            let data = outcome.into_data(item.partition, wait.conditions.read_committed);
            match topics.last_mut() {
                Some(last) if item.topic.compare(last.topic_id, &last.topic).is_eq() => {
                    last.partitions.push(data);
                }
                _ => topics.push(FetchableTopicResponse {
                    topic: item.topic.name,
                    topic_id: item.topic.id,
                    partitions: vec![data],
                }),
            }
        }
        if let Some(id) = id {
            self.forget(turn, partitions, Watcher { shard: cluster.shard, id }, &wait, served);
        }
        (topics, leaders)
    }

    /// Drops a waiting fetch because its connection is closed. Otherwise the fetch would be kept until its deadline.
    pub fn abandon(&mut self, turn: &mut Turn, partitions: &mut Partitions, fetch: Watcher) {
        if let Some(wait) = self.waiting.take(fetch.id) {
            self.forget(turn, partitions, fetch, &wait, ServedElsewhere::new());
        }
    }

    /// Tells the shards that a fetch has ended, and what its response has of their partitions.
    fn forget(
        &mut self,
        turn: &mut Turn,
        partitions: &mut Partitions,
        fetch: Watcher,
        wait: &FetchWait,
        mut served: ServedElsewhere,
    ) {
        if let Some(session) = wait.watched_session {
            self.sessions.set_waiting(turn.now, session, None);
            for (owner, served) in served {
                turn.send(owner, Message::SessionServed { session, served });
            }
            return;
        }
        self.watches.unwatch(partitions, fetch);
        for owner in &wait.elsewhere {
            served.entry(*owner).or_default();
        }
        for (owner, served) in served {
            turn.send(owner, Message::CancelFetchWatch { id: fetch.id, served });
        }
    }

    /// A fetch of another shard has ended.
    pub fn on_fetch_ended(
        &mut self,
        partitions: &mut Partitions,
        fetch: Watcher,
        served: &[(TopicIdPartition, TopicCounts)],
    ) {
        self.watches.unwatch(partitions, fetch);
        count_served(partitions, served);
    }
}

fn answered(outcome: &PartitionFetchResult, watched_from: Option<i64>) -> Answered {
    Answered {
        error: outcome.error,
        high_watermark: outcome.high_watermark,
        log_start_offset: outcome.log_start_offset,
        has_records: outcome.size > 0,
        redirects_fetcher: outcome.redirects_fetcher(),
        watched_from,
    }
}

/// Updates the metrics for one partition in the response to a consumer. If another shard owns the partition, its
/// counts go into `elsewhere`, for that shard's `count_served`.
fn count_read(
    turn: &mut Turn,
    cluster: &Cluster,
    partitions: &mut Partitions,
    place: Option<(TopicIdPartition, ShardId)>,
    outcome: &PartitionFetchResult,
    elsewhere: &mut ServedElsewhere,
) {
    let counts = TopicCounts {
        bytes_out: outcome.size,
        fetch_requests: 1,
        failed_fetch_requests: u64::from(outcome.error.is_error()),
        ..TopicCounts::default()
    };
    turn.metrics.all_topics.add(&counts);
    match place {
        Some((id, owner)) if owner == cluster.shard => count_served(partitions, &[(id, counts)]),
        Some((id, owner)) => elsewhere.entry(owner).or_default().push((id, counts)),
        None => {}
    }
}

pub(super) fn count_served(partitions: &mut Partitions, served: &[(TopicIdPartition, TopicCounts)]) {
    for (id, counts) in served {
        if let Some(partition) = partitions.get_mut(id) {
            partition.counts.add(counts);
        }
    }
}
