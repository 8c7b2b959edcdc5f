//! The metadata image of the committed records, and how far the shards have applied it.

mod commit;

use std::sync::Arc;

use actor::config::NodeConfig;
use actor::event::ShardId;
use metadata::configs::StaticConfig;
use metadata::image::{Loader, MetadataImage};
use types::Offset;

#[derive(Debug)]
pub(crate) struct Images {
    node: Arc<NodeConfig>,
    config: Arc<StaticConfig>,
    /// The metadata state built from the committed records below `applied`.
    loader: Loader,
    /// Committed records below this offset have been applied to `loader`.
    applied: Offset,
    /// The offset of the last record in the image most recently sent to the shards.
    published: Option<i64>,
    published_kraft_version: i16,
    /// The records after the last published image, up to this offset, change nothing that the shards use.
    unchanged_through: i64,
    /// The offset of the last published image that deletes topics. New topics may take the names of the deleted ones
    /// once every shard has applied that image.
    deletion_published: Option<i64>,
    /// For each shard, the metadata offset up to which it has applied images.
    shard_offsets: Vec<i64>,
    /// The offset of the last published image in which the ACLs may have changed.
    acls_published: i64,
}

impl Images {
    /// `loader` has the state of the records below `applied`.
    pub fn new(node: Arc<NodeConfig>, config: Arc<StaticConfig>, loader: Loader, applied: Offset) -> Images {
        let shards = if node.is_broker { usize::from(node.shards.max(1)) } else { 0 };
        Images {
            node,
            config,
            loader,
            applied,
            published: None,
            published_kraft_version: 0,
            unchanged_through: -1,
            deletion_published: None,
            shard_offsets: vec![-1; shards],
            acls_published: -1,
        }
    }

    pub fn loader(&self) -> &Loader {
        &self.loader
    }

    /// The image of the committed records below `applied`. The shards may not have it yet.
    pub fn head(&self) -> &MetadataImage {
        self.loader.head()
    }

    pub fn applied(&self) -> Offset {
        self.applied
    }

    pub fn published(&self) -> Option<i64> {
        self.published
    }

    pub fn shards(&self) -> usize {
        self.shard_offsets.len()
    }

    pub fn on_applied_by_shard(&mut self, shard: ShardId, offset: i64) {
        debug_assert!(usize::from(shard.0) < self.shards(), "only these shards get images");
        if let Some(applied) = self.shard_offsets.get_mut(usize::from(shard.0)) {
            *applied = offset.max(*applied);
        }
    }

    /// Whether the shards have applied a change of the ACLs that is newer than `offset`.
    pub fn has_applied_acls_after(&self, offset: i64) -> bool {
        offset < self.acls_published && self.current_metadata_offset() >= self.acls_published
    }

    /// The metadata offset to report in heartbeats. Up to this offset, every shard has applied all records that affect
    /// it.
    pub(crate) fn current_metadata_offset(&self) -> i64 {
        let applied = self.applied_by_shards();
        match self.published {
            Some(published) if applied >= published => applied.max(self.unchanged_through),
            _ => applied,
        }
    }

    /// The offset up to which every shard has applied the metadata.
    pub(crate) fn applied_by_shards(&self) -> i64 {
        self.shard_offsets.iter().copied().min().unwrap_or(i64::MAX)
    }
}
