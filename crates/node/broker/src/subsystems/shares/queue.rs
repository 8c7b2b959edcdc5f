//! A queue is a share partition that this shard leads, with the requests that wait for it. This file has its life: the
//! first fetch or the `search` creates it, it reads its state from the share coordinator and writes its changes there, and it ends
//! when the leadership ends or when its last session has ended and nothing is left to do.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use actor::event::{ConnectionId, Level, ShardId};
use actor::message::WorkId;
use actor::metrics::SharePartitionRow;
use actor::share_part::ShareSessionKey;
use coordinator::share::{Operation, Outcome, StateUpdate};
use platform::Time;
use protocol::{ErrorCode, Str};
use share_partition::{SharePartition, Version};
use tiering::read::TimeSearch;
use types::{Offset, TopicIdPartition};

use super::Shares;
use super::config::{ShareGroupConfig, Start};
use super::dead_letters::Letters;
use super::queues::QueueId;
use super::reader::Headers;
use super::rpcs::{Ask, Purpose, Rpc};
use crate::cluster::Cluster;
use crate::partitions::{Partition, Partitions};
use crate::runtime::Turn;
use crate::subsystems::controller::ControllerCalls;
use crate::subsystems::logs::OpenLogs;
use crate::subsystems::remote::{Remote, RemoteRecords};

/// How long a queue without sessions stays if its group has retry delays. Loading it again would restart them.
const DELAYS_KEPT_MS: i64 = 7 * 24 * 60 * 60 * 1000;
/// The backoff after a failure that RPCs do not retry by themselves.
pub(super) const RETRY_MS: i64 = 1_000;

/// The number of complete records in the state of a group that waits for a partition's first record. Such a group is
/// described without an offset, as in Kafka.
pub(super) const UNKNOWN_COUNT: i32 = -1;

/// Whether the share coordinator has the start offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The state is being read.
    Reading,
    /// The state had no start offset. The queue chooses one and stores it, so that the next leader does not choose
    /// a later one. It stores `UNKNOWN_COUNT` with it until the partition has had a record or the last session has ended.
    Choosing,
    /// No record is delivered before this version is stored. Otherwise the next leader could start after the record.
    Starting(Version),
    Serving,
}

pub(super) struct Queue {
    pub group: Str,
    pub id: TopicIdPartition,
    pub config: ShareGroupConfig,
    leader_epoch: i32,
    pub state_epoch: i32,
    phase: Phase,
    pub records: Option<SharePartition>,
    pub headers: Headers,
    /// The search for the start offset, while it waits for the object store.
    start_search: Option<TimeSearch>,
    /// The members that have fetched, each with the connection of its newest session.
    members: BTreeMap<Str, (ShardId, ConnectionId)>,
    /// The waiting parts of fetches. Their ids ascend, so the oldest comes first.
    pub fetches: BTreeSet<WorkId>,
    /// The waiting parts with acknowledgements, each with the version that must be stored.
    pub acknowledgements: VecDeque<(Version, WorkId)>,
    pub letters: Letters,
    /// True while a queue that the search has created reads its state.
    loads_for_search: bool,
    /// The next three are in monotonic microseconds.
    pub timer_us: Option<u64>,
    next_write_us: u64,
    kept_until_us: u64,
    lock_timeouts: u64,
}

impl Queue {
    pub fn reconfigure(&mut self, config: &ShareGroupConfig) {
        if self.config != *config {
            (self.config, self.headers) = (config.clone(), Headers::default());
            self.records.iter_mut().for_each(|records| records.reconfigure(config.settings));
        }
    }

    /// The offset below which the group may read.
    pub fn upper_bound(&self, partition: &Partition) -> Offset {
        if self.config.reads_committed {
            partition.last_stable_offset()
        } else {
            partition.replica.high_watermark()
        }
    }

    /// The offset of the first record that a fetch could get now.
    pub fn next_offset(&self, partition: &Partition) -> Option<i64> {
        let records = self.records.as_ref().filter(|_| self.phase == Phase::Serving)?;
        let next = records.next_offset()?.max(partition.log.log_start_offset().0);
        (next < self.upper_bound(partition).0).then_some(next)
    }

