//! The coordinator of one partition of `__consumer_offsets`. It finds the group of a command, runs the groups'
//! timers, and applies the changes of a write once the write is committed.

use std::collections::BTreeSet;
use std::ops::Range;

use protocol::messages::*;
use protocol::{ErrorCode, Str};
use types::{Offset, ProducerId, TopicIdPartition, Uuid};

use super::GroupConfig;
use super::entry::{Group, Membership};
use super::groups::Groups;
use super::io::{Command, Context, Effects, Message, Response};
use super::journal::Edit;
use super::member_requests::{classic, heartbeat, join, leave, remove_unwritten_group, sync};
use super::offsets::{self, CommittedOffset, Starts, Sweep};
use super::pending::{Completion, PendingWrite, PendingWrites};
use super::refusal;
use super::turn::{GroupTurn, REMOVED_ID_BYTES_MAX, TOMBSTONES_MAX};
use super::validation::validate;
use super::{admin, consumer, share, streams};
use crate::runtime::{Caller, Coordinator, GroupEventKind, ReplayError, ReplayRecord, WriteId};

/// The maximum number of groups that are checked for expired offsets in one turn.
const SWEEP_GROUPS_MAX: usize = 1_000;

/// The groups whose ids hash to one partition of `__consumer_offsets`.
#[derive(Debug, Default)]
pub struct GroupCoordinator {
    pub(super) groups: Groups,
    /// One entry for each group with a timer: the time in monotonic microseconds, and the group id.
    timers: BTreeSet<(u64, Str)>,
    writes: PendingWrites,
    /// Pending OffsetFetch requests with `require_stable`, oldest first. They are waiting for a write of transactional
    /// offsets to be committed in the log.
    waiting_fetches: Vec<WaitingFetch>,
    sweep: Sweep,
    is_loaded: bool,
    /// The names of topics that were deleted while the log was still loading. Their offsets are removed once loading
    /// has finished.
    deleted_while_loading: BTreeSet<Str>,
}

#[derive(Debug)]
struct WaitingFetch {
    caller: Caller,
    request: OffsetFetchRequest,
    write: WriteId,
    /// In monotonic microseconds.
    deadline_us: u64,
}

impl WaitingFetch {
    fn refuse(self, error: ErrorCode, turn: &mut GroupTurn) {
        let command = Command::OffsetFetch(self.request);
        turn.reply(self.caller.token, refusal::refuse(&command, self.caller.version, error));
    }
}

impl Coordinator for GroupCoordinator {
    type Config = GroupConfig;
    type Command = Command;
    type Response = Response;
    type Message = Message;

    fn refuse(command: &Command, version: i16, error: ErrorCode) -> Response {
        refusal::refuse(command, version, error)
    }

    fn replay(&mut self, record: &ReplayRecord) -> Result<(), ReplayError> {
        self.groups.replay(record)
    }

    fn on_marker(&mut self, producer: ProducerId, commit: bool) {
        self.groups.end_transaction(producer, commit);
    }

    fn on_loaded(&mut self, context: &mut Context<'_>, effects: &mut Effects) {
        debug_assert!(!self.is_loaded, "a coordinator is loaded once");
        let mut turn = GroupTurn::new(context, effects, &mut self.writes);
        let mut loaded = Vec::new();
        for (id, group) in &mut self.groups.by_id {
            if group.is_of_subscribers() {
                // A group that commits may be older than any partition that this broker has seen appear.
                group.starts =
                    Starts::since(if group.offsets.is_empty() { turn.now.monotonic_us } else { 0 });
            }
            if let Some(modern) = group.modern_mut() {
                modern.on_loaded(&turn);
                loaded.push(id.clone());
            }
            let Some(classic) = group.classic_mut() else { continue };
            let members: Vec<Str> = classic.members.keys().cloned().collect();
            // Sessions are not stored in the log, so start a fresh session for every member.
            for member in &members {
                classic.restart_session(member, &turn);
            }
            if members.len() > turn.config.max_size {
                turn.report(id, GroupEventKind::TooLarge, true);
                classic.prepare_rebalance(&mut turn);
            }
            loaded.push(id.clone());
        }
        self.schedule_sweep(context);
        loaded.iter().for_each(|id| self.update_timer(id));
        self.is_loaded = true;
        let deleted = std::mem::take(&mut self.deleted_while_loading);
        // Check the offsets of all topics, because the previous coordinator may have stopped before it could remove the
        // offsets of a deleted topic.
        self.remove_offsets_of_deleted_topics(&deleted, true, context, effects);
        self.on_partitions_added(context, effects);
    }

