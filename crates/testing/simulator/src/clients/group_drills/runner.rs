//! The client that runs one drill after another. It finds the coordinator, carries out the actions of the script, and
//! abandons the drill as soon as the script can no longer know the state of its group.

use std::cell::RefCell;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use actor::response_error::first_error;
use protocol::messages::DescribeGroupsRequest;
use protocol::{Response, Str};

use super::assistant::Parked;
use super::drill::{Action, Drill, Input, Mailbox, Outcome, is_transient};
use super::offsets::GROUP_SUFFIX;
use super::scripts::Script;
use super::{Schedule, Setup};
use crate::clients::coordinator::{self, Coordinator};
use crate::clients::exchange::Exchange;
use crate::clients::{Program, application};
use crate::commands::{ClientContext, Reply};
use crate::faults::Fault;
use crate::invariants::liveness::Progress;
use crate::model::Model;
use crate::world::{MachineIndex, SECOND};

const NAME: &str = "a group drill";
/// A drill is abandoned at this age, long before a timeout of 60 s can end on the fastest clock.
const AGE_MAX_US: u64 = 12 * SECOND;
/// The same for a drill after the faults, when no clock is fast.
const LATE_AGE_MAX_US: u64 = 15 * SECOND;
/// How long after a step of its drill a change of a feature may still be on its way to the shards.
const SWITCH_US: u64 = 200_000;
const RETRY_US: u64 = 200_000;
/// The shortest pause between two drills that are not timed.
const PAUSE_US: u64 = 500_000;

/// A time in which one coordinator has the group in its memory, and no other one has taken over.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Term {
    machine: MachineIndex,
    coordinator_epoch: i32,
    restarts: u64,
}

impl Term {
    fn current(api: &ClientContext<'_>, group: &str) -> Option<Term> {
        let coordinator_epoch = coordinator::epoch(api, group)?;
        Some(Term { machine: api.machine?, coordinator_epoch, restarts: api.model.restarts })
    }
}

enum AwaitedReply {
    Coordinator,
    /// The answer that shows whether the coordinator has loaded its groups. Until then it accepts every heartbeat.
    Load(Term),
    Script(Term),
}

struct Running {
    script: Script,
    future: Pin<Box<dyn Future<Output = Outcome>>>,
    mailbox: Rc<RefCell<Mailbox>>,
    inputs: [Input; 2],
    replica_racks: Vec<Str>,
    term: Term,
    began_at: u64,
    began_after_faults: bool,
    /// The followers of the coordinator's log had not returned yet, so `min.insync.replicas` refuses its writes.
    began_below_minimum: bool,
    power_losses: u64,
    /// A request has no answer and may still arrive. It is harmless only until the group changes.
    has_stray_request: bool,
}

impl Running {
    /// Whether every later coordinator has all records of the group.
    fn keeps_records(&self, model: &Model) -> bool {
        (!model.is_cluster || model.is_lossless) && model.power_losses == self.power_losses
    }

    /// Whether the script still knows the state of its group, and the coordinator's clocks if it is timed.
    fn is_certain(&self, api: &ClientContext<'_>, term: Term, schedule: Schedule) -> bool {
        let is_group_known = match self.mailbox.borrow().allows_failover {
            true => term == self.term || self.keeps_records(api.model),
            false => term == self.term && !self.has_stray_request,
        };
        // The wall clocks are corrected when the faults end.
        let is_calm = api.model.fault_periods.is_healthy(term.machine, self.began_at)
            && api.model.faults_ended == self.began_after_faults;
        let is_late = schedule == Schedule::AfterFaults;
        is_group_known
            && (is_calm || schedule == Schedule::Untimed)
            && (is_late || api.model.handovers.switched_until <= self.began_at)
            && api.now < self.began_at + if is_late { LATE_AGE_MAX_US } else { AGE_MAX_US }
            && inputs(api.model).as_ref() == Some(&self.inputs)
            && replica_racks(api.model, &self.inputs) == self.replica_racks
    }
}

