//! The parts into which work is split between the shards of a node, and where their results go.

use actor::event::ShardId;
use actor::message::{Part, WorkId};

/// Identifies the `Gather` that receives this shard's results for a request. A `Gather` merges the results of all
/// shards into one response.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Origin {
    /// The `Gather` is on this shard.
    Gather(WorkId),
    /// The `Gather` is on another shard.
    There(ShardId, WorkId),
}

/// A part that a subsystem wants a shard of this node to run. The reply comes back with `id`.
#[must_use]
pub(crate) struct LocalPart {
    pub to: ShardId,
    pub id: WorkId,
    pub part: Part,
}
