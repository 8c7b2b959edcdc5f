//! Reads one table, or the custom query, round after round.
//!
//! In the mode `timestamp` many rows may have one timestamp. Only the last of them carries it as its offset, so that a
//! crash among them repeats them all and loses none.

use std::sync::Arc;
use std::time::Duration;

use connect_api::{
    Health, Loss, Record, Result, Schema, SourceContext, SourceOffset, SourcePartition, SourceRecord, refusal,
};
use tokio::time::Instant;

use super::audit::{Audit, Window, check_loss};
use super::cursor::{Cursor, Place, Range};
use super::delay::{Samples, ZoneLag};
use super::row_key::RowKey;
use super::settings::{Settings, row_limit};
use super::transactions::Transactions;
use super::values::Change;
use crate::calendar::SECOND;
use crate::database::{Cell, Column, Connection, Dialect, TableName};
use crate::keys;

/// A poll ends once its rows have this many bytes.
const BATCH_BYTES: usize = 8 << 20;
const POLLS_PER_AUDIT: u32 = 10;
const AUDIT_INTERVAL_MAX: Duration = Duration::from_secs(60);
/// A partition with this member says that a table's topic has fine times as text. A member of the table's own offset
/// would be lost when a user changes that offset.
const KEEPS_MICROS: &str = "barnabas.micros";
/// A partition with this member has the names of a table's columns, which may change while no task runs.
const COLUMNS: &str = "barnabas.columns";
/// A reader without an offset takes its topic for new.
pub const RESET_ADVICE: &str = "reset the offset (if the topic has times in milliseconds, first set timestamp.granularity=connect_logical)";

pub struct Reader {
    pub table: Option<TableName>,
    pub due: Instant,
    /// `the table NAME` or `the query`.
    subject: String,
    health: Health,
    topic: Arc<str>,
    partition: SourcePartition,
    /// The offset of the last record that had one, or the place to start at.
    stored: Place,
    /// The same, as the columns have it. It is exact also for a time that the zone's clock skips.
    place: Option<Place>,
    /// The reader starts at the current time, and has not stored that time yet.
    starts_now: bool,
    /// Whether the columns held instants when `place` was set.
    is_instant: bool,
    /// False while `stored` is only the configured start, before which the user wants no rows.
    has_offset: bool,
    keeps_micros: bool,
    /// The partition of [`KEEPS_MICROS`], until it is handed out.
    new_mark: Option<SourcePartition>,
    /// The names of the columns in the last round.
    column_names: Option<Vec<String>>,
    pub row_key: RowKey,
    transactions: Transactions,
    samples: Samples,
    zone_lag: ZoneLag,
    window: Option<Window>,
    next_audit: Instant,
}

/// A query whose rows are being read.
pub struct Round {
    cursor: Option<Cursor>,
    columns: Vec<Column>,
    schema: Schema,
    /// The last row, until the next one shows whether it ends its timestamp.
    held: Option<(Record, Place)>,
}

fn own_partition(member: &str, table: Option<&TableName>) -> SourcePartition {
    SourcePartition::new([(member, table.map(TableName::to_string).unwrap_or_default())])
}

impl Reader {
    pub async fn new(
        settings: &Settings,
        table: Option<TableName>,
        context: &SourceContext,
    ) -> Result<Reader> {
        let (config, partitions) = (&settings.config, partitions(table.as_ref()));
        let offset = context.offsets.get_all(&partitions).await?.into_iter().flatten().next();
        let initial =
            config.optional_integer("timestamp.initial").or(config.optional_integer("timestamp.initial.ms"));
        let found = offset.as_ref().map(Place::from_offset).transpose()?.unwrap_or_default();
        let stored = Place {
            timestamp: found.timestamp.or(initial.map(|millis| i128::from(millis) * 1000)),
            incrementing: found.incrementing.or(config.optional_integer("incrementing.initial")),
        };
        // A topic's readers depend on the types that it has begun with.
        let mark = own_partition(KEEPS_MICROS, table.as_ref());
        let columns = context.offsets.get(&own_partition(COLUMNS, table.as_ref())).await?;
        let column_names =
            columns.and_then(|offset| serde_json::from_str(offset.get("names")?.as_str()?).ok());
        let is_marked = context.offsets.get(&mark).await?.is_some();
        let keeps_micros = (is_marked || offset.is_none()) && !settings.accepts_cut_times();
        Ok(Reader {
            topic: format!(
                "{}{}",
                config.string("topic.prefix"),
                table.as_ref().map_or("", TableName::table)
            )
            .into(),
            subject: table.as_ref().map_or("the query".to_owned(), |table| format!("the table {table}")),
            health: context.health().clone(),
            table,
            due: Instant::now(),
            partition: partitions[0].clone(),
            stored,
            place: None,
            is_instant: false,
            has_offset: if settings.uses_timestamp {
                found.timestamp.is_some()
            } else {
                found.incrementing.is_some()
            },
            keeps_micros,
            new_mark: (keeps_micros && !is_marked && !settings.is_bulk()).then_some(mark),
            column_names,
            row_key: RowKey::default(),
            transactions: Transactions::default(),
            samples: Samples::default(),
            zone_lag: ZoneLag::default(),
            window: (stored == Place::default()).then(Window::default),
            next_audit: Instant::now(),
            starts_now: settings.uses_timestamp && found.timestamp.is_none() && initial == Some(-1),
        })
    }

