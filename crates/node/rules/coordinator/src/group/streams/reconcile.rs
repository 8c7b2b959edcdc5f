//! Moves one member towards its target assignment. The member first gives up the tasks that are not in its target. It
//! then moves to the target epoch, and gets each new task as soon as no other member holds a conflicting copy. A task
//! is therefore never active on two members at once. A task changes between active and standby in one reply, because a
//! client that closes a task loses its stores in memory (KAFKA-20665).

use protocol::Str;
use protocol::messages::StreamsGroupHeartbeatRequest;

use super::group::StreamsGroup;
use super::tasks::{self, HeldTasks, Role, Task, Tasks, as_active, includes};

/// How far a member has got towards its target assignment. The discriminants are the values stored in
/// `__consumer_offsets`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum MemberState {
    #[default]
    Stable = 1,
    /// The member must confirm that it has given up tasks.
    UnrevokedTasks = 2,
    /// The member waits for tasks that other members still have.
    UnreleasedTasks = 3,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct CurrentAssignment {
    pub epoch: i32,
    pub previous_epoch: i32,
    pub state: MemberState,
    pub assigned: HeldTasks,
    pub revoking: HeldTasks,
}

impl CurrentAssignment {
    /// The tasks that the member may still be running.
    pub fn held(&self) -> impl Iterator<Item = &(Role, Task)> {
        self.assigned.keys().chain(self.revoking.keys())
    }

    pub fn has_reached(&self, target_epoch: i32) -> bool {
        self.state == MemberState::Stable && self.epoch == target_epoch
    }
}

impl StreamsGroup {
    /// The member's assignment after one more step towards its target assignment. `None` if it cannot advance now.
    pub(super) fn next_assignment(
        &self,
        request: &StreamsGroupHeartbeatRequest,
    ) -> Option<CurrentAssignment> {
        let (no_assignment, no_target) = (CurrentAssignment::default(), Tasks::new());
        let current = self.assignments.get(&request.member_id).unwrap_or(&no_assignment);
        let target = self.targets.get(&request.member_id).unwrap_or(&no_target);
        let target_epoch = self.target_metadata.assignment_epoch;
        if current.has_reached(target_epoch) || may_run_any(request, &current.revoking, &current.assigned) {
            return None;
        }
        let previous_epoch = current.epoch;
        let (mut assigned, revoking): (HeldTasks, HeldTasks) = current
            .assigned
            .clone()
            .into_iter()
            .partition(|(held, _)| target.contains(held) || target.contains(&as_active(held)));
        if may_run_any(request, &revoking, &assigned) {
            let reported: Tasks = tasks::reported(request).into_iter().flatten().collect();
            for (_, task) in revoking.keys() {
                let standby = (Role::Standby, task.clone());
                // A member that still reports this standby has missed its promotion. It would have no change to confirm.
                if target.contains(&standby) && !reported.contains(&standby) {
                    assigned.insert(standby, current.epoch);
                }
            }
            // If the member has just completed an earlier revocation, raise its epoch, so that late commits for those
            // revoked tasks are rejected.
            let epoch = current.epoch.saturating_add(i32::from(current.state == MemberState::UnrevokedTasks));
            let state = MemberState::UnrevokedTasks;
            return Some(CurrentAssignment { epoch, previous_epoch, state, assigned, revoking });
        }
        let mut state = MemberState::Stable;
        for wanted in target.iter().filter(|wanted| !current.assigned.contains_key(wanted)) {
            if self.is_free_for(&request.member_id, wanted) {
                for role in [Role::Standby, Role::Warmup] {
                    assigned.remove(&(role, wanted.1.clone()));
                }
                assigned.insert(wanted.clone(), target_epoch);
            } else {
                state = MemberState::UnreleasedTasks;
            }
        }
        let has_moved = (target_epoch, state, &assigned) != (current.epoch, current.state, &current.assigned);
        let revoking = HeldTasks::new();
        has_moved.then_some(CurrentAssignment {
            epoch: target_epoch,
            previous_epoch,
            state,
            assigned,
            revoking,
        })
    }

    /// Whether the member can take this task without conflicting with another member. A task can be active on only one
    /// member. Two members of the same process cannot share a task in any roles, because they would lock the same state
    /// directory.
    fn is_free_for(&self, member_id: &Str, (role, task): &(Role, Task)) -> bool {
        let process_of = |id: &Str| self.members.get(id).map(|member| &member.process_id);
        let is_exclusive = *role == Role::Active;
        let mut others =
            self.holders.get(task).into_iter().flatten().filter(|(_, holder)| holder != member_id);
        !others.any(|(held_as, holder)| {
            (is_exclusive && *held_as == Role::Active) || process_of(holder) == process_of(member_id)
        })
    }
}

/// Whether the member might still be running one of `revoked`. If the heartbeat has no task lists, assume that it is.
fn may_run_any(request: &StreamsGroupHeartbeatRequest, revoked: &HeldTasks, assigned: &HeldTasks) -> bool {
    let is_revoked = |running| !assigned.contains_key(&running) && includes(revoked, &running);
    !revoked.is_empty() && tasks::reported(request).is_none_or(|mut running| running.any(is_revoked))
}
