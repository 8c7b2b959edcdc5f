//! The binlog's bytes. The library only frames the events: it knows none of MariaDB's, and its readers of rows can
//! panic.

mod cells;
mod events;
mod input;
mod json;
mod rows;
mod stream;

pub use events::{Body, Event, Query};
pub use rows::{Layout, Operation, Rows, TableMap};
pub use stream::{Opened, Stream};
