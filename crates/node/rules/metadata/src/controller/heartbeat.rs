//! BrokerHeartbeat: the states of a broker, and the transitions between them.
//!
//! ```text
//! fenced               --has read its registration, wants to be unfenced-->   unfenced
//! unfenced             --wants to be fenced-->                                fenced
//! unfenced             --wants to stop, leads partitions-->                   controlled shutdown
//! fenced, unfenced     --wants to stop, leads no partition-->                 may stop now (and is fenced)
//! controlled shutdown  --leads no partition, all active brokers know that-->  may stop now (and is fenced)
//! all                  --sends no heartbeats-->                               fenced
//! ```

use protocol::messages::{BrokerHeartbeatRequest, BrokerHeartbeatResponse};
use protocol::records::metadata::MetadataRecord;
use types::Uuid;

use super::broker_events::{RemovalReason, registration_change};
use super::{Context, Controller, Outcome, Sickness};
use crate::image::{Broker, sorted_directories};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Fenced,
    Unfenced,
    ControlledShutdown,
    ShutdownNow,
}

impl Controller {
    /// Extends the broker's session. Called as soon as a heartbeat arrives, even if it is handled later.
    pub fn on_heartbeat_received(&mut self, request: &BrokerHeartbeatRequest, now_ms: i64) {
        let key = (request.broker_id, request.broker_epoch);
        self.sessions.on_heartbeat(key, now_ms);
        self.sessions.on_metadata_offset(key, request.current_metadata_offset);
        if self.check_broker_epoch(request.broker_id, request.broker_epoch).is_ok() {
            self.unheard.on_heartbeat(request.broker_id);
        }
    }

    /// The highest metadata offset that the broker has reported to this controller, or -1.
    pub fn reported_offset(&self, broker: &Broker) -> i64 {
        self.sessions.metadata_offset((broker.id, broker.epoch))
    }

    pub fn broker_heartbeat(
        &mut self,
        request: &BrokerHeartbeatRequest,
        context: &Context<'_>,
    ) -> Outcome<BrokerHeartbeatResponse> {
        let mut response = BrokerHeartbeatResponse::default();
        if let Err(code) = self.check_broker_epoch(request.broker_id, request.broker_epoch) {
            response.error_code = code.code();
            return Outcome::without_records(response);
        }
        let key = (request.broker_id, request.broker_epoch);
        self.sessions.on_metadata_offset(key, request.current_metadata_offset);
        let Some(broker) = self.image().cluster.broker(request.broker_id) else {
            debug_assert!(false, "`check_broker_epoch` has found the broker");
            return Outcome::without_records(response);
        };
        let caught_up =
            request.current_metadata_offset >= broker.registered_at.max(self.acls_confirmed_offset);
        let next = self.next_state(broker, request, caught_up);
        let mut records = self.transition(broker, next);
        records.extend(self.directory_changes(broker, request));
        if next == State::ControlledShutdown {
            let last = context.next_offset.saturating_add(records.len() as i64).saturating_sub(1);
            self.sessions.begin_shutdown(key, last);
        }
        // A broker whose metadata log hangs cannot learn otherwise that it has lost its partitions.
        response.is_caught_up =
            caught_up && self.health.demotion(request.broker_id) != Some(Sickness::Stalled);
        response.is_fenced = matches!(next, State::Fenced | State::ShutdownNow);
        response.should_shut_down = next == State::ShutdownNow;
        if response.should_shut_down {
            // End the session now, so that the broker can register again immediately after a restart. With Kafka, the
            // broker would have to wait for the old session to time out.
            self.sessions.remove(key);
        }
        Outcome::atomic(records, response)
    }

    fn next_state(&self, broker: &Broker, request: &BrokerHeartbeatRequest, caught_up: bool) -> State {
        if broker.fenced {
            // Unfencing elects the broker wherever the image shows an online directory. A failed directory is
            // therefore recorded first, and the next heartbeat unfences.
            let is_ready = caught_up
                && !self.health.is_stalled(broker.id)
                && self.newly_offline_directories(broker, request).is_empty();
            return match (request.want_shut_down, request.want_fence) {
                (true, _) => State::ShutdownNow,
                (false, false) if is_ready => State::Unfenced,
                _ => State::Fenced,
            };
        }
        if broker.in_controlled_shutdown {
            let done = !self.is_leader(broker.id) && self.has_informed_peers(broker);
            return if done { State::ShutdownNow } else { State::ControlledShutdown };
        }
        match (request.want_fence, request.want_shut_down) {
            (true, true) => State::ShutdownNow,
            (true, false) => State::Fenced,
            (false, true) if self.is_leader(broker.id) => State::ControlledShutdown,
            (false, true) => State::ShutdownNow,
            (false, false) => State::Unfenced,
        }
    }

    /// Whether every active broker has read the metadata records that moved leadership away from the `leaving` broker.
    fn has_informed_peers(&self, leaving: &Broker) -> bool {
        let Some(offset) = self.sessions.shutdown_offset((leaving.id, leaving.epoch)) else { return true };
        let mut active = self.image().cluster.brokers.values().filter(|broker| broker.is_active());
        active.all(|broker| self.reported_offset(broker) >= offset)
    }

