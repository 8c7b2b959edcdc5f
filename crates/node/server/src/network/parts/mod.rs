//! Processes a large Produce request in parts while it is still arriving. `splitter` cuts it at partition boundaries
//! into separate requests, and `joiner` merges their responses into a single response, the same as the unsplit request
//! would have received. This module does no I/O.

mod cursor;
mod joiner;
mod splitter;
#[cfg(test)]
mod tests;

use bytes::Bytes;

pub use joiner::{JoinError, ResponseJoiner};
pub use splitter::{Malformed, Sizes, SplitDecision, Splitter};

/// Describes a frame that is a part of a larger request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Part {
    pub api_version: i16,
    /// Whether this part's first topic continues the last topic of the previous part.
    pub continues_topic: bool,
    pub is_last: bool,
}

/// One frame without its length prefix. It holds either a whole request or one part of a split request, which is
/// encoded as a request of its own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    pub bytes: Bytes,
    pub part: Option<Part>,
}

impl Frame {
    pub fn whole(bytes: Bytes) -> Frame {
        Frame { bytes, part: None }
    }
}

/// Whether a frame is either an unsplit request or the last part of a split one.
pub fn ends_request(part: Option<Part>) -> bool {
    part.is_none_or(|part| part.is_last)
}