    /// Looks for missed rows, if that is due. Returns whether the connection is still usable.
    pub async fn audit(&mut self, settings: &Settings, connection: &mut Connection) -> Result<bool> {
        if Instant::now() < self.next_audit || (settings.is_bulk() && self.table.is_none()) {
            return Ok(true);
        }
        self.set_zone(settings, connection).await?;
        let columns = self.describe(settings, connection).await?;
        let cursor = self.cursor(settings, connection, &columns)?;
        let started = Instant::now();
        let outcome = self.run_checks(settings, connection, cursor, &columns).await;
        let interval = keys::duration(&settings.config, "poll.interval.ms") * POLLS_PER_AUDIT;
        // Without an index the checks are slow, and must not take most of the time.
        self.next_audit =
            Instant::now() + interval.min(AUDIT_INTERVAL_MAX).max(started.elapsed() * POLLS_PER_AUDIT);
        let key = format!("audit of {}", self.subject);
        // The rows may be readable although a check fails, for example at a statement timeout.
        match &outcome {
            Ok(()) => self.health.clear_warning(&key),
            Err(refusal) if refusal.is_permanent() => return Err(refusal.clone()),
            Err(error) => {
                self.health.warn(&key, format_args!("Cannot check {} for missed rows: {error}", self.subject))
            }
        }
        Ok(outcome.is_ok())
    }

    async fn run_checks(
        &mut self,
        settings: &Settings,
        connection: &mut Connection,
        cursor: Option<Cursor>,
        columns: &[Column],
    ) -> Result<()> {
        let table = self.table.as_ref();
        let mut audit = Audit { health: &self.health, connection, table, subject: &self.subject };
        let wants_all_rows = !self.health.accepted_losses().contains(Loss::MissingRows);
        audit.check_invisible_columns(columns).await?;
        if wants_all_rows {
            audit.check_row_security().await?;
        }
        let Some(cursor) = cursor else { return Ok(()) };
        if wants_all_rows && self.has_offset {
            let offset = self.place(&cursor);
            if !settings.uses_timestamp {
                audit.check_counter(&cursor, offset, columns).await?;
            }
            if !settings.accepts_late_rows() {
                self.window = Some(audit.check_late_rows(&cursor, offset, self.window).await?);
            }
        }
        if wants_all_rows {
            audit.check_unordered_rows(&cursor).await?;
        }
        audit.check_zone(&cursor).await
    }

    /// Sets the time of the next round, after one has ended.
    pub fn schedule(&mut self, settings: &Settings) {
        let next_poll = Instant::now() + keys::duration(&settings.config, "poll.interval.ms");
        let earlier = [self.samples.next_release(), self.transactions.next_attempt()];
        self.due = earlier.into_iter().flatten().fold(next_poll, Instant::min);
    }

    /// Why the reader has not got on for a while.
    pub fn stall(&self) -> Option<String> {
        let transaction = self.transactions.stall()?;
        Some(format!(
            "The newer rows of {} wait for {transaction}, which may add rows before them. End it. To read on and \
             miss its rows, set timestamp.delay.interval.ms=0.",
            self.subject
        ))
    }

