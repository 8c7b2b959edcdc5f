//! The coordinator of one partition of `__transaction_state`. It finds the transactional id of a command and writes the
//! id's next state. When the record is committed, it replies and applies that state.

use std::collections::BTreeMap;

use protocol::extensions::cut::Commits;
use protocol::{ErrorCode, Str};
use types::{Offset, ProducerEpoch, ProducerId};

use super::add_partitions;
use super::deferred::{Deferred, DeferredCommand};
use super::expiry::Expiry;
use super::init_producer_id;
use super::inspect;
use super::io::{Command, Context, Decision, Effects, Response};
use super::markers::{MarkerResult, Markers, MarkersId, Retry, TransactionMarkers};
use super::partitions::Partitions;
use super::timeouts::Timeouts;
use super::transactional_id::{Transaction, TransactionalId};
use super::{TransactionConfig, end_transaction, records, refusal};
use crate::runtime::{
    Caller, Coordinator, PendingWrite, PendingWrites, ReplayError, ReplayRecord, Token, Write, WriteId,
    WriteRecord,
};

/// The maximum number of timed-out transactions that are aborted in one turn.
const ABORTED_MAX: usize = 1_000;
const LEASE_MS_MAX: i64 = 1_000;

/// The commits that wait while a backup reads the ends of all partitions.
#[derive(Debug)]
struct Hold {
    token: i64,
    until_us: u64,
    commits: Vec<(Caller, Command)>,
}

/// The new state that a transactional id takes on once the record is committed. `None` removes the id.
#[derive(Debug)]
struct Change {
    id: Str,
    next: Option<Transaction>,
}

/// The reply that waits for a write.
type WaitingReply = Option<(Token, Response)>;

/// The transactional ids that hash to one partition of `__transaction_state`.
///
/// In addition to following the contract of the `Coordinator` trait, the driver has to deliver transaction markers. The
/// coordinator emits them as messages; the driver sends them to the partition leaders and reports the results through
/// `on_marker_results`. No client request waits for the markers directly, but the id's next transaction cannot start
/// until they are written.
#[derive(Debug, Default)]
pub struct TransactionCoordinator {
    ids: BTreeMap<Str, TransactionalId>,
    writes: PendingWrites<Change, WaitingReply>,
    markers: Markers,
    deferred: Deferred,
    hold: Option<Hold>,
    timeouts: Timeouts,
    expiry: Expiry,
}

impl Coordinator for TransactionCoordinator {
    type Config = TransactionConfig;
    type Command = Command;
    type Response = Response;
    type Message = TransactionMarkers;

    fn refuse(command: &Command, version: i16, error: ErrorCode) -> Response {
        refusal::refuse(command, version, error)
    }

    fn replay(&mut self, record: &ReplayRecord) -> Result<(), ReplayError> {
        match records::read(record)? {
            Some((id, Some(latest))) => match self.ids.get_mut(&id) {
                Some(found) => found.latest = latest,
                None => {
                    self.ids.insert(id.detached(), TransactionalId { latest, is_changing: false });
                }
            },
            Some((id, None)) => {
                self.ids.remove(&id);
            }
            None => {}
        }
        Ok(())
    }

    /// There is nothing to do, because records in `__transaction_state` are never part of a transaction themselves.
    fn on_marker(&mut self, _producer: ProducerId, _commit: bool) {}

    fn on_loaded(&mut self, context: &mut Context<'_>, effects: &mut Effects) {
        let mut prepared = Vec::new();
        for (id, found) in &self.ids {
            self.timeouts.update(id, None, found.latest.deadline_ms());
            if found.latest.state.is_prepared() {
                prepared.push(id.clone());
            }
        }
        // The log does not record which partitions have already received their marker, so send markers to all of them
        // again.
        for id in &prepared {
            self.send_markers(id, None, context, effects);
        }
        self.schedule_checks(context);
    }

    fn command(
        &mut self,
        caller: &Caller,
        command: &Command,
        context: &mut Context<'_>,
        effects: &mut Effects,
    ) {
        if let Command::ListTransactions(request) = command
            && let Some((wanted, _)) = Commits::decode(request)
        {
            let response = match self.change_hold(wanted, context, effects) {
                Ok(()) => Response::ListTransactions(inspect::committing(&self.ids)),
                Err(error) => refusal::refuse(command, caller.version, error),
            };
            effects.replies.push((caller.token, response));
            return;
        }
        let wait_us = u64::try_from(context.config.busy_wait_ms).unwrap_or(0) * 1000;
        self.run(caller, command, context.now.monotonic_us.saturating_add(wait_us), (context, effects));
    }

