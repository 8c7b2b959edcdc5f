//! The marks that waiting fetches and fetch sessions leave on a partition, to be told when it changes.

use actor::event::ShardId;
use actor::fetch_part::PartitionFetch;
use actor::message::WorkId;

use crate::runtime::Origin;

/// A waiting fetch, and the shard that keeps it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Watcher {
    pub shard: ShardId,
    pub id: WorkId,
}

impl Watcher {
    /// The fetch for which shard `own` runs a part.
    pub fn of(origin: Origin, own: ShardId) -> Watcher {
        match origin {
            Origin::Gather(id) => Watcher { shard: own, id },
            Origin::There(shard, id) => Watcher { shard, id },
        }
    }
}

/// Identifies a fetch session: the shard that holds the client's connection, and the session id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SessionKey {
    pub shard: ShardId,
    pub session: i32,
}

/// What a session gets when the partition changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OnChange {
    /// The result of a read. This spares a fetch on another shard the round trip to ask for it.
    Records,
    /// Only a notice, because the last records have not reached the consumer yet, or because the session is on this
    /// shard and can read for itself.
    Notice,
    /// Nothing, because the session has had its notice.
    Nothing,
}

#[derive(Clone, Debug)]
pub(crate) struct PartitionWatch {
    /// The fetch offset is where the last read has ended.
    pub item: PartitionFetch,
    pub on_change: OnChange,
}
