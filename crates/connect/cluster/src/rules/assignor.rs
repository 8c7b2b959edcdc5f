//! The leader's decision which worker runs which job.
//!
//! The incremental cooperative assignor (KIP-415) never gives out a job that a worker still has. To move a job, it tells
//! the owner to stop it. The owner then joins again, and the next round finds the job free.

use std::collections::BTreeMap;

use super::job::{Job, Jobs};

/// A member of the group in one round.
#[derive(Clone, Debug, Default)]
pub struct Load {
    pub url: String,
    /// The jobs that the worker has and keeps.
    pub keep: Jobs,
    pub start: Jobs,
    pub stop: Jobs,
}

/// Deals all jobs in turn: first the connector instances, then the tasks.
pub fn assign_eagerly(configured: &Jobs, workers: &mut [Load]) {
    let (instances, tasks): (Vec<&Job>, Vec<&Job>) = configured.iter().partition(|job| job.task.is_none());
    for (job, worker) in instances.into_iter().chain(tasks).zip((0..workers.len()).cycle()) {
        workers[worker].start.insert(job.clone());
    }
}

/// What the leader remembers between rounds. A new leader starts with nothing, and so assigns free jobs at once.
#[derive(Debug, Default)]
pub struct Assignor {
    /// `scheduled.rebalance.max.delay.ms`
    delay_ms_max: u64,
    /// The URL of each job's last owner.
    owners: BTreeMap<Job, String>,
    /// The jobs whose owners have left.
    waiting: Jobs,
    /// When `waiting` goes to other workers.
    waiting_until_ms: Option<u64>,
    /// Whether the last round has stopped jobs to even out the load.
    has_moved: bool,
    /// The number of backoffs since the load was last even.
    backoffs: u32,
    backoff_until_ms: u64,
}

impl Assignor {
    pub fn new(delay_ms_max: u64) -> Assignor {
        Assignor { delay_ms_max, ..Assignor::default() }
    }

    pub fn forget(&mut self) {
        *self = Assignor::new(self.delay_ms_max);
    }

    pub fn waiting(&self) -> &Jobs {
        &self.waiting
    }

    /// Fills `start` and `stop` of the workers, which are in the order of their member ids. Returns the time after which
    /// all must join again, or 0.
    pub fn assign(&mut self, now_ms: u64, configured: &Jobs, workers: &mut [Load]) -> u64 {
        let mut free = stop_deleted_and_doubled(configured, workers);
        self.return_or_hold(now_ms, &mut free, workers);
        for is_task in [false, true] {
            let mut counts = counts(workers, is_task);
            for job in free.iter().filter(|job| job.task.is_some() == is_task) {
                let Some(least) = least_loaded(&counts) else { break };
                workers[least].start.insert(job.clone());
                counts[least] += 1;
            }
        }
        let delay_ms = match self.waiting_until_ms {
            // The load is uneven on purpose while jobs wait for their owner.
            Some(until) => until - now_ms,
            None => self.even_out(now_ms, workers),
        };
        self.owners.retain(|job, _| self.waiting.contains(job));
        for worker in workers {
            self.owners.extend(worker.keep.union(&worker.start).map(|job| (job.clone(), worker.url.clone())));
        }
        delay_ms
    }

    /// Takes from `free` the jobs that have had an owner. They go back to it if it is in the group, even under a new
    /// member id. Otherwise they wait for it until the delay has passed.
    fn return_or_hold(&mut self, now_ms: u64, free: &mut Jobs, workers: &mut [Load]) {
        let until = self.waiting_until_ms.unwrap_or(now_ms + self.delay_ms_max);
        self.waiting.clear();
        free.retain(|job| {
            let Some(url) = self.owners.get(job) else { return true };
            match workers.iter_mut().find(|worker| worker.url == *url) {
                Some(owner) => owner.start.insert(job.clone()),
                None if now_ms < until => self.waiting.insert(job.clone()),
                None => return true,
            };
            false
        });
        self.waiting_until_ms = (!self.waiting.is_empty()).then_some(until);
    }

    /// Stops jobs of workers that have too many. If the last round has also stopped jobs, more workers are probably about
    /// to join. The assignor then waits: 40 ms at first, and 40 times longer each time. Returns the time left to wait.
    fn even_out(&mut self, now_ms: u64, workers: &mut [Load]) -> u64 {
        let surplus: Vec<(usize, Job)> =
            [false, true].iter().flat_map(|kind| surplus(workers, *kind)).collect();
        if surplus.is_empty() {
            (self.has_moved, self.backoffs, self.backoff_until_ms) = (false, 0, 0);
            return 0;
        }
        if self.has_moved {
            self.backoffs = self.backoffs.saturating_add(1);
            self.backoff_until_ms = now_ms + 40u64.saturating_pow(self.backoffs).min(self.delay_ms_max);
        }
        self.has_moved = now_ms >= self.backoff_until_ms;
        if self.has_moved {
            for (worker, job) in surplus {
                workers[worker].keep.remove(&job);
                workers[worker].stop.insert(job);
            }
        }
        self.backoff_until_ms.saturating_sub(now_ms)
    }
}

