//! The features with which a node's registration says which extensions it supports, since Kafka's nodes and older
//! releases may lack them. They are never finalized, so their level stays 0 and any node can register.

/// A controller that reads health reports.
pub const HEALTH_REPORTS: &str = "barnabas.health.reports";
/// A broker that reports the logs of leaderless partitions.
pub const LOG_REPORTS: &str = "barnabas.log.reports";
/// From this level of `LOG_REPORTS` on, a broker verifies its replica before the others are removed, and reports that.
pub const LOG_REPORTS_WITH_VERIFICATION: i16 = 2;
/// A broker that keeps producers out of mirrored topics.
pub const MIRRORS: &str = "barnabas.mirrors";
/// From this level of `MIRRORS` on, a broker can lead a copy that is tiered. A controller of 0.5 checks that.
pub const MIRRORS_WITH_TIERING: i16 = 2;
/// A broker that probes its peers and takes part in handovers. It resigns as a leader with an AlterPartition request
/// whose ISR is only the successor, which other controllers refuse as invalid (decision 0033).
pub const HANDOVERS: &str = "barnabas.handovers";
/// A node that knows `barnabas.defaults`. The defaults for replicas apply once all nodes have it.
pub const SAFE_DEFAULTS: &str = "barnabas.safe.defaults";
