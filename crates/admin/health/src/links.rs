//! The brokers that other brokers cannot reach. Each broker of Barnabas probes its peers, and reports the failures.

use std::collections::BTreeMap;

use client::messages::DescribeConfigsResponse;
use client::protocol::extensions::status::{self, UNREACHABLE_PEERS};

use crate::Problem;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkFailure {
    pub from: i32,
    pub to: i32,
    /// The address and the cause.
    pub reason: String,
}

impl LinkFailure {
    /// From a broker's response to [`failures_request`](crate::failures_request).
    pub fn in_response(from: i32, response: &DescribeConfigsResponse) -> Vec<LinkFailure> {
        let failure = |(to, reason): (&str, &str)| {
            Some(LinkFailure { from, to: to.parse().ok()?, reason: reason.to_owned() })
        };
        status::failures(response, UNREACHABLE_PEERS)
            .filter(|(_, reason)| !reason.is_empty())
            .filter_map(failure)
            .collect()
    }

    /// The peers for which the broker has no verdict yet.
    pub fn pending(response: &DescribeConfigsResponse) -> impl Iterator<Item = i32> {
        status::failures(response, UNREACHABLE_PEERS)
            .filter(|(_, reason)| reason.is_empty())
            .filter_map(|(to, _)| to.parse().ok())
    }
}

/// One problem for each broker that cannot be reached.
pub(crate) fn problems<'a>(failures: impl Iterator<Item = &'a LinkFailure>) -> Vec<Problem> {
    let mut by_broker = BTreeMap::new();
    for failure in failures {
        by_broker
            .entry(failure.to)
            .or_insert_with(|| (Vec::new(), failure.reason.clone()))
            .0
            .push(failure.from);
    }
    by_broker
        .into_iter()
        .map(|(broker, (peers, reason))| Problem::BrokerUnreachableByPeers { broker, peers, reason })
        .collect()
}

/// Clients reach only one of the brokers that advertise the same address.
pub(crate) fn shared_addresses(addresses: &[(i32, String)]) -> Vec<Problem> {
    let mut by_address: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for (broker, address) in addresses {
        by_address.entry(address).or_default().push(*broker);
    }
    let shared = by_address.into_iter().filter(|(_, brokers)| brokers.len() > 1);
    shared.map(|(address, brokers)| Problem::AddressShared { brokers, address: address.to_owned() }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Facts;

    #[test]
    fn broken_links_and_shared_addresses_are_problems() {
        let failure = |(from, to)| LinkFailure { from, to, reason: "a:1: refused".into() };
        let facts = Facts {
            link_failures: [(2, 1), (3, 1), (1, 4)].map(failure).into(),
            offline_brokers: vec![4],
            addresses: vec![(1, "a:1".into()), (2, "b:1".into()), (3, "b:1".into())],
            ..Facts::default()
        };
        let expected = [
            "broker 4 is offline",
            "brokers 2, 3 are unable to replicate from broker 1 at a:1: refused",
            "brokers 2, 3 are all advertised as b:1: correct advertised.listeners",
        ];
        assert_eq!(Vec::from_iter(facts.problems().iter().map(Problem::to_string)), expected);
    }
}
