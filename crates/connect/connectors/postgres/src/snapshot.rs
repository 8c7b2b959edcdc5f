//! The snapshot: all captured tables, read in one view of the database.
//!
//! A view ends with its connection, but the snapshot does not start again. The task takes a new view, emits the log's
//! changes up to it, and then reads the rows that are left. So no change is skipped, and no row goes back in time.

use std::rc::Rc;

use connect_api::{Error, Result};
use connect_cdc::{Change, Place, Snapshot as Mark, Stored, TableId};
use connect_db_connections::postgres::Connection;
use tokio::time::{Instant, timeout_at};
use tracing::info;

use crate::catalog::{self, Listed};
use crate::database::Database;
use crate::feed::{Feed, Source, now_us};
use crate::inserted::Inserted;
use crate::pgoutput::{Cell, Tuple};
use crate::position::Progress;
use crate::scan::{self, Scan};
use crate::setup::Setup;
use crate::slot::View;
use crate::{audit, publication};

/// A row, with its table's place in the list.
struct Read {
    index: usize,
    scan: Rc<Scan>,
    tuple: Tuple,
    is_first_in_table: bool,
}

pub struct Snapshot {
    setup: Rc<Setup>,
    connection: Connection,
    time_us: i64,
    /// The tables that earlier attempts have left.
    tables: Vec<Listed>,
    /// The key after which the first of them goes on.
    after: Option<Vec<(String, String)>>,
    /// The table that is being read, or is next.
    index: usize,
    scan: Option<(Rc<Scan>, Vec<Option<usize>>)>,
    /// A row's mark depends on the row after it, so one row waits here.
    held: Option<Read>,
    /// The last row that was emitted, and whether its table has ended.
    emitted: Option<(Read, bool)>,
    is_first: bool,
    pub inserted: Inserted,
}

impl Snapshot {
    pub async fn open(database: &mut Database, view: View, progress: &Progress) -> Result<Snapshot> {
        let (setup, mut connection) = (database.setup.clone(), view.connection);
        let mut tables = tables(database, catalog::tables(&mut connection).await?).await?;
        tables.retain(|table| !progress.finished.contains(&table.oid));
        let cursor = progress.cursor.clone().filter(|(oid, _)| tables.iter().any(|table| table.oid == *oid));
        tables.sort_by_key(|table| cursor.as_ref().is_none_or(|(oid, _)| table.oid != *oid));
        // The key's index gives the first row at once, and a sort only after the last.
        connection.query("SET LOCAL enable_sort = off").await?;
        let limit = setup.config.integer("snapshot.lock.timeout.ms").max(1);
        connection.query(&format!("SET LOCAL lock_timeout = {limit}")).await?;
        for table in tables.iter().filter(|_| setup.choice("snapshot.locking.mode") == "shared") {
            scan::lock(&mut connection, table).await?;
        }
        let is_first = progress.finished.is_empty() && cursor.is_none();
        info!(
            "The snapshot {} at {} with {} tables.",
            if is_first { "starts" } else { "resumes" },
            view.lsn,
            tables.len()
        );
        Ok(Snapshot {
            setup,
            connection,
            time_us: now_us(),
            tables,
            after: cursor.map(|(_, key)| key),
            index: 0,
            scan: None,
            held: None,
            emitted: None,
            is_first,
            inserted: Inserted::default(),
        })
    }

    /// Emits rows until the poll is full or `deadline` has passed. Returns true when the snapshot is complete.
    pub async fn read(&mut self, feed: &mut Feed, deadline: Instant) -> Result<bool> {
        // All rows have the offset from before them. One offset after them is much cheaper, and a poll is never split.
        let place =
            feed.place(&Source { lsn: feed.position.commit, time_us: self.time_us, ..Source::default() });
        let outcome = self.emit_rows(feed, &place, deadline).await;
        if outcome == Ok(true) {
            info!("The snapshot is complete.");
            feed.position.snapshot = None;
            feed.save();
        } else if let (Some((last, ends_table)), Some(progress)) =
            (self.emitted.take(), &mut feed.position.snapshot)
        {
            let finished = self.tables.iter().take(last.index + usize::from(ends_table));
            progress.finished.extend(finished.map(|table| table.oid));
            let key = last.scan.cursor(&last.tuple).filter(|_| !ends_table);
            progress.cursor = key.map(|key| (last.scan.table.description.oid, key));
            feed.save();
        }
        outcome
    }

