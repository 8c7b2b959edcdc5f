//! Periodic tasks of the active controller, the time of the next wake-up, and shutdown. A node that is alone
//! in its cluster has no broker to fence and no follower to inform, so it never wakes up for these tasks.

use actor::event::Effect;
use actor::turn::Turn;
use metadata::controller::Task;
use protocol::records::metadata::MetadataRecord;

use super::Quorum;
use crate::clock::{monotonic_ms, to_monotonic_us};

impl Quorum {
    /// Whether the cluster has another voter, or a broker on another node. Always false unless this node is the active
    /// controller. A fenced broker counts too, because its partitions may wait for an unclean election.
    pub(super) fn has_other_nodes(&self) -> bool {
        let own = self.node.node_id.0;
        let Some(active) = &self.active else { return false };
        let cluster = &active.image().cluster;
        self.replica.raft().voters().len() > 1 || cluster.brokers.values().any(|broker| broker.id != own)
    }

    pub(super) fn poll_timers(&mut self, turn: &mut Turn<'_>) {
        if !self.has_other_nodes() {
            return;
        }
        for task in self.schedule.due(monotonic_ms(turn.now)) {
            self.run_task(task, turn);
        }
    }

    fn run_task(&mut self, task: Task, turn: &mut Turn<'_>) {
        // The broker on this node sends no heartbeats to its own controller. It is alive for as long as this process
        // is, so renew its session here.
        let own = self.local_broker.epoch().filter(|_| task == Task::FenceStaleBroker);
        let own = own.map(|epoch| self.local_broker.heartbeat_request(epoch, &self.images));
        let blocked_ms = self.schedule.blocked_ms(task, monotonic_ms(turn.now));
        let decided = self.decide(turn, |controller, context| {
            if task == Task::FenceStaleBroker && blocked_ms > 0 {
                controller.extend_sessions(blocked_ms, context.now_ms);
            }
            if let Some(own) = &own {
                controller.on_heartbeat_received(own, context.now_ms);
            }
            controller.run_task(task, context.now_ms)
        });
        let Some(outcome) = decided else { return };
        self.schedule.ran(task, monotonic_ms(turn.now), outcome.reply);
        if !outcome.records.is_empty() {
            self.explain_expired_sessions(&outcome.records);
            self.append(outcome, turn);
        }
    }

    /// Whether there is an active controller, as far as this node knows.
    pub(super) fn has_active_controller(&self) -> bool {
        self.active.is_some() || self.replica.raft().followed().is_some()
    }

    pub(super) fn request_wake_up(&mut self, turn: &mut Turn<'_>) {
        let raft = self.replica.raft();
        let has_active_controller = self.has_active_controller();
        let registers_remotely = self.active.is_none() && !self.stopping;
        let all = [
            raft.deadline().map(|ms| ms.saturating_mul(1000)),
            self.schedule.next_deadline().filter(|_| self.has_other_nodes()).map(to_monotonic_us),
            self.replica.network_deadline(),
            self.listener.deadline(),
            self.health.probe_deadline(has_active_controller),
            self.controller_channel.deadline(has_active_controller),
            self.health.judgement_deadline(),
            self.isolation.deadline(turn),
            self.health.silent_leader_deadline(raft, self.images.head(), turn).filter(|_| self.has_peers()),
            self.local_broker
                .registration_deadline(&self.replica, &self.images)
                .filter(|_| registers_remotely),
            self.clocks.deadline_us(),
            self.token_sweep_deadline(),
            self.recovery_deadline(),
            self.balancer_deadline(),
            self.local_broker.controlled_shutdown_deadline(self.active.is_some()),
            self.elections.deadline_us(),
            self.voter_removals.iter().map(|removal| removal.deadline_us()).min(),
            self.acl_changes.iter().map(|one| one.deadline_us).min(),
            self.delayed_answers.iter().map(|one| one.deadline_us).min(),
        ];
        if let Some(monotonic_us) = all.into_iter().flatten().min() {
            turn.effects.push(Effect::WakeAt { monotonic_us });
        }
    }

    /// Gives the evidence for the fencings among the records of a periodic task.
    fn explain_expired_sessions(&mut self, records: &[MetadataRecord]) {
        for record in records {
            if let MetadataRecord::BrokerRegistrationChange(change) = record
                && change.fenced == 1
            {
                let ms = self.config.i64("broker.session.timeout.ms");
                let evidence = format!("it sent no heartbeat within its session timeout of {ms} ms");
                self.events.explain_fencing(change.broker_id, evidence);
            }
        }
    }

    /// Called once the shards have stopped. The controller stops handling requests, and everything it has decided so
    /// far is made durable.
    pub(super) fn begin_shutdown(&mut self, turn: &mut Turn<'_>) {
        self.stopping = true;
        self.raft_step(raft::Input::Shutdown, turn);
    }

    pub(super) fn finish_shutdown(&mut self, turn: &mut Turn<'_>) {
        if !self.stopping || self.has_ended || !self.replica.is_stopped() {
            return;
        }
        self.has_ended = true;
        match self.replica.close() {
            Ok(()) => turn.effects.push(Effect::Stopped),
            Err(reason) => self.fail(reason, turn),
        }
    }
}
