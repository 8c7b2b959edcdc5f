//! Reads events until a poll is full, and connects again where it was.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use connect_api::{Error, Result, Value};
use connect_cdc::TableId;
use tokio::time::Instant;

use super::cursor::Cursor;
use super::lookahead::{Lookahead, Then};
use super::rows::{Mapped, MappedParent};
use crate::binlog::{Body, Event, Opened, Stream};
use crate::capture::{Capture, Origin};
use crate::cascades::Cascades;
use crate::chunks::{ChunkQueries, ChunkState};
use crate::continuity::{self, Found};
use crate::gtids::{Gtid, Gtids};
use crate::position::{FileId, Position};
use crate::server::Facts;
use crate::snapshot::Overlap;
use crate::values::Captured;

const POLL_BYTES_MAX: usize = 8 << 20;

pub struct Reader {
    pub(super) facts: Facts,
    pub(super) cursor: Cursor,
    stream: Option<Box<Stream>>,
    lookahead: Lookahead,
    /// The start of the transaction that the next connection reads a second time.
    scanned: Option<(FileId, u64)>,
    /// The fields of `source` for the present event.
    pub(super) origin: Origin,
    /// The end of the last event that has a place in the file.
    pub(super) end: u64,
    commit_time_us: Option<i64>,
    is_in_payload: bool,
    /// `gtid.source.includes` leaves out the rows of the present transaction.
    pub(super) is_filtered: bool,
    /// The tables of the present transaction by their numbers. `None` if a table is not captured.
    pub(super) mapped: BTreeMap<u64, Option<Rc<Mapped>>>,
    /// The tables of the present transaction whose changes a foreign key passes on.
    pub(super) parents: BTreeMap<u64, MappedParent>,
    pub(super) cascades: Cascades,
    pub(super) overlap: Option<Overlap>,
    /// The last table map of each captured table since the last DDL.
    pub(super) last_mapped: BTreeMap<TableId, Rc<Mapped>>,
    /// The tables that have had rows since the last DDL.
    pub(super) captured: BTreeMap<TableId, Option<Rc<Captured>>>,
    /// The captured tables that this reader has seen created, and that have had no rows since.
    pub(super) unwritten: BTreeSet<TableId>,
    /// The columns that this reader has seen added without a default.
    pub(super) blank_columns: BTreeSet<(TableId, String)>,
    /// The captured rows before each savepoint of the present transaction.
    pub(super) savepoints: BTreeMap<String, u64>,
    /// The prepared XA transactions that have no captured rows.
    pub(super) harmless_xids: BTreeSet<String>,
    chunks: ChunkState,
    /// The position of the snapshot that follows this reader.
    pub(super) until: Option<Position>,
}

impl Reader {
    pub fn new(facts: Facts, position: Position) -> Reader {
        Reader {
            facts,
            origin: Origin::of_query(&position),
            cursor: Cursor::new(position),
            stream: None,
            lookahead: Lookahead::default(),
            scanned: None,
            end: 0,
            commit_time_us: None,
            is_in_payload: false,
            is_filtered: false,
            mapped: BTreeMap::new(),
            parents: BTreeMap::new(),
            cascades: Cascades::default(),
            overlap: None,
            last_mapped: BTreeMap::new(),
            captured: BTreeMap::new(),
            unwritten: BTreeSet::new(),
            blank_columns: BTreeSet::new(),
            savepoints: BTreeMap::new(),
            harmless_xids: BTreeSet::new(),
            chunks: ChunkState::default(),
            until: None,
        }
    }

    /// The reader stops at this position, and leaves incremental snapshots to the next reader.
    pub fn until(self, position: Position) -> Reader {
        Reader { until: Some(position), ..self }
    }

    /// The reader follows a snapshot with this overlap.
    pub fn after(self, overlap: Option<Overlap>) -> Reader {
        Reader { overlap, ..self }
    }

    pub fn has_arrived(&self) -> bool {
        self.until.as_ref().is_some_and(|until| self.position().has_reached(until))
    }

    /// The place after the last emitted record.
    pub fn position(&self) -> &Position {
        &self.cursor.position
    }

