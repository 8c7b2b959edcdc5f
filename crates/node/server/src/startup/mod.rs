//! Builds a node from its configuration, runs it, and shuts it down.

pub mod container;
pub mod node;
mod node_config;
pub mod process;
pub mod start_check;
