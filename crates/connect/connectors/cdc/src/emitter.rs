//! Turns a source's events into the records of its polls.

use std::rc::Rc;

use connect_api::{Data, Header, Metrics, Record, Result, Schema, SourceOffset, SourceRecord, Value};

use crate::envelope::{Envelopes, Event, new_id, now_ns};
use crate::heartbeat::Heartbeats;
use crate::incremental::Incremental;
use crate::meters::Meters;
use crate::notification::{Notification, Notifier};
use crate::null_keys::{self, NullKeys};
use crate::outbox::Outbox;
use crate::transaction::{self, Transactions};
use crate::{
    Chunks, Consent, Coverage, Family, Operation, Place, Row, Settings, Snapshot, SourceLayout, Table,
    TableId,
};

/// What has happened to a table.
#[derive(Clone, Debug, PartialEq)]
pub enum Change {
    /// A row is inserted.
    Create(Row),
    /// A row is changed.
    Update {
        /// The old row, as far as the log has it.
        before: Option<Row>,
        /// The new row.
        after: Row,
    },
    /// A row is deleted.
    Delete(Row),
    /// All rows are deleted.
    Truncate,
    /// A snapshot has read a row.
    Read(Row, Snapshot),
}

/// Collects the records of one task.
pub struct Emitter {
    settings: Rc<Settings>,
    envelopes: Envelopes,
    outbox: Outbox,
    transactions: Option<Transactions>,
    incremental: Incremental,
    heartbeats: Heartbeats,
    notifier: Notifier,
    null_keys: NullKeys,
    /// The id of the first snapshot's notifications, while it runs.
    snapshot_id: Option<String>,
    meters: Meters,
}

impl Emitter {
    /// `stored` is the offset from which the task resumes.
    pub fn new(
        settings: Rc<Settings>,
        layout: SourceLayout,
        stored: Option<&SourceOffset>,
        metrics: &Metrics,
    ) -> Emitter {
        settings.report_to(metrics.health());
        let members = stored.map(SourceOffset::to_json).unwrap_or_default();
        let has_transactions = settings.config.boolean("provide.transaction.metadata");
        Emitter {
            outbox: Outbox::new(&settings, layout.connector, stored),
            envelopes: Envelopes::new(&settings, layout),
            transactions: has_transactions.then(|| Transactions::new(&settings, &members)),
            incremental: Incremental::new(settings.clone(), &members),
            heartbeats: Heartbeats::new(&settings),
            notifier: Notifier::new(&settings),
            null_keys: NullKeys::default(),
            snapshot_id: None,
            meters: Meters::new(metrics),
            settings,
        }
    }

    /// Adds the records of a change. Every change of a captured table must come here, also a skipped operation.
    pub fn change(&mut self, table: &Table, change: Change, place: Place) -> Result<()> {
        self.check(table, &change)?;
        let ends_window = self.incremental.on_change(table, &change);
        let snapshot = if let Change::Read(_, snapshot) = change { snapshot } else { Snapshot::False };
        let source = self.envelopes.source(table.id(), snapshot, &place);
        let event = |operation, before, after| Event { operation, before, after, source };
        let modes = &self.settings.modes;
        let (key, event) = match change {
            Change::Create(row) => {
                (table.key(&row), event(Operation::Create, Value::Null, table.value(row, modes)))
            }
            Change::Read(row, _) => {
                (table.key(&row), event(Operation::Read, Value::Null, table.value(row, modes)))
            }
            Change::Delete(row) => {
                (table.key(&row), event(Operation::Delete, table.value(row, modes), Value::Null))
            }
            Change::Truncate => (Data::NULL, event(Operation::Truncate, Value::Null, Value::Null)),
            Change::Update { before, after } => {
                let (old_key, key) = (before.as_ref().map(|row| table.key(row)), table.key(&after));
                let before = before.map_or(Value::Null, |row| table.value(row, modes));
                let update = event(Operation::Update, before, table.value(after, modes));
                match old_key.filter(|old_key| *old_key != key) {
                    Some(old_key) => {
                        self.change_key(table, old_key, key, update);
                        self.advance(place.offset);
                        return Ok(());
                    }
                    None => (key, update),
                }
            }
        };
        self.write(table, key, event, None);
        if ends_window {
            self.close_window(place);
        } else {
            self.advance(place.offset);
        }
        Ok(())
    }