/// The racks of the inputs' replicas. As in Kafka, a change raises the epoch of the groups that read them.
fn replica_racks(model: &Model, inputs: &[Input; 2]) -> Vec<Str> {
    let Some((_, image)) = &model.newest_image else { return Vec::new() };
    let topics = inputs.iter().filter_map(|input| image.topics.by_id(input.id));
    let replicas =
        topics.flat_map(|topic| topic.partitions.values()).flat_map(|partition| &partition.replicas);
    replicas.filter_map(|id| image.cluster.broker(*id)?.rack.clone()).collect()
}

/// Two topics that are never deleted, with the numbers of partitions that the administrator has asked for.
fn inputs(model: &Model) -> Option<[Input; 2]> {
    let mut inputs = model.lasting_topics().map(|topic| Input {
        name: topic.name.clone(),
        id: topic.id,
        partition_count: topic.partitions_wanted,
    });
    Some([inputs.next()?, inputs.next()?])
}

pub struct Runner {
    setup: Setup,
    schedule: Schedule,
    /// The scripts that have not ended in this round. The last one runs now or next.
    remaining: Vec<Script>,
    ended_drills: u64,
    running: Option<Running>,
    has_killed: bool,
    coordinator: Coordinator,
    has_coordinator: bool,
    /// The last term in which the coordinator was seen to have loaded the group's partition.
    loaded_in: Option<Term>,
    exchange: Exchange<AwaitedReply>,
    pub parked: Rc<RefCell<Parked>>,
}

impl Runner {
    pub fn new(setup: Setup, schedule: Schedule) -> Runner {
        Runner {
            setup,
            schedule,
            remaining: Vec::new(),
            ended_drills: 0,
            running: None,
            has_killed: false,
            coordinator: Coordinator::default(),
            has_coordinator: false,
            loaded_in: None,
            exchange: Exchange::default(),
            parked: Rc::default(),
        }
    }

    fn group(&self, api: &ClientContext<'_>) -> String {
        match self.remaining.last() {
            Some(Script::StickyAssignor) => application::GROUP.to_owned(),
            _ => format!("drill-{}-{}-{GROUP_SUFFIX}", api.client, self.ended_drills),
        }
    }

    /// Begins a round in which each script has one turn.
    fn shuffle_scripts(&mut self, api: &mut ClientContext<'_>) {
        if self.schedule == Schedule::AfterFaults {
            self.remaining = Script::after_faults(self.setup, api.model.is_cluster);
            return;
        }
        self.remaining = Script::list(self.setup, self.schedule == Schedule::Timed);
        self.remaining.sort_by_cached_key(|_| api.random.next_u64());
    }

    fn begin(&mut self, api: &mut ClientContext<'_>, term: Term) {
        let can_begin =
            self.schedule == Schedule::Untimed || api.model.fault_periods.is_healthy(term.machine, api.now);
        let (Some(inputs), true) = (inputs(api.model), can_begin) else {
            return api.wake_in_about(RETRY_US);
        };
        let script = *self.remaining.last().expect("a round has begun");
        let mailbox = Rc::<RefCell<Mailbox>>::default();
        let drill = Drill {
            group: self.group(api).into(),
            inputs: inputs.clone(),
            setup: self.setup,
            random: api.random.fork(),
            are_logs_whole: !api.model.is_cluster || api.model.is_lossless,
            offsets: Default::default(),
            heartbeat_interval_ms: None,
            mailbox: mailbox.clone(),
            parked: self.parked.clone(),
        };
        api.log_line(|| format!("drill {script:?} begins"));
        api.coverage.count("drill begun", format!("{script:?}"));
        let log = api.model.partition_of_group(&drill.group).and_then(|id| api.model.partitions.get(&id));
        let began_below_minimum = api.model.has_safe_defaults
            && log.is_some_and(|log| log.replicas.len() >= 3 && log.in_sync.len() < 2);
        self.running = Some(Running {
            script,
            future: Box::pin(script.run(drill)),
            mailbox,
            replica_racks: replica_racks(api.model, &inputs),
            inputs,
            term,
            began_at: api.now,
            began_after_faults: api.model.faults_ended,
            began_below_minimum,
            power_losses: api.model.power_losses,
            has_stray_request: false,
        });
        self.resume(api);
    }

