//! Incremental snapshots: a signal names tables or their topics lack rows, and the task reads them in chunks while it follows the log.
//!
//! ```text
//! signal -> queue -> write the open watermark, read a chunk, write the close watermark -> window
//!             ^                                                                             |
//!             +------- the log reaches the close watermark: the window's rows are written <-+
//! ```
//!
//! The queue and the key of the last written chunk are part of the offset. The window is not: a restart reads it again.

mod chunks;
mod machine;
mod progress;
mod signal;
mod topic;
mod window;

pub use chunks::{Chunk, ChunkQuery, Chunks, KeyText};
pub(crate) use machine::Incremental;
