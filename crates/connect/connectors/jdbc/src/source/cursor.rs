//! The columns that order a table's rows, the queries for the rows between two places, and the offset of a place.

use connect_api::{Error, JsonMap, Result, SourceOffset};

use super::settings::Settings;
use crate::calendar::{Calendar, SECOND};
use crate::database::{Cell, Column, Connection, Dialect, Kind, TableName, find_column};

/// Where reading goes on. A part that is `None` sets no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// In an offset it is an instant. In a [`Cursor`] it is the time as the column has it.
    pub timestamp: Option<i128>,
    pub incrementing: Option<i64>,
}

impl Place {
    pub fn from_offset(offset: &SourceOffset) -> Result<Place> {
        let number = |name| match offset.get(name) {
            None => Ok(None),
            Some(member) => member.as_i64().map(Some).ok_or_else(|| {
                Error::config(format_args!(
                    "The member {name} of an offset must be an integer, and is {member}"
                ))
            }),
        };
        // `timestamp_nanos` is the whole fraction of the second, so it repeats the milliseconds.
        let timestamp = match (number("timestamp")?, number("timestamp_nanos")?) {
            (Some(millis), Some(nanos)) => {
                Some(i128::from(millis.div_euclid(1000)) * SECOND + i128::from(nanos / 1000))
            }
            (millis, _) => millis.map(|millis| i128::from(millis) * 1000),
        };
        Ok(Place { timestamp, incrementing: number("incrementing")? })
    }

    pub fn to_offset(self) -> SourceOffset {
        let Some(micros) = self.timestamp else {
            return self
                .incrementing
                .map_or_else(|| JsonMap::new().into(), |id| SourceOffset::number("incrementing", id));
        };
        let time = [
            ("timestamp", micros.div_euclid(1000) as i64),
            ("timestamp_nanos", micros.rem_euclid(SECOND) as i64 * 1000),
        ];
        SourceOffset::new(time.into_iter().chain(self.incrementing.map(|id| ("incrementing", id))))
    }
}

/// The rows after one place, up to and including another.
#[derive(Clone, Copy, Default)]
pub struct Range {
    pub after: Place,
    pub until: Place,
    /// An instant before which the rows must have changed.
    pub before: Option<i128>,
}

impl Range {
    pub fn after(after: Place) -> Range {
        Range { after, ..Range::default() }
    }
}

#[derive(Clone)]
pub struct Cursor {
    /// The query for all rows.
    pub base: String,
    /// The names of the columns, for messages.
    pub names: String,
    dialect: Dialect,
    calendar: Calendar,
    /// How far the session is ahead of UTC, if it has a zone and the timestamps are instants.
    offset_minutes: Option<i32>,
    /// The places of the columns in a row.
    timestamps: Vec<usize>,
    pub incrementing: Option<usize>,
    /// The same as SQL.
    timestamp_sql: String,
    incrementing_sql: String,
    /// The incrementing column may be null.
    has_null_numbers: bool,
    /// With `validate.non.null=false`, the user accepts that rows with nulls are not read. This is then the SQL for a
    /// row that has a time, valid or not.
    has_time_sql: Option<String>,
    /// The timestamps are in UTC, and not wall times.
    pub is_instant: bool,
    /// The timestamps are wall times, and the user has not named their zone.
    pub has_unknown_zone: bool,
    /// The step of the coarsest timestamp column, in microseconds.
    pub step: i128,
}

impl Cursor {
    pub fn new(
        settings: &Settings,
        table: Option<&TableName>,
        columns: &[Column],
        offset_minutes: Option<i32>,
    ) -> Result<Cursor> {
        let dialect = settings.address.dialect();
        let names = if settings.uses_timestamp { settings.timestamp_columns(table) } else { &[] };
        let timestamps = names.iter().map(|name| place_of(columns, name)).collect::<Result<Vec<_>>>()?;
        if settings.uses_timestamp && timestamps.is_empty() {
            return Err(Error::config("no entry of timestamp.columns.mapping matches the table"));
        }
        let incrementing =
            settings.uses_incrementing.then(|| incrementing_place(settings, table, columns)).transpose()?;
        let of_time: Vec<&Column> = timestamps.iter().map(|place| &columns[*place]).collect();
        let accepts_nulls = !settings.config.boolean("validate.non.null");
        if table.is_some() && !accepts_nulls {
            check_not_null(&of_time)?;
            check_not_null(&Vec::from_iter(incrementing.map(|place| &columns[place])))?;
        }
        let (is_instant, step) = clock_of(dialect, &of_time)?;
        let offset_minutes = if is_instant { offset_minutes } else { None };
        let names: Vec<&str> =
            timestamps.iter().chain(&incrementing).map(|place| columns[*place].name.as_str()).collect();
        Ok(Cursor {
            base: settings.base_query(table),
            names: names.join(", "),
            has_unknown_zone: settings.uses_timestamp
                && !is_instant
                && !settings.config.is_set("db.timezone"),
            dialect,
            calendar: settings.rules.calendar.clone(),
            timestamp_sql: timestamp_sql(dialect, &of_time, offset_minutes),
            offset_minutes,
            incrementing_sql: incrementing
                .map(|place| dialect.name(&columns[place].name))
                .unwrap_or_default(),
            has_null_numbers: incrementing.is_some_and(|place| table.is_none() || columns[place].is_nullable),
            has_time_sql: accepts_nulls.then(|| {
                let names = Vec::from_iter(of_time.iter().map(|column| dialect.name(&column.name)));
                format!("COALESCE({}, NULL) IS NOT NULL", names.join(", "))
            }),
            timestamps,
            incrementing,
            is_instant,
            step,
        })
    }

