//! One step of the actor: it passes the event on, and then polls the subsystems until nothing changes.

use actor::event::{ActorId, Effect, Event, Level};
use actor::message::Message;
use actor::peers::Failure;
use actor::requests::broker_loggers;
use actor::turn::Turn;
use platform::Time;
use raft::{Input, Output, RoleName};
use types::LeaderEpoch;

use super::Quorum;
use super::active::{Active, controller_of};
use crate::rpc::caller::Caller;
use crate::subsystems::replica::RaftEvent;

impl Quorum {
    /// Handles one event and appends the resulting effects to `effects`. `Event::Tick` drives raft's timers.
    pub fn step(&mut self, now: Time, event: Event, effects: &mut Vec<Effect>) {
        if self.has_ended {
            return;
        }
        let turn = &mut Turn { now, effects };
        self.read_controller_findings(&event, turn);
        let event = self.replica.on_event(event, turn);
        let event = event.and_then(|event| self.controller_channel.on_event(now, event, turn.effects));
        let event = event.and_then(|event| self.isolation.on_event(event, turn));
        let active = self.active.as_ref().map(Active::image);
        let event = event.and_then(|event| self.health.on_event(event, active, turn));
        if let Some(dead) = self.health.take_refusing_broker() {
            self.fence_dead_broker(dead, turn);
        }
        if let Some(event) = event {
            self.on_event(event, turn);
        }
        self.run_until_idle(turn);
    }

    pub(super) fn on_event(&mut self, event: Event, turn: &mut Turn<'_>) {
        match event {
            Event::ConnectionOpened { connection, listener, peer, .. } => {
                self.listener.on_opened(connection, listener, peer)
            }
            Event::ClientCertificate { connection, principal } => {
                self.listener.on_certificate(connection, principal)
            }
            Event::ConnectionClosed { connection } => {
                self.listener.on_closed(connection);
                self.on_broker_connection_closed(connection, turn);
            }
            Event::Frame { connection, bytes } => {
                self.listener.on_frame(connection, bytes);
                self.start_calls(connection, turn);
            }
            // Nothing to do: `step` has already handled all events for this node's outgoing connections.
            Event::Dialed { .. } | Event::DialFailed { .. } | Event::Retransmissions { .. } => {}
            Event::Message { from, message } => self.on_message(from, message, turn),
            Event::DiskDone { token, result } => {
                if let Err(reason) = self.replica.on_disk_done(token, result, turn.now) {
                    self.fail(reason, turn);
                }
            }
            Event::Tick => {
                self.replica.on_tick(turn);
                self.controller_channel.on_tick(turn.now, turn.effects);
                self.raft_step(Input::Tick, turn);
                self.end_failed_logins(turn);
            }
            Event::Sasl(update) => self.listener.update_sasl(update),
            // Nothing to do: listeners opened at runtime are client listeners, which the shards serve.
            Event::ListenerOpened { .. } => {}
            // Only the shards list their clients and serve the metrics.
            Event::ConnectionRejected { .. } | Event::Scraped(_) => {}
            // The metadata log is never compacted, and its records have no schema ids.
            Event::Cleaned(_)
            | Event::IntegrityDone(_)
            | Event::Stored(_)
            | Event::SchemaChecked(_)
            | Event::ServiceFailures(_)
            | Event::BackupReport(_)
            | Event::OpenSockets(_)
            | Event::ServiceAddresses(_)
            | Event::MirrorReport(_) => {}
            Event::ShardDelay { shard, waited_ms, blocked_ms } => {
                self.health.on_shard_delay(shard, waited_ms, blocked_ms);
            }
            Event::Findings(reports) => self.on_own_findings(&reports),
            Event::Planned(planning) => self.on_planned(*planning),
            Event::ReadMetrics => self.report_metrics(turn),
            Event::Leave => self.local_broker.begin_controlled_shutdown(&self.images, turn),
            Event::Shutdown => self.begin_shutdown(turn),
        }
    }

