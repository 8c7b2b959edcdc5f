//! Adds jobs in transactions, and aborts a third of them. The value of such a job is the negative number of its
//! transaction. Each transaction begins with InitProducerId, which aborts the previous one if it is still open.

use protocol::Response;
use protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::*;
use records::{BatchBuilder, BatchOptions};
use types::{ProducerEpoch, ProducerId};

use super::{Line, jobs_partition};
use crate::clients::Program;
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::invariants::queues::{PARTITIONS, TOPIC};
use crate::model::{Model, partition_of_key};

const ID: &str = "job-writer";
const JOBS: i64 = 3;

#[derive(Clone, Copy, Debug, Default, PartialEq)]
enum Step {
    #[default]
    Init,
    AddPartition,
    Produce,
    /// With the offset of the first job.
    End(i64),
    Done,
}

#[derive(Default)]
pub struct Transactions {
    line: Line,
    step: Step,
    number: i64,
    producer: (i64, i16),
}

impl Transactions {
    fn partition(&self) -> i32 {
        self.number as i32 % PARTITIONS
    }

    fn commits(&self) -> bool {
        self.number % 3 != 0
    }

    fn produce(&self, api: &mut ClientContext<'_>) {
        let mut batch = BatchBuilder::new(BatchOptions {
            producer_id: ProducerId(self.producer.0),
            producer_epoch: ProducerEpoch(self.producer.1),
            base_sequence: 0,
            transactional: true,
            ..Default::default()
        });
        for _ in 0..JOBS {
            batch
                .append(api.wall_ms, None, Some(&(-self.number).to_be_bytes()), &[])
                .expect("a small record");
        }
        let partition_data =
            vec![PartitionProduceData { index: self.partition(), records: batch.build().ok() }];
        let topic_data = vec![TopicProduceData { name: TOPIC.into(), partition_data, ..Default::default() }];
        api.send(
            11,
            ProduceRequest { transactional_id: Some(ID.into()), acks: -1, timeout_ms: 800, topic_data },
        );
    }

    fn send(&self, api: &mut ClientContext<'_>) {
        let (producer_id, producer_epoch) = self.producer;
        match self.step {
            Step::Init | Step::Done => {
                let transactional_id = Some(ID.into());
                api.send(
                    2,
                    InitProducerIdRequest {
                        transactional_id,
                        transaction_timeout_ms: 1500,
                        ..Default::default()
                    },
                );
            }
            Step::AddPartition => {
                let topic =
                    AddPartitionsToTxnTopic { name: TOPIC.into(), partitions: vec![self.partition()] };
                let request = AddPartitionsToTxnRequest {
                    v3_and_below_transactional_id: ID.into(),
                    v3_and_below_producer_id: producer_id,
                    v3_and_below_producer_epoch: producer_epoch,
                    v3_and_below_topics: vec![topic],
                    ..Default::default()
                };
                api.send(3, request);
            }
            Step::Produce => self.produce(api),
            Step::End(_) => {
                let committed = self.commits();
                api.model.queues.asked_to_commit.extend(committed.then_some(self.number));
                api.send(
                    4,
                    EndTxnRequest { transactional_id: ID.into(), producer_id, producer_epoch, committed },
                );
            }
        }
    }
}

impl Program for Transactions {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        let (state_topic, jobs) = (api.model.exactly_once.state_topic, jobs_partition(api, self.partition()));
        let (Some(state_topic), Some(_)) = (state_topic, jobs) else { return api.wake_in_about(50_000) };
        if self.line.is_waiting {
            self.step = Step::Init;
        }
        if self.step != Step::Done {
            self.line
                .open(api, if self.step == Step::Produce { jobs } else { partition_of_key(state_topic, ID) });
            self.send(api);
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        self.line.is_waiting = false;
        self.step = match (&reply.response, self.step) {
            (response, _) if actor::response_error::first_error(response).is_error() => Step::Init,
            (Response::InitProducerId(_), _) if api.model.faults_ended => Step::Done,
            (Response::InitProducerId(response), _) => {
                (self.number, self.producer) =
                    (self.number + 1, (response.producer_id, response.producer_epoch));
                Step::AddPartition
            }
            (Response::AddPartitionsToTxn(_), _) => Step::Produce,
            (Response::Produce(response), _) => {
                Step::End(response.responses[0].partition_responses[0].base_offset)
            }
            (_, Step::End(first)) if self.commits() => {
                api.coverage.count("transition", "jobs are committed");
                (first..first + JOBS)
                    .for_each(|offset| api.model.queues.on_produced((self.partition(), offset), None, false));
                Step::Init
            }
            _ => Step::Init,
        };
        api.wake_in_about(40_000);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.line = Line::default();
        if self.step != Step::Done {
            self.step = Step::Init;
            api.wake_in_about(20_000);
        }
    }

    /// An open transaction holds up the group, which the owner notices.
    fn progress(&self, _model: &Model) -> Progress {
        Progress::Good
    }

    fn name(&self) -> &'static str {
        "producer of jobs in transactions"
    }
}
