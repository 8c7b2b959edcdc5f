//! Runs the writes that `Transactions` admits, and carries questions and markers between it and the coordinators.

use actor::event::Level;
use bytes::Bytes;
use coordinator::transaction::{MarkerResult, MarkersId, TransactionCoordinator};
use protocol::{ErrorCode, Request};
use storage::Marker;
use types::TopicIdPartition;

use crate::handlers::{Broker, produce};
use crate::partitions::{AppendOrigin, Appended, Slot};
use crate::runtime::{LocalPart, Turn};
use crate::subsystems::coordinators::refuse_group_request;
use crate::subsystems::replication::append;
use crate::subsystems::transactions::{
    AdmissionStep, OpenTransaction, Payload, TransactionalWrite, Verdicts, offset_commit_error,
    produce_refusal,
};

impl Broker {
    /// Runs the write once its transaction is known to include its partitions.
    pub(crate) fn admit(&mut self, turn: &mut Turn, write: TransactionalWrite) {
        let step = self.transactions.admit(turn, &self.cluster, &self.partitions, write);
        self.run_admission(turn, step);
    }

    fn run_admission(&mut self, turn: &mut Turn, mut step: AdmissionStep) {
        loop {
            match step {
                AdmissionStep::Wait => return,
                AdmissionStep::Ask(LocalPart { to, id, part }) => return self.send_part(turn, to, id, part),
                AdmissionStep::Write(write, decision) => {
                    self.run_write(turn, write, &decision.verdicts);
                    step = self.transactions.on_written(turn, &self.cluster, &self.partitions, decision);
                }
            }
        }
    }

    /// Appends to every partition that has no error in `verdicts`, and answers the request.
    fn run_write(&mut self, turn: &mut Turn, write: TransactionalWrite, verdicts: &Verdicts) {
        let error_of = |id: &TopicIdPartition| verdicts.get(id).copied().filter(|error| error.is_error());
        match write.content {
            Payload::Records(part) => {
                let version = part.api_version;
                let refusal =
                    |id: &TopicIdPartition| error_of(id).map(|error| produce_refusal(error, version));
                produce::append_part(self, turn, write.origin, part, refusal);
            }
            Payload::Offsets { partition, context, request } => {
                let (request, version) = (Request::TxnOffsetCommit(*request), context.api_version);
                let Some(error) = error_of(&partition) else {
                    return self.run_group_command(turn, write.origin, &partition, &context, request);
                };
                let refusal = refuse_group_request(request, version, offset_commit_error(error, version));
                self.answer_origin(turn, write.origin, refusal.expect("it is a request about a group"));
            }
        }
    }

    /// Returns whether anything has happened that may complete a waiting request.
    pub(crate) fn run_transactions(&mut self, turn: &mut Turn) -> bool {
        let mut has_progress = self.transactions.has_markers() && self.run_markers(turn);
        if self.transactions.has_verifications() {
            for (producer, verdicts) in self.transactions.take_verdicts(turn, &self.cluster) {
                has_progress = true;
                let step =
                    self.transactions.on_verdicts(turn, &self.cluster, &self.partitions, producer, verdicts);
                self.run_admission(turn, step);
            }
        }
        has_progress
    }

    fn run_markers(&mut self, turn: &mut Turn) -> bool {
        let unsent = self.transactions.take_unsent_markers(&self.cluster);
        let had_unsent = !unsent.is_empty();
        for (destination, delivery) in unsent.into_iter().flatten() {
            if let Some(LocalPart { to, id, part }) =
                self.transactions.deliver(turn, &self.cluster, destination, delivery)
            {
                self.send_part(turn, to, id, part);
            }
        }
        let finished = self.transactions.take_marker_results(turn, &self.cluster);
        for (coordinator, id, results) in &finished {
            self.report_marker_results(turn, coordinator, *id, results);
        }
        had_unsent || !finished.is_empty()
    }

    pub(crate) fn run_transaction_timers(&mut self, turn: &mut Turn) {
        self.transactions.on_tick(turn);
        while let Some(step) = self.transactions.retry_admission(turn, &self.cluster, &self.partitions) {
            self.run_admission(turn, step);
        }
    }

    /// Reports the results of writing transaction markers to the coordinator of `partition`, if this shard still hosts
    /// that coordinator.
    fn report_marker_results(
        &mut self,
        turn: &mut Turn,
        partition: &TopicIdPartition,
        id: MarkersId,
        results: &[MarkerResult],
    ) {
        let Some(slot) = self.partitions.slot(partition) else { return };
        self.drive::<TransactionCoordinator>(turn, slot, |coordinator, context, effects| {
            coordinator.on_marker_results(id, results, context, effects);
        });
    }

    /// Appends a marker that ends a producer's transaction. Either a transaction coordinator requested the marker, or
    /// this shard is ending the transaction itself because the cluster has no transaction coordinator. In
    /// `__consumer_offsets`, the transaction may contain offset commits, so the group coordinator is notified once the
    /// marker is committed.
    pub(crate) fn append_marker(
        &mut self,
        turn: &mut Turn,
        slot: Slot,
        marker: Marker,
    ) -> Result<Appended, ErrorCode> {
        if self.coordinators.is_loading_groups(slot) {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        let appended =
            append(turn, &mut self.open_logs(), slot, &Bytes::new(), -1, AppendOrigin::Marker(marker));
        let appended = appended.map_err(|refused| refused.error)?;
        self.coordinators.on_marker_appended(slot, marker, &appended);
        if let Some(partition) = self.partitions.at(slot) {
            self.transactions.on_marker_appended(&partition.id, &marker);
        }
        Ok(appended)
    }

    pub(crate) fn abort_hanging_transaction(
        &mut self,
        turn: &mut Turn,
        (id, _, producer_id, first): OpenTransaction,
    ) {
        let Some(slot) = self.partitions.slot(&id) else { return };
        let Some(partition) = self.partitions.at(slot) else { return };
        let name = partition.name();
        let Some(entry) = partition.log.stored.producers().get(producer_id) else { return };
        let marker = Marker {
            producer_id,
            producer_epoch: entry.epoch,
            coordinator_epoch: entry.coordinator_epoch.max(0),
            commit: false,
            raises_epoch: false,
        };
        // If the abort marker cannot be appended, the next check for hanging transactions tries again.
        if let Ok(appended) = self.append_marker(turn, slot, marker) {
            let text = format!(
                "{name}: the transaction of producer {producer_id} that began at offset {first} is aborted at \
                 {}: it has no coordinator, and consumers of committed records were waiting for its end",
                appended.base_offset
            );
            turn.log(Level::Warning, text);
        }
    }
}
