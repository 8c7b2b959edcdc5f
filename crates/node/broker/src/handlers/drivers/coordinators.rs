//! Calls the coordinators, and carries out their effects in order: messages, replies, then writes.

use actor::message::RequestContext;
use coordinator::group::{GroupCoordinator, Message};
use coordinator::runtime::{Context, Effects};
use coordinator::share::ShareCoordinator;
use coordinator::transaction::TransactionCoordinator;
use protocol::ErrorCode;
use types::TopicIdPartition;

use crate::handlers::Broker;
use crate::partitions::Slot;
use crate::runtime::{Origin, Turn};
use crate::subsystems::coordinators::{HostedCoordinator, Outgoing, prune, report_group_event};

impl Broker {
    /// Runs a client's command on the coordinator of one partition of this shard.
    pub(super) fn run_command<C: HostedCoordinator>(
        &mut self,
        turn: &mut Turn,
        (origin, options): (Origin, C::ReplyOptions),
        partition: &TopicIdPartition,
        context: &RequestContext,
        command: &C::Command,
    ) {
        match self.coordinators.accept_command::<C>(&self.partitions, (origin, options), partition, context) {
            Ok((slot, caller)) => self.drive::<C>(turn, slot, |coordinator, context, effects| {
                coordinator.command(&caller, command, context, effects);
            }),
            Err(error) => {
                let refusal = C::refuse(command, context.api_version, error);
                self.answer_origin(turn, origin, C::response(refusal));
            }
        }
    }

