//! Restores one topic into a running cluster. The topic is the copy of a mirror without a source, to which this
//! client writes. So it gets its old offsets, is replicated as usual, and refuses producers until it is whole.

mod appends;
mod groups;
mod steps;

pub use groups::{GroupOutcome, RestoredGroup};
pub use steps::{RestoredTopic, TopicOptions, TopicRestore};
