//! Asks the server for the labels and defaults that `SHOW CREATE TABLE` has damaged.
//!
//! The servers show definitions in a character set of three bytes, which has `?` for an emoji. The binlog has only the
//! number of a label, so every change would get the damaged one. These queries need no privilege beyond `SELECT`.

use std::collections::BTreeMap;

use connect_api::Result;
use connect_cdc::TableId;
use connect_db_connections::mysql::quote_name;

use crate::catalog::{Column, Kind, Literal, Table};
use crate::ddl::Correction;
use crate::server::{Server, quote_table};

/// An `ENUM` has up to 65,535 labels, and a recursion ends after 1,000 steps by default.
const DEEP_RECURSION: &str = "SET autocommit = @@autocommit /*!80003 , cte_max_recursion_depth = 65536 */ /*M!100202 , max_recursive_iterations = 65536 */";

/// The corrections for a table that the server has just shown.
pub async fn corrections(server: &mut Server, table: &Table) -> Result<BTreeMap<String, Correction>> {
    let mut corrections = BTreeMap::new();
    for column in &table.columns {
        let members = members(server, &table.id, column).await?;
        let correction = Correction { members, default: default(server, &table.id, column).await? };
        if correction != Correction::default() {
            corrections.insert(column.name.clone(), correction);
        }
    }
    Ok(corrections)
}

/// The true labels, if there is a doubt. `None` also if the server cannot tell, or has other labels by now.
pub async fn members(server: &mut Server, id: &TableId, column: &Column) -> Result<Option<Vec<String>>> {
    if !column.has_doubtful_members {
        return Ok(None);
    }
    // The first row gives `label` the column's type. Each further row stores a number in it, and so gets that label.
    let number = if column.kind == Kind::Set { "1 << n" } else { "n + 1" };
    let sql = format!(
        "WITH RECURSIVE labels (n, label) AS (SELECT 0, t.{} {} UNION ALL SELECT n + 1, {number} FROM labels WHERE n < {}) \
         SELECT label FROM labels WHERE n > 0 ORDER BY n",
        quote_name(&column.name),
        from_no_row(id, column),
        column.members.len()
    );
    server.rows_if_allowed::<0>(DEEP_RECURSION).await?;
    let rows = server.rows_if_allowed(&sql).await?.unwrap_or_default();
    let labels: Vec<String> = rows.into_iter().map(|[label]| label).collect();
    let is_same = labels.len() == column.members.len()
        && labels.iter().zip(&column.members).all(|(label, shown)| may_be_shown_as(label, shown));
    Ok(is_same.then_some(labels))
}

/// MySQL shows such a default in hexadecimal. MariaDB does not.
async fn default(server: &mut Server, id: &TableId, column: &Column) -> Result<Option<Literal>> {
    let Some(Literal::Text(shown, _)) = &column.default else { return Ok(None) };
    if !shown.contains(['?', char::REPLACEMENT_CHARACTER]) {
        return Ok(None);
    }
    let sql = format!("SELECT DEFAULT(t.{}) {}", quote_name(&column.name), from_no_row(id, column));
    let rows = match server.typed_rows(&sql).await {
        Err(error) if !error.is_retriable() => return Ok(None),
        rows => rows?,
    };
    let Some(mysql_async::Value::Bytes(bytes)) = rows.into_iter().flatten().next() else { return Ok(None) };
    if column.kind == Kind::Binary {
        return Ok(Some(Literal::Bytes(bytes)));
    }
    Ok(String::from_utf8(bytes).ok().map(|text| Literal::Text(text, None)))
}

/// One row in which `t` has the column, without reading the table.
fn from_no_row(id: &TableId, column: &Column) -> String {
    let name = quote_name(&column.name);
    format!("FROM (SELECT 1) one LEFT JOIN (SELECT {name} FROM {} LIMIT 0) t ON FALSE", quote_table(id))
}

fn may_be_shown_as(label: &str, shown: &str) -> bool {
    let damaged = label.chars().map(|character| if character.len_utf8() == 4 { '?' } else { character });
    label == shown
        || damaged.eq(shown.chars())
        || !label.is_empty() && shown.contains(char::REPLACEMENT_CHARACTER)
}
