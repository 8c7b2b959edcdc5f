//! Turns the jobs into plans and runs them. A job ends when a fresh plan has nothing left to do.
//!
//! ```text
//! idle   --there is work-->   surveying   --all brokers have reported, or a timeout-->   planning   -->   moving
//! moving   --all moves have ended-->   idle           any   --the purpose has changed-->   idle
//! ```

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use balancer::state::{Change, Intent, Key, Mode, Progress, Trigger};
use balancer::{Goals, Reason, Role};

use super::changes::Changes;
use super::planning::{Planning, Purpose, QueuedMove};
use super::{BalancerRequest, BalancerSettings};
use crate::controller::SizeReport;
use crate::controller::{Context, Controller, Sickness};
use crate::image::NO_LEADER;

/// Brokers of Kafka and of older releases never report.
const SURVEY_MS: i64 = 5000;
/// The time until the next plan, if the last one could not finish an operator's job.
const RETRY_MS: i64 = 10_000;
/// A disk shows its free space only after the broker has deleted the files, which takes `file.delete.delay.ms`.
const DELETION_MS: i64 = 90_000;
const HEALTH_INTERVAL_MS: i64 = 2000;
/// A broker whose shards and disks usually make work wait this long is under strain.
const STRAIN_MS: i64 = 50;
const SPEED_UP_MS: i64 = 10_000;
const HALVINGS_MAX: u32 = 4;

#[derive(Clone, Debug, Default)]
enum Phase {
    #[default]
    Idle,
    Surveying {
        survey: i64,
        until_ms: i64,
        reports: BTreeMap<i32, Arc<SizeReport>>,
    },
    /// `was_moving` is set if moves were running when the plan began, so that it had to leave their partitions alone.
    Planning {
        survey: i64,
        was_moving: bool,
    },
    Planned {
        was_moving: bool,
    },
    /// `started_before` is the number of started moves before this plan, if it has any.
    Moving {
        frees_disks: bool,
        started_before: Option<u64>,
    },
}

#[derive(Clone, Debug, Default)]
pub(super) struct Driver {
    phase: Phase,
    purpose: Option<Purpose>,
    queue: VecDeque<QueuedMove>,
    obstacle: Option<String>,
    left_uneven: Option<String>,
    next_plan_ms: i64,
    /// A partition that lacks an in-sync replica, as of the last check.
    under_replicated: Option<String>,
    next_check_ms: i64,
    /// How often the configured rate is halved, and when that last changed or was confirmed.
    halvings: u32,
    strained_ms: i64,
}

impl Driver {
    pub fn is_busy(&self) -> bool {
        !matches!(self.phase, Phase::Idle)
    }

    pub fn has_work(&self) -> bool {
        self.purpose.is_some()
    }
}

impl Controller {
    pub fn on_size_report(&mut self, broker: i32, report: Arc<SizeReport>) {
        if let Phase::Surveying { survey, reports, .. } = &mut self.balancing.driver.phase
            && *survey == report.survey
        {
            reports.insert(broker, report);
            self.balancing.has_news = true;
        }
    }

    pub fn on_planned(&mut self, planning: Planning) {
        let driver = &mut self.balancing.driver;
        if let Phase::Planning { survey, was_moving } = driver.phase
            && survey == planning.survey
        {
            driver.phase = Phase::Planned { was_moving };
            driver.queue = planning.moves.into();
            driver.obstacle = planning.obstacle;
            driver.left_uneven = planning.left_uneven;
            self.balancing.has_news = true;
        }
    }

    /// Called when the records of a step could not be written.
    pub fn drop_plan(&mut self) {
        self.balancing.driver.phase = Phase::Idle;
        self.balancing.driver.queue.clear();
        self.balancing.has_stale_pins = true;
        self.balancing.grown_to = None;
        self.balancing.has_new_replicas = true;
    }

    pub(super) fn drive(&mut self, context: &Context<'_>, changes: &mut Changes) {
        let mut driver = std::mem::take(&mut self.balancing.driver);
        self.drive_with(&mut driver, context, changes);
        self.balancing.driver = driver;
    }

