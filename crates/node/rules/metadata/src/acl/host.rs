//! The host of an ACL: `*`, an IP address, or a network in CIDR notation (KIP-1276). Addresses are compared by value,
//! and an IPv4-mapped IPv6 address counts as the IPv4 address in it, in ACLs as well as for clients.

use std::net::IpAddr;

/// The length of the prefix `::ffff:0:0` of IPv4-mapped addresses.
const MAPPED_PREFIX_BITS: u32 = 96;

/// The client addresses to which an ACL applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HostPattern {
    Any,
    /// The addresses of the same family whose first `prefix_bits` bits are those of `address`.
    Network {
        address: IpAddr,
        prefix_bits: u32,
    },
    /// Any other text, such as a host name. It matches no client, as in Kafka.
    Nothing,
}

impl HostPattern {
    pub fn parse(text: &str) -> HostPattern {
        match text {
            "*" => HostPattern::Any,
            _ => network(text).unwrap_or(HostPattern::Nothing),
        }
    }

    pub fn matches(self, client: IpAddr) -> bool {
        let HostPattern::Network { address, prefix_bits } = self else { return self == HostPattern::Any };
        let equal_bits = match (address, client.to_canonical()) {
            (IpAddr::V4(own), IpAddr::V4(other)) => (own.to_bits() ^ other.to_bits()).leading_zeros(),
            (IpAddr::V6(own), IpAddr::V6(other)) => (own.to_bits() ^ other.to_bits()).leading_zeros(),
            _ => return false,
        };
        equal_bits >= prefix_bits
    }
}

fn network(text: &str) -> Option<HostPattern> {
    let (address, prefix) = text.split_once('/').map_or((text, None), |(left, right)| (left, Some(right)));
    // Java appends the scope to a link-local IPv6 address, so ACLs that were written for Kafka can have one.
    let unscoped = address.split_once('%').map(|(left, _)| left).filter(|left| left.contains(':'));
    let address: IpAddr = unscoped.unwrap_or(address).parse().ok()?;
    let address_bits: u32 = if address.is_ipv4() { 32 } else { 128 };
    let prefix_bits = match prefix {
        None => address_bits,
        Some(digits) if digits.starts_with('+') => return None,
        Some(digits) => digits.parse().ok().filter(|bits| *bits <= address_bits)?,
    };
    Some(match (address.to_canonical(), prefix_bits.checked_sub(MAPPED_PREFIX_BITS)) {
        (address @ IpAddr::V4(_), Some(prefix_bits)) => HostPattern::Network { address, prefix_bits },
        _ => HostPattern::Network { address, prefix_bits },
    })
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, Ipv6Addr};

    use platform::Random;

    use super::*;

    #[test]
    fn hosts_match_addresses_by_value() {
        for (host, client, expected) in [
            ("*", "10.0.0.1", true),
            ("*", "::1", true),
            ("10.0.0.1", "10.0.0.1", true),
            ("10.0.0.1", "10.0.0.2", false),
            ("10.0.0.1", "::ffff:10.0.0.1", true),
            ("::ffff:10.0.0.1", "10.0.0.1", true),
            ("0:0:0:0:0:0:0:1", "::1", true),
            ("FE80::1%2", "fe80::1", true),
            ("192.168.1.0/24", "192.168.1.0", true),
            ("192.168.1.0/24", "192.168.1.255", true),
            ("192.168.1.0/24", "192.168.2.0", false),
            ("192.168.1.77/25", "192.168.1.1", true),
            ("192.168.1.128/25", "::ffff:192.168.1.129", true),
            ("::ffff:10.0.0.0/104", "10.9.9.9", true),
            ("::ffff:10.0.0.0/104", "11.0.0.0", false),
            ("2001:db8::/32", "2001:db8:ffff::1", true),
            ("2001:db8::/32", "2001:db9::1", false),
            ("0.0.0.0/0", "8.8.8.8", true),
            ("0.0.0.0/0", "::1", false),
            ("::/0", "::1", true),
            ("::/0", "8.8.8.8", false),
        ] {
            assert_eq!(
                HostPattern::parse(host).matches(client.parse().unwrap()),
                expected,
                "{host} {client}"
            );
        }
    }

    #[test]
    fn other_texts_match_nothing() {
        for host in [
            "",
            "localhost",
            "10.0.0",
            "10.0.0.1%1",
            "10.0.0.0/",
            "10.0.0.0/33",
            "10.0.0.0/-1",
            "10.0.0.0/+8",
            "10.0.0.0/8/8",
            "/8",
            "::/129",
            "[::1]",
            " 10.0.0.1",
            "*/0",
        ] {
            assert_eq!(HostPattern::parse(host), HostPattern::Nothing, "{host}");
        }
    }

    #[test]
    fn a_changed_bit_matters_only_within_the_prefix() {
        let mut random = Random::new(1);
        for _ in 0..2000 {
            let bits = u128::from(random.below(u64::MAX)) << 64 | u128::from(random.below(u64::MAX));
            let width = if random.below(2) == 0 { 32 } else { 128 };
            let address = |bits: u128| match width {
                32 => IpAddr::from(Ipv4Addr::from_bits(bits as u32)),
                _ => IpAddr::from(Ipv6Addr::from_bits(bits)),
            };
            let (prefix, changed) = (random.below(width + 1), random.below(width));
            let pattern = HostPattern::parse(&format!("{}/{prefix}", address(bits)));
            let client = address(bits ^ 1 << (width - 1 - changed));
            assert_eq!(pattern.matches(client), changed >= prefix, "{pattern:?} {client}");
        }
    }
}
