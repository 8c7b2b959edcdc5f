//! Runs whole nodes in one thread, with their clients, network, clocks and disks. One seed decides everything that
//! happens. The nodes are the production code; everything around them is simulated and fails as the seed says.
//!
//! `world` is the event loop, `node` holds the actors of a node, `clients` the programs that talk to the nodes, and
//! `invariants` what must hold, one file each. Nothing in this crate is part of a node in production.

pub mod coverage;
pub mod run;

mod added_broker;
mod audit;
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
mod hanging_transactions;
mod in_sync_faults;
mod invariants;
mod late_fetches;
mod log_damage;
mod log_gaps;
mod model;
mod mutes;
mod network;
mod node;
mod peers;
mod power_cuts;
mod replicas;
mod restart;
mod rolling_restart;
mod scheduler;
mod targeted_faults;
mod trace;
mod world;

pub use run::{Options, Report, run};
