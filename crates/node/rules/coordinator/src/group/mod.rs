//! The group coordinator: one `GroupCoordinator` for each partition of `__consumer_offsets`.
//!
//! A command is answered immediately, waits inside its group, or produces a `Write` and is answered when that write is
//! committed. A group's offsets change only once their write is committed, so OffsetFetch never returns an offset that
//! could still be lost. `journal` explains how consumer, share and streams groups write their changes.

mod admin;
mod classic;
mod config;
mod consumer;
mod coordinator;
mod entry;
#[cfg(test)]
mod golden;
mod groups;
mod io;
mod java_order;
mod journal;
mod member_epoch;
mod member_requests;
mod modern;
mod offsets;
mod pending;
mod records;
mod refusal;
mod replay;
mod share;
mod streams;
mod subscription;
mod topic_hash;
mod turn;
mod validation;
mod view;

pub use config::{GroupConfig, GroupSettings, ProtocolConfig};
pub use consumer::{Assignor, compile_subscription};
pub use coordinator::GroupCoordinator;
pub use io::{BoundsLookup, Command, Message, Response};
pub use java_order::string_hash;
pub use offsets::CommittedOffset;
pub(crate) use records::{STRING_MAX, prefixed};
pub(crate) use replay::{check_length, versioned};
pub use share::{ShareTask, described_share_topic, refused_share_alteration, refused_share_deletion};
pub use streams::{StatusCode as StreamsStatusCode, StreamsHeartbeatReply};
pub use view::{Counts, GroupView};
