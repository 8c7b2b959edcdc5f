//! Opens a transaction, abandons it, and watches with DescribeTransactions how it times out and how its id expires.
//!
//! Neither may happen early, which is checked while the coordinator is undisturbed (`Calm`). Both must happen soon once
//! the cluster has recovered. The timeout must also come if the coordinator's clock was set back, and if the partition
//! refuses the marker because it has a later producer epoch.

use actor::config::Settings;
use platform::Random;
use protocol::{ErrorCode, Response};

use super::calm::Calm;
use super::reader::leadership;
use super::requests::Identity;
use super::router::{Call, Target};
use crate::clients::Program;
use crate::commands::{ClientContext, Reply};
use crate::faults::Fault;
use crate::invariants::exactly_once;
use crate::invariants::liveness::Progress;
use crate::model::Model;
use crate::world::SECOND;

const PARTITION: i64 = 0;
/// `transactional.id.expiration.ms` in the runs in which ids expire, and the interval of its checks.
const EXPIRATION_MS: i32 = 3000;
const EXPIRY_CHECK_MS: i32 = 500;
/// The interval of the checks for timeouts, as `run::settings` has it.
const TIMEOUT_CHECK_MS: i32 = 1500;
/// The last timeout is longer than the expiration, which must spare an open transaction.
const TIMEOUTS_MS: [i32; 3] = [600, 1500, 4500];
/// How long a new controller may take to fence a dead broker.
const FAILOVER: u64 = 3_200_000;
const POLL_INTERVAL: u64 = 250_000;

/// Whether unused transactional ids expire within a run.
fn expires_ids(seed: u64) -> bool {
    Random::new(seed ^ 0x0e79_5eed_0000_0000).one_in(2)
}

pub fn configure(settings: &mut Settings, seed: u64) {
    if expires_ids(seed) {
        settings.transactional_id_expiration_ms = EXPIRATION_MS;
        settings.transaction_remove_expired_transaction_cleanup_interval_ms = EXPIRY_CHECK_MS;
    }
}

/// The least time in which a node's clock can advance by `ms`, in microseconds.
fn at_least(ms: i32) -> u64 {
    ms as u64 * 900
}

/// The most time that a node's clock needs to advance by `ms`, plus a second for writes and markers.
fn at_most(ms: i32) -> u64 {
    ms as u64 * 1120 + SECOND
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Init,
    AddPartition,
    /// Gives the partition a later producer epoch than the coordinator's marker will have.
    RaiseEpoch,
    AwaitTimeout,
    AwaitExpiry,
}

pub struct Watcher {
    call: Call,
    expires_ids: bool,
    /// Whether the watcher makes the clocks of its coordinators jump. The end of the faults sets them right again.
    moves_clocks: bool,
    phase: Phase,
    identity: Identity,
    timeout_ms: i32,
    /// Begins before the transaction does.
    since_begin: Calm,
    /// Begins at a time when the transaction was still open.
    since_open: Calm,
    /// From this time on, nothing has kept the coordinator from ending the phase.
    unhindered_since: u64,
    restarts: u64,
    /// The leadership of the node that was asked, when the request was sent.
    leadership: Option<(i32, u64)>,
}

impl Watcher {
    pub fn new(seed: u64) -> Watcher {
        Watcher {
            call: Call::default(),
            expires_ids: expires_ids(seed),
            moves_clocks: Random::new(seed ^ 0xc10c_5eed_0000_0000).one_in(2),
            phase: Phase::Init,
            identity: Identity { job: -1, producer_id: -1, epoch: -1, raises_epochs: false },
            timeout_ms: 0,
            since_begin: Calm::default(),
            since_open: Calm::default(),
            unhindered_since: 0,
            restarts: 0,
            leadership: None,
        }
    }

    fn target(&self) -> Target {
        match self.phase {
            Phase::RaiseEpoch => Target::Leader(PARTITION),
            _ => Target::Transaction(self.identity.job),
        }
    }

