//! The runs in which the controller's balancer works: their settings, and their end, which waits for the balancer.

use platform::Random;

use crate::invariants::durability::Death;
use crate::world::{SECOND, World, WorldEvent};

/// The time that the balancer may take beyond the usual end of a run. It plans only every 10 s while something is in
/// the way, and a broker that was sick holds up optional moves for 30 s.
const OVERTIME_MAX: u64 = 45 * SECOND;
/// After the last move, brokers have this long to delete logs, and clients to find the new leaders.
const REST_MIN: u64 = 3 * SECOND;
const CHECK_INTERVAL: u64 = SECOND / 2;

#[derive(Clone, Copy, Debug)]
pub struct Setup {
    mode: &'static str,
    bytes_per_second: u64,
    moves_per_broker: u64,
    /// -1 if brokers that are down are not replaced.
    broker_gone_ms: i64,
}

impl Setup {
    /// The balancer needs a broker to fill and to drain, so it works mostly in runs that add one.
    pub fn of(seed: u64, nodes: usize, adds_broker: bool) -> Option<Setup> {
        let mut random = Random::new(seed ^ 0xba1a_2ce0_0000_0000);
        let is_used = nodes > 1 && random.one_in(if adds_broker { 2 } else { 10 });
        is_used.then(|| Setup {
            mode: ["off", "scaling", "scaling", "continuous"][random.below(4) as usize],
            bytes_per_second: [20_000, 200_000, 50 << 20][random.below(3) as usize],
            moves_per_broker: [1, 4][random.below(2) as usize],
            broker_gone_ms: [-1, -1, 300][random.below(3) as usize],
        })
    }

    pub fn controller_properties(setup: Option<Setup>) -> Vec<(&'static str, String)> {
        let Some(setup) = setup else { return vec![("barnabas.balancer.mode", "off".into())] };
        vec![
            ("barnabas.balancer.mode", setup.mode.into()),
            ("barnabas.balancer.bytes.per.second", setup.bytes_per_second.to_string()),
            ("barnabas.balancer.moves.per.broker", setup.moves_per_broker.to_string()),
            ("barnabas.balancer.broker.gone.ms", setup.broker_gone_ms.to_string()),
            ("barnabas.balancer.join.delay.ms", "500".into()),
            ("barnabas.balancer.interval.ms", "2000".into()),
        ]
    }

    pub fn is_continuous(self) -> bool {
        self.mode == "continuous"
    }
}

impl World {
    /// Whether the balancer has had nothing to do for a while. If not, the caller asks again later.
    pub fn is_balancer_at_rest(&mut self) -> bool {
        let Some((_, image)) = self.model.newest_image.clone().filter(|_| self.model.balancing.is_used)
        else {
            return true;
        };
        let Some(unfinished) = self.model.balancing.unfinished(&image, &self.model) else {
            let is_at_rest = self.now >= self.model.balancing.changed_at + REST_MIN;
            if is_at_rest {
                self.model.balancing.awaited_since = None;
            }
            return is_at_rest;
        };
        if self.now > *self.model.balancing.awaited_since.get_or_insert(self.now) + OVERTIME_MAX {
            let waiting = image.balancer_state().waiting().unwrap_or("nothing");
            self.model
                .violation(format!("the balancer does not finish: {unfinished}. It waits for: {waiting}"));
        }
        false
    }

    /// Restarts those of the first brokers that the balancer has unregistered while they were only cut off or stalled.
    /// Their operator undoes the removal, and a broker registers only when it starts.
    pub fn restart_unregistered_brokers(&mut self) {
        self.schedule(CHECK_INTERVAL, WorldEvent::RestartUnregisteredBrokers);
        let Some((_, image)) = self.model.newest_image.clone() else { return };
        for machine in 0..self.model.nodes {
            let Some(node) = &self.machines[machine].node else { continue };
            let incarnation = node.quorum.inspect().incarnation_id;
            if image.cluster.broker(machine as i32 + 1).is_some() {
                continue;
            }
            if self.model.balancing.registered.contains(&incarnation) && !node.is_stopping {
                self.coverage.count("balancer", "broker restarted to register again");
                self.model.fault_periods.add(machine, self.now + SECOND);
                self.model.skip_response_times_until(self.now + 5 * SECOND);
                self.take_down(machine, Death::Kill);
            }
        }
    }
}
