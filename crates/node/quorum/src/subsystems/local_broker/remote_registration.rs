//! Registers this node with the active controller on another node, sends heartbeats, and handles the responses. At most
//! one request of each kind is in flight. A retry is rebuilt from the current state instead of resending the failed
//! request.

use actor::event::Level;
use actor::peers::HeaderTags;
use actor::turn::Turn;
use metadata::configs::StaticConfig;
use platform::Time;
use protocol::{ErrorCode, Response};

use super::LocalBroker;
use super::controlled_shutdown::ControlledShutdown;
use super::lifecycle::State;
use crate::subsystems::controller_channel::{ControllerChannel, Requester};
use crate::subsystems::health::NodeHealth;
use crate::subsystems::images::Images;
use crate::subsystems::replica::Replica;

/// The delay before a failed request is retried. It is also the heartbeat interval while the broker is fenced.
const RETRY_US: u64 = 20_000;

/// When to send the next request for this node's broker and for its controller, in monotonic microseconds. A time is
/// `u64::MAX` while that request is in flight.
#[derive(Debug)]
pub(super) struct RequestTimes {
    interval_us: u64,
    broker_at_us: u64,
    controller_at_us: u64,
    /// The error code that was logged last. The same code is logged again only after another error or a successful
    /// heartbeat.
    last_refusal: Option<i16>,
    /// The metadata offset in the last heartbeat.
    reported_offset: i64,
}

impl RequestTimes {
    pub fn new(config: &StaticConfig) -> RequestTimes {
        let interval_ms = u64::try_from(config.heartbeat_interval_ms()).unwrap_or(2000);
        RequestTimes {
            interval_us: interval_ms.max(1).saturating_mul(1000),
            broker_at_us: 0,
            controller_at_us: 0,
            last_refusal: None,
            reported_offset: -1,
        }
    }

    fn send_broker_request_after(&mut self, now: Time, us: u64) {
        self.broker_at_us = now.monotonic_us.saturating_add(us);
    }
}

impl LocalBroker {
    /// Sends the broker's next request early, because the broker has a change to report. Has no effect while a request
    /// is already in flight.
    pub fn send_soon(&mut self) {
        if self.request_times.broker_at_us != u64::MAX {
            self.request_times.broker_at_us = 0;
        }
    }

    /// Schedules a prompt retry after a request got no response, or an unexpected one.
    pub fn on_no_answer(&mut self, requester: &Requester, now: Time) {
        let soon = now.monotonic_us.saturating_add(RETRY_US);
        match requester {
            Requester::Registration | Requester::Heartbeat => self.request_times.broker_at_us = soon,
            Requester::ControllerRegistration => self.request_times.controller_at_us = soon,
            Requester::Caller(_) => debug_assert!(false, "the channel repeats the requests of callers"),
        }
    }

    /// Sends the requests that are due, while another node is the active controller.
    pub fn poll_remote_registration(
        &mut self,
        replica: &Replica,
        images: &Images,
        health: &NodeHealth,
        channel: &mut ControllerChannel,
        turn: &mut Turn<'_>,
    ) {
        if self.has_left() || replica.raft().followed().is_none() {
            return;
        }
        let now = turn.now.monotonic_us;
        if self.has_unreported_acls(images) {
            self.send_soon();
        }
        if self.has_broker_request(replica) && self.request_times.broker_at_us <= now {
            self.request_times.broker_at_us = u64::MAX;
            match self.epoch() {
                None => {
                    let request = Box::new(self.broker_registration_request().into());
                    channel.add(turn.now, Requester::Registration, request, HeaderTags::default());
                }
                Some(epoch) => {
                    self.request_times.reported_offset = images.current_metadata_offset();
                    let mut heartbeat = self.heartbeat_request(epoch, images);
                    heartbeat.want_fence = health.wants_fencing(replica.raft(), images.head(), turn);
                    let mut tags = HeaderTags::default();
                    health.add_health_report(&mut tags, replica, turn);
                    self.add_log_reports(&mut tags, images, turn);
                    self.add_size_report(&mut tags, images, turn);
                    self.add_link_report(&mut tags);
                    channel.add(turn.now, Requester::Heartbeat, Box::new(heartbeat.into()), tags);
                }
            }
        }
        if self.request_times.controller_at_us <= now && self.wants_controller_registration(replica, images) {
            self.request_times.controller_at_us = u64::MAX;
            let request = Box::new(self.controller_registration_request(health).into());
            channel.add(turn.now, Requester::ControllerRegistration, request, HeaderTags::default());
        }
    }

    /// Whether the shards have applied a change of the ACLs since the last heartbeat. The controller waits to hear that
    /// (`acl_changes`).
    fn has_unreported_acls(&self, images: &Images) -> bool {
        self.epoch().is_some() && images.has_applied_acls_after(self.request_times.reported_offset)
    }

    fn has_broker_request(&self, replica: &Replica) -> bool {
        match self.state {
            State::NoBroker => false,
            State::Starting => self.may_register(replica),
            _ => true,
        }
    }

    fn wants_controller_registration(&self, replica: &Replica, images: &Images) -> bool {
        let version = images.head().finalized_metadata_version();
        self.node.is_controller
            && version.is_some_and(|version| version.supports_controller_registration())
            && !self.is_controller_registered(images.head())
            && self.may_register(replica)
    }

    /// Whether the broker has finished its controlled shutdown.
    fn has_left(&self) -> bool {
        self.controlled_shutdown == ControlledShutdown::Done
    }