    fn drive_with(&self, driver: &mut Driver, context: &Context<'_>, changes: &mut Changes) {
        let now_ms = context.now_ms;
        let state = self.balancer_state();
        let settings = self.balancer_settings();
        let purpose = self.purpose(settings, now_ms);
        let mut progress = state.progress();
        // The job that has ended may leave changes of leaders in the queue, which cost nothing.
        let finishes =
            purpose.is_none() && driver.queue.front().is_some_and(|one| one.reason == Reason::EvenLeaders);
        if finishes {
            driver.queue.retain(|one| one.reason == Reason::EvenLeaders);
            self.start_moves(&mut driver.queue, false, &mut progress, changes);
            return;
        }
        if purpose != driver.purpose {
            *driver = Driver { purpose, halvings: driver.halvings, ..Driver::default() };
        }
        // The stored queue may be that of a dropped plan, or of the previous controller.
        if driver.queue.is_empty() {
            progress = Progress { queued_moves: 0, queued_bytes: 0, ..progress };
        }
        let is_moving = state.moves().next().is_some() || state.directory_moves().next().is_some();
        let mut waiting = None;
        if let Some(purpose) = driver.purpose.clone() {
            self.check_strain(driver, &purpose, now_ms);
            let outage = self.outage(&purpose);
            let unrest = self.unrest(driver);
            if outage.is_none() {
                self.advance(driver, &purpose, is_moving, &mut progress, context, changes);
                self.start_moves(&mut driver.queue, unrest.is_none(), &mut progress, changes);
            }
            let holds_back = !is_moving && !driver.queue.is_empty();
            waiting = outage.or(unrest.filter(|_| holds_back)).or_else(|| driver.obstacle.clone());
        }
        let waiting = waiting.or_else(|| self.stalled_move());
        let waiting = waiting.or_else(|| self.handover_obstacle(driver.has_work()));
        let is_active = is_moving || progress != state.progress() || !driver.queue.is_empty();
        let rate = (settings.bytes_per_second >> driver.halvings).max(1);
        changes.update(state, Change::rate(is_active.then_some(rate)));
        let has_progress = progress != Progress::default() && (is_moving || driver.has_work());
        if changes.update(state, Change::progress(has_progress.then_some(progress))) && !has_progress {
            let mebibytes = progress.started_bytes >> 20;
            let moves = progress.started_moves;
            changes.report(format!(
                "the balancer has stopped. Partitions moved: {moves}; MiB to copy: {mebibytes}"
            ));
        }
        if changes.update(state, Change::waiting(waiting.as_deref()))
            && let Some(reason) = waiting
        {
            changes.report(format!("the balancer waits: {reason}"));
        }
        let survey = match driver.phase {
            Phase::Surveying { survey, .. } => Some(survey),
            _ => None,
        };
        changes.update(state, Change::survey(survey));
    }

    /// The brokers that have been down for `barnabas.balancer.broker.gone.ms`.
    pub(super) fn gone_brokers(&self, settings: BalancerSettings, now_ms: i64) -> BTreeSet<i32> {
        let Some(gone_ms) = settings.broker_gone_ms else { return BTreeSet::new() };
        let brokers = &self.image().cluster.brokers;
        // Copying the data of a third of the cluster would overload the rest. Such an outage is rarely for good.
        let down =
            brokers.values().filter(|broker| !broker.is_active() && !self.is_leaving(broker.id)).count();
        if down * 3 > brokers.len() {
            return BTreeSet::new();
        }
        let is_gone = |id: &i32| {
            self.presence_ms(*id, false, now_ms).is_some_and(|down_ms| down_ms >= gone_ms)
                && self.balancer_state().intent(*id).is_none()
        };
        brokers.keys().copied().filter(is_gone).collect()
    }

    /// `None` if there is no job.
    fn purpose(&self, settings: BalancerSettings, now_ms: i64) -> Option<Purpose> {
        let state = self.balancer_state();
        let gone = self.gone_brokers(settings, now_ms);
        let replication_factors: BTreeMap<_, _> = state.replication_factors().collect();
        let balances = state.has(Key::Balance);
        // A draining broker need not be registered.
        let draining = state.intents().filter(|(_, intent)| *intent == Intent::Draining);
        let mut roles = BTreeMap::from_iter(draining.map(|(id, _)| (id, Role::Drains)));
        if !balances && roles.is_empty() && replication_factors.is_empty() && gone.is_empty() {
            return None;
        }
        for broker in self.image().cluster.brokers.values() {
            let role = state.role(broker.id, broker.is_active() && !broker.is_wholly_cordoned());
            roles.insert(broker.id, if gone.contains(&broker.id) { Role::Gone } else { role });
        }
        let goals = Goals {
            even_replicas: balances,
            even_leaders: self.balances_leaders()
                && (settings.mode != Mode::Off || state.has_balance_job(Trigger::Requested)),
            disk_percent_max: settings.disk_percent_max,
            may_lose_racks: false,
        };
        Some(Purpose { roles, replication_factors, goals })
    }