    /// Connects, unless it is connected. Returns the reason if the server does not have the position.
    pub async fn connect(&mut self, capture: &mut Capture) -> Result<Option<Error>> {
        if self.stream.is_some() {
            return Ok(None);
        }
        self.facts = capture.server.facts(&capture.settings).await?;
        let (settings, position) = (&capture.settings, &mut self.cursor.position);
        capture.server.find_gtids(&self.facts, position).await?;
        if let Some(gtids) =
            position.gtids.as_mut().filter(|_| settings.filters_sources() && !self.facts.is_mariadb)
        {
            let [purged] = capture.server.row("SELECT @@global.gtid_purged").await?;
            gtids.add_sources(&Gtids::parse(&purged)?, |source| !settings.includes_source(source));
        }
        let by_gtids = !settings.config.boolean("gtid.ignore.on.recovery");
        let gtids = position.gtids.clone().filter(|gtids| by_gtids && *gtids != Gtids::default());
        let found = Found::ask(&mut capture.server, settings, &self.facts, &position.file).await?;
        if let Some(conflict) =
            found.conflict(position, gtids.is_some(), &self.facts.identity, self.facts.server_id)
        {
            return Ok(Some(Error::failed(format!(
                "the server's binlog does not continue at {position}: {conflict}. The server was restored, has lost \
                 transactions in a crash, or is another server. Set snapshot.mode=when_needed to take a new snapshot. \
                 If you know that the offset holds on this server, remove its member file_id"
            ))));
        }
        let is_lacking = match &gtids {
            Some(gtids) => continuity::lacking(&mut capture.server, &self.facts, gtids).await?.is_some(),
            None => false,
        };
        let start = match (self.scanned.take(), &found) {
            // To find GTIDs, the server would read the whole file again for each large transaction.
            (Some((scanned, pos)), Found::File { id, .. }) if scanned == *id => {
                Position { file: scanned.name, pos, ..Position::default() }
            }
            _ => position.clone(),
        };
        match Stream::open(settings, self.facts.is_mariadb, &start, by_gtids).await? {
            Opened::Stream(stream) => self.stream = Some(stream),
            Opened::Lost(reason) => {
                // A snapshot that has its view cannot wait.
                if let Some(gtids) = gtids.as_ref().filter(|_| is_lacking && self.until.is_none())
                    && continuity::may_catch_up(&mut capture.server, &self.facts, gtids).await?
                {
                    return Err(behind(gtids));
                }
                return Ok(Some(refusal(position, &reason, is_lacking)));
            }
        }
        if let Some(doubt) = found.doubt(position, gtids.is_some(), &self.facts) {
            settings.shared.health().report_open_gap("renamed binlog", doubt);
        }
        (position.file_id, self.cursor.file_id) = match found {
            // After a failover, the position may lie beyond the end of this server's file of the same name.
            Found::File { id, size } => ((position.pos <= size).then(|| id.clone()), Some(id)),
            Found::NotYetWritten | Found::Renamed | Found::Unknown => (None, None),
        };
        capture.review.on_connect(gtids.filter(|_| is_lacking));
        self.lookahead.on_connect();
        tracing::info!("reads the binlog of {} from {position}", settings.options.address());
        (self.cursor.transaction, self.is_in_payload) = (None, false);
        capture.emitter.set_connected(true);
        capture.emitter.advance(self.cursor.position.offset());
        Ok(None)
    }

    /// Emits the records of one poll. Call `connect` before each step. After a retriable error both can be called again.
    pub async fn step(&mut self, capture: &mut Capture) -> Result<()> {
        if self.until.is_none() {
            self.do_chores(capture).await?;
        }
        let read = self.read(capture).await;
        if read.is_err() {
            self.stream = None;
            capture.emitter.set_connected(false);
        }
        read
    }

    async fn do_chores(&mut self, capture: &mut Capture) -> Result<()> {
        capture.review_if_due(&self.facts).await?;
        let Capture { settings, server, charsets, catalog, emitter, .. } = capture;
        if emitter.heartbeat()
            && let Some(query) = &settings.shared.heartbeat_query
        {
            server.run(query).await.map_err(|error| error.context("heartbeat.action.query"))?;
        }
        let (facts, state) = (&self.facts, &mut self.chunks);
        emitter.read_chunk(&mut ChunkQueries { settings, facts, server, charsets, catalog, state }).await?;
        self.close_window_if_due(capture);
        Ok(())
    }

    async fn read(&mut self, capture: &mut Capture) -> Result<()> {
        let (deadline, mut bytes) = (Instant::now() + capture.settings.shared.poll_interval, 0);
        while !capture.emitter.is_full() && bytes < POLL_BYTES_MAX && !self.has_arrived() {
            if self.until.is_none() && capture.emitter.coverage().wants_samples() {
                break;
            }
            if !self.cascades.is_current {
                let Capture { server, settings, catalog, .. } = capture;
                self.cascades.refresh(server, &settings.shared, &self.facts, catalog).await?;
            }
            if let Some(event) = self.lookahead.pop() {
                let start = event.start;
                let handled = self.handle(event, capture).await;
                handled.map_err(|error| error.context(format!("at {}:{start}", self.cursor.file)))?;
                continue;
            }
            let has_chores = self.until.is_none() && capture.emitter.wants_chunk();
            let may_wait = capture.emitter.is_empty() && !has_chores;
            let Some(stream) = &mut self.stream else { break };
            let is_ignored = |number| {
                self.lookahead.ignores(number)
                    || matches!(self.mapped.get(&number), Some(None)) && !self.parents.contains_key(&number)
            };
            let next = stream.next(may_wait.then_some(deadline), &is_ignored).await;
            let next =
                next.map_err(|error| error.context(format!("after {}:{}", self.cursor.file, self.end)));
            let Some((event, size)) = next? else { break };
            bytes += size + 100;
            let is_captured = |id: &TableId| match self.captured.get(id) {
                _ if self.cascades.parent(id).is_some() => true,
                Some(known) => known.is_some(),
                None => capture.settings.shared.captures(id),
            };
            if self.lookahead.push(event, size, is_captured) == Then::ReadAgain {
                self.scanned = self.cursor.transaction_start();
                self.stream = None;
            }
        }
        Ok(())
    }

