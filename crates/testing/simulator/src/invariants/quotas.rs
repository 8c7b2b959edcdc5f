//! Clients that share a byte quota do not exceed its rate on any one broker, no matter which shards serve their
//! connections. A connection is muted only if it has a quota, and only for as long as it takes to pay off the excess
//! bytes. All times are measured on the broker's own clock.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use crate::network::{Link, Owner};
use crate::world::{MachineIndex, SECOND};

pub const PRODUCERS: usize = 3;
pub const BYTES_PER_SECOND: u64 = 1500;
pub const BATCH_BYTES_MAX: usize = 250;
const REQUEST_BYTES_MAX: u64 = BATCH_BYTES_MAX as u64 + 100;

#[derive(Default)]
pub struct Quotas {
    /// The clients that share the quota.
    pub clients: Range<usize>,
    /// The clients with a quota of their own. They check their throttle times themselves.
    pub metered_clients: BTreeSet<usize>,
    /// The traffic of the clients that share the quota, by machine and life (the start count of its node).
    traffic: BTreeMap<(MachineIndex, u32), Traffic>,
}

#[derive(Default)]
struct Traffic {
    /// A time by which the broker is certain to have learned of the quota.
    since_us: Option<u64>,
    /// The bytes of the Produce requests that the broker has read since `since_us`.
    bytes: u64,
    connections: BTreeSet<u64>,
}

impl Traffic {
    /// The most bytes by which a correct broker may let the clients exceed their quota. The first request of a
    /// connection is never held back, and each producer may have sent requests that the other shards do not know about
    /// yet.
    fn debt_max(&self) -> u64 {
        (self.connections.len() + 2 * PRODUCERS) as u64 * REQUEST_BYTES_MAX
    }
}

impl Quotas {
    fn traffic(&mut self, link: &Link) -> Option<&mut Traffic> {
        let has_quota = matches!(link.owner, Owner::Client(client) if self.clients.contains(&client));
        has_quota.then(|| self.traffic.entry((link.machine, link.life)).or_default())
    }

    /// Notes that the broker of this connection knows the quota.
    pub fn on_known(&mut self, link: &Link, now_us: u64) {
        if let Some(traffic) = self.traffic(link) {
            traffic.since_us.get_or_insert(now_us);
        }
    }

    /// Counts a Produce request that the broker has read, and returns a violation if the broker has accepted more bytes
    /// than the quota allows.
    pub fn check_produce(&mut self, link: &Link, connection: u64, now_us: u64, bytes: u64) -> Option<String> {
        let traffic = self.traffic(link)?;
        traffic.connections.insert(connection);
        let elapsed_us = now_us.saturating_sub(traffic.since_us?);
        traffic.bytes += bytes;
        // A new token bucket starts with one second's worth of quota.
        let allowed = BYTES_PER_SECOND * (elapsed_us + SECOND) / SECOND + traffic.debt_max();
        (traffic.bytes > allowed).then(|| {
            let (machine, bytes, ms) = (link.machine, traffic.bytes, elapsed_us / 1000);
            format!(
                "node {machine} took {bytes} bytes in {ms} ms under a quota of {BYTES_PER_SECOND} bytes/s"
            )
        })
    }

    pub fn check_mute(&mut self, link: &Link, lasts_us: u64) -> Option<String> {
        if matches!(link.owner, Owner::Client(client) if self.metered_clients.contains(&client)) {
            return None;
        }
        let Some(traffic) = self.traffic(link) else {
            return Some(format!("a connection of {:?} is muted although it has no quota", link.owner));
        };
        (lasts_us > traffic.debt_max() * SECOND / BYTES_PER_SECOND)
            .then(|| format!("a connection is muted for {} ms, which no debt explains", lasts_us / 1000))
    }
}
