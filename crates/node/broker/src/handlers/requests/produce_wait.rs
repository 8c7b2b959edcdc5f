//! Produce requests that wait for the in-sync replicas or for the disk. Each partition queues its waiting
//! requests by offset, so only the first one has to be checked.

use std::collections::VecDeque;

use actor::message::{PartReply, PartitionPlace, WorkId};
use protocol::ErrorCode;
use protocol::messages::produce_response::PartitionProduceResponse;
use replication::LATE_CHECK_MS;

use super::Requests;
use crate::handlers::Broker;
use crate::handlers::produce::Pending;
use crate::partitions::{AckNeed, Partitions, Slot, Waiter, fail_produce_result};
use crate::runtime::{NEVER, Origin, Timer, Turn};

/// Kafka ignores the timeout of a request with acks=1, so some clients send 0.
const ACKS_1_TIMEOUT_MS_MIN: i32 = 30_000;

/// A waiting Produce request. Its results are complete except for the partitions in `open`.
pub(crate) struct ProduceWait {
    origin: Origin,
    results: Vec<(PartitionPlace, PartitionProduceResponse)>,
    /// The partitions that are not acknowledged yet. Each has its position in the request and, for an error response,
    /// its partition index. They are sorted.
    open: VecDeque<(PartitionPlace, i32)>,
}

impl Requests {
    /// Waits until all appends in `pending` are acknowledged, then replies with `results`. Partitions that are missing
    /// from `results` are already in the `Gather`'s response.
    pub(crate) fn wait_for_acks(
        &mut self,
        turn: &mut Turn,
        partitions: &mut Partitions,
        origin: Origin,
        results: Vec<(PartitionPlace, PartitionProduceResponse)>,
        pending: Vec<Pending>,
        timeout_ms: i32,
    ) {
        let id = turn.new_work();
        let mut open = Vec::with_capacity(pending.len());
        let mut timeout_ms = timeout_ms.max(0);
        for pending in pending {
            if pending.need != AckNeed::Committed {
                timeout_ms = timeout_ms.max(ACKS_1_TIMEOUT_MS_MIN);
            }
            if pending.need == AckNeed::Replicated {
                turn.timers.set_if_unset(Timer::LateFollowers, turn.after_ms(LATE_CHECK_MS.cast_signed()));
            }
            let partition =
                partitions.at_mut(pending.slot).expect("the partition was appended to in this step");
            open.push((pending.place, partition.id.partition));
            partition
                .add_waiter(pending.need, Waiter { required: pending.required, id, place: pending.place });
        }
        open.sort_unstable();
        let deadline = turn.after_ms(i64::from(timeout_ms));
        self.produces.insert(id, deadline, ProduceWait { origin, results, open: open.into() });
    }
}

impl Broker {
    /// Completes one partition of a waiting Produce request. `error` is `ErrorCode::None` if the records are
    /// acknowledged, and otherwise says why they no longer can be.
    fn acknowledge(&mut self, turn: &mut Turn, waiter: Waiter, error: ErrorCode) {
        let Some(wait) = self.requests.produces.get_mut(waiter.id) else { return };
        wait.close(waiter.place, error);
        if wait.open.is_empty() {
            self.finish_produce(turn, waiter.id);
        }
    }

    pub(crate) fn on_produce_expired(&mut self, turn: &mut Turn, id: WorkId, mut wait: ProduceWait) {
        while let Some(&(place, _)) = wait.open.back() {
            wait.close(place, ErrorCode::RequestTimedOut);
        }
        self.requests.produces.insert(id, NEVER, wait);
        self.finish_produce(turn, id);
    }

    fn finish_produce(&mut self, turn: &mut Turn, id: WorkId) {
        if let Some(wait) = self.requests.produces.take(id) {
            self.reply_part(turn, wait.origin, PartReply::Produce(wait.results));
        }
    }

    /// Acknowledges waiting requests up to the offset that the partition has reached.
    pub(crate) fn complete_produces(&mut self, turn: &mut Turn, slot: Slot) {
        while let Some((waiter, error)) =
            self.partitions.at_mut(slot).and_then(|partition| partition.next_completed_waiter())
        {
            self.acknowledge(turn, waiter, error);
        }
    }
}

impl ProduceWait {
    fn close(&mut self, place: PartitionPlace, error: ErrorCode) {
        let found = self.open.binary_search_by_key(&place, |(open, _)| *open);
        debug_assert!(found.is_ok(), "a partition gets one result");
        let index = found.ok().and_then(|at| self.open.remove(at)).map_or(-1, |(_, index)| index);
        if error == ErrorCode::None {
            return;
        }
        match self.results.iter_mut().find(|(at, _)| *at == place) {
            Some((_, result)) => fail_produce_result(result, error),
            None => {
                let mut result = PartitionProduceResponse { index, ..Default::default() };
                fail_produce_result(&mut result, error);
                self.results.push((place, result));
            }
        }
    }
}
