//! The share session with one broker. It lives on a connection of its own, and has one request in flight at most. When
//! a request fails as a whole, the connection is dropped, and the broker releases the session's records.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use protocol::messages::share_acknowledge_request::{AcknowledgePartition, AcknowledgeTopic};
use protocol::messages::share_fetch_request::{
    AcknowledgementBatch, FetchPartition, FetchTopic, ForgottenTopic,
};
use protocol::messages::{ShareAcknowledgeRequest, ShareFetchRequest};
use tokio::time::Instant;
use types::{TopicIdPartition, Uuid};

use super::ShareConsumerConfig;
use super::acknowledgements::Acknowledgements;
use super::membership::{Member, Route};
use crate::raw::Connection;

/// The epoch of the request that closes a session.
const FINAL_EPOCH: i32 = -1;

pub type ByPartition = BTreeMap<TopicIdPartition, Acknowledgements>;

#[derive(Default)]
pub struct Session {
    pub route: Route,
    pub connection: Option<Connection>,
    /// The number of sessions with this broker that have ended.
    pub generation: u64,
    /// The epoch of the next request. Only a fetch can open a session, with epoch 0.
    epoch: i32,
    /// The partitions that the broker has in the session.
    known: BTreeSet<TopicIdPartition>,
    pub unsent: ByPartition,
    /// The acknowledgements of the request in flight.
    pub sent: ByPartition,
    /// Whether a request is in flight, or the connection is being opened.
    pub is_busy: bool,
    /// When the response to the fetch in flight is overdue.
    pub fetch_overdue: Option<Instant>,
    /// After a failure, no fetch begins before this time.
    pub backoff_until: Option<Instant>,
    pub failures: u32,
}

impl Session {
    pub fn is_open(&self) -> bool {
        self.epoch > 0
    }

    pub fn wants_fetch(&self, now: Instant) -> bool {
        !self.route.partitions.is_empty() && self.backoff_until.is_none_or(|until| until <= now)
    }

    /// A fetch cannot carry renewals, and it would add the partitions of its acknowledgements to the session.
    pub fn can_fetch_with_acknowledgements(&self) -> bool {
        self.unsent.iter().all(|(id, all)| self.route.partitions.contains_key(id) && !all.renews())
    }

    /// Ends the session. Returns the acknowledgements that have no outcome yet.
    pub fn end(&mut self) -> impl Iterator<Item = (TopicIdPartition, Acknowledgements)> + use<> {
        let (route, generation) = (std::mem::take(&mut self.route), self.generation + 1);
        let next = Session { route, generation, failures: self.failures, ..Session::default() };
        let ended = std::mem::replace(self, next);
        ended.sent.into_iter().chain(ended.unsent)
    }

    /// The next fetch. It names the partitions that are new or have acknowledgements.
    pub fn fetch(
        &mut self,
        member: &Member,
        config: &ShareConsumerConfig,
        wait: Duration,
    ) -> ShareFetchRequest {
        let max_records = i32::try_from(config.max_poll_records).unwrap_or(i32::MAX);
        let share_session_epoch = self.begin_request();
        let wanted = &self.route.partitions;
        let named =
            wanted.keys().filter(|id| self.known.insert(**id) || self.sent.contains_key(id)).map(|id| {
                let batches = self.sent.get(id).map(Acknowledgements::batches).unwrap_or_default();
                let batches = batches.into_iter().map(|batch| AcknowledgementBatch {
                    first_offset: batch.first_offset,
                    last_offset: batch.last_offset,
                    acknowledge_types: batch.acknowledge_types,
                });
                (
                    id.topic_id,
                    FetchPartition {
                        partition_index: id.partition,
                        acknowledgement_batches: batches.collect(),
                    },
                )
            });
        let topics = by_topic(named, |topic_id, partitions| FetchTopic { topic_id, partitions });
        let forgotten =
            self.known.iter().filter(|id| !wanted.contains_key(id)).map(|id| (id.topic_id, id.partition));
        let forgotten_topics_data =
            by_topic(forgotten, |topic_id, partitions| ForgottenTopic { topic_id, partitions });
        self.known.retain(|id| wanted.contains_key(id));
        ShareFetchRequest {
            group_id: Some(member.group_id.clone()),
            member_id: Some(member.id.clone()),
            share_session_epoch,
            max_wait_ms: i32::try_from(wait.as_millis()).unwrap_or(i32::MAX),
            min_bytes: config.fetch_min_bytes,
            max_bytes: config.fetch_max_bytes,
            max_records,
            batch_size: max_records,
            share_acquire_mode: config.acquire_mode as i8,
            is_renew_ack: false,
            topics,
            forgotten_topics_data,
        }
    }

    /// The next request that only acknowledges. With `closes`, it is the session's last one.
    pub fn acknowledge(&mut self, member: &Member, closes: bool) -> ShareAcknowledgeRequest {
        let epoch = self.begin_request();
        if closes {
            self.epoch = FINAL_EPOCH;
        }
        let named = self.sent.iter().map(|(id, all)| {
            (
                id.topic_id,
                AcknowledgePartition {
                    partition_index: id.partition,
                    acknowledgement_batches: all.batches(),
                },
            )
        });
        ShareAcknowledgeRequest {
            group_id: Some(member.group_id.clone()),
            member_id: Some(member.id.clone()),
            share_session_epoch: if closes { FINAL_EPOCH } else { epoch },
            is_renew_ack: self.sent.values().any(Acknowledgements::renews),
            topics: by_topic(named, |topic_id, partitions| AcknowledgeTopic { topic_id, partitions }),
        }
    }

    /// Returns the request's epoch.
    fn begin_request(&mut self) -> i32 {
        (self.sent, self.is_busy) = (std::mem::take(&mut self.unsent), true);
        let next = self.epoch.checked_add(1).unwrap_or(1);
        std::mem::replace(&mut self.epoch, next)
    }
}

fn by_topic<P, T>(rows: impl Iterator<Item = (Uuid, P)>, topic: fn(Uuid, Vec<P>) -> T) -> Vec<T> {
    let mut topics: BTreeMap<Uuid, Vec<P>> = BTreeMap::new();
    rows.for_each(|(id, row)| topics.entry(id).or_default().push(row));
    topics.into_iter().map(|(id, rows)| topic(id, rows)).collect()
}