    /// A transaction starts. Its BEGIN record is written before its first change, so an empty one has none.
    pub fn begin(&mut self, id: &str, time_us: i64) {
        if let Some(transactions) = &mut self.transactions {
            transactions.begin(id, time_us);
        }
    }

    /// A transaction ends, and the offset moves.
    pub fn commit(&mut self, id: &str, time_us: i64, offset: SourceOffset) {
        if let Some(end) = self.transactions.as_mut().and_then(|transactions| transactions.end(id, time_us)) {
            self.outbox.add_plain(end);
        }
        self.meters.on_commit(time_us);
        self.advance(offset);
    }

    /// Moves the offset without a record.
    pub fn advance(&mut self, offset: SourceOffset) {
        self.store(Some(offset));
    }

    /// Adds a heartbeat record if one is due, and returns whether it did.
    pub fn heartbeat(&mut self) -> bool {
        self.heartbeats.next().map(|record| self.outbox.add_plain(record)).is_some()
    }

    /// Adds a record that the source has made itself.
    pub fn push(&mut self, record: Record, offset: SourceOffset) {
        // Debezium gives MySQL's schema changes the context headers, and PostgreSQL's logical messages none.
        match self.settings.family {
            Family::MySql => self.outbox.add(record),
            Family::Postgres => self.outbox.add_plain(record),
        }
        self.advance(offset);
    }

    /// The schema of the field `source`.
    pub fn source_schema(&self) -> &Schema {
        &self.envelopes.source_schema
    }

    /// The field `source`. The table's name may be empty.
    pub fn source(&self, table: &TableId, snapshot: Snapshot, place: &Place) -> Value {
        self.envelopes.source(table, snapshot, place)
    }

    /// The schema of the field `transaction`.
    pub fn transaction_schema(&self) -> &Schema {
        &transaction::BLOCK
    }

    /// Counts a record in the open transaction, and returns its field `transaction`. It may add the BEGIN record.
    pub fn count(&mut self, table: &TableId) -> Value {
        let Some(transactions) = &mut self.transactions else { return Value::Null };
        if let Some(begin) = transactions.begin_record() {
            self.outbox.add_plain(begin);
        }
        transactions.count(table)
    }

    /// The number of collected records.
    pub fn len(&self) -> usize {
        self.outbox.records.len()
    }

    /// Whether nothing is collected.
    pub fn is_empty(&self) -> bool {
        self.outbox.records.is_empty()
    }

    /// Whether the records have reached `max.batch.size`.
    pub fn is_full(&self) -> bool {
        self.len() >= self.settings.batch_size
    }

    /// Hands out the collected records.
    pub fn take(&mut self) -> Vec<SourceRecord> {
        self.meters.incremental_tables.set(self.incremental.tables_left() as f64);
        if self.coverage().tick() {
            self.store(None);
        }
        std::mem::take(&mut self.outbox.records)
    }

    /// The rows that the topics lack.
    pub fn coverage(&mut self) -> &mut Coverage {
        &mut self.incremental.coverage
    }

    /// Whether the next [`Emitter::read_chunk`] applies a signal.
    pub fn has_signals(&self) -> bool {
        self.incremental.has_signals()
    }

    /// Tells the metrics whether the task follows the log.
    pub fn set_connected(&self, is_connected: bool) {
        self.meters.connected.set(u8::from(is_connected).into());
    }

    /// Whether the first snapshot runs. A change from true to false means that it is complete.
    pub fn set_snapshot_running(&mut self, is_running: bool) {
        self.meters.snapshot_running.set(u8::from(is_running).into());
        let (id, kind) = match is_running {
            true if self.snapshot_id.is_some() => return,
            true => (Some(self.snapshot_id.insert(new_id()).clone()), "STARTED"),
            false => (self.snapshot_id.take(), "COMPLETED"),
        };
        self.notify(id.map(|id| Notification { id, subject: "Initial Snapshot", kind, details: Vec::new() }));
    }