    fn transition(&self, broker: &Broker, next: State) -> Vec<MetadataRecord> {
        debug_assert!(
            !broker.fenced || next != State::ControlledShutdown,
            "a fenced broker may stop at once"
        );
        let (id, epoch) = (broker.id, broker.epoch);
        match next {
            State::Fenced if broker.fenced => Vec::new(),
            // Kafka only fences a broker that leads nothing. The other nodes could not tell that from a failure.
            State::ShutdownNow if broker.is_active() => {
                let mut records =
                    vec![registration_change(id, epoch, |change| change.in_controlled_shutdown = 1)];
                records.extend(self.fence_records(id, epoch));
                records
            }
            State::Fenced | State::ShutdownNow => self.fence_records(id, epoch),
            State::Unfenced if broker.fenced => {
                let mut records = vec![registration_change(id, epoch, |change| change.fenced = -1)];
                records.extend(self.elect_returning_broker(id));
                records
            }
            State::ControlledShutdown if !broker.in_controlled_shutdown => {
                let mut records =
                    vec![registration_change(id, epoch, |change| change.in_controlled_shutdown = 1)];
                records.extend(self.remove_from_isrs(id, RemovalReason::Fenced, false));
                records
            }
            State::Unfenced | State::ControlledShutdown => Vec::new(),
        }
    }

    /// The directories that the heartbeat reports as failed, and that the image still shows as online.
    fn newly_offline_directories(&self, broker: &Broker, request: &BrokerHeartbeatRequest) -> Vec<Uuid> {
        if !self.metadata_version().supports_directories() {
            return Vec::new();
        }
        let reported = request.offline_log_dirs.iter().copied();
        reported.filter(|directory| broker.log_dirs.contains(directory)).collect()
    }

    fn directory_changes(&self, broker: &Broker, request: &BrokerHeartbeatRequest) -> Vec<MetadataRecord> {
        let mut records = Vec::new();
        let offline = self.newly_offline_directories(broker, request);
        for directory in &offline {
            records.extend(self.directory_offline_changes(broker.id, *directory));
        }
        if !offline.is_empty() {
            let online = broker.log_dirs.iter().filter(|directory| !offline.contains(directory));
            let online = online.copied().collect();
            records.push(registration_change(broker.id, broker.epoch, |change| change.log_dirs = online));
        }
        if self.metadata_version().supports_cordoned_directories()
            && let Some(cordoned) = &request.cordoned_log_dirs
        {
            let cordoned = sorted_directories(cordoned);
            if broker.cordoned_log_dirs.as_ref() != Some(&cordoned) {
                let fill = |change: &mut protocol::records::metadata::BrokerRegistrationChangeRecord| {
                    change.cordoned_log_dirs = Some(cordoned);
                };
                records.push(registration_change(broker.id, broker.epoch, fill));
            }
        }
        records
    }

    /// Fences at most one broker whose session has expired. Returns true if more sessions have expired and the function
    /// should be called again.
    pub fn fence_stale_broker(&mut self, now_ms: i64) -> Outcome<bool> {
        let mut records = Vec::new();
        let mut more = false;
        for key in self.sessions.expired(now_ms) {
            let present = self.image().cluster.broker(key.0);
            let is_affected = present.is_some_and(|broker| broker.epoch == key.1 && !broker.fenced);
            if is_affected && !records.is_empty() {
                more = true;
                break;
            }
            if is_affected {
                records = self.fence_records(key.0, key.1);
            }
            self.sessions.remove(key);
        }
        Outcome { records, atomic: false, reply: more }
    }

    /// Fences a broker whose process has died. Does nothing if the broker was fenced or has registered again since.
    pub fn fence_dead_broker(&mut self, broker: i32, epoch: i64) -> Outcome<()> {
        let known = self.image().cluster.broker(broker);
        let is_affected = known.is_some_and(|known| known.epoch == epoch && !known.fenced);
        let records = if is_affected { self.fence_records(broker, epoch) } else { Vec::new() };
        self.sessions.remove((broker, epoch));
        Outcome { records, atomic: false, reply: () }
    }

    /// Starts a session for every unfenced broker when this node becomes the active controller.
    pub fn start_sessions(&mut self, now_ms: i64) {
        self.sessions.clear();
        let keys: Vec<(i32, i64)> = self
            .image()
            .cluster
            .brokers
            .values()
            .filter(|broker| !broker.fenced)
            .map(|broker| (broker.id, broker.epoch))
            .collect();
        for key in keys {
            self.sessions.on_heartbeat(key, now_ms);
        }
    }

    /// Extends all sessions after this controller has been stalled for `ms`, for example by a slow disk. This avoids
    /// fencing brokers whose heartbeats arrived during the stall but have not been read yet.
    pub fn extend_sessions(&mut self, ms: i64, now_ms: i64) {
        self.sessions.extend(ms, now_ms);
    }

    /// The interval at which `fence_stale_broker` should be called.
    pub fn fence_interval_ms(&self) -> i64 {
        (self.sessions.timeout_ms() / 8).max(1)
    }
}
