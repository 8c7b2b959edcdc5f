//! Message formats 0 and 1, from before Kafka 0.11. They are converted where they enter or leave, so no other code
//! knows them. Every conversion verifies the old checksum before it computes a new one.

mod down;
mod message;
mod up;

pub use down::DownConverter;
pub use message::{Message, is_legacy, message_size};
pub use up::{convert_fetched, convert_produced, convert_stored};

/// The largest uncompressed size of a batch that a broker converts for a client.
pub const CONVERTED_BYTES_MAX: usize = 64 << 20;

/// The lowest leader epoch for converted batches in a log. Messages have none, but replicas need one to compare their logs,
/// and Kafka's followers refuse a batch without one.
pub const FIRST_EPOCH: types::LeaderEpoch = types::LeaderEpoch(0);