    /// Starts the query for the rows that are not read yet, unless there are certainly none.
    pub async fn begin(
        &mut self,
        settings: &Settings,
        connection: &mut Connection,
        out: &mut Vec<SourceRecord>,
    ) -> Result<Option<Round>> {
        if let Some(mark) = self.new_mark.take() {
            out.push(SourceRecord::offset_only(&mark, SourceOffset::number("version", 1)));
        }
        self.set_zone(settings, connection).await?;
        find_money_scale(settings, connection).await?;
        // SQLite tells only in its catalog which columns are required.
        let needs_columns = !settings.is_bulk() || connection.dialect() == Dialect::Sqlite;
        let known = if needs_columns { self.describe(settings, connection).await? } else { Vec::new() };
        let cursor = self.cursor(settings, connection, &known)?;
        self.row_key.find(settings, self.table.as_ref(), cursor.as_ref(), &known, connection).await?;
        let mut suffix = settings.config.string("query.suffix");
        let query = match &cursor {
            Some(cursor) => {
                self.check_new_columns(cursor, &known, connection, out).await?;
                let range = if settings.uses_timestamp {
                    self.range_of_times(settings, cursor, connection, out).await?
                } else {
                    self.range_of_numbers(settings, cursor, connection).await?
                };
                let Some(mut range) = range else { return Ok(None) };
                // A limit could end a round among rows with one place, and the next round would skip the rest of them.
                // So the query ends at the place of the last row within the limit instead.
                if let Some(limit) = row_limit(suffix) {
                    range.until =
                        cursor.nth(connection, range, limit.get() - 1).await?.unwrap_or(range.until);
                    suffix = "";
                }
                let Some(range) = self.settled(settings, cursor, &known, connection, range).await? else {
                    return Ok(None);
                };
                format!("{}\n{suffix}", cursor.query(range))
            }
            None => format!("{}\n{suffix}", settings.base_query(self.table.as_ref())),
        };
        let mut columns = connection.select(&query).await?;
        if cursor.as_ref().is_some_and(Cursor::adds_column) {
            columns.pop();
        }
        if needs_columns
            && !columns.iter().map(|column| &column.name).eq(known.iter().map(|column| &column.name))
        {
            return Err(connect_api::Error::retriable("the columns have just changed"));
        }
        adjust_nulls(settings, &mut columns, &known);
        let name = self.table.as_ref().map(TableName::table);
        let schema =
            settings.rules.schema(name, &columns, self.keeps_micros && !settings.has_granularity())?;
        Ok(Some(Round { cursor, columns, schema, held: None }))
    }

    /// Cuts the range before the rows that open transactions may still add.
    async fn settled(
        &mut self,
        settings: &Settings,
        cursor: &Cursor,
        columns: &[Column],
        connection: &mut Connection,
        range: Range,
    ) -> Result<Option<Range>> {
        if settings.accepts_late_rows() || connection.dialect() == Dialect::Sqlite {
            return Ok(Some(range));
        }
        let narrowed = self.table.as_ref().map(|table| cursor.narrowed(table, columns));
        let range = self.transactions.settled(narrowed.as_ref().unwrap_or(cursor), connection, range).await?;
        if let Some(refusal) = &self.transactions.refusal
            && !settings.config.is_set("timestamp.delay.interval.ms")
        {
            let warning = format_args!(
                "The source can miss rows that commit late, because it cannot see open transactions: {refusal}. Set \
                 timestamp.delay.interval.ms above your longest transaction."
            );
            self.health.warn("open transactions", warning);
        }
        Ok(range)
    }

    /// A new or renamed column can have values in the old rows, and those rows are not read again.
    async fn check_new_columns(
        &mut self,
        cursor: &Cursor,
        columns: &[Column],
        connection: &mut Connection,
        out: &mut Vec<SourceRecord>,
    ) -> Result<()> {
        let names: Vec<String> = columns.iter().map(|column| column.name.clone()).collect();
        if let Some(old) = &self.column_names
            && self.has_offset
            && !self.health.accepted_losses().contains(Loss::OmittedField)
        {
            let read = Range { until: self.place(cursor), ..Range::default() };
            for name in names.iter().filter(|name| !old.contains(name)) {
                if cursor.has_values(connection, read, name).await? {
                    let what =
                        format_args!("The records of {} so far lack the new column {name}", self.subject);
                    let keep = format_args!("{RESET_ADVICE}, so that the old rows are read again");
                    return Err(Loss::OmittedField.refusal(what, keep).permanent());
                }
            }
        }
        if self.column_names.as_ref() != Some(&names) {
            let offset = SourceOffset::new([("names", serde_json::json!(names).to_string())]);
            out.push(SourceRecord::offset_only(&own_partition(COLUMNS, self.table.as_ref()), offset));
            self.column_names = Some(names);
        }
        Ok(())
    }