    /// SQLite holds times as text or as numbers. Its query computes milliseconds from both, in one more column.
    pub fn adds_column(&self) -> bool {
        self.dialect == Dialect::Sqlite && !self.timestamps.is_empty()
    }

    /// A timestamp column that is never null, so that those after it have no effect.
    pub fn shadowing_column<'a>(&self, columns: &'a [Column]) -> Option<&'a Column> {
        let (_, earlier) = self.timestamps.split_last()?;
        earlier.iter().filter_map(|place| columns.get(*place)).find(|column| !column.is_nullable)
    }

    pub fn incrementing_column<'a>(&self, columns: &'a [Column]) -> Option<&'a Column> {
        columns.get(self.incrementing?)
    }

    /// A cursor that reads only the columns of the order.
    pub fn narrowed(&self, table: &TableName, columns: &[Column]) -> Cursor {
        let kept = self.timestamps.iter().chain(&self.incrementing).filter_map(|place| columns.get(*place));
        let names: Vec<String> = kept.map(|column| self.dialect.name(&column.name)).collect();
        Cursor {
            base: format!("SELECT {} FROM {}", names.join(", "), table.quoted(self.dialect)),
            timestamps: (0..self.timestamps.len()).collect(),
            incrementing: self.incrementing.and(Some(self.timestamps.len())),
            ..self.clone()
        }
    }

    /// The places of the first rows of the range.
    pub async fn places(
        &self,
        connection: &mut Connection,
        range: Range,
        rows_max: usize,
    ) -> Result<Vec<Place>> {
        self.read_places(connection, &format!("{} LIMIT {rows_max}", self.query(range))).await
    }

    /// The query for the rows of the range, in their order.
    pub fn query(&self, range: Range) -> String {
        self.sorted(range, "")
    }

    /// The place of the row that has `skipped` rows of the range before it.
    pub async fn nth(
        &self,
        connection: &mut Connection,
        range: Range,
        skipped: u64,
    ) -> Result<Option<Place>> {
        self.find(connection, &self.query(range), skipped).await
    }

    /// The same from the end of the range.
    pub async fn nth_back(
        &self,
        connection: &mut Connection,
        range: Range,
        skipped: u64,
    ) -> Result<Option<Place>> {
        self.find(connection, &self.sorted(range, " DESC"), skipped).await
    }

    pub async fn count(&self, connection: &mut Connection, range: Range) -> Result<u64> {
        let query = format!("SELECT count(*) FROM ({}) r", self.filtered(&self.condition(range)));
        connection.texts(&query).await?.concat().concat().parse().map_err(Error::failed)
    }

    /// Whether the column is not null in a row of the range.
    pub async fn has_values(&self, connection: &mut Connection, range: Range, column: &str) -> Result<bool> {
        let rows = self.filtered(&self.condition(range));
        let query =
            format!("SELECT 1 FROM ({rows}) r WHERE {} IS NOT NULL LIMIT 1", self.dialect.name(column));
        Ok(!connection.texts(&query).await?.is_empty())
    }

    /// The query for the rows that have no place, if there can be any that the user has not accepted.
    pub fn unordered_rows(&self) -> Option<String> {
        if let Some(has_time) = &self.has_time_sql {
            let is_invalid = format!("{has_time} AND NOT ({})", self.has_valid_time());
            return (!self.timestamps.is_empty()).then(|| self.filtered(&is_invalid));
        }
        let mut conditions = Vec::new();
        // Before version 17, PostgreSQL scans a table even for the nulls of a required column.
        if self.has_null_numbers {
            conditions.push(format!("{} IS NULL", self.incrementing_sql));
        }
        if !self.timestamps.is_empty() {
            conditions.push(format!("{} IS NULL OR NOT ({})", self.timestamp_sql, self.has_valid_time()));
        }
        (!conditions.is_empty()).then(|| self.filtered(&conditions.join(" OR ")))
    }

    async fn find(&self, connection: &mut Connection, query: &str, skipped: u64) -> Result<Option<Place>> {
        Ok(self.read_places(connection, &format!("{query} LIMIT 1 OFFSET {skipped}")).await?.pop())
    }

    async fn read_places(&self, connection: &mut Connection, query: &str) -> Result<Vec<Place>> {
        connection.select(query).await?;
        let mut places = Vec::new();
        while let Some(cells) = connection.next_row().await? {
            places.push(self.place_of(&cells)?);
        }
        Ok(places)
    }

    fn sorted(&self, range: Range, direction: &str) -> String {
        let keys = [&self.timestamp_sql, &self.incrementing_sql].into_iter().filter(|key| !key.is_empty());
        let order: Vec<String> = keys.map(|key| format!("{key}{direction}")).collect();
        format!("{} ORDER BY {}", self.filtered(&self.condition(range)), order.join(", "))
    }

    fn filtered(&self, condition: &str) -> String {
        if self.adds_column() {
            return format!("SELECT *, {} FROM ({}\n)\nWHERE {condition}", self.timestamp_sql, self.base);
        }
        format!("{}\nWHERE {condition}", self.base)
    }

    fn condition(&self, Range { after, until, before }: Range) -> String {
        let time = &self.timestamp_sql;
        let id = &self.incrementing_sql;
        let later_id =
            after.incrementing.map_or(format!("{id} IS NOT NULL"), |last| format!("{id} > {last}"));
        let earlier_id = self.incrementing.and(until.incrementing).map(|last| format!("{id} <= {last}"));
        if self.timestamps.is_empty() {
            return Vec::from_iter([later_id].into_iter().chain(earlier_id)).join(" AND ");
        }
        let mut conditions = vec![match after.timestamp.map(|last| self.literal(last)) {
            Some(last) if self.incrementing.is_none() => format!("{time} > {last}"),
            Some(last) => format!("{time} >= {last} AND ({time} > {last} OR {later_id})"),
            None => self.has_valid_time(),
        }];
        if let Some(last) = until.timestamp.map(|last| self.literal(last)) {
            conditions.push(format!("{time} <= {last}"));
            conditions.extend(earlier_id.map(|earlier_id| format!("({time} < {last} OR {earlier_id})")));
        }
        if let Some(end) = before {
            // More rows may still get the timestamp of the current step.
            let end = self.literal(self.local(end).div_euclid(self.step) * self.step);
            conditions.push(format!("{time} < {end}"));
        }
        conditions.join(" AND ")
    }

    /// `-infinity` and MySQL's zero date cannot be an offset.
    fn has_valid_time(&self) -> String {
        let time = &self.timestamp_sql;
        match self.dialect {
            Dialect::Postgres => format!("{time} > '-infinity'"),
            // With a bound outside the range of `timestamp`, MariaDB scans all rows, and MySQL drops the condition.
            Dialect::MySql if self.is_instant && self.timestamps.len() == 1 => {
                format!("{time} >= {}", self.literal(SECOND))
            }
            Dialect::MySql => format!("{time} >= TIMESTAMP '0001-01-01 00:00:00'"),
            Dialect::Sqlite => format!("{time} IS NOT NULL"),
        }
    }

    pub fn place_of(&self, cells: &[Cell]) -> Result<Place> {
        let unreadable =
            |sql| Error::failed(format_args!("a row has a value in {sql} that cannot be an offset"));
        let id =
            |place| cells.get(place).and_then(Cell::as_i64).ok_or_else(|| unreadable(&self.incrementing_sql));
        let time = || self.timestamp_of(cells).ok_or_else(|| unreadable(&self.timestamp_sql));
        Ok(Place {
            timestamp: (!self.timestamps.is_empty()).then(time).transpose()?,
            incrementing: self.incrementing.map(id).transpose()?,
        })
    }

    /// The place with an instant, for an offset.
    pub fn stored(&self, place: Place) -> Place {
        let instant = |wall| {
            let instant = self.calendar.instant(wall);
            // A time that the clock skips must not move forward, past rows that are not read yet.
            instant - (self.calendar.wall(instant) - wall)
        };
        if self.is_instant { place } else { Place { timestamp: place.timestamp.map(instant), ..place } }
    }

    /// Undoes [`Cursor::stored`].
    pub fn restored(&self, place: Place) -> Place {
        Place { timestamp: place.timestamp.map(|instant| self.local(instant)), ..place }
    }

    fn local(&self, instant: i128) -> i128 {
        if self.is_instant { instant } else { self.calendar.wall(instant) }
    }

    fn timestamp_of(&self, cells: &[Cell]) -> Option<i128> {
        if self.adds_column() {
            return Some(i128::from(cells.last()?.as_i64()?) * 1000);
        }
        let cell =
            self.timestamps.iter().filter_map(|place| cells.get(*place)).find(|cell| **cell != Cell::Null)?;
        self.calendar.parse(cell.as_str()?).map(|written| written.micros - written.offset.unwrap_or(0))
    }

    fn literal(&self, micros: i128) -> String {
        let (mut text, offset) = match self.dialect {
            Dialect::Sqlite => return micros.div_euclid(1000).to_string(),
            Dialect::Postgres if self.is_instant => ("TIMESTAMPTZ '".to_owned(), "+00"),
            _ => ("TIMESTAMP '".to_owned(), ""),
        };
        // MySQL reads an instant in the session's zone.
        let minutes = if self.dialect == Dialect::MySql { self.offset_minutes.unwrap_or(0) } else { 0 };
        self.calendar.write_timestamp(micros + i128::from(minutes) * 60 * SECOND, offset, &mut text);
        text + "'"
    }
}

