//! The coordinator of one partition of `__share_group_state`.
//!
//! A command builds on all earlier ones, committed or not, and its reply waits until they are committed. The driver
//! reports a failed append before it makes any other call. So records are applied at the start of the next call, and
//! nothing has to be undone.

use std::collections::{BTreeMap, BTreeSet};

use protocol::records::share::{ShareSnapshotValue, ShareUpdateValue};
use protocol::{ErrorCode, Str};
use types::{Offset, ProducerId};

use super::ShareConfig;
use super::io::{Command, Context, Effects, Operation, Outcome, Prune, Reply, StateUpdate};
use super::maintenance::Maintenance;
use super::records::{Key, Record};
use super::state::ShareState;
use crate::group::STRING_MAX;
use crate::runtime::{
    Caller, Coordinator, PendingWrite, PendingWrites, ReplayError, ReplayRecord, Token, Write, WriteId,
    append_error,
};

/// The replies that wait for a write.
type Waiting = Vec<(Token, Reply)>;

/// The share partitions whose keys hash to one partition of `__share_group_state`.
#[derive(Debug, Default)]
pub struct ShareCoordinator {
    pub(super) states: BTreeMap<Key, ShareState>,
    /// The change of a record is its key if it is a snapshot.
    writes: PendingWrites<Option<Key>, Waiting>,
    /// The records of the last call.
    unapplied: Vec<(WriteId, Key, Record)>,
    /// The offset after the last committed record.
    pub(super) committed_end: Offset,
    pub(super) maintenance: Maintenance,
}

impl Coordinator for ShareCoordinator {
    type Config = ShareConfig;
    type Command = Command;
    type Response = Reply;
    type Message = Prune;

    fn refuse(command: &Command, _version: i16, error: ErrorCode) -> Reply {
        let outcomes = command.operations.iter().map(|(id, _)| (*id, error.into()));
        Reply { api_key: command.api_key, outcomes: outcomes.collect() }
    }

    fn replay(&mut self, record: &ReplayRecord) -> Result<(), ReplayError> {
        self.committed_end = record.offset.plus(1);
        if let Some((key, decoded)) = Record::decode(record)? {
            self.apply(key, &decoded, Some(record.offset));
        }
        Ok(())
    }

    fn on_marker(&mut self, _producer: ProducerId, _commit: bool) {}

    fn on_loaded(&mut self, context: &mut Context<'_>, effects: &mut Effects) {
        if self.committed_end > Offset::ZERO {
            self.maintenance.on_write(context);
        }
        self.on_topics_deleted(context, effects);
    }

    fn command(
        &mut self,
        caller: &Caller,
        command: &Command,
        context: &mut Context<'_>,
        effects: &mut Effects,
    ) {
        self.apply_appended();
        let (mut records, mut seen) = (Vec::new(), BTreeSet::new());
        let mut reply = Reply { api_key: command.api_key, outcomes: Vec::new() };
        for (id, operation) in &command.operations {
            let key = (command.group.clone(), *id);
            let result = match command.operations.len() == 1 || seen.insert(*id) {
                true => self.run(&key, operation, context),
                false => Err(invalid("The request names the partition twice.")),
            };
            let (outcome, record) = result.unwrap_or_else(|refusal| (refusal, None));
            reply.outcomes.push((*id, outcome));
            records.extend(record.map(|record| (key, record)));
        }
        if !records.is_empty() {
            self.maintenance.on_write(context);
            return self.write(records, vec![(caller.token, reply)], context, effects);
        }
        match self.writes.last_mut() {
            None => effects.replies.push((caller.token, reply)),
            Some(last) if last.deadline_us > context.now.monotonic_us => {
                last.completion.push((caller.token, reply))
            }
            Some(_) => fail(vec![(caller.token, reply)], ErrorCode::RequestTimedOut, effects),
        }
    }

    fn on_committed(
        &mut self,
        write: WriteId,
        base_offset: Offset,
        _: &mut Context<'_>,
        effects: &mut Effects,
    ) {
        self.apply_appended();
        let PendingWrite { changes, completion, .. } = self.writes.take_committed(write);
        self.committed_end = base_offset.plus(changes.len() as i64);
        for (index, key) in (0..).zip(changes) {
            if let Some(state) = key.and_then(|key| self.states.get_mut(&key)) {
                state.snapshot_offset = Some(base_offset.plus(index));
            }
        }
        effects.replies.extend(completion);
    }

