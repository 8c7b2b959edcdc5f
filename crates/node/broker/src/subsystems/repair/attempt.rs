//! One attempt to repair a partition. It ends with the first segment that it replaces, or when it has tried all.
//!
//! Surveying -> Preparing -> Fetching -> Rewriting. Without a copy, Fetching leads to Preparing for the next segment,
//! or for all closed segments of a compacted log. If that fails too, a last try takes recent copies that differ.

use actor::integrity::IntegrityWork;
use protocol::Response;
use storage::{Damage, Patch, RepairScope, RepairStep, Rewrite};
use types::{NodeId, Offset, TopicIdPartition};

use super::copies::{Copies, CopyRequest, RESPONSE_BYTES_MAX, Source};
use super::report::report_loss;
use super::{Obstacle, Repairs, STEP_BYTES, submit, wake_readers};
use crate::partitions::{Partition, Slot};
use crate::runtime::{Channel, Timer, Turn};
use crate::subsystems::logs::OpenLogs;
use crate::subsystems::remote::Remote;

const LANE: u8 = 5;
const FLUSH_POLL_MS: i64 = 20;
/// A full disk must not hold up the repairs on other disks.
const FLUSH_WAIT_MS_MAX: i64 = 10_000;
const DOWNLOAD_POLL_MS: i64 = 20;
const DOWNLOAD_WAIT_MS_MAX: i64 = 60_000;
const BACKOFF_MS_MIN: i64 = 200;
const WAITING_BACKOFF_MS_MAX: i64 = 10_000;
const NO_COPY_BACKOFF_MS_MAX: i64 = 300_000;
/// With a shorter `delete.retention.ms`, no copy could succeed.
const COPY_MS_MIN: i64 = 10_000;

pub(super) struct Attempt {
    pub id: TopicIdPartition,
    stage: Stage,
    /// The base offset of the damaged segment.
    segment: Offset,
    /// The replicas from which all closed segments are yet to be tried. The last is being tried.
    whole_sources: Vec<NodeId>,
    is_last_try: bool,
    /// When the wait for the flush ends, or the time for a copy of all closed segments.
    deadline_us: u64,
    obstacle: Obstacle,
    /// The offset that is being read from the object store, and until when that may take.
    download: Option<(Offset, u64)>,
}

enum Stage {
    Surveying,
    Preparing,
    Fetching(Box<Copies>),
    Rewriting(Box<Patch>),
}

/// What a step leaves to do.
enum Next {
    Continue,
    Wait,
    End { has_repaired: bool },
}

impl Repairs {
    /// Called for `Timer::Repair`.
    pub fn on_timer(&mut self, turn: &mut Turn, logs: &mut OpenLogs) {
        match self.attempt.as_ref().map(|attempt| &attempt.stage) {
            None => self.begin_attempt(turn, logs),
            Some(Stage::Preparing) => self.advance(turn, logs, None),
            Some(Stage::Fetching(_)) => self.channel.iter_mut().for_each(|channel| channel.on_tick(turn)),
            Some(Stage::Surveying | Stage::Rewriting(_)) => {}
        }
    }

    fn begin_attempt(&mut self, turn: &mut Turn, logs: &mut OpenLogs) {
        self.damaged.retain(|id, _| logs.partitions.get(id).is_some_and(|partition| !partition.offline));
        let Some((&id, damaged)) = self.damaged.iter().min_by_key(|(_, damaged)| damaged.retry_us) else {
            return;
        };
        if damaged.retry_us > turn.now.monotonic_us {
            return turn.timers.set(Timer::Repair, damaged.retry_us);
        }
        if damaged.obstacle.is_some()
            && let Some(partition) = logs.partitions.get_mut(&id)
        {
            partition.log.stored.doubt_read_errors();
        }
        self.attempt = Some(Attempt {
            id,
            stage: Stage::Surveying,
            segment: Offset(i64::MIN),
            whole_sources: Vec::new(),
            is_last_try: false,
            deadline_us: 0,
            obstacle: Obstacle::NoCopy,
            download: None,
        });
        self.advance(turn, logs, None);
    }

    pub(super) fn on_worker_done(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        done: Option<Box<Rewrite>>,
    ) {
        debug_assert!(self.attempt.is_some(), "an attempt outlasts its job");
        self.advance(turn, logs, done);
    }