    fn on_message(&mut self, from: ActorId, message: Message, turn: &mut Turn<'_>) {
        debug_assert!(matches!(from, ActorId::Shard(_)), "only shards send messages to the quorum");
        let ActorId::Shard(shard) = from else { return };
        match message {
            Message::ControllerRequest { id, context, request } => {
                let caller = Caller::Shard { shard, id, context: Box::new(context) };
                self.on_controller_request(caller, request, turn);
            }
            Message::ImageApplied { offset } => {
                self.images.on_applied_by_shard(shard, offset);
                if self.local_broker.has_unreported_cordons(self.images.head()) {
                    self.send_log_directories(turn);
                }
            }
            Message::LogReports(reports) => self.local_broker.on_log_reports(reports),
            Message::Sizes(report) => {
                let active = controller_of(&mut self.active);
                self.local_broker.on_shard_sizes(report, self.images.shards(), active);
            }
            Message::Links(links) => self.local_broker.on_own_links(links, controller_of(&mut self.active)),
            Message::Losses(losses) => self.health.on_losses(losses),
            Message::IsolatedPartitions(ids) => self.isolation.on_partitions(shard, ids.len(), turn),
            Message::ShutdownPrepared => self.local_broker.on_shutdown_prepared(),
            Message::AllocateProducerIds => self.allocate_producer_ids(shard, turn),
            Message::LogLevels(levels) => broker_loggers::on_levels(&mut self.loggers, &levels, turn.effects),
            Message::DirectoryFailed { directory } => self.on_directory_failed(directory, turn),
            Message::DiskFull { directory } => {
                if let Some(full) = self.node.log_directories.get(usize::from(directory.0)) {
                    self.on_disk_full(full.path.clone(), turn);
                }
            }
            Message::SyncDelay { directory, waited_ms } => {
                self.health.on_flush_delay(shard, directory, waited_ms);
            }
            _ => {}
        }
    }

    /// Passes one input to raft.
    pub(super) fn raft_step(&mut self, input: Input, turn: &mut Turn<'_>) {
        if let Err(reason) = self.replica.step(input, turn.now) {
            self.fail(reason, turn);
        }
    }

    pub(super) fn ask_raft(&mut self, caller: Option<Caller>, request: raft::Request, turn: &mut Turn<'_>) {
        if let Err(reason) = self.replica.ask(caller, request, turn.now) {
            self.fail(reason, turn);
        }
    }

    pub(super) fn fail(&mut self, reason: String, turn: &mut Turn<'_>) {
        self.has_ended = true;
        turn.effects.push(Effect::Fatal { reason });
    }

    /// Runs the follow-up work after an event until the state stops changing, then schedules the next wake-up.
    pub(super) fn run_until_idle(&mut self, turn: &mut Turn<'_>) {
        while !self.has_ended {
            let before = self.progress();
            for output in self.replica.take_outputs() {
                if let Err(reason) = self.on_output(output, turn) {
                    self.fail(reason, turn);
                }
                if self.has_ended {
                    // Drop the remaining outputs. The process does not exit immediately, so one of them could otherwise
                    // send a vote that failed to be persisted.
                    return;
                }
            }
            if let Err(reason) = self.images.apply_committed(&mut self.replica, &mut self.events, turn) {
                self.fail(reason, turn);
            }
            if !self.has_ended
                && let Err(reason) = self.local_broker.check_unexplained_topics(&self.replica, &self.images)
            {
                self.fail(reason, turn);
            }
            self.listener.drop_early_credentials(&self.images, self.replica.high_watermark());
            self.become_active_controller(turn);
            let mut has_news = self.take_peer_answers(turn);
            self.report_append_error(turn);
            self.poll_own_health(turn);
            self.poll_early_fencing(turn);
            let epoch = self.replica.raft().epoch();
            self.local_broker.poll_log_reports(epoch, &self.images, controller_of(&mut self.active));
            self.poll_local_broker(turn);
            has_news |= self.poll_controller_channel(turn);
            has_news |= self.poll_delayed_answers(turn);
            self.poll_clocks(turn);
            self.publish(turn);
            self.release(turn);
            self.poll_timers(turn);
            self.poll_token_sweep(turn);
            self.poll_probes(turn);
            self.poll_silent_leader(turn);
            self.poll_recoveries(turn);
            self.poll_balancer(turn);
            has_news |= self.poll_acl_changes(turn);
            has_news |= self.poll_elections(turn);
            self.poll_voter_removals(turn);
            if !self.replica.has_outputs() && before == self.progress() && !has_news {
                break;
            }
        }
        debug_assert!(
            self.has_ended || self.active.is_none() || self.replica.raft().role() == RoleName::Leader,
            "only the leader is the active controller"
        );
        // The server reports a slow start and a slow shutdown itself.
        if self.local_broker.was_ready() && !self.stopping {
            self.replica.poll_outage(turn);
            self.isolation.poll(
                &self.replica,
                self.images.head(),
                self.images.current_metadata_offset(),
                turn,
            );
        }
        self.poll_demotion_findings(turn);
        self.close_revoked_connections(turn);
        self.replica.poll_other_clusters(turn);
        self.poll_events(turn);
        self.replica.meter_log(turn.now);
        self.replica.watch_empty_log(turn);
        if !self.has_ended
            && let Err(reason) = self.replica.start_flush(turn)
        {
            self.fail(reason, turn);
        }
        debug_assert!(self.has_ended || !self.replica.has_outputs(), "no output waits for the next event");
        self.finish_shutdown(turn);
        self.request_wake_up(turn);
    }

