//! Tiered storage (KIP-405) on one shard. `__remote_log_metadata` is the truth: a replica acts on a change only when it
//! has read it from there, also on its own. Crate `tiering` has the rules, and the server calls the object store.
//!
//! A shard without tiered partitions does none of this.
//!
//! It changes local logs only through `TieredLogs`. It does not append, reset a log or respond: for that it returns a
//! `LocalPart`, a `ReplicaStart` or a `PartReply`, which `shard/remote` passes on.
//!
//! The way of a segment: `feed` replays the partition's records into a `tiering::RemoteLog`. When a segment
//! is closed, synced and stable, the leader uploads it (`copy`). Once a replica has read the record of that
//! upload, `check` lets local retention delete the segment. A fetch below the local start offset gets cached
//! batches from crate `tiering`, or waits for a download as it would for new records.

mod assignment;
mod check;
mod copy;
mod deleted_topics;
mod expire;
mod feed;
mod job;
mod lookups;
mod reads;
mod rpcs;
mod settings;
mod slots;
mod start_replica;
mod status;
mod tracked;

use std::collections::{BTreeMap, BTreeSet};

use actor::event::{Effect, Event};
use protocol::Str;
use tiering::read::Cache;
use tiering::store::{StoreCall, StoreError, StoreReply, StoreRequest};
use types::{TopicIdPartition, Uuid};

use self::job::{JobId, JobKind};
use self::slots::Slots;
use self::tracked::Tracked;
use crate::runtime::Turn;
use crate::subsystems::logs::TieredLogs;

pub(crate) use reads::RemoteRecords;
pub(crate) use start_replica::ReplicaStart;

/// The state of tiered storage on a shard.
pub(crate) struct Remote {
    /// `None` until the shard has tiered work.
    settings: Option<Box<settings::Settings>>,
    partitions: BTreeMap<TopicIdPartition, Tracked>,
    /// The id and the partition count of `__remote_log_metadata`.
    metadata_topic: Option<(Uuid, i32)>,
    feeds: BTreeMap<i32, feed::Feed>,
    rpcs: rpcs::Rpcs,
    cache: Cache,
    /// The store calls of uploads and deletions. The cache has those of reads.
    calls: BTreeMap<u64, JobId>,
    replies: Vec<StoreReply>,
    /// The source of the ids of calls and terms.
    last_id: u64,
    copy_slots: Slots,
    expire_slots: Slots,
    /// The partitions to look at when the turn ends, and those to look at later.
    due: BTreeSet<TopicIdPartition>,
    timers: BTreeSet<(u64, TopicIdPartition)>,
    /// When all feeds are read and all partitions are checked again, in monotonic microseconds.
    next_round_us: u64,
    lookups: lookups::Lookups,
    deletions: deleted_topics::Deletions,
    counters: BTreeMap<Str, tiering::Counters>,
    warnings: status::Warnings,
}

impl Default for Remote {
    fn default() -> Remote {
        Remote {
            settings: None,
            partitions: BTreeMap::new(),
            metadata_topic: None,
            feeds: BTreeMap::new(),
            rpcs: Default::default(),
            cache: Cache::new(0),
            calls: BTreeMap::new(),
            replies: Vec::new(),
            last_id: 0,
            copy_slots: Slots::default(),
            expire_slots: Slots::default(),
            due: BTreeSet::new(),
            timers: BTreeSet::new(),
            next_round_us: 0,
            lookups: Default::default(),
            deletions: Default::default(),
            counters: BTreeMap::new(),
            warnings: Default::default(),
        }
    }
}

impl Remote {
    /// Handles the event if it concerns tiered storage. Otherwise returns it to the caller.
    #[inline]
    pub fn on_event(&mut self, turn: &mut Turn, event: Event) -> Option<Event> {
        if self.settings.is_none() {
            return Some(event);
        }
        match event {
            Event::Stored(reply) => {
                self.replies.push(*reply);
                None
            }
            other => self.rpcs.on_event(turn, other),
        }
    }

    pub fn on_shutdown(&mut self, turn: &mut Turn) {
        self.rpcs.close(turn);
        self.settings = None;
    }

    /// When `run_remote` has work, in monotonic microseconds.
    pub fn next_deadline(&self) -> Option<u64> {
        self.settings.as_ref()?;
        let has_work = !self.due.is_empty()
            || !self.replies.is_empty()
            || self.rpcs.has_work()
            || self.lookups.has_work();
        let deadlines = [
            has_work.then_some(0),
            self.timers.first().map(|timer| timer.0),
            Some(self.next_round_us),
            self.feeds.values().filter_map(feed::Feed::next_deadline).min(),
            self.rpcs.next_deadline(),
            self.cache.next_deadline(),
            self.lookups.next_deadline(),
            self.deletions.next_deadline(),
        ];
        deadlines.into_iter().flatten().min()
    }

    fn settings(&self) -> &settings::Settings {
        self.settings.as_ref().expect("tiered work begins with reading the settings")
    }

    fn new_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    /// Calls the object store. A broker without one fails the call at once.
    fn call_store(&mut self, turn: &mut Turn, id: u64, request: StoreRequest, bytes: u64) {
        let settings = self.settings();
        if settings.has_store {
            let call = StoreCall { id, timeout_ms: settings.timeout_ms(bytes), request };
            turn.effects.push(Effect::Store(Box::new(call)));
        } else {
            let text = "this broker has no object store: set barnabas.remote.url, and restart it";
            self.replies.push(StoreReply { id, result: Err(StoreError::Failed(text.to_owned())) });
        }
    }

    /// Handles due timers and the results of calls and RPCs. Returns whether there were any.
    pub fn handle_results(&mut self, turn: &mut Turn, logs: &mut TieredLogs) -> bool {
        let now_us = turn.now.monotonic_us;
        while let Some(&(at_us, id)) = self.timers.first()
            && at_us <= now_us
        {
            self.timers.pop_first();
            self.due.insert(id);
        }
        let retried = self.cache.on_tick(now_us);
        let mut has_progress = !retried.is_empty() || !self.replies.is_empty();
        for id in retried {
            self.wake_readers(logs, id);
        }
        for reply in std::mem::take(&mut self.replies) {
            self.on_store_reply(turn, logs, reply);
        }
        for rpc in self.rpcs.take_finished(turn, logs.cluster()) {
            has_progress = true;
            self.on_metadata_rpc_done(turn, logs, rpc);
        }
        has_progress
    }

    fn on_store_reply(&mut self, turn: &mut Turn, logs: &mut TieredLogs, reply: StoreReply) {
        let Some(job) = self.calls.remove(&reply.id) else { return self.on_downloaded(turn, logs, reply) };
        let result = reply.result.map(drop);
        match job.kind {
            JobKind::Copy => self.on_object_uploaded(turn, job, result),
            JobKind::Expire => self.on_objects_deleted(turn, logs.cluster(), job, result),
        }
    }

    #[inline]
    pub fn is_used(&self) -> bool {
        self.settings.is_some()
    }

    pub fn is_round_due(&self, now_us: u64) -> bool {
        self.next_round_us <= now_us
    }

    /// The partitions whose check, start, upload or expiry may be able to go on.
    pub fn take_due(&mut self) -> BTreeSet<TopicIdPartition> {
        std::mem::take(&mut self.due)
    }
}
