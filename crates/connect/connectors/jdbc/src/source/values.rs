//! Turns a query's columns into a schema, and its cells into values.

use bytes::Bytes;
use connect_api::exact::is_f64;
use connect_api::java::{LEGACY_CALENDAR, ZONE_OFFSET_MS};
use connect_api::{Decimal, Error, Loss, Result, Schema, SchemaBuilder, Str, Struct, Type, Value};
use connect_db_connections::postgres::{array, bytea};

use crate::calendar::{self, Calendar, DAY, INFINITY, MINUS_INFINITY, Written};
use crate::database::{Cell, Column, Dialect, Kind};
use crate::sink::fit::Capacity;
use crate::sink::form::WITHOUT_ZONE;

/// A schema needs a scale, also for a `NUMERIC` that has none.
const SCALE_OF_UNLIMITED: i32 = 38;

/// How a conversion would change a value.
#[derive(Clone, Copy, PartialEq)]
pub enum Change {
    CutTimestamp,
    CutTime,
    SkippedTime,
    SkippedDate,
    ZeroDate,
    Rounded,
    CutFloat,
    Mistyped,
    InvalidText,
}

impl Change {
    /// The kind of the loss, what happens to the value, and how to keep it.
    pub fn describe(self) -> (Loss, &'static str, &'static str) {
        const CAST: &str = "cast the column to text in a query or a view";
        match self {
            Change::CutTimestamp => (
                Loss::Rounding,
                "a timestamp is cut to milliseconds",
                "set timestamp.granularity=micros_long, and timestamp.fields.list in a JDBC sink",
            ),
            Change::CutTime => (Loss::Rounding, "a time of day is cut to milliseconds", CAST),
            Change::SkippedTime => (
                Loss::InvalidDate,
                "a timestamp is moved forward, because the clock of db.timezone skips it",
                "correct that key or the row",
            ),
            Change::SkippedDate => (
                Loss::InvalidDate,
                "a date is moved forward, because Java's calendar skips ten days of October 1582",
                "set date.calendar.system=PROLEPTIC_GREGORIAN here and in the sink",
            ),
            Change::ZeroDate => (Loss::InvalidDate, "a zero date becomes null", CAST),
            Change::Rounded => (Loss::Rounding, "a number is rounded to a 64-bit float", CAST),
            Change::CutFloat => {
                (Loss::Rounding, "a float is rounded to 15 digits", "declare the column as REAL")
            }
            Change::Mistyped => {
                (Loss::WrongType, "a value is not valid for the column's type", "correct the row")
            }
            Change::InvalidText => (Loss::InvalidText, "a text is not valid UTF-8", "correct the row"),
        }
    }
}

#[derive(Clone, Copy, PartialEq)]
pub enum NumericMapping {
    None,
    PrecisionOnly,
    BestFit,
    EagerDouble,
}

#[derive(Clone, Copy)]
pub enum Granularity {
    Logical,
    Long { per_micro: i128 },
    Digits { per_micro: i128 },
    Iso { has_nanos: bool },
}

pub struct Rules {
    /// The fractional digits of `money` in the server's locale.
    pub money_scale: std::sync::OnceLock<u32>,
    pub dialect: Dialect,
    pub calendar: Calendar,
    pub numeric: NumericMapping,
    pub granularity: Granularity,
}

impl Rules {
    /// With `keeps_micros`, a column that is finer than Connect's times gets one of Debezium's types of ISO text.
    pub fn schema(&self, name: Option<&str>, columns: &[Column], keeps_micros: bool) -> Result<Schema> {
        let mut row = name.into_iter().fold(SchemaBuilder::structure(), SchemaBuilder::name);
        for column in columns {
            let is_numeric = column.type_name.to_ascii_lowercase().starts_with("numeric");
            let is_fine = keeps_micros
                && matches!(
                    Capacity::of(self.dialect, column),
                    Capacity::Time { digits: 4.. } | Capacity::Timestamp { digits: 4.., .. }
                );
            let field = self.field(&column.kind, is_numeric, is_fine).optional_if(column.is_nullable);
            row = row.try_field(column.name.as_str(), field)?;
        }
        Ok(row.build())
    }

