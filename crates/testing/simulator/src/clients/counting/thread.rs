//! The loop of a stream thread, as in the crate `streams`: follow the group, open and restore tasks, process, write,
//! commit, and save the stores. Each round is a list of requests. A lookup that fails is made again in the next round;
//! a write or a commit is repeated for a while, and then `Commits` chooses the remedy.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

use protocol::{ErrorCode, Response};
use streams_rules::commits::{Commits, Failed, Remedy, is_fencing, is_outdated_generation};
use streams_rules::handover::{Assignment, Change, Ending};
use streams_rules::{Error, TaskId};

use super::instance::{Instance, now_ms};
use super::task::{Phase, Task};
use super::{GROUP_JOB, requests};
use crate::clients::copying::requests::Identity;
use crate::clients::copying::router::{Call, Target};
use crate::clients::stray_batches::committed_fetch;
use crate::clients::{Program, fetch_checks};
use crate::commands::{ClientContext, Reply};
use crate::invariants::counts::{self, CHANGELOG, INPUTS, OUTPUT};
use crate::invariants::liveness::Progress;
use crate::model::Model;

const COMMIT_INTERVAL_MS: i64 = 200;
/// How long a write or a commit is repeated.
const DELIVERY_TIMEOUT_MS: i64 = 1500;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    /// Has `Counts::saved` of the task's inputs when the round began.
    FetchOffsets(TaskId, [i64; INPUTS.len()]),
    ListEnd(TaskId),
    Restore(TaskId, i64),
    Read(TaskId, usize),
    Init,
    Write(TaskId, &'static str),
    CommitOffsets,
    Commit,
}

/// What a thread has in memory.
struct Work {
    life: u32,
    tasks: BTreeMap<TaskId, Task>,
    /// The assignment that waits for a commit.
    coming: Option<Assignment>,
    /// Its producer id is negative until `Init` has succeeded.
    producer: Identity,
    sequences: BTreeMap<(TaskId, &'static str), i32>,
    commits: Commits,
    steps: VecDeque<Step>,
    failing_since_ms: Option<i64>,
    /// The leader epoch in which the node served the partition of the last request when that was sent.
    leadership: Option<i32>,
}

pub struct Thread {
    instance: Rc<RefCell<Instance>>,
    work: Work,
    call: Call,
}

impl Step {
    fn target(self, job: i64) -> Target {
        match self {
            Step::FetchOffsets(..) | Step::CommitOffsets => Target::Group(GROUP_JOB),
            Step::ListEnd(id) | Step::Restore(id, _) => Target::Partition(CHANGELOG, id.partition),
            Step::Read(id, input) => Target::Partition(INPUTS[input], id.partition),
            Step::Write(id, topic) => Target::Partition(topic, id.partition),
            Step::Init | Step::Commit => Target::Transaction(job),
        }
    }

    fn is_lookup(self) -> bool {
        matches!(self, Step::FetchOffsets(..) | Step::ListEnd(_) | Step::Restore(..) | Step::Read(..))
    }
}

fn leadership(api: &ClientContext<'_>, target: Target) -> Option<i32> {
    if api.model.is_cluster { fetch_checks::epoch_of(api, target.partition(api.model)?) } else { Some(0) }
}

fn save(api: &mut ClientContext<'_>, instance: &mut Instance, id: TaskId, task: &Task) {
    for row in task.store.rows.values() {
        api.model.counts.saved.raise((row.input, id.partition), row.offset + 1);
    }
    instance.disk.insert(id, task.store.clone());
}

impl Work {
    fn new(instance: &Instance, now_ms: i64) -> Work {
        Work {
            life: instance.life,
            tasks: BTreeMap::new(),
            coming: None,
            producer: Identity { job: instance.job, producer_id: -1, epoch: -1, raises_epochs: true },
            sequences: BTreeMap::new(),
            commits: Commits::new(now_ms, COMMIT_INTERVAL_MS, 50, 300_000),
            steps: VecDeque::new(),
            failing_since_ms: None,
            leadership: None,
        }
    }