    /// Adds rows to `out` until it is full. Returns whether the round has more.
    pub async fn read(
        &mut self,
        settings: &Settings,
        round: &mut Round,
        connection: &mut Connection,
        out: &mut Vec<SourceRecord>,
    ) -> Result<bool> {
        let (rows_max, mut bytes) = (settings.config.integer("batch.max.rows") as usize, 0);
        while out.len() < rows_max && bytes < BATCH_BYTES {
            let Some(cells) = connection.next_row().await? else {
                self.release(round, None, out);
                return Ok(false);
            };
            bytes += cells
                .iter()
                .map(|cell| if let Cell::Bytes(bytes) = cell { bytes.len() } else { 8 })
                .sum::<usize>();
            let place = round.cursor.as_ref().map(|cursor| cursor.place_of(&cells)).transpose()?;
            self.release(round, place, out);
            let check = |column: &Column, change| self.check_change(settings, column, change);
            let row = settings.rules.row(&round.schema, &round.columns, cells, check)?;
            let record = Record::new(self.topic.clone(), row);
            match place {
                Some(place) => round.held = Some((record, place)),
                None => out.push(record.into()),
            }
        }
        Ok(true)
    }

    fn check_change(&self, settings: &Settings, column: &Column, change: Change) -> Result<()> {
        let (loss, what, keep) = change.describe();
        let place = format_args!("In the column {} of {}, {what}", column.name, self.subject);
        match change {
            _ if self.health.accepted_losses().contains(loss) => Ok(()),
            Change::SkippedDate if settings.config.is_set("date.calendar.system") => Ok(()),
            Change::ZeroDate if settings.accepts_zero_dates() => Ok(()),
            Change::CutTimestamp | Change::CutTime if settings.accepts_cut_times() => Ok(()),
            // The granularity is that of timestamps, so it does not accept this loss.
            Change::CutTime if self.keeps_micros && settings.has_granularity() => {
                check_loss(&self.health, loss, place, keep)
            }
            // SQLite does not tell a column's digits.
            Change::CutTimestamp | Change::CutTime if self.keeps_micros => {
                Err(refusal(place, keep, "timestamp.granularity=connect_logical").permanent())
            }
            // The topic's readers depend on its milliseconds, and nearly every table of PostgreSQL has finer times.
            Change::CutTimestamp | Change::CutTime => {
                let description = format_args!(
                    "{place}. To lose nothing, {keep}. To accept the loss, set timestamp.granularity=connect_logical."
                );
                self.health.count_loss(what, 1, description);
                Ok(())
            }
            _ => check_loss(&self.health, loss, place, keep),
        }
    }

    /// Hands out the held row. It moves the offset unless the `next` row has the same place.
    fn release(&mut self, round: &mut Round, next: Option<Place>, out: &mut Vec<SourceRecord>) {
        let (Some((record, place)), Some(cursor)) = (round.held.take(), &round.cursor) else { return };
        if let Some(window) = &mut self.window {
            window.rows += 1;
        }
        if next == Some(place) {
            return out.push(record.into());
        }
        self.place = Some(place);
        self.stored = cursor.stored(place);
        self.has_offset = true;
        out.push(record.at(&self.partition, self.stored.to_offset()));
    }

    /// Only a query or a view can call `now()`. Tables are read in UTC, which the text of a `tstzrange` shows.
    async fn set_zone(&self, settings: &Settings, connection: &mut Connection) -> Result<()> {
        let reads_views =
            settings.config.list("table.types").iter().any(|kind| kind.eq_ignore_ascii_case("VIEW"));
        if self.table.is_none() || reads_views {
            connection.set_zone(&settings.rules.calendar, &self.health).await?;
        }
        Ok(())
    }

    async fn describe(&self, settings: &Settings, connection: &mut Connection) -> Result<Vec<Column>> {
        if let (Some(table), Dialect::Sqlite) = (&self.table, connection.dialect())
            && let Some(table) = connection.table(table).await?
        {
            return Ok(table.columns);
        }
        connection.describe(&settings.base_query(self.table.as_ref())).await
    }

    fn cursor(
        &mut self,
        settings: &Settings,
        connection: &Connection,
        columns: &[Column],
    ) -> Result<Option<Cursor>> {
        if settings.is_bulk() {
            return Ok(None);
        }
        let cursor = Cursor::new(settings, self.table.as_ref(), columns, connection.offset_minutes())?;
        // Once the column has got or lost its zone, only the offset's instant still means the same.
        if self.is_instant != cursor.is_instant && self.has_offset {
            self.place = None;
            self.window = None;
            self.transactions = Transactions::default();
        }
        if let Some(column) = cursor.shadowing_column(columns) {
            let warning = format!(
                "The source uses the first timestamp column that is not null, which in {} is always {}. It misses \
                 changes of the later ones. List the column of the last change first, or only that one.",
                self.subject, column.name
            );
            self.health.warn(&format!("column order of {}", self.subject), warning);
        }
        self.is_instant = cursor.is_instant;
        Ok(Some(cursor))
    }

