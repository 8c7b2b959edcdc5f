//! What the values of a schema mean: its type, or the logical type of Connect or Debezium that its name selects.

use connect_api::{Logical, Schema, Type};

use crate::database::{Dialect, Kind};

const MILLI: i64 = 1_000_000;
/// The source gives this parameter to a `ZonedTimestamp` whose column has no zone.
pub const WITHOUT_ZONE: &str = "barnabas.without.zone";

#[derive(Clone, Debug, PartialEq)]
pub enum Form {
    /// A boolean, a number, a string or bytes.
    Plain(Type),
    /// With the scale, if all values have the same.
    Decimal(Option<i32>),
    /// `is_proleptic`: the days are Gregorian also before 1582, whatever `date.calendar.system` says.
    Date {
        is_proleptic: bool,
    },
    /// `is_utc`: JDBC moves such a time to the database's zone.
    Time {
        unit_nanos: i64,
        is_utc: bool,
    },
    /// `is_wall`: the value has no zone, and is written as it is.
    Timestamp {
        unit_nanos: i64,
        is_wall: bool,
    },
    /// Text with an offset.
    ZonedTimestamp,
    /// Microseconds.
    Duration,
    /// With the number of bits. The first byte has the lowest.
    Bits(usize),
    /// A struct with `wkb` and `srid`, or a circle or a line of PostgreSQL.
    Geometry,
    Array(Box<Form>),
    /// A map or a struct, which is written as JSON.
    Nested,
}

impl Form {
    pub fn of(schema: &Schema) -> Form {
        let time = |unit_nanos| Form::Time { unit_nanos, is_utc: false };
        let wall = |unit_nanos| Form::Timestamp { unit_nanos, is_wall: true };
        match (schema.logical(), debezium_name(schema)) {
            (Some(Logical::Decimal), _) => Form::Decimal(schema.scale().ok()),
            (Some(Logical::Date), _) => Form::Date { is_proleptic: false },
            (_, "time.Date" | "time.IsoDate") => Form::Date { is_proleptic: true },
            (Some(Logical::Time), _) => Form::Time { unit_nanos: MILLI, is_utc: true },
            (Some(Logical::Timestamp), _) => Form::Timestamp { unit_nanos: MILLI, is_wall: false },
            (_, "data.VariableScaleDecimal") => Form::Decimal(None),
            (_, "time.Time") => time(MILLI),
            (_, "time.MicroTime" | "time.IsoTime") => time(1000),
            (_, "time.NanoTime") => time(1),
            (_, "time.Timestamp") => wall(MILLI),
            (_, "time.MicroTimestamp" | "time.IsoTimestamp") => wall(1000),
            (_, "time.NanoTimestamp") => wall(1),
            (_, "time.ZonedTimestamp") => Form::ZonedTimestamp,
            (_, "time.MicroDuration") => Form::Duration,
            (_, "data.Bits") => Form::Bits(
                schema.parameter("length").and_then(|bits| bits.parse().ok()).unwrap_or(usize::MAX),
            ),
            (_, name) if name.starts_with("data.geometry.") => Form::Geometry,
            _ => match schema.kind() {
                Type::Array => {
                    Form::Array(Box::new(schema.value_schema().map_or(Form::Plain(Type::String), Form::of)))
                }
                Type::Map | Type::Struct => Form::Nested,
                kind => Form::Plain(kind),
            },
        }
    }

    /// Debezium's types count days as `java.time` does, and Connect's as `java.util.Date` does.
    pub fn is_proleptic(&self) -> bool {
        matches!(
            self,
            Form::Date { is_proleptic: true } | Form::Timestamp { is_wall: true, .. } | Form::ZonedTimestamp
        )
    }

    /// Confluent's sink does not know Debezium's types, so its tables have their bare numbers, texts and bytes. This is
    /// the form that goes on writing those, if the column is of that kind.
    pub fn bare(schema: &Schema, column: &Kind, dialect: Dialect) -> Option<Form> {
        let name = debezium_name(schema);
        let is_bare = match (schema.kind(), column) {
            (Type::Array, Kind::Array(item)) => {
                return Some(Form::Array(Box::new(Form::bare(schema.value_schema()?, item, dialect)?)));
            }
            (Type::Int32 | Type::Int64, Kind::Integer { .. }) => name.starts_with("time."),
            (Type::String, Kind::Text(_) | Kind::LongText(_)) => name.starts_with("time."),
            // On MySQL it creates `varbinary(1024)`. The blobs of this sink have the highest byte first.
            (Type::Bytes, Kind::Binary(bytes_max)) => {
                name == "data.Bits" && (dialect == Dialect::Postgres || *bytes_max == Some(1024))
            }
            _ => false,
        };
        is_bare.then_some(Form::Plain(schema.kind()))
    }
}

/// The schema's name after `io.debezium.`, or nothing.
pub fn debezium_name(schema: &Schema) -> &str {
    schema.name().and_then(|name| name.strip_prefix("io.debezium.")).unwrap_or_default()
}
