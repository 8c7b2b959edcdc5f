//! The state of one streams group. Every change to persistent state goes through `apply`, whether it comes from a
//! request, from replaying the log, or from undoing a failed write.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::replace;
use std::sync::Arc;

use protocol::Str;
use protocol::records::group::{
    StreamsGroupMemberMetadataValue, StreamsGroupMetadataValue, StreamsGroupTargetAssignmentMetadataValue,
};

use super::reconcile::CurrentAssignment;
use super::records;
use super::target::CheckedTopics;
use super::tasks::{Role, Task, TaskOffsets, Tasks};
use super::topology::Topology;
use crate::group::journal::{Edit, Undo};

/// The epoch of a new group and of its empty target assignment. It is not 0, because a heartbeat with epoch 0 is a
/// join.
const FIRST_EPOCH: i32 = 1;

pub(super) type Member = StreamsGroupMemberMetadataValue;

#[derive(Debug, Default)]
pub(crate) struct StreamsGroup {
    pub(super) id: Str,
    /// The group epoch, and the state of the topics and configs at that epoch.
    pub(super) metadata: StreamsGroupMetadataValue,
    pub(super) topology: Option<Arc<Topology>>,
    pub(super) members: BTreeMap<Str, Member>,
    pub(super) target_metadata: StreamsGroupTargetAssignmentMetadataValue,
    pub(super) targets: BTreeMap<Str, Tasks>,
    pub(super) assignments: BTreeMap<Str, CurrentAssignment>,

    // The fields below are not stored in the log. Their times are in monotonic microseconds.
    /// The members that have each task, including those that are still giving it up.
    pub(super) holders: BTreeMap<Task, BTreeSet<(Role, Str)>>,
    deadlines: BTreeMap<(Str, Timeout), u64>,
    pub(super) deadlines_by_time: BTreeSet<(u64, (Str, Timeout))>,
    /// After a removal, further members expire only from this time on, when the outcome of its append is known.
    pub(super) next_expiry_us: u64,
    /// When the initial rebalance delay ends. Until then, a previously empty group waits for more members.
    pub(super) initial_delay_end_us: Option<u64>,
    /// Members that may have missed their tasks, and from when on they get their tasks again.
    pub(super) repetitions_us: BTreeMap<Str, u64>,
    /// What each member has last reported.
    pub(super) task_offsets: BTreeMap<Str, TaskOffsets>,
    pub(super) checked_topics: Option<Arc<CheckedTopics>>,
    /// The member that has asked all members to shut down.
    pub(super) shutdown_requester: Option<Str>,
    /// Changes whenever members need a new list of endpoints.
    pub(super) endpoints_epoch: i32,
}

/// The timeouts whose expiry removes a member from the group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Timeout {
    Session,
    Revocation,
}

/// A new value for one part of a group. `Str` is a member id, and `None` removes the part.
#[derive(Debug)]
pub(super) enum Update {
    Metadata(StreamsGroupMetadataValue),
    Topology(Option<Arc<Topology>>),
    Member(Str, Option<Member>),
    TargetMetadata(StreamsGroupTargetAssignmentMetadataValue),
    Target(Str, Option<Tasks>),
    Assignment(Str, Option<CurrentAssignment>),
    Deadline((Str, Timeout), Option<u64>),
}

/// The previous value of one part of a group's state. The journal keeps it for rollback until the new value is
/// committed.
#[derive(Debug)]
pub(crate) struct UndoStep(Box<Update>);

impl StreamsGroup {
    pub(super) fn new(id: &Str) -> StreamsGroup {
        let mut group = StreamsGroup { id: id.detached(), ..Default::default() };
        group.metadata.epoch = FIRST_EPOCH;
        group.target_metadata.assignment_epoch = FIRST_EPOCH;
        group
    }

    /// Changes one part of the group's state, and adds to `edit` both the record to write and the old value for
    /// rollback.
    pub(super) fn change(&mut self, part: Update, edit: &mut Edit) {
        edit.records.extend(records::encode(&self.id, &part));
        edit.undo.push(Undo::Streams(UndoStep(Box::new(self.apply(part)))));
    }

    pub fn undo(&mut self, UndoStep(old): UndoStep) {
        self.apply(*old);
    }

    /// Sets one part of the group's state, and returns its old value.
    pub(super) fn apply(&mut self, part: Update) -> Update {
        match part {
            Update::Metadata(new) => Update::Metadata(replace(&mut self.metadata, new)),
            Update::TargetMetadata(new) => Update::TargetMetadata(replace(&mut self.target_metadata, new)),
            Update::Topology(new) => {
                self.checked_topics = None;
                Update::Topology(replace(&mut self.topology, new))
            }
            Update::Member(id, new) => Update::Member(id.clone(), set(&mut self.members, id, new)),
            Update::Target(id, new) => Update::Target(id.clone(), set(&mut self.targets, id, new)),
            Update::Assignment(id, new) => {
                self.update_holders(&id, new.as_ref());
                Update::Assignment(id.clone(), set(&mut self.assignments, id, new))
            }
            Update::Deadline(key, new) => {
                let old = set(&mut self.deadlines, key.clone(), new);
                if let Some(at) = old {
                    self.deadlines_by_time.remove(&(at, key.clone()));
                }
                self.deadlines_by_time.extend(new.map(|at| (at, key.clone())));
                Update::Deadline(key, old)
            }
        }
    }

    fn update_holders(&mut self, id: &Str, new: Option<&CurrentAssignment>) {
        for (role, task) in self.assignments.get(id).into_iter().flat_map(CurrentAssignment::held) {
            let Some(holders) = self.holders.get_mut(task) else { continue };
            holders.remove(&(*role, id.clone()));
            if holders.is_empty() {
                self.holders.remove(task);
            }
        }
        for (role, task) in new.into_iter().flat_map(CurrentAssignment::held) {
            self.holders.entry(task.clone()).or_default().insert((*role, id.clone()));
        }
    }

    /// Whether all topics of the topology existed, with suitable partition counts, when the current group epoch began.
    pub(super) fn is_ready(&self) -> bool {
        self.topology
            .as_ref()
            .is_some_and(|topology| topology.epoch == self.metadata.validated_topology_epoch)
    }
}

fn set<Key: Ord, Value>(map: &mut BTreeMap<Key, Value>, key: Key, value: Option<Value>) -> Option<Value> {
    match value {
        Some(value) => map.insert(key, value),
        None => map.remove(&key),
    }
}
