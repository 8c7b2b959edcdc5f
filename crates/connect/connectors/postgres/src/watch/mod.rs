//! Finds DDL that adds, changes or removes rows. The log has no DDL, so `state` reads the catalog from time to time, and
//! `changes` compares it with the last reading, which the offset keeps for the next task.

mod changes;
mod state;

pub use changes::Watch;