    fn command(
        &mut self,
        caller: &Caller,
        command: &Command,
        context: &mut Context<'_>,
        effects: &mut Effects,
    ) {
        let mut turn = GroupTurn::new(context, effects, &mut self.writes);
        if let Err(error) = validate(caller, command, &turn) {
            return turn.reply(caller.token, refusal::refuse(command, caller.version, error));
        }
        let groups = &mut self.groups;
        let begins =
            joined_group(command).filter(|id| groups.by_id.get(*id).is_none_or(Group::awaits_first_member));
        // A short job can come and go between two sweeps.
        if let Some(group) = joined_group(command).and_then(|id| groups.by_id.get_mut(id)) {
            group.last_member_ms = turn.clock.stamp(turn.now).wall_ms;
            group.has_only_overdue_offsets = false;
        }
        if let Command::OffsetFetch(request) = command
            && turn.config.gives_starts
        {
            for (id, partitions) in offsets::named_partitions(caller.version, request, turn.topics) {
                if let Some(group) = groups.by_id.get_mut(id) {
                    group.find_starts(id, partitions, &mut turn);
                }
            }
        }
        let changed_group = match command {
            Command::JoinGroup(request) => {
                join(groups, caller, request, &mut turn);
                Some(&request.group_id)
            }
            Command::SyncGroup(request) => {
                sync(groups, caller.token, request, &mut turn);
                Some(&request.group_id)
            }
            Command::Heartbeat(request) => {
                heartbeat(groups, caller.token, request, &mut turn);
                Some(&request.group_id)
            }
            Command::LeaveGroup(request) => {
                leave(groups, caller, request, &mut turn);
                Some(&request.group_id)
            }
            Command::OffsetCommit(request) => {
                offsets::commit(groups.by_id.get_mut(&request.group_id), caller, request, &mut turn);
                Some(&request.group_id)
            }
            Command::TxnOffsetCommit(request) => {
                let group = groups.by_id.get(&request.group_id);
                offsets::commit_transactional(group, caller, request, &mut turn);
                None
            }
            Command::OffsetFetch(request)
                if let Some(write) = offsets::awaited_write(request, turn.writes) =>
            {
                let deadline_us = turn.after_ms(turn.config.write_timeout_ms);
                let (caller, request) = (caller.clone(), request.clone());
                self.waiting_fetches.push(WaitingFetch { caller, request, write, deadline_us });
                None
            }
            Command::OffsetDelete(request) => {
                let group = groups.by_id.get(&request.group_id);
                groups.counts.offset_deletions += offsets::delete(group, caller.token, request, &mut turn);
                None
            }
            Command::OffsetFetch(_) | Command::ListGroups(_) | Command::DescribeGroups(_) => {
                turn.reply(caller.token, read(groups, caller, command, &turn));
                None
            }
            Command::DeleteGroups(request) => {
                admin::delete(groups, caller.token, request, &mut turn);
                None
            }
            Command::StreamsGroupHeartbeat(request) => {
                streams::heartbeat(groups, caller, request, &mut turn);
                Some(&request.group_id)
            }
            Command::StreamsGroupDescribe(request) => {
                streams::describe(groups, caller.token, request, &mut turn);
                None
            }
            Command::ConsumerGroupHeartbeat(request) => {
                consumer::heartbeat(groups, caller, request, &mut turn);
                Some(&request.group_id)
            }
            Command::ConsumerGroupDescribe(request) => {
                consumer::describe(groups, caller.token, request, &mut turn);
                None
            }
            Command::ShareGroupHeartbeat(request) => {
                share::heartbeat(groups, caller, request, &mut turn);
                Some(&request.group_id)
            }
            Command::ShareGroupDescribe(_)
            | Command::DescribeShareGroupOffsets(_)
            | Command::AlterShareGroupOffsets(_)
            | Command::DeleteShareGroupOffsets(_) => {
                administer_share_group(groups, caller, command, &mut turn);
                None
            }
        };
        if let Some(group) = begins.and_then(|id| groups.by_id.get_mut(id)) {
            group.starts = Starts::since(turn.now.monotonic_us);
        }
        if let Command::OffsetCommit(OffsetCommitRequest { group_id, .. })
        | Command::TxnOffsetCommit(TxnOffsetCommitRequest { group_id, .. }) = command
            && let Some(group) = groups.by_id.get_mut(group_id)
        {
            group.store_starts(group_id, &mut turn);
        }
        if let Some(id) = changed_group {
            self.update_timer(id);
        }
        self.schedule_sweep(context);
    }

