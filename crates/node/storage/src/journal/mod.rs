//! The journal of a log directory, through which one sync makes the appends of many logs durable (decision 0044).
//!
//! An entry is a copy of bytes of a segment, and counts only while the log's directory has the `LinkFile` that it names.
//! Those bytes never change, so entries can be replayed in any order and any number of times.
//!
//! A journal file is reused when no log has a `Hold` on it. All shards share a journal: they add entries, and a disk
//! worker commits them.
//!
//! An erasure removes the copies of deleted records. It begins a generation, has the logs flushed, and removes the files
//! of all earlier generations when no log holds them any more.

mod frame;
mod link_file;
mod queue;
mod replay;
mod writer;

pub(crate) use frame::Entry;
pub(crate) use link_file::LinkFile;
pub use queue::{Commit, Journal};
pub(crate) use queue::{Hold, Outcome};
pub use replay::Replayed;
pub(crate) use replay::{Logs, replay};
