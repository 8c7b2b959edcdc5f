//! Does a job from the client, for a cluster without a balancer. It runs the planner's moves as ordinary
//! reassignments, a few for each broker, and never touches a reassignment that it has not started.

mod requests;
mod throttles;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use balancer::Reason;
use client::{Admin, Cluster, Str};
use tokio::time::Instant;

use crate::snapshot::Partition;
use crate::{Error, Job, PlannedMove, Progress, Snapshot};
use throttles::{Rate, Throttles};

/// Each broker sends or receives this many large partitions at once, or ten times as many small ones.
const MOVES_PER_BROKER: usize = 4;
const LARGE_WEIGHT: usize = 10;
const SMALL_BYTES: u64 = 8 << 20;
/// How long a broker's metadata may be behind the controller's.
const STALE_MAX: Duration = Duration::from_secs(20);

/// Call `step` with a new snapshot until it is done, and `finish` in any case.
#[derive(Debug)]
pub struct Mover {
    admin: Admin,
    job: Job,
    bytes_per_second: u64,
    queue: Vec<PlannedMove>,
    running: Vec<Running>,
    /// Sizes change all the time, so a job to balance gets another plan only for a reason.
    needs_plan: bool,
    was_waiting: bool,
    rates: BTreeMap<i32, Rate>,
    throttles: Throttles,
    done: Progress,
}

#[derive(Debug)]
struct Running {
    planned: PlannedMove,
    /// The directory that the replica leaves, if it stays on its broker.
    old_directory: Option<String>,
    /// When a snapshot last showed the move. `None` until the cluster has accepted it.
    seen: Option<Instant>,
}

#[derive(Clone, Debug, Default)]
pub struct Step {
    pub is_done: bool,
    pub progress: Progress,
    pub waiting: Option<String>,
    /// The brokers whose throttle was raised, with their new bytes per second.
    pub raised: Vec<(i32, u64)>,
}

impl PlannedMove {
    fn receivers(&self) -> impl Iterator<Item = i32> {
        self.to.iter().copied().filter(|id| self.directory.is_some() || !self.from.contains(id))
    }
}

impl Mover {
    pub fn new(cluster: &Cluster, job: Job, bytes_per_second: u64) -> Mover {
        Mover {
            admin: Admin::new(cluster.clone()),
            job,
            bytes_per_second,
            queue: Vec::new(),
            running: Vec::new(),
            needs_plan: true,
            was_waiting: false,
            rates: BTreeMap::new(),
            throttles: Throttles::default(),
            done: Progress::default(),
        }
    }

    /// It may be dropped while it runs, and called again after a retriable error.
    pub async fn step(&mut self, snapshot: &Snapshot) -> Result<Step, Error> {
        let mut step = Step { waiting: self.obstacle(snapshot), ..Step::default() };
        // Without a controller, the snapshot has no reassignments.
        if snapshot.has_controller() {
            self.end_moves(snapshot)?;
        }
        // Just after someone else's reassignment has ended, a broker may still list both the old and the new replicas.
        let was_waiting = std::mem::replace(&mut self.was_waiting, step.waiting.is_some());
        if step.waiting.is_some() || was_waiting {
            self.rates.values_mut().for_each(Rate::restart);
        } else {
            step.raised = self.adapt_rates(snapshot);
            if self.queue.is_empty() && self.running.is_empty() {
                self.plan(snapshot, &mut step).await?;
            }
            self.choose_moves(snapshot);
            self.start_moves().await?;
        }
        step.progress = self.progress(snapshot);
        Ok(step)
    }

    /// Cancels the running moves, and removes the throttles. Returns a sentence for each thing that it could not undo.
    pub async fn finish(&mut self) -> Vec<String> {
        let mut failures = Vec::new();
        for Running { planned, old_directory, .. } in std::mem::take(&mut self.running) {
            let outcome = match &old_directory {
                Some(path) => requests::change_directory(&self.admin, &planned, path).await,
                None => requests::reassign(&self.admin, &planned, None).await,
            };
            if let Err(error) = outcome {
                failures
                    .push(format!("The move of {}-{} continues: {error}", planned.topic, planned.partition));
            }
        }
        failures.extend(self.throttles.remove(&self.admin).await);
        failures
    }

