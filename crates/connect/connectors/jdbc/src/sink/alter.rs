//! The statements that change one column, and keep the rest of its definition.

use connect_api::{Error, Result};

use super::evolution::Change;
use crate::database::{Column, Connection, Dialect, TableName, managed_comment};

pub async fn statements(
    connection: &mut Connection,
    table: &TableName,
    column: &Column,
    change: &Change,
) -> Result<Vec<String>> {
    let dialect = connection.dialect();
    let quoted = table.quoted(dialect);
    let name = dialect.name(&column.name);
    let action = match (dialect, change) {
        (Dialect::Postgres, Change::Type(wider)) => format!("ALTER {name} TYPE {wider}"),
        (Dialect::Postgres, Change::AllowNull) => format!("ALTER {name} DROP NOT NULL"),
        // MySQL drops what the statement does not repeat: the default, the collation, AUTO_INCREMENT, the comment.
        (Dialect::MySql, _) => {
            let created = connection.texts(&format!("SHOW CREATE TABLE {quoted}")).await?.concat().concat();
            let start = format!("{name} {}", column.type_name);
            let rest = created.lines().find_map(|line| line.trim_start().strip_prefix(&start));
            let rest = rest.ok_or_else(|| Error::failed("SHOW CREATE TABLE does not have its definition"))?;
            format!(
                "MODIFY {name} {}",
                mysql_definition(column, change, rest.strip_suffix(',').unwrap_or(rest))
            )
        }
        (Dialect::Sqlite, _) => return rebuild(connection, table, column, change).await,
    };
    Ok(vec![format!("ALTER TABLE {quoted} {action}")])
}

/// `rest` follows the type in the old definition.
fn mysql_definition(column: &Column, change: &Change, rest: &str) -> String {
    let Change::Type(wider) = change else {
        return format!("{}{}", column.type_name, rest.replacen(" NOT NULL", " NULL", 1));
    };
    let comment = managed_comment(column.feeder.as_deref());
    // MySQL allows only an expression as the default of its long types.
    if wider == "longtext"
        && let Some((start, default)) = rest.split_once(" DEFAULT ")
        && let Some(default) = default.strip_suffix(&format!(" COMMENT '{comment}'"))
    {
        return format!("{wider}{start} DEFAULT ({default}) COMMENT '{comment}'");
    }
    let is_unsigned = column.type_name.contains("unsigned") && wider.starts_with("decimal");
    format!("{wider}{}{rest}", if is_unsigned { " unsigned" } else { "" })
}

/// SQLite cannot change a column, so the table is created again, with its rows, indexes and triggers.
async fn rebuild(
    connection: &mut Connection,
    table: &TableName,
    column: &Column,
    change: &Change,
) -> Result<Vec<String>> {
    let dialect = Dialect::Sqlite;
    let is_table = format!("= {} COLLATE NOCASE", dialect.text(table.table()));
    let references = format!(
        "SELECT 1 FROM pragma_foreign_keys, sqlite_schema s, pragma_foreign_key_list(s.name) k \
         WHERE foreign_keys AND k.\"table\" {is_table}"
    );
    // Dropping the table would run the key's `ON DELETE`.
    if !connection.texts(&references).await?.is_empty() {
        return Err(Error::failed("a foreign key refers to the table"));
    }
    let query = format!(
        "SELECT sql FROM sqlite_schema WHERE tbl_name {is_table} AND sql NOT NULL ORDER BY type <> 'table', rowid"
    );
    let mut definitions = connection.texts(&query).await?.concat().into_iter();
    let name = format!("{} /* {} */", dialect.name(&column.name), managed_comment(column.feeder.as_deref()));
    let typed = format!("{name} {}", column.type_name);
    let (old, new) = match change {
        Change::Type(wider) => (typed, format!("{name} {wider}")),
        Change::AllowNull => (format!("{typed} NOT NULL"), typed),
    };
    let created = definitions.next().filter(|created| created.matches(&old).count() == 1);
    let created = created.ok_or_else(|| Error::failed("its definition is not as the sink writes it"))?;
    let columns = connection.table(table).await?.into_iter().flat_map(|table| table.columns);
    let stored: Vec<String> =
        columns.filter(|column| !column.is_computed).map(|column| dialect.name(&column.name)).collect();
    let quoted = table.quoted(dialect);
    let copying = [
        format!("CREATE TABLE temp.barnabas_rows AS SELECT {} FROM main.{quoted}", stored.join(",")),
        format!("DROP TABLE main.{quoted}"),
        created.replace(&old, &new),
        format!("INSERT INTO main.{quoted} SELECT * FROM temp.barnabas_rows"),
        "DROP TABLE temp.barnabas_rows".to_owned(),
    ];
    Ok(copying.into_iter().chain(definitions).collect())
}