    pub fn row(
        &self,
        schema: &Schema,
        columns: &[Column],
        cells: Vec<Cell>,
        mut check: impl FnMut(&Column, Change) -> Result<()>,
    ) -> Result<Struct> {
        let mut values = Vec::with_capacity(columns.len());
        for ((column, field), cell) in columns.iter().zip(schema.fields()).zip(cells) {
            let mut changes = Vec::new();
            let value = self.value(cell, &column.kind, &field.schema, &mut |change| changes.push(change));
            values.push(value.filter(|value| column.is_nullable || !value.is_null()).ok_or_else(|| {
                Error::failed(format_args!(
                    "the column {} ({}) has a value that does not fit {}. Correct the row, or cast the column to text \
                     in a query or a view",
                    column.name, column.type_name, field.schema
                ))
            })?);
            for change in changes {
                check(column, change)?;
            }
        }
        Ok(Struct::from_values(schema.clone(), values))
    }

    fn field(&self, kind: &Kind, is_numeric: bool, is_fine: bool) -> SchemaBuilder {
        SchemaBuilder::new(match (kind, self.granularity) {
            (Kind::Boolean, _) => Type::Boolean,
            (Kind::Integer { bits: 64, is_unsigned: true }, _) => return decimal(Some((20, 0))),
            (Kind::Integer { bits, is_unsigned }, _) => integer(bits + u32::from(*is_unsigned)),
            (Kind::Float32, _) => Type::Float32,
            (Kind::Float64 | Kind::Money, _) => Type::Float64,
            (Kind::Decimal(size), _) => match self.primitive(*size).filter(|_| is_numeric) {
                Some(primitive) => primitive,
                None => return decimal(*size),
            },
            (Kind::Bits(Some(1)), _) => Type::Int8,
            (Kind::Bits(_), _) if self.dialect == Dialect::MySql => Type::Bytes,
            (Kind::Binary(_), _) => Type::Bytes,
            (Kind::Date, _) => return SchemaBuilder::date(),
            (Kind::Time, _) if is_fine => {
                return match self.calendar.wall(0) / 1000 {
                    0 => iso_text("IsoTime"),
                    offset_ms => iso_text("IsoTime").parameter(ZONE_OFFSET_MS, offset_ms.to_string()),
                };
            }
            (Kind::Time, _) => return SchemaBuilder::time(),
            // It is an instant like Connect's type, so a sink moves both to its zone alike.
            (Kind::Timestamp { is_instant, .. }, Granularity::Logical) if is_fine => {
                let mut field = iso_text("ZonedTimestamp");
                if self.calendar.is_hybrid {
                    field = field.parameter(LEGACY_CALENDAR, "true");
                }
                return if *is_instant { field } else { field.parameter(WITHOUT_ZONE, "true") };
            }
            (Kind::Timestamp { .. }, Granularity::Logical) => return SchemaBuilder::timestamp(),
            (Kind::Timestamp { .. }, Granularity::Long { .. }) => Type::Int64,
            (Kind::Array(item), _) => {
                return SchemaBuilder::array(self.field(item, is_numeric, is_fine).optional().build());
            }
            _ => Type::String,
        })
    }

    /// The type that `numeric.mapping` chooses instead of a decimal.
    fn primitive(&self, size: Option<(i32, i32)>) -> Option<Type> {
        match (self.numeric, size) {
            (NumericMapping::None, _) => None,
            (_, Some((..=2, 0))) => Some(Type::Int8),
            (_, Some((..=4, 0))) => Some(Type::Int16),
            (_, Some((..=9, 0))) => Some(Type::Int32),
            (_, Some((..=18, 0))) => Some(Type::Int64),
            (NumericMapping::BestFit, Some((..=18, 1..))) => Some(Type::Float64),
            (NumericMapping::EagerDouble, None | Some((_, 1..))) => Some(Type::Float64),
            _ => None,
        }
    }

