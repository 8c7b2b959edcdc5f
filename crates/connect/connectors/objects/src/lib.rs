//! The sink that writes files to S3 or to a folder. `docs/connect/s3.md` is the manual.
//!
//! `confluent` and `aiven` turn a configuration into a `plan`. The `task` gives each record to its `partition`, which
//! collects files in a `batch`. The partition's `ledger` puts closed files into the `store`, each record once.

mod aiven;
mod batch;
mod confluent;
mod evolution;
mod format;
mod keys;
mod ledger;
mod losses;
mod marker;
mod names;
mod partition;
mod plan;
mod s3;
mod store;
mod task;
mod view;

use connect_api::Plugins;

pub use aiven::AivenS3Sink;
pub use confluent::{FolderSink, S3Sink};

/// Adds all connectors of this crate to a catalog.
pub fn register(plugins: &mut Plugins) {
    plugins.add_sink::<S3Sink>();
    plugins.add_sink::<FolderSink>();
    plugins.add_sink::<AivenS3Sink>();
}

#[cfg(test)]
mod fuzz;
#[cfg(test)]
mod tests;