    fn begin_round(&mut self, api: &mut ClientContext<'_>) {
        self.identity = Identity::unused(api.model, false);
        // The marker of a long transaction that begins late could still be under way at the end of the run.
        let is_late = api.model.faults_ended && api.now > api.model.settled_at;
        self.timeout_ms = TIMEOUTS_MS[api.random.below(if is_late { 2 } else { 3 }) as usize];
        self.since_begin = Calm::begin(api, api.now);
        self.since_open = Calm::begin(api, api.now);
        self.unhindered_since = api.now;
    }

    /// Goes on after an error or a lost answer. Only a transaction that is known to be open is watched further.
    fn on_failed(&mut self) {
        self.phase = match self.phase {
            Phase::Init | Phase::AddPartition => Phase::Init,
            Phase::RaiseEpoch | Phase::AwaitTimeout => Phase::AwaitTimeout,
            Phase::AwaitExpiry => Phase::AwaitExpiry,
        };
    }

    /// For how long the coordinator and the partition have been able to write, before `sent_at`.
    fn unhindered_for(&mut self, api: &ClientContext<'_>, sent_at: u64) -> u64 {
        let model = &*api.model;
        let mut since = self.unhindered_since.max(model.settled_at).max(model.disturbed_at);
        if !model.faults_ended || std::mem::replace(&mut self.restarts, model.restarts) != model.restarts {
            since = since.max(api.now);
        }
        since = since.max(model.controller_since + FAILOVER);
        for target in [Target::Transaction(self.identity.job), Target::Leader(PARTITION)] {
            let Some(id) = target.partition(model) else { continue };
            let is_in_sync = model
                .partitions
                .get(&id)
                .is_some_and(|one| one.leader.is_some() && one.in_sync.len() == one.replicas.len());
            let changed_at = model.partitions_changed_at.get(&id).copied().unwrap_or(0);
            since = since.max(if is_in_sync { changed_at } else { api.now });
        }
        self.unhindered_since = since;
        sent_at.saturating_sub(since)
    }

    /// Takes the state of the id, or `None` if it has expired. Returns the next phase, or the text of a violation.
    fn on_state(
        &mut self,
        api: &mut ClientContext<'_>,
        state: Option<&str>,
        sent_at: u64,
    ) -> Result<Phase, String> {
        let target = self.target();
        let age = api.now - self.since_begin.since;
        if self.since_begin.on_answer(api, target)
            && state != Some("Ongoing")
            && age < at_least(self.timeout_ms)
        {
            return Err(format!("is {state:?} after only {age} us"));
        }
        if state == Some("Ongoing") {
            self.since_open = Calm::begin(api, sent_at);
        }
        let is_calm = self.since_open.on_answer(api, target);
        let waited = self.unhindered_for(api, sent_at);
        let lag_us = api.model.clocks.lag_ms(self.since_open.since) as u64 * 1120;
        match state {
            // One check corrects a start time in the future, and another one finds the timeout.
            Some(state @ ("Ongoing" | "PrepareAbort")) => {
                match waited > at_most(self.timeout_ms + 2 * TIMEOUT_CHECK_MS) {
                    true => Err(format!("is still {state} after {waited} us without faults")),
                    false => Ok(Phase::AwaitTimeout),
                }
            }
            // If a clock was ahead when the transaction ended, the id expires that much later.
            Some("CompleteAbort") if !self.expires_ids || !is_calm => Ok(Phase::Init),
            Some("CompleteAbort") if self.phase == Phase::AwaitTimeout => {
                self.unhindered_since = self.unhindered_since.max(api.now);
                Ok(Phase::AwaitExpiry)
            }
            Some("CompleteAbort") => match waited > at_most(EXPIRATION_MS + EXPIRY_CHECK_MS) + lag_us {
                true => Err(format!("has an id that has not expired after {waited} us without faults")),
                false => Ok(Phase::AwaitExpiry),
            },
            Some(state) => Err(format!("is {state}")),
            None => {
                let unused = api.now - self.since_open.since;
                if !self.expires_ids || is_calm && unused < at_least(EXPIRATION_MS) {
                    return Err(format!("has lost its id {unused} us after it was open"));
                }
                api.coverage.count("transition", "transactional id expires");
                Ok(Phase::Init)
            }
        }
    }

