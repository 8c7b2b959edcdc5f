//! Determines in advance at which endpoint this controller can reach each broker. A refused connection only proves that
//! a broker has died if the same endpoint was reachable earlier. Without this check, a firewall or a listener meant for
//! other clients would cause every healthy broker to be fenced at a controller failover.
//!
//! Every controller, active or standby, therefore connects to every unfenced broker. It tries the inter-broker listener
//! first, and then the other listeners until one accepts. The check is repeated every minute.

use std::collections::BTreeMap;

use actor::event::Address;
use metadata::image::{Broker, Cluster};

/// How often a reachable endpoint is checked again, since a firewall may start blocking it later. This is also the
/// maximum backoff after all of a broker's endpoints have failed.
const RECHECK_US: u64 = 60_000_000;
/// The initial backoff after all of a broker's endpoints have failed. It doubles with each further failed round. It
/// starts short because Kafka brokers only begin listening shortly after they are unfenced.
const RETRY_US: u64 = 100_000;
/// The delay before the next check after a previously reachable endpoint has failed. If the broker has just died, the
/// active controller fences it during this delay, which makes further checks unnecessary.
const SUSPECT_RECHECK_US: u64 = 1_000_000;

/// An endpoint that has accepted a connection, and how long that took.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ReachableEndpoint {
    pub address: Address,
    pub connect_us: u64,
}

/// One broker's endpoints, and this controller's progress in checking which of them it can reach.
#[derive(Debug, Default)]
struct BrokerEndpoints {
    /// The broker's listener addresses, with the inter-broker listener first.
    addresses: Vec<Address>,
    reached: Option<ReachableEndpoint>,
    /// The number of consecutive failed reachability checks.
    failures: usize,
    /// When the next check starts. `None` while the broker is fenced or a check is running.
    due_us: Option<u64>,
    is_fenced: bool,
}

impl BrokerEndpoints {
    /// The address to check next.
    fn next_address(&self) -> Option<&Address> {
        match &self.reached {
            Some(reached) => Some(&reached.address),
            None => self.addresses.get(self.failures % self.addresses.len().max(1)),
        }
    }

    /// Records a failed reachability check. Returns the delay before the next check, in microseconds.
    fn on_failure(&mut self) -> u64 {
        self.failures += 1;
        let count = self.addresses.len().max(1);
        if self.reached.is_some() {
            if self.failures > 1 {
                (self.reached, self.failures) = (None, 0);
            }
            SUSPECT_RECHECK_US
        } else if !self.failures.is_multiple_of(count) {
            0
        } else {
            let rounds = u32::try_from(self.failures / count).unwrap_or(u32::MAX);
            backoff::exponential(RETRY_US, RECHECK_US, rounds - 1)
        }
    }
}

/// Tracks which endpoints of the other brokers are reachable. Call `update` with each new metadata image, `take_due` to
/// get the next check to start, and `on_result` to report how that check went.
#[derive(Debug, Default)]
pub(super) struct Reachability {
    brokers: BTreeMap<i32, BrokerEndpoints>,
}

impl Reachability {
    /// Updates the set of brokers from a new metadata image. `listener` is the name of the inter-broker listener in
    /// this node's configuration.
    pub fn update(&mut self, cluster: &Cluster, own: i32, listener: &str, now_us: u64) {
        self.brokers.retain(|id, _| cluster.broker(*id).is_some());
        for broker in cluster.brokers.values().filter(|broker| broker.id != own) {
            let known = self
                .brokers
                .entry(broker.id)
                .or_insert(BrokerEndpoints { is_fenced: true, ..BrokerEndpoints::default() });
            let addresses = addresses(broker, listener);
            known.reached.take_if(|reached| !addresses.contains(&reached.address));
            let has_moved = known.addresses != addresses;
            if broker.fenced {
                known.due_us = None;
            } else if known.is_fenced || has_moved {
                known.failures = 0;
                known.due_us = (!addresses.is_empty()).then_some(now_us);
            }
            (known.addresses, known.is_fenced) = (addresses, broker.fenced);
        }
    }

    /// Returns a broker whose reachability check is due, and the address to connect to. The caller must report the
    /// check's outcome to `on_result`.
    pub fn take_due(&mut self, now_us: u64) -> Option<(i32, Address)> {
        let is_due = |known: &BrokerEndpoints| known.due_us.is_some_and(|at| at <= now_us);
        let (id, known) = self.brokers.iter_mut().find(|(_, known)| is_due(known))?;
        known.due_us = None;
        debug_assert!(known.next_address().is_some(), "a broker without an address is never due");
        Some((*id, known.next_address()?.clone()))
    }

    pub fn deadline(&self) -> Option<u64> {
        self.brokers.values().filter_map(|known| known.due_us).min()
    }

    /// Records the result of a check. `connect_us` is the time that it took to connect, or `None` if the connection
    /// failed.
    pub fn on_result(&mut self, broker: i32, address: Address, connect_us: Option<u64>, now_us: u64) {
        let Some(known) = self.brokers.get_mut(&broker).filter(|known| known.addresses.contains(&address))
        else {
            return;
        };
        let wait = match connect_us {
            Some(connect_us) => {
                (known.reached, known.failures) = (Some(ReachableEndpoint { address, connect_us }), 0);
                RECHECK_US
            }
            None => known.on_failure(),
        };
        known.due_us = (!known.is_fenced).then(|| now_us.saturating_add(wait));
    }

