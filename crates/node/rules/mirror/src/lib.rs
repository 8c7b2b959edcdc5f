//! Mirrors without I/O: their state in the metadata, and the rules by which a mirror copies and promotes
//! (decision 0031). The service and the simulator share these rules.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

mod alignment;
pub mod compaction;
pub mod copying;
pub mod keys;
pub mod promotion;
pub mod state;
#[cfg(test)]
mod tests;
pub mod topic_configs;

pub use alignment::{Alignment, SourceLog, align};
pub use command::Position;
pub use protocol::extensions::client_ids::MIRROR as CLIENT_ID;
pub use protocol::extensions::mirror_command as command;

/// How far the end of a mirror raises the leader epochs. The source may go on to elect leaders, and their epochs must
/// not meet those of the new records, or the source could never find out what it has to discard.
pub const ENDING_EPOCH_GAP: i32 = 1000;

/// A cluster with a mirror gives out producer ids from here on. Other clusters count up from 0 and never get this far.
pub const PRODUCER_IDS_MIN: i64 = 1 << 40;

/// Where the producer ids of a cluster continue when it gets a mirror. The source may have had a mirror too, so the
/// place depends on the cluster. It is below 2^53, which clients in JavaScript can still represent.
pub fn first_producer_id(cluster_id: &str) -> i64 {
    // FNV-1a
    let mix = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    let hash = cluster_id.bytes().fold(0xcbf2_9ce4_8422_2325, mix);
    // The last bytes of the id hardly reach the high bits, so the low ones are used.
    PRODUCER_IDS_MIN + ((hash & 0x0fff_ffff) << 24).cast_signed()
}
