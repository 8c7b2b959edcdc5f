//! Puts names and text into SQL.

/// The name of a database, a table or a column, in backticks.
pub fn quote_name(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// A string literal. The meaning of a backslash depends on `sql_mode`, so text that has one is written in hexadecimal.
pub fn quote_text(text: &str) -> String {
    if text.contains(['\\', '\0']) {
        let digits: String = text.bytes().map(|byte| format!("{byte:02x}")).collect();
        format!("_utf8mb4 x'{digits}'")
    } else {
        format!("'{}'", text.replace('\'', "''"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_stay_inside() {
        assert_eq!(quote_name("a`b"), "`a``b`");
        assert_eq!(quote_text("it's"), "'it''s'");
        assert_eq!(quote_text("\\'"), "_utf8mb4 x'5c27'");
    }
}
