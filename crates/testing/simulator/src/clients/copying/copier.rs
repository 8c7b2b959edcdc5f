//! A transactional producer that copies its job's sequence of numbers to the output topic. It aborts some transactions,
//! sleeps in others until they time out, and restarts when it is fenced. At each start it randomly chooses between the
//! protocols of `transaction.version` 1 and 2. The copier of `MEMBER_JOB` commits its offsets as a member of its group.

use std::collections::VecDeque;
use std::ops::Range;

use actor::response_error::first_error;
use protocol::{ErrorCode, Response};

use super::requests::{Identity, Member, OFFSETS_TOPIC, OffsetQuestion};
use super::router::{REQUEST_TIMEOUT, Router, Target};
use crate::clients::Program;
use crate::commands::{ClientContext, Command, Reply};
use crate::faults::Fault;
use crate::invariants::exactly_once::{self, CopiedNumber, PARTITIONS, TOPIC};
use crate::invariants::liveness::Progress;
use crate::model::Model;
use crate::world::SECOND;

/// This job has one copier, which joins a classic group at each start and names that member in its commits (KIP-447).
const MEMBER_JOB: i64 = 1;
const INSTANCE_ID: &str = "copier";
/// The member sends no heartbeats, so its session is longer than a run.
const SESSION_MS: i32 = 600_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Init,
    Join,
    Sync,
    FetchOffset,
    AddPartition(i64),
    /// Sends all batches of the transaction for this partition, without waiting for answers in between.
    Produce(i64),
    /// Sends batches to a partition that was not added to the transaction. The leader must refuse them.
    ProduceUnadded(i64),
    AddOffsets,
    CommitOffset,
    Commit,
    Abort,
}

pub struct Copier {
    identity: Identity,
    member: Member,
    router: Router,
    dies_at: Option<u64>,
    /// The remaining steps. The step at the front is retried until it succeeds.
    steps: VecDeque<Step>,
    /// The number of requests of the current step that are still unanswered. The next field holds the first error in
    /// the responses so far.
    unanswered: usize,
    error: ErrorCode,
    offset_question: OffsetQuestion,
    transaction: i64,
    /// The range of input numbers that the current transaction copies to the output topic.
    numbers: Range<i64>,
    /// The next producer sequence number for each output partition.
    sequences: [i32; PARTITIONS as usize],
}

fn first_steps(job: i64) -> VecDeque<Step> {
    match job {
        MEMBER_JOB => [Step::Init, Step::Join, Step::Sync, Step::FetchOffset].into(),
        _ => [Step::Init, Step::FetchOffset].into(),
    }
}

impl Copier {
    pub fn new(job: i64, dies_at: Option<u64>) -> Copier {
        Copier {
            identity: Identity { job, producer_id: -1, epoch: -1, raises_epochs: true },
            router: Router::default(),
            dies_at,
            member: Member::NONE,
            steps: first_steps(job),
            unanswered: 0,
            error: ErrorCode::None,
            offset_question: OffsetQuestion::default(),
            transaction: 0,
            numbers: 0..0,
            sequences: Default::default(),
        }
    }

    fn numbers_of(&self, partition: i64) -> impl Iterator<Item = i64> + use<> {
        self.numbers.clone().filter(move |number| number % PARTITIONS == partition)
    }

    fn plan_transaction(&mut self, api: &mut ClientContext<'_>) {
        api.model.exactly_once.last_transaction += 1;
        self.transaction = api.model.exactly_once.last_transaction;
        self.numbers.end = self.numbers.start + 1 + api.random.below(7) as i64;
        let adds = !self.identity.raises_epochs;
        // Produce to a partition that was not added only in the first transaction of a producer epoch. In a later
        // transaction, a deposed coordinator with stale state could wrongly confirm that the partition was added.
        if adds
            && self.sequences.iter().all(|next| *next == 0)
            && !api.model.faults_ended
            && api.random.one_in(4)
        {
            return self.steps.push_back(Step::ProduceUnadded(self.numbers.start % PARTITIONS));
        }
        for partition in self.numbers.clone().take(PARTITIONS as usize).map(|number| number % PARTITIONS) {
            self.steps.extend(adds.then_some(Step::AddPartition(partition)));
            self.steps.push_back(Step::Produce(partition));
        }
        self.steps.extend(adds.then_some(Step::AddOffsets));
        self.steps
            .extend([Step::CommitOffset, if api.random.one_in(4) { Step::Abort } else { Step::Commit }]);
    }

    fn target(&self) -> Target {
        match self.steps[0] {
            Step::Produce(partition) | Step::ProduceUnadded(partition) => Target::Leader(partition),
            Step::Join | Step::Sync | Step::FetchOffset | Step::CommitOffset => {
                Target::Group(self.identity.job)
            }
            _ => Target::Transaction(self.identity.job),
        }
    }

