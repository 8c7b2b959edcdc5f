//! The names of files. Confluent's partitioners and Aiven's templates both become a [`Template`].

mod clock;
mod joda;

use std::cell::RefCell;
use std::fmt::Write;

use connect_api::{Error, Field, Result, Schema, SinkRecord, Value};
use jiff::tz::TimeZone;

pub use clock::{Clock, zone};
pub use joda::Pattern;

/// Stands for the first offset in a place. Record text cannot contain it.
const OFFSET: char = '\0';

#[derive(Clone)]
pub enum Piece {
    Text(String),
    /// The topic after the transforms.
    Topic,
    /// The topic that the record was read from. With the partition and the offset it makes a name unique.
    SourceTopic,
    /// With at least this many digits.
    Partition(usize),
    Offset(usize),
    Key,
    Field(String),
    SchemaName,
    Time(Period),
}

impl From<&str> for Piece {
    fn from(text: &str) -> Piece {
        Piece::Text(text.replace(OFFSET, ""))
    }
}

/// The start of the period that a time falls into, as text.
#[derive(Clone)]
pub struct Period {
    pattern: Pattern,
    zone: TimeZone,
    duration_ms: i64,
    /// The start of the last period and its text.
    last: RefCell<Option<(i64, String)>>,
}

impl Period {
    pub fn new(pattern: Pattern, zone: TimeZone, duration_ms: i64) -> Period {
        Period { pattern, zone, duration_ms, last: RefCell::default() }
    }

    /// Periods are counted in local time, so a day starts at the zone's midnight.
    fn write(&self, time_ms: i64, out: &mut String) -> Result<(), jiff::Error> {
        let offset = self.zone.to_offset(jiff::Timestamp::from_millisecond(time_ms)?);
        let local_ms = time_ms + i64::from(offset.seconds()) * 1000;
        let start_ms = local_ms.saturating_sub(local_ms.rem_euclid(self.duration_ms));
        let mut last = self.last.borrow_mut();
        if last.as_ref().is_none_or(|(known, _)| *known != start_ms) {
            let start = TimeZone::UTC.to_datetime(jiff::Timestamp::from_millisecond(start_ms)?);
            *last = Some((start_ms, self.pattern.format(&self.zone.to_zoned_datetime(start)?)));
        }
        out.extend(last.iter().map(|(_, text)| text.as_str()));
        Ok(())
    }
}

pub struct Template {
    pieces: Vec<Piece>,
    offset_widths: Vec<usize>,
    has_time: bool,
}

impl Template {
    pub fn new(pieces: Vec<Piece>) -> Template {
        let width = |piece: &Piece| if let Piece::Offset(width) = piece { Some(*width) } else { None };
        let has_time = pieces.iter().any(|piece| matches!(piece, Piece::Time(_)));
        Template { offset_widths: pieces.iter().filter_map(width).collect(), has_time, pieces }
    }

    pub fn has_time(&self) -> bool {
        self.has_time
    }

    /// Whether the partition's number touches another variable, so that partition 1 at 10 can look like 11 at 0.
    pub fn is_ambiguous(&self) -> bool {
        let pieces =
            self.pieces.iter().filter(|piece| !matches!(piece, Piece::Text(text) if text.is_empty()));
        pieces.clone().zip(pieces.skip(1)).any(|pair| match pair {
            (Piece::Partition(_), other) | (other, Piece::Partition(_)) => !matches!(other, Piece::Text(_)),
            _ => false,
        })
    }

    pub fn has_offset(&self) -> bool {
        !self.offset_widths.is_empty()
    }

    /// Sets `out` to the name without the offset. Records with the same place share a file.
    pub fn place(&self, record: &SinkRecord, time_ms: i64, out: &mut String) -> Result<()> {
        out.clear();
        let value = &record.record.value;
        for piece in &self.pieces {
            match piece {
                Piece::Text(text) => out.push_str(text),
                Piece::Topic => escape(&record.record.topic, out),
                Piece::SourceTopic => escape(&record.origin.partition.topic, out),
                Piece::Partition(width) => drop(write!(out, "{:0width$}", record.origin.partition.partition)),
                Piece::Offset(_) => out.push(OFFSET),
                Piece::Key => escape(&record.record.key.value.to_string(), out),
                Piece::Field(name) => escape(&folder_text(name, field(&value.value, name)?.1)?, out),
                Piece::SchemaName => {
                    escape(value.schema.as_ref().and_then(|it| it.name()).unwrap_or("null"), out)
                }
                Piece::Time(period) => period.write(time_ms, out).map_err(|_| {
                    Error::data(format_args!(
                        "The record's time, {time_ms} ms, is outside the years -9999 to 9999."
                    ))
                })?,
            }
        }
        Ok(())
    }

    /// The name of the file that starts at `offset`, without empty folders.
    pub fn stem(&self, place: &str, offset: i64) -> String {
        let offsets =
            self.offset_widths.iter().map(|width| format!("{offset:0width$}")).chain([String::new()]);
        let name: String =
            place.split(OFFSET).zip(offsets).map(|(text, offset)| [text, &offset].concat()).collect();
        without_empty_folders(&name)
    }
}

pub fn without_empty_folders(name: &str) -> String {
    name.split('/').filter(|part| !part.is_empty()).collect::<Vec<_>>().join("/")
}

/// Appends text so that it stays within one folder's name. Hive and its relatives read `%2F` back as a slash.
pub fn escape(text: &str, out: &mut String) {
    let is_dots = matches!(text, "." | "..");
    for character in text.chars() {
        if is_dots || character.is_ascii_control() || matches!(character, '/' | '\\' | '%') {
            let _ = write!(out, "%{:02X}", u32::from(character));
        } else {
            out.push(character);
        }
    }
}

/// A field of a struct or a map. Dots lead into nested ones, unless a field has the whole name.
fn field<'a>(value: &'a Value, path: &str) -> Result<(Option<&'a Schema>, &'a Value)> {
    let step = |(_, value): (Option<&'a Schema>, &'a Value), name: &str| match value {
        Value::Struct(row) => {
            let Field { schema, index, .. } = row.schema().field(name)?;
            Some((Some(schema), schema.or_default_if_required(&row.values()[*index])))
        }
        Value::Map(map) => Some((None, map.get(name)?)),
        _ => None,
    };
    let found = step((None, value), path).or_else(|| path.split('.').try_fold((None, value), step));
    found.ok_or_else(|| Error::data(format_args!("The record's value has no field {path}.")))
}

fn folder_text(name: &str, value: &Value) -> Result<String> {
    match value {
        Value::Null | Value::Boolean(_) | Value::String(_) => Ok(value.to_string()),
        _ => value.as_i64().map(|number| number.to_string()).ok_or_else(|| {
            Error::data(format_args!(
                "The field {name} must be an integer, a string or a boolean to name a directory."
            ))
        }),
    }
}