    fn on_committed(
        &mut self,
        write: WriteId,
        base_offset: Offset,
        context: &mut Context<'_>,
        effects: &mut Effects,
    ) {
        let PendingWrite { changes, producer, completion, .. } = self.writes.take_committed(write);
        for (index, change) in changes.into_iter().enumerate() {
            let record_offset = base_offset.plus(i64::try_from(index).unwrap_or(i64::MAX));
            self.groups.counts.offset_commits += u64::from(change.committing_group().is_some());
            self.groups.apply(change, record_offset, producer);
        }
        self.finish(completion, Ok(()), context, effects);
        self.groups.on_edits_committed(write, &mut GroupTurn::new(context, effects, &mut self.writes));
        self.schedule_sweep(context);
    }

    fn on_failed(
        &mut self,
        write: WriteId,
        error: ErrorCode,
        context: &mut Context<'_>,
        effects: &mut Effects,
    ) {
        let failed = self.writes.take_failed(write);
        self.finish(failed.completion, Err(error), context, effects);
        let mut turn = GroupTurn::new(context, effects, &mut self.writes);
        for id in self.groups.on_edits_failed(write, error, &mut turn) {
            self.update_timer(&id);
        }
    }

    fn next_deadline(&self) -> Option<u64> {
        let timer = self.timers.first().map(|(at, _)| *at);
        let fetch = self.waiting_fetches.first().map(|fetch| fetch.deadline_us);
        let held = self.groups.journal.next_deadline();
        [timer, self.sweep.next_at, held, self.writes.next_deadline(), fetch].into_iter().flatten().min()
    }

    fn on_timer(&mut self, context: &mut Context<'_>, effects: &mut Effects) {
        let now = context.now.monotonic_us;
        while self.timers.first().is_some_and(|(at, _)| *at <= now) {
            let Some((_, id)) = self.timers.pop_first() else { break };
            let mut turn = GroupTurn::new(context, effects, &mut self.writes);
            if let Some(group) = self.groups.by_id.get_mut(&id) {
                group.scheduled_timer_us = None;
                if let Some(classic) = group.classic_mut() {
                    classic.on_timer(&mut turn);
                } else if let Some(modern) = group.modern_mut() {
                    let mut edit = Edit::default();
                    modern.on_timer(&mut edit, &mut turn);
                    self.groups.write_edit(&id, edit, None, &mut turn);
                }
            }
            self.update_timer(&id);
        }
        self.answer_overdue_writes(context, effects);
        if self.sweep.next_at.is_some_and(|at| at <= now) {
            self.sweep(context, effects);
        }
    }

    fn abandon(&mut self, error: ErrorCode, context: &mut Context<'_>, effects: &mut Effects) {
        let pending = self.writes.take_all();
        let mut turn = GroupTurn::new(context, effects, &mut self.writes);
        for write in pending {
            let reply = match write.completion {
                Completion::Reply(token, response) => Some((token, response)),
                Completion::ShareTask(task) => task.1,
                _ => None,
            };
            if let Some((token, response)) = reply {
                turn.reply(token, refusal::fail(response, error));
            }
        }
        self.groups.journal.refuse_held(u64::MAX, error, &mut turn);
        self.waiting_fetches.drain(..).for_each(|fetch| fetch.refuse(error, &mut turn));
        for group in self.groups.by_id.values_mut() {
            match &mut group.membership {
                Membership::Classic(classic) => classic.abandon(error, &mut turn),
                Membership::Share(share) => share.cancel_task(error, &mut turn),
                _ => {}
            }
        }
        *self = GroupCoordinator::default();
    }
}

