//! Writes to the compacted topic in transactions, and aborts half of them. Each transaction begins
//! with InitProducerId, which aborts the previous one if it is still open. `invariants/compacted_transactions` has the
//! promises. The client works only in runs whose transaction coordinators lose nothing.
//!
//! Right after the faults, it leaves one transaction with an old record open until the leader must have warned of it.

use protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use protocol::messages::{AddPartitionsToTxnRequest, EndTxnRequest, InitProducerIdRequest, ProduceRequest};
use protocol::{Request, Response};
use records::{BatchBuilder, BatchOptions};
use types::{ProducerEpoch, ProducerId};

use super::Program;
use super::exchange::Exchange;
use super::keyed_producer::produce;
use super::keyed_retries::EXPIRED_MS;
use crate::commands::{ClientContext, Reply};
use crate::invariants::compaction::TOPIC;
use crate::invariants::hanging_warnings::{self, TWO_CHECKS_US};
use crate::invariants::liveness::Progress;
use crate::log_contents::{MARKER_KEYS, encode_key};
use crate::model::{Model, partition_of_key};
use crate::world::{MachineIndex, SECOND};

const NAME: &str = "the transactional keyed producer";
const TRANSACTIONAL_ID: &str = "key-writer";
const FIRST_KEY: u8 = MARKER_KEYS[0].0;
const KEYS: u64 = 6;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Step {
    #[default]
    Init,
    AddPartition,
    Produce,
    End {
        offset: i64,
        commits: bool,
    },
    Done,
}

/// The idle transaction begins at least this long before the faults have settled. A later one would keep the cleaner
/// from finishing before the end of the run.
const IDLE_LEAD_US: u64 = 3 * SECOND;

/// The transaction that stays open, from the acknowledgement of its record on.
#[derive(Clone, Copy)]
struct Idle {
    sent_at: u64,
    leader: MachineIndex,
    leadership: Leadership,
}

/// `Model::restarts`, and the newest leader epoch and leader of the compacted topic.
type Leadership = (u64, Option<(i32, MachineIndex)>);

fn leadership(model: &Model) -> Leadership {
    (model.restarts, model.compaction.partition.and_then(|id| model.replica_progress.newest(id)))
}

#[derive(Default)]
pub struct KeyedTransactions {
    exchange: Exchange<()>,
    step: Step,
    /// The number of the transaction, and the key that it writes.
    number: u32,
    key: u8,
    producer_id: i64,
    producer_epoch: i16,
    /// Whether the present transaction is meant to stay open.
    stays_open: bool,
    /// The leadership when the record was sent.
    leadership: Leadership,
    idle: Option<Idle>,
}

impl KeyedTransactions {
    fn produce(&self, api: &mut ClientContext<'_>) -> ProduceRequest {
        let mut batch = BatchBuilder::new(BatchOptions {
            producer_id: ProducerId(self.producer_id),
            producer_epoch: ProducerEpoch(self.producer_epoch),
            base_sequence: 0,
            transactional: true,
            ..Default::default()
        });
        // However old its records are, a producer must not expire while its transaction is open.
        let timestamp_ms = api.wall_ms - if self.stays_open || api.random.one_in(3) { EXPIRED_MS } else { 0 };
        batch
            .append(timestamp_ms, Some(&encode_key(self.key)), Some(&self.number.to_be_bytes()), &[])
            .expect("a small record");
        let request = produce(api, batch.build().expect("a batch with a record"));
        ProduceRequest { transactional_id: Some(TRANSACTIONAL_ID.into()), ..request }
    }

    /// The request of the current step, with its version.
    fn request(&self, api: &mut ClientContext<'_>) -> (i16, Request) {
        match self.step {
            Step::Init | Step::Done => {
                let request = InitProducerIdRequest {
                    transactional_id: Some(TRANSACTIONAL_ID.into()),
                    transaction_timeout_ms: if self.stays_open { 6000 } else { 2500 },
                    ..Default::default()
                };
                (2, request.into())
            }
            Step::AddPartition => {
                let request = AddPartitionsToTxnRequest {
                    v3_and_below_transactional_id: TRANSACTIONAL_ID.into(),
                    v3_and_below_producer_id: self.producer_id,
                    v3_and_below_producer_epoch: self.producer_epoch,
                    v3_and_below_topics: vec![AddPartitionsToTxnTopic {
                        name: TOPIC.into(),
                        partitions: vec![0],
                    }],
                    ..Default::default()
                };
                (3, request.into())
            }
            Step::Produce => (11, self.produce(api).into()),
            Step::End { commits, .. } => {
                api.model.compaction.transactions.asked_to_commit.extend(commits.then_some(self.number));
                let request = EndTxnRequest {
                    transactional_id: TRANSACTIONAL_ID.into(),
                    producer_id: self.producer_id,
                    producer_epoch: self.producer_epoch,
                    committed: commits,
                };
                (4, request.into())
            }
        }
    }

