//! What the leader of a classic group does with the subscriptions: it groups the members into instances, runs the
//! assignor, and holds back each task that its old owner has not given up yet.

use std::collections::{BTreeMap, BTreeSet};

use types::TopicPartition;

use super::assignor::{self, Instance, Options, threads};
use super::handover::Hosts;
use super::layout::Layout;
use super::user_data::{MemberAssignment, RUNNING, Subscription, code};
use crate::TaskId;

/// The subscriptions by member id.
pub type Members = BTreeMap<String, Subscription>;
/// The assignments by member id.
pub type Assignments = BTreeMap<String, MemberAssignment>;

/// What the leader has learned from the cluster.
#[derive(Clone, Debug, Default)]
pub struct Survey {
    /// The tasks.
    pub layout: Layout,
    /// For each stateful task, the sum of the end offsets of its changelogs.
    pub end_sums: BTreeMap<TaskId, i64>,
}

/// Tells all members that the application cannot go on.
pub fn refuse<'a>(members: impl IntoIterator<Item = &'a String>, error_code: i32) -> Assignments {
    members
        .into_iter()
        .map(|id| (id.clone(), MemberAssignment { error_code, ..Default::default() }))
        .collect()
}

/// Assigns the tasks. `leader` is the member that begins the probing rebalance, if one is needed.
pub fn assign(
    members: &Members,
    leader: &str,
    survey: &Survey,
    options: &Options,
    wall_ms: i64,
) -> Assignments {
    if members.values().any(|member| member.error_code == code::SHUTDOWN_REQUESTED) {
        return refuse(members.keys(), code::SHUTDOWN_REQUESTED);
    }
    // A member of a later version gets an empty assignment of our version. It then joins again in that version.
    let mut assignments = refuse(members.keys(), code::NONE);
    let mut processes: BTreeMap<(i64, i64), Vec<(&String, &Subscription)>> = BTreeMap::new();
    for (id, member) in members.iter().filter(|(_, member)| !member.is_from_the_future) {
        processes.entry(member.process_id).or_default().push((id, member));
    }
    let mut instances: Vec<Instance> = processes.values().map(|threads| instance(threads, survey)).collect();
    let (stateful, stateless) =
        survey.layout.tasks.keys().partition(|task| survey.end_sums.contains_key(task));
    let needs_probing = assignor::assign(&mut instances, &stateful, &stateless, options);
    if let Some(own) = assignments.get_mut(leader).filter(|_| needs_probing) {
        own.next_rebalance_ms = Some(wall_ms.saturating_add(options.probing_interval_ms));
    }
    let mut hosts = Hosts::default();
    for (threads, instance) in processes.values().zip(&instances) {
        give_to_threads(threads, instance, members, survey, &mut assignments);
        let Some(host) = threads.first().and_then(|(_, member)| member.host.clone()) else { continue };
        for (into, tasks) in [(&mut hosts.active, &instance.active), (&mut hosts.standby, &instance.standby)]
        {
            into.entry(host.clone())
                .or_default()
                .extend(tasks.iter().flat_map(|task| survey.layout.tasks[task].clone()));
        }
    }
    assignments.values_mut().for_each(|assignment| assignment.hosts = hosts.clone());
    assignments
}

fn instance(threads: &[(&String, &Subscription)], survey: &Survey) -> Instance {
    let lag = |(task, end): (&TaskId, &i64)| {
        let sums = threads.iter().filter_map(|(_, member)| member.offset_sums.get(task));
        let lags = sums.map(|sum| match *sum {
            RUNNING => RUNNING,
            sum if (0..=*end).contains(&sum) => end - sum,
            // The state is unknown, or belongs to a changelog that was deleted since.
            _ => *end,
        });
        (*task, lags.min().unwrap_or(*end))
    };
    let tags = threads.first().map(|(_, member)| member.tags.clone()).unwrap_or_default();
    Instance {
        capacity: threads.len(),
        tags,
        lags: survey.end_sums.iter().map(lag).collect(),
        ..Default::default()
    }
}

fn give_to_threads(
    threads: &[(&String, &Subscription)],
    instance: &Instance,
    members: &Members,
    survey: &Survey,
    assignments: &mut Assignments,
) {
    let inputs = |task: &TaskId| -> &Vec<TopicPartition> { &survey.layout.tasks[task] };
    let owns =
        |member: &Subscription, task: &TaskId| inputs(task).iter().any(|one| member.owned.contains(one));
    let previous = |task: &TaskId| {
        // All threads report a task that is only on disk, and one thread reports its standby.
        let mut copies =
            (0..threads.len()).filter(|thread| threads[*thread].1.offset_sums.contains_key(task));
        let of_standby = copies.next().filter(|_| copies.next().is_none());
        threads.iter().position(|(_, member)| owns(member, task)).or(of_standby)
    };
    let (stateful, stateless): (Vec<TaskId>, Vec<TaskId>) =
        instance.active.iter().partition(|task| survey.end_sums.contains_key(task));
    let mut loads = vec![0; threads.len()];
    let classes = [stateful, Vec::from_iter(instance.standby.iter().copied()), stateless];
    for (task, thread) in classes.iter().flat_map(|tasks| threads::spread(tasks, &mut loads, previous)) {
        let (id, member) = threads[thread];
        let Some(assignment) = assignments.get_mut(id) else { continue };
        if instance.standby.contains(&task) {
            assignment.standby.insert(task, inputs(&task).clone());
            continue;
        }
        let owners: BTreeSet<&String> =
            members.iter().filter(|(_, one)| owns(one, &task)).map(|(id, _)| id).collect();
        if owners.iter().all(|owner| *owner == id) {
            assignment.active.insert(task, inputs(&task).clone());
            continue;
        }
        // The old owner commits and gives the task up in this rebalance, and the new one gets it in the next.
        assignment.next_rebalance_ms = Some(0);
        if member.offset_sums.get(&task).is_some_and(|sum| *sum >= 0) && survey.end_sums.contains_key(&task) {
            assignment.standby.insert(task, inputs(&task).clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_standby_becomes_active_on_its_own_thread() {
        let task = TaskId { subtopology: 0, partition: 0 };
        let tasks = BTreeMap::from([(task, vec![TopicPartition { topic: "in".into(), partition: 0 }])]);
        let survey = Survey { layout: Layout { tasks, ..Default::default() }, end_sums: [(task, 9)].into() };
        let options = Options {
            acceptable_lag: 5,
            warmups_max: 1,
            standbys: 0,
            probing_interval_ms: 1,
            tags: Vec::new(),
        };
        for holder in ["a", "b"] {
            let mut members = Members::from(["a", "b"].map(|id| (id.to_owned(), Subscription::default())));
            members.get_mut(holder).unwrap().offset_sums.insert(task, 9);
            assert!(assign(&members, "a", &survey, &options, 0)[holder].active.contains_key(&task));
        }
    }
}