    /// Does the next step of an incremental snapshot, if there is one. After an error it may be called again.
    pub async fn read_chunk(&mut self, database: &mut impl Chunks) -> Result<()> {
        if !self.incremental.has_work() {
            return Ok(());
        }
        let result = self.incremental.step(database).await;
        self.store(None);
        result
    }

    /// Whether [`Emitter::read_chunk`] has work, so that the source should not wait for the log.
    pub fn wants_chunk(&self) -> bool {
        self.incremental.has_work()
    }

    /// Writes the rows of the last chunk. After a read-only query the source calls it between transactions, once the log
    /// has passed the position that it had when the chunk was read.
    pub fn close_window(&mut self, place: Place) {
        if let Some((table, rows)) = self.incremental.close_window() {
            let place = Place { time_us: now_ns() / 1000, ..place.clone() };
            let source = self.envelopes.source(table.id(), Snapshot::Incremental, &place);
            for row in rows {
                null_keys::warn(&self.settings, &table, &row);
                let (key, after) = (table.key(&row), table.value(row, &self.settings.modes));
                let event =
                    Event { operation: Operation::Read, before: Value::Null, after, source: source.clone() };
                self.write(&table, key, event, None);
            }
        }
        self.advance(place.offset);
    }

    /// A new key moves the row to another partition, so the update becomes a delete and a create.
    fn change_key(&mut self, table: &Table, old_key: Data, key: Data, update: Event) {
        let Event { before, after, source, .. } = update;
        let delete =
            Event { operation: Operation::Delete, before, after: Value::Null, source: source.clone() };
        self.write(table, old_key.clone(), delete, Some(Header::new("__debezium.newkey", key.clone())));
        let create = Event { operation: Operation::Create, before: Value::Null, after, source };
        self.write(table, key, create, Some(Header::new("__debezium.oldkey", old_key)));
    }

    fn write(&mut self, table: &Table, key: Data, event: Event, header: Option<Header>) {
        let operation = event.operation;
        let is_unchanged = || operation == Operation::Update && event.before == event.after;
        if self.settings.skips(operation) || self.settings.skips_unchanged && is_unchanged() {
            return self.meters.skipped.add(1.0);
        }
        self.meters.count(operation);
        let transaction = if operation == Operation::Read { Value::Null } else { self.count(table.id()) };
        let record = |key: Data, value: Data| Record {
            headers: header.iter().cloned().collect(),
            ..Record::new(table.topic().clone(), value).with_key(key)
        };
        let tombstone =
            (operation == Operation::Delete && self.settings.writes_tombstones).then(|| key.clone());
        self.outbox.add(record(key, self.envelopes.value(&self.settings, table, event, transaction).into()));
        if let Some(key) = tombstone {
            self.outbox.add(record(key, Data::NULL));
        }
    }

    /// Refuses a change that would leave a copy of the table wrong.
    fn check(&mut self, table: &Table, change: &Change) -> Result<()> {
        let settings = &self.settings;
        let id = table.id();
        if matches!(change, Change::Truncate) {
            if settings.signal_table.as_ref() == Some(id) || settings.routes_outbox() {
                return Ok(());
            }
            // The event has no key, so a compacted topic refuses it, and it has no order among partitions.
            return settings.check(
                Consent::Setting("skipped.operations=t"),
                format_args!("The table {id} was truncated, and its copies would keep the rows"),
                "set skipped.operations=none to write a truncate event, which needs a topic with one partition and \
                 cleanup.policy=delete, and sinks that apply it",
            );
        }
        // A table gets its envelope with its first record.
        if table.envelope.get().is_none() {
            self.incremental.claim_topic(table)?;
        }
        self.null_keys.on_change(settings, table, change)
    }

    fn notify(&mut self, notifications: impl IntoIterator<Item = Notification>) {
        for record in notifications.into_iter().filter_map(|notification| self.notifier.send(notification)) {
            self.outbox.add_plain(record);
        }
    }

    fn store(&mut self, offset: Option<SourceOffset>) {
        let notifications = std::mem::take(&mut self.incremental.notifications);
        self.notify(notifications);
        let mut members = self.incremental.stored();
        members.extend(self.transactions.iter().flat_map(Transactions::stored));
        self.outbox.advance(offset, members, self.incremental.coverage.members());
    }
}
