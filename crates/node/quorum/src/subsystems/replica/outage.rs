//! Tells the operator when a running node has lost the quorum's leader for longer than an election takes. The check has
//! no timer: a node without a leader wakes up for raft's elections and retries anyway.

use actor::event::{Effect, Level};
use actor::turn::Turn;

use super::Replica;

/// How long the node may be without a leader before it warns.
const GRACE_US: u64 = 5_000_000;
/// The interval between the warnings of one outage.
const REPEAT_US: u64 = 60_000_000;

/// The time in which this node has no leader.
#[derive(Debug)]
pub(super) struct Outage {
    since_us: u64,
    warned_us: Option<u64>,
}

impl Replica {
    pub fn poll_outage(&mut self, turn: &mut Turn<'_>) {
        // A leader of another history does not end an outage that the operator has been told of.
        let has_warned = self.outage.as_ref().is_some_and(|outage| outage.warned_us.is_some());
        let has_leader =
            self.raft.has_working_leader(turn.now) && (!has_warned || self.is_leader_confirmed());
        watch(&mut self.outage, has_leader, self.node.is_broker, turn);
    }
}

/// Logs the beginning and the end of an outage. A broker stays ready during an outage, because it still serves the
/// partitions that it leads.
fn watch(outage: &mut Option<Outage>, has_leader: bool, is_broker: bool, turn: &mut Turn<'_>) {
    let now_us = turn.now.monotonic_us;
    let Outage { since_us, warned_us } =
        outage.take().unwrap_or(Outage { since_us: now_us, warned_us: None });
    let seconds = now_us.saturating_sub(since_us) / 1_000_000;
    let text = if has_leader {
        warned_us.map(|_| format!("there is an active controller again, after {seconds} s"))
    } else {
        let is_due = now_us >= warned_us.map_or(since_us + GRACE_US, |at| at + REPEAT_US);
        *outage = Some(Outage { since_us, warned_us: is_due.then_some(now_us).or(warned_us) });
        is_due.then(|| {
            format!(
                "this node has reached no active controller for {seconds} s. Topics and leaders cannot change without \
                 one: check that a majority of the controllers runs and can be reached"
            )
        })
    };
    let Some(text) = text else { return };
    // The end is a warning too, so that a log at the default level shows it.
    turn.log(Level::Warning, text);
    if !is_broker {
        turn.effects.push(Effect::Serving(has_leader));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use platform::Time;

    /// Each row has a time in milliseconds, whether the node has a leader, and a part of the expected warning.
    const ROWS: [(u64, bool, Option<&str>); 11] = [
        (0, true, None),
        (1_000, false, None),
        (5_999, false, None),
        (6_500, true, None),
        (10_000, false, None),
        (14_999, false, None),
        (15_000, false, Some("no active controller for 5 s")),
        (74_999, false, None),
        (75_000, false, Some("no active controller for 65 s")),
        (80_000, true, Some("controller again, after 70 s")),
        (81_000, true, None),
    ];

    #[test]
    fn a_long_outage_is_logged_and_only_a_node_without_a_broker_stops_serving() {
        for is_broker in [false, true] {
            let mut outage = None;
            for (now_ms, has_leader, expected) in ROWS {
                let mut effects = Vec::new();
                watch(
                    &mut outage,
                    has_leader,
                    is_broker,
                    &mut Turn {
                        now: Time { monotonic_us: now_ms * 1000, wall_ms: 0 },
                        effects: &mut effects,
                    },
                );
                if expected.is_some() && !is_broker {
                    assert!(matches!(effects.pop(), Some(Effect::Serving(serves)) if serves == has_leader));
                }
                match (&effects[..], expected) {
                    ([], None) => {}
                    ([Effect::Log { level: Level::Warning, text }], Some(part)) if text.contains(part) => {}
                    _ => panic!("at {now_ms} ms: {effects:?}"),
                }
            }
        }
    }
}