    fn place(&self, cursor: &Cursor) -> Place {
        self.place.unwrap_or_else(|| cursor.restored(self.stored))
    }

    /// The unread rows whose numbers are older than the delay.
    async fn range_of_numbers(
        &mut self,
        settings: &Settings,
        cursor: &Cursor,
        connection: &mut Connection,
    ) -> Result<Option<Range>> {
        let unread = Range::after(self.place(cursor));
        let delay = keys::duration(&settings.config, "timestamp.delay.interval.ms");
        if delay.is_zero() {
            return Ok(Some(unread));
        }
        if self.samples.is_due(Instant::now()) {
            let greatest = cursor.nth_back(connection, unread, 0).await?.and_then(|last| last.incrementing);
            self.samples.add(
                greatest,
                Instant::now(),
                delay,
                keys::duration(&settings.config, "poll.interval.ms"),
            );
        }
        let until = Place { timestamp: None, incrementing: self.samples.readable(Instant::now()) };
        Ok((until.incrementing > unread.after.incrementing).then_some(Range { until, ..unread }))
    }

    /// The unread rows whose timestamps are older than the delay.
    async fn range_of_times(
        &mut self,
        settings: &Settings,
        cursor: &Cursor,
        connection: &mut Connection,
        out: &mut Vec<SourceRecord>,
    ) -> Result<Option<Range>> {
        let mut now = connection.now().await?;
        if std::mem::take(&mut self.starts_now) {
            self.stored.timestamp = Some(now);
            self.has_offset = true;
            out.push(SourceRecord::offset_only(&self.partition, self.stored.to_offset()));
        }
        let unread = Range { before: Some(now), ..Range::after(self.place(cursor)) };
        let delay = i128::from(settings.config.integer("timestamp.delay.interval.ms")) * 1000;
        // A column of whole seconds needs the right clock even without a delay, to wait for the end of the second.
        let needs_clock = delay > 0 || (delay == 0 && cursor.step == SECOND);
        if needs_clock && cursor.has_unknown_zone && !self.zone_lag.is_zero() {
            let newest = cursor.nth_back(connection, unread, 0).await?.and_then(|last| last.timestamp);
            let Some(newest) = newest else { return Ok(None) };
            now -= self.zone_lag.estimate(newest, now);
        }
        Ok(Some(Range { before: Some(now - delay), ..unread }))
    }
}

/// The partition to write, and then those of older drivers and connectors, whose offsets count too.
fn partitions(table: Option<&TableName>) -> Vec<SourcePartition> {
    let Some(table) = table else { return vec![SourcePartition::new([("query", "query")])] };
    let current =
        |name: TableName| SourcePartition::new([("protocol", "1".to_owned()), ("table", name.to_string())]);
    table.spellings().map(current).chain([SourcePartition::new([("table", table.table())])]).collect()
}

fn adjust_nulls(settings: &Settings, columns: &mut [Column], known: &[Column]) {
    match settings.address.dialect() {
        Dialect::Sqlite => {
            columns.iter_mut().zip(known).for_each(|(column, known)| column.is_nullable = known.is_nullable)
        }
        // PostgreSQL names the column that a value comes from, also if an outer join or a grouping may leave it out.
        Dialect::Postgres => {
            let query = settings.query.as_deref().unwrap_or_default().to_ascii_lowercase();
            let adds_nulls = |word| ["left", "right", "full", "rollup", "cube", "grouping"].contains(&word);
            if query.split(|character: char| !character.is_alphanumeric() && character != '_').any(adds_nulls)
            {
                columns.iter_mut().for_each(|column| column.is_nullable = true);
            }
        }
        Dialect::MySql => {}
    }
}

/// The text `1.234` can be a dinar with three decimals, or a thousand krónur.
async fn find_money_scale(settings: &Settings, connection: &mut Connection) -> Result<()> {
    if connection.dialect() != Dialect::Postgres || settings.rules.money_scale.get().is_some() {
        return Ok(());
    }
    let zero = match connection.texts("SELECT '0'::money::numeric").await {
        Err(error) if error.is_retriable() => return Err(error),
        // Some compatible servers lack the type.
        rows => rows.unwrap_or_default().concat().concat(),
    };
    settings
        .rules
        .money_scale
        .get_or_init(|| zero.split_once('.').map_or(0, |(_, fraction)| fraction.len() as u32));
    Ok(())
}
