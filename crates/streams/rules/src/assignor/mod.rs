//! Decides which instance runs which task in a classic group, with the results of Kafka's
//! `HighAvailabilityTaskAssignor`, so that a change of the leader between Java and Rust moves no task.
//!
//! The assignor first computes the balanced assignment without looking at state. A task whose new instance lags stays
//! with an instance that is caught up, while the new one warms up a copy. A later rebalance then moves it.

mod moves;
#[cfg(test)]
mod tests;
pub mod threads;

use std::collections::{BTreeMap, BTreeSet};

use crate::TaskId;

/// The settings of the assignor.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// `acceptable.recovery.lag`: an instance with at most this lag counts as caught up.
    pub acceptable_lag: i64,
    /// `max.warmup.replicas`.
    pub warmups_max: usize,
    /// `num.standby.replicas`.
    pub standbys: usize,
    /// `rack.aware.assignment.tags`: the copies of a task go to instances that differ in these tags.
    pub tags: Vec<String>,
    /// `probing.rebalance.interval.ms`.
    pub probing_interval_ms: i64,
}

/// One instance of the application.
#[derive(Clone, Debug, Default)]
pub struct Instance {
    /// The number of its threads.
    pub capacity: usize,
    /// The values of `client.tag.*`.
    pub tags: BTreeMap<String, String>,
    /// For each stateful task, how many changelog offsets it would have to restore; `RUNNING` if it runs the task.
    pub lags: BTreeMap<TaskId, i64>,
    /// The result: its active tasks.
    pub active: BTreeSet<TaskId>,
    /// The result: its standby and warm-up tasks.
    pub standby: BTreeSet<TaskId>,
}

impl Instance {
    fn has(&self, task: &TaskId) -> bool {
        self.active.contains(task) || self.standby.contains(task)
    }

    fn lag(&self, task: &TaskId) -> i64 {
        self.lags.get(task).copied().unwrap_or(i64::MAX)
    }

    /// Tasks for each thread, if the instance had `more` tasks.
    fn load(&self, more: f64) -> f64 {
        ((self.active.len() + self.standby.len()) as f64 + more) / self.capacity as f64
    }
}

/// Fills `active` and `standby` of the instances, which must be sorted by process id. Returns whether the assignment
/// is not the balanced one yet, so that a probing rebalance must follow.
pub fn assign(
    instances: &mut [Instance],
    stateful: &BTreeSet<TaskId>,
    stateless: &BTreeSet<TaskId>,
    options: &Options,
) -> bool {
    for (task, index) in stateful.iter().zip((0..instances.len()).cycle()) {
        instances[index].active.insert(*task);
    }
    balance(instances, |instance| &mut instance.active, |_, _| true);
    if options.standbys > 0 {
        add_standbys(instances, stateful, options);
        // A standby moves only between instances with the same tags, so that the copies stay spread.
        let may_move = |from: &Instance, to: &Instance| {
            options.tags.is_empty() || from.tags.iter().all(|(key, value)| to.tags.get(key) == Some(value))
        };
        balance(instances, |instance| &mut instance.standby, may_move);
    }
    let is_unfinished = moves::defer_to_caught_up_instances(instances, options);
    for task in stateless {
        let active_load =
            |index: &usize| instances[*index].active.len() as f64 / instances[*index].capacity as f64;
        if let Some(index) = (0..instances.len()).min_by(|a, b| active_load(a).total_cmp(&active_load(b))) {
            instances[index].active.insert(*task);
        }
    }
    is_unfinished
}

/// The first of the least loaded instances that `is_eligible` accepts.
fn least_loaded(instances: &[Instance], is_eligible: impl Fn(&Instance) -> bool) -> Option<usize> {
    let eligible = (0..instances.len()).filter(|index| is_eligible(&instances[*index]));
    eligible.min_by(|a, b| instances[*a].load(0.0).total_cmp(&instances[*b].load(0.0)))
}

/// Moves tasks of one role as long as a move brings the loads of two instances closer without reversing their order.
fn balance(
    instances: &mut [Instance],
    role: impl Fn(&mut Instance) -> &mut BTreeSet<TaskId>,
    may_move: impl Fn(&Instance, &Instance) -> bool,
) {
    let count = instances.len();
    let mut has_moved = true;
    while std::mem::take(&mut has_moved) {
        for pair in (0..count).flat_map(|from| (0..count).map(move |to| [from, to])) {
            let Ok([from, to]) = instances.get_disjoint_mut(pair) else { continue };
            let evens_out = |from: &Instance, to: &Instance| from.load(-1.0) >= to.load(1.0);
            if !evens_out(from, to) || !may_move(from, to) {
                continue;
            }
            for task in role(from).clone() {
                if evens_out(from, to) && !to.has(&task) {
                    role(from).remove(&task);
                    has_moved |= role(to).insert(task);
                }
            }
        }
    }
}

/// Places standbys first where the tags differ from those of the task's other copies, and the rest by load alone.
fn add_standbys(instances: &mut [Instance], stateful: &BTreeSet<TaskId>, options: &Options) {
    let values_of = |tag| instances.iter().filter_map(|one| one.tags.get(tag)).collect::<BTreeSet<_>>().len();
    let tags: Vec<(&String, usize)> = options.tags.iter().map(|tag| (tag, values_of(tag))).collect();
    for tags in [&tags[..], &[]] {
        for task in stateful {
            while let Some(index) = place_for_standby(instances, task, tags, options.standbys) {
                instances[index].standby.insert(*task);
            }
        }
    }
}

/// `tags` has the number of different values of each tag. A tag stops counting once the copies could have used all its
/// values.
fn place_for_standby(
    instances: &[Instance],
    task: &TaskId,
    tags: &[(&String, usize)],
    standbys: usize,
) -> Option<usize> {
    let copies: Vec<&Instance> = instances.iter().filter(|instance| instance.has(task)).collect();
    let differs = |instance: &Instance| {
        let mut counting = tags.iter().filter(|(_, values)| *values > copies.len());
        counting.all(|(tag, _)| copies.iter().all(|copy| copy.tags.get(*tag) != instance.tags.get(*tag)))
    };
    least_loaded(instances, |instance| copies.len() <= standbys && !instance.has(task) && differs(instance))
}
