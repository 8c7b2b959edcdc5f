//! Calls coordinators, appends their writes in order, and finds the request of each reply.

use actor::message::RequestContext;
use coordinator::runtime::{Caller, Context, Effects, Token, Write};
use protocol::{ErrorCode, Response, Str};
use records::{BatchBuilder, BatchOptions, Compression, NO_SEQUENCE};
use types::{LeaderEpoch, ProducerEpoch, ProducerId, TopicIdPartition};

use super::partition::{UncommittedWrite, Waiting, WriteContent};
use super::producer_ids::ProducerIds;
use super::{Coordinators, HostedCoordinator};
use crate::cluster::Cluster;
use crate::partitions::{Appended, Partitions, Slot};
use crate::runtime::{Origin, Turn};
use crate::subsystems::controller::ControllerCalls;
use crate::subsystems::logs::OpenLogs;
use crate::subsystems::replication::append_from_coordinator;

impl Coordinators {
    /// Finds the loaded coordinator of `partition`, and remembers where the reply to the command must go.
    pub fn accept_command<C: HostedCoordinator>(
        &mut self,
        partitions: &Partitions,
        (origin, options): (Origin, C::ReplyOptions),
        partition: &TopicIdPartition,
        context: &RequestContext,
    ) -> Result<(Slot, Caller), ErrorCode> {
        let slot = partitions.slot(partition);
        let set = C::set(self);
        let found = slot.and_then(|slot| Some((slot, set.partitions.get(&slot)?.is_loaded())));
        let Some((slot, true)) = found else {
            let is_loading = found.is_some();
            let error =
                if is_loading { ErrorCode::CoordinatorLoadInProgress } else { ErrorCode::NotCoordinator };
            return Err(error);
        };
        let token = set.new_token();
        set.waiting.insert(token, Waiting { origin, options });
        let caller = Caller {
            token,
            version: context.api_version,
            client_id: Str::from(context.client_id.as_deref().unwrap_or_default()),
            client_host: Str::from(format!("/{}", context.peer.ip())),
            principal: context.principal.clone(),
            address: context.peer.ip(),
        };
        Ok((slot, caller))
    }

    pub fn with_coordinator<C: HostedCoordinator>(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &Partitions,
        producer_ids: &mut ProducerIds,
        slot: Slot,
        call: impl FnOnce(&mut C, &mut Context<'_, C::Config>),
    ) {
        let leader_epoch = partitions.at(slot).map_or(LeaderEpoch::NONE, |at| at.replica.leader_epoch);
        let set = C::set(self);
        set.is_changed = true;
        if let Some(partition) = set.partitions.get_mut(&slot) {
            let mut context = Context {
                now: turn.now,
                clock: cluster.clock,
                config: &set.config,
                random: turn.random,
                topics: cluster,
                producer_ids,
                leader_epoch,
            };
            call(&mut partition.coordinator, &mut context);
        }
    }

    pub fn append_write<C: HostedCoordinator>(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        producer_ids: &mut ProducerIds,
        slot: Slot,
        write: &Write,
        effects: &mut Effects<C::Response, C::Message>,
    ) {
        let appended = batch_of(write, C::set(self).compression)
            .and_then(|batch| append_from_coordinator(turn, logs, slot, &batch));
        match appended {
            Ok(Appended { base_offset, end_offset, .. }) => {
                if let Some(partition) = C::set(self).partitions.get_mut(&slot) {
                    debug_assert!(partition.is_loaded(), "a coordinator writes only when it is loaded");
                    let content = WriteContent::Records(write.id);
                    partition.writes.push_back(UncommittedWrite { base_offset, end_offset, content });
                }
            }
            Err(error) => self.with_coordinator::<C>(
                turn,
                logs.cluster,
                logs.partitions,
                producer_ids,
                slot,
                |coordinator, context| {
                    coordinator.on_failed(write.id, error, context, effects);
                },
            ),
        }
    }

    /// Tells the coordinator which of its writes are committed: those below the high watermark.
    pub fn report_committed_writes<C: HostedCoordinator>(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        partitions: &Partitions,
        producer_ids: &mut ProducerIds,
        slot: Slot,
        effects: &mut Effects<C::Response, C::Message>,
    ) {
        let Some(committed) = partitions.at(slot).map(|partition| partition.replica.high_watermark()) else {
            return;
        };
        while let Some(partition) = C::set(self).partitions.get_mut(&slot)
            && let Some(write) = partition.writes.pop_front_if(|write| write.end_offset <= committed)
        {
            self.with_coordinator::<C>(
                turn,
                cluster,
                partitions,
                producer_ids,
                slot,
                |coordinator, context| match write.content {
                    WriteContent::Records(id) => {
                        coordinator.on_committed(id, write.base_offset, context, effects);
                    }
                    WriteContent::Marker { producer, commit } => coordinator.on_marker(producer, commit),
                },
            );
        }
    }

    /// Turns a coordinator's reply into the response to its request.
    pub fn complete_reply<C: HostedCoordinator>(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        controller: &mut ControllerCalls,
        token: Token,
        mut reply: C::Response,
    ) -> Option<(Origin, Response)> {
        let Some(Waiting { origin, options }) = C::set(self).waiting.remove(&token) else {
            debug_assert!(false, "a command gets one reply");
            return None;
        };
        C::on_reply(self, turn, cluster, controller, &mut reply, &options);
        Some((origin, C::response(reply)))
    }

    pub fn has_uncommitted_writes<C: HostedCoordinator>(&mut self, slot: Slot) -> bool {
        C::set(self).partitions.get(&slot).is_some_and(|partition| !partition.writes.is_empty())
    }

    /// The coordinators whose timers are due.
    pub fn due_slots<C: HostedCoordinator>(&mut self, turn: &Turn) -> Vec<Slot> {
        let now = turn.now.monotonic_us;
        let partitions = &C::set(self).partitions;
        let due = partitions.iter().filter(|(_, partition)| {
            partition.is_loaded() && partition.coordinator.next_deadline().is_some_and(|at| at <= now)
        });
        due.map(|(slot, _)| *slot).collect()
    }

    pub fn remove_coordinator<C: HostedCoordinator>(&mut self, slot: Slot) {
        let set = C::set(self);
        set.is_changed |= set.partitions.remove(&slot).is_some();
        debug_assert!(!set.partitions.is_empty() || set.waiting.is_empty(), "every command gets a reply");
    }
}

fn batch_of(write: &Write, compression: Compression) -> Result<bytes::Bytes, ErrorCode> {
    let (producer_id, producer_epoch) = write.producer.unwrap_or((ProducerId::NONE, ProducerEpoch::NONE));
    let options = BatchOptions {
        compression,
        producer_id,
        producer_epoch,
        // The log does not check sequence numbers in batches written by a coordinator. Use 0, as Kafka does.
        base_sequence: if write.producer.is_some() { 0 } else { NO_SEQUENCE },
        transactional: write.producer.is_some(),
        ..Default::default()
    };
    let mut batch = BatchBuilder::new(options);
    for record in &write.records {
        batch
            .append(write.timestamp_ms, Some(&record.key), record.value.as_deref(), &[])
            .map_err(|_| ErrorCode::RecordListTooLarge)?;
    }
    batch.build().map_err(|_| ErrorCode::RecordListTooLarge)
}
