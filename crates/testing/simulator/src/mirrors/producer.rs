//! Idempotent and transactional producers. Those of the destination begin while the topic is still a copy.

use std::cell::Cell;

use protocol::messages::{EndTxnRequest, InitProducerIdRequest};
use protocol::{ErrorCode, Response, Str};
use records::{BatchBuilder, BatchOptions};
use types::{ProducerEpoch, ProducerId};

use super::requests::{TRANSACTIONS_TOPIC, VERSION_WITH_NAMES, produce};
use super::task::{Task, until};
use super::{PARTITIONS, Side};
use crate::world::MachineIndex;

/// How many batches a producer of the destination writes.
const NEW_BATCHES: u32 = 12;

struct Producer<'a> {
    task: &'a Task,
    side: Side,
    transactional_id: Option<&'static str>,
    acknowledged: Cell<u32>,
}

struct Session {
    id: i64,
    epoch: i16,
    sequences: [i32; PARTITIONS],
}

pub async fn run(task: &Task, side: Side, transactional_id: Option<&'static str>) {
    let producer = Producer { task, side, transactional_id, acknowledged: Cell::new(0) };
    match side {
        Side::Source => {
            task.wait_for(|| task.leader(side, 0).is_some()).await;
            // This leaves a transaction open, if there is one.
            until(|| task.now() > task.schedule.producers_stop_at, producer.run()).await;
            if let (Some(at), None) = (task.schedule.late_write_at, transactional_id) {
                task.sleep_until(at).await;
                let mut session = task.retry(async || producer.init().await).await;
                producer.write_some(&mut session).await;
            }
        }
        Side::Destination => {
            // An id from before the first mirror may be one of the source's.
            let nodes = task.world(side).machines.len();
            let knows_mirror = |machine| task.image_of(side, machine, super::sites::MirroredTopic::in_image);
            task.wait_for(|| (0..nodes).all(|machine| knows_mirror(machine).is_some())).await;
            task.sleep_until(task.schedule.ending_at - task.below(task.schedule.ending_at / 4)).await;
            producer.run().await;
            task.new_producers.set(task.new_producers.get() - 1);
        }
    }
}

impl Producer<'_> {
    async fn run(&self) {
        loop {
            let mut session = self.task.retry(async || self.init().await).await;
            while self.write_some(&mut session).await.is_some() {
                if self.side == Side::Destination && self.acknowledged.get() >= NEW_BATCHES {
                    return;
                }
            }
            self.task.sleep_about_ms(100).await;
        }
    }

    fn coordinator(&self) -> Option<MachineIndex> {
        match self.transactional_id {
            Some(id) => self.task.coordinator(self.side, TRANSACTIONS_TOPIC, id),
            None => Some(self.task.any_machine(self.side)),
        }
    }

    async fn init(&self) -> Option<Session> {
        let request = InitProducerIdRequest {
            transactional_id: self.transactional_id.map(Str::from_static),
            transaction_timeout_ms: 1500 + self.task.below(3000) as i32,
            producer_id: -1,
            producer_epoch: -1,
            ..Default::default()
        };
        let response = self.task.call(self.side, self.coordinator()?, 4, request).await?;
        let Response::InitProducerId(response) = response else { return None };
        let session =
            Session { id: response.producer_id, epoch: response.producer_epoch, sequences: [0; PARTITIONS] };
        (response.error_code == 0).then_some(session)
    }

    /// Writes one transaction, or some batches. Returns `None` if the producer needs a new session.
    async fn write_some(&self, session: &mut Session) -> Option<()> {
        let task = self.task;
        for _ in 0..=task.below(4) {
            self.write(session).await?;
            task.sleep_about_ms(40).await;
        }
        let Some(id) = self.transactional_id else { return Some(()) };
        if self.side == Side::Source && task.one_in(10) {
            task.count("transaction left open");
            task.sleep_about_ms(600).await;
            return None;
        }
        let request = EndTxnRequest {
            transactional_id: Str::from_static(id),
            producer_id: session.id,
            producer_epoch: session.epoch,
            committed: !task.one_in(3),
        };
        let response = task.call(self.side, self.coordinator()?, 5, request).await?;
        let Response::EndTxn(response) = response else { return None };
        *session =
            Session { id: response.producer_id, epoch: response.producer_epoch, sequences: [0; PARTITIONS] };
        (response.error_code == 0).then_some(())
    }

    async fn write(&self, session: &mut Session) -> Option<()> {
        let task = self.task;
        let partition = task.below(PARTITIONS as u64) as usize;
        let mut batch = BatchBuilder::new(BatchOptions {
            producer_id: ProducerId(session.id),
            producer_epoch: ProducerEpoch(session.epoch),
            base_sequence: session.sequences[partition],
            transactional: self.transactional_id.is_some(),
            ..Default::default()
        });
        let values =
            Vec::from_iter((0..=task.below(3)).map(|_| task.checks.borrow_mut().new_value(self.side)));
        let wall_ms = task.world(self.side).client_wall_ms();
        for value in &values {
            batch.append(wall_ms, None, Some(&value.to_be_bytes()), &[]).expect("a small record");
        }
        let mut request = produce(partition, -1, batch.build().expect("a batch with records"));
        request.transactional_id = self.transactional_id.map(Str::from_static);
        let attempt = async || {
            let leader = task.leader(self.side, partition)?;
            let response = task.call(self.side, leader.machine, VERSION_WITH_NAMES, request.clone()).await?;
            let error = actor::response_error::first_error(&response);
            if error == ErrorCode::PolicyViolation {
                task.sleep_about_ms(100).await;
                return None;
            }
            (!error.is_retriable() && error != ErrorCode::ConcurrentTransactions).then_some(error)
        };
        let error = task.retry(attempt).await;
        if self.side == Side::Destination {
            let is_transactional = self.transactional_id.is_some();
            task.check(|checks| checks.on_produced(partition, &values, error, is_transactional));
        }
        if error != ErrorCode::None {
            return None;
        }
        session.sequences[partition] += values.len() as i32;
        self.acknowledged.set(self.acknowledged.get() + 1);
        task.world_mut(self.side).coverage.acknowledged_records += values.len() as u64;
        Some(())
    }
}
