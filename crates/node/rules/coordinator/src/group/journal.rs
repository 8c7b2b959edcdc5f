//! Tracks changes to modern groups (consumer, share and streams groups) that are applied in memory but not yet committed.
//!
//! A modern group changes in memory immediately, so that the next heartbeat builds on the change. No member learns of a
//! change before it is committed: each reply waits for its group's latest write. If a write cannot be appended, its
//! changes are undone. The broker reports such a failure before it runs the next command, so nothing can depend on the
//! undone changes.

use std::collections::{BTreeMap, VecDeque};

use protocol::{ErrorCode, Str};

use super::classic::State;
use super::consumer;
use super::entry::Membership;
use super::groups::Groups;
use super::io::Response;
use super::pending::{Change, Completion};
use super::refusal;
use super::share::{self, ShareTask};
use super::streams;
use super::turn::GroupTurn;
use crate::runtime::{GroupEventKind, MemberChange, MemberName, Token, WriteId, WriteRecord};

/// The backoff of a group's timers after a failed write. Without it, a timer would repeat the write at once.
const RETRY_MS: i32 = 500;

/// The changes that one command or timer has made to one group.
#[derive(Debug, Default)]
pub(crate) struct Edit {
    pub records: Vec<WriteRecord>,
    /// The steps that undo the changes. They are applied in reverse order.
    pub undo: Vec<Undo>,
    /// How many times this edit raised the group epoch.
    pub rebalances: u64,
    /// A group of another type that replaces the edited group, and the record of that group.
    pub successor: Option<(Membership, WriteRecord)>,
    /// Starts when the records are committed.
    pub share_task: Option<ShareTask>,
    /// Reported when the records are committed.
    pub events: Vec<GroupEventKind>,
}

impl Edit {
    pub fn note(&mut self, member: MemberName, change: MemberChange) {
        self.events.push(GroupEventKind::Member(member, change));
    }
}

#[derive(Debug)]
pub(crate) enum Undo {
    /// Restores the group's entire previous membership state.
    Membership(Membership),
    Streams(streams::UndoStep),
    Consumer(consumer::Update),
    Share(share::Update),
}

#[derive(Debug, Default)]
pub(crate) struct Journal {
    /// For each uncommitted write, the groups that it has changed.
    writes: BTreeMap<WriteId, Vec<EditedGroup>>,
    /// The newest uncommitted write of each group.
    last_writes: BTreeMap<Str, WriteId>,
    /// Replies that wait for the write of an earlier command, oldest first.
    held: VecDeque<HeldReply>,
}

#[derive(Debug)]
struct EditedGroup {
    id: Str,
    undo: Vec<Undo>,
    previous_write: Option<WriteId>,
    events: Vec<GroupEventKind>,
    causes_rebalance: bool,
}

#[derive(Debug)]
struct HeldReply {
    write: WriteId,
    token: Token,
    response: Response,
    deadline_us: u64,
}

impl Journal {
    pub fn has_uncommitted(&self, id: &Str) -> bool {
        self.last_writes.contains_key(id)
    }

    fn add(
        &mut self,
        write: WriteId,
        id: &Str,
        undo: Vec<Undo>,
        events: Vec<GroupEventKind>,
        causes_rebalance: bool,
    ) {
        let id = id.detached();
        let previous_write = self.last_writes.insert(id.clone(), write);
        self.writes.entry(write).or_default().push(EditedGroup {
            id,
            undo,
            previous_write,
            events,
            causes_rebalance,
        });
    }

    /// Sends the reply as soon as all changes of these groups are committed.
    pub fn reply_when_committed(
        &mut self,
        ids: &[Str],
        token: Token,
        response: Response,
        turn: &mut GroupTurn,
    ) {
        match ids.iter().filter_map(|id| self.last_writes.get(id)).max() {
            None => turn.reply(token, response),
            Some(&write) => {
                let deadline_us = turn.after_ms(turn.config.write_timeout_ms);
                self.held.push_back(HeldReply { write, token, response, deadline_us });
            }
        }
    }

    /// When the oldest reply that is waiting for a write times out, in monotonic microseconds.
    pub fn next_deadline(&self) -> Option<u64> {
        self.held.front().map(|held| held.deadline_us)
    }

    /// Sends `error` in place of each waiting reply whose deadline is at or before `until_us`.
    pub fn refuse_held(&mut self, until_us: u64, error: ErrorCode, turn: &mut GroupTurn) {
        while let Some(held) = self.held.pop_front_if(|held| held.deadline_us <= until_us) {
            turn.reply(held.token, refusal::fail(held.response, error));
        }
    }

    fn release_held(&mut self, write: WriteId, result: Result<(), ErrorCode>, turn: &mut GroupTurn) {
        for held in std::mem::take(&mut self.held) {
            match result {
                _ if held.write != write => self.held.push_back(held),
                Ok(()) => turn.reply(held.token, held.response),
                Err(error) => turn.reply(held.token, refusal::fail(held.response, error)),
            }
        }
    }
}