    #[cold]
    pub(super) fn poll_download(&mut self, turn: &mut Turn, logs: &mut OpenLogs, remote: &mut Remote) {
        let Some(Attempt { id, stage: Stage::Fetching(copies), download, .. }) = &mut self.attempt else {
            return;
        };
        let Some((offset, deadline_us)) = *download else { return };
        let mut records = remote.records(*id, turn.now.monotonic_us);
        let read = logs
            .partitions
            .get(id)
            .map(|partition| records.read_copy(&partition.log.stored, offset, RESPONSE_BYTES_MAX as u64));
        let taken = match read {
            Some(Ok(Some(bytes))) => copies.on_records(&bytes, true),
            Some(Ok(None)) if turn.now.monotonic_us < deadline_us => {
                return turn.timers.set(Timer::Repair, turn.after_ms(DOWNLOAD_POLL_MS));
            }
            _ => copies.on_records(&[], false),
        };
        *download = None;
        match taken {
            Ok(()) => self.advance(turn, logs, None),
            Err(error) => self.fail(turn, logs, &error),
        }
    }

    #[cold]
    pub(super) fn poll_copies(&mut self, turn: &mut Turn, logs: &mut OpenLogs) {
        while let Some(channel) = &mut self.channel
            && let Some((_, response)) = channel.poll(turn, logs.cluster).pop()
            && let Some(Attempt { id, stage: Stage::Fetching(copies), .. }) = &mut self.attempt
        {
            let data = match &response {
                Some(Response::Fetch(response)) => {
                    response.responses.first().and_then(|it| it.partitions.first())
                }
                _ => None,
            };
            match logs.partitions.get(id).map(|partition| copies.on_response(partition, data)) {
                Some(Err(error)) => self.fail(turn, logs, &error),
                _ => self.advance(turn, logs, None),
            }
        }
        if let Some(deadline_us) = self.channel.as_ref().and_then(Channel::deadline) {
            turn.timers.set(Timer::Repair, deadline_us);
        }
    }

    /// Called while neither a job nor a request is under way.
    fn advance(&mut self, turn: &mut Turn, logs: &mut OpenLogs, mut done: Option<Box<Rewrite>>) {
        while let Some(mut attempt) = self.attempt.take() {
            let slot = logs.partitions.slot(&attempt.id);
            let slot =
                slot.filter(|slot| logs.partitions.at(*slot).is_some_and(|partition| !partition.offline));
            let next = match slot {
                Some(slot) => self.step(turn, logs, slot, &mut attempt, done.take()),
                None => Ok(Next::End { has_repaired: false }),
            };
            self.attempt = Some(attempt);
            match next {
                Ok(Next::Continue) => {}
                Ok(Next::Wait) => return,
                Ok(Next::End { has_repaired }) => return self.end_attempt(turn, logs, has_repaired),
                Err(error) => return self.fail(turn, logs, &error),
            }
        }
    }

    fn step(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        slot: Slot,
        attempt: &mut Attempt,
        done: Option<Box<Rewrite>>,
    ) -> storage::Result<Next> {
        let Some(partition) = logs.partitions.at_mut(slot) else {
            return Ok(Next::End { has_repaired: false });
        };
        match &mut attempt.stage {
            Stage::Surveying => {
                if let Some(survey) = partition.log.stored.begin_survey()? {
                    submit(turn, attempt.id, IntegrityWork::Survey(survey), STEP_BYTES);
                    return Ok(Next::Wait);
                }
                self.report_damage(turn, partition);
                Ok(attempt.go_to_next_segment(turn, partition))
            }
            Stage::Preparing => {
                let damaged = self.damaged.entry(attempt.id).or_default();
                if !attempt.whole_sources.is_empty() && !damaged.has_rolled {
                    // While a replica catches up, it appends batches that its leader has compacted.
                    if !partition.is_in_sync(partition.replica.node) {
                        return Ok(attempt.postpone("this replica has to be in sync first"));
                    }
                    partition.log.stored.roll(turn.now.wall_ms)?;
                    damaged.has_rolled = true;
                }
                attempt.prepare(turn, logs, slot)
            }
            Stage::Fetching(copies) => {
                let is_whole = !attempt.whole_sources.is_empty();
                let given_up = self.damaged.get(&attempt.id).and_then(|damaged| damaged.given_up.as_ref());
                let request = copies.next_request(if is_whole { None } else { given_up })?;
                let is_useless = is_whole && !copies.is_complete;
                let (Some((source, offset)), false) = (request, is_useless) else {
                    return attempt.end_fetching(turn, partition);
                };
                let Source::Broker(source) = source else {
                    attempt.download = Some((offset, turn.after_ms(DOWNLOAD_WAIT_MS_MAX)));
                    turn.timers.set(Timer::Repair, turn.now.monotonic_us);
                    return Ok(Next::Wait);
                };
                let new = || Channel::new(&logs.cluster.node, "repair", LANE, turn.random.clone());
                let request = CopyRequest { id: attempt.id, topic: partition.topic.clone(), offset };
                self.channel.get_or_insert_with(new).push(source, request);
                Ok(Next::Wait)
            }
            Stage::Rewriting(patch) => {
                let before = partition.log.stored.damage();
                match partition.log.stored.continue_repair(patch, done, turn.now.wall_ms)? {
                    RepairStep::Rewrite(rewrite) => {
                        submit(turn, attempt.id, IntegrityWork::Rewrite(rewrite), STEP_BYTES);
                        Ok(Next::Wait)
                    }
                    RepairStep::Done { kept_in } => {
                        partition.log.on_high_watermark(partition.replica.high_watermark());
                        if let Some(future) = &mut partition.future {
                            future.must_restart |= partition.log.stored.is_copied_whole();
                        }
                        let left = partition.log.stored.damage();
                        let is_replaced = |damage: &Damage| match damage.position {
                            Some(_) => patch.covers(&damage.offsets),
                            None => !left.contains(damage),
                        };
                        let replaced = Vec::from_iter(before.into_iter().filter(is_replaced));
                        self.report_repair(turn, partition, &replaced, kept_in);
                        logs.request_flush(slot);
                        Ok(Next::End { has_repaired: true })
                    }
                    RepairStep::Abandoned => Ok(attempt.postpone("its segments have changed meanwhile")),
                }
            }
        }
    }

