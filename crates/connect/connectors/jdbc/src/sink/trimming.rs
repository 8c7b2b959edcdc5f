//! Removes a row's values from the database's reason for refusing it, because every reader of the status sees that.

use connect_api::Error;

use crate::database::Dialect;

/// MySQL's errors that name only columns and constraints: nulls, ranges, defaults, lengths, foreign keys and checks.
const MYSQL_WITHOUT_VALUES: [&str; 8] = ["1048", "1264", "1364", "1406", "1451", "1452", "3819", "4025"];
const MYSQL_DUPLICATE: &str = "1062";
const HINT: &str = "Set trim.sensitive.log=false to see the whole reason, which may quote values";

pub fn trimmed(dialect: Dialect, error: Error) -> Error {
    let marker = match dialect {
        Dialect::Postgres => " (SQLSTATE ",
        Dialect::MySql => " (error ",
        // SQLite names only columns and constraints.
        Dialect::Sqlite => return error,
    };
    // An error without a code is not the server's.
    let Some((text, code)) = error.message().rsplit_once(marker) else { return error };
    let code = code.trim_end_matches(')');
    let reason = match dialect {
        // The values of a violated constraint are in the detail, which follows the first sentence.
        Dialect::Postgres if code.starts_with("23") || code == "22001" => {
            text.split_once(". ").map_or(text, |(first, _)| first)
        }
        Dialect::MySql if MYSQL_WITHOUT_VALUES.contains(&code) => text,
        Dialect::MySql if code == MYSQL_DUPLICATE => "Duplicate entry for a unique key",
        _ => "the database refuses the row",
    };
    if reason == text {
        return error;
    }
    Error::data(format_args!("{reason}{marker}{code}). {HINT}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reason_stays_without_the_values() {
        let cases = [
            (
                Dialect::Postgres,
                "new row violates check constraint \"c\". Failing row contains (secret) (SQLSTATE 23514)",
                "new row violates check constraint \"c\" (SQLSTATE 23514). Set",
            ),
            (Dialect::Postgres, "invalid input syntax: \"secret\" (SQLSTATE 22P02)", "row (SQLSTATE 22P02)"),
            (
                Dialect::MySql,
                "Duplicate entry 'secret (error 1048)' for key 'k' (error 1062)",
                "Duplicate entry",
            ),
            (Dialect::MySql, "Column 'n' cannot be null (error 1048)", "Column 'n' cannot be null"),
            (Dialect::MySql, "the row is larger than max_allowed_packet", "max_allowed_packet"),
        ];
        for (dialect, reason, kept) in cases {
            let error = trimmed(dialect, Error::data(reason));
            assert!(error.message().contains(kept) && !error.message().contains("secret"), "{error}");
        }
    }
}
