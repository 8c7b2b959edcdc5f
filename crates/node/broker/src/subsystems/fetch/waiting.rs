//! A fetch on the shard of its connection: reads this shard's partitions, asks the other shards for theirs, and waits if
//! they have too few records.

use std::ops::Range;

use actor::call::Call;
use actor::event::ShardId;
use actor::fetch_part::{FetchConditions, FetchPart, PartitionFetch, PartitionFetchResult, Watch};
use actor::message::{Part, WorkId};
use protocol::messages::FetchRequest;

use super::completion::Completion;
use super::request::{Location, first_outcome};
use super::{Completed, FetchKind, Fetches, Reader};
use crate::cluster::Cluster;
use crate::partitions::{ReadBudget, SessionKey, Watcher};
use crate::runtime::{NEVER, Origin, Turn};

/// A fetch that has no response yet.
pub(crate) struct FetchWait {
    pub call: Call,
    pub kind: FetchKind,
    /// Monotonic time in microseconds.
    pub(super) started_us: u64,
    pub(super) conditions: FetchConditions,
    pub(super) partitions: Vec<FetchedPartition>,
    /// The session for which the shards watch the partitions. `partitions` then lacks the idle ones. Otherwise they watch
    /// for this fetch only.
    pub(super) watched_session: Option<i32>,
    /// The other shards that the fetch has asked at its beginning.
    pub(super) elsewhere: Vec<ShardId>,
    pub(super) completion: Completion,
}

pub(super) struct FetchedPartition {
    pub item: PartitionFetch,
    pub location: Location,
    /// The result of the most recent read.
    pub outcome: PartitionFetchResult,
    /// With a `watched_session`: where the most recent read has ended. `None` while a read is under way, and if the next
    /// fetch must read the partition again.
    pub watched_from: Option<i64>,
}

pub(crate) enum Started {
    Complete(FetchWait),
    Waiting(WorkId),
}

impl Fetches {
    /// Starts a fetch with the kind and the partitions that `begin_session` has returned.
    pub fn start(
        &mut self,
        turn: &mut Turn,
        reader: &mut Reader,
        call: Call,
        request: &FetchRequest,
        conditions: FetchConditions,
        (kind, items): (FetchKind, Vec<PartitionFetch>),
    ) -> Started {
        let cluster = reader.logs.cluster;
        let mut wait = FetchWait {
            call,
            kind,
            started_us: turn.now.monotonic_us,
            partitions: Vec::with_capacity(items.len()),
            watched_session: match kind {
                FetchKind::Incremental { session } if may_skip_idle(request, &conditions) => Some(session),
                _ => None,
            },
            elsewhere: Vec::new(),
            completion: Completion::new(request, &conditions),
            conditions,
        };
        for item in items {
            let location = reader.locate(&call, &wait.conditions, &item);
            if let Ok((_, owner)) = location
                && owner != cluster.shard
                && !wait.elsewhere.contains(&owner)
            {
                wait.elsewhere.push(owner);
            }
            let outcome = first_outcome(cluster, &item, &location);
            wait.partitions.push(FetchedPartition { item, location, outcome, watched_from: None });
        }
        self.read_here(turn, reader, wait.indexes(), &mut wait);
        wait.completion.expired |= self.waiting.len() >= cluster.node.limits.purgatory_rows;
        if wait.elsewhere.is_empty() && wait.is_satisfied() {
            return Started::Complete(wait);
        }
        let id = turn.new_work();
        wait.ask_all(turn, cluster, id);
        wait.conditions.is_first_read = false;
        let waits = !wait.completion.expired;
        if let Some(session) = wait.watched_session {
            self.sessions.set_waiting(turn.now, session, Some(id));
        } else if waits {
            let located = wait.partitions.iter().flat_map(|partition| partition.location);
            let own: Vec<_> =
                located.filter(|(_, owner)| *owner == cluster.shard).map(|(id, _)| id).collect();
            let watcher = Watcher { shard: cluster.shard, id };
            self.watches.watch(reader.logs.partitions, watcher, &own, &wait.conditions);
        }
        let deadline = if waits { turn.after_ms(i64::from(request.max_wait_ms)) } else { NEVER };
        debug_assert!(wait.completion.can_end(deadline), "no fetch waits for ever");
        self.waiting.insert(id, deadline, wait);
        Started::Waiting(id)
    }

