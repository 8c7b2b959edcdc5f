//! A shard's view of the cluster, and its own place in it. Subsystems only read it.

mod internal_topics;
mod new_partitions;
mod routing;
mod usage;
mod view;

pub(crate) use internal_topics::InternalTopic;
pub use routing::{follower_client_id, shard_of, shard_of_follower};
pub(crate) use view::{
    Cluster, Endpoint, PartitionState, Topic, deleted_meanwhile, is_internal, unknown_name,
};