    fn fail(&mut self, turn: &mut Turn, logs: &mut OpenLogs, error: &storage::Error) {
        let Some(attempt) = &mut self.attempt else { return };
        attempt.postpone(&error.to_string());
        // A survey only reads, and only a write or a sync fails a log directory.
        if error.is_directory_failed()
            && !matches!(attempt.stage, Stage::Surveying)
            && let Some(slot) = logs.partitions.slot(&attempt.id)
        {
            logs.on_log_error(turn, slot, error);
        }
        self.end_attempt(turn, logs, false);
    }

    fn end_attempt(&mut self, turn: &mut Turn, logs: &mut OpenLogs, has_repaired: bool) {
        let Some(Attempt { id, obstacle, .. }) = self.attempt.take() else { return };
        turn.timers.set(Timer::Repair, turn.now.monotonic_us);
        if let Some(channel) = &mut self.channel {
            channel.disconnect(turn, |_| true);
        }
        let Some(partition) = logs.partitions.get_mut(&id).filter(|partition| !partition.offline) else {
            return;
        };
        if let Err(error) = partition.log.stored.abandon_repair() {
            let directory = partition.directory;
            return logs.fail_directory(turn, directory, error.to_string());
        }
        let has_damage = partition.log.stored.has_damage();
        let is_lost = has_damage && !has_repaired && obstacle.is_lasting();
        partition.log.has_lost_records = is_lost;
        let damaged = self.damaged.entry(id).or_default();
        let backoff_ms_max = if is_lost { NO_COPY_BACKOFF_MS_MAX } else { WAITING_BACKOFF_MS_MAX };
        damaged.backoff_ms =
            if has_repaired { 0 } else { (damaged.backoff_ms * 2).clamp(BACKOFF_MS_MIN, backoff_ms_max) };
        damaged.retry_us = turn.after_ms(damaged.backoff_ms);
        // The command reports a failure now, so it must not take effect later.
        if !has_repaired {
            damaged.given_up = None;
        }
        let earlier = std::mem::replace(&mut damaged.obstacle, (!has_repaired).then_some(obstacle));
        if is_lost && !earlier.is_some_and(|earlier| earlier.is_lasting()) {
            report_loss(turn, partition);
        }
        if !has_damage {
            self.damaged.remove(&id);
        }
        if has_repaired {
            self.repaired.push(id);
        }
        wake_readers(logs.partitions, &id);
        turn.timers.set(Timer::Findings, turn.now.monotonic_us);
    }
}

impl Attempt {
    fn postpone(&mut self, reason: &str) -> Next {
        self.obstacle = Obstacle::Waiting(reason.to_owned());
        Next::End { has_repaired: false }
    }

    fn go_to_next_segment(&mut self, turn: &Turn, partition: &Partition) -> Next {
        let Some(base) = partition.log.stored.next_damaged_segment(self.segment.plus(1)) else {
            return Next::End { has_repaired: false };
        };
        self.segment = base;
        self.is_last_try = false;
        self.begin_preparing(turn)
    }

    fn begin_preparing(&mut self, turn: &Turn) -> Next {
        self.stage = Stage::Preparing;
        self.deadline_us = turn.after_ms(FLUSH_WAIT_MS_MAX);
        Next::Continue
    }

