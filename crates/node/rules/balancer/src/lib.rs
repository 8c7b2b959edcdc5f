//! The rules of balancing: the planner, which the controller, the command line and the console share, and the format
//! of the balancer's state in the metadata. Nothing here does I/O or knows the time.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

mod cluster;
mod plan;
mod planner;
pub mod state;

pub use cluster::{Broker, Cluster, Directory, Goals, Mobility, Partition, Role};
pub use plan::{DirectoryMove, Move, Obstacle, Plan, Reason, Shortage};
pub use planner::{plan, tolerance};