/// Stops every copy of a job that no longer exists or that has two owners. Returns the jobs that no worker has.
fn stop_deleted_and_doubled(configured: &Jobs, workers: &mut [Load]) -> Jobs {
    let mut copies = BTreeMap::<Job, usize>::new();
    for job in workers.iter().flat_map(|worker| &worker.keep) {
        *copies.entry(job.clone()).or_default() += 1;
    }
    for worker in workers {
        let held = std::mem::take(&mut worker.keep).into_iter();
        (worker.keep, worker.stop) = held.partition(|job| configured.contains(job) && copies[job] == 1);
    }
    configured.iter().filter(|job| !copies.contains_key(job)).cloned().collect()
}

/// The number of tasks, or of connector instances, that each worker will have.
fn counts(workers: &[Load], is_task: bool) -> Vec<usize> {
    let count = |jobs: &Jobs| jobs.iter().filter(|job| job.task.is_some() == is_task).count();
    workers.iter().map(|worker| count(&worker.keep) + count(&worker.start)).collect()
}

fn least_loaded(counts: &[usize]) -> Option<usize> {
    (0..counts.len()).min_by_key(|worker| counts[*worker])
}

/// The fewest running jobs that must move so that the counts differ by at most one. A job that has not started yet
/// moves at once.
fn surplus(workers: &mut [Load], is_task: bool) -> Vec<(usize, Job)> {
    let of_kind = |jobs: &Jobs| jobs.iter().filter(|job| job.task.is_some() == is_task).cloned().collect();
    let mut movable: Vec<(Vec<Job>, Vec<Job>)> =
        workers.iter().map(|worker| (of_kind(&worker.start), of_kind(&worker.keep))).collect();
    let (mut counts, mut surplus) = (counts(workers, is_task), Vec::new());
    while let Some(least) = least_loaded(&counts)
        && let Some(most) = (0..counts.len()).max_by_key(|at| (counts[*at], !movable[*at].0.is_empty()))
        && counts[most] > counts[least] + 1
    {
        let (starting, running) = &mut movable[most];
        if let Some(job) = starting.pop() {
            workers[most].start.remove(&job);
            workers[least].start.insert(job);
        } else {
            surplus.extend(running.pop().map(|job| (most, job)));
        }
        counts[most] -= 1;
        counts[least] += 1;
    }
    surplus
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tasks(digits: &str) -> Jobs {
        digits.chars().map(|digit| Job::task("c", digit.to_digit(10).unwrap())).collect()
    }

    /// Each round has the time, the workers with their tasks, and what each starts and stops. The tasks are 0 to 5.
    fn check(delay_ms_max: u64, rounds: &[(u64, &str, &str)]) {
        let mut assignor = Assignor::new(delay_ms_max);
        for (now_ms, claims, expected) in rounds {
            let load =
                |claim: &str| Load { url: claim[..1].into(), keep: tasks(&claim[1..]), ..Load::default() };
            let mut workers: Vec<Load> = claims.split(' ').map(load).collect();
            let delay_ms = assignor.assign(*now_ms, &tasks("012345"), &mut workers);
            let digits = |sign: &str, jobs: &Jobs| {
                jobs.iter().map(|job| format!("{sign}{}", job.task.unwrap())).collect::<String>()
            };
            let changes =
                workers.iter().map(|at| at.url.clone() + &digits("+", &at.start) + &digits("-", &at.stop));
            assert_eq!(
                format!("{} {delay_ms}", changes.collect::<Vec<_>>().join(" ")),
                *expected,
                "at {now_ms}"
            );
        }
    }

    #[test]
    fn a_new_worker_gets_its_share_in_two_rounds() {
        check(
            100,
            &[
                (0, "a b", "a+0+2+4 b+1+3+5 0"),
                (1, "a024 b135 c", "a-4 b-5 c 0"),
                (2, "a02 b13 c", "a b c+4+5 0"),
            ],
        );
    }

    #[test]
    fn the_jobs_of_a_dead_worker_wait_for_the_delay() {
        let first = (0, "a01 b23 c45", "a b c 0");
        check(
            100,
            &[
                first,
                (10, "a01 b23", "a b 100"),
                (70, "a01 b23 d", "a b d 40"),
                (110, "a01 b23 d", "a b d+4+5 0"),
            ],
        );
        check(100, &[first, (10, "a01 b23", "a b 100"), (70, "a01 b23 c", "a b c+4+5 0")]);
        check(0, &[first, (10, "a01 b23", "a+4 b+5 0")]);
    }

    #[test]
    fn deleted_and_doubled_jobs_stop() {
        check(100, &[(0, "a0129 b2345", "a-2-9 b-2 0"), (1, "a01 b345", "a+2 b 0")]);
    }

    #[test]
    fn moves_in_a_row_are_spaced() {
        check(
            100,
            &[
                (0, "a012345 b", "a-3-4-5 b 0"),
                (1, "a012 b c", "a b+3+5 c+4 40"),
                (41, "a012 b35 c4", "a-2 b c 0"),
                (42, "a01 b35 c4", "a b c+2 0"),
            ],
        );
    }
}