    fn needs_commit(&self) -> bool {
        self.tasks.values().any(|task| task.needs_commit)
    }

    fn plan(&mut self, api: &mut ClientContext<'_>, instance: &mut Instance) {
        self.follow_group(api, instance);
        if instance.must_stop && !self.needs_commit() {
            instance.handover.ending = Some(Ending::Leave);
        }
        if instance.handover.ending.is_some() {
            return;
        }
        if self.producer.producer_id < 0 {
            return self.steps.push_back(Step::Init);
        }
        for (&id, task) in &mut self.tasks {
            if task.phase == Phase::Running {
                task.process(api);
            }
            if !task.unsent.is_empty() {
                self.steps.extend([Step::Write(id, CHANGELOG), Step::Write(id, OUTPUT)]);
            }
        }
        if self.needs_commit()
            && self.commits.is_due(now_ms(api), self.coming.is_some() || instance.must_stop)
        {
            self.steps.extend([Step::CommitOffsets, Step::Commit]);
        }
        self.plan_lookups(api);
    }

    fn plan_lookups(&mut self, api: &ClientContext<'_>) {
        for (&id, task) in &self.tasks {
            let saved = std::array::from_fn(|input| api.model.counts.saved.get((input, id.partition)));
            let empty =
                (0..INPUTS.len()).filter(|input| task.inputs[*input].next == task.inputs[*input].fetched);
            match task.phase {
                Phase::AskingOffsets => self.steps.push_back(Step::FetchOffsets(id, saved)),
                Phase::AskingEnd => self.steps.push_back(Step::ListEnd(id)),
                Phase::Restoring(restoring) => self.steps.push_back(Step::Restore(id, restoring.position)),
                Phase::Running => self.steps.extend(empty.map(|input| Step::Read(id, input))),
            }
        }
    }

    fn follow_group(&mut self, api: &mut ClientContext<'_>, instance: &mut Instance) {
        instance.handover.alive_at_ms = now_ms(api);
        if let Some(error) = instance.handover.failure.take() {
            instance.fail(api, &error);
        }
        match self.coming.is_none().then(|| instance.handover.take_change()).flatten() {
            Some(Change::Assign(assignment)) => self.coming = Some(assignment),
            Some(Change::Lose) => {
                api.coverage.count("streams", "memberships lost");
                self.start_over(instance);
                self.coming = Some(Assignment::default());
            }
            None => {}
        }
        let is_committed = !self.needs_commit();
        let Some(Assignment { active, standby }) = self.coming.take_if(|_| is_committed) else { return };
        api.log_line(|| format!("has the tasks {:?} and the standbys {standby:?}", active.keys()));
        self.tasks
            .retain(|id, task| if task.is_standby { standby.contains(id) } else { active.contains_key(id) });
        for id in active.keys().chain(&standby) {
            let open =
                || Task::open(instance.disk.get(id).cloned().unwrap_or_default(), !active.contains_key(id));
            self.tasks.entry(*id).or_insert_with(open);
        }
        instance.handover.on_applied();
    }

    /// Drops the producer and the running tasks. The next `Init` aborts the transaction.
    fn start_over(&mut self, instance: &Instance) {
        for (id, task) in self.tasks.iter_mut().filter(|(_, task)| task.phase == Phase::Running) {
            *task = Task::open(instance.disk.get(id).cloned().unwrap_or_default(), false);
        }
        self.begin_epoch(-1, -1);
        self.steps.clear();
    }

    fn begin_epoch(&mut self, producer_id: i64, epoch: i16) {
        self.producer = Identity { producer_id, epoch, ..self.producer };
        self.sequences.clear();
    }

