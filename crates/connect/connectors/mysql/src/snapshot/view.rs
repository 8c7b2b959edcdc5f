//! Opens a transaction that sees the database exactly at a known position of the binlog.

use connect_api::{Error, Result};

use crate::position::Position;
use crate::server::{Facts, Server, quote_table};
use crate::settings::{Locking, SourceSettings, millis};

pub struct View {
    /// Its connection has the open transaction. After an error it must not be used again.
    pub server: Server,
    pub position: Position,
    /// The connection that keeps writers out. `LOCK TABLES` cannot share one with the transaction.
    lock: Option<Server>,
}

impl View {
    pub async fn open(settings: &SourceSettings, facts: &Facts) -> Result<View> {
        let mut server = Server::new(settings);
        // The server waits with the rows while Kafka is slow.
        server.run("SET net_write_timeout = 36000, wait_timeout = 36000").await?;
        server.run("SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ").await?;
        let lock = lock(settings).await?;
        // Without a lock, a position from before the transaction repeats some changes. A later one would lose some.
        let before = server.end_position(facts).await?;
        server.run("START TRANSACTION WITH CONSISTENT SNAPSHOT").await?;
        let position = server.snapshot_position(facts).await?.unwrap_or(before);
        if server.rows_if_allowed::<1>("XA RECOVER").await?.is_some_and(|prepared| !prepared.is_empty()) {
            let message = "XA transactions were prepared when the snapshot began. If they commit, their changes get no \
                           records. Take an incremental snapshot of the tables that they write to";
            settings.shared.health().report_gap("prepared transactions", message);
        }
        Ok(View { server, position: Position { is_in_snapshot: true, ..position }, lock })
    }

    /// An error means that the lock may have been lost earlier.
    pub async fn unlock(&mut self) -> Result<()> {
        match self.lock.take() {
            Some(mut lock) => lock.run("UNLOCK TABLES").await,
            None => Ok(()),
        }
    }
}

async fn lock(settings: &SourceSettings) -> Result<Option<Server>> {
    let statement = match settings.locking {
        Locking::None => return Ok(None),
        Locking::Backup => "LOCK TABLES FOR BACKUP",
        Locking::Minimal | Locking::Extended => "FLUSH TABLES WITH READ LOCK",
    };
    let mut server = Server::new(settings);
    let seconds = millis(&settings.config, "snapshot.lock.timeout.ms").as_secs().max(1);
    server.run(&format!("SET lock_wait_timeout = {seconds}, wait_timeout = 604800")).await?;
    let locked = match server.run(statement).await {
        // Hosted databases allow no global lock.
        Err(error) if !error.is_retriable() && settings.locking != Locking::Backup => {
            tracing::info!(
                "the snapshot locks the captured tables, since it cannot lock the server: {error}"
            );
            lock_tables(&mut server, settings).await
        }
        outcome => outcome,
    };
    let explain = |error: Error| match error.is_retriable() {
        true => error.context(
            "cannot lock the tables, for which long statements must end within snapshot.lock.timeout.ms",
        ),
        false => error.context(
            "cannot lock the tables for the snapshot, which needs the privilege RELOAD or LOCK TABLES",
        ),
    };
    locked.map(|()| Some(server)).map_err(explain)
}

async fn lock_tables(server: &mut Server, settings: &SourceSettings) -> Result<()> {
    let tables = server.tables().await?;
    let locks: Vec<_> =
        tables.iter().filter(|id| settings.shared.captures(id)).map(|id| quote_table(id) + " READ").collect();
    if locks.is_empty() { Ok(()) } else { server.run(&format!("LOCK TABLES {}", locks.join(", "))).await }
}