fn place_of(columns: &[Column], name: &str) -> Result<usize> {
    find_column(columns, name).ok_or_else(|| Error::config(format_args!("there is no column {name}")))
}

fn incrementing_place(settings: &Settings, table: Option<&TableName>, columns: &[Column]) -> Result<usize> {
    let place = match settings.incrementing_column(table) {
        Some(name) => place_of(columns, name)?,
        None => columns.iter().position(|column| column.is_counter).ok_or_else(|| {
            Error::config("the database numbers none of the columns. Set incrementing.column.name")
        })?,
    };
    let Column { name, kind, type_name, .. } = &columns[place];
    if !matches!(kind, Kind::Integer { .. } | Kind::Decimal(None | Some((_, 0)))) && !type_name.is_empty() {
        return Err(Error::config(format_args!(
            "the incrementing column {name} must hold integers, and is {type_name}"
        )));
    }
    Ok(place)
}

fn check_not_null(columns: &[&Column]) -> Result<()> {
    if columns.is_empty() || columns.iter().any(|column| !column.is_nullable) {
        return Ok(());
    }
    let names: Vec<&str> = columns.iter().map(|column| column.name.as_str()).collect();
    Err(Error::config(format_args!(
        "{} may be null, and such rows would never be read. Add NOT NULL, or set validate.non.null=false",
        names.join(" and ")
    )))
}

