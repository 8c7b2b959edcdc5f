//! Quotes names and text for each database.

use std::fmt::Write;

use super::write_hex;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    Postgres,
    /// Also MariaDB.
    MySql,
    Sqlite,
}

impl Dialect {
    pub fn name(self, name: &str) -> String {
        let quote = if self == Dialect::MySql { "`" } else { "\"" };
        format!("{quote}{}{quote}", name.replace(quote, &quote.repeat(2)))
    }

    pub fn text(self, text: &str) -> String {
        let mut literal = String::new();
        self.write_text(text, &mut literal);
        literal
    }

    /// The literal is right whether or not the session treats a backslash as an escape.
    pub fn write_text(self, text: &str, out: &mut String) {
        if !text.bytes().fold(false, |found, byte| found | matches!(byte, b'\'' | b'\\' | 0)) {
            return out.extend(["'", text, "'"]);
        }
        if self == Dialect::MySql && text.contains(['\\', '\0']) {
            out.push_str("_utf8mb4 x'");
            write_hex(text.as_bytes(), out);
            return out.push('\'');
        }
        let is_postgres = self == Dialect::Postgres;
        out.push_str(if is_postgres { "E'" } else { "'" });
        for character in text.chars() {
            if character == '\'' || (character == '\\' && is_postgres) {
                out.push(character);
            }
            out.push(character);
        }
        out.push('\'');
    }

    /// What follows `INSERT … VALUES` so that a row with the same key gets the new values. All names are quoted.
    pub fn on_conflict(self, keys: &[&str], updated: &[&str]) -> String {
        let (mut clause, updated) = match (self, updated) {
            (Dialect::MySql, []) => (" ON DUPLICATE KEY UPDATE ".to_owned(), keys),
            (Dialect::MySql, _) => (" ON DUPLICATE KEY UPDATE ".to_owned(), updated),
            (_, []) => return format!(" ON CONFLICT ({}) DO NOTHING", keys.join(",")),
            _ => (format!(" ON CONFLICT ({}) DO UPDATE SET ", keys.join(",")), updated),
        };
        for name in updated {
            let _ = match self {
                Dialect::MySql => write!(clause, "{name}=VALUES({name}),"),
                _ => write!(clause, "{name}=EXCLUDED.{name},"),
            };
        }
        clause.pop();
        clause
    }

    /// What follows the columns in `CREATE TABLE`.
    pub fn table_options(self) -> &'static str {
        if self == Dialect::MySql { " DEFAULT CHARSET=utf8mb4" } else { "" }
    }

    /// SQLite must take its write lock at once: it cannot wait for the lock later in a transaction.
    pub fn begin(self) -> &'static str {
        if self == Dialect::Sqlite { "BEGIN IMMEDIATE" } else { "START TRANSACTION" }
    }
}