    fn end(&mut self, api: &mut ClientContext<'_>, category: &'static str) {
        let Some(Running { script, .. }) = self.running.take() else { return };
        api.log_line(|| format!("{category}: {script:?}"));
        api.coverage.count(category, format!("{script:?}"));
        self.remaining.pop();
        self.ended_drills += 1;
        self.lose_coordinator();
        api.wake_in_about(if self.schedule == Schedule::Untimed { PAUSE_US } else { RETRY_US });
    }

    fn abandon(&mut self, api: &mut ClientContext<'_>) {
        self.end(api, "drill abandoned");
    }

    fn lose_coordinator(&mut self) {
        self.has_coordinator = false;
        self.loaded_in = None;
    }

    /// Tells the script that its action is done, and runs it up to the next one.
    fn resume(&mut self, api: &mut ClientContext<'_>) {
        let group = self.group(api);
        let Some(running) = &mut self.running else { return };
        if matches!(running.script, Script::DisabledFeature) {
            api.model.handovers.may_be_disabled = true;
            api.model.handovers.switched_until = api.now + SWITCH_US;
        }
        let mut mailbox = running.mailbox.borrow_mut();
        mailbox.action = None;
        mailbox.now = api.now;
        mailbox.expiry_lag_ms = api.model.clocks.lag_ms(running.began_at) as u64;
        mailbox.can_writes_fail = !running.began_after_faults || running.began_below_minimum;
        // Runs with the old metadata version begin without the two features.
        mailbox.may_be_disabled = api.model.handovers.may_be_disabled || !api.model.records_directories;
        drop(mailbox);
        match running.future.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Pending => api.wake_in_about(1000),
            Poll::Ready(Ok(())) => self.end(api, "drill passed"),
            Poll::Ready(Err(text)) => {
                api.model.violation(format!("drill {:?} in {group}: {text}", running.script))
            }
        }
    }

    /// Abandons the drill unless it can continue in this term. Returns the drill otherwise.
    fn continue_in(&mut self, api: &mut ClientContext<'_>, term: Term) -> Option<&mut Running> {
        if !self.running.as_ref()?.is_certain(api, term, self.schedule) {
            self.abandon(api);
        }
        let running = self.running.as_mut()?;
        if std::mem::replace(&mut running.term, term) != term {
            api.coverage.count("transition", "drill continues after a restart or a failover");
        }
        Some(running)
    }

    fn perform_action(&mut self, api: &mut ClientContext<'_>, term: Term) {
        let Some(running) = self.continue_in(api, term) else { return };
        let keeps_records = running.keeps_records(api.model);
        let action = running.mailbox.borrow().action.clone();
        match action.expect("a script waits only for its action") {
            Action::Ask(version, request) => {
                api.log_line(|| format!("drill sends version {version} of {request:?}"));
                self.exchange.send(api, version, *request, AwaitedReply::Script(term));
            }
            Action::Post(version, request) => {
                api.send(version, *request);
                self.coordinator.connect_again(api);
                self.exchange.on_closed();
                api.close();
                self.resume(api);
            }
            Action::Park(version, request) => {
                self.parked
                    .replace(Parked { request: Some((term.machine, version, *request)), response: None });
                self.resume(api);
            }
            Action::SleepUntil(at) if at > api.now => api.wake_in(at - api.now),
            Action::KillCoordinator if keeps_records && !self.has_killed && !api.model.faults_ended => {
                self.has_killed = true;
                api.fault_of_machine_in(1, Fault::Kill, term.machine);
                self.resume(api);
            }
            Action::SleepUntil(_) | Action::KillCoordinator => self.resume(api),
            Action::GiveUp => self.abandon(api),
        }
    }

    /// Called if the script's request has no usable answer. It is sent again if the script allows a failover.
    fn on_unknown_outcome(&mut self, api: &mut ClientContext<'_>) {
        self.lose_coordinator();
        api.wake_in_about(RETRY_US);
        if self.running.as_ref().is_some_and(|running| !running.mailbox.borrow().allows_failover) {
            self.abandon(api);
        }
    }

    /// Whether an answer comes from the loaded coordinator of the term in which it was asked for.
    fn is_usable(&self, api: &ClientContext<'_>, response: &Response, asked_in: Term) -> bool {
        !is_transient(first_error(response)) && Term::current(api, &self.group(api)) == Some(asked_in)
    }
}

