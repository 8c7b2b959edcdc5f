//! In clusters with an authorizer, makes changes of the ACLs meet brokers that lag or return, and late copies of
//! forwarded requests.

use bytes::Bytes;

use crate::clients::CONTROLLERS;
use crate::network::PendingRequest;
use crate::world::{SECOND, World, WorldEvent};

impl World {
    /// Delays the metadata of one broker, whose heartbeats continue. Mostly it is fenced first, and so misses
    /// changes that are confirmed without it.
    pub fn begin_acl_race(&mut self) {
        if self.model.faults_ended {
            return;
        }
        let machine = self.draws.extra.below(self.model.nodes as u64) as usize;
        if self.undisturbed.contains(&self.now)
            || machine == self.model.controller
            || !self.machines[machine].serves()
        {
            return self.schedule(SECOND / 10, WorldEvent::AclRace);
        }
        let mut lasts = SECOND / 5 + self.draws.extra.below(SECOND / 2);
        let is_fenced = !self.draws.extra.one_in(3);
        if is_fenced {
            lasts += 7 * SECOND / 2;
            self.stall_actor(machine, 0, 7 * SECOND / 2);
            if self.draws.extra.one_in(2) {
                self.postpone_other_faults(lasts);
            }
        }
        self.delay_fetches(machine, CONTROLLERS, lasts);
        self.coverage.count("ACL race", if is_fenced { "broker returns" } else { "broker lags" });
        self.schedule(lasts + SECOND, WorldEvent::AclRace);
    }

    /// Now and then, the request arrives only after its broker has sent it again.
    pub fn send_envelope(&mut self, connection: u64, frame: Bytes, request: PendingRequest) {
        if !self.model.permissions.is_pending || self.model.faults_ended || !self.draws.extra.one_in(3) {
            return self.send_frame(connection, frame, request);
        }
        let arrives_at = self.now + SECOND / 5 + self.draws.extra.below(SECOND);
        if let Some(link) = self.network.get(connection) {
            link.arrival_at_server(arrives_at);
        }
        self.send_frame(connection, frame, request);
        self.break_after_request(connection, self.now + 1000);
        self.model.skip_response_times_until(arrives_at);
        self.coverage.count("ACL race", "late envelope");
    }
}