    /// Why no move may start. The throttles would also change the pace of someone else's reassignments.
    fn obstacle(&self, snapshot: &Snapshot) -> Option<String> {
        if !snapshot.has_controller() {
            return Some("no controller is active".to_owned());
        }
        let is_leaving = |id: &i32| matches!(&self.job, Job::Remove { brokers } if brokers.contains(id));
        if let Some((id, _)) = snapshot.brokers.iter().find(|(id, one)| !one.has_responded && !is_leaving(id))
        {
            return Some(format!("broker {id} is down"));
        }
        let own = BTreeSet::from_iter(self.running.iter().filter_map(|one| position(snapshot, &one.planned)));
        let mut others = snapshot.partitions.iter().enumerate().filter(|(at, _)| !own.contains(at));
        let is_optional = matches!(self.job, Job::Balance | Job::Add { .. });
        others.find_map(|(_, one)| {
            let cause = if one.is_reassigning() {
                "is being reassigned by someone else"
            } else if is_optional && one.in_sync.len() < one.replicas.len() {
                "is under-replicated"
            } else {
                return None;
            };
            Some(format!("{} {cause}", snapshot.name_of(one)))
        })
    }

    fn end_moves(&mut self, snapshot: &Snapshot) -> Result<(), Error> {
        for index in (0..self.running.len()).rev() {
            let Running { planned, seen, .. } = &mut self.running[index];
            let state = position(snapshot, planned).map(|at| (is_running(snapshot, at, planned), at));
            let has_ended = match state {
                // The topic was deleted.
                None => true,
                Some((true, _)) => {
                    *seen = Some(Instant::now());
                    continue;
                }
                Some((false, at)) if is_complete(snapshot, at, planned) => true,
                Some(_) if seen.is_none_or(|seen| seen.elapsed() < STALE_MAX) => continue,
                Some(_) => false,
            };
            let planned = self.running.remove(index).planned;
            if !has_ended {
                let name = format!("{}-{}", planned.topic, planned.partition);
                return Err(Error::Conflict(format!(
                    "The move of {name} was cancelled or replaced by someone else."
                )));
            }
            self.done.moves_done += 1;
            self.done.bytes_done = self.done.bytes_done.saturating_add(planned.bytes);
            for id in planned.receivers() {
                self.rates.entry(id).and_modify(Rate::restart);
            }
        }
        Ok(())
    }

    async fn plan(&mut self, snapshot: &Snapshot, step: &mut Step) -> Result<(), Error> {
        let is_required = matches!(self.job, Job::Remove { .. } | Job::ReplicationFactor { .. });
        if self.needs_plan || is_required {
            let preview = snapshot.preview(&self.job)?;
            if !preview.refusals.is_empty() {
                return Err(Error::Refused(preview.refusals.join(" ")));
            }
            self.queue = preview.moves;
            // The planner evens out a broker's log directories only once its replicas have arrived.
            let has_several_disks = snapshot.brokers.values().any(|broker| broker.directories.len() > 1);
            self.needs_plan = has_several_disks && self.done.moves_done == 0;
        }
        if !self.queue.is_empty() {
            return Ok(());
        }
        let is_unfinished = |one: &&Partition| match &self.job {
            Job::Remove { brokers } => one.replicas.iter().any(|id| brokers.contains(id)),
            Job::ReplicationFactor { topic, factor } => {
                snapshot.topics[one.topic].name == **topic && one.replicas.len() != *factor
            }
            _ => false,
        };
        let unfinished = snapshot.partitions.iter().find(is_unfinished);
        step.waiting = unfinished.map(|one| format!("{} has no leader to copy from", snapshot.name_of(one)));
        if !is_required {
            let mut displaced: BTreeMap<Str, Vec<i32>> = BTreeMap::new();
            for one in snapshot.partitions.iter().filter(|one| one.leader != one.replicas.first().copied()) {
                displaced.entry(snapshot.topics[one.topic].name.clone()).or_default().push(one.index);
            }
            requests::elect_preferred(&self.admin, displaced).await?;
        }
        step.is_done = unfinished.is_none();
        Ok(())
    }

    /// Takes the moves from the queue for which their brokers have room.
    fn choose_moves(&mut self, snapshot: &Snapshot) {
        let mut weights: BTreeMap<i32, usize> = BTreeMap::new();
        let mut take_slots = |planned: &PlannedMove, at: usize, is_running: bool| {
            let partition = &snapshot.partitions[at];
            let brokers = Vec::from_iter(planned.receivers().chain(partition.leader));
            let is_free =
                |id: &i32| weights.get(id).is_none_or(|weight| *weight < MOVES_PER_BROKER * LARGE_WEIGHT);
            if !is_running && !brokers.iter().all(is_free) {
                return false;
            }
            let is_small = partition.bytes() < SMALL_BYTES || planned.reason == Reason::EvenLeaders.name();
            for id in brokers {
                *weights.entry(id).or_default() += if is_small { 1 } else { LARGE_WEIGHT };
            }
            true
        };
        let mut busy = BTreeSet::new();
        for one in &self.running {
            if let Some(at) = position(snapshot, &one.planned) {
                take_slots(&one.planned, at, true);
                busy.insert(at);
            }
        }
        for planned in std::mem::take(&mut self.queue) {
            let Some(at) = position(snapshot, &planned) else { continue };
            let old_directory =
                planned.directory.as_ref().and_then(|_| directory_of(snapshot, at, planned.to[0]));
            if busy.contains(&at) {
                self.queue.push(planned);
            } else if old_directory.is_none() && snapshot.partitions[at].replicas != planned.from {
                self.needs_plan = true;
            } else if take_slots(&planned, at, false) {
                busy.insert(at);
                self.running.push(Running {
                    planned,
                    old_directory: old_directory.map(str::to_owned),
                    seen: None,
                });
            } else {
                self.queue.push(planned);
            }
        }
    }