    fn send(&mut self, api: &mut ClientContext<'_>, instance: &mut Instance, step: Step) {
        let bytes_max = if api.model.faults_ended || api.random.one_in(2) { 1 << 20 } else { 300 };
        match step {
            Step::FetchOffsets(id, _) => requests::fetch_offsets(api, id.partition),
            Step::ListEnd(id) => requests::list_end(api, id.partition),
            Step::Restore(id, offset) => {
                api.send(12, committed_fetch(CHANGELOG, id.partition, offset, bytes_max));
            }
            Step::Read(id, input) => {
                api.send(
                    12,
                    committed_fetch(
                        INPUTS[input],
                        id.partition,
                        self.tasks[&id].inputs[input].fetched,
                        bytes_max,
                    ),
                );
            }
            Step::Init => self.producer.init(api),
            Step::Write(id, topic) => {
                let sequence = self.sequences.get(&(id, topic)).copied().unwrap_or(0);
                requests::write(api, self.producer, (topic, id.partition), &self.tasks[&id].unsent, sequence);
            }
            Step::CommitOffsets => {
                let member = instance.handover.identity.as_ref().expect("the caller has checked");
                let tasks = self.tasks.iter().filter(|(_, task)| task.needs_commit);
                let tasks = Vec::from_iter(tasks.map(|(id, task)| (id.partition, task)));
                requests::commit_offsets(api, self.producer, member, &tasks);
            }
            Step::Commit => self.producer.end(api, true),
        }
    }

    /// As in Kafka, a node that does not know of its successor answers lookups from stale state. The simulated client
    /// ignores such an answer, which a real one cannot recognize.
    fn on_looked_up(
        &mut self,
        api: &mut ClientContext<'_>,
        instance: &mut Instance,
        step: Step,
        response: &Response,
    ) {
        let is_current =
            self.leadership.is_some() && self.leadership == leadership(api, step.target(instance.job));
        let (Step::FetchOffsets(id, _) | Step::ListEnd(id) | Step::Restore(id, _) | Step::Read(id, _)) = step
        else {
            return;
        };
        let Some(task) = self.tasks.get_mut(&id) else { return };
        match (step, response) {
            (Step::FetchOffsets(_, saved), Response::OffsetFetch(response)) if is_current => {
                let found =
                    |name| response.topics.iter().find(|topic| topic.name == name).expect("it was asked for");
                // UNSTABLE_OFFSET_COMMIT is an error of a partition. The next round asks again.
                if INPUTS.iter().any(|name| found(*name).partitions[0].error_code != 0) {
                    api.coverage.count("streams", "offsets not stable yet");
                    return;
                }
                let offsets = INPUTS.map(|name| found(name).partitions[0].committed_offset.max(0));
                (0..INPUTS.len()).for_each(|input| {
                    counts::check_offset(api.model, (input, id.partition), offsets[input], saved[input])
                });
                task.on_offsets(offsets);
            }
            (_, Response::ListOffsets(response)) if is_current => {
                task.on_end(api, response.topics[0].partitions[0].offset)
            }
            (Step::Restore(..), Response::Fetch(response)) => {
                task.on_changelog(api, &response.responses[0].partitions[0]);
                save(api, instance, id, task);
            }
            (Step::Read(_, input), Response::Fetch(response)) => {
                task.on_input(input, &response.responses[0].partitions[0])
            }
            _ => {}
        }
    }

    fn on_success(&mut self, api: &mut ClientContext<'_>, instance: &mut Instance, response: &Response) {
        self.failing_since_ms = None;
        match (self.steps.pop_front().expect("a step was sent"), response) {
            (_, Response::InitProducerId(response)) => {
                self.begin_epoch(response.producer_id, response.producer_epoch)
            }
            (Step::Write(id, topic), Response::Produce(response)) => {
                let task = self.tasks.get_mut(&id).expect("tasks change only between rounds");
                *self.sequences.entry((id, topic)).or_default() += task.unsent.len() as i32;
                let base_offset = response.responses[0].partition_responses[0].base_offset;
                if topic == OUTPUT {
                    task.unsent.clear();
                } else if base_offset >= 0 {
                    task.store.next_offset = Some(base_offset + task.unsent.len() as i64);
                }
            }
            (_, Response::EndTxn(response)) => {
                api.coverage.count("streams", "commits");
                self.begin_epoch(response.producer_id, response.producer_epoch);
                self.commits.on_committed(now_ms(api));
                for (id, task) in self.tasks.iter_mut().filter(|(_, task)| task.needs_commit) {
                    task.needs_commit = false;
                    save(api, instance, *id, task);
                }
            }
            (step, _) => self.on_looked_up(api, instance, step, response),
        }
    }