    fn send(&mut self, api: &mut ClientContext<'_>) {
        let (identity, transaction) = (self.identity, self.transaction);
        self.router.connect(api, self.target());
        (self.unanswered, self.error) = (1, ErrorCode::None);
        match self.steps[0] {
            Step::Init => identity.init(api),
            Step::Join => identity.join(api, INSTANCE_ID, SESSION_MS),
            Step::Sync => identity.sync(api, &self.member),
            Step::FetchOffset => self.offset_question = OffsetQuestion::send(api, identity.job),
            Step::AddPartition(partition) => identity.add_partition(api, partition),
            Step::Produce(partition) | Step::ProduceUnadded(partition) => {
                self.unanswered = self.numbers_of(partition).count();
                for (number, sequence) in self.numbers_of(partition).zip(self.sequences[partition as usize]..)
                {
                    identity.produce(api, CopiedNumber { job: identity.job, number, transaction }, sequence);
                }
            }
            Step::AddOffsets => identity.add_offsets(api),
            Step::CommitOffset => identity.commit_offset(api, self.numbers.end, self.member.clone()),
            Step::Commit => {
                api.model.exactly_once.asked_to_commit.insert(transaction);
                api.model.exactly_once.asked_offsets.insert((identity.job, self.numbers.end));
                identity.end(api, true);
            }
            Step::Abort => identity.end(api, false),
        }
        api.wake_in(REQUEST_TIMEOUT);
    }

    fn on_success(&mut self, api: &mut ClientContext<'_>, response: &Response) {
        match (self.steps[0], response) {
            (_, Response::InitProducerId(response)) => {
                self.begin_epoch(response.producer_id, response.producer_epoch);
                self.identity.raises_epochs = !api.random.one_in(3);
            }
            (_, Response::JoinGroup(response)) => {
                self.member = Member {
                    id: response.member_id.clone(),
                    instance_id: Some(INSTANCE_ID.into()),
                    generation: response.generation_id,
                };
            }
            (_, Response::OffsetFetch(response)) => match self.offset_question.check(api, response) {
                Some(offset) => self.numbers.start = offset,
                None => return self.retry(api),
            },
            (Step::Produce(partition), _) => {
                self.sequences[partition as usize] += self.numbers_of(partition).count() as i32;
            }
            (Step::ProduceUnadded(_), _) => {
                exactly_once::violation(
                    api.model,
                    "a batch was appended outside of its transaction".to_owned(),
                );
                return self.restart(api);
            }
            (step, Response::EndTxn(response)) => {
                if self.identity.raises_epochs {
                    self.begin_epoch(response.producer_id, response.producer_epoch);
                }
                self.on_ended(api, step == Step::Commit);
            }
            _ => {}
        }
        let meets_late_marker = self.deliver_late_marker(api);
        self.steps.pop_front();
        let oversleeps = !api.model.faults_ended && api.random.one_in(300);
        let rests = self.steps.is_empty() && !api.random.one_in(3);
        api.wake_in_about(if oversleeps {
            2 * SECOND
        } else if rests || meets_late_marker {
            200_000
        } else {
            100
        });
    }

    /// After a write, lets a marker of an earlier transaction arrive in the same partition, if one was held back.
    fn deliver_late_marker(&mut self, api: &mut ClientContext<'_>) -> bool {
        let (topic, partition) = match self.steps[0] {
            Step::Produce(partition) => (TOPIC, Some(partition as i32)),
            Step::CommitOffset => (OFFSETS_TOPIC, None),
            _ => return false,
        };
        let Identity { producer_id, epoch, .. } = self.identity;
        let Some(marker_commits) = api.model.late_markers.due(producer_id, epoch, topic, partition) else {
            return false;
        };
        api.commands.push(Command::DeliverLateMarker(producer_id));
        // The marker's effect is visible only if this transaction has the other result, and for the offset only until
        // the next commit.
        self.steps.retain(|step| !matches!(step, Step::Commit | Step::Abort | Step::FetchOffset));
        self.steps.extend([if marker_commits { Step::Abort } else { Step::Commit }, Step::FetchOffset]);
        true
    }

    fn begin_epoch(&mut self, producer_id: i64, epoch: i16) {
        self.identity = Identity { producer_id, epoch, ..self.identity };
        self.sequences = Default::default();
    }

    fn on_ended(&mut self, api: &mut ClientContext<'_>, is_committed: bool) {
        api.coverage
            .count("transition", if is_committed { "transaction committed" } else { "transaction aborted" });
        if is_committed {
            self.numbers.start = self.numbers.end;
            api.model.exactly_once.on_committed(self.identity.job, self.numbers.end);
            api.model.exactly_once.recovered_jobs.extend(api.model.faults_ended.then_some(self.identity.job));
        }
        // Sometimes fetch the offset right away, while the transaction markers are still being written.
        if api.random.one_in(4) {
            self.steps.push_back(Step::FetchOffset);
        }
        if (3 * SECOND..5 * SECOND).contains(&api.now) && api.random.one_in(20) {
            api.fault_in(1, Fault::Kill);
        }
    }

