//! Reads remote records. A read never waits: it uses what the `Cache` has, and otherwise queues a download and returns
//! `Miss::Pending`. The caller repeats it when a download of its partition is done.

mod block;
mod cache;
mod content;
mod indexes;
mod reader;
#[cfg(test)]
mod tests;

pub use cache::{Cache, Downloaded};
pub use reader::{Reader, RemoteRead, TimeSearch};

/// Why a read has no result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Miss {
    /// A download runs or waits for its turn.
    Pending,
    /// A download has failed. It is repeated after a backoff, during which reads are `Pending`.
    Failed,
    /// The segment with this offset lacks a part, or has a batch that cannot be decoded.
    Damaged(types::Offset),
    /// No remote segment has this offset.
    NoSegment(types::Offset),
}
