//! Handles the statements in the binlog: the bounds of transactions, and DDL.

use connect_api::{Error, Result};
use connect_cdc::{Change, Operation, Snapshot, TableId};

use super::Reader;
use crate::binlog::Query;
use crate::capture::Capture;
use crate::ddl::{self, Session, Statement};
use crate::history::Entry;

/// Beyond this number of open XA transactions, the rollback of another one is reported even without captured rows.
const XIDS_MAX: usize = 10_000;

impl Reader {
    pub(super) async fn on_query(&mut self, query: Query, capture: &mut Capture) -> Result<()> {
        if self.cursor.transaction.is_none() {
            self.open(None, capture)?;
        }
        let charset = self.facts.collations.get(&query.client_collation).map_or("utf8", String::as_str);
        let charset = if query.sql.is_ascii() { "utf8" } else { charset };
        let sql = capture.charsets.get(charset, &mut capture.server).await?.decode(query.sql.clone());
        if sql == "BEGIN" || sql.starts_with("XA START") {
            self.origin.thread = Some(query.thread.into());
            self.begin(capture);
            return Ok(());
        }
        if self.undoes_rows(&sql) {
            capture.settings.on_bad_event(Error::data(
                "the server has rolled back rows that it had logged, so the topics may hold changes that the tables \
                 lack. XA ROLLBACK after XA PREPARE does that, and the rollback of a very large transaction. Set \
                 event.processing.failure.handling.mode=warn to continue, and correct those rows in the consumers",
            ))?;
        } else if !query.is_unfinished {
            self.on_statement(&sql, self.session(query, capture), capture).await?;
        }
        if sql == "COMMIT" || sql == "ROLLBACK" || !self.has_begun() {
            self.commit(capture);
        }
        Ok(())
    }

    fn has_begun(&self) -> bool {
        self.cursor.transaction.as_ref().is_some_and(|transaction| transaction.has_begun)
    }

    /// The servers write these statements themselves, always in this form.
    fn undoes_rows(&mut self, sql: &str) -> bool {
        let rows = self.cursor.transaction.as_ref().map_or(0, |transaction| transaction.rows);
        if let Some(name) = sql.strip_prefix("SAVEPOINT ") {
            self.savepoints.insert(name.to_lowercase(), rows);
        } else if let Some(name) = sql.strip_prefix("ROLLBACK TO ") {
            return rows > self.savepoints.get(&name.to_lowercase()).copied().unwrap_or(0);
        } else if let Some(xid) =
            sql.strip_prefix("XA END ").filter(|_| rows == 0 && self.harmless_xids.len() < XIDS_MAX)
        {
            self.harmless_xids.insert(xid.to_owned());
        } else if let Some(xid) = sql.strip_prefix("XA COMMIT ") {
            self.harmless_xids.remove(xid);
        } else if let Some(xid) = sql.strip_prefix("XA ROLLBACK ") {
            return !self.harmless_xids.remove(xid);
        }
        // The position also counts the rows that an earlier run has emitted.
        sql == "ROLLBACK" && (rows > 0 || self.cursor.position.progress.row > 0)
    }

    fn session(&self, query: Query, capture: &Capture) -> Session {
        let named = capture
            .settings
            .options
            .time_zone
            .as_ref()
            .filter(|zone| !matches!(zone.as_str(), "SERVER" | "LOCAL"));
        let system_zone = || named.unwrap_or(&self.facts.system_zone).clone();
        Session {
            database: query.database,
            is_mariadb: self.facts.is_mariadb,
            has_plain_backslashes: query.has_plain_backslashes,
            is_strict: query.is_strict,
            server_charset: self.facts.collations.get(&query.server_collation).cloned(),
            time_zone: query.time_zone.map(|zone| if zone == "SYSTEM" { system_zone() } else { zone }),
            corrections: None,
        }
    }

    async fn on_statement(&mut self, sql: &str, session: Session, capture: &mut Capture) -> Result<()> {
        match ddl::parse(sql, &session) {
            Ok(Statement::Other | Statement::ServerCharset(_)) => Ok(()),
            Ok(Statement::Truncate(id)) => self.on_truncate(&id, capture).await,
            Ok(Statement::Write(id)) if capture.settings.shared.captures(&id) => {
                capture.settings.on_bad_event(Error::data(format!(
                    "a change of {id} was logged as a statement, because its session did not have \
                     binlog_format=ROW. Set that variable, and take a new snapshot"
                )))
            }
            Ok(Statement::Write(id)) if !capture.settings.shared.captures_namespace(&id.namespace) => Ok(()),
            Ok(Statement::Write(_) | Statement::IndirectWrite) => {
                let message = format!(
                    "A change after {} was logged as a statement, because its session did not have binlog_format=ROW. If \
                     it has reached a captured table through a join, a view, a trigger or a function, those rows got no \
                     records. Set that variable in all sessions",
                    self.cursor.position
                );
                capture.settings.shared.health().report_gap("statement", message);
                Ok(())
            }
            Ok(statement) => self.on_ddl(&statement, sql, session, capture).await,
            Err(error) => capture.on_bad_ddl(error, &self.cursor.position),
        }
    }

    async fn on_truncate(&mut self, id: &TableId, capture: &mut Capture) -> Result<()> {
        let Some(id) = capture.catalog.table(id).map(|table| table.id.clone()).filter(|_| !self.is_filtered)
        else {
            return Ok(());
        };
        let Some(table) = self.captured(&id, capture).await? else { return Ok(()) };
        if self.has_had_no_rows(&id, capture.emitter.coverage())
            && capture.settings.shared.skips(Operation::Truncate)
        {
            return Ok(());
        }
        capture.emitter.change(
            &table.table,
            Change::Truncate,
            self.origin.place(0, self.cursor.position.offset()),
        )
    }

    async fn on_ddl(
        &mut self,
        statement: &Statement,
        sql: &str,
        session: Session,
        capture: &mut Capture,
    ) -> Result<()> {
        self.check_moved_rows(statement, capture)?;
        let before = capture.catalog.clone();
        let Some(changes) = capture.apply(statement, &self.cursor.position)? else { return Ok(()) };
        // Only `CREATE TABLE ... SELECT` is DDL inside a transaction.
        let is_alone = !self.has_begun();
        let mut position = if is_alone { self.cursor.after(self.end) } else { self.cursor.inside(0) };
        // In the history, this mark is only for the definitions that a snapshot has read.
        position.is_in_snapshot = false;
        let server = capture.settings.shared.prefix.to_string();
        let entry = Entry {
            server,
            position,
            is_before_position: is_alone,
            session,
            ddl: sql.to_owned(),
            has_offset: None,
        };
        if let Err(error) = capture.history.write([entry.to_json(&changes)]).await {
            // The statement is read again.
            capture.catalog = before;
            return Err(error);
        }
        self.captured.clear();
        self.last_mapped.clear();
        self.cascades.is_current = false;
        capture.review.on_ddl();
        if self.cursor.rows_done() == 0 {
            self.check_changed_tables(statement, &entry.session, &before, capture)?;
            if !is_alone {
                self.cursor.position = self.cursor.inside(0);
                self.cursor.position.progress.event += 1;
            }
            capture.announce(
                sql,
                statement,
                &changes,
                Snapshot::False,
                &self.origin.place(0, self.cursor.position.offset()),
            );
        }
        Ok(())
    }
}
