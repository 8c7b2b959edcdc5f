//! Runs the `scripts` one after another on a topic of its own, and expects exact answers. A drill is given up as soon as
//! a node goes down, one of its three partitions gets another leader, or a request fails for such a reason.

mod answers;
mod refusals;
mod requests;
mod scripts;

use std::collections::VecDeque;

use protocol::Str;
use types::TopicIdPartition;

use self::answers::Outcome;
use self::scripts::{Action, SCRIPTS, Step};
use super::{Line, report};
use crate::clients::Program;
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::model::{Model, partition_of_key};
use crate::world::{MachineIndex, SECOND};

/// A drill that has begun during the faults is given up after this time. Even on the fastest clock, that is less than a
/// long lock and the default session of a member.
const DRILL_US_MAX: u64 = 8 * SECOND;
/// How long a step may be repeated once the cluster has recovered.
const STEP_US_MAX: u64 = 5 * SECOND;

/// `Model::restarts`, and the newest leader epoch and leader of each partition of a drill.
type Leaderships = (u64, [Option<(i32, MachineIndex)>; 3]);

struct Drill {
    name: &'static str,
    steps: VecDeque<Step>,
    group: Str,
    jobs: TopicIdPartition,
    /// The partitions of the group's coordinator and of its share coordinator.
    group_partition: TopicIdPartition,
    state_partition: TopicIdPartition,
    leaderships: Leaderships,
    /// The offset of each job.
    offsets: Vec<i64>,
    /// The next session epoch of each member.
    epochs: [i32; 2],
    /// How often `Action::OpenSession` was sent.
    opened_sessions: usize,
    began_at: u64,
    began_after_faults: bool,
    step_began_at: u64,
    clock_started_at: u64,
}

impl Drill {
    /// `None` until the topics exist.
    fn new(api: &ClientContext<'_>, number: usize) -> Option<Drill> {
        let (name, script) = SCRIPTS[number % SCRIPTS.len()];
        let group = format!("drill-{number}");
        let topic_id = api.model.queues.drill_topic_id?;
        let jobs = TopicIdPartition { topic_id, partition: 0 };
        let mut drill = Drill {
            name,
            steps: scripts::expand(script()),
            jobs,
            group_partition: if api.model.is_cluster { api.model.partition_of_group(&group)? } else { jobs },
            state_partition: partition_of_key(
                api.model.queues.state_topic?,
                &format!("{group}:{topic_id}:0"),
            )?,
            group: group.into(),
            leaderships: Default::default(),
            offsets: Vec::new(),
            epochs: [0; 2],
            opened_sessions: 0,
            began_at: api.now,
            began_after_faults: api.model.faults_ended,
            step_began_at: api.now,
            clock_started_at: api.now,
        };
        drill.leaderships = drill.leaderships_in(api.model);
        Some(drill)
    }

    fn leaderships_in(&self, model: &Model) -> Leaderships {
        let partitions = [self.jobs, self.group_partition, self.state_partition];
        (model.restarts, partitions.map(|id| model.replica_progress.newest(id)))
    }

    /// The partition whose leader gets the request.
    fn target(&self, action: &Action) -> TopicIdPartition {
        match action {
            Action::CoordinatorKnows(_)
            | Action::Reset(_)
            | Action::DeleteOffsets
            | Action::DeleteGroup
            | Action::Join(_)
            | Action::Leave(_)
            | Action::CommitOffset
            | Action::Heartbeat(_) => self.group_partition,
            Action::ReadState { .. }
            | Action::ReadStateTwice { .. }
            | Action::WriteState { .. }
            | Action::WriteStart(_)
            | Action::InitializeState { .. } => self.state_partition,
            _ => self.jobs,
        }
    }