    fn on_failed(&mut self, write: WriteId, error: ErrorCode, _: &mut Context<'_>, effects: &mut Effects) {
        debug_assert!(
            self.unapplied.iter().any(|(id, ..)| *id == write),
            "a failure is reported before its records are applied"
        );
        self.unapplied.retain(|(id, ..)| *id != write);
        fail(self.writes.take_failed(write).completion, error, effects);
    }

    fn next_deadline(&self) -> Option<u64> {
        self.writes.next_deadline().into_iter().chain(self.maintenance.next_deadline()).min()
    }

    fn on_timer(&mut self, context: &mut Context<'_>, effects: &mut Effects) {
        self.apply_appended();
        while let Some(waiting) = self.writes.take_overdue(context.now.monotonic_us) {
            fail(waiting, ErrorCode::RequestTimedOut, effects);
        }
        self.maintain(context, effects);
    }

    fn abandon(&mut self, error: ErrorCode, _: &mut Context<'_>, effects: &mut Effects) {
        self.writes.take_all().into_iter().for_each(|write| fail(write.completion, error, effects));
        *self = ShareCoordinator::default();
    }
}

impl ShareCoordinator {
    /// The number of share partitions that have a state here.
    pub fn state_count(&self) -> usize {
        self.states.len()
    }

    /// Decides one operation. Returns its outcome, and the record that must be committed first.
    fn run(
        &self,
        key: &Key,
        operation: &Operation,
        context: &Context<'_>,
    ) -> Result<(Outcome, Option<Record>), Outcome> {
        let (group, id) = key;
        if group.is_empty() || group.len() > STRING_MAX || id.partition < 0 {
            return Err(invalid("The group id is empty or too long, or the partition is negative."));
        }
        let name = context.topics.name(id.topic_id);
        if !name.is_some_and(|name| context.topics.has_partition(&name, id.partition)) {
            return Err(ErrorCode::UnknownTopicOrPartition.into());
        }
        let done = || Outcome::from(ErrorCode::None);
        match (operation, self.states.get(key)) {
            (Operation::Initialize { state_epoch, start_offset }, old) => {
                Ok((done(), initialize(old, *state_epoch, *start_offset, context.now.wall_ms)?))
            }
            (Operation::Delete, old) => Ok((done(), old.map(|_| Record::Tombstone))),
            (Operation::Summarize, state) => {
                Ok((state.map_or_else(done, |state| state.outcome(false)), None))
            }
            (_, None) => Err(invalid("The share partition is not initialized.")),
            (Operation::Read { leader_epoch }, Some(state)) => {
                let fence = StateUpdate {
                    state_epoch: state.state_epoch,
                    leader_epoch: *leader_epoch,
                    start_offset: state.start_offset,
                    complete_count: state.complete_count,
                    batches: Vec::new(),
                };
                let record = update(state, &fence, context)?;
                Ok((state.outcome(true), (*leader_epoch > state.leader_epoch).then_some(record)))
            }
            (Operation::Write(changes), Some(state)) => Ok((done(), Some(update(state, changes, context)?))),
        }
    }

    pub(super) fn write(
        &mut self,
        records: Vec<(Key, Record)>,
        completion: Waiting,
        context: &Context<'_>,
        effects: &mut Effects,
    ) {
        let snapshot_key =
            |(key, record): &(Key, Record)| matches!(record, Record::Snapshot(_)).then(|| key.clone());
        let changes = records.iter().map(snapshot_key).collect();
        let deadline_us = after_ms(context, context.config.write_timeout_ms);
        let id = self.writes.add(PendingWrite { changes, producer: None, completion, deadline_us });
        let encoded = records.iter().map(|(key, record)| record.encode(key)).collect();
        effects.writes.push(Write {
            id,
            records: encoded,
            timestamp_ms: context.now.wall_ms,
            producer: None,
        });
        self.unapplied.extend(records.into_iter().map(|(key, record)| (id, key, record)));
    }