    fn on_committed(
        &mut self,
        write: WriteId,
        _base_offset: Offset,
        context: &mut Context<'_>,
        effects: &mut Effects,
    ) {
        let PendingWrite { changes, completion, .. } = self.writes.take_committed(write);
        effects.replies.extend(completion);
        for change in changes {
            let id = change.id.clone();
            self.apply(change, context, effects);
            self.run_deferred(&id, context, effects);
        }
        self.schedule_checks(context);
    }

    fn on_failed(
        &mut self,
        write: WriteId,
        error: ErrorCode,
        context: &mut Context<'_>,
        effects: &mut Effects,
    ) {
        let PendingWrite { changes, completion, .. } = self.writes.take_failed(write);
        self.timeouts.cancel_immediate_check(context.now.monotonic_us);
        if let Some((token, response)) = completion {
            effects.replies.push((token, refusal::fail(response, error)));
        }
        for Change { id, .. } in changes {
            let Some(found) = self.ids.get_mut(&id) else {
                debug_assert!(false, "an id stays while its write is pending");
                continue;
            };
            if found.latest.state.is_prepared() {
                // The failed write was the record that completes the transaction. All markers are already written and
                // no other transition is possible, so retry it.
                self.markers.retry(Retry::Completion { id: id.clone() }, context.now.monotonic_us);
            } else if found.latest.epoch == ProducerEpoch::NONE {
                // The failed write was this id's first record, so the id does not exist in the log. Forget it.
                self.ids.remove(&id);
            } else {
                found.is_changing = false;
            }
            self.run_deferred(&id, context, effects);
        }
        self.schedule_checks(context);
    }

    fn next_deadline(&self) -> Option<u64> {
        let checks = [self.timeouts.next_check_us(), self.expiry.next_at];
        let waiting = [
            self.writes.next_deadline(),
            self.markers.next_retry_us(),
            self.hold.as_ref().map(|hold| hold.until_us),
            self.deferred.next().map(|(at, _)| *at),
        ];
        checks.into_iter().chain(waiting).flatten().min()
    }

    fn on_timer(&mut self, context: &mut Context<'_>, effects: &mut Effects) {
        let now_us = context.now.monotonic_us;
        if self.hold.as_ref().is_some_and(|hold| hold.until_us <= now_us) {
            self.end_hold(context, effects);
        }
        while let Some(retry) = self.markers.take_due_retry(now_us) {
            match retry {
                Retry::Markers { id, partitions } => {
                    self.send_markers(&id, Some(partitions), context, effects);
                }
                Retry::Completion { id } => self.complete(&id, context, effects),
            }
        }
        // Only the request times out. Its record remains in the log and takes effect if it is committed later, so the
        // id stays busy until then.
        while let Some(completion) = self.writes.take_overdue(now_us) {
            let fail = |(token, response)| (token, refusal::fail(response, ErrorCode::RequestTimedOut));
            effects.replies.extend(completion.map(fail));
        }
        while let Some((_, id)) = self.deferred.next().filter(|(at, _)| *at <= now_us).cloned() {
            self.run_deferred(&id, context, effects);
        }
        if self.timeouts.begin_check(now_us) {
            self.correct_start_times(context.now.wall_ms);
            self.abort_expired(context, effects);
        }
        if self.expiry.next_at.is_some_and(|at| at <= now_us) {
            self.remove_unused(context, effects);
        }
        self.schedule_checks(context);
    }

    fn abandon(&mut self, error: ErrorCode, _context: &mut Context<'_>, effects: &mut Effects) {
        for write in self.writes.take_all() {
            let fail = |(token, response)| (token, refusal::fail(response, error));
            effects.replies.extend(write.completion.map(fail));
        }
        while let Some((_, id)) = self.deferred.next().cloned() {
            for DeferredCommand { caller, command, .. } in self.deferred.take(&id) {
                effects.replies.push((caller.token, refusal::refuse(&command, caller.version, error)));
            }
        }
        for (caller, command) in self.hold.take().into_iter().flat_map(|hold| hold.commits) {
            effects.replies.push((caller.token, refusal::refuse(&command, caller.version, error)));
        }
        *self = TransactionCoordinator::default();
    }
}

