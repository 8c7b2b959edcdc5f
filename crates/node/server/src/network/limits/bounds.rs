//! The limits for the connections of clients.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;

/// The limits for connections.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConnectionBounds {
    /// `max.connections`.
    pub total_max: usize,
    /// The number of connections, with those of nodes, at which the open-file limit refuses clients.
    /// `None` means no limit.
    pub open_files_max: Option<usize>,
    /// The descriptors beyond `open_files_max`, for other nodes and the overflow.
    pub spare_files: usize,
    /// `max.connections.per.ip`. `overrides` holds the exceptions for individual addresses.
    pub per_ip_max: usize,
    pub overrides: BTreeMap<IpAddr, usize>,
    /// `max.connection.creation.rate`; `None` means no limit.
    pub per_second_max: Option<u32>,
}

/// The limit that caused a connection to be rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LimitReached {
    Total(usize),
    OpenFiles(usize),
    PerIp(usize),
    /// The limit for this address in `max.connections.per.ip.overrides`.
    Override(usize),
    /// The quota `connection_creation_rate`. The connection is held until this time, to delay its retry.
    Rate {
        until_us: u64,
    },
}

impl fmt::Display for LimitReached {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LimitReached::Total(max) => write!(f, "max.connections is reached: {max}"),
            LimitReached::OpenFiles(max) => {
                write!(
                    f,
                    "the limit of open files allows no more connections than {max}: raise it (ulimit -n)"
                )
            }
            LimitReached::PerIp(max) => write!(f, "max.connections.per.ip is reached: {max}"),
            LimitReached::Rate { .. } => f.write_str("the address is over its connection_creation_rate"),
            LimitReached::Override(max) => {
                write!(f, "the limit of this address in max.connections.per.ip.overrides is reached: {max}")
            }
        }
    }
}

impl ConnectionBounds {
    pub(super) fn limit_of(&self, ip: IpAddr) -> (usize, LimitReached) {
        match self.overrides.get(&ip) {
            Some(max) => (*max, LimitReached::Override(*max)),
            None => (self.per_ip_max, LimitReached::PerIp(self.per_ip_max)),
        }
    }

    /// The size of each of the two overflows. A place takes two descriptors, so half of the spare ones remain.
    pub(super) fn overflow_max(&self) -> usize {
        (self.spare_files / 8).min(128)
    }
}
