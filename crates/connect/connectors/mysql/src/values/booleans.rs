//! Debezium's `TinyIntOneToBooleanConverter`, the only class that `converters` can name. A snapshot sees a `BOOLEAN` as
//! `TINYINT(1)`, so without it the field's type depends on whether the table's DDL was in the binlog.

use std::rc::Rc;

use connect_api::{Config, ConfigError};
use connect_cdc::{Patterns, TableId};

use crate::catalog::{Column, Kind, Table};

const CLASSES: [&str; 2] = [
    "io.debezium.connector.binlog.converters.TinyIntOneToBooleanConverter",
    "io.debezium.connector.mysql.converters.TinyIntOneToBooleanConverter",
];

/// One converter for each alias in `converters`.
pub struct Booleans(Vec<Selection>);

struct Selection {
    /// Empty for all columns.
    columns: Patterns,
    checks_length: bool,
}

impl Booleans {
    pub fn new(config: &Config) -> Result<Booleans, ConfigError> {
        config
            .list("converters")
            .iter()
            .map(|alias| Selection::new(config, alias))
            .collect::<Result<_, _>>()
            .map(Booleans)
    }

    /// The table with `BOOLEAN` as the kind of each selected column.
    pub fn apply(&self, id: &TableId, mut table: Rc<Table>) -> Rc<Table> {
        for index in 0..table.columns.len() {
            if self.0.iter().any(|selection| selection.includes(id, &table.columns[index])) {
                Rc::make_mut(&mut table).columns[index].kind = Kind::Boolean;
            }
        }
        table
    }
}

impl Selection {
    fn new(config: &Config, alias: &str) -> Result<Selection, ConfigError> {
        let setting = |name: &str| {
            let key = format!("{alias}.{name}");
            let value = config.originals().get(&key).map_or("", |value| value.trim());
            (key, value)
        };
        let (key, class) = setting("type");
        if class.is_empty() {
            // Debezium's manual once had these keys with the prefix `converters.`.
            let message = format!(
                "{key} is missing. The keys of a converter begin with its alias, not with \"converters.\"."
            );
            return Err(ConfigError::about("converters", message));
        }
        if !CLASSES.contains(&class) {
            let message = format!(
                "{key} must be {}. The worker loads no Java classes. A transform can change a column's type.",
                CLASSES[0]
            );
            return Err(ConfigError::about("converters", message));
        }
        let (key, selector) = setting("selector");
        let columns =
            Patterns::parse(selector).map_err(|error| ConfigError::invalid(&key, selector, error))?;
        let (key, checker) = setting("length.checker");
        let checks_length = match &*checker.to_ascii_lowercase() {
            "" | "true" => true,
            "false" => false,
            _ => {
                return Err(ConfigError::invalid(&key, checker, "Expected value to be either true or false"));
            }
        };
        Ok(Selection { columns, checks_length })
    }

    fn includes(&self, id: &TableId, column: &Column) -> bool {
        column.kind == Kind::Integer(1)
            && !column.is_zero_filled
            && (column.length == Some(1) || !self.checks_length)
            && (self.columns.is_empty() || self.columns.matches(&format!("{id}.{}", column.name)))
    }
}

#[cfg(test)]
mod tests {
    use connect_api::testing::properties;

    use super::*;
    use crate::tests::catalog_after;

    /// The names of the boolean columns, or the error.
    fn booleans(more: &[(&str, &str)]) -> String {
        let mut given = properties(&[("converters", "b"), ("b.type", CLASSES[0])]);
        given.extend(properties(more));
        let keys = connect_api::ConfigDef::new().key(connect_api::Key::list("converters"));
        let booleans = match Booleans::new(&keys.parse(&given).unwrap()) {
            Ok(booleans) => booleans,
            Err(error) => return error.message,
        };
        let catalog = catalog_after(&[
            "create table t (a tinyint(1), b tinyint(1) unsigned, c tinyint, d tinyint(1) zerofill, e smallint(1))",
        ]);
        let id = TableId::new("d", "t");
        let table = booleans.apply(&id, catalog.table(&id).unwrap().clone());
        table
            .columns
            .iter()
            .filter(|column| column.kind == Kind::Boolean)
            .map(|column| &*column.name)
            .collect()
    }

    #[test]
    fn the_settings_select_the_columns() {
        for (settings, expected) in [
            (&[][..], "ab"),
            (&[("converters", "")], ""),
            (&[("b.type", CLASSES[1])], "ab"),
            (&[("b.length.checker", "False")], "abc"),
            (&[("b.selector", "other.*, D.t.[bc]")], "b"),
            (&[("b.selector", "t.a")], ""),
            (
                &[
                    ("converters", "b,c"),
                    ("b.selector", "d.t.a"),
                    ("c.type", CLASSES[0]),
                    ("c.selector", "d.t.b"),
                ],
                "ab",
            ),
        ] {
            assert_eq!(booleans(settings), expected, "{settings:?}");
        }
        assert!(
            booleans(&[("converters", "c"), ("converters.c.type", CLASSES[0])])
                .starts_with("c.type is missing")
        );
        for (key, value) in [("b.type", "com.example.Dates"), ("b.selector", "("), ("b.length.checker", "no")]
        {
            assert!(booleans(&[(key, value)]).contains(key), "{key}");
        }
    }
}