impl TransactionCoordinator {
    /// Reports the results for markers that the coordinator emitted earlier. The driver must report every partition of
    /// a message, in one or more calls, even if the marker could not be delivered. The coordinator resends undelivered
    /// markers after a short backoff. Duplicate and late results are ignored.
    pub fn on_marker_results(
        &mut self,
        id: MarkersId,
        results: &[MarkerResult],
        context: &mut Context<'_>,
        effects: &mut Effects,
    ) {
        if id.coordinator_epoch != context.leader_epoch {
            return;
        }
        let answered = self.markers.on_results(id.number, results, context.now.monotonic_us);
        let Some((id, done)) = answered.filter(|(_, done)| !done.is_empty()) else { return };
        let Some(found) = self.ids.get_mut(&id) else {
            debug_assert!(false, "an id stays until its markers are written");
            return;
        };
        debug_assert!(
            found.latest.state.is_prepared() && !found.is_changing,
            "a transaction completes after its last marker"
        );
        let waiting = &mut found.latest.partitions;
        for (topic, partitions) in done.topics() {
            partitions.iter().for_each(|partition| _ = waiting.remove(topic, *partition));
        }
        if waiting.is_empty() {
            self.complete(&id, context, effects);
        }
    }

    pub fn sizes(&self) -> inspect::Sizes {
        let (marker_retries, completion_retries) = self.markers.retry_counts();
        inspect::Sizes { ids: self.ids.len(), marker_retries, completion_retries }
    }

    fn change_hold(
        &mut self,
        wanted: Commits,
        context: &mut Context<'_>,
        effects: &mut Effects,
    ) -> Result<(), ErrorCode> {
        match (wanted, &self.hold) {
            (Commits::List, _) => {}
            (Commits::Hold { token, lease_ms }, None) => {
                let until_us = after_ms(context, lease_ms.clamp(0, LEASE_MS_MAX) as i32);
                self.hold = Some(Hold { token, until_us, commits: Vec::new() });
            }
            (Commits::Hold { .. }, Some(_)) => return Err(ErrorCode::ConcurrentTransactions),
            (Commits::Release { token }, Some(hold)) if hold.token == token => {
                self.end_hold(context, effects)
            }
            (Commits::Release { .. }, _) => return Err(ErrorCode::RequestTimedOut),
        }
        Ok(())
    }

    fn end_hold(&mut self, context: &mut Context<'_>, effects: &mut Effects) {
        for (caller, command) in self.hold.take().into_iter().flat_map(|hold| hold.commits) {
            self.command(&caller, &command, context, effects);
        }
    }

