//! Debezium's logical types, and the texts of its dates and times. All schemas are required until the caller says otherwise.

use connect_api::{Bytes, Schema, SchemaBuilder, Struct, Type, Value};

pub(crate) const DAY_MICROS: i64 = 86_400_000_000;
pub(crate) const ZONED_TIMESTAMP: &str = "io.debezium.time.ZonedTimestamp";
pub(crate) const ZONED_TIME: &str = "io.debezium.time.ZonedTime";

/// A type with this name and version 1.
pub fn named(kind: Type, name: &str) -> SchemaBuilder {
    SchemaBuilder::new(kind).name(name).version(1)
}

/// A JSON document as text.
pub fn json() -> SchemaBuilder {
    named(Type::String, "io.debezium.data.Json")
}

/// A UUID as text.
pub fn uuid() -> SchemaBuilder {
    named(Type::String, "io.debezium.data.Uuid")
}

/// An XML document as text.
pub fn xml() -> SchemaBuilder {
    named(Type::String, "io.debezium.data.Xml")
}

/// A year as an int32.
pub fn year() -> SchemaBuilder {
    named(Type::Int32, "io.debezium.time.Year")
}

/// An instant, as [`zoned_timestamp_text`] writes it.
pub fn zoned_timestamp() -> SchemaBuilder {
    named(Type::String, ZONED_TIMESTAMP)
}

/// A time of day, as [`zoned_time_text`] writes it.
pub fn zoned_time() -> SchemaBuilder {
    named(Type::String, ZONED_TIME)
}

/// A duration as an int64 of microseconds.
pub fn micro_duration() -> SchemaBuilder {
    named(Type::Int64, "io.debezium.time.MicroDuration")
}

/// A duration as ISO 8601 text.
pub fn interval() -> SchemaBuilder {
    named(Type::String, "io.debezium.time.Interval")
}

/// Bits as bytes, the least significant byte first.
pub fn bits(length: u32) -> SchemaBuilder {
    named(Type::Bytes, "io.debezium.data.Bits").parameter("length", length.to_string())
}

/// One of these strings.
pub fn enumeration(allowed: &[String]) -> SchemaBuilder {
    named(Type::String, "io.debezium.data.Enum").parameter("allowed", allowed.join(","))
}

/// Some of these strings, with commas between them.
pub fn enum_set(allowed: &[String]) -> SchemaBuilder {
    named(Type::String, "io.debezium.data.EnumSet").parameter("allowed", allowed.join(","))
}

/// A shape in a plane.
pub fn geometry() -> SchemaBuilder {
    let extensions = SchemaBuilder::map(Schema::of(Type::String), Schema::of(Type::String)).optional();
    shape("Geometry").version(2).field("extensions", extensions)
}

/// A shape on the earth.
pub fn geography() -> SchemaBuilder {
    shape("Geography")
}

fn shape(name: &str) -> SchemaBuilder {
    named(Type::Struct, &format!("io.debezium.data.geometry.{name}"))
        .doc(name)
        .field("wkb", Type::Bytes)
        .field("srid", Schema::optional(Type::Int32))
}

/// A point in a plane.
pub fn point() -> SchemaBuilder {
    named(Type::Struct, "io.debezium.data.geometry.Point")
        .doc("Geometry (POINT)")
        .field("x", Type::Float64)
        .field("y", Type::Float64)
        .field("wkb", Schema::optional(Type::Bytes))
        .field("srid", Schema::optional(Type::Int32))
}

/// A value of [`geometry`] or [`geography`]. `wkb` is the shape in the format Well-Known Binary.
pub fn geometry_value(schema: &Schema, wkb: Bytes, srid: Option<i32>) -> Value {
    Struct::from_values(schema.clone(), vec![wkb.into(), srid.into()]).into()
}

/// A value of [`point`].
pub fn point_value(schema: &Schema, x: f64, y: f64, srid: Option<i32>) -> Value {
    let wkb = Bytes::from([&[1, 1, 0, 0, 0][..], &x.to_le_bytes(), &y.to_le_bytes()].concat());
    Struct::from_values(schema.clone(), vec![x.into(), y.into(), wkb.into(), srid.into()]).into()
}

/// `2020-01-02T03:04:05.120000Z`, with `digits` digits after the point, or with as few as needed.
pub fn zoned_timestamp_text(micros: i64, digits: Option<u8>) -> String {
    format!("{}T{}Z", date_text(micros.div_euclid(DAY_MICROS)), clock_text(micros, digits))
}

/// `03:04:05.12Z`
pub fn zoned_time_text(micros_utc: i64) -> String {
    format!("{}Z", clock_text(micros_utc, None))
}

/// The days since 1970 in the Gregorian calendar, also before its start. The year before 1 is 0.
pub fn days(year: i64, month: u32, day: u32) -> i64 {
    calendar::days_from_civil(year.clamp(i32::MIN.into(), i32::MAX.into()), month, day)
}

/// `2020-01-02`. A year of more than four digits has a sign, as in Java.
pub(crate) fn date_text(days: i64) -> String {
    let (year, month, day) = calendar::civil_from_days(days);
    let sign = match year {
        ..0 => "-",
        0..10_000 => "",
        _ => "+",
    };
    format!("{sign}{:04}-{month:02}-{day:02}", year.abs())
}

fn clock_text(micros: i64, digits: Option<u8>) -> String {
    let micros = micros.rem_euclid(DAY_MICROS);
    let seconds = micros / 1_000_000;
    let mut fraction = format!("{:06}", micros % 1_000_000);
    fraction.truncate(digits.map_or(fraction.trim_end_matches('0').len(), usize::from));
    let point = if fraction.is_empty() { "" } else { "." };
    format!("{:02}:{:02}:{:02}{point}{fraction}", seconds / 3600, seconds / 60 % 60, seconds % 60)
}
