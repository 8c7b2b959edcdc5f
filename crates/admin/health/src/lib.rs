//! The one definition of a healthy cluster: a cluster is healthy if none of [`Facts::findings`] is a problem.
//! [`Facts::new`] takes the facts from the view of crate `cluster-view` and from [`Checks`]. [`observe`] reads both afresh,
//! for `barnabas cluster status`, the alerts and the console's route `health`. The console's overview has them in its
//! snapshot. Only Kafka's requests are used, so the cluster may be Apache Kafka.

mod checks;
mod events;
mod explain;
mod facts;
mod finding;
mod growth;
mod lag;
mod links;
mod observation;
mod observers;
mod problem;
mod reports;
mod rules;
mod services;
mod tiered;

pub use checks::{Checks, failures_request};
pub use client::protocol::extensions::status::TieredTopic;
pub use cluster_view::leaderless::EligibleLeaders;
pub use cluster_view::quorum::{Quorum, Voter};
pub use cluster_view::tiered::TieredTopics;
pub use events::{Event, Events, events};
pub use facts::{Facts, LogDirectory, Partition};
pub use finding::{Finding, FindingKind, findings_text};
pub use links::LinkFailure;
pub use observation::{Observation, observe};
pub use problem::{Problem, Severity};
pub use reports::NodeReports;
pub use services::ServiceFailure;

/// The most names in a problem.
pub const EXAMPLES_MAX: usize = 5;
