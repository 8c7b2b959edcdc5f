//! One interface to PostgreSQL, MySQL and SQLite.

mod address;
mod catalog;
mod connection;
mod dialect;
mod kind;
mod mysql;
mod names;
mod postgres;
mod script;
mod sqlite;

pub use address::Address;
pub use catalog::{Abilities, Listed, Table, UniqueKey};
pub use connection::{Cell, Connection, Purpose};
pub use dialect::Dialect;
pub use kind::{Column, FEEDER_DIGITS, Kind, MANAGED, find_column, managed_comment};
pub use names::TableName;
pub use script::{Literal, Script, write_hex};