    /// Runs a command. If its transactional id is busy, the command is deferred until the id is free or `deadline_us`
    /// has passed.
    fn run(
        &mut self,
        caller: &Caller,
        command: &Command,
        deadline_us: u64,
        (context, effects): (&mut Context<'_>, &mut Effects),
    ) {
        if let Some(hold) = &mut self.hold
            && matches!(command, Command::EndTxn(request) if request.committed)
        {
            hold.commits.push((caller.clone(), command.clone()));
            return;
        }
        match self.decide(caller.version, command, context) {
            Ok((_, Decision::Reply(response))) => effects.replies.push((caller.token, response)),
            Ok((id, Decision::Write(next, response))) => {
                self.write_state(&id, next, Some((caller.token, response)), context, effects);
                self.schedule_checks(context);
            }
            Err(ErrorCode::ConcurrentTransactions) if context.now.monotonic_us < deadline_us => {
                let id = command.transactional_id().expect("only a command with an id finds it busy");
                self.deferred.push(
                    id,
                    DeferredCommand { caller: caller.clone(), command: command.clone(), deadline_us },
                );
            }
            Err(error) => {
                effects.replies.push((caller.token, refusal::refuse(command, caller.version, error)));
            }
        }
    }

    /// Runs the commands that were deferred while this transactional id was busy, in order of arrival.
    fn run_deferred(&mut self, id: &Str, context: &mut Context<'_>, effects: &mut Effects) {
        for DeferredCommand { caller, command, deadline_us } in self.deferred.take(id) {
            self.run(&caller, &command, deadline_us, (context, effects));
        }
    }

    /// Decides the state change and the reply for a command.
    fn decide(
        &self,
        version: i16,
        command: &Command,
        context: &mut Context<'_>,
    ) -> Result<(Str, Decision), ErrorCode> {
        let now_ms = context.now.wall_ms;
        let reply = |response| Ok((Str::default(), Decision::Reply(response)));
        match command {
            Command::InitProducerId(request) => {
                let id = request.transactional_id.clone().unwrap_or_default();
                let decision = init_producer_id::decide(self.ids.get(&id), request, context)?;
                Ok((id, decision))
            }
            Command::AddPartitionsToTxn(request) => {
                let wanted =
                    add_partitions::transaction(request, version).ok_or(ErrorCode::InvalidRequest)?;
                let found = self.ids.get(&wanted.transactional_id);
                let decision = add_partitions::decide(found, &wanted, version, now_ms)?;
                Ok((wanted.transactional_id, decision))
            }
            Command::AddOffsetsToTxn { request, offsets_partition } => {
                let found = self.ids.get(&request.transactional_id);
                let decision = add_partitions::decide_offsets(found, request, *offsets_partition, now_ms)?;
                Ok((request.transactional_id.clone(), decision))
            }
            Command::EndTxn(request) => {
                let found = self.ids.get(&request.transactional_id);
                let decision = end_transaction::decide(found, request, version, context)?;
                Ok((request.transactional_id.clone(), decision))
            }
            Command::DescribeTransactions(request) => {
                reply(Response::DescribeTransactions(inspect::describe(&self.ids, request)))
            }
            Command::ListTransactions(request) => {
                reply(Response::ListTransactions(inspect::list(&self.ids, request, now_ms)?))
            }
        }
    }

    /// Writes the next state of a transactional id. The id accepts no other change until this write is committed or has
    /// failed.
    fn write_state(
        &mut self,
        id: &Str,
        mut next: Transaction,
        reply: WaitingReply,
        context: &Context<'_>,
        effects: &mut Effects,
    ) {
        // The id expires by this time, also after the clock is corrected.
        next.updated_ms = context.clock.stamp(context.now).wall_ms;
        let id = match self.ids.get_key_value(id) {
            Some((id, _)) => id.clone(),
            None => id.detached(),
        };
        let found = self.ids.entry(id.clone()).or_insert_with(|| TransactionalId {
            latest: Transaction { timeout_ms: next.timeout_ms, ..Transaction::new(next.producer_id) },
            is_changing: false,
        });
        debug_assert!(found.latest.state.may_become(next.state), "a transaction skips no state");
        debug_assert!(!found.is_changing || next.state.is_complete(), "an id has one change at a time");
        found.is_changing = true;
        let record = records::state(&id, &next, context.config.transaction_version);
        self.write(vec![record], vec![Change { id, next: Some(next) }], reply, (context, effects));
    }

    fn write(
        &mut self,
        records: Vec<WriteRecord>,
        changes: Vec<Change>,
        completion: WaitingReply,
        (context, effects): (&Context<'_>, &mut Effects),
    ) {
        let deadline_us = after_ms(context, context.config.write_timeout_ms);
        let id = self.writes.add(PendingWrite { changes, producer: None, completion, deadline_us });
        effects.writes.push(Write { id, records, timestamp_ms: context.now.wall_ms, producer: None });
    }

    /// Applies a committed record.
    fn apply(&mut self, Change { id, next }: Change, context: &Context<'_>, effects: &mut Effects) {
        let Some(next) = next else {
            self.ids.remove(&id);
            return;
        };
        let Some(found) = self.ids.get_mut(&id) else {
            debug_assert!(false, "an id stays while its write is pending");
            return;
        };
        debug_assert!(found.is_changing, "an id is busy until its write is committed");
        self.timeouts.update(&id, found.latest.deadline_ms(), next.deadline_ms());
        *found = TransactionalId { latest: next, is_changing: false };
        if found.latest.state.is_prepared() {
            self.send_markers(&id, None, context, effects);
        }
    }

    /// Sends the commit or abort markers of a transaction to `partitions`, or to all of its partitions if that is
    /// `None`.
    fn send_markers(
        &mut self,
        id: &Str,
        partitions: Option<Partitions>,
        context: &Context<'_>,
        effects: &mut Effects,
    ) {
        let Some(found) = self.ids.get(id) else {
            debug_assert!(false, "an id stays until its markers are written");
            return;
        };
        if found.latest.partitions.is_empty() {
            return self.complete(id, context, effects);
        }
        let partitions = partitions.unwrap_or_else(|| found.latest.partitions.clone());
        effects.messages.push(self.markers.send(id, &found.latest, partitions, context.leader_epoch));
    }

    /// Writes the record that completes a transaction, once all of its partitions have received their markers.
    fn complete(&mut self, id: &Str, context: &Context<'_>, effects: &mut Effects) {
        let Some(found) = self.ids.get(id) else {
            debug_assert!(false, "an id stays until its transaction is complete");
            return;
        };
        debug_assert!(found.latest.partitions.is_empty(), "every partition has its marker");
        let next = found.latest.completed(context.now.wall_ms);
        self.write_state(id, next, None, context, effects);
    }

    /// Resets to the current time any open transaction's start time that lies in the future. This can happen if the
    /// clock was set back or the previous coordinator's clock was ahead. Without the correction, the transaction would
    /// time out that much later, and would block consumers for longer.
    fn correct_start_times(&mut self, now_ms: i64) {
        let starts_later = |id: &&Str| self.ids.get(*id).is_some_and(|found| found.latest.start_ms > now_ms);
        let ids: Vec<Str> = self.timeouts.expired(i64::MAX).filter(starts_later).cloned().collect();
        for id in &ids {
            let Some(found) = self.ids.get_mut(id) else { continue };
            let before = found.latest.deadline_ms();
            found.latest.start_ms = now_ms;
            self.timeouts.update(id, before, found.latest.deadline_ms());
        }
    }

    /// Aborts open transactions whose timeout has passed.
    fn abort_expired(&mut self, context: &mut Context<'_>, effects: &mut Effects) {
        let is_free = |id: &&Str| self.ids.get(*id).is_some_and(|found| !found.is_busy());
        let expired: Vec<Str> =
            self.timeouts.expired(context.now.wall_ms).filter(is_free).take(ABORTED_MAX).cloned().collect();
        for id in &expired {
            let Some(found) = self.ids.get(id) else { continue };
            // Fencing fails if it needs a new producer id and none is available. The abort is then retried at the next
            // check.
            let Ok(next) = end_transaction::fence(&found.latest, context) else { return };
            self.write_state(id, next, None, context, effects);
        }
        if expired.len() == ABORTED_MAX {
            self.timeouts.schedule(context.now.monotonic_us);
        }
    }

    /// Removes transactional ids that have been unused for `transactional.id.expiration.ms`.
    fn remove_unused(&mut self, context: &Context<'_>, effects: &mut Effects) {
        let expiry_ms = context.clock.expiry_ms(context.now);
        let used_until_ms = expiry_ms.saturating_sub(i64::from(context.config.id_expiration_ms));
        let next_check_us = after_ms(context, context.config.expiry_check_interval_ms);
        let times = (context.now.monotonic_us, next_check_us);
        let unused = self.expiry.check(&self.ids, used_until_ms, times);
        if unused.is_empty() {
            return;
        }
        for id in &unused {
            if let Some(found) = self.ids.get_mut(id) {
                debug_assert!(!found.is_busy() && found.latest.state.is_idle(), "only an idle id expires");
                found.is_changing = true;
            }
        }
        let tombstones = unused.iter().map(records::tombstone).collect();
        let changes = unused.into_iter().map(|id| Change { id, next: None }).collect();
        self.write(tombstones, changes, None, (context, effects));
    }

    /// Schedules the next periodic checks. No timer is set while the coordinator has no transactional ids.
    fn schedule_checks(&mut self, context: &Context<'_>) {
        self.timeouts.schedule(after_ms(context, context.config.timeout_check_interval_ms));
        if self.ids.is_empty() {
            self.expiry = Expiry::default();
        } else if self.expiry.next_at.is_none() {
            self.expiry.next_at = Some(after_ms(context, context.config.expiry_check_interval_ms));
        }
    }
}

/// The time `ms` from now, in monotonic microseconds. Values below 1 ms are treated as 1 ms.
fn after_ms(context: &Context<'_>, ms: i32) -> u64 {
    let ms = u64::try_from(ms).unwrap_or(0).max(1);
    context.now.monotonic_us.saturating_add(ms * 1000)
}