    /// `None` if the cell does not fit the schema.
    fn value(
        &self,
        cell: Cell,
        kind: &Kind,
        schema: &Schema,
        on_loss: &mut impl FnMut(Change),
    ) -> Option<Value> {
        Some(match (kind, schema.kind(), cell) {
            (_, _, Cell::Null) => Value::Null,
            (Kind::Date | Kind::Timestamp { .. }, _, Cell::Bytes(text)) if text.starts_with(b"0-0-0 ") => {
                on_loss(Change::ZeroDate);
                Value::Null
            }
            (Kind::Date, _, cell) => self.date(&cell, on_loss)?,
            (Kind::Time, _, cell) => self.time(&cell, schema, on_loss)?,
            (Kind::Timestamp { is_instant, .. }, _, cell) => {
                self.timestamp(&cell, *is_instant, schema, on_loss)?
            }
            (Kind::Array(item), _, cell) => {
                self.array(cell.as_str()?, item, schema.value_schema()?, on_loss)?
            }
            (Kind::Money, _, cell) => {
                float(&money(cell.as_str()?, self.money_scale.get().copied()), on_loss)?
            }
            (Kind::Bits(_), Type::Int8, Cell::Bytes(bit)) => Value::Int8((bit.first()? & 1) as i8),
            (Kind::Decimal(_) | Kind::Integer { .. }, Type::Bytes, cell) => {
                if matches!(cell, Cell::Real(number) if format!("{number:.14e}").parse() != Ok(number)) {
                    on_loss(Change::CutFloat);
                }
                exact(cell, schema.scale().ok()?)?
            }
            (_, Type::Bytes, cell) if self.dialect == Dialect::Postgres => {
                Bytes::from(bytea(cell.as_str()?)?).into()
            }
            (_, Type::Bytes, Cell::Bytes(bytes)) => Value::Bytes(bytes),
            (_, Type::String, Cell::Bytes(bytes)) => {
                // The other databases send only valid text.
                if self.dialect == Dialect::Sqlite && str::from_utf8(&bytes).is_err() {
                    on_loss(Change::InvalidText);
                }
                Value::String(Str::from_bytes(bytes))
            }
            (_, Type::String, cell) => cell.into_text().into(),
            (_, Type::Boolean, Cell::Integer(number)) => {
                if !(0..=1).contains(&number) {
                    on_loss(Change::Mistyped);
                }
                Value::Boolean(number != 0)
            }
            (_, Type::Boolean, cell) => Value::Boolean(truth(cell.as_str()?)?),
            (_, Type::Int8, cell) => Value::Int8(cell.as_i64()?.try_into().ok()?),
            (_, Type::Int16, cell) => Value::Int16(cell.as_i64()?.try_into().ok()?),
            (_, Type::Int32, cell) => Value::Int32(cell.as_i64()?.try_into().ok()?),
            (_, Type::Int64, cell) => Value::Int64(cell.as_i64()?),
            (_, Type::Float32, Cell::Real(number)) => Value::Float32(number as f32),
            (_, Type::Float32, cell) => Value::Float32(cell.as_str()?.parse().ok()?),
            (_, Type::Float64, Cell::Real(number)) => Value::Float64(number),
            (Kind::Float64, _, cell @ Cell::Bytes(_)) => Value::Float64(cell.into_text().parse().ok()?),
            // The user has asked for this with `numeric.mapping`.
            (Kind::Decimal(_), Type::Float64, cell) => Value::Float64(cell.into_text().parse().ok()?),
            (_, Type::Float64, cell) => float(&cell.into_text(), on_loss)?,
            _ => return None,
        })
    }

    /// SQLite's JDBC driver stores dates and times as milliseconds.
    fn date(&self, cell: &Cell, on_loss: &mut impl FnMut(Change)) -> Option<Value> {
        let micros = match (cell, cell.as_str()) {
            (Cell::Integer(millis), _) => i128::from(*millis) * 1000,
            (_, Some("infinity")) => return Some(Value::Date(i32::MAX)),
            (_, Some("-infinity")) => return Some(Value::Date(i32::MIN)),
            (_, text) => parse(&self.calendar, text?, on_loss)?.micros,
        };
        if micros % DAY != 0 {
            on_loss(Change::Mistyped);
        }
        micros.div_euclid(DAY).try_into().ok().map(Value::Date)
    }

    fn time(&self, cell: &Cell, schema: &Schema, on_loss: &mut impl FnMut(Change)) -> Option<Value> {
        let micros = match cell {
            Cell::Integer(millis) => i128::from(*millis) * 1000,
            _ => calendar::parse_time(cell.as_str()?)?.micros,
        };
        let micros = Some(micros).filter(|micros| (0..=DAY).contains(micros))?;
        if schema.kind() == Type::String {
            let mut text = String::new();
            calendar::write_time(micros, &mut text);
            return Some((text + "Z").into());
        }
        if micros % 1000 != 0 {
            on_loss(Change::CutTime);
        }
        Some(Value::Time((self.calendar.shift_time(micros, -1) / 1000) as i32))
    }