impl GroupCoordinator {
    /// Called with the result of each operation of a group's `ShareTask`.
    pub fn on_share_task_done(
        &mut self,
        group: &Str,
        results: &[(TopicIdPartition, ErrorCode)],
        context: &mut Context<'_>,
        effects: &mut Effects,
    ) {
        let mut turn = GroupTurn::new(context, effects, &mut self.writes);
        share::on_task_done(&mut self.groups, group, results, &mut turn);
    }

    /// Called with the result of a `BoundsLookup`.
    pub fn on_bounds(
        &mut self,
        id: Option<&Str>,
        bounds: &[(TopicIdPartition, Range<i64>)],
        context: &mut Context<'_>,
        effects: &mut Effects,
    ) {
        let Some(id) = id else {
            return self
                .sweep
                .log_starts
                .extend(bounds.iter().map(|(partition, log)| (*partition, log.start)));
        };
        if let Some(group) = self.groups.by_id.get_mut(id) {
            group.start_empty_partitions(id, bounds, &mut GroupTurn::new(context, effects, &mut self.writes));
        }
    }

    /// Called when a topic has got more partitions.
    pub fn on_partitions_added(&mut self, context: &mut Context<'_>, effects: &mut Effects) {
        if self.is_loaded && context.config.gives_starts {
            let mut turn = GroupTurn::new(context, effects, &mut self.writes);
            for (id, group) in &mut self.groups.by_id {
                group.start_added_partitions(id, &mut turn);
            }
        }
    }

    /// Removes the offsets of deleted topics, given by name and id, from all groups. If the log is still being loaded,
    /// the offsets are removed after that.
    pub fn on_topics_deleted(
        &mut self,
        deleted: &[(Str, Uuid)],
        context: &mut Context<'_>,
        effects: &mut Effects,
    ) {
        let names = deleted.iter().map(|(name, _)| name.clone());
        if !self.is_loaded {
            return self.deleted_while_loading.extend(names);
        }
        self.remove_offsets_of_deleted_topics(&names.collect(), false, context, effects);
    }

    /// Removes the offsets of the deleted topics in `names`. With `checks_all`, also removes the offsets of any other
    /// topic that no longer exists. An offset stored without a topic id is only removed if its topic is in `names`.
    fn remove_offsets_of_deleted_topics(
        &mut self,
        names: &BTreeSet<Str>,
        checks_all: bool,
        context: &mut Context<'_>,
        effects: &mut Effects,
    ) {
        let mut turn = GroupTurn::new(context, effects, &mut self.writes);
        let is_deleted = |topic: &Str, offset: &CommittedOffset| {
            let is_named = names.contains(topic);
            match offset.topic_id.is_zero() {
                true => is_named,
                false => (is_named || checks_all) && !offset.belongs_to(turn.topics.id(topic)),
            }
        };
        let tombstones = offsets::tombstones_of_deleted_topics(&self.groups.by_id, turn.writes, is_deleted);
        if !tombstones.is_empty() {
            self.groups.counts.offset_deletions += tombstones.len() as u64;
            turn.write_tombstones(tombstones, Vec::new(), Completion::Nothing);
        }
    }

    /// Answers requests with an error if their write was not replicated in time, as Kafka does. The records stay in the
    /// log, and still take effect if they are committed later.
    fn answer_overdue_writes(&mut self, context: &mut Context<'_>, effects: &mut Effects) {
        let now = context.now.monotonic_us;
        while let Some(completion) = self.writes.take_overdue(now) {
            // Do not fail a JoinGroup because the record of the group that it created is overdue. The join waits for
            // other members, not for that record.
            if !matches!(completion, Completion::NewGroup { .. }) {
                self.finish(completion, Err(ErrorCode::RequestTimedOut), context, effects);
            }
        }
        let late = self.waiting_fetches.partition_point(|fetch| fetch.deadline_us <= now);
        let mut turn = GroupTurn::new(context, effects, &mut self.writes);
        self.groups.journal.refuse_held(now, ErrorCode::RequestTimedOut, &mut turn);
        for fetch in self.waiting_fetches.drain(..late) {
            // Use NOT_COORDINATOR, because it is the only error that consumers older than 3.9 retry here.
            fetch.refuse(ErrorCode::NotCoordinator, &mut turn);
        }
    }