    fn on_error(&mut self, api: &mut ClientContext<'_>) {
        match (self.steps[0], self.error) {
            (
                _,
                ErrorCode::ProducerFenced
                | ErrorCode::InvalidProducerEpoch
                | ErrorCode::InvalidProducerIdMapping,
            ) => {
                api.coverage.count("transition", "transactional producer fenced");
                self.begin_epoch(-1, -1);
                self.restart(api);
            }
            // Two failures are expected: a Produce to a partition not added to the transaction, and INVALID_TXN_STATE
            // when ending a timed-out transaction. Start over with a new producer epoch.
            (Step::ProduceUnadded(_), _) | (Step::Commit | Step::Abort, ErrorCode::InvalidTxnState) => {
                self.restart(api)
            }
            // These errors are legitimate in a cluster, because a deposed coordinator does not know about partitions
            // that were added after it was replaced.
            (_, ErrorCode::InvalidTxnState | ErrorCode::TransactionAbortable) if api.model.is_cluster => {
                self.restart(api)
            }
            // After a restart, a log remembers only the last batch of each producer, so it does not recognize retries
            // of earlier batches.
            (_, ErrorCode::OutOfOrderSequenceNumber) if api.model.restarts > 0 => self.restart(api),
            // A late copy of an earlier JoinGroup can replace the member, and a failed write can undo its join. If the
            // group refused every member, the job would make no progress.
            (
                Step::CommitOffset,
                ErrorCode::FencedInstanceId
                | ErrorCode::UnknownMemberId
                | ErrorCode::IllegalGeneration
                | ErrorCode::RebalanceInProgress,
            ) if self.identity.job == MEMBER_JOB => self.restart(api),
            (_, error) if error.is_retriable() => self.retry(api),
            (Step::Join | Step::Sync, _) => self.restart(api),
            (step, error) => {
                exactly_once::violation(
                    api.model,
                    format!("{step:?} of {:?} failed: {error}", self.identity),
                );
                self.restart(api);
            }
        }
    }

    /// Handles a lost response. With `transaction.version` 1, the delayed request could become part of the next
    /// transaction (KIP-890). The copier prevents that by restarting with a new epoch.
    fn on_lost_answer(&mut self, api: &mut ClientContext<'_>) {
        self.unanswered = 0;
        self.retry(api);
        if !self.identity.raises_epochs && !matches!(self.steps[0], Step::Produce(_) | Step::Init) {
            self.restart(api);
        }
    }

    fn retry(&mut self, api: &mut ClientContext<'_>) {
        self.router.forget(self.target());
        api.wake_in_about(30_000);
    }

    /// Starts over: requests a new producer epoch, which aborts any open transaction, and resumes copying from the
    /// committed offset.
    fn restart(&mut self, api: &mut ClientContext<'_>) {
        self.router.forget(self.target());
        self.steps = first_steps(self.identity.job);
        api.wake_in_about(if self.identity.producer_id < 0 { 400_000 } else { 10_000 });
    }
}

impl Program for Copier {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if !api.model.exactly_once.is_ready {
            return api.wake_in_about(100_000);
        }
        if self.unanswered > 0 {
            self.router.close(api);
            return self.on_lost_answer(api);
        }
        let is_dead =
            self.steps.front() == Some(&Step::Commit) && self.dies_at.is_some_and(|at| at < api.now);
        // A job keeps running until its first commit after the faults have ended, because a node may have come back
        // only shortly before the producers are told to stop.
        let has_recovered = api.model.exactly_once.recovered_jobs.contains(&self.identity.job);
        if is_dead || api.model.producing_ended && (has_recovered || self.dies_at.is_some()) {
            return self.router.close(api);
        }
        if self.steps.is_empty() {
            self.plan_transaction(api);
        }
        self.send(api);
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let error = first_error(&reply.response);
        api.count_error(reply.response.api_key(), error.code());
        api.log_line(|| {
            format!("{:?} of transaction {} {:?}: {error}", self.steps[0], self.transaction, self.identity)
        });
        // `on_success` checks an unstable offset, and asks again.
        let is_success =
            matches!(error, ErrorCode::DuplicateSequenceNumber | ErrorCode::UnstableOffsetCommit);
        if !self.error.is_error() && !is_success {
            self.error = error;
        }
        self.unanswered -= 1;
        match self.unanswered {
            0 if self.error.is_error() => self.on_error(api),
            0 => self.on_success(api, &reply.response),
            _ => {}
        }
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.router.on_closed();
        if self.unanswered > 0 {
            self.on_lost_answer(api);
        }
    }

    fn progress(&self, model: &Model) -> Progress {
        let job = self.identity.job;
        match model.exactly_once.is_checked
            && self.dies_at.is_none()
            && !model.exactly_once.recovered_jobs.contains(&job)
        {
            true => {
                Progress::Stuck(format!("job {job} has no commit since the faults ended: {:?}", self.steps))
            }
            false => Progress::Good,
        }
    }

    fn name(&self) -> &'static str {
        "copier"
    }
}
