//! Simulates connections that are muted by a quota. As in the real server, their requests reach the actor only when the
//! mute has ended.

use protocol::ApiKey;

use crate::network::Direction;
use crate::world::{World, WorldEvent};

impl World {
    pub fn mute(&mut self, connection: u64, until_us: u64) {
        let Some(link) = self.network.get(connection) else { return };
        let now_us = self.machines[link.machine].clock.time(self.now).monotonic_us;
        link.muted_until_us = Some(until_us);
        self.coverage.count("transition", "connection muted");
        self.model.quotas.on_known(link, now_us);
        let found = self.model.quotas.check_mute(link, until_us.saturating_sub(now_us));
        self.model.violations.extend(found);
        let after_us = self.machines[link.machine].clock.until(self.now, until_us);
        self.schedule(after_us.max(1), WorldEvent::Unmute(connection));
    }

    pub fn unmute(&mut self, connection: u64) {
        let Some(link) = self.network.get(connection) else { return };
        let (Some(until_us), clock) = (link.muted_until_us, &self.machines[link.machine].clock) else {
            return;
        };
        // The machine's clock may have slowed down since this event was scheduled. If the mute is not over yet on that
        // clock, schedule the event again.
        if link.is_open_at_node && clock.time(self.now).monotonic_us < until_us {
            return self.schedule(clock.until(self.now, until_us).max(1), WorldEvent::Unmute(connection));
        }
        link.muted_until_us = None;
        self.release(connection, Direction::ToServer);
    }

    /// Checks a request that reaches an actor against the quota of its client.
    pub fn check_quota(&mut self, connection: u64, frame: &[u8]) {
        let is_produce = frame.starts_with(&ApiKey::Produce.code().to_be_bytes());
        let Some(link) = self.network.get(connection).filter(|_| is_produce) else { return };
        let now_us = self.machines[link.machine].clock.time(self.now).monotonic_us;
        // A single node knows the quota, because it acknowledged the change itself. A node in a cluster may not have
        // learned of it yet.
        if !self.model.is_cluster {
            self.model.quotas.on_known(link, now_us);
        }
        let found = self.model.quotas.check_produce(link, connection, now_us, frame.len() as u64);
        self.model.violations.extend(found);
    }
}
