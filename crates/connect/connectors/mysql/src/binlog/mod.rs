//! The binlog's bytes: `stream` receives packets, `frames` cuts them into events, and `events` parses those.

mod assembler;
mod cells;
mod events;
mod frames;
#[cfg(test)]
mod fuzz;
mod gtid_event;
mod input;
mod json;
mod metadata;
mod payload;
mod rows;
mod stream;

pub use cells::Storage;
pub use events::{Body, Event, Query};
pub use metadata::LoggedColumn;
pub use rows::{Layout, Operation, Rows, TableMap};
pub use stream::{Opened, Stream};
