//! The limits, and who gets a place when they are reached.

use std::collections::BTreeMap;
use std::io::Read;
use std::net::{IpAddr, TcpListener, TcpStream};
use std::sync::Arc;

use super::*;
use crate::network::roles::Role;

const SECOND_US: u64 = 1_000_000;

/// One client fits, and each overflow has two places.
fn small_limits() -> Arc<ConnectionLimits> {
    let limits = Arc::new(ConnectionLimits::default());
    let overrides = BTreeMap::from([(ip(99), 0)]);
    limits.set(ConnectionBounds {
        total_max: 1,
        per_ip_max: 9,
        spare_files: 16,
        overrides,
        ..Default::default()
    });
    limits
}

fn ip(host: u8) -> IpAddr {
    IpAddr::from([10, 0, 0, host])
}

/// Returns the slot of a connection that is over the limit, and the other end of its socket.
fn overflow(limits: &Arc<ConnectionLimits>, host: u8, now_us: u64) -> Option<(Slot, TcpStream)> {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    client.set_nonblocking(true).unwrap();
    let reached = limits.take(ip(host)).unwrap_err();
    Some((limits.take_overflow(&listener.accept().unwrap().0, ip(host), reached, now_us)?, client))
}

fn is_closed(mut client: &TcpStream) -> bool {
    client.read(&mut [0]).is_ok()
}

#[test]
fn only_clients_are_refused_and_the_finding_names_the_holder() {
    let limits = small_limits();
    let mut node = limits.take(ip(1)).unwrap();
    node.classify(Role::Node, None, 0).unwrap();
    let mut leak = limits.take(ip(2)).expect("a node does not count");
    leak.classify(Role::Client, Some("User:shop".into()), 0).unwrap();
    let classify = |role| overflow(&limits, 3, 0).unwrap().0.classify(role, None, 0);
    assert_eq!([Role::Node, Role::Operator].map(classify), [Ok(()), Ok(())]);
    assert!(overflow(&limits, 99, 0).is_none());
    assert!(limits.review(1, 0).is_none(), "a barred address is no incident");
    assert_eq!(classify(Role::Client), Err(LimitReached::Total(1)));
    let finding = limits.review(1, 59 * SECOND_US).unwrap();
    assert_eq!(finding.cause, "max.connections is reached: 1");
    assert!(finding.evidence.contains("1 of them from 10.0.0.2; User:shop has 1"), "{finding:?}");
    assert!(limits.review(1, 60 * SECOND_US).is_none(), "the limit is reached, but nobody is refused");
    assert_eq!(classify(Role::Client), Err(LimitReached::Total(1)));
    drop(leak);
    assert!(limits.review(1, 5 * SECOND_US).is_none());
    assert!(!limits.needs_review());
}

#[test]
fn silent_connections_cannot_hold_the_overflow() {
    let limits = small_limits();
    let _leak = limits.take(ip(2)).unwrap();
    let _dialed = limits.take_dialed(Some((ip(1), 9092).into()));
    let silent = [(); 2].map(|()| overflow(&limits, 2, 0).unwrap());
    assert!(overflow(&limits, 2, 1).is_none(), "the others get time for their logins");
    let node = overflow(&limits, 1, 1).unwrap();
    testkit::wait_until(|| is_closed(&silent[0].1));
    let later = overflow(&limits, 2, SECOND_US).unwrap();
    testkit::wait_until(|| is_closed(&silent[1].1));
    let _other = overflow(&limits, 3, 2 * SECOND_US).unwrap();
    testkit::wait_until(|| is_closed(&later.1));
    assert!(!is_closed(&node.1), "the oldest stays, because it has a node's address");
    limits.review(1, 11 * SECOND_US).unwrap();
    testkit::wait_until(|| is_closed(&node.1));
}

#[test]
fn the_quota_of_a_nodes_address_refuses_only_clients_and_is_no_finding() {
    let limits = small_limits();
    let _dialed = limits.take_dialed(Some((ip(1), 9092).into()));
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let socket = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    let reached = LimitReached::Rate { until_us: 1 };
    assert!(limits.take_overflow(&socket, ip(2), reached, 0).is_none());
    let classify = |role| limits.take_overflow(&socket, ip(1), reached, 0).unwrap().classify(role, None, 0);
    assert_eq!([Role::Node, Role::Operator, Role::Client].map(classify), [Ok(()), Ok(()), Err(reached)]);
    assert!(limits.review(1, 0).is_none());
}