    fn prepare(&mut self, turn: &mut Turn, logs: &mut OpenLogs, slot: Slot) -> storage::Result<Next> {
        let Some(partition) = logs.partitions.at_mut(slot) else {
            return Ok(Next::End { has_repaired: false });
        };
        let scope = match self.whole_sources.last() {
            Some(_) => RepairScope::ClosedSegments,
            None => RepairScope::Damaged(self.segment),
        };
        // A truncation that is not checkpointed yet lets recovery trust more than the log does.
        if partition.awaits_recovery_points.is_some()
            || !partition.log.stored.prepare_repair(scope, turn.now.wall_ms)?
        {
            if turn.now.monotonic_us > self.deadline_us {
                return Ok(self.postpone("the log cannot be flushed"));
            }
            logs.request_flush(slot);
            turn.timers.set(Timer::Repair, turn.after_ms(FLUSH_POLL_MS));
            return Ok(Next::Wait);
        }
        let Some(mut patch) = partition.log.stored.begin_repair(scope)? else {
            return Ok(self.postpone("its segments have changed meanwhile"));
        };
        let mut sources =
            self.whole_sources.last().map_or_else(|| other_replicas(partition), |source| vec![*source]);
        // The operator has given up the logs of an unregistered broker.
        sources.retain(|node| logs.cluster.image.cluster.broker(node.0).is_some());
        let down = sources.extract_if(.., |node| !logs.cluster.is_alive(node.0)).last();
        if let Some(down) = down {
            self.obstacle = Obstacle::Waiting(format!("broker {down} may have a copy, but is down"));
        }
        // A mirror's source decides when its tombstones expire.
        if self.is_last_try && partition.mirror.is_none() && !partition.was_mirrored {
            sources.retain(|node| partition.is_in_sync(*node));
            // Half of the time is left for clocks that differ, and a producer's timestamp can be ahead.
            let age_ms = (partition.config.delete_retention_ms / 2)
                .saturating_sub(partition.log.stored.config().message_timestamp_after_max_ms);
            patch.accept_recent(turn.now.wall_ms.saturating_sub(age_ms));
        }
        if scope == RepairScope::ClosedSegments {
            turn.timers.set(Timer::CleanerOffsets, turn.now.monotonic_us);
            // The source could otherwise remove a tombstone or a marker whose records are already copied.
            self.deadline_us = turn.after_ms(partition.config.delete_retention_ms.max(COPY_MS_MIN));
        }
        let mut sources = Vec::from_iter(sources.into_iter().map(Source::Broker));
        if scope != RepairScope::ClosedSegments && partition.log.stored.is_tiered() {
            sources.push(Source::ObjectStore);
        }
        self.stage = Stage::Fetching(Box::new(Copies::new(patch, sources, down.map(Source::Broker))));
        Ok(Next::Continue)
    }

    fn end_fetching(&mut self, turn: &Turn, partition: &mut Partition) -> storage::Result<Next> {
        let Stage::Fetching(copies) = std::mem::replace(&mut self.stage, Stage::Preparing) else {
            return Ok(Next::End { has_repaired: false });
        };
        let was_whole = self.whole_sources.pop().is_some();
        let is_compacted = partition.config.cleanup_policy.compact;
        if was_whole && is_compacted && turn.now.monotonic_us > self.deadline_us {
            return Ok(self.postpone("a copy of the compacted log takes longer than its delete.retention.ms"));
        }
        let is_usable = if was_whole { copies.is_complete } else { copies.patch.can_be_applied() };
        if is_usable {
            self.stage = Stage::Rewriting(Box::new(copies.patch));
            return Ok(Next::Continue);
        }
        partition.log.stored.abandon_repair()?;
        if was_whole && self.obstacle == Obstacle::NoCopy {
            self.obstacle = Obstacle::OtherCompaction;
        }
        if self.obstacle.is_lasting()
            && let Some(source) = copies.silent_source
        {
            self.obstacle = Obstacle::Waiting(format!("{source} may have a copy, but has not sent it"));
        }
        // A topic may have been compacted under an earlier policy. Otherwise a single copy that differs has lost records.
        let is_explained = is_compacted || copies.patch.has_seen_compaction() || copies.differences_max > 1;
        if !was_whole && !self.is_last_try && copies.differences_max > 0 && is_explained {
            // Another replica may have lost records, which would look like compaction.
            self.whole_sources = other_replicas(partition);
            if let Some(behind) =
                self.whole_sources.extract_if(.., |node| !partition.is_in_sync(*node)).last()
            {
                self.obstacle =
                    Obstacle::Waiting(format!("broker {behind} may have a copy, but is not in sync"));
            }
        }
        if was_whole && self.whole_sources.is_empty() && self.obstacle.is_lasting() {
            self.is_last_try = true;
            return Ok(self.begin_preparing(turn));
        }
        Ok(match self.whole_sources.is_empty() {
            true => self.go_to_next_segment(turn, partition),
            false => self.begin_preparing(turn),
        })
    }
}

/// Those that are in sync come first.
fn other_replicas(partition: &Partition) -> Vec<NodeId> {
    let replica = &partition.replica;
    let mut others = Vec::from_iter(replica.replicas.iter().copied().filter(|node| *node != replica.node));
    others.sort_by_key(|node| !partition.is_in_sync(*node));
    others
}
