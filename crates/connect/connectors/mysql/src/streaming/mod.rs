//! Follows the binlog. `cursor` knows where it is, `lookahead` removes rows that are rolled back,
//! `reader` runs the connection, and `rows` and `statements` handle the two kinds of events that make records.

mod cursor;
mod drift;
mod lookahead;
mod reader;
mod rows;
mod statements;
mod unlogged;

#[cfg(test)]
pub use cursor::Cursor;
pub use reader::Reader;
