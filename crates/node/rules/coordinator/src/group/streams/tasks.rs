//! Tasks and the roles in which members run them. A task processes one partition of all sources of a subtopology.

use std::collections::{BTreeMap, BTreeSet};

use protocol::Str;
use protocol::messages::StreamsGroupHeartbeatRequest;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Task {
    pub subtopology: Str,
    pub partition: i32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    /// The member processes the task's records.
    Active,
    /// The member keeps a copy of the task's state, so that it can take over quickly.
    Standby,
    /// The assignor never gives out this role. It exists because Kafka's records and messages have it.
    Warmup,
}

/// The roles in the order in which records and messages list them.
pub(super) const ROLES: [Role; 3] = [Role::Active, Role::Standby, Role::Warmup];

pub(super) type Tasks = BTreeSet<(Role, Task)>;

/// Tasks of a member, each with the member epoch in which the member got it.
pub(super) type HeldTasks = BTreeMap<(Role, Task), i32>;

/// The tasks whose state a member has on disk, each with the sum of its changelog offsets.
pub(super) type TaskOffsets = BTreeMap<Task, i64>;

pub(super) fn as_active((_, task): &(Role, Task)) -> (Role, Task) {
    (Role::Active, task.clone())
}

/// Whether a task that a member reports is one of `tasks`. The member may not know yet that its standby is now active.
pub(super) fn includes(tasks: &HeldTasks, reported: &(Role, Task)) -> bool {
    tasks.contains_key(reported) || tasks.contains_key(&as_active(reported))
}

/// Expands a subtopology id and its partitions, as records and messages list them, into individual tasks with this
/// role.
pub(super) fn of_entry(
    role: Role,
    subtopology: Str,
    partitions: &[i32],
) -> impl Iterator<Item = (Role, Task)> {
    partitions.iter().map(move |&partition| (role, Task { subtopology: subtopology.clone(), partition }))
}

/// Converts tasks into the active, standby and warmup lists of a record or message, in the order of `ROLES`. `entry`
/// builds one subtopology's list entry from its partitions.
pub(super) fn to_lists<'a, Entry>(
    tasks: impl IntoIterator<Item = &'a (Role, Task)>,
    entry: impl Fn(Str, Vec<i32>) -> Entry,
) -> [Vec<Entry>; 3] {
    let mut lists: [BTreeMap<&Str, Vec<i32>>; 3] = Default::default();
    for (role, task) in tasks {
        lists[*role as usize].entry(&task.subtopology).or_default().push(task.partition);
    }
    lists.map(|list| list.into_iter().map(|(id, partitions)| entry(id.clone(), partitions)).collect())
}

/// The tasks that the member says it runs. `None` if the heartbeat does not list them.
pub(super) fn reported(request: &StreamsGroupHeartbeatRequest) -> Option<impl Iterator<Item = (Role, Task)>> {
    let lists =
        [request.active_tasks.as_ref()?, request.standby_tasks.as_ref()?, request.warmup_tasks.as_ref()?];
    Some(ROLES.into_iter().zip(lists).flat_map(|(role, list)| {
        list.iter().flat_map(move |entry| of_entry(role, entry.subtopology_id.clone(), &entry.partitions))
    }))
}
