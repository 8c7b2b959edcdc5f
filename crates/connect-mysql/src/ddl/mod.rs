//! Reads the statements that change tables and databases.
//!
//! The server has accepted each statement, so the parser checks nothing. It takes what decides the shape of a row, and
//! steps over the rest: indexes, partitions, engines and expressions.

mod alteration;
mod column;
mod statement;
mod tokens;

pub use alteration::{Alteration, Placement};
pub use statement::{Statement, parse};

/// The settings of the session that ran a statement, as far as they change its meaning.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Session {
    /// The database of names that have none.
    pub database: String,
    pub is_mariadb: bool,
    /// `sql_mode` has `NO_BACKSLASH_ESCAPES`.
    pub has_plain_backslashes: bool,
    /// The character set of a new database that names none.
    pub server_charset: Option<String>,
    /// The zone of a `TIMESTAMP` column's default. `None` is UTC.
    pub time_zone: Option<String>,
}
