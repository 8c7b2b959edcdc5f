//! Which tasks are open in this instance. A thread opens a task only while it holds the task's claim, and so does the
//! removal of state that no task has used for `state.cleanup.delay.ms`.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use super::Shared;
use crate::TaskId;
use crate::rules::handover::Assignment;
use crate::rules::user_data::RUNNING;
use crate::signal::{duration, lock, now_ms};

/// The shortest time between two looks for unused state.
const CLEANUP_INTERVAL_MIN_MS: i64 = 1000;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Use {
    Open,
    /// The task does not run, but its stores have reached the end of their changelogs since they were opened.
    CaughtUp,
    Running,
    ClosedAt(i64),
}

#[derive(Default)]
pub struct Claims(Mutex<BTreeMap<TaskId, Use>>);

/// The right to have a task open.
pub struct Claim {
    claims: Arc<Claims>,
    task: TaskId,
}

impl Claim {
    pub fn set_running(&self, is_running: bool) {
        lock(&self.claims.0).entry(self.task).and_modify(|now| match *now {
            _ if is_running => *now = Use::Running,
            Use::Running => *now = Use::CaughtUp,
            _ => {}
        });
    }

    /// For a standby whose stores have reached the end of their changelogs.
    pub fn set_caught_up(&self) {
        lock(&self.claims.0).insert(self.task, Use::CaughtUp);
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        lock(&self.claims.0).insert(self.task, Use::ClosedAt(now_ms()));
    }
}

impl Shared {
    /// `None` while another thread has the task.
    pub fn claim(&self, task: TaskId) -> Option<Claim> {
        let mut uses = lock(&self.claims.0);
        if matches!(uses.get(&task), Some(Use::Open | Use::CaughtUp | Use::Running)) {
            return None;
        }
        uses.insert(task, Use::Open);
        Some(Claim { claims: Arc::clone(&self.claims), task })
    }

    /// Whether the task is open and its stores are complete, though perhaps old.
    #[cfg(feature = "http")]
    pub fn has_caught_up(&self, task: TaskId) -> bool {
        matches!(lock(&self.claims.0).get(&task), Some(Use::CaughtUp | Use::Running))
    }

    /// For the assignor: how much of each task's changelogs this instance has. The open tasks of other threads
    /// are left out, so that the assignor knows which thread has a standby.
    pub fn offset_sums(&self, own: &Assignment) -> BTreeMap<TaskId, i64> {
        let mut sums = self.state().map(|state| state.stored_tasks()).unwrap_or_default();
        let uses = lock(&self.claims.0);
        sums.retain(|task, _| {
            own.active.contains_key(task)
                || own.standby.contains(task)
                || matches!(uses.get(task), None | Some(Use::ClosedAt(_)))
        });
        sums.iter_mut()
            .filter(|(task, _)| uses.get(task) == Some(&Use::Running))
            .for_each(|(_, sum)| *sum = RUNNING);
        sums
    }
}

/// Removes state only while the instance is running. During a rebalance any task may be about to come back.
pub async fn remove_unused_state(shared: Arc<Shared>) {
    let (start_ms, delay_ms) = (now_ms(), shared.settings.cleanup_delay_ms);
    loop {
        tokio::time::sleep(duration(delay_ms.max(CLEANUP_INTERVAL_MIN_MS))).await;
        let Some(state) = shared.state().ok().filter(|_| shared.status() == crate::Status::Running) else {
            continue;
        };
        for task in state.stored_tasks().into_keys() {
            let is_unused = match lock(&shared.claims.0).get(&task) {
                Some(Use::ClosedAt(time_ms)) => now_ms() - time_ms >= delay_ms,
                Some(_) => false,
                None => now_ms() - start_ms >= delay_ms,
            };
            if let Some(_claim) = is_unused.then(|| shared.claim(task)).flatten()
                && let Err(error) = state.remove_task(task)
            {
                tracing::warn!("Cannot remove the unused state of task {task}: {error}");
            }
        }
    }
}
