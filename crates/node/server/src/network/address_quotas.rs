//! Enforces the `connection_creation_rate` quota: how many connections an IP address may open per second (KIP-612).

use std::collections::BTreeMap;
use std::net::{IpAddr, ToSocketAddrs};
use std::sync::mpsc;

use quota::{AddressRates, Bucket, Windows};

use crate::network::mailboxes::Mail;
use crate::system::mailbox::Sender;

/// The maximum number of IP addresses that have a token bucket. Additional addresses are not rate-limited until the
/// next sweep removes unneeded buckets.
const ADDRESSES_MAX: usize = 100_000;
/// The interval between sweeps that discard full token buckets, which need not be kept.
const SWEEP_US: u64 = 1_000_000;

#[derive(Debug, Default)]
pub struct AddressQuotas {
    /// The allowed connections per second, by IP address. The key `None` holds the default.
    rates: BTreeMap<Option<IpAddr>, f64>,
    windows: Windows,
    buckets: BTreeMap<IpAddr, Bucket>,
    next_sweep_us: u64,
}

impl AddressQuotas {
    fn resolve(hosts: &AddressRates, windows: Windows) -> AddressQuotas {
        let mut rates = BTreeMap::new();
        for (host, &rate) in hosts {
            let Some(host) = host else {
                rates.insert(None, rate);
                continue;
            };
            match (host.as_str(), 0).to_socket_addrs() {
                Ok(found) => rates.extend(found.map(|address| (Some(address.ip().to_canonical()), rate))),
                Err(error) => tracing::warn!("the connection_creation_rate of {host} has no effect: {error}"),
            }
        }
        AddressQuotas { rates, windows, ..AddressQuotas::default() }
    }

    /// Charges a new connection to the quota of `ip`. If `ip` is over its quota, charges nothing and returns the time
    /// until it may connect again.
    pub fn throttle_us(&mut self, now_us: u64, ip: IpAddr) -> Option<u64> {
        let (ip, windows) = (ip.to_canonical(), self.windows);
        let rate = *self.rates.get(&Some(ip)).or_else(|| self.rates.get(&None))?;
        if now_us >= self.next_sweep_us {
            self.next_sweep_us = now_us + SWEEP_US;
            self.buckets.retain(|_, bucket| {
                bucket.refill(now_us, windows);
                bucket.balance < bucket.rate * windows.total_seconds()
            });
        }
        if self.buckets.len() >= ADDRESSES_MAX && !self.buckets.contains_key(&ip) {
            return None;
        }
        let bucket =
            self.buckets.entry(ip).or_insert_with(|| Bucket::new(now_us, rate, windows.total_seconds()));
        bucket.refill(now_us, windows);
        if bucket.balance < 1.0 {
            return Some(((1.0 - bucket.balance) / rate * 1e6).ceil() as u64);
        }
        bucket.balance -= 1.0;
        None
    }
}

/// Resolves the host names of quotas on a thread of its own, because a name server can be slow. The thread starts with
/// the first quota.
#[derive(Default)]
pub struct QuotaResolver(Option<mpsc::Sender<AddressRates>>);

impl QuotaResolver {
    /// Sends the resolved quotas to the thread that accepts connections.
    pub fn resolve(&mut self, rates: AddressRates, windows: Windows, accepting: Sender<Mail>) {
        let changes = self.0.get_or_insert_with(|| {
            let (changes, received) = mpsc::channel::<AddressRates>();
            // If the thread cannot start, the channel closes, and the error below is logged.
            let _ = std::thread::Builder::new().name("quota-resolver".to_owned()).spawn(move || {
                for rates in received {
                    accepting.send(Mail::AddressQuotas(Box::new(AddressQuotas::resolve(&rates, windows))));
                }
            });
            changes
        });
        if changes.send(rates).is_err() {
            tracing::error!("a change of connection_creation_rate has no effect: cannot start a thread");
            self.0 = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_address_has_its_own_rate_or_the_default() {
        let rates = AddressRates::from([(None, 2.0), (Some("127.0.0.2".into()), 5.0)]);
        let mut quotas = AddressQuotas::resolve(&rates, Windows::default());
        // Each row has a time, an address, and how many of 100 connections are accepted.
        for (seconds, ip, expected) in [
            (0, "127.0.0.1", 22),
            (0, "::1", 22),
            (0, "127.0.0.2", 55),
            (0, "::ffff:127.0.0.2", 0),
            (2, "127.0.0.1", 4),
            (60, "127.0.0.1", 22),
        ] {
            let accepted =
                (0..100).filter(|_| quotas.throttle_us(seconds * 1_000_000, ip.parse().unwrap()).is_none());
            assert_eq!(accepted.count(), expected, "{ip} after {seconds} s");
        }
        assert_eq!(quotas.throttle_us(60_000_000, "127.0.0.1".parse().unwrap()), Some(500_000));
        assert_eq!(quotas.buckets.len(), 1);
    }
}