    /// Called when the idle transaction has committed, which shows that nothing has ended it earlier.
    fn check_warning(&self, api: &mut ClientContext<'_>, offset: i64) {
        let Some(Idle { sent_at, leader, leadership: before }) = self.idle else { return };
        let is_leader = !api.model.is_cluster || before.1.is_some_and(|(_, newest)| newest == leader);
        if is_leader && before == leadership(api.model) && api.model.fault_periods.is_healthy(leader, sent_at)
        {
            api.coverage.count("transition", "warning of a hanging transaction checked");
            hanging_warnings::check(api.model, leader, TOPIC, offset);
        }
    }

    fn next_step(&mut self, api: &mut ClientContext<'_>, reply: &Reply) -> Step {
        match (&reply.response, self.step) {
            (response, _) if actor::response_error::first_error(response).is_error() => Step::Init,
            (Response::InitProducerId(_), _) if api.model.producing_ended => Step::Done,
            (Response::InitProducerId(response), _) => {
                self.number += 1;
                self.key = FIRST_KEY + api.random.below(KEYS) as u8;
                self.producer_id = response.producer_id;
                self.producer_epoch = response.producer_epoch;
                Step::AddPartition
            }
            (Response::AddPartitionsToTxn(_), _) => Step::Produce,
            (Response::Produce(response), _) => {
                let offset = response.responses[0].partition_responses[0].base_offset;
                if self.stays_open {
                    self.idle = api.machine.map(|leader| Idle {
                        sent_at: reply.sent_at,
                        leader,
                        leadership: self.leadership,
                    });
                }
                let commits = match api.model.compaction.transactions.forced_result {
                    _ if self.stays_open => true,
                    Some((commits, until)) if api.now < until => commits,
                    _ => api.random.one_in(2),
                };
                Step::End { offset, commits }
            }
            (_, Step::End { offset, commits: true }) => {
                api.coverage.count("cleaner", "transaction committed");
                api.model.compaction.transactions.committed.insert(self.key, offset);
                if self.stays_open {
                    self.check_warning(api, offset);
                }
                Step::Init
            }
            _ => Step::Init,
        }
    }
}

impl Program for KeyedTransactions {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        let transactions = &api.model.exactly_once;
        if !transactions.is_used || self.step == Step::Done {
            return;
        }
        let is_ready = transactions.is_ready && transactions.is_checked;
        let coordinator =
            transactions.state_topic.and_then(|topic| partition_of_key(topic, TRANSACTIONAL_ID));
        let Some(id) = api.model.compaction.partition.filter(|_| is_ready) else {
            return api.wake_in_about(200_000);
        };
        // Each request has a new connection, because the coordinator and the leader may be different nodes.
        if !self.exchange.begin_connection() {
            api.close();
        }
        if self.exchange.is_waiting() {
            self.step = Step::Init;
        }
        api.connect_to_leader(if self.step == Step::Produce { Some(id) } else { coordinator }.as_slice());
        api.model.compaction.transactions.open_commits = None;
        if self.step == Step::Init && api.model.faults_ended {
            self.stays_open = self.idle.is_none() && api.now + IDLE_LEAD_US < api.model.settled_at;
        }
        self.leadership = leadership(api.model);
        let (version, request) = self.request(api);
        self.exchange.send(api, version, request, ());
        api.wake_in(2 * SECOND);
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        self.exchange.answered(api, &reply, NAME);
        self.step = self.next_step(api, &reply);
        api.model.compaction.transactions.open_commits = match self.step {
            Step::End { commits, .. } => Some(commits),
            _ => None,
        };
        // A transaction stays open for a while, so that faults and passes of the cleaner happen meanwhile.
        let delay = match self.step {
            Step::End { .. } if self.stays_open => return api.wake_in(TWO_CHECKS_US),
            Step::End { .. } => [60_000, 60_000, 400_000][api.random.below(3) as usize],
            Step::Init => 30_000,
            _ => 1000,
        };
        api.wake_in_about(delay);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        if self.exchange.on_closed().is_some() {
            self.step = Step::Init;
        }
        // The client wakes early now, so the leader may not have checked twice.
        self.stays_open = false;
        api.wake_in_about(60_000);
    }

    fn progress(&self, _: &Model) -> Progress {
        match self.number == 0 || self.step == Step::Done {
            true => Progress::Good,
            false => Progress::Stuck(format!("its last transaction does not end: {:?}", self.step)),
        }
    }

    fn name(&self) -> &'static str {
        "transactional keyed producer"
    }
}
