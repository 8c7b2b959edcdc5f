//! Reads the statements that change tables and databases.
//!
//! The server has accepted each statement, so the parser checks nothing. It takes what decides the shape of a row, and
//! steps over the rest: indexes, partitions, engines and expressions.

mod alteration;
mod column;
mod foreign_keys;
mod statement;
mod tokens;

use std::collections::BTreeMap;

use crate::catalog::Literal;

pub use alteration::{Alteration, Placement};
pub use foreign_keys::{Action, ForeignKey, foreign_keys};
pub use statement::{Statement, parse};

/// The settings of the session that ran a statement, as far as they change its meaning.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Session {
    /// The database of names that have none.
    pub database: String,
    pub is_mariadb: bool,
    /// `sql_mode` has `NO_BACKSLASH_ESCAPES`.
    pub has_plain_backslashes: bool,
    /// `sql_mode` refuses values that do not fit. The history does not keep this.
    pub is_strict: bool,
    /// The character set of a new database that names none.
    pub server_charset: Option<String>,
    /// The zone of a `TIMESTAMP` column's default. `None` is UTC.
    pub time_zone: Option<String>,
    /// `Some` if the statement is the answer to `SHOW CREATE TABLE`, which has `?` for each emoji. It holds what further
    /// queries have found, by the names of the columns.
    pub corrections: Option<BTreeMap<String, Correction>>,
}

impl Session {
    /// The session of the definitions that the server shows.
    pub fn of_server(database: &str, is_mariadb: bool) -> Session {
        Session {
            database: database.to_owned(),
            is_mariadb,
            corrections: Some(BTreeMap::new()),
            ..Session::default()
        }
    }
}

/// The true labels and the true default of a column. `None` leaves them as the statement has them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Correction {
    pub members: Option<Vec<String>>,
    pub default: Option<Literal>,
}