    fn timestamp(
        &self,
        cell: &Cell,
        is_instant: bool,
        schema: &Schema,
        on_loss: &mut impl FnMut(Change),
    ) -> Option<Value> {
        let is_iso = matches!(self.granularity, Granularity::Logical) && schema.kind() == Type::String;
        let proleptic = is_iso.then(|| self.calendar.proleptic());
        let calendar = proleptic.as_ref().unwrap_or(&self.calendar);
        let instant = match (cell, cell.as_str()) {
            (Cell::Integer(millis), _) => i128::from(*millis) * 1000,
            (_, Some(text @ ("infinity" | "-infinity"))) => {
                let number = if text == "infinity" { INFINITY } else { MINUS_INFINITY };
                return Some(match self.granularity {
                    Granularity::Logical if !is_iso => Value::Timestamp(number),
                    Granularity::Long { .. } => Value::Int64(number),
                    _ => text.into(),
                });
            }
            (_, text) => match parse(calendar, text?, on_loss)? {
                written if is_instant => written.micros - written.offset.unwrap_or(0),
                written => {
                    let instant = calendar.instant_of(written);
                    if written.offset.is_none() && calendar.wall(instant) != written.micros {
                        on_loss(Change::SkippedTime);
                    }
                    instant
                }
            },
        };
        Some(match self.granularity {
            Granularity::Logical if is_iso => Calendar::iso_instant(instant).into(),
            Granularity::Logical => {
                if instant % 1000 != 0 {
                    on_loss(Change::CutTimestamp);
                }
                Value::Timestamp(instant.div_euclid(1000).try_into().ok()?)
            }
            Granularity::Long { per_micro } => Value::Int64((instant * per_micro).try_into().ok()?),
            Granularity::Digits { per_micro } => (instant * per_micro).to_string().into(),
            Granularity::Iso { has_nanos } => {
                let text = self.calendar.iso_text(self.calendar.wall(instant));
                if has_nanos && !text.ends_with("BC") { text + "000" } else { text }.into()
            }
        })
    }

    /// A schema cannot describe an array whose number of dimensions differs from row to row.
    fn array(
        &self,
        text: &str,
        kind: &Kind,
        schema: &Schema,
        on_loss: &mut impl FnMut(Change),
    ) -> Option<Value> {
        let item = |element| match element {
            array::Element::Null => Some(Value::Null),
            array::Element::Text(text) => self.value(Cell::Bytes(text.into()), kind, schema, on_loss),
            array::Element::Array(_) => None,
        };
        array::parse(text, b',').ok()?.into_iter().map(item).collect::<Option<_>>().map(Value::Array)
    }
}

fn parse(calendar: &Calendar, text: &str, on_loss: &mut impl FnMut(Change)) -> Option<Written> {
    if calendar.skips_day(text) {
        on_loss(Change::SkippedDate);
    }
    calendar.parse(text)
}

fn iso_text(name: &str) -> SchemaBuilder {
    SchemaBuilder::new(Type::String).name(format!("io.debezium.time.{name}")).version(1)
}

/// SQLite keeps any text in a boolean column.
fn truth(text: &str) -> Option<bool> {
    let is_among = |words: [&str; 2]| words.iter().any(|word| text.eq_ignore_ascii_case(word));
    if is_among(["t", "true"]) { Some(true) } else { is_among(["f", "false"]).then_some(false) }
}

fn integer(bits: u32) -> Type {
    match bits {
        ..=8 => Type::Int8,
        9..=16 => Type::Int16,
        17..=32 => Type::Int32,
        _ => Type::Int64,
    }
}

fn decimal(size: Option<(i32, i32)>) -> SchemaBuilder {
    let Some((precision, scale)) = size else { return SchemaBuilder::decimal(SCALE_OF_UNLIMITED) };
    SchemaBuilder::decimal(scale).parameter("connect.decimal.precision", precision.to_string())
}

fn exact(cell: Cell, scale: i32) -> Option<Value> {
    // SQLite keeps a fraction as a float, whose last digits are noise.
    let text = if let Cell::Real(number) = cell { format!("{number:.14e}") } else { cell.into_text() };
    let number: Decimal = text.parse().ok()?;
    Some(if number.scale() == scale { number } else { number.with_scale(scale).ok()? }.into())
}

fn float(text: &str, on_loss: &mut impl FnMut(Change)) -> Option<Value> {
    let number = text.parse().ok()?;
    if !is_f64(text) && !["NaN", "Infinity", "-Infinity"].contains(&text) {
        on_loss(Change::Rounded);
    }
    Some(Value::Float64(number))
}

/// Reads `-$1,234.50` or `($1,234.50)`, with the separators of any locale.
fn money(text: &str, scale: Option<u32>) -> String {
    let digits: String = text.chars().filter(char::is_ascii_digit).collect();
    let sign = if text.contains(['-', '(']) { "-" } else { "" };
    format!("{sign}{digits}e-{}", scale.unwrap_or(2))
}
