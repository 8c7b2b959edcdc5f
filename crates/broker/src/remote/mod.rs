//! Tiered storage (KIP-405) on one shard. `__remote_log_metadata` is the truth: a replica acts on a change only when it
//! has read it from there, also on its own. Crate `tiering` has the rules, and the server calls the object store.
//!
//! A shard without tiered partitions does none of this.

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
mod start_replica;
mod status;
mod tracked;

use std::collections::{BTreeMap, BTreeSet};

use actor::event::{Effect, Event};
use protocol::Str;
use tiering::read::Cache;
use tiering::store::{StoreCall, StoreError, StoreReply, StoreRequest};
use types::{TopicIdPartition, Uuid};

pub(crate) use assignment::metadata_topic;
pub(crate) use reads::RemoteRecords;

use crate::shard::{Shard, Turn};
use job::{JobId, JobKind, Slots};
use tracked::Tracked;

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

    /// Whether an empty follower skips the uploaded records even if the leader still has them on its disk.
    #[inline]
    pub fn always_skips_uploaded(&self) -> bool {
        self.settings.as_ref().is_some_and(|settings| settings.always_skips_uploaded)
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
}

impl Shard {
    /// Does the tiered work that is due. Returns true if this may have changed partitions or completed requests.
    /// Work that follows from it waits for the next turn, so that a long replay does not hold up other requests.
    #[inline]
    pub(crate) fn run_remote(&mut self, turn: &mut Turn) -> bool {
        self.remote.settings.is_some() && self.advance_remote(turn)
    }

    fn advance_remote(&mut self, turn: &mut Turn) -> bool {
        let now_us = turn.now.monotonic_us;
        if self.remote.next_round_us <= now_us {
            self.begin_remote_round(turn);
        }
        while let Some(&(at_us, id)) = self.remote.timers.first()
            && at_us <= now_us
        {
            self.remote.timers.pop_first();
            self.remote.due.insert(id);
        }
        let retried = self.remote.cache.on_tick(now_us);
        let mut has_progress = !retried.is_empty() || !self.remote.replies.is_empty();
        for id in retried {
            self.wake_remote_readers(id);
        }
        for reply in std::mem::take(&mut self.remote.replies) {
            self.on_store_reply(turn, reply);
        }
        for rpc in self.remote.rpcs.take_finished(turn, &self.cluster) {
            has_progress = true;
            self.on_metadata_rpc_done(turn, rpc);
        }
        for id in std::mem::take(&mut self.remote.due) {
            has_progress = true;
            self.advance_tracked(turn, id);
        }
        has_progress |= self.run_lookups(turn);
        self.record_topic_deletions(turn);
        self.remote.poll_feeds(now_us);
        has_progress | self.send_metadata_rpcs(turn)
    }

    fn on_store_reply(&mut self, turn: &mut Turn, reply: StoreReply) {
        let Some(job) = self.remote.calls.remove(&reply.id) else { return self.on_downloaded(turn, reply) };
        let result = reply.result.map(drop);
        match job.kind {
            JobKind::Copy => self.on_object_uploaded(turn, job, result),
            JobKind::Expire => self.on_objects_deleted(turn, job, result),
        }
    }

    fn advance_tracked(&mut self, turn: &mut Turn, id: TopicIdPartition) {
        self.check_tiered_partition(turn, id);
        self.start_from_remote_segment(turn, id);
        self.advance_copy(turn, id);
        self.advance_expiry(turn, id);
    }
}
