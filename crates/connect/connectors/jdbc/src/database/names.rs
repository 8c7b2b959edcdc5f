//! The name of a table, with the schema and the catalog before it.

use std::fmt;

use super::Dialect;

/// One to three parts. The last is the table's own name.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct TableName(pub Vec<String>);

impl TableName {
    /// Reads names between commas. Dots divide the parts. A part may stand in double quotes or backticks.
    pub fn parse_list(text: &str) -> Vec<TableName> {
        let (mut names, mut parts, mut part) = (Vec::new(), Vec::new(), String::new());
        let (mut characters, mut quote) = (text.chars().peekable(), None);
        loop {
            match (characters.next(), quote) {
                (Some(next), Some(open)) if next != open || characters.next_if_eq(&open).is_some() => {
                    part.push(next)
                }
                (Some(_), Some(_)) => quote = None,
                (Some(open @ ('"' | '`')), None) => quote = Some(open),
                (Some('.'), None) => parts.push(std::mem::take(&mut part)),
                (end @ (Some(',') | None), _) => {
                    parts.push(std::mem::take(&mut part));
                    names.push(TableName(std::mem::take(&mut parts)));
                    if end.is_none() {
                        names.retain(|name| !name.table().is_empty());
                        return names;
                    }
                }
                (Some(next), None) => part.push(next),
            }
        }
    }

    pub fn table(&self) -> &str {
        self.0.last().map_or("", String::as_str)
    }

    /// PostgreSQL's schema, or MySQL's database.
    pub fn namespace(&self) -> Option<&str> {
        self.0.iter().nth_back(1).map(String::as_str)
    }

    /// The whole name, and each shorter one that leaves out the first parts.
    pub fn spellings(&self) -> impl Iterator<Item = TableName> {
        (0..self.0.len()).map(|skipped| TableName(self.0.iter().skip(skipped).cloned().collect()))
    }

    pub fn quoted(&self, dialect: Dialect) -> String {
        self.0.iter().map(|part| dialect.name(part)).collect::<Vec<_>>().join(".")
    }
}

impl fmt::Display for TableName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.join("."))
    }
}
