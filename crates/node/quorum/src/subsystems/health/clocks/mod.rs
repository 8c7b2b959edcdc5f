//! Compares this node's wall clock with those of the other nodes (decision 0039). Each of their times is kept as an
//! offset from this node's monotonic clock, so it stays right when the wall clock jumps, and while the node is cut off.

mod own_clock;
mod skew;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use actor::turn::Turn;
use platform::{ClusterClock, Time};
use protocol::extensions::heartbeat::clocks::ClockReading;

use own_clock::OwnClock;
use skew::{Comparison, Skews};

/// How long a node that has found the quorum's leader waits for the clocks that it lacks. Kafka's nodes and those of
/// older releases never report theirs.
const START_WAIT_MS: i64 = 30_000;
/// A node that has not reported for this long is silent.
const SILENCE_MS: i64 = 10_000;
const POLL_INTERVAL_MS: i64 = 200;
/// Raft wakes the actor more often, except after the last other node has left.
const WAKE_UP_MS: i64 = 2000;
/// The shards are not woken for a smaller change of the median.
const JITTER_MS: u64 = 100;
const PEERS_MAX: usize = 4096;

/// The nodes of the cluster, as far as this node knows them.
#[derive(Debug, Default)]
pub(crate) struct Members {
    /// The voters and the unfenced brokers.
    pub expected: BTreeSet<i32>,
    pub fenced: BTreeSet<i32>,
    pub leader: Option<i32>,
    /// False with `barnabas.defaults=kafka`.
    pub guards_own_clock: bool,
}

#[derive(Debug)]
struct PeerClock {
    /// Of the last two readings.
    offsets_ms: [i64; 2],
    /// When the peer has last reported its time, to this node or to the leader. It may be before this node's start.
    heard_ms: i64,
}

impl PeerClock {
    /// A message that was held up, as by a pause of either node, makes a clock look behind. So one such reading does
    /// not count.
    fn offset_ms(&self) -> i64 {
        self.offsets_ms[0].max(self.offsets_ms[1])
    }
}

/// Its own times are monotonic milliseconds.
#[derive(Debug)]
pub(crate) struct Clocks {
    own: i32,
    peers: BTreeMap<i32, PeerClock>,
    /// `None` until the node has found a leader.
    waits_until_ms: Option<i64>,
    polled_ms: i64,
    current: ClusterClock,
    skews: Skews,
    own_clock: OwnClock,
}

impl Clocks {
    pub fn new(own: i32) -> Clocks {
        Clocks {
            own,
            peers: BTreeMap::new(),
            waits_until_ms: None,
            polled_ms: 0,
            current: ClusterClock::default(),
            skews: Skews::default(),
            own_clock: OwnClock::default(),
        }
    }

    /// `last_write_ms` is when the previous process last wrote to the metadata directory.
    pub fn on_start(&mut self, last_write_ms: i64, now: Time) {
        self.own_clock.on_start(last_write_ms, now);
    }

    pub fn current(&self) -> ClusterClock {
        self.current
    }

    pub fn on_reading(&mut self, reading: ClockReading, now: Time) {
        let is_full = self.peers.len() >= PEERS_MAX && !self.peers.contains_key(&reading.node);
        if reading.node == self.own || is_full {
            return;
        }
        let offset_ms = reading.wall_ms.saturating_sub(monotonic_ms(now));
        let previous_ms = self.peers.get(&reading.node).map_or(offset_ms, |peer| peer.offsets_ms[1]);
        let heard_ms = monotonic_ms(now).saturating_sub(reading.age_ms);
        self.peers.insert(reading.node, PeerClock { offsets_ms: [previous_ms, offset_ms], heard_ms });
    }

    /// All clocks that this node knows, with its own.
    pub fn readings(&self, now: Time) -> Vec<ClockReading> {
        let peers = self.peers.iter().map(|(node, peer)| ClockReading {
            node: *node,
            wall_ms: peer.offset_ms().saturating_add(monotonic_ms(now)),
            age_ms: monotonic_ms(now).saturating_sub(peer.heard_ms),
        });
        peers.chain([ClockReading { node: self.own, wall_ms: now.wall_ms, age_ms: 0 }]).collect()
    }

    /// At the start, any step may bring the first members or clocks, and the shards must know before they get logs.
    pub fn is_poll_due(&self, now: Time) -> bool {
        self.is_starting(now) || monotonic_ms(now) >= self.polled_ms + POLL_INTERVAL_MS
    }

    pub fn deadline_us(&self) -> Option<u64> {
        let is_idle = self.peers.is_empty()
            && matches!(self.current, ClusterClock::Alone | ClusterClock::Guarded { .. });
        (!is_idle).then(|| (self.polled_ms + WAKE_UP_MS).unsigned_abs() * 1000)
    }

    /// Compares the clocks, and reports those that are wrong. Returns true if `current` has changed.
    pub fn poll(&mut self, members: &Members, turn: &mut Turn<'_>) -> bool {
        let now_ms = monotonic_ms(turn.now);
        self.polled_ms = now_ms;
        if members.leader.is_some() {
            self.waits_until_ms.get_or_insert(now_ms + START_WAIT_MS);
        }
        // A silent member keeps its say. Otherwise a node that is cut off would trust its own clock.
        self.peers.retain(|node, peer| {
            members.expected.contains(node)
                || members.fenced.contains(node)
                || now_ms.saturating_sub(peer.heard_ms) < SILENCE_MS
        });
        let comparison = Comparison::new(self.own, self.readings(turn.now));
        self.skews.report(&comparison, members.leader, turn);
        let guarded = self.own_clock.poll(turn.now);
        let next = match self.cluster_clock(&comparison, members, turn.now) {
            ClusterClock::Alone if members.guards_own_clock => guarded,
            clock => clock,
        };
        let has_changed = differ(self.current, next);
        if has_changed {
            self.current = next;
        }
        has_changed
    }

    fn is_starting(&self, now: Time) -> bool {
        self.waits_until_ms.is_none_or(|until_ms| monotonic_ms(now) < until_ms)
    }

    fn cluster_clock(&self, comparison: &Comparison, members: &Members, now: Time) -> ClusterClock {
        let is_unknown = |node: &&i32| **node != self.own && !self.peers.contains_key(node);
        let awaited =
            if self.is_starting(now) { members.expected.iter().filter(is_unknown).count() } else { 0 };
        match comparison.median_with_unknown(awaited) {
            None => ClusterClock::Awaited,
            Some(_) if self.peers.is_empty() => ClusterClock::Alone,
            Some(median) => ClusterClock::Known {
                median_offset_ms: median.wall_ms.saturating_sub(monotonic_ms(now)),
                has_skew: comparison.skewed().next().is_some(),
            },
        }
    }
}

fn differ(left: ClusterClock, right: ClusterClock) -> bool {
    match (left, right) {
        (
            ClusterClock::Known { median_offset_ms: left_ms, has_skew: left_has_skew },
            ClusterClock::Known { median_offset_ms: right_ms, has_skew: right_has_skew },
        ) => left_ms.abs_diff(right_ms) > JITTER_MS || left_has_skew != right_has_skew,
        (ClusterClock::Guarded { offset_ms: left_ms }, ClusterClock::Guarded { offset_ms: right_ms }) => {
            left_ms.abs_diff(right_ms) > JITTER_MS
        }
        _ => left != right,
    }
}

fn monotonic_ms(now: Time) -> i64 {
    now.monotonic_ms().cast_signed()
}