#[test]
fn random_connections_never_exceed_the_descriptors() {
    for seed in 0..20 {
        let mut random = platform::Random::new(seed);
        let limits = Arc::new(ConnectionLimits::default());
        let bounds = ConnectionBounds { total_max: 99, per_ip_max: 6, ..Default::default() };
        limits.set(ConnectionBounds { open_files_max: Some(10), spare_files: 16, ..bounds });
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let socket = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let mut slots: Vec<Slot> = Vec::new();
        for step in 0..500 {
            let now_us = step * SECOND_US / 10;
            let address = ip(random.below(3) as u8);
            let index = random.below(slots.len().max(1) as u64) as usize;
            let role = [Role::Client, Role::Operator, Role::Node][random.below(3) as usize];
            let overflow = |reached| limits.take_overflow(&socket, address, reached, now_us).ok_or(reached);
            match random.below(4) {
                0 if !slots.is_empty() => drop(slots.swap_remove(index)),
                1 if !slots.is_empty() => drop(slots[index].classify(role, Some("User:a".into()), now_us)),
                _ => slots.extend(limits.take(address).or_else(overflow)),
            }
            limits.review(1, now_us);
            assert!(slots.len() <= 10 + 16, "seed {seed}");
        }
        slots.clear();
        assert!(limits.review(1, 3600 * SECOND_US).is_none() && !limits.needs_review(), "seed {seed}");
        let free: Vec<Slot> = (0..20).filter_map(|host| limits.take(ip(host % 2)).ok()).collect();
        assert_eq!(free.len(), 10, "seed {seed}");
    }
}

#[test]
fn connections_are_counted_until_they_end() {
    let (a, b): (IpAddr, IpAddr) = ("127.0.0.1".parse().unwrap(), "::1".parse().unwrap());
    let limits = ConnectionLimits::new(3, 2, BTreeMap::new());
    let first = limits.take(a).unwrap();
    let _second = limits.take(a).unwrap();
    assert_eq!(limits.take(a).unwrap_err(), LimitReached::PerIp(2));
    let _third = limits.take(b).unwrap();
    assert_eq!(limits.take(b).unwrap_err(), LimitReached::Total(3));
    drop(first);
    assert!(limits.take(a).is_ok());
}

#[test]
fn an_override_applies_to_its_address() {
    let (a, b): (IpAddr, IpAddr) = ("10.0.0.1".parse().unwrap(), "10.0.0.2".parse().unwrap());
    let limits = ConnectionLimits::new(100, 0, BTreeMap::from([(a, 1)]));
    let _only = limits.take(a).unwrap();
    assert_eq!(limits.take(a).unwrap_err(), LimitReached::Override(1));
    assert_eq!(limits.take(b).unwrap_err(), LimitReached::PerIp(0));
}

#[test]
fn new_limits_apply_immediately() {
    let ip: IpAddr = "127.0.0.1".parse().unwrap();
    let limits = ConnectionLimits::new(1, 10, BTreeMap::new());
    let _first = limits.take(ip).unwrap();
    assert!(limits.take(ip).is_err());
    limits.set(ConnectionBounds { total_max: 2, per_ip_max: 10, ..Default::default() });
    let _second = limits.take(ip).unwrap();
    limits.set(ConnectionBounds { total_max: 9, per_ip_max: 1, ..Default::default() });
    assert!(limits.take(ip).is_err(), "the two that there are stay");
    let open_files_max = Some(2);
    limits.set(ConnectionBounds { total_max: 9, per_ip_max: 9, open_files_max, ..Default::default() });
    assert_eq!(limits.take(ip).unwrap_err(), LimitReached::OpenFiles(2));
}

#[test]
fn the_rate_of_new_connections_is_limited() {
    let limits = ConnectionLimits::new(100, 100, BTreeMap::new());
    assert_eq!(limits.throttle_us(5_000_000), None);
    limits.set(ConnectionBounds { per_second_max: Some(10), ..Default::default() });
    for _ in 0..10 {
        assert_eq!(limits.throttle_us(5_000_000), None);
    }
    assert_eq!(limits.throttle_us(5_000_000), Some(100_000));
    assert_eq!(limits.throttle_us(5_100_000), Some(100_000));
    assert_eq!(limits.throttle_us(9_000_000), None);
}
