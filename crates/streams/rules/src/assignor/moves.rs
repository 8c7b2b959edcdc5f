//! Keeps tasks on instances that have their state, until the instances of the balanced assignment have caught up.

use std::collections::BTreeSet;

use super::{Instance, Options, least_loaded};
use crate::TaskId;

struct Moves<'a> {
    instances: &'a mut [Instance],
    acceptable_lag: i64,
    warmups_left: usize,
    warmups: BTreeSet<(usize, TaskId)>,
}

/// Returns whether any task is now elsewhere than in the balanced assignment.
pub fn defer_to_caught_up_instances(instances: &mut [Instance], options: &Options) -> bool {
    let (acceptable_lag, warmups_left) = (options.acceptable_lag, options.warmups_max);
    let mut moves = Moves { instances, acceptable_lag, warmups_left, warmups: BTreeSet::new() };
    let mut has_moved = false;
    for (task, intended) in moves.lagging(|instance| &instance.active) {
        has_moved |= moves.move_active(task, intended).is_some();
    }
    for (task, intended) in moves.lagging(|instance| &instance.standby) {
        if !moves.warmups.contains(&(intended, task)) {
            has_moved |= moves.move_standby(task, intended).is_some();
        }
    }
    has_moved
}

impl Moves<'_> {
    fn is_caught_up(&self, instance: &Instance, task: &TaskId) -> bool {
        instance.lag(task) <= self.acceptable_lag
    }

    /// The tasks of a role whose instance is not caught up while another has less lag. Tasks with the fewest
    /// caught-up instances come first, because they have the least choice.
    fn lagging(&self, role: impl Fn(&Instance) -> &BTreeSet<TaskId>) -> Vec<(TaskId, usize)> {
        let mut found = Vec::new();
        for (index, instance) in self.instances.iter().enumerate() {
            let lags = |task: &&TaskId| {
                !self.is_caught_up(instance, task)
                    && self.instances.iter().any(|other| other.lag(task) < instance.lag(task))
            };
            found.extend(role(instance).iter().filter(lags).map(|task| (*task, index)));
        }
        let choices =
            |task| self.instances.iter().filter(|instance| self.is_caught_up(instance, &task)).count();
        found.sort_by_cached_key(|(task, _)| (choices(*task), *task));
        found
    }

    /// The least loaded of the eligible instances that are caught up.
    fn caught_up(&self, task: &TaskId, is_eligible: impl Fn(&Instance) -> bool) -> Option<usize> {
        least_loaded(self.instances, |instance| self.is_caught_up(instance, task) && is_eligible(instance))
    }

    /// The eligible instance with the least lag, if it ranks before the intended one.
    fn least_lagging(
        &self,
        task: &TaskId,
        intended: usize,
        is_eligible: impl Fn(&Instance) -> bool,
    ) -> Option<usize> {
        let rank = |index: usize| (self.instances[index].lag(task), index);
        let eligible = (0..self.instances.len()).filter(|index| is_eligible(&self.instances[*index]));
        eligible.map(rank).min().filter(|best| *best < rank(intended)).map(|(_, index)| index)
    }

    fn take_warmup(&mut self) -> bool {
        self.warmups_left.checked_sub(1).map(|left| self.warmups_left = left).is_some()
    }

    fn move_active(&mut self, task: TaskId, intended: usize) -> Option<()> {
        let holder = self.caught_up(&task, |instance| instance.standby.contains(&task));
        let holder = holder.or_else(|| self.caught_up(&task, |_| true));
        let holder = holder.or_else(|| self.least_lagging(&task, intended, |_| true))?;
        self.instances[intended].active.remove(&task);
        self.instances[holder].active.insert(task);
        // If the holder was to have a standby, the two swap roles, which needs no extra copy.
        if self.instances[holder].standby.remove(&task) {
            self.instances[intended].standby.insert(task);
        } else if self.take_warmup() {
            self.instances[intended].standby.insert(task);
            self.warmups.insert((intended, task));
        }
        Some(())
    }

    fn move_standby(&mut self, task: TaskId, intended: usize) -> Option<()> {
        let is_free = |instance: &Instance| !instance.has(&task);
        let holder =
            self.caught_up(&task, is_free).or_else(|| self.least_lagging(&task, intended, is_free))?;
        self.instances[holder].standby.insert(task);
        if !self.take_warmup() {
            self.instances[intended].standby.remove(&task);
        }
        Some(())
    }
}
