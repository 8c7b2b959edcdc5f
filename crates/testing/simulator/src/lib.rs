//! Runs whole nodes in a single thread, together with their clients, network, clocks and disks. A seed determines
//! everything that happens. The nodes run the production code. Everything around them is simulated, and the seed
//! decides when and how it fails.
//!
//! `world` is the event loop, `node` holds the actors of a node, and `clients` contains the programs that talk to the
//! nodes. `invariants` contains the properties that must hold, one per file. Nothing in this crate is part of a
//! production node.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

pub mod coverage;
pub mod run;

mod acl_races;
mod added_broker;
mod audit;
mod balancing;
mod cleaning;
mod clients;
mod clock;
mod commands;
mod content;
mod disk;
mod disk_promises;
mod effects;
mod fault_periods;
mod faults;
mod file_damage;
mod hanging_transactions;
mod in_sync_faults;
mod invariants;
mod isolation;
mod late_fetches;
mod late_markers;
mod link_faults;
mod log_contents;
mod log_damage;
mod log_gaps;
mod mirrors;
mod model;
mod mutes;
mod network;
mod node;
mod outage;
mod packet_loss;
mod peers;
mod power_cuts;
mod producer_states;
mod replica_changes;
mod replicas;
mod restart;
mod rolling_restart;
mod scheduler;
mod schema_registry;
mod sick_nodes;
mod targeted_faults;
mod tiered;
mod trace;
mod truncations;
mod watcher;
mod world;

pub use run::{Options, Report, run};
pub use tiered::setup::is_tiered;