    /// The throttles come first, so that no move ever runs without them.
    async fn start_moves(&mut self) -> Result<(), client::Error> {
        let mut rates = BTreeMap::new();
        let mut replicas: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
        for Running { planned, .. } in &self.running {
            for id in planned.receivers() {
                rates.insert(
                    id,
                    self.rates.entry(id).or_insert(Rate::new(self.bytes_per_second)).bytes_per_second,
                );
                replicas.entry(&planned.topic).or_default().insert(format!("{}:{id}", planned.partition));
            }
        }
        self.throttles.set(&self.admin, rates, replicas).await?;
        for Running { planned, seen, .. } in self.running.iter_mut().filter(|one| one.seen.is_none()) {
            match &planned.directory {
                Some(path) => requests::change_directory(&self.admin, planned, path).await?,
                None => requests::reassign(&self.admin, planned, Some(planned.to.clone())).await?,
            }
            *seen = Some(Instant::now());
        }
        Ok(())
    }

    /// The bytes that each receiving broker still lacks.
    fn missing(&self, snapshot: &Snapshot) -> BTreeMap<i32, u64> {
        let mut missing: BTreeMap<i32, u64> = BTreeMap::new();
        for Running { planned, .. } in &self.running {
            let Some(partition) = position(snapshot, planned).map(|at| &snapshot.partitions[at]) else {
                continue;
            };
            let sizes = if planned.directory.is_some() { &partition.future_sizes } else { &partition.sizes };
            for id in planned.receivers() {
                let copied = sizes.iter().find(|(broker, _)| *broker == id).map_or(0, |(_, bytes)| *bytes);
                let sum = missing.entry(id).or_default();
                *sum = sum.saturating_add(partition.bytes().saturating_sub(copied));
            }
        }
        missing
    }

    fn adapt_rates(&mut self, snapshot: &Snapshot) -> Vec<(i32, u64)> {
        let mut raised = Vec::new();
        for (id, missing_bytes) in self.missing(snapshot) {
            if let Some(rate) = self.rates.get_mut(&id)
                && rate.observe(missing_bytes, Instant::now())
            {
                raised.push((id, rate.bytes_per_second));
            }
        }
        raised
    }

    fn progress(&self, snapshot: &Snapshot) -> Progress {
        let missing = self.missing(snapshot);
        let missing_bytes = missing.values().copied().fold(0, u64::saturating_add);
        let running_bytes = self.running.iter().map(|one| one.planned.bytes).fold(0, u64::saturating_add);
        let progress = Progress {
            moves_left: (self.queue.len() + self.running.len()) as u64,
            bytes_done: self.done.bytes_done.saturating_add(running_bytes.saturating_sub(missing_bytes)),
            bytes_left: self.queue.iter().map(|one| one.bytes).fold(missing_bytes, u64::saturating_add),
            ..self.done
        };
        let rates = missing.keys().filter_map(|id| self.rates.get(id));
        progress.with_rate(rates.map(|rate| rate.bytes_per_second).min(), missing.len())
    }
}

fn position(snapshot: &Snapshot, planned: &PlannedMove) -> Option<usize> {
    snapshot.position(&planned.topic, planned.partition)
}

fn directory_of(snapshot: &Snapshot, at: usize, broker: i32) -> Option<&str> {
    let mut directories = snapshot.brokers.get(&broker)?.directories.iter();
    directories.find(|one| one.disk.partitions.binary_search(&at).is_ok()).map(|one| one.path.as_str())
}

fn is_running(snapshot: &Snapshot, at: usize, planned: &PlannedMove) -> bool {
    let partition = &snapshot.partitions[at];
    if planned.directory.is_none() {
        return partition.is_reassigning() && partition.target() == planned.to;
    }
    let is_silent = snapshot.brokers.get(&planned.to[0]).is_some_and(|broker| !broker.has_responded);
    is_silent || partition.future_sizes.iter().any(|(broker, _)| *broker == planned.to[0])
}

fn is_complete(snapshot: &Snapshot, at: usize, planned: &PlannedMove) -> bool {
    let partition = &snapshot.partitions[at];
    match &planned.directory {
        Some(path) => directory_of(snapshot, at, planned.to[0]) == Some(path),
        None => !partition.is_reassigning() && partition.replicas == planned.to,
    }
}
