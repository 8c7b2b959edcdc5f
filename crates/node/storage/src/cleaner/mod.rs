//! Compaction: removes the records of a log whose key has a newer record.
//!
//! A `Cleaning` is one pass over one log. It goes back and forth between two threads. A worker reads, writes and syncs
//! open files (`Cleaning::run`). The owner of the log opens, renames and removes files (`Log::continue_cleaning`).

mod filter;
mod key_map;
mod output;
mod pass;
mod source;

pub(crate) use filter::{ActiveProducer, Filter, Kept};
pub(crate) use key_map::KeyMap;
pub(crate) use output::{Output, Replacement};
pub(crate) use pass::Stage;
pub use pass::{Cleaning, CleaningOptions, CleaningStatistics};
pub(crate) use source::Source;