    /// The tables of which earlier attempts have read nothing.
    pub fn unread_tables(&self) -> impl Iterator<Item = &TableId> {
        self.tables.iter().skip(usize::from(self.after.is_some())).map(|table| &table.id)
    }

    pub async fn close(self) {
        self.connection.close().await;
    }

    async fn emit_rows(&mut self, feed: &mut Feed, place: &Place, deadline: Instant) -> Result<bool> {
        while let Some(listed) = self.tables.get(self.index) {
            if feed.is_full() || Instant::now() >= deadline {
                return Ok(false);
            }
            let Some((scan, places)) = &mut self.scan else {
                let after = self.after.as_deref().filter(|_| self.index == 0);
                let (scan, places) = Scan::start(&self.setup, &mut self.connection, listed, after).await?;
                self.scan = Some((Rc::new(scan), places));
                continue;
            };
            let Ok(row) = timeout_at(deadline, self.connection.next_row()).await else { return Ok(false) };
            let failed =
                |error| Error::from(error).context(format_args!("The snapshot cannot read {}", listed.id));
            let Some(row) = row.map_err(failed)? else {
                (self.index, self.scan) = (self.index + 1, None);
                continue;
            };
            feed.bytes += row.size();
            let cell = |place: &Option<usize>| {
                place.and_then(|place| row.bytes(place)).map_or(Cell::Null, Cell::Text)
            };
            let tuple: Tuple = places.iter().map(cell).collect();
            if let Some(relaxed) = scan.relaxed_for(&self.setup, &tuple, places)? {
                *scan = Rc::new(relaxed);
            }
            if !self.inserted.take(&scan.table, &tuple) {
                let is_new_table = self.held.as_ref().is_none_or(|held| held.index != self.index);
                let is_first_in_table = is_new_table && (self.index > 0 || self.after.is_none());
                let read = Read { index: self.index, scan: scan.clone(), tuple, is_first_in_table };
                self.emit_held(Some(read), feed, place)?;
            }
        }
        self.emit_held(None, feed, place).map(|()| true)
    }

    fn emit_held(&mut self, next: Option<Read>, feed: &mut Feed, place: &Place) -> Result<()> {
        let Some(read) = std::mem::replace(&mut self.held, next) else { return Ok(()) };
        let ends_table = self.held.as_ref().is_none_or(|next| next.index != read.index);
        let mark = Mark::of_row(
            std::mem::take(&mut self.is_first),
            read.is_first_in_table,
            ends_table,
            self.held.is_none(),
        );
        read.scan.table.check_values(&self.setup, &read.tuple)?;
        match read.scan.table.row(&self.setup, &read.tuple) {
            Ok(row) => feed.emitter.change(&read.scan.table.table, Change::Read(row, mark), place.clone())?,
            Err(error) => self.setup.shared.on_bad_event(error)?,
        }
        self.emitted = Some((read, ends_table));
        Ok(())
    }
}

/// The tables whose rows a snapshot reads, in its order.
pub async fn tables(database: &mut Database, mut tables: Vec<Listed>) -> Result<Vec<Listed>> {
    let setup = database.setup.clone();
    let via_root = publication::is_via_root(database).await?;
    // Without a list, the publication chooses the tables. The snapshot of another one would never be updated.
    if !setup.shared.lists_tables()
        && setup.shared.snapshot.plan(Stored::Nothing)?.stream
        && publication::read(database).await?.is_some()
    {
        let published = audit::published(database).await?;
        tables.retain(|table| published.contains(&table.id));
    }
    tables.retain(|table| {
        setup.shared.captures(&table.id) && setup.shared.signal_table.as_ref() != Some(&table.id)
    });
    let mut tables = publication::readable(tables, via_root);
    tables.retain(|table| setup.shared.snapshot.includes(&table.id));
    match &*setup.choice("snapshot.tables.order.by.row.count") {
        "ascending" => tables.sort_by(|a, b| a.rows.total_cmp(&b.rows)),
        "descending" => tables.sort_by(|a, b| b.rows.total_cmp(&a.rows)),
        _ => {}
    }
    Ok(tables)
}
