//! Row-level security hides rows from queries without an error, while the log has the changes of all rows.

use connect_api::{Error, Result};
use connect_cdc::TableId;
use connect_db_connections::postgres::{Connection, HIDES_ROWS};

/// What the user can do.
pub const REMEDY: &str = "Give the user BYPASSRLS, or a policy with USING (true). To read only the visible rows \
    on purpose, give the table a statement in snapshot.select.statement.overrides.";

/// Fails if the user may not see all rows of the table.
pub async fn check(connection: &mut Connection, oid: u32, id: &TableId) -> Result<()> {
    let sql = format!("SELECT 1 FROM pg_catalog.pg_class c WHERE c.oid = '{oid}' AND {HIDES_ROWS}");
    if connection.query(&sql).await?.is_empty() {
        return Ok(());
    }
    Err(Error::failed(format_args!("Row-level security hides rows of {id} from the user. {REMEDY}"))
        .permanent())
}