/// Whether the columns hold instants, and their coarsest step.
fn clock_of(dialect: Dialect, columns: &[&Column]) -> Result<(bool, i128)> {
    let clock = |column: &&Column| match column.kind {
        _ if dialect == Dialect::Sqlite => Ok((true, SECOND)),
        Kind::Timestamp { digits, is_instant } => Ok((is_instant, SECOND / 10i128.pow(digits))),
        Kind::Date => Ok((false, SECOND)),
        _ => Err(Error::config(format_args!(
            "the column {} must hold timestamps, and is {}",
            column.name, column.type_name
        ))),
    };
    let clocks = columns.iter().map(clock).collect::<Result<Vec<_>>>()?;
    Ok((clocks.iter().any(|clock| clock.0), clocks.iter().map(|clock| clock.1).max().unwrap_or(1)))
}

fn timestamp_sql(dialect: Dialect, columns: &[&Column], offset_minutes: Option<i32>) -> String {
    let term = |column: &&Column| {
        let name = dialect.name(&column.name);
        match (&column.kind, offset_minutes) {
            (Kind::Timestamp { is_instant: true, .. }, _) | (_, None) => name,
            // Offsets take a wall time among instants as UTC, so the order must not follow the session's zone.
            (_, Some(minutes)) if dialect == Dialect::MySql => format!("{name} + INTERVAL {minutes} MINUTE"),
            _ => format!("{name}::timestamp AT TIME ZONE 'UTC'"),
        }
    };
    let names: Vec<String> = columns.iter().map(term).collect();
    let first = if names.len() > 1 { format!("COALESCE({})", names.join(", ")) } else { names.concat() };
    match dialect {
        Dialect::Sqlite if !columns.is_empty() => format!(
            "CAST(iif(typeof({first}) = 'integer', {first}, round(unixepoch({first}, 'subsec') * 1000)) AS INTEGER)"
        ),
        _ => first,
    }
}
