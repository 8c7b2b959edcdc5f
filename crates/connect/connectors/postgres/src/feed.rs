//! The records of a task and its position. Between two calls the position covers exactly the records made so far, so a
//! new connection can go on from it, and so can a new task once Kafka has stored it.

use std::time::Duration;

use connect_api::{Metrics, Schema, SourceOffset, SourceRecord, Type, Value};
use connect_cdc::{Emitter, Place, SourceLayout};
use connect_db_connections::postgres::Lsn;
use tokio::time::Instant;

use crate::position::Position;
use crate::setup::Setup;

/// With exactly-once delivery, each offset without a record costs a transaction in Kafka.
const IDLE_OFFSET_INTERVAL: Duration = Duration::from_secs(1);
/// The offset's member that marks a connector which has had fields for unknown types from its start.
const UNKNOWN_TYPES: &str = "barnabas.unknown.types";
/// A poll ends after this many bytes from the server, however few records they make.
const POLL_BYTES_MAX: usize = 8 << 20;

pub struct Feed {
    pub emitter: Emitter,
    pub position: Position,
    /// The field `source.xmin`.
    pub xmin: Option<i64>,
    /// Where the open window of an incremental snapshot ends, if it is read-only.
    pub window_end: Option<Lsn>,
    /// The bytes that the current poll has read.
    pub bytes: usize,
    /// Whether the log has described a captured table in a new way since the last audit.
    pub has_changed_table: bool,
    /// The `commit` of the last offset, and its time.
    saved: (Lsn, Instant),
}

/// Where an event comes from.
#[derive(Default)]
pub struct Source<'a> {
    pub lsn: Lsn,
    pub time_us: i64,
    pub xid: Option<u32>,
    pub origin: Option<&'a (String, Lsn)>,
}

pub fn now_us() -> i64 {
    std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as i64
}

impl Feed {
    pub fn new(setup: &Setup, position: Position, stored: Option<&SourceOffset>, metrics: &Metrics) -> Feed {
        let (number, text) = (Type::Int64, Type::String);
        let fields =
            [("txId", number), ("lsn", number), ("xmin", number), ("origin", text), ("origin_lsn", number)];
        let layout = SourceLayout {
            connector: "postgresql",
            database: Some(setup.options.database.clone()),
            fields: fields.map(|(name, kind)| (name, Schema::optional(kind))).into(),
        };
        let mut emitter = Emitter::new(setup.shared.clone(), layout, stored, metrics);
        if !setup.config.is_set("include.unknown.datatypes") {
            if stored.is_none() {
                emitter.coverage().set_member(UNKNOWN_TYPES, Some("text"));
            }
            setup.sends_unknown_text.set(emitter.coverage().member(UNKNOWN_TYPES).is_some());
        }
        let mut feed = Feed {
            emitter,
            position,
            xmin: None,
            window_end: None,
            bytes: 0,
            has_changed_table: false,
            saved: (Lsn(0), Instant::now()),
        };
        feed.save();
        feed
    }

    /// The offset of the position, for the next record.
    pub fn offset(&mut self) -> SourceOffset {
        self.saved = (self.position.commit, Instant::now());
        self.position.offset()
    }

    /// Hands the position to the worker.
    pub fn save(&mut self) {
        let offset = self.offset();
        self.emitter.advance(offset);
    }

    /// Goes on from a position in another history of the log, which may be before the current one.
    pub fn jump(&mut self, position: Position) {
        self.window_end = self.window_end.map(|end| end.min(position.commit));
        self.position = position;
        self.save();
    }

    /// The place of an event that the position already covers.
    pub fn place(&mut self, source: &Source<'_>) -> Place {
        let number = |lsn: Lsn| Value::Int64(lsn.0 as i64);
        let (origin, origin_lsn) = source.origin.map(|(name, lsn)| (name.as_str(), number(*lsn))).unzip();
        let xid = source.xid.map(i64::from);
        Place {
            time_us: source.time_us,
            sequence: format!("[\"{}\",\"{}\"]", self.position.commit.0, source.lsn.0).into(),
            fields: vec![xid.into(), number(source.lsn), self.xmin.into(), origin.into(), origin_lsn.into()],
            offset: self.offset(),
        }
    }

    /// Emits the waiting chunk if the position has passed its window. It is called between transactions.
    pub fn close_window(&mut self) {
        let lsn = self.position.commit;
        if self.window_end.take_if(|end| lsn >= *end).is_some() {
            let place = self.place(&Source { lsn, ..Source::default() });
            self.emitter.close_window(place);
        }
    }

    pub fn is_full(&self) -> bool {
        self.emitter.is_full() || self.bytes >= POLL_BYTES_MAX
    }

    /// The records of a poll. The offset also follows the log while no captured table changes.
    pub fn take(&mut self) -> Vec<SourceRecord> {
        if self.position.commit > self.saved.0 && self.saved.1.elapsed() >= IDLE_OFFSET_INTERVAL {
            self.save();
        }
        self.bytes = 0;
        self.emitter.take()
    }
}
