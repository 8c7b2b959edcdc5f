//! Follows the binlog. `cursor` knows where it is, `reader` runs the connection, and `rows` and `statements` handle the
//! two kinds of events that make records.

mod cursor;
mod reader;
mod rows;
mod statements;

#[cfg(test)]
pub use cursor::Cursor;
pub use reader::Reader;