    /// When `poll_remote_registration` next has a request to send.
    pub fn registration_deadline(&self, replica: &Replica, images: &Images) -> Option<u64> {
        if self.has_left() || replica.raft().followed().is_none() {
            return None;
        }
        let broker = self.has_broker_request(replica).then_some(self.request_times.broker_at_us);
        let controller = self
            .wants_controller_registration(replica, images)
            .then_some(self.request_times.controller_at_us);
        broker.into_iter().chain(controller).filter(|at| *at != u64::MAX).min()
    }

    pub fn on_registration_answer(
        &mut self,
        requester: &Requester,
        response: Response,
        images: &Images,
        health: &mut NodeHealth,
        turn: &mut Turn<'_>,
    ) {
        health.on_heard(turn);
        match response {
            Response::BrokerRegistration(reply) => {
                if reply.error_code == 0 {
                    let epoch = reply.broker_epoch;
                    self.state = State::Registered { epoch, offset: epoch };
                    self.request_times.send_broker_request_after(turn.now, 0);
                } else {
                    self.on_request_refused("registration", reply.error_code, turn);
                }
            }
            Response::BrokerHeartbeat(reply) if reply.error_code == 0 => {
                self.request_times.last_refusal = None;
                if self.is_leaving() {
                    self.request_times.send_broker_request_after(turn.now, RETRY_US);
                    return self.on_controlled_shutdown_answer(&reply, turn);
                }
                if reply.is_fenced || !reply.is_caught_up {
                    health.on_demoted();
                }
                self.on_heartbeat_answer(reply.is_fenced, health, turn);
            }
            Response::BrokerHeartbeat(reply) => self.on_heartbeat_refused(reply.error_code, images, turn),
            Response::ControllerRegistration(_) => {
                // Send the request again after the interval, unless the registration has appeared in this node's
                // metadata log by then.
                let interval = self.request_times.interval_us;
                self.request_times.controller_at_us = turn.now.monotonic_us.saturating_add(interval);
            }
            _ => self.on_no_answer(requester, turn.now),
        }
    }

    fn on_heartbeat_answer(&mut self, is_fenced: bool, health: &NodeHealth, turn: &mut Turn<'_>) {
        debug_assert!(self.epoch().is_some(), "a broker keeps its epoch while its heartbeat is in flight");
        let Some(epoch) = self.epoch() else { return };
        let is_sick = health.is_stalled() || health.has_full_disk();
        let mut wait = if is_fenced && !is_sick { RETRY_US } else { self.request_times.interval_us };
        if let Some(interval_us) = health.report_interval_us() {
            wait = wait.min(interval_us);
        }
        self.request_times.send_broker_request_after(turn.now, wait);
        if is_fenced {
            self.state = State::Registered { epoch, offset: epoch };
        } else {
            self.state = State::Running { epoch };
            self.become_ready(turn);
        }
    }

    /// Called when the controller has rejected a heartbeat. As in Kafka, a broker that the operator has unregistered
    /// stays out of the cluster until it is restarted. It keeps sending heartbeats, however, because the rejection may
    /// have been a mistake by a controller that had not read the whole log yet.
    pub fn on_heartbeat_refused(&mut self, code: i16, images: &Images, turn: &mut Turn<'_>) {
        if code != ErrorCode::StaleBrokerEpoch.code() {
            return self.on_request_refused("heartbeat", code, turn);
        }
        let has_read = self.epoch().is_some_and(|epoch| epoch < images.applied().0);
        match images.head().cluster.broker(self.node.node_id.0) {
            Some(known) if known.incarnation_id != self.incarnation_id => {
                self.on_epoch_superseded();
                self.on_request_refused("heartbeat", code, turn);
            }
            None if has_read => {
                let text = "this broker was unregistered and stays out of the cluster: restart it to register it again";
                self.retry_refused_request(code, text.to_owned(), turn);
            }
            // This node's metadata does not yet show why the heartbeat was rejected, so try again later.
            _ => self.retry_after_interval(turn),
        }
    }

    pub fn on_unsupported_version(&mut self, requester: &Requester, turn: &mut Turn<'_>) {
        let code = ErrorCode::UnsupportedVersion.code();
        match requester {
            Requester::Registration => self.on_request_refused("registration", code, turn),
            Requester::Heartbeat => self.on_request_refused("heartbeat", code, turn),
            _ => self.on_no_answer(requester, turn.now),
        }
    }

    fn on_request_refused(&mut self, request: &str, code: i16, turn: &mut Turn<'_>) {
        let error = ErrorCode::from(code);
        self.retry_refused_request(
            code,
            format!("the controller refuses the {request} of this broker, trying again: {error}"),
            turn,
        );
    }

    /// Schedules the broker's next registration or heartbeat request for one heartbeat interval from now.
    fn retry_after_interval(&mut self, turn: &Turn<'_>) {
        let interval = self.request_times.interval_us;
        self.request_times.send_broker_request_after(turn.now, interval);
    }

    /// Schedules a retry of a rejected request after the heartbeat interval. Logs `text` unless `code` is the error
    /// that was logged last.
    fn retry_refused_request(&mut self, code: i16, text: String, turn: &mut Turn<'_>) {
        self.retry_after_interval(turn);
        if self.request_times.last_refusal.replace(code) != Some(code) {
            turn.log(Level::Warning, text);
        }
    }
}
