//! The client's side of the balancer's jobs, for the command line and the console. [`Snapshot::read`] asks the cluster.
//! The dry run ([`Snapshot::preview`]), the progress ([`Snapshot::status`]) and the check before a stop
//! ([`Snapshot::stop_safety`]) are pure functions of the snapshot. [`start`], [`cancel`] and [`set_pinned`] write the
//! balancer's state, and the controller does the work. For a cluster without a balancer, a [`Mover`] does it.
//! The public modules hold the rules of the other jobs that both do.

pub mod access_rules;
mod cancellation;
pub mod clients;
mod error;
#[cfg(test)]
mod fixture;
pub mod groups;
pub mod hanging;
mod input;
mod job;
mod mover;
pub mod permissions;
mod preview;
pub mod quotas;
mod read;
pub mod reset;
mod safety;
mod snapshot;
mod status;
pub mod throttles;
pub mod topic_owners;
pub mod trim;
pub mod users;
mod warnings;
mod write;

pub use error::Error;
pub use job::{Job, Stage};
pub use mover::{Mover, Step};
pub use preview::{BrokerChange, PlannedMove, Preview};
pub use read::{brokers_in_maintenance, state as read_state};
pub use safety::StopSafety;
pub use snapshot::{Load, Snapshot};
pub use status::{BrokerState, BrokerStatus, Progress, RunningMove, Status};
pub use write::{cancel, has_balancer, set_pinned, start};