    /// Reads those of the partitions at `indexes` that this shard owns.
    pub(super) fn read_here(
        &mut self,
        turn: &mut Turn,
        reader: &mut Reader,
        indexes: impl IntoIterator<Item = usize>,
        wait: &mut FetchWait,
    ) {
        let shard = reader.logs.cluster.shard;
        let mut budget = ReadBudget::new(wait.conditions.max_bytes);
        let key = wait.watched_session.map(|session| SessionKey { shard, session });
        if let Some(key) = key {
            self.session_watches.set_conditions(key, &wait.conditions);
        }
        for index in indexes {
            let FetchedPartition { item, location: Ok((id, owner)), .. } = &wait.partitions[index] else {
                continue;
            };
            if *owner != shard {
                continue;
            }
            let outcome = reader.read(turn, id, item, &wait.conditions, &mut budget);
            if let Some(key) = key {
                self.session_watches.watch(&mut reader.logs, key, id, item, &outcome);
            }
            wait.store(index, outcome);
        }
    }

    /// Reads this shard's partitions for a fetch that another shard is handling.
    pub fn run_part(
        &mut self,
        turn: &mut Turn,
        reader: &mut Reader,
        origin: Origin,
        part: FetchPart,
    ) -> Vec<(u32, PartitionFetchResult)> {
        let from = Watcher::of(origin, reader.logs.cluster.shard);
        let mut outcomes = Vec::with_capacity(part.items.len());
        let mut budget = ReadBudget::new(part.conditions.max_bytes);
        let mut watched = Vec::new();
        let key = |session| SessionKey { shard: from.shard, session };
        if let Watch::Session(session) = part.watch {
            self.session_watches.set_conditions(key(session), &part.conditions);
        }
        for (index, id, item) in part.items {
            let outcome = reader.read(turn, &id, &item, &part.conditions, &mut budget);
            match part.watch {
                Watch::Nothing => {}
                Watch::Fetch => watched.push(id),
                Watch::Session(session) => {
                    self.session_watches.watch(&mut reader.logs, key(session), &id, &item, &outcome)
                }
            }
            outcomes.push((index, outcome));
        }
        self.watches.watch(reader.logs.partitions, from, &watched, &part.conditions);
        outcomes
    }

    /// Stores another shard's read results in the waiting fetch.
    pub fn on_reply(&mut self, id: WorkId, outcomes: Vec<(u32, PartitionFetchResult)>) -> Option<Completed> {
        let (deadline, mut wait) = self.waiting.take_with_deadline(id)?;
        for (index, outcome) in outcomes {
            wait.store(index as usize, outcome);
        }
        wait.completion.on_reply();
        self.complete_or_wait(id, deadline, wait)
    }

    /// Called when a partition on another shard has changed while a fetch is waiting for it. Asks that shard to read its
    /// partitions again.
    pub fn on_wake_elsewhere(&mut self, turn: &mut Turn, cluster: &Cluster, owner: ShardId, id: WorkId) {
        if let Some(wait) = self.waiting.get_mut(id) {
            wait.completion.missing += 1;
            turn.send_part(cluster, owner, id, wait.part(owner, wait.indexes(), true));
        } else if let Some(wait) = self.replica_fetches.get_mut(id) {
            wait.completion.missing += 1;
            turn.send_part(cluster, owner, id, Part::ReplicaFetch(wait.next_part(true)));
        }
    }

    pub(super) fn on_expired(
        &mut self,
        turn: &mut Turn,
        reader: &mut Reader,
        id: WorkId,
        mut wait: FetchWait,
    ) -> Option<Completed> {
        wait.completion.expired = true;
        if wait.conditions.is_from_replica() {
            // A follower's fetch is not woken when a high watermark advances, so read the partitions once more to report
            // the current high watermarks.
            self.read_here(turn, reader, wait.indexes(), &mut wait);
            wait.ask_all(turn, reader.logs.cluster, id);
        }
        self.complete_or_wait(id, NEVER, wait)
    }

