//! One connection to PostgreSQL, for queries, pipelines and replication, and the text forms of its values.
//!
//! Every session uses UTF-8, ISO dates, exact floats and hexadecimal `bytea`, whatever the server's defaults are.

pub mod array;
mod conditions;
mod connection;
pub mod datetime;
mod error;
#[cfg(test)]
mod fuzz;
mod login;
pub mod oid;
mod options;
mod quoting;
mod replication;
mod row;
mod ssl;
mod statement;
mod wire;

pub use conditions::{HIDES_ROWS, IS_NOT_NULL};
pub use connection::{Connection, Reply};
pub use error::{Error, Result};
pub use options::{Options, Target};
pub use quoting::{bytea, quote_literal, quote_name};
pub use replication::{Lsn, Replicated, UNIX_MICROS_AT_2000};
pub use row::{Column, Row};
pub use ssl::{Ssl, SslMode};
pub use wire::Reader;