impl Program for Runner {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.running.is_none() && api.model.producing_ended {
            return;
        }
        if self.schedule == Schedule::AfterFaults {
            if !api.model.faults_ended {
                return api.wake_in(RETRY_US);
            }
            if self.remaining.is_empty() && self.ended_drills > 0 {
                return;
            }
        }
        if self.remaining.is_empty() {
            self.shuffle_scripts(api);
        }
        if self.exchange.begin_connection() {
            self.has_coordinator = self.coordinator.connect(api);
            return api.wake_in(1);
        }
        // If the node has refused or closed the connection, `on_closed` follows.
        if self.exchange.is_waiting() || !api.is_connected {
            return;
        }
        let group = self.group(api);
        match Term::current(api, &group) {
            Some(term) if self.has_coordinator && self.loaded_in != Some(term) => {
                let request = DescribeGroupsRequest { groups: vec![group.into()], ..Default::default() };
                self.exchange.send(api, 5, request, AwaitedReply::Load(term));
            }
            Some(term) if self.has_coordinator && self.running.is_some() => self.perform_action(api, term),
            Some(term) if self.has_coordinator => self.begin(api, term),
            _ if std::mem::take(&mut self.has_coordinator) => api.wake_in_about(RETRY_US),
            _ => Coordinator::search(api, &mut self.exchange, &group, AwaitedReply::Coordinator),
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some(awaited) = self.exchange.answered(api, &reply, NAME) else { return };
        match (awaited, reply.response) {
            (AwaitedReply::Coordinator, Response::FindCoordinator(response)) => {
                self.has_coordinator = self.coordinator.is_connected(api, &mut self.exchange, &response);
                api.wake_in_about(if self.has_coordinator { 1000 } else { RETRY_US / 2 });
            }
            (AwaitedReply::Coordinator, _) => api.model.violation(format!("{NAME} got a wrong response")),
            (AwaitedReply::Load(term), response) if self.is_usable(api, &response, term) => {
                self.loaded_in = Some(term);
                api.wake_in(1);
            }
            (AwaitedReply::Load(_), _) => {
                self.lose_coordinator();
                api.wake_in_about(RETRY_US);
            }
            (AwaitedReply::Script(term), response) if self.is_usable(api, &response, term) => {
                api.log_line(|| format!("drill gets {response:?}"));
                let Some(running) = self.continue_in(api, term) else { return };
                running.mailbox.borrow_mut().response = Some(response);
                self.resume(api);
            }
            (AwaitedReply::Script(_), _) => self.on_unknown_outcome(api),
        }
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.lose_coordinator();
        api.wake_in_about(RETRY_US);
        if let (Some(AwaitedReply::Script(_)), Some(running)) = (self.exchange.on_closed(), &mut self.running)
        {
            running.has_stray_request = true;
            self.on_unknown_outcome(api);
        }
    }

    fn progress(&self, _: &Model) -> Progress {
        // A drill may be abandoned for good reasons until the last one has begun. The members check that groups recover.
        Progress::Good
    }

    fn name(&self) -> &'static str {
        NAME
    }
}