    fn advance(
        &self,
        driver: &mut Driver,
        purpose: &Purpose,
        is_moving: bool,
        progress: &mut Progress,
        context: &Context<'_>,
        changes: &mut Changes,
    ) {
        let now_ms = context.now_ms;
        match &mut driver.phase {
            Phase::Idle if now_ms >= driver.next_plan_ms => {
                let survey = context.next_offset;
                driver.phase =
                    Phase::Surveying { survey, until_ms: now_ms + SURVEY_MS, reports: BTreeMap::new() };
            }
            Phase::Surveying { survey, until_ms, reports } => {
                let mut active = self.image().cluster.brokers.values().filter(|broker| broker.is_active());
                if now_ms < *until_ms && !active.all(|broker| reports.contains_key(&broker.id)) {
                    return;
                }
                let planning = Planning {
                    survey: *survey,
                    image: self.image().clone(),
                    reports: std::mem::take(reports),
                    purpose: purpose.clone(),
                    moves: Vec::new(),
                    obstacle: None,
                    left_uneven: None,
                };
                driver.phase = Phase::Planning { survey: *survey, was_moving: is_moving };
                changes.requests.push(BalancerRequest::Plan(Box::new(planning)));
            }
            Phase::Planned { was_moving } => {
                let was_moving = *was_moving;
                self.begin_plan(driver, purpose, was_moving, progress, now_ms, changes);
            }
            Phase::Moving { frees_disks, started_before } if driver.queue.is_empty() && !is_moving => {
                // If no move of the plan could start, an immediate new plan would be the same.
                let wait_ms = if *started_before == Some(progress.started_moves) { RETRY_MS } else { 0 };
                driver.next_plan_ms = now_ms + if *frees_disks { DELETION_MS } else { wait_ms };
                driver.phase = Phase::Idle;
            }
            Phase::Idle | Phase::Planning { .. } | Phase::Moving { .. } => {}
        }
    }

    fn begin_plan(
        &self,
        driver: &mut Driver,
        purpose: &Purpose,
        was_moving: bool,
        progress: &mut Progress,
        now_ms: i64,
        changes: &mut Changes,
    ) {
        let queue = &driver.queue;
        if queue.is_empty() && !was_moving {
            driver.phase = Phase::Idle;
            return self.end_plan(driver, purpose, now_ms, changes);
        }
        progress.queued_moves = queue.len() as u64;
        progress.queued_bytes = queue.iter().map(|one| one.copied_bytes).fold(0, u64::saturating_add);
        let frees_disks = queue.iter().any(|one| one.reason == Reason::DiskCapacity);
        let started_before = (!queue.is_empty()).then_some(progress.started_moves);
        driver.phase = Phase::Moving { frees_disks, started_before };
        let count = |reason: &Reason| queue.iter().filter(|one| one.reason == *reason).count();
        let reasons = Reason::ALL.iter().filter(|reason| count(reason) > 0);
        let reasons = Vec::from_iter(reasons.map(|reason| format!("{}: {}", reason.name(), count(reason))));
        if !reasons.is_empty() {
            let mebibytes = progress.queued_bytes >> 20;
            changes.report(format!(
                "the balancer plans to copy {mebibytes} MiB. Moves for {}",
                reasons.join(", ")
            ));
        }
    }

