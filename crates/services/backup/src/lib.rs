//! Continuous backup of a running cluster to an object store, and the restore of a new cluster from it (decision 0029).
//!
//! Each broker runs a `Writer`, which is a client of the cluster. The writers cooperate only through the bucket.
//! `restore` and `verify` get a `Bucket`, which has no method that writes.

mod bucket;
mod cluster;
mod error;
mod keys;
mod manifest;
#[cfg(test)]
mod model;
mod repository;
mod request;
pub mod restore;
mod sealing;
mod snapshot;
mod source;
mod verify;
mod writer;

pub use bucket::{Bucket, StoreBucket, WritableBucket};
pub use cluster::{LiveCluster, NodeMetadata};
pub use error::{Error, Result};
pub use manifest::{Manifest, Summary};
pub use repository::Repository;
pub use sealing::EncryptionKey;
pub use snapshot::{Snapshot, SpecialTopics};
pub use verify::{Verified, verify};
pub use writer::{Newest, Settings, Status, Writer};