impl Groups {
    /// Writes the records of an edit as one batch. The reply leaves when this and all earlier edits of the group are
    /// committed.
    pub fn write_edit(
        &mut self,
        id: &Str,
        mut edit: Edit,
        reply: Option<(Token, Response)>,
        turn: &mut GroupTurn,
    ) {
        let mut causes_rebalance = edit.rebalances > 0;
        if let Some((successor, record)) = edit.successor.take() {
            causes_rebalance |=
                matches!(&successor, Membership::Classic(group) if group.state != State::Stable);
            self.entry(id).replace_membership(id, successor, &mut edit);
            edit.records.push(record);
        }
        if edit.records.is_empty() {
            if let Some((token, response)) = reply {
                self.journal.reply_when_committed(std::slice::from_ref(id), token, response, turn);
            }
            return;
        }
        match self.by_id.get(id).map(|group| &group.membership) {
            Some(Membership::Streams(_)) => self.counts.streams_rebalances += edit.rebalances,
            Some(Membership::Share(_)) => self.counts.share_rebalances += edit.rebalances,
            _ => self.counts.consumer_rebalances += edit.rebalances,
        }
        // Each change that a member causes has noted its own event.
        if edit.rebalances > 0
            && edit.events.is_empty()
            && self.by_id.get(id).is_some_and(|group| group.has_members())
        {
            edit.events.push(GroupEventKind::MetadataChanged);
        }
        let completion = match (edit.share_task, reply) {
            (Some(task), reply) => Completion::ShareTask(Box::new((task, reply))),
            (None, Some((token, response))) => Completion::Reply(token, response),
            (None, None) => Completion::Nothing,
        };
        turn.write(already_applied(edit.records).collect(), completion);
        self.journal.add(turn.last_write(), id, edit.undo, edit.events, causes_rebalance);
    }

    /// Writes tombstones of offsets, and deletes the groups `ids`, which have no members.
    ///
    /// A consumer or streams group is removed from memory immediately. A member that joins before the tombstones are
    /// committed therefore starts a new group, instead of building on records that are being deleted.
    pub fn write_deletions(
        &mut self,
        mut tombstones: Vec<(WriteRecord, Change)>,
        ids: &[Str],
        completion: Completion,
        turn: &mut GroupTurn,
    ) {
        let (mut last_batch, mut edited) = (Vec::new(), Vec::new());
        for id in ids {
            let Some(group) = self.by_id.get_mut(id) else { continue };
            if matches!(group.membership, Membership::None | Membership::Classic(_)) {
                tombstones.push(group.classic_tombstone(id));
                continue;
            }
            let mut edit = Edit::default();
            group.replace_membership(id, Membership::None, &mut edit);
            last_batch.extend(already_applied(edit.records));
            edited.push((id, edit.undo));
        }
        turn.write_tombstones(tombstones, last_batch, completion);
        for (id, undo) in edited {
            self.journal.add(turn.last_write(), id, undo, Vec::new(), false);
        }
    }

    /// Undoes an edit that will not be written because its request was rejected.
    pub fn revert(&mut self, id: &Str, edit: Edit) {
        self.undo(id, edit.undo);
    }

    fn undo(&mut self, id: &Str, steps: Vec<Undo>) {
        if steps.is_empty() {
            return;
        }
        let group = self.entry(id);
        for step in steps.into_iter().rev() {
            match (step, &mut group.membership) {
                (Undo::Membership(before), membership) => *membership = before,
                (Undo::Streams(old), Membership::Streams(group)) => group.undo(old),
                (Undo::Consumer(update), Membership::Consumer(group)) => drop(group.apply(update)),
                (Undo::Share(update), Membership::Share(group)) => drop(group.apply(update)),
                _ => {}
            }
        }
        self.remove_if_unused(id);
    }

    /// Called when a write is committed.
    pub fn on_edits_committed(&mut self, write: WriteId, turn: &mut GroupTurn) {
        let Some(edited) = self.journal.writes.remove(&write) else { return };
        for EditedGroup { id, events, causes_rebalance, .. } in edited {
            for event in events {
                turn.report(&id, event, causes_rebalance);
            }
            if self.journal.last_writes.get(&id) == Some(&write) {
                self.journal.last_writes.remove(&id);
            }
            self.remove_if_unused(&id);
        }
        self.journal.release_held(write, Ok(()), turn);
        debug_assert!(
            !self.journal.writes.is_empty()
                || (self.journal.last_writes.is_empty() && self.journal.held.is_empty()),
            "groups and replies wait only for uncommitted writes"
        );
    }

    /// Undoes the edits of a write that could not be appended. Returns the ids of their groups.
    pub fn on_edits_failed(&mut self, write: WriteId, error: ErrorCode, turn: &mut GroupTurn) -> Vec<Str> {
        let mut ids = Vec::new();
        for EditedGroup { id, undo, previous_write, .. } in
            self.journal.writes.remove(&write).unwrap_or_default()
        {
            match previous_write.filter(|previous| self.journal.writes.contains_key(previous)) {
                Some(previous) => self.journal.last_writes.insert(id.clone(), previous),
                None => self.journal.last_writes.remove(&id),
            };
            let group = self.entry(&id);
            group.timers_backoff_until_us = turn.after_ms(RETRY_MS);
            // If the failed edit created a classic group, fail any JoinGroup that is waiting in that group before
            // undoing the edit.
            if let Some(classic) = group.classic_mut() {
                classic.abandon(crate::runtime::append_error(error), turn);
            }
            self.undo(&id, undo);
            ids.push(id);
        }
        self.journal.release_held(write, Err(error), turn);
        ids
    }
}

/// Pairs each record with `Change::Nothing`, because its change is already applied in memory.
fn already_applied(records: Vec<WriteRecord>) -> impl Iterator<Item = (WriteRecord, Change)> {
    records.into_iter().map(|record| (record, Change::Nothing))
}