    /// Runs `call` on the coordinator of the partition in `slot`, then carries out the effects that it produced.
    pub(super) fn drive<C: HostedCoordinator>(
        &mut self,
        turn: &mut Turn,
        slot: Slot,
        call: impl FnOnce(&mut C, &mut Context<'_, C::Config>, &mut Effects<C::Response, C::Message>),
    ) {
        let mut effects = Effects::default();
        self.coordinators.with_coordinator::<C>(
            turn,
            &self.cluster,
            &self.partitions,
            &mut self.producer_ids,
            slot,
            |coordinator, context| call(coordinator, context, &mut effects),
        );
        self.run_effects::<C>(turn, slot, effects);
    }

    /// Carries out the coordinator's effects (replies, messages and writes) until none are left. A write that fails or
    /// is committed can produce further effects.
    fn run_effects<C: HostedCoordinator>(
        &mut self,
        turn: &mut Turn,
        slot: Slot,
        mut effects: Effects<C::Response, C::Message>,
    ) {
        loop {
            let Effects { writes, replies, messages, events } = std::mem::take(&mut effects);
            for event in events {
                report_group_event(turn, event);
            }
            for message in messages {
                self.on_outgoing(turn, slot, C::outgoing(message));
            }
            for (token, reply) in replies {
                if let Some((origin, response)) = self.coordinators.complete_reply::<C>(
                    turn,
                    &self.cluster,
                    &mut self.controller,
                    token,
                    reply,
                ) {
                    self.answer_origin(turn, origin, response);
                }
            }
            if writes.is_empty() {
                return;
            }
            for write in writes {
                let logs = &mut self.logs.open_logs(&self.cluster, &mut self.partitions);
                self.coordinators.append_write::<C>(
                    turn,
                    logs,
                    &mut self.producer_ids,
                    slot,
                    &write,
                    &mut effects,
                );
            }
            self.coordinators.report_committed_writes::<C>(
                turn,
                &self.cluster,
                &self.partitions,
                &mut self.producer_ids,
                slot,
                &mut effects,
            );
        }
    }

    fn on_outgoing(&mut self, turn: &mut Turn, slot: Slot, outgoing: Outgoing) {
        let id = self.partitions.at(slot).expect("a coordinator has a partition").id;
        match outgoing {
            Outgoing::Group(message) => {
                let epoch =
                    self.coordinators.group_leader_epoch(slot).expect("a group coordinator has sent it");
                match message {
                    Message::ShareTask(task) => {
                        self.shares.start_task(turn, &self.cluster, (id, epoch), task)
                    }
                    Message::Lookup(lookup) => self.shares.start_lookup(turn, (id, epoch), lookup),
                }
            }
            Outgoing::Markers(markers) => self.transactions.queue_markers(id, markers),
            Outgoing::Prune(request) => prune(&mut self.open_logs(), slot, request),
        }
    }

    /// Starts or stops the coordinator of a partition, if its topic has coordinators. `leads` is true if this node
    /// leads the partition, and `begins` is true if that leadership has just started.
    pub(crate) fn assign_coordinator(&mut self, turn: &mut Turn, slot: Slot, begins: bool, leads: bool) {
        if begins || !leads {
            // A coordinator may still exist from an earlier leadership, because a single metadata image can both end a
            // leadership and start a new one. Drop that coordinator and fail the requests that are waiting for it.
            self.abandon_coordinator(turn, slot);
        }
        if begins {
            self.coordinators.begin_loading(turn, &self.partitions, &mut self.producer_ids, slot);
        }
    }

    /// Drops the coordinator of a partition that this node no longer leads or can no longer write to.
    pub(crate) fn abandon_coordinator(&mut self, turn: &mut Turn, slot: Slot) {
        if !self.coordinators.hosts(slot) {
            return;
        }
        if self.coordinators.group_leader_epoch(slot).is_some() {
            self.coordinators.collect_group_counts(turn);
        }
        self.abandon::<GroupCoordinator>(turn, slot);
        self.abandon::<TransactionCoordinator>(turn, slot);
        self.abandon::<ShareCoordinator>(turn, slot);
    }

    /// Refuses all waiting requests and drops the coordinator, if the partition has one.
    fn abandon<C: HostedCoordinator>(&mut self, turn: &mut Turn, slot: Slot) {
        self.drive::<C>(turn, slot, |coordinator, context, effects| {
            coordinator.abandon(ErrorCode::NotCoordinator, context, effects);
        });
        self.coordinators.remove_coordinator::<C>(slot);
    }

    /// Called when the high watermark of a partition may have advanced, which can commit pending writes of its
    /// coordinator.
    pub(crate) fn commit_coordinator_writes(&mut self, turn: &mut Turn, slot: Slot) {
        if !self.coordinators.hosts(slot) {
            return;
        }
        self.commit::<GroupCoordinator>(turn, slot);
        self.commit::<TransactionCoordinator>(turn, slot);
        self.commit::<ShareCoordinator>(turn, slot);
    }

    /// Called when the high watermark of a partition may have advanced. This can commit records that the coordinator
    /// has replayed or written.
    fn commit<C: HostedCoordinator>(&mut self, turn: &mut Turn, slot: Slot) {
        self.finish_loading::<C>(turn, slot);
        if self.coordinators.has_uncommitted_writes::<C>(slot) {
            let mut effects = Effects::default();
            self.coordinators.report_committed_writes::<C>(
                turn,
                &self.cluster,
                &self.partitions,
                &mut self.producer_ids,
                slot,
                &mut effects,
            );
            self.run_effects::<C>(turn, slot, effects);
        }
    }

    /// Continues to load coordinators and runs the timers that are due.
    pub(crate) fn run_coordinator_timers(&mut self, turn: &mut Turn) {
        self.load::<GroupCoordinator>(turn);
        self.load::<TransactionCoordinator>(turn);
        self.load::<ShareCoordinator>(turn);
        self.run_timers_of::<GroupCoordinator>(turn);
        self.run_timers_of::<TransactionCoordinator>(turn);
        self.run_timers_of::<ShareCoordinator>(turn);
    }

    fn run_timers_of<C: HostedCoordinator>(&mut self, turn: &mut Turn) {
        for slot in self.coordinators.due_slots::<C>(turn) {
            self.drive::<C>(turn, slot, |coordinator, context, effects| {
                coordinator.on_timer(context, effects)
            });
        }
    }

    /// Replays one piece of each log that is being loaded.
    fn load<C: HostedCoordinator>(&mut self, turn: &mut Turn) {
        for (slot, from) in self.coordinators.due_pieces::<C>(turn) {
            let logs = &mut self.logs.open_logs(&self.cluster, &mut self.partitions);
            if self.coordinators.load_piece::<C>(turn, logs, slot, from) {
                self.finish_loading::<C>(turn, slot);
            }
        }
    }

    fn finish_loading<C: HostedCoordinator>(&mut self, turn: &mut Turn, slot: Slot) {
        if self.coordinators.mark_loaded::<C>(turn, &self.partitions, slot) {
            self.drive::<C>(turn, slot, C::on_loaded);
        }
    }
}