    /// Called when a plan has no moves.
    fn end_plan(&self, driver: &mut Driver, purpose: &Purpose, now_ms: i64, changes: &mut Changes) {
        let resting = self.balancing.maintenance.first().map(|id| format!("broker {id} is in maintenance"));
        let unreachable = self.balancer_state().unreachable_brokers().find(|(id, _)| !self.is_leaving(*id));
        match resting.or(unreachable.map(|(_, evidence)| evidence.to_owned())) {
            // The plan has left that broker out, so the cluster may still be uneven.
            Some(reason) if purpose.goals.even_replicas => {
                driver.obstacle.get_or_insert(reason);
            }
            _ => {
                changes.update(self.balancer_state(), Change::delete(Key::Balance));
                if let Some(reason) = driver.left_uneven.take() {
                    changes.report(format!("the cluster stays uneven: {reason}"));
                }
            }
        }
        let mut partitions = self.image().topics.partitions();
        let needed = partitions.find(|(topic, _, partition)| {
            let is_leaving = |id: &i32| purpose.roles.get(id) == Some(&Role::Drains);
            (partition.is_reassigning() || partition.leader == NO_LEADER)
                && (purpose.replication_factors.contains_key(&topic.id)
                    || partition.replicas.iter().any(is_leaving))
        });
        if let Some((topic, index, partition)) = needed {
            let cause = if partition.leader == NO_LEADER {
                "has no leader to copy from"
            } else {
                "is being reassigned"
            };
            driver.obstacle.get_or_insert(format!("{}-{index} {cause}", topic.name));
        }
        // A broker that stays away for weeks, with nothing left to replace, must not cost a survey every few seconds.
        let has_gone_broker = purpose.roles.values().any(|role| *role == Role::Gone);
        let is_requested = !purpose.replication_factors.is_empty()
            || purpose.roles.values().any(|role| *role == Role::Drains);
        let wait_ms =
            if has_gone_broker && !is_requested { self.balancer_settings().interval_ms } else { RETRY_MS };
        driver.next_plan_ms = now_ms.saturating_add(wait_ms);
    }

    fn is_staying(purpose: &Purpose, id: i32) -> bool {
        matches!(purpose.roles.get(&id), Some(Role::Balances | Role::Keeps))
    }

    /// Why no move may start: a broker that is to stay is down or sick.
    fn outage(&self, purpose: &Purpose) -> Option<String> {
        let brokers = self.image().cluster.brokers.values();
        brokers.filter(|broker| Controller::is_staying(purpose, broker.id)).find_map(|broker| {
            let id = broker.id;
            if !broker.is_active() {
                return Some(format!(
                    "broker {id} is down. Start it, or remove it with `barnabas broker remove {id}`"
                ));
            }
            // Moves are the remedy for a full disk.
            let sickness = self.health.demotion(id).filter(|sickness| *sickness != Sickness::Full);
            sickness.map(|_| format!("broker {id} is stalled or slow, or loses packets"))
        })
    }

    /// Why no optional move may start.
    fn unrest(&self, driver: &Driver) -> Option<String> {
        if let Some(id) = self.balancing.maintenance.first() {
            return Some(format!("broker {id} is in maintenance"));
        }
        if let Some(id) = self.health.held_back.first() {
            return Some(format!("broker {id} is out of disk space, or has only just recovered"));
        }
        driver.under_replicated.as_ref().map(|name| format!("partitions such as {name} are under-replicated"))
    }

    /// Halves the rate while replicas fall out of sync or brokers are late, and doubles it again after a calm period.
    fn check_strain(&self, driver: &mut Driver, purpose: &Purpose, now_ms: i64) {
        if now_ms < driver.next_check_ms {
            return;
        }
        driver.next_check_ms = now_ms + HEALTH_INTERVAL_MS;
        let lagging = self.image().topics.partitions().find(|(.., partition)| {
            let lags = |id: &i32| {
                !partition.in_sync_replicas.contains(id) && !partition.adding_replicas.contains(id)
            };
            partition.in_sync_replicas.len() < partition.replicas.len()
                && partition.replicas.iter().any(|id| lags(id) && Controller::is_staying(purpose, *id))
        });
        driver.under_replicated = lagging.map(|(topic, index, _)| format!("{}-{index}", topic.name));
        if driver.under_replicated.is_some() || self.health.longest_usual_delay_ms() >= STRAIN_MS {
            driver.halvings = (driver.halvings + 1).min(HALVINGS_MAX);
            driver.strained_ms = now_ms;
        } else if now_ms - driver.strained_ms >= SPEED_UP_MS {
            driver.halvings = driver.halvings.saturating_sub(1);
            driver.strained_ms = now_ms;
        }
    }
}
