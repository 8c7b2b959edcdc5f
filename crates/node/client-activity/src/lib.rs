//! The table of clients and their recent activity. Each shard keeps one, and the command line and the console add them
//! up. A table forgets names to stay small, but never counts.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

mod recent;
mod table;
#[cfg(test)]
mod tests;

pub use protocol::extensions::clients::{Activity, Client, Tally};
pub use recent::{Recent, WINDOW_MINUTES};
pub use table::{Grouping, MEASURES, Table};
