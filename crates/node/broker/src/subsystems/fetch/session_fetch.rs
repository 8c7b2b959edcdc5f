//! What a session changes for a fetch. A consumer's incremental fetch begins without the session's idle partitions, and
//! adds each when its shard reports a change (see `session_watch`).
//!
//! Messages between two shards arrive in order. So a change that arrives while the fetch awaits a read of the same
//! partition is older than that read, and is ignored.

use std::sync::Arc;

use actor::event::ShardId;
use actor::fetch_part::{PartitionFetch, PartitionFetchResult, SessionChange};
use actor::message::Message;
use platform::Time;
use protocol::ErrorCode;
use protocol::messages::FetchRequest;

use super::request::{Location, forgotten, items_of};
use super::sessions::Progress;
use super::waiting::FetchedPartition;
use super::{Completed, FetchKind, FetchWait, Fetches, Reader, SessionRequest};
use crate::partitions::SessionKey;
use crate::runtime::{NEVER, Turn};

impl Fetches {
    /// Applies the request to its session, and returns the partitions to read. Call `poll_leftovers` afterwards.
    pub fn begin_session(
        &mut self,
        now: Time,
        mut session: SessionRequest,
        principal: Option<&Arc<str>>,
        request: &FetchRequest,
    ) -> Result<(FetchKind, Vec<PartitionFetch>), ErrorCode> {
        // A session names topics, so only the principal that has created it may use it. Sessions have no id 0.
        if principal.is_some_and(|own| self.sessions.is_of_other(session.session, own)) {
            session.session = 0;
        }
        debug_assert!(self.sessions.leftovers.fetches.is_empty(), "an overtaken fetch is ended at once");
        self.sessions.begin(now, session, items_of(request).collect(), &forgotten(request))
    }

    /// Partitions of `owner` have changed.
    pub fn on_changes(
        &mut self,
        turn: &mut Turn,
        reader: &mut Reader,
        owner: ShardId,
        session: i32,
        changes: Vec<SessionChange>,
    ) -> Option<Completed> {
        let waiting = self.sessions.waiting(session);
        let Some((id, (deadline, mut wait))) =
            waiting.and_then(|id| Some((id, self.waiting.take_with_deadline(id)?)))
        else {
            debug_assert!(waiting.is_none(), "a fetch that ends tells its session");
            for change in &changes {
                self.sessions.set_progress(session, &change.item, Progress::Due);
            }
            return None;
        };
        let cluster = reader.logs.cluster;
        // A fetch that only awaits other shards starts no more reads. Busy shards could otherwise delay it without end.
        let is_complete = !self.collecting.contains(&id) && wait.is_satisfied();
        // One Produce request changes many shards. Responding to the first would cost the consumer a second fetch.
        if !is_complete && owner != cluster.shard && self.collecting.insert(id) {
            wait.completion.missing += 1;
        }
        let mut due = Vec::new();
        wait.partitions.reserve(changes.len());
        for change in changes {
            let index = match self.sessions.progress(session, &change.item) {
                Some(Progress::InFetch(index)) => index as usize,
                Some(Progress::WatchedFrom(_)) if !is_complete => {
                    let Some(item) = self.sessions.item(session, &change.item).cloned() else {
                        debug_assert!(false, "a partition with a progress is in the session");
                        continue;
                    };
                    let location =
                        reader.authorize(&wait.call, &wait.conditions, &item, Ok((change.id, owner)));
                    self.join(&mut wait, session, item, location)
                }
                _ => {
                    self.sessions.set_progress(session, &change.item, Progress::Due);
                    continue;
                }
            };
            let Some(partition) = wait.partitions.get_mut(index) else {
                debug_assert!(false, "`InFetch` refers to the waiting fetch");
                continue;
            };
            debug_assert_eq!(partition.item.partition, change.item.partition);
            if partition.watched_from.take().is_none() {
                continue;
            }
            // The offsets differ if the fetch already holds records of the partition. A read from before the fetch could
            // report a high watermark below a record that was acknowledged before the client asked.
            let is_usable = change.item == partition.item && change.read_at_us >= wait.started_us;
            match change.outcome {
                Some(outcome) if is_usable => wait.store(index, outcome),
                _ if is_complete => {}
                _ => due.push(index),
            }
        }
        if owner == cluster.shard {
            self.read_here(turn, reader, due, &mut wait);
        } else if !due.is_empty() {
            wait.completion.missing += 1;
            turn.send_part(cluster, owner, id, wait.part(owner, due, true));
        }
        self.complete_or_wait(id, deadline, wait)
    }

    /// Lets the fetches respond that have collected changes in this turn.
    pub(super) fn poll_collecting(&mut self) -> Option<Completed> {
        loop {
            let id = self.collecting.pop_first()?;
            if let Some(completed) = self.on_reply(id, Vec::new()) {
                return Some(completed);
            }
        }
    }

    /// Adds an idle partition to the fetch, and returns its index there. The caller must store a result for it, unless
    /// `location` is an error.
    fn join(
        &mut self,
        wait: &mut FetchWait,
        session: i32,
        item: PartitionFetch,
        location: Location,
    ) -> usize {
        let index = wait.partitions.len();
        self.sessions.set_progress(session, &item, Progress::InFetch(index as u32));
        let outcome = PartitionFetchResult::failed(location.err().unwrap_or(ErrorCode::None));
        let watched_from = location.is_ok().then_some(item.fetch_offset);
        wait.partitions.push(FetchedPartition { item, location, outcome, watched_from });
        index
    }

    /// Adds the idle partitions that the client may no longer read, so that the fetch reports them.
    pub(super) fn join_unauthorized(&mut self, reader: &Reader, wait: &mut FetchWait) {
        let Some(session) = wait.watched_session else { return };
        for item in self.sessions.idle_items(session) {
            let location = reader.locate(&wait.call, &wait.conditions, &item);
            if location.is_err() {
                self.join(wait, session, item, location);
            }
        }
    }

    /// Call `poll_leftovers` afterwards.
    pub fn expire_sessions(&mut self, now: Time) {
        self.sessions.expire(now);
    }

    /// Cleans up after sessions that were closed or evicted, and after fetches that a newer one has overtaken.
    pub fn poll_leftovers(&mut self, turn: &mut Turn, reader: &mut Reader) -> Option<Completed> {
        while let Some(id) = self.sessions.leftovers.fetches.pop_front() {
            let Some(mut wait) = self.waiting.take(id) else {
                debug_assert!(false, "a fetch that ends tells its session");
                continue;
            };
            // No change will reach this fetch any more, so the client had better send another one.
            wait.watched_session = None;
            wait.completion.expired = true;
            if let Some(completed) = self.complete_or_wait(id, NEVER, wait) {
                return Some(completed);
            }
        }
        let cluster = reader.logs.cluster;
        while let Some(session) = self.sessions.leftovers.watched_sessions.pop_front() {
            self.unwatch_session(reader.logs.partitions, SessionKey { shard: cluster.shard, session });
            for other in (0..cluster.node.shards).map(ShardId).filter(|other| *other != cluster.shard) {
                turn.send(other, Message::CancelSessionWatch { session });
            }
        }
        None
    }
}