    fn on_reply(&mut self, api: &ClientContext<'_>, reply: &Reply) -> Outcome {
        let step = self.steps[0].clone();
        let leader = api.model.replica_progress.newest(self.target(&step.action)).map(|(_, leader)| leader);
        if self.leaderships != self.leaderships_in(api.model)
            || api.model.is_cluster && leader != api.machine
            || !self.began_after_faults && api.now > self.began_at + DRILL_US_MAX
        {
            return Outcome::Disturbed;
        }
        let is_late =
            self.began_after_faults && api.now > self.step_began_at.max(api.model.settled_at) + STEP_US_MAX;
        // The connection's shard describes a config, but the partition's shard applies it.
        let may_lack_config = matches!(step.action, Action::CoordinatorKnows(_) | Action::LeaderKnows(_))
            && api.machine.is_some_and(|machine| api.model.images.has_lagging_shard(machine));
        match self.judge(&step, &reply.response) {
            Outcome::Done if may_lack_config => Outcome::NotYet,
            Outcome::NotYet if is_late => Outcome::Wrong("it does not happen".to_owned()),
            outcome => outcome,
        }
    }

    /// Runs an action that has no request.
    fn act_alone(&mut self, api: &mut ClientContext<'_>, action: &Action, line: &mut Line) -> Outcome {
        let elapsed_us = api.now - self.clock_started_at;
        match action {
            Action::Elapsed(ms) if elapsed_us < api.model.queues.at_least_us(*ms) => {
                return Outcome::Wrong(format!("only {} ms have passed", elapsed_us / 1000));
            }
            Action::StartClock => self.clock_started_at = api.now,
            Action::Reconnect => {
                line.close(api);
                self.epochs = [0; 2];
            }
            _ => {}
        }
        Outcome::Done
    }
}

pub struct Drills {
    line: Line,
    drill: Option<Drill>,
    /// The number of the next drill.
    number: usize,
}

impl Drills {
    /// A run has time for only some of the scripts after its faults, so the seed chooses the first one.
    pub fn new(random: &mut platform::Random) -> Drills {
        Drills { line: Line::default(), drill: None, number: random.below(SCRIPTS.len() as u64) as usize }
    }

    fn proceed(&mut self, api: &mut ClientContext<'_>, outcome: Outcome) {
        let Some(drill) = &mut self.drill else { return };
        match outcome {
            Outcome::NotYet => return api.wake_in_about(20_000),
            Outcome::Done if drill.steps.len() > 1 => {
                drill.steps.pop_front();
                drill.step_began_at = api.now;
                return api.wake_in_about(1_000);
            }
            Outcome::Done => {
                api.log_line(|| format!("{} has passed: {}", drill.group, drill.name));
                api.coverage.count("drill passed", drill.name);
            }
            Outcome::Disturbed => {
                api.log_line(|| format!("{} is given up at {:?}", drill.group, drill.steps[0]))
            }
            Outcome::Wrong(what) => {
                let Step { action, expected, .. } = &drill.steps[0];
                report(
                    api,
                    Err(format!("drill \"{}\": {action:?} expects {expected}, but {what}", drill.name)),
                );
            }
        }
        self.drill = None;
        self.line.close(api);
        api.wake_in_about(150_000);
    }
}

impl Program for Drills {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.line.is_waiting {
            return self.proceed(api, Outcome::Disturbed);
        }
        if self.drill.is_none() && !api.model.producing_ended {
            self.drill = Drill::new(api, self.number);
            if let Some(drill) = &self.drill {
                self.number += 1;
                api.coverage.count("drill begun", drill.name);
            }
        }
        let Some(drill) = &mut self.drill else { return api.wake_in_about(250_000) };
        let action = drill.steps[0].action.clone();
        match drill.request(&action, api.wall_ms) {
            Some((version, request)) => {
                self.line.open(api, Some(drill.target(&action)));
                api.send(version, request);
            }
            None => {
                let outcome = drill.act_alone(api, &action, &mut self.line);
                self.proceed(api, outcome);
            }
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        self.line.is_waiting = false;
        if let Some(drill) = &mut self.drill {
            let outcome = drill.on_reply(api, &reply);
            self.proceed(api, outcome);
        }
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.line = Line::default();
        self.proceed(api, Outcome::Disturbed);
    }

    /// A step that does not happen is reported as a violation.
    fn progress(&self, _model: &Model) -> Progress {
        Progress::Good
    }

    fn name(&self) -> &'static str {
        "client of the drills"
    }
}
