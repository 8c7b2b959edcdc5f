//! The version ranges, header versions and listeners of each API.

use std::fmt;

use crate::ApiKey;

/// An inclusive range of versions. It is empty if `max < min`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Versions {
    pub min: i16,
    pub max: i16,
}

impl Versions {
    pub const fn new(min: i16, max: i16) -> Versions {
        Versions { min, max }
    }

    pub const fn contains(self, version: i16) -> bool {
        self.min <= version && version <= self.max
    }

    /// The highest version that is in both ranges.
    pub fn highest_common(self, other: Versions) -> Option<i16> {
        let version = self.max.min(other.max);
        (version >= self.min && version >= other.min).then_some(version)
    }

    pub fn iter(self) -> impl Iterator<Item = i16> {
        self.min..=self.max
    }
}

impl fmt::Display for Versions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.min == self.max { write!(f, "{}", self.min) } else { write!(f, "{}-{}", self.min, self.max) }
    }
}

/// The role of the node that a listener belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Listener {
    Broker,
    Controller,
}

/// The listeners on which an API is served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListenerSet {
    pub broker: bool,
    pub controller: bool,
}

impl ListenerSet {
    pub const fn contains(self, listener: Listener) -> bool {
        match listener {
            Listener::Broker => self.broker,
            Listener::Controller => self.controller,
        }
    }
}

impl ApiKey {
    pub const fn code(self) -> i16 {
        self as i16
    }

    /// The name that Kafka's tools print.
    pub const fn name(self) -> &'static str {
        self.row().name
    }

    /// All versions that Kafka 4 has, including those that are not released for general use.
    pub const fn versions(self) -> Versions {
        self.row().versions
    }

    /// The lowest version that can be decoded and encoded. It is below `versions` if Kafka 4 has removed some (KIP-896).
    pub const fn oldest_version(self) -> i16 {
        self.row().oldest
    }

    /// Whether Kafka 3.9 serves this version, and Kafka 4 does not.
    #[inline]
    pub const fn is_legacy(self, version: i16) -> bool {
        // No API has lost a version above 3, so most requests need no look at the table.
        version <= 3 && version < self.versions().min && version >= self.oldest_version()
    }

    /// The stable versions of this API in Kafka 4.4, the newest supported release.
    pub const fn stable_versions(self) -> Versions {
        self.row().stable
    }

    /// The stable versions of this API in Kafka 4.3, the release before the newest supported one. Empty if Kafka 4.3
    /// does not have the API.
    #[inline]
    pub const fn previous_stable_versions(self) -> Versions {
        self.row().before
    }

    pub const fn is_flexible(self, version: i16) -> bool {
        version >= self.row().flexible_from
    }

    /// Returns the request header version for an API version. An unknown API version is treated like the newest known
    /// version.
    pub const fn request_header_version(self, version: i16) -> i16 {
        if self.is_flexible(version) { 2 } else { 1 }
    }

    /// The version of the response header. It is always 0 for ApiVersions, because the client does not know yet
    /// which versions the broker supports (KIP-511).
    pub const fn response_header_version(self, version: i16) -> i16 {
        if self.is_flexible(version) && !matches!(self, ApiKey::ApiVersions) { 1 } else { 0 }
    }

    pub const fn listeners(self) -> ListenerSet {
        self.row().listeners
    }

    /// Whether a broker forwards the request to the controller, in an Envelope.
    pub const fn is_forwarded(self) -> bool {
        self.row().forwarded
    }
}

impl fmt::Display for ApiKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
