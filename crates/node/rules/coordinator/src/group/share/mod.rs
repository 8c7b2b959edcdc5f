//! A share group (KIP-932). Several members can have the same partition, because the partition's leader locks single
//! records. So a member gets its target assignment at once, without waiting for other members.
//!
//! A partition is assigned only when the share coordinator has a state for it. The group records which states exist,
//! and has the broker create and delete them with a `ShareTask`.

mod assignor;
mod describe;
mod heartbeat;
mod modern;
mod offsets;
mod records;
mod state;
mod task;

pub use describe::described_share_topic;
pub(crate) use describe::{describe, describe_offsets, refuse_describe, refuse_describe_offsets};
pub(crate) use heartbeat::{heartbeat, refused_heartbeat};
pub(crate) use offsets::{alter_offsets, delete_offsets, delete_states_first, refuse_alter, refuse_delete};
pub use offsets::{refused_share_alteration, refused_share_deletion};
pub(crate) use records::{RECORD_TYPES, replay};
pub(crate) use state::{ShareGroup, Update};
pub use task::ShareTask;
pub(crate) use task::on_task_done;
