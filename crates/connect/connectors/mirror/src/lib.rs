//! MirrorMaker 2: the connectors that copy topics, the offsets of groups and heartbeats from one cluster to another,
//! with the topics, records and source offsets of Java's. `docs/connect/mirrormaker.md` is the manual.

mod admin;
mod checkpoint;
mod clients;
mod dedicated;
mod flow;
mod formats;
mod heartbeat;
mod jobs;
mod keys;
mod policy;
mod positions;
mod source;
#[cfg(test)]
mod tests;
mod work;

pub use dedicated::{MirrorFlow, MirrorPlan, plan_mirroring};

/// Adds the three connectors to a catalog.
pub fn register(plugins: &mut connect_api::Plugins) {
    plugins.add_source::<source::MirrorSource>();
    plugins.add_source::<checkpoint::MirrorCheckpoint>();
    plugins.add_source::<heartbeat::MirrorHeartbeat>();
}
