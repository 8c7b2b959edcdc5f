//! Delays the fetches of one node while its other connections keep working. As a result, its replicas or its metadata
//! fall behind although its broker still sends heartbeats.

use protocol::ApiKey;

use crate::clients::CLIENTS;
use crate::world::{MachineIndex, SECOND, World};

impl World {
    /// For a while, delays all fetches that a machine sends to the given listener on other nodes, as well as the
    /// responses to fetches that are already in flight.
    pub fn delay_fetches(&mut self, machine: MachineIndex, listener: u16, lasts: u64) {
        self.log_line(|| format!("fetches of node {machine} to listener {listener} are held for {lasts} us"));
        let until = self.network.late_fetches.entry((machine, listener)).or_default();
        *until = (self.now + lasts).max(*until);
        for connection in self.network.dialed_by(machine) {
            if let Some(link) = self.network.get(connection).filter(|link| link.listener == listener)
                && link.awaited.iter().any(|request| request.api_key == ApiKey::Fetch)
            {
                link.arrival_at_client(self.now + lasts);
            }
        }
        self.model.fault_periods.add_for_all(self.now + lasts + 2 * SECOND);
        self.model.skip_response_times_until(self.now + lasts + SECOND);
    }

    /// Delays a fetch that a node is about to send on this connection, if a fault is currently making its fetches late.
    pub fn maybe_delay_fetch(&mut self, connection: u64, machine: MachineIndex) {
        // A fetch returns at most one segment, and a leader with tiny segments can roll faster than a slow follower fetches.
        let must_catch_up = self.is_late_in_rolling_restart(machine);
        let Some(link) = self.network.links.get_mut(&connection) else { return };
        if let Some(until) = self.network.late_fetches.get(&(machine, link.listener)) {
            link.arrival_at_server(*until);
        }
        // Otherwise a follower has each record within a millisecond, and no change of leaders could lose one.
        let is_slow = self.network.has_slow_followers && (!self.model.faults_ended || self.rolling.is_some());
        if is_slow && !must_catch_up && link.listener == CLIENTS {
            link.arrival_at_server(self.now + SECOND / 8);
            self.model.skip_response_times_until(self.now + SECOND);
        }
    }
}
