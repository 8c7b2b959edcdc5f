//! The `sticky` assignor. It spreads tasks evenly over the members, and keeps a task where its state already is.
//!
//! Each task is active on exactly one member, and the numbers of active tasks of two members differ by at most one. A
//! process never has two copies of a task, because its members share one state directory.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use protocol::Str;

use super::layout::Layout;
use super::tasks::{Role, Task, TaskOffsets, Tasks};

/// A member as the assignor sees it.
pub(super) struct Candidate<'a> {
    pub process_id: &'a Str,
    pub previous: &'a Tasks,
    pub offsets: Option<&'a TaskOffsets>,
}

/// Why a member has the state of a task.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Claim {
    Assigned(Role),
    /// The state is on its disk. After a restart members have new ids, so this is their only claim (KAFKA-20719).
    Stored,
}

/// The members with a claim to each task. A member with `Claim::Stored` comes with the offset of its state.
type Holders<'a> = BTreeMap<(Claim, &'a Task), Vec<(usize, i64)>>;

/// Returns one assignment for each candidate. A task gets fewer standbys than asked for if there are too few processes.
pub(super) fn assign(layout: &Layout, candidates: &[Candidate], standbys: usize) -> Vec<Tasks> {
    if candidates.is_empty() {
        return Vec::new();
    }
    let mut tasks = Vec::new();
    for (id, subtopology) in layout {
        tasks.extend((0..subtopology.count).map(|partition| Task { subtopology: id.clone(), partition }));
    }
    // Sort by partition, so that a member that must give up tasks keeps some from each subtopology.
    tasks.sort_by_key(|task| task.partition);
    let mut placement = Placement::new(candidates);
    placement.place(tasks.iter().collect(), Role::Active);

    let copies = standbys.min(placement.processes.len() - 1);
    let stateful = tasks.iter().rev().filter(|task| layout[&task.subtopology].is_stateful);
    placement.place(stateful.flat_map(|task| std::iter::repeat_n(task, copies)).collect(), Role::Standby);
    placement.assignments
}

/// The assignment while it is built. Members and processes are identified by their indexes.
struct Placement<'a> {
    assignments: Vec<Tasks>,
    process_of_member: Vec<usize>,
    processes: Vec<Process<'a>>,
    processes_by_load: BTreeSet<(Load, usize)>,
    previous_holders: Holders<'a>,
}

/// The load of a process: the task count of its least loaded member, then its average number of tasks per member, times
/// 1000.
type Load = (usize, usize);

#[derive(Default)]
struct Process<'a> {
    /// `(task count, member index)` for each member of the process, so the least loaded member sorts first.
    members: BTreeSet<(usize, usize)>,
    tasks: BTreeSet<&'a Task>,
}

impl Process<'_> {
    fn load(&self) -> Load {
        self.members
            .first()
            .map_or((0, 0), |(tasks, _)| (*tasks, self.tasks.len() * 1000 / self.members.len()))
    }
}