    /// The endpoint at which the broker has accepted a connection.
    pub fn endpoint(&self, broker: i32) -> Option<&ReachableEndpoint> {
        self.brokers.get(&broker)?.reached.as_ref()
    }
}

/// Returns a broker's addresses, starting with the address of `listener`.
fn addresses(broker: &Broker, listener: &str) -> Vec<Address> {
    let (wanted, others): (Vec<_>, Vec<_>) = broker.endpoints.iter().partition(|one| &*one.name == listener);
    wanted.into_iter().chain(others).map(|one| Address::new(&one.host, one.port)).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use metadata::image::Endpoint;
    use protocol::Str;

    use super::*;

    const SECOND: u64 = 1_000_000;

    fn cluster(fenced: bool, hosts: &[&str]) -> Cluster {
        let endpoint = |host: &&str| Endpoint {
            name: Str::from(host.to_uppercase()),
            host: Str::from(*host),
            port: 9092,
            security_protocol: 0,
        };
        let broker = Broker {
            id: 2,
            epoch: 5,
            incarnation_id: types::Uuid::ZERO,
            endpoints: hosts.iter().map(endpoint).collect(),
            features: BTreeMap::new(),
            rack: None,
            fenced,
            in_controlled_shutdown: false,
            log_dirs: Vec::new(),
            cordoned_log_dirs: None,
            registered_at: 5,
        };
        let own = Broker { id: 1, ..broker.clone() };
        let brokers = [broker, own].into_iter().map(|broker| (broker.id, Arc::new(broker))).collect();
        Cluster { brokers, ..Cluster::default() }
    }

    /// Runs the checks that are due before `until`. Only the hosts in `answers` accept connections. Returns
    /// the time of each check, in milliseconds, and its host.
    fn run(reachability: &mut Reachability, from: u64, until: u64, answers: &[&str]) -> Vec<(u64, String)> {
        let mut checks = Vec::new();
        while let Some(now) = reachability.deadline().map(|at| at.max(from)).filter(|at| *at < until) {
            let (broker, address) = reachability.take_due(now).expect("it is due");
            checks.push((now / 1000, address.host.to_string()));
            let connect_us = answers.contains(&&*address.host).then_some(500);
            reachability.on_result(broker, address, connect_us, now);
        }
        checks
    }

    #[test]
    fn all_endpoints_are_checked_until_one_accepts() {
        let mut reachability = Reachability::default();
        reachability.update(&cluster(true, &["a", "b"]), 1, "B", 0);
        assert_eq!(reachability.deadline(), None, "the broker is fenced");
        reachability.update(&cluster(false, &["a", "b"]), 1, "B", 0);
        let expected = |list: &[(u64, &str)]| -> Vec<(u64, String)> {
            list.iter().map(|(at, host)| (*at, (*host).to_owned())).collect()
        };
        let none = run(&mut reachability, 0, SECOND / 2, &[]);
        assert_eq!(none, expected(&[(0, "b"), (0, "a"), (100, "b"), (100, "a"), (300, "b"), (300, "a")]));
        assert_eq!(reachability.endpoint(2), None);
        assert_eq!(run(&mut reachability, 0, 2 * SECOND, &["a"]), expected(&[(700, "b"), (700, "a")]));
        let address = Address::new("a", 9092);
        assert_eq!(reachability.endpoint(2), Some(&ReachableEndpoint { address, connect_us: 500 }));
        assert_eq!(
            run(&mut reachability, 0, 70 * SECOND, &["a"]),
            expected(&[(60_700, "a")]),
            "a minute later"
        );
    }

    #[test]
    fn an_endpoint_counts_as_unreachable_after_two_failures() {
        let mut reachability = Reachability::default();
        reachability.update(&cluster(false, &["a"]), 1, "A", 0);
        run(&mut reachability, 0, SECOND, &["a"]);
        assert!(reachability.endpoint(2).is_some());
        run(&mut reachability, 0, 60 * SECOND + 1, &[]);
        assert!(reachability.endpoint(2).is_some(), "its broker may just have died");
        run(&mut reachability, 0, 62 * SECOND, &[]);
        assert_eq!(reachability.endpoint(2), None);
    }

    #[test]
    fn a_fenced_broker_keeps_its_reachable_endpoint_unless_it_moves() {
        for (host, is_reachable) in [("a", true), ("b", false)] {
            let mut reachability = Reachability::default();
            reachability.update(&cluster(false, &["a"]), 1, "A", 0);
            run(&mut reachability, 0, SECOND, &["a"]);
            reachability.update(&cluster(true, &[host]), 1, "A", 2 * SECOND);
            assert_eq!(reachability.deadline(), None);
            reachability.update(&cluster(false, &[host]), 1, "A", 3 * SECOND);
            assert_eq!(reachability.deadline(), Some(3 * SECOND));
            assert_eq!(reachability.endpoint(2).is_some(), is_reachable, "{host}");
        }
        let mut reachability = Reachability::default();
        reachability.update(&cluster(false, &["a"]), 1, "A", 0);
        reachability.update(&Cluster::default(), 1, "A", 0);
        assert_eq!(reachability.deadline(), None, "the broker is no longer registered");
    }
}