    /// Returns the waiting fetches, which the caller must pass to `authorize_again`.
    pub fn on_acls_changed(&mut self) -> Vec<WorkId> {
        self.sessions.read_all_next();
        self.waiting.find(|_| true)
    }

    /// A fetch that has lost a permission is answered at once, and drops what it has read of those partitions.
    pub fn authorize_again(&mut self, reader: &Reader, id: WorkId) -> Option<Completed> {
        // The response to an earlier fetch may have created a session, and evicted that of this one.
        let (deadline, mut wait) = self.waiting.take_with_deadline(id)?;
        for partition in wait.partitions.iter_mut().filter(|partition| partition.location.is_ok()) {
            partition.location =
                reader.authorize(&wait.call, &wait.conditions, &partition.item, partition.location);
            if let Err(error) = partition.location {
                partition.outcome = PartitionFetchResult::failed(error);
                partition.watched_from = None;
            }
        }
        self.join_unauthorized(reader, &mut wait);
        self.complete_or_wait(id, deadline, wait)
    }

    /// Returns the fetch, or puts it back among the waiting ones.
    pub(super) fn complete_or_wait(
        &mut self,
        id: WorkId,
        deadline: u64,
        wait: FetchWait,
    ) -> Option<Completed> {
        if wait.completion.missing == 0 && wait.is_satisfied() {
            return Some(Completed::Fetch(id, wait));
        }
        debug_assert!(wait.completion.can_end(deadline), "no fetch waits for ever");
        self.waiting.insert(id, deadline, wait);
        None
    }
}

/// Whether the shards may watch the fetch's idle partitions instead of reading them. A fetch that does not wait must see
/// every acknowledged record, and the report of a change may be under way.
pub(crate) fn may_skip_idle(request: &FetchRequest, conditions: &FetchConditions) -> bool {
    !conditions.is_from_replica()
        && request.max_wait_ms > 0
        && request.min_bytes.min(conditions.max_bytes) > 0
}

impl FetchWait {
    fn indexes(&self) -> Range<usize> {
        0..self.partitions.len()
    }

    pub(super) fn store(&mut self, index: usize, outcome: PartitionFetchResult) {
        let partition = &mut self.partitions[index];
        // The client may have lost its permission for the partition while another shard was reading.
        if partition.location.is_err() {
            return;
        }
        if self.watched_session.is_some() {
            partition.watched_from = outcome.end_offset(&partition.item, &self.conditions);
        }
        partition.outcome = outcome;
    }

    fn ask_all(&mut self, turn: &mut Turn, cluster: &Cluster, id: WorkId) {
        self.completion.missing += self.elsewhere.len();
        for &owner in &self.elsewhere {
            turn.send_part(cluster, owner, id, self.part(owner, self.indexes(), !self.completion.expired));
        }
    }

    /// Asks for those of the partitions at `indexes` that `owner` has.
    pub(super) fn part(&self, owner: ShardId, indexes: impl IntoIterator<Item = usize>, waits: bool) -> Part {
        let mut items = Vec::new();
        for index in indexes {
            if let FetchedPartition { item, location: Ok((id, at)), .. } = &self.partitions[index]
                && *at == owner
            {
                items.push((index as u32, *id, item.clone()));
            }
        }
        let watch = match self.watched_session {
            Some(session) => Watch::Session(session),
            None if waits => Watch::Fetch,
            None => Watch::Nothing,
        };
        Part::Fetch(FetchPart { items, conditions: self.conditions.clone(), watch })
    }

    pub(super) fn is_satisfied(&self) -> bool {
        self.partitions.is_empty() && self.watched_session.is_none()
            || self.completion.is_satisfied(self.partitions.iter().map(|partition| &partition.outcome))
    }
}
