//! The replication slot: its state and its creation.

use std::time::Duration;

use connect_api::{Error, Result};
use connect_db_connections::postgres::{Connection, Lsn, quote_name};
use serde_json::Value as Json;
use tokio::time::{sleep, timeout};

use crate::database::{Database, LOG_END, connect, one_row};
use crate::setup::Setup;

const BEGIN: &str = "BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ";
/// The server frees a slot a moment after its connection has closed.
const RELEASE_CHECK_INTERVAL: Duration = Duration::from_millis(20);
const RELEASE_ATTEMPTS: u32 = 50;

#[derive(Default)]
pub struct Slot {
    /// The server sends the transactions that commit from here.
    pub confirmed: Lsn,
    /// The server keeps the log from here.
    pub restart: Lsn,
    pub log_end: Lsn,
    /// The server's process that uses the slot.
    pub user: Option<i64>,
    /// Why the server has given the slot up.
    pub invalidation: Option<String>,
    /// The next checkpoint will remove log that the slot needs.
    pub is_unreserved: bool,
    pub xmin: Option<i64>,
}

/// A transaction that sees exactly the commits before `lsn`.
pub struct View {
    pub connection: Connection,
    pub lsn: Lsn,
}

/// The connector's slot, if it exists. The view's columns differ between versions, so the row is read as JSON.
pub async fn read(database: &mut Database) -> Result<Option<Slot>> {
    let name = database.setup.slot.clone();
    let sql = format!(
        "SELECT to_jsonb(s), {LOG_END}, database = current_database() FROM \
         pg_catalog.pg_replication_slots s WHERE slot_name = $1"
    );
    let Some(row) = database.connection().await?.query_with(&sql, &[Some(&name)]).await?.pop() else {
        return Ok(None);
    };
    let slot: Json = row.parse(0)?;
    if slot["plugin"] != "pgoutput" || row.text(2) != Some("t") {
        return Err(Error::config(format_args!(
            "The slot {name} has the plugin {} and the database {}, but the connector needs \
             pgoutput and {:?}. Choose another slot.name.",
            slot["plugin"], slot["database"], database.setup.options.database
        )));
    }
    let lsn = |column: &str| slot[column].as_str().and_then(|lsn| lsn.parse().ok()).unwrap_or_default();
    let is_lost = slot["wal_status"] == "lost" || slot["conflicting"] == true;
    Ok(Some(Slot {
        confirmed: lsn("confirmed_flush_lsn"),
        restart: lsn("restart_lsn"),
        log_end: row.parse(1)?,
        user: slot["active_pid"].as_i64(),
        invalidation: slot["invalidation_reason"]
            .as_str()
            .or(is_lost.then_some("wal_removed"))
            .map(str::to_owned),
        is_unreserved: slot["wal_status"] == "unreserved",
        xmin: slot["catalog_xmin"].as_str().and_then(|xmin| xmin.parse().ok()),
    }))
}

/// The same, but a slot that is in use gets a moment to become free.
pub async fn read_when_free(database: &mut Database) -> Result<Option<Slot>> {
    for _ in 0..RELEASE_ATTEMPTS {
        match read(database).await? {
            Some(Slot { user: Some(_), .. }) => sleep(RELEASE_CHECK_INTERVAL).await,
            slot => return Ok(slot),
        }
    }
    read(database).await
}

pub async fn remove(database: &mut Database) -> Result<()> {
    if read_when_free(database).await?.is_some() {
        let name = database.setup.slot.clone();
        database
            .connection()
            .await?
            .query_with("SELECT pg_drop_replication_slot($1)", &[Some(&name)])
            .await?;
        tracing::info!("The replication slot {name} is dropped.");
    }
    Ok(())
}

impl View {
    /// Creates the connector's slot, whose changes start where the view ends.
    pub async fn of_new_slot(setup: &Setup) -> Result<View> {
        let mut connection = connect(setup, true).await?;
        let mut options = "USE_SNAPSHOT";
        if setup.config.boolean("slot.failover") {
            let is_primary =
                one_row(&mut connection, "SELECT pg_is_in_recovery()").await?.text(0) == Some("f");
            if is_primary && connection.server_version() >= 170_000 {
                options = "(SNAPSHOT 'use', FAILOVER true)";
            } else {
                setup.health.report_incident(
                    "slot.failover",
                    "slot.failover has no effect: it needs a primary server of PostgreSQL 17 or newer.",
                );
            }
        }
        let view =
            create(setup, connection, &format!("{} LOGICAL pgoutput {options}", quote_name(&setup.slot)))
                .await?;
        tracing::info!("The replication slot {} is created at {}.", setup.slot, view.lsn);
        Ok(view)
    }

    /// A view of now, beside an existing slot. Only the creation of a slot tells the exact place of a view in the log.
    pub async fn of_now(setup: &Setup) -> Result<View> {
        let mut connection = connect(setup, true).await?;
        let process: u32 = one_row(&mut connection, "SELECT pg_backend_pid()").await?.parse(0)?;
        let name = format!("barnabas_snapshot_{process}");
        let mut view =
            create(setup, connection, &format!("{name} TEMPORARY LOGICAL pgoutput USE_SNAPSHOT")).await?;
        view.connection.query(&format!("DROP_REPLICATION_SLOT {name}")).await?;
        Ok(view)
    }

    /// A view for a connector that does not follow the log. Its place is not exact.
    pub async fn without_slot(setup: &Setup) -> Result<View> {
        let mut connection = connect(setup, false).await?;
        let lsn = one_row(&mut connection, &format!("{BEGIN}; SELECT {LOG_END}")).await?.parse(0)?;
        Ok(View { connection, lsn })
    }
}

async fn create(setup: &Setup, mut connection: Connection, arguments: &str) -> Result<View> {
    let seconds = setup.config.integer("create.slot.command.timeout").unsigned_abs();
    // The server waits for each open transaction as for a lock. Without a limit of its own, it would go on waiting
    // and hold the slot after the connection has closed.
    connection.query(&format!("SET lock_timeout = '{seconds}s'")).await?;
    connection.query(BEGIN).await?;
    let late = || {
        Error::retriable(format_args!(
            "A new replication slot has waited {seconds} s for open transactions. End the old ones \
             in pg_stat_activity and pg_prepared_xacts."
        ))
    };
    let command = format!("CREATE_REPLICATION_SLOT {arguments}");
    let created =
        timeout(Duration::from_secs(seconds), connection.query(&command)).await.map_err(|_| late())?;
    let rows = created.map_err(|error| match error.code() {
        Some("55P03") => late(),
        // The task's predecessor has just created it.
        Some("42710") => Error::retriable(error),
        _ => Error::from(error).context("Cannot create a replication slot"),
    })?;
    let lsn = rows
        .first()
        .ok_or_else(|| Error::failed("PostgreSQL has not reported the new slot's position."))?
        .parse(1)?;
    Ok(View { connection, lsn })
}