    pub(super) fn apply_appended(&mut self) {
        for (_, key, record) in std::mem::take(&mut self.unapplied) {
            self.apply(key, &record, None);
        }
    }

    /// `committed_at` is the record's offset if the record is known to be committed. An update without a snapshot is
    /// ignored: the log was pruned between them, so a snapshot or a tombstone follows.
    fn apply(&mut self, key: Key, record: &Record, committed_at: Option<Offset>) {
        match (record, self.states.get_mut(&key)) {
            (Record::Snapshot(value), Some(old)) => {
                let mut new = ShareState::from_snapshot(value, committed_at.or(old.snapshot_offset));
                if (new.state_epoch, new.created_ms) == (old.state_epoch, old.created_ms) {
                    new.initial_offset = old.initial_offset;
                }
                *old = new;
            }
            (Record::Snapshot(value), None) => {
                self.states.insert((key.0.detached(), key.1), ShareState::from_snapshot(value, committed_at));
            }
            (Record::Update(value), Some(state)) => state.update(value),
            (Record::Update(_), None) => {}
            (Record::Tombstone, _) => drop(self.states.remove(&key)),
        }
    }
}

fn initialize(
    old: Option<&ShareState>,
    state_epoch: i32,
    start_offset: i64,
    now_ms: i64,
) -> Result<Option<Record>, Outcome> {
    if state_epoch < 0 {
        return Err(invalid("The state epoch is negative."));
    }
    let has_same_start =
        |old: &ShareState| [-1, old.initial_offset, old.start_offset].contains(&start_offset);
    match old {
        Some(old) if old.state_epoch > state_epoch => Err(ErrorCode::FencedStateEpoch.into()),
        // The request is a repetition. It must not erase what the group has done since the first one.
        Some(old) if old.state_epoch == state_epoch && has_same_start(old) => Ok(None),
        _ => Ok(Some(Record::Snapshot(ShareSnapshotValue {
            snapshot_epoch: old.map_or(0, |old| old.snapshot_epoch.wrapping_add(1)),
            state_epoch,
            leader_epoch: 0,
            start_offset,
            delivery_complete_count: if start_offset < 0 { -1 } else { 0 },
            create_timestamp: now_ms,
            write_timestamp: now_ms,
            state_batches: Vec::new(),
        }))),
    }
}

/// The record for a leader's changes: an update, or a snapshot that includes them.
fn update(state: &ShareState, changes: &StateUpdate, context: &Context<'_>) -> Result<Record, Outcome> {
    // An epoch of -1 means that the sender does not know it.
    if (0..state.leader_epoch).contains(&changes.leader_epoch) {
        return Err(ErrorCode::FencedLeaderEpoch.into());
    }
    if (0..state.state_epoch).contains(&changes.state_epoch) {
        return Err(ErrorCode::FencedStateEpoch.into());
    }
    // A write can arrive after a later one. The count only grows while the start offset stays.
    let (start_offset, delivery_complete_count) =
        (changes.start_offset, changes.complete_count).max((state.start_offset, state.complete_count));
    let value = ShareUpdateValue {
        snapshot_epoch: state.snapshot_epoch,
        leader_epoch: changes.leader_epoch.max(state.leader_epoch),
        start_offset,
        delivery_complete_count,
        state_batches: changes.batches.clone(),
    };
    if !state.is_snapshot_due(context.config.updates_per_snapshot) {
        return Ok(Record::Update(value));
    }
    let mut updated = state.clone();
    updated.update(&value);
    Ok(Record::Snapshot(updated.next_snapshot(context.now.wall_ms)))
}

fn invalid(message: &'static str) -> Outcome {
    Outcome { message: Some(Str::from_static(message)), ..ErrorCode::InvalidRequest.into() }
}

fn fail(waiting: Waiting, error: ErrorCode, effects: &mut Effects) {
    for (token, mut reply) in waiting {
        reply.outcomes.iter_mut().for_each(|(_, outcome)| *outcome = append_error(error).into());
        effects.replies.push((token, reply));
    }
}

pub(super) fn after_ms(context: &Context<'_>, ms: i32) -> u64 {
    context.now.monotonic_us.saturating_add(u64::try_from(ms).unwrap_or(0).max(1) * 1000)
}