    /// Completes a write that is committed, could not be appended, or was not replicated in time.
    fn finish(
        &mut self,
        completion: Completion,
        result: Result<(), ErrorCode>,
        context: &mut Context<'_>,
        effects: &mut Effects,
    ) {
        let mut turn = GroupTurn::new(context, effects, &mut self.writes);
        let changed_group = match completion {
            Completion::Nothing => None,
            Completion::Reply(token, response) => {
                let response = match result {
                    Ok(()) => response,
                    Err(error) => refusal::fail(response, error),
                };
                turn.reply(token, response);
                None
            }
            Completion::ShareTask(task) => {
                let (task, reply) = *task;
                match (result, self.groups.share(&task.group)) {
                    (Err(error), Some(group)) => group.cancel_task(error, &mut turn),
                    _ => turn.effects.messages.push(Message::ShareTask(task)),
                }
                let reply =
                    reply.map_or(Completion::Nothing, |(token, response)| Completion::Reply(token, response));
                return self.finish(reply, result, context, effects);
            }
            Completion::Assign { group, generation, assignments } => {
                self.groups.counts.classic_rebalances += u64::from(result.is_ok());
                if let Some(classic) = classic(&mut self.groups, &group) {
                    classic.on_assignment_written(generation, assignments, result, &mut turn);
                }
                Some(group)
            }
            Completion::NewGroup { group } => {
                if let Err(error) = result {
                    remove_unwritten_group(&mut self.groups, &group, error, &mut turn);
                }
                Some(group)
            }
            Completion::StaticMember(replacement) => {
                let id = replacement.group.clone();
                match (classic(&mut self.groups, &id), result) {
                    (Some(classic), Ok(())) => classic.on_static_member_written(*replacement, &mut turn),
                    (Some(classic), Err(error)) => {
                        classic.on_static_member_failed(*replacement, error, &mut turn);
                    }
                    (None, _) => {}
                }
                Some(id)
            }
        };
        if let Some(id) = changed_group {
            self.update_timer(&id);
        }
        self.answer_waiting_fetches(context, effects);
    }

    fn answer_waiting_fetches(&mut self, context: &mut Context<'_>, effects: &mut Effects) {
        if self.waiting_fetches.is_empty() {
            return;
        }
        let turn = &mut GroupTurn::new(context, effects, &mut self.writes);
        for fetch in std::mem::take(&mut self.waiting_fetches) {
            if turn.writes.has_any_up_to(fetch.write) {
                self.waiting_fetches.push(fetch);
            } else {
                let WaitingFetch { caller, request, .. } = fetch;
                let response = read(&self.groups, &caller, &Command::OffsetFetch(request), turn);
                turn.reply(caller.token, response);
            }
        }
    }

    /// Updates the group's entry in `timers` if the group's `timer_us` has changed. Most commands do not change it.
    fn update_timer(&mut self, id: &Str) {
        let Some((id, group)) = self.groups.by_id.get_key_value(id) else { return };
        let timer_us = group.timer_us();
        let scheduled_timer_us = group.scheduled_timer_us;
        if timer_us == scheduled_timer_us {
            return;
        }
        let id = id.clone();
        if let Some(at) = scheduled_timer_us {
            let was_listed = self.timers.remove(&(at, id.clone()));
            debug_assert!(was_listed, "every scheduled timer is listed");
        }
        if let Some(group) = self.groups.by_id.get_mut(&id) {
            group.scheduled_timer_us = timer_us;
        }
        if let Some(at) = timer_us {
            self.timers.insert((at, id));
        }
    }

    /// Sets the time of the next sweep for expired offsets. Without groups there is nothing to expire, so no timer
    /// runs.
    fn schedule_sweep(&mut self, context: &Context<'_>) {
        if self.groups.by_id.is_empty() {
            self.sweep = Sweep::default();
        } else if self.sweep.next_at.is_none() {
            self.sweep.next_at = Some(next_sweep_us(context));
        }
    }