    async fn handle(&mut self, event: Event, capture: &mut Capture) -> Result<()> {
        if !matches!(event.body, Ok(Body::Heartbeat | Body::Payload | Body::Rotate { .. })) {
            self.cursor.count_event();
        }
        if !self.is_in_payload {
            (self.origin.pos, self.end) = (event.start, event.end);
        }
        self.origin.server_id = event.server_id;
        self.origin.time_us = self.commit_time_us.unwrap_or(event.time_s * 1_000_000);
        match event.body {
            Ok(Body::Rotate { file, pos }) => self.rotate(file, pos, capture),
            Ok(Body::Gtid { gtid, commit_time_us }) => {
                self.open(gtid, capture)?;
                self.commit_time_us = commit_time_us;
            }
            Ok(Body::Begin { gtid, is_standalone }) => {
                self.open(Some(gtid), capture)?;
                if !is_standalone {
                    self.begin(capture);
                }
            }
            Ok(Body::Query(query)) => self.on_query(query, capture).await?,
            Ok(Body::RowsQuery(sql)) if capture.settings.includes_query => self.origin.query = sql.into(),
            Ok(Body::TableMap(map)) => self.on_table_map(&map, capture).await?,
            Ok(Body::Rows(rows)) => self.on_rows(&rows, capture)?,
            Ok(Body::Commit) => self.commit(capture),
            Ok(Body::Payload) => self.is_in_payload = true,
            Ok(Body::Format) => {
                if self.cursor.identify_file(event.time_s, &self.facts.identity) {
                    capture.emitter.advance(self.cursor.position.offset());
                }
                self.cursor.pass(event.start, event.end);
            }
            Ok(Body::Other) => self.cursor.pass(event.start, event.end),
            Ok(Body::RowsQuery(_) | Body::SkippedRows | Body::Heartbeat) => {}
            Err(error) => capture.settings.on_bad_event(error)?,
        }
        Ok(())
    }

    fn rotate(&mut self, file: String, pos: u64, capture: &mut Capture) {
        self.origin.file = file.as_str().into();
        if self.cursor.rotate(file, pos) {
            capture.emitter.advance(self.cursor.position.offset());
        }
    }

    pub(super) fn open(&mut self, gtid: Option<Gtid>, capture: &Capture) -> Result<()> {
        // A compressed transaction ends with its commit.
        if self.is_in_payload {
            return Err(Error::failed("the compressed transaction before this event is damaged"));
        }
        let settings = &capture.settings;
        self.is_filtered = settings.filters_sources()
            && settings.config.boolean("gtid.source.filter.dml.events")
            && gtid.as_ref().is_some_and(|gtid| !settings.includes_source(&gtid.source()));
        self.origin.gtid = gtid.as_ref().map(ToString::to_string).into();
        (self.origin.query, self.origin.thread) = (Value::Null, None);
        self.mapped.clear();
        self.parents.clear();
        self.savepoints.clear();
        self.cursor.open(gtid, self.origin.pos);
        Ok(())
    }

    pub(super) fn begin(&mut self, capture: &mut Capture) {
        self.cursor.begin(self.origin.pos);
        if let Some(transaction) = &self.cursor.transaction {
            capture.emitter.begin(&transaction.id, self.origin.time_us);
        }
    }

    pub(super) fn commit(&mut self, capture: &mut Capture) {
        let after = self.cursor.after(self.end);
        let Some(transaction) = self.cursor.transaction.take() else { return };
        let Origin { time_us, server_id, .. } = self.origin;
        self.cursor.position = Position { server_id, time_s: time_us / 1_000_000, ..after };
        (self.is_in_payload, self.commit_time_us) = (false, None);
        capture.emitter.commit(&transaction.id, time_us, self.cursor.position.offset());
        self.close_window_if_due(capture);
    }

    /// A read-only chunk's rows are emitted once the binlog has passed the time of its query.
    fn close_window_if_due(&mut self, capture: &mut Capture) {
        let position = &self.cursor.position;
        if self.cursor.transaction.is_none()
            && self.chunks.watermark.take_if(|mark| position.has_reached(mark)).is_some()
        {
            capture.emitter.close_window(Origin::of_query(position).place(0, position.offset()));
        }
    }
}

fn behind(read: &Gtids) -> Error {
    Error::retriable(format!(
        "the server is a replica that has not reached '{read}' yet. If it never will, because its primary is gone, run \
         RESET SLAVE ALL on it, and set snapshot.mode=when_needed to take a new snapshot"
    ))
}

fn refusal(position: &Position, reason: &str, is_lacking: bool) -> Error {
    let cause = if is_lacking {
        "The server lacks transactions that the connector has read. If it is a replica that is behind, restart the task \
         when it has caught up. If it was restored,"
    } else {
        "If the binlog was purged, keep it longer (binlog_expire_logs_seconds) and"
    };
    Error::failed(format!(
        "the server cannot send its binlog from {position}: {reason}. {cause} set snapshot.mode=when_needed to take a new \
         snapshot"
    ))
}