    fn on_answer(&mut self, api: &mut ClientContext<'_>, reply: &Reply) -> Result<Phase, String> {
        match &reply.response {
            Response::InitProducerId(granted) => {
                self.identity.producer_id = granted.producer_id;
                self.identity.epoch = granted.producer_epoch;
                Ok(Phase::AddPartition)
            }
            Response::AddPartitionsToTxn(_) => {
                self.since_begin.on_answer(api, Target::Transaction(self.identity.job));
                self.since_open.on_answer(api, Target::Transaction(self.identity.job));
                if self.moves_clocks
                    && let Some(coordinator) = api.machine
                    && api.random.one_in(2)
                {
                    api.fault_of_machine_in(1, Fault::ClockJump, coordinator);
                }
                Ok(if api.random.one_in(3) { Phase::RaiseEpoch } else { Phase::AwaitTimeout })
            }
            Response::DescribeTransactions(described) => {
                let described = &described.transaction_states[0];
                let state = (described.error_code == 0).then_some(described.transaction_state.as_str());
                self.on_state(api, state, reply.sent_at)
            }
            _ => Ok(Phase::AwaitTimeout),
        }
    }
}

impl Program for Watcher {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if !api.model.exactly_once.is_ready || !api.model.exactly_once.is_checked {
            return api.wake_in_about(POLL_INTERVAL);
        }
        if self.call.give_up(api) {
            self.on_failed();
        }
        if self.phase == Phase::Init {
            if api.model.producing_ended {
                return;
            }
            self.begin_round(api);
        }
        self.call.begin(api, self.target());
        self.leadership = leadership(api, self.target());
        match self.phase {
            Phase::Init => self.identity.init_with_timeout(api, self.timeout_ms),
            Phase::AddPartition => self.identity.add_partition(api, PARTITION),
            Phase::RaiseEpoch => {
                let later = Identity { epoch: self.identity.epoch + 5, ..self.identity };
                later.abort_in_partition(api, PARTITION, 0);
            }
            Phase::AwaitTimeout | Phase::AwaitExpiry => self.identity.describe(api),
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let error = self.call.on_reply(api, &reply);
        api.log_line(|| format!("{:?} of {:?}: {error}", self.phase, self.identity));
        let is_current = self.leadership.is_some() && self.leadership == leadership(api, self.target());
        if !is_current || !matches!(error, ErrorCode::None | ErrorCode::TransactionalIdNotFound) {
            self.on_failed();
            return api.wake_in_about(POLL_INTERVAL);
        }
        match self.on_answer(api, &reply) {
            Ok(phase) => self.phase = phase,
            Err(why) => {
                let Watcher { identity, timeout_ms, .. } = self;
                let text = format!(
                    "the abandoned transaction of {identity:?}, with a timeout of {timeout_ms} ms, {why}"
                );
                exactly_once::violation(api.model, text);
            }
        }
        let is_waiting = matches!(self.phase, Phase::AwaitTimeout | Phase::AwaitExpiry);
        api.wake_in_about(if is_waiting { POLL_INTERVAL } else { 1000 });
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        if self.call.on_closed() {
            self.on_failed();
            api.wake_in_about(POLL_INTERVAL);
        }
    }

    /// The copiers show that coordinators answer.
    fn progress(&self, _: &Model) -> Progress {
        Progress::Good
    }

    fn name(&self) -> &'static str {
        "watcher of an abandoned transaction"
    }
}
