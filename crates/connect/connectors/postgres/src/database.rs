//! The task's connection for ordinary SQL. It is opened when it is needed, and again after it was lost.

use std::rc::Rc;
use std::time::Duration;

use connect_api::{Error, Result};
use connect_db_connections::postgres::{Connection, Lsn, Options, Row};
use tokio::time::{Instant, sleep};

use crate::setup::Setup;

/// A commit that waits for a synchronous standby is in the log long before other sessions see it.
const VISIBILITY_TIMEOUT: Duration = Duration::from_secs(5);
const VISIBILITY_CHECK_INTERVAL: Duration = Duration::from_millis(2);

pub struct Database {
    pub setup: Rc<Setup>,
    connection: Option<Connection>,
    /// The last answer of `txid_current_snapshot`. The transactions that had ended then need no further query.
    last_snapshot: Option<String>,
}

/// A new connection, on which the user's initial statements have run.
pub async fn connect(setup: &Setup, replication: bool) -> Result<Connection> {
    let mut connection = Connection::connect(&Options { replication, ..setup.options.clone() }).await?;
    // The limit would end each attempt at a long snapshot. Older servers refuse the name.
    if connection.server_version() >= 170_000 {
        connection.query("SET transaction_timeout = 0").await?;
    }
    for sql in &setup.initial_statements {
        connection
            .query(sql)
            .await
            .map_err(|error| Error::from(error).context("database.initial.statements"))?;
    }
    Ok(connection)
}

/// The first row of a query that always has one.
pub async fn one_row(connection: &mut Connection, sql: &str) -> Result<Row> {
    let row = connection.query(sql).await?.into_iter().next();
    row.ok_or_else(|| Error::failed("PostgreSQL has returned no row."))
}

/// SQL for the end of the log that a slot can send.
pub const LOG_END: &str =
    "CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END";

impl Database {
    pub fn new(setup: Rc<Setup>) -> Database {
        Database { setup, connection: None, last_snapshot: None }
    }

    pub async fn connection(&mut self) -> Result<&mut Connection> {
        let connection = match self.connection.take().filter(|connection| !connection.is_broken()) {
            Some(connection) => connection,
            None => connect(&self.setup, false).await?,
        };
        Ok(self.connection.insert(connection))
    }

    pub async fn query(&mut self, sql: &str) -> Result<Vec<Row>> {
        Ok(self.connection().await?.query(sql).await?)
    }

    pub async fn row(&mut self, sql: &str) -> Result<Row> {
        one_row(self.connection().await?, sql).await
    }

    pub async fn log_end(&mut self) -> Result<Lsn> {
        Ok(self.row(&format!("SELECT {LOG_END}")).await?.parse(0)?)
    }

    /// Waits until queries see a transaction that the slot has sent. The slot may send it a moment earlier.
    pub async fn wait_for(&mut self, xid: u32) -> Result<()> {
        if self.last_snapshot.as_ref().is_some_and(|snapshot| !is_running(xid, snapshot)) {
            return Ok(());
        }
        let deadline = Instant::now() + VISIBILITY_TIMEOUT;
        loop {
            let snapshot = self.row("SELECT txid_current_snapshot()").await?.parse(0)?;
            if !is_running(xid, self.last_snapshot.insert(snapshot)) {
                break;
            }
            if Instant::now() > deadline {
                tracing::warn!("The transaction {xid} is in the log, but queries do not see it yet.");
                break;
            }
            sleep(VISIBILITY_CHECK_INTERVAL).await;
        }
        Ok(())
    }

    pub async fn close(&mut self) {
        self.last_snapshot = None;
        if let Some(connection) = self.connection.take() {
            connection.close().await;
        }
    }
}

/// `snapshot` is `oldest:next:running,running`. Its numbers have 64 bits, and the log has only their lower half.
fn is_running(xid: u32, snapshot: &str) -> bool {
    let mut numbers =
        snapshot.split([':', ',']).skip(1).filter_map(|number| Some(number.parse::<u64>().ok()? as u32));
    numbers.next().is_some_and(|next| xid.wrapping_sub(next) < 1 << 31)
        || numbers.any(|running| running == xid)
}

#[test]
fn a_transaction_runs_if_the_snapshot_lists_it_or_is_older() {
    let running: Vec<u32> = (8..16).filter(|xid| is_running(*xid, "10:14:10,12")).collect();
    assert_eq!(running, [10, 12, 14, 15]);
    assert!(!is_running(u32::MAX, "4294967299:4294967299:") && is_running(3, "4294967299:4294967299:"));
}