    /// A change of any of these may allow more work.
    fn progress(&self) -> impl PartialEq + use<> {
        (self.images.applied(), self.images.published(), self.waiting.len(), self.local_broker.state())
    }

    fn on_output(&mut self, output: Output, turn: &mut Turn<'_>) -> Result<(), String> {
        match self.replica.on_output(output, turn)? {
            None => {}
            Some(RaftEvent::FetchSent { leader, correlation, wait_ms }) => {
                self.health.on_fetch_sent(leader, correlation, wait_ms, turn)
            }
            Some(RaftEvent::Answered(caller, response)) => self.answer(caller, *response, turn),
            Some(RaftEvent::LeaderChanged { leader, epoch }) => self.on_leader_changed(leader, epoch, turn),
            Some(RaftEvent::SnapshotLoaded) => self.images.reload(&mut self.replica)?,
        }
        Ok(())
    }

    /// Passes answers and failures to raft. Returns true if there were any.
    fn take_peer_answers(&mut self, turn: &mut Turn<'_>) -> bool {
        let all = self.replica.take_done();
        let any = !all.is_empty();
        for done in all {
            if self.has_ended {
                break;
            }
            self.health.on_request_ended(&done, self.replica.raft(), turn);
            self.read_clocks_of_response(&done.tags, turn.now);
            let gone = matches!(done.result, Err(Failure::Refused)).then_some(Input::Gone(done.peer));
            let input = self.replica.input_of(done, turn);
            self.raft_step(input, turn);
            if let Some(gone) = gone {
                self.raft_step(gone, turn);
            }
        }
        any
    }

    fn report_append_error(&mut self, turn: &mut Turn<'_>) {
        let Some(error) = self.replica.take_append_error() else { return };
        if error.is_disk_full() {
            self.on_disk_full(self.node.metadata_log_directory.clone(), turn);
        }
        self.replica.report_append_error(&error, turn);
    }

    fn publish(&mut self, turn: &mut Turn<'_>) {
        let is_awaited = |last| {
            self.waiting.iter().any(|waiting| waiting.offset <= last)
                || self.local_broker.awaited_offset().is_some_and(|offset| offset <= last)
        };
        let is_registered = self.local_broker.is_broker_registered(self.images.head());
        let have_brokers_changed = self.images.publish(&self.replica, is_registered, is_awaited, turn);
        if have_brokers_changed {
            self.health.update_broker_endpoints(&self.images.head().cluster, turn);
        }
        self.announce_peers(have_brokers_changed, turn);
    }

    /// The summaries need no timer: a node that has peers wakes up for raft's fetches or for the controller's tasks at
    /// least once a second, and a node without peers reports at once.
    fn poll_events(&mut self, turn: &mut Turn<'_>) {
        if self.replica.is_leader_confirmed() {
            self.events.on_leader_confirmed();
        }
        let is_alone = self.active.is_some() && !self.has_other_nodes();
        self.events.report(is_alone || self.stopping, turn);
        if !self.events.is_caught_up()
            && self.local_broker.was_ready()
            && self.local_broker.has_applied_own_start(self.images.head())
        {
            self.events.on_caught_up();
        }
    }

    fn on_leader_changed(&mut self, leader: Option<types::NodeId>, epoch: LeaderEpoch, turn: &mut Turn<'_>) {
        let text = match leader {
            Some(id) if id == self.node.node_id => format!("this node leads the quorum in epoch {epoch}"),
            Some(id) => format!("node {id} leads the quorum in epoch {epoch}"),
            None => format!("the quorum has no leader in epoch {epoch}"),
        };
        turn.log(Level::Info, text);
        self.events.on_leader_changed(leader, epoch, turn.now.monotonic_us);
        self.controller_channel.on_leader_changed(turn.now, leader, turn.effects);
        self.set_controller_findings(&[], turn);
        self.listener.on_leader_changed();
        if leader != Some(self.node.node_id) {
            self.become_standby(turn);
        }
    }
}
