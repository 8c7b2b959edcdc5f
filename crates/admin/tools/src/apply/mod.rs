//! `barnabas apply`: makes a cluster match files, or writes such a file. Each kind of resource has a module that parses,
//! reads, writes and exports it. `plan` compares all kinds in the same way, and `target` runs the steps.

mod acls;
mod command;
mod connectors;
mod file;
mod foreign;
mod groups;
mod plan;
mod prefixes;
mod protection;
mod quotas;
mod report;
mod resource;
mod schemas;
mod sources;
pub mod startup;
mod target;
#[cfg(test)]
mod tests;
mod topics;
mod users;
mod variables;
mod yaml;

pub use cluster_jobs::users::NODE_USER;
pub(crate) use command::{COMMAND_LINE, main};