    fn on_error(&mut self, api: &mut ClientContext<'_>, instance: &mut Instance, error: Error) {
        let (step, now) = (self.steps[0], now_ms(api));
        api.log_line(|| format!("{step:?} of instance {}: {error:?}", instance.job));
        if step.is_lookup() {
            self.steps.pop_front();
            return;
        }
        instance.handover.wants_heartbeat |= error.code().is_some_and(is_fencing);
        let may_pass = error.is_retriable() || error.code().is_some_and(is_outdated_generation);
        if may_pass && now - *self.failing_since_ms.get_or_insert(now) < DELIVERY_TIMEOUT_MS {
            return;
        }
        self.failing_since_ms = None;
        match self.commits.on_failure(now, Failed::Write, &error) {
            Remedy::StartOver => self.start_over(instance),
            Remedy::CommitLater => self.steps.clear(),
            Remedy::Fail => {
                self.start_over(instance);
                instance.fail(api, &error);
            }
        }
        api.coverage.count("streams", "failed commits");
    }
}

impl Thread {
    pub fn new(instance: Rc<RefCell<Instance>>) -> Thread {
        let work = Work::new(&instance.borrow(), 0);
        Thread { instance, work, call: Call::default() }
    }

    fn on_lost_answer(&mut self, api: &mut ClientContext<'_>) {
        let instance = &mut *self.instance.borrow_mut();
        if self.work.life == instance.life {
            self.work.on_error(api, instance, Error::Unanswered(String::new()));
        }
    }
}

impl Program for Thread {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.call.give_up(api) {
            self.on_lost_answer(api);
        }
        api.wake_in_about(30_000);
        let (instance, work) = (&mut *self.instance.borrow_mut(), &mut self.work);
        instance.maybe_fail(api);
        if work.life != instance.life {
            *work = Work::new(instance, now_ms(api));
        }
        if !api.model.exactly_once.is_ready || api.now < instance.frozen_until.max(instance.stuck_until) {
            return;
        }
        if work.steps.is_empty() {
            work.plan(api, instance);
        }
        let Some(&step) = work.steps.front() else { return };
        // A member that is not in the group must not commit: the coordinator of an empty group would accept that.
        if step == Step::CommitOffsets && instance.handover.identity.is_none() {
            return work.on_error(api, instance, Error::Broker(ErrorCode::UnknownMemberId, None));
        }
        self.call.begin(api, step.target(instance.job));
        work.leadership = leadership(api, step.target(instance.job));
        work.send(api, instance, step);
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let (error, instance) = (self.call.on_reply(api, &reply), &mut *self.instance.borrow_mut());
        // The process can die between a commit and the saving of its stores.
        instance.maybe_fail(api);
        match error {
            _ if self.work.life != instance.life => {}
            ErrorCode::None | ErrorCode::DuplicateSequenceNumber | ErrorCode::UnstableOffsetCommit => {
                self.work.on_success(api, instance, &reply.response)
            }
            _ => self.work.on_error(api, instance, Error::Broker(error, None)),
        }
        api.wake_in_about(if error.is_error() || self.work.steps.is_empty() { 30_000 } else { 100 });
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        if self.call.on_closed() {
            self.on_lost_answer(api);
        }
        api.wake_in_about(10_000);
    }

    /// The reader of the output checks that the application makes progress.
    fn progress(&self, _: &Model) -> Progress {
        Progress::Good
    }

    fn name(&self) -> &'static str {
        "thread of the Streams application"
    }
}