    /// Removes expired offsets and unused groups, as many as fit into one turn.
    fn sweep(&mut self, context: &mut Context<'_>, effects: &mut Effects) {
        let next_sweep = next_sweep_us(context);
        let mut turn = GroupTurn::new(context, effects, &mut self.writes);
        let after = match self.sweep.resume_after.take() {
            Some(id) => std::ops::Bound::Excluded(id),
            None => std::ops::Bound::Unbounded,
        };
        // Skip groups that have an offset commit in flight. A tombstone would be appended after that commit, and would
        // delete the new offset.
        let changes = turn.writes.iter().flat_map(|write| &write.changes);
        let committing: BTreeSet<Str> =
            changes.filter_map(|change| change.committing_group().cloned()).collect();
        let (mut tombstones, mut unused) = (Vec::new(), Vec::new());
        let mut last_checked = None;
        let (mut checked, mut id_bytes) = (0, 0);
        for (id, group) in self.groups.by_id.range_mut::<Str, _>((after, std::ops::Bound::Unbounded)) {
            let is_busy = committing.contains(id) || self.groups.journal.has_uncommitted(id);
            if !is_busy && group.expire(id, &mut self.sweep, &mut tombstones, &mut turn) {
                unused.push(id.clone());
                id_bytes += id.len();
            }
            checked += 1;
            if checked >= SWEEP_GROUPS_MAX
                || id_bytes >= REMOVED_ID_BYTES_MAX
                || tombstones.len() + unused.len() >= TOMBSTONES_MAX
            {
                last_checked = Some(id.clone());
                break;
            }
        }
        // If the sweep has not checked all groups yet, schedule it to continue immediately, in the next turn.
        self.sweep.next_at = Some(if last_checked.is_some() { turn.now.monotonic_us } else { next_sweep });
        if last_checked.is_none() {
            self.sweep.finish(&mut turn);
        }
        self.sweep.resume_after = last_checked;
        if !tombstones.is_empty() || !unused.is_empty() {
            self.groups.counts.offset_expirations += tombstones.len() as u64;
            self.groups.write_deletions(tombstones, &unused, Completion::Nothing, &mut turn);
        }
    }
}

/// The group that a consumer asks to join.
fn joined_group(command: &Command) -> Option<&Str> {
    match command {
        Command::JoinGroup(request) => Some(&request.group_id),
        Command::ConsumerGroupHeartbeat(request) if request.member_epoch == 0 => Some(&request.group_id),
        Command::StreamsGroupHeartbeat(request) if request.member_epoch == 0 => Some(&request.group_id),
        _ => None,
    }
}

fn administer_share_group(groups: &mut Groups, caller: &Caller, command: &Command, turn: &mut GroupTurn) {
    match command {
        Command::ShareGroupDescribe(request) => {
            share::describe(groups, caller.token, &request.group_ids, turn)
        }
        Command::DescribeShareGroupOffsets(request) => {
            share::describe_offsets(groups, caller.token, request, turn)
        }
        Command::AlterShareGroupOffsets(request) => share::alter_offsets(groups, caller.token, request, turn),
        Command::DeleteShareGroupOffsets(request) => {
            share::delete_offsets(groups, caller.token, request, turn)
        }
        other => turn.reply(caller.token, refusal::refuse(other, caller.version, ErrorCode::InvalidRequest)),
    }
}

/// Answers the read-only commands.
fn read(groups: &Groups, caller: &Caller, command: &Command, turn: &GroupTurn) -> Response {
    match command {
        Command::ListGroups(request) => Response::ListGroups(admin::list(&groups.by_id, request)),
        Command::DescribeGroups(request) => {
            Response::DescribeGroups(admin::describe(&groups.by_id, caller.version, request))
        }
        Command::OffsetFetch(request) => Response::OffsetFetch(offsets::fetch(
            |id| groups.by_id.get(id),
            caller.version,
            request,
            turn.topics,
        )),
        other => refusal::refuse(other, caller.version, ErrorCode::InvalidRequest),
    }
}

fn next_sweep_us(context: &Context<'_>) -> u64 {
    let interval = u64::try_from(context.config.offsets_retention_check_interval_ms).unwrap_or(0).max(1);
    context.now.monotonic_us.saturating_add(interval.saturating_mul(1000))
}