    /// Fails if another broker may have led the partition since the state was read.
    pub fn check_leader(&mut self, partition: &Partition) -> Result<(), ErrorCode> {
        partition.check_leader(-1)?;
        // Two leaders cannot have had the partition within one step of its epoch.
        let epoch = partition.replica.leader_epoch.0;
        if epoch.saturating_sub(self.leader_epoch) > 1 {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        self.leader_epoch = epoch;
        Ok(())
    }

    pub fn metrics(&self, partition: &Partition) -> Option<SharePartitionRow> {
        let records = self.records.as_ref()?;
        let sizes = records.sizes();
        Some(SharePartitionRow {
            group: self.group.clone(),
            topic: partition.topic.clone(),
            partition: self.id.partition,
            sizes,
            lag: (partition.replica.high_watermark().0 - records.start_offset() - sizes.complete).max(0),
            lock_timeouts: self.lock_timeouts,
        })
    }

    /// The stored state has no leader epochs for its offsets, so a truncation shows only until the log has grown again.
    fn warn_if_ahead_of_log(&self, turn: &mut Turn, partition: &Partition) {
        let Some(records) = &self.records else { return };
        let state_end = records.start_offset().saturating_add(records.sizes().in_flight);
        let log_end = partition.log.log_end_offset().0;
        if state_end > log_end && partition.replica.is_leader() {
            let text = format!(
                "{}: share group {} is at offset {state_end}, but the log ends at {log_end}, so the group can skip \
                 new records. If the partition has lost records, stop the group's consumers and move it to before the \
                 loss with kafka-share-groups.sh --reset-offsets --to-datetime",
                partition.name(),
                self.group
            );
            turn.log(Level::Warning, text);
        }
    }

    fn rpc(&self, turn: &Turn, operation: Operation, purpose: Purpose) -> Rpc {
        Rpc::new(turn, self.group.clone(), self.id, Ask::State(operation), purpose)
    }

    fn read(&mut self, turn: &Turn, id: QueueId) -> Rpc {
        self.phase = Phase::Reading;
        let read = Operation::Read { leader_epoch: self.leader_epoch };
        // A queue that has its records only needs to know whether the state is still the same one.
        self.rpc(turn, if self.records.is_some() { Operation::Summarize } else { read }, Purpose::Load(id))
    }

    /// Moves on as far as the time and the log allow.
    fn advance(
        &mut self,
        partition: &mut Partition,
        remote: RemoteRecords<'_>,
        now: Time,
    ) -> Result<(), ErrorCode> {
        self.check_leader(partition)?;
        if self.phase == Phase::Choosing
            && !self.members.is_empty()
            && self.records.is_none()
            && partition.replica.has_reached_epoch_start()
            && let Some(start) = self.choose_start(partition, remote, now)?
        {
            let records = SharePartition::load(self.config.settings, start.0, &[], now.monotonic_us);
            self.records.insert(records).store_start_offset();
        }
        let Some(records) = &mut self.records else { return Ok(()) };
        match self.phase {
            Phase::Choosing
                if partition.replica.high_watermark() > Offset::ZERO || self.members.is_empty() =>
            {
                self.phase = Phase::Starting(records.store_start_offset());
            }
            Phase::Starting(version) if records.is_stored(version) => self.phase = Phase::Serving,
            _ => {}
        }
        self.lock_timeouts += records.on_timer(now.monotonic_us);
        records.on_log_start(partition.log.log_start_offset().0);
        Ok(())
    }

    fn next_write(&mut self, turn: &Turn, id: QueueId) -> Option<Rpc> {
        let write =
            self.records.as_mut().filter(|_| self.next_write_us <= turn.now.monotonic_us)?.begin_write()?;
        let update = StateUpdate {
            state_epoch: self.state_epoch,
            leader_epoch: self.leader_epoch,
            start_offset: write.start_offset,
            complete_count: if self.phase == Phase::Choosing { UNKNOWN_COUNT } else { write.complete_count },
            batches: write.batches,
        };
        Some(self.rpc(turn, Operation::Write(update), Purpose::Store(id)))
    }

    fn is_unused(&self, now_us: u64) -> bool {
        let is_done = |records: &SharePartition| {
            records.is_at_rest() && (self.kept_until_us <= now_us || records.sizes().spans == 0)
        };
        self.members.is_empty() && self.records.as_ref().map_or(!self.loads_for_search, is_done)
    }

    fn next_deadline(&self, now_us: u64) -> Option<u64> {
        let deadlines = [self.next_write_us, self.kept_until_us, self.letters.next_round_us];
        let timer = self.records.as_ref().and_then(SharePartition::next_deadline);
        deadlines.into_iter().filter(|at_us| *at_us > now_us).chain(timer).min()
    }

    /// `None` while a lookup by time waits for the object store.
    fn choose_start(
        &mut self,
        partition: &mut Partition,
        mut remote: RemoteRecords<'_>,
        now: Time,
    ) -> Result<Option<Offset>, ErrorCode> {
        let earliest = partition.log.log_start_offset();
        let latest = partition.replica.high_watermark();
        Ok(Some(match self.config.start {
            Start::Subscription | Start::Latest => latest,
            Start::Earliest => earliest,
            Start::Since(age_ms) => {
                let timestamp = now.wall_ms.saturating_sub(age_ms).max(0);
                let search = self.start_search.get_or_insert(TimeSearch { timestamp, from: earliest });
                let Some(found) = remote.search(&partition.log.stored, search)? else { return Ok(None) };
                let found = match found {
                    Some(found) => Some(found.offset),
                    None => {
                        partition.log.offset_for_timestamp(search.timestamp)?.map(|(_, offset, _)| offset)
                    }
                };
                self.start_search = None;
                found.map_or(latest, |offset| offset.min(latest))
            }
        }))
    }
}

impl Shares {
    /// The partition, if this shard leads it and share groups are switched on.
    pub(super) fn shared_partition<'a>(
        &self,
        cluster: &Cluster,
        partitions: &'a Partitions,
        id: &TopicIdPartition,
    ) -> Result<&'a Partition, ErrorCode> {
        let partition = partitions.get(id).ok_or_else(|| cluster.missing_partition_error(id))?;
        partition.check_leader(-1)?;
        if self.config.is_enabled { Ok(partition) } else { Err(ErrorCode::NotLeaderOrFollower) }
    }

    /// Creates a queue, which begins to read its state.
    pub(super) fn create_queue(
        &mut self,
        turn: &Turn,
        cluster: &Cluster,
        partitions: &Partitions,
        group: &Str,
        partition: &TopicIdPartition,
        loads_for_search: bool,
    ) -> Result<QueueId, ErrorCode> {
        let leader_epoch = self.shared_partition(cluster, partitions, partition)?.replica.leader_epoch.0;
        let id = self.queues.insert(Queue {
            group: group.clone(),
            id: *partition,
            config: self.config.of(group).clone(),
            leader_epoch,
            state_epoch: 0,
            phase: Phase::Reading,
            records: None,
            headers: Headers::default(),
            start_search: None,
            members: BTreeMap::new(),
            fetches: BTreeSet::new(),
            acknowledgements: VecDeque::new(),
            letters: Letters::default(),
            loads_for_search,
            timer_us: None,
            next_write_us: 0,
            kept_until_us: 0,
            lock_timeouts: 0,
        });
        self.rpcs.push(self.queues.get(id).expect("inserted above").read(turn, id));
        Ok(id)
    }

    /// Finds or creates the queue from which a session of shard `from` fetches.
    pub(super) fn join_queue(
        &mut self,
        turn: &Turn,
        cluster: &Cluster,
        partitions: &Partitions,
        from: ShardId,
        session: &ShareSessionKey,
        partition: &TopicIdPartition,
    ) -> Result<QueueId, ErrorCode> {
        self.shared_partition(cluster, partitions, partition)?;
        let queues = &mut self.queues;
        let id = match queues.find(partition, &session.group) {
            Some(id) if queues.get(id).is_some_and(|queue| !queue.loads_for_search) => id,
            searched => {
                searched.and_then(|id| queues.remove(id));
                self.create_queue(turn, cluster, partitions, &session.group, partition, false)?
            }
        };
        let queue = self.queues.get(id).expect("found or created above");
        let sender = (from, session.connection);
        // An administrator may have reset or deleted the state of the empty group, which does not end the session of a
        // consumer that hangs. So each new session has the queue check its state.
        if queue.members.insert(session.member.clone(), sender) != Some(sender)
            && queue.phase == Phase::Serving
        {
            self.rpcs.push(queue.read(turn, id));
        }
        Ok(id)
    }

    /// Releases the records of a session of shard `from` that has ended, unless its member has a newer session.
    pub fn release_session(&mut self, turn: &mut Turn, from: ShardId, session: &ShareSessionKey) {
        self.cancel_fetch(from, session.connection);
        for id in self.queues.of_group(&session.group) {
            let Some(queue) = self.queues.change(id) else { continue };
            if queue.members.get(&session.member) == Some(&(from, session.connection)) {
                queue.members.remove(&session.member);
                queue
                    .records
                    .iter_mut()
                    .for_each(|records| records.release_all(&session.member, turn.now.monotonic_us));
                let has_delays = queue.config.settings.retry_delay_ms > 0
                    || queue.records.as_ref().is_some_and(SharePartition::has_failing_records);
                queue.kept_until_us = if has_delays { turn.after_ms(DELAYS_KEPT_MS) } else { 0 };
            }
        }
    }

    /// Serves the queues that have changed. Returns true if there were any.
    pub fn run_queues(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        remote: &mut Remote,
        controller: &mut ControllerCalls,
    ) -> bool {
        let changed = self.queues.take_changed();
        for &id in &changed {
            if let Err(error) = self.run_queue(turn, logs, remote, controller, id) {
                self.end_queue(turn, logs, remote, id, error);
            }
        }
        !changed.is_empty()
    }

    fn run_queue(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        remote: &mut Remote,
        controller: &mut ControllerCalls,
        id: QueueId,
    ) -> Result<(), ErrorCode> {
        let Some(partition_id) = self.queues.get(id).map(|queue| queue.id) else { return Ok(()) };
        self.shared_partition(logs.cluster, logs.partitions, &partition_id)?;
        if let Some((queue, partition)) = self.queues.get(id).zip(logs.partitions.get_mut(&partition_id)) {
            queue.advance(partition, remote.records(queue.id, turn.now.monotonic_us), turn.now)?;
        }
        let serve_again_us = self.serve_fetches(turn, logs, remote, id);
        self.send_dead_letters(turn, logs.cluster, logs.partitions, remote, controller, id);
        self.answer_stored_acknowledgements(turn, id);
        let (Some(queue), now_us) = (self.queues.get(id), turn.now.monotonic_us) else {
            return Ok(());
        };
        if let Some(write) = queue.next_write(turn, id) {
            turn.metrics.shares.state_writes += 1;
            self.rpcs.push(write);
        }
        if queue.is_unused(now_us) {
            // The search skips a partition with a queue, so it takes over from one that has not seen its state.
            match queue.records {
                None => self.end_queue(turn, logs, remote, id, ErrorCode::NotLeaderOrFollower),
                Some(_) => self.drop_queue(turn, logs, remote, id, ErrorCode::NotLeaderOrFollower),
            }
            return Ok(());
        }
        let deadline_us = serve_again_us.into_iter().chain(queue.next_deadline(now_us)).min();
        self.queues.schedule(id, deadline_us);
        Ok(())
    }

    /// Drops a queue whose stored state may still have dead letters.
    fn end_queue(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        remote: &mut Remote,
        id: QueueId,
        error: ErrorCode,
    ) {
        if let Some(partition) = self.queues.get(id).map(|queue| queue.id) {
            self.drop_queue(turn, logs, remote, id, error);
            self.search_dead_letters(partition);
        }
    }

    /// Drops a queue. The requests that wait for it get the error.
    fn drop_queue(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        remote: &mut Remote,
        id: QueueId,
        error: ErrorCode,
    ) {
        let Some(queue) = self.queues.remove(id) else { return };
        for (_, part) in queue.acknowledgements {
            self.settle_acknowledgements(turn, part, queue.id, Err((error, error.message())));
        }
        queue.fetches.into_iter().for_each(|part| self.fail_fetch(turn, logs, remote, part, queue.id, error));
    }

    pub(super) fn on_queue_read(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        remote: &mut Remote,
        id: QueueId,
        stored: Outcome,
    ) {
        let Some(queue) = self.queues.change(id) else { return };
        debug_assert!(queue.phase == Phase::Reading, "a queue has one read at a time");
        let is_same = stored.state_epoch == queue.state_epoch && stored.start_offset >= 0;
        match (stored.error, &queue.records) {
            // Fetches stay empty meanwhile. Kafka's consumer would take this error for a fatal one.
            (ErrorCode::CoordinatorNotAvailable, _) => self.rpcs.push(queue.read(turn, id)),
            (ErrorCode::None, Some(_)) if is_same => queue.phase = Phase::Serving,
            (ErrorCode::None, Some(_)) => {
                self.end_queue(turn, logs, remote, id, ErrorCode::NotLeaderOrFollower)
            }
            (ErrorCode::None, None) => {
                (queue.state_epoch, queue.loads_for_search) = (stored.state_epoch, false);
                queue.phase = if stored.start_offset < 0 { Phase::Choosing } else { Phase::Serving };
                let (settings, now_us) = (queue.config.settings, turn.now.monotonic_us);
                queue.records = (stored.start_offset >= 0)
                    .then(|| SharePartition::load(settings, stored.start_offset, &stored.batches, now_us));
                if let Some(partition) = logs.partitions.get(&queue.id) {
                    queue.warn_if_ahead_of_log(turn, partition);
                }
            }
            (error, _) => {
                let error = self
                    .queue_error(turn, logs.partitions, id, error)
                    .unwrap_or(ErrorCode::UnknownServerError);
                self.end_queue(turn, logs, remote, id, error);
            }
        }
    }

    pub(super) fn on_queue_written(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        remote: &mut Remote,
        id: QueueId,
        outcome: &Outcome,
    ) {
        let Some(queue) = self.queues.change(id) else { return };
        queue.records.iter_mut().for_each(|records| records.end_write(!outcome.error.is_error()));
        if !outcome.error.is_error() {
            return;
        }
        queue.next_write_us = turn.after_ms(RETRY_MS);
        match self.queue_error(turn, logs.partitions, id, outcome.error) {
            Some(error) => self.end_queue(turn, logs, remote, id, error),
            None => self.fail_acknowledgements(turn, id),
        }
    }

    /// The error for clients if the coordinator's error means that the queue is out of date. Other errors are logged.
    fn queue_error(
        &mut self,
        turn: &mut Turn,
        partitions: &Partitions,
        id: QueueId,
        error: ErrorCode,
    ) -> Option<ErrorCode> {
        match error {
            ErrorCode::FencedLeaderEpoch | ErrorCode::FencedStateEpoch => {
                Some(ErrorCode::NotLeaderOrFollower)
            }
            ErrorCode::UnknownTopicOrPartition => Some(error),
            // The state was deleted, or the group has never been assigned the partition.
            ErrorCode::InvalidRequest => Some(ErrorCode::UnknownServerError),
            _ => {
                let queue = self.queues.get(id)?;
                let name = partitions.get(&queue.id)?.name();
                turn.log(
                    Level::Warning,
                    format!("{name}: the state of share group {} is unavailable: {error}", queue.group),
                );
                None
            }
        }
    }
}