impl<'a> Placement<'a> {
    fn new(candidates: &[Candidate<'a>]) -> Placement<'a> {
        let mut by_process: BTreeMap<&Str, Process> = BTreeMap::new();
        let mut previous_holders = Holders::new();
        for (member, candidate) in candidates.iter().enumerate() {
            by_process.entry(candidate.process_id).or_default().members.insert((0, member));
            for (role, task) in candidate.previous {
                previous_holders.entry((Claim::Assigned(*role), task)).or_default().push((member, 0));
            }
            for (task, offset) in candidate.offsets.into_iter().flatten() {
                previous_holders.entry((Claim::Stored, task)).or_default().push((member, *offset));
            }
        }
        let mut process_of_member = vec![0; candidates.len()];
        for (index, process) in by_process.values().enumerate() {
            process.members.iter().for_each(|(_, member)| process_of_member[*member] = index);
        }
        Placement {
            assignments: vec![Tasks::new(); candidates.len()],
            process_of_member,
            processes_by_load: by_process.values().map(Process::load).zip(0..).collect(),
            processes: by_process.into_values().collect(),
            previous_holders,
        }
    }

    /// Assigns one copy of each task in `role`. A task goes to its previous owner, a previous standby, or a member
    /// with its state on disk, as long as that member has less than its fair share. The remaining tasks go to the least
    /// loaded members.
    fn place(&mut self, mut tasks: Vec<&'a Task>, role: Role) {
        let total = tasks.len() + self.assignments.iter().map(Tasks::len).sum::<usize>();
        let share = total / self.assignments.len();
        let above_share = self.assignments.iter().filter(|tasks| tasks.len() > share).count();
        // If the tasks do not divide evenly, this many members may still take one task more than `share`.
        let mut extras = (total % self.assignments.len()).saturating_sub(above_share);
        for claim in [Claim::Assigned(Role::Active), Claim::Assigned(Role::Standby), Claim::Stored] {
            tasks.retain(|task| {
                let capacity = share + usize::from(extras > 0);
                let Some(member) = self.best_holder(task, claim, capacity) else { return true };
                extras -= usize::from(self.assignments[member].len() == share);
                self.give(member, task, role);
                false
            });
        }
        // Sort by subtopology, so that each subtopology's tasks are spread over all members.
        tasks.sort();
        for task in tasks {
            if let Some(member) = self.idlest_member(task) {
                self.give(member, task, role);
            }
        }
    }

    /// Among the members with this claim and fewer tasks than `capacity`, the least loaded one with the newest state.
    fn best_holder(&self, task: &'a Task, claim: Claim, capacity: usize) -> Option<usize> {
        let load = |member: usize| self.assignments[member].len();
        let allowed = self.previous_holders.get(&(claim, task))?.iter().filter(|(member, _)| {
            load(*member) < capacity && !self.processes[self.process_of_member[*member]].tasks.contains(task)
        });
        allowed.min_by_key(|(member, offset)| (Reverse(*offset), load(*member))).map(|(member, _)| *member)
    }

    /// The least loaded member among the processes that do not have the task yet.
    fn idlest_member(&self, task: &Task) -> Option<usize> {
        let mut processes = self.processes_by_load.iter().map(|(_, index)| &self.processes[*index]);
        processes.find(|process| !process.tasks.contains(task))?.members.first().map(|(_, member)| *member)
    }

    fn give(&mut self, member: usize, task: &'a Task, role: Role) {
        let index = self.process_of_member[member];
        let (process, assignment) = (&mut self.processes[index], &mut self.assignments[member]);
        self.processes_by_load.remove(&(process.load(), index));
        process.members.remove(&(assignment.len(), member));
        assignment.insert((role, task.clone()));
        process.tasks.insert(task);
        process.members.insert((assignment.len(), member));
        self.processes_by_load.insert((process.load(), index));
    }
}

#[cfg(test)]
mod tests {
    use platform::Random;

    use super::super::layout::SubtopologyTasks;
    use super::*;

    type Members = Vec<(Str, Tasks)>;

    fn reassign(layout: &Layout, members: &Members, standbys: usize) -> Members {
        let candidates: Vec<_> = members
            .iter()
            .map(|(process_id, previous)| Candidate { process_id, previous, offsets: None })
            .collect();
        members
            .iter()
            .map(|(process, _)| process.clone())
            .zip(assign(layout, &candidates, standbys))
            .collect()
    }

    fn active(assignment: &Tasks) -> BTreeSet<&Task> {
        assignment.iter().filter(|(role, _)| *role == Role::Active).map(|(_, task)| task).collect()
    }

    fn check_copies(layout: &Layout, members: &Members, standbys: usize) {
        let processes = members.iter().map(|(process, _)| process).collect::<BTreeSet<_>>().len();
        let mut copies: BTreeMap<&Task, BTreeMap<&Str, Role>> = BTreeMap::new();
        for (process, assignment) in members {
            for (role, task) in assignment {
                assert_eq!(
                    copies.entry(task).or_default().insert(process, *role),
                    None,
                    "twice in a process"
                );
            }
        }
        assert_eq!(copies.len() as i32, layout.values().map(|tasks| tasks.count).sum::<i32>());
        for (task, roles) in copies {
            let wanted = if layout[&task.subtopology].is_stateful { processes.min(standbys + 1) } else { 1 };
            assert_eq!(
                (roles.len(), roles.values().filter(|role| **role == Role::Active).count()),
                (wanted, 1)
            );
        }
    }

    #[test]
    fn assignments_are_complete_balanced_and_sticky() {
        for seed in 0..100 {
            let random = &mut Random::new(seed);
            let mut tasks =
                || SubtopologyTasks { count: 1 + random.below(9) as i32, is_stateful: random.one_in(2) };
            let layout = Layout::from(["0", "1", "2"].map(|id| (Str::from(id), tasks())));
            let (mut before, standbys) = (Members::new(), random.below(3) as usize);
            for _ in 0..15 {
                if before.len() > 1 && random.one_in(3) {
                    before.remove(random.below(before.len() as u64) as usize);
                } else {
                    before.push((random.below(4).to_string().into(), Tasks::new()));
                }
                let after = reassign(&layout, &before, standbys);
                check_copies(&layout, &after, standbys);
                let fewest = after.iter().map(|(_, tasks)| active(tasks).len()).min().unwrap();
                for ((_, old), (_, new)) in before.iter().zip(&after) {
                    let (old, new) = (active(old), active(new));
                    assert!(new.len() <= fewest + 1, "seed {seed}: not balanced");
                    assert!(
                        old.is_subset(&new) || new.is_subset(&old),
                        "seed {seed}: a task moved needlessly"
                    );
                }
                before = after;
            }
        }
    }

    #[test]
    fn a_standby_takes_over_the_task_of_a_member_that_leaves() {
        let layout = Layout::from([(Str::from("0"), SubtopologyTasks { count: 4, is_stateful: true })]);
        let members = ["a", "b", "c", "d"].map(|process| (Str::from(process), Tasks::new()));
        for leaver in 0..members.len() {
            let mut before = reassign(&layout, &members.to_vec(), 1);
            before.remove(leaver);
            for ((_, old), (_, new)) in before.iter().zip(reassign(&layout, &before, 1)) {
                assert!(active(&new).iter().all(|task| old.iter().any(|(_, held)| held == *task)));
            }
        }
    }
}
