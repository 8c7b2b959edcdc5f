//! The dates and times of Connect and Debezium as numbers. Only the name of a schema tells the unit of Debezium's.

use connect_api::java::{Civil, DAY_MS, LEGACY_CALENDAR, ZONE_OFFSET_MS};
use connect_api::{Health, Logical, Loss, Schema, Struct, Value, values};

/// The nanoseconds of a millisecond.
pub const MILLI_NANOS: i64 = 1_000_000;
const DEBEZIUM: &str = "io.debezium.time.";

/// The nanoseconds in one unit of the logical type of Connect or Debezium that has this name.
pub fn unit_nanos(name: &str) -> Option<i64> {
    match name.strip_prefix(DEBEZIUM).or_else(|| name.strip_prefix("org.apache.kafka.connect.data.")) {
        Some("Date") => Some(DAY_MS * MILLI_NANOS),
        Some("Time" | "Timestamp") => Some(MILLI_NANOS),
        Some("MicroTime" | "MicroTimestamp") => Some(1000),
        Some("NanoTime" | "NanoTimestamp") => Some(1),
        _ => None,
    }
}

/// The nanoseconds since 1970, or since midnight for a time of day. `None` if the value has no logical type of time.
pub fn nanos(schema: Option<&Schema>, value: &Value) -> Option<i128> {
    if let Some(millis) = value.as_millis() {
        return Some(i128::from(millis) * i128::from(MILLI_NANOS));
    }
    let name = schema?.name()?;
    match name.strip_prefix(DEBEZIUM)? {
        "ZonedTimestamp" | "IsoTimestamp" => iso_nanos(value.as_str()?),
        "IsoDate" => iso_nanos(value.as_str()?.trim_end_matches('Z')),
        _ => Some(i128::from(value.as_i64()?) * i128::from(unit_nanos(name)?)),
    }
}

/// The milliseconds since 1970 of a logical date or timestamp. A time of day has none.
pub fn epoch_millis(schema: Option<&Schema>, value: &Value) -> Option<i64> {
    if matches!(value, Value::Time(_))
        || schema.and_then(Schema::name).is_some_and(|name| name.ends_with("Time"))
    {
        return None;
    }
    to_millis(nanos(schema, value)?)
}

/// The milliseconds since 1970 of a text in ISO 8601. Without an offset, it is in UTC.
pub fn iso_millis(text: &str) -> Option<i64> {
    to_millis(iso_nanos(text)?)
}

/// Rounds down, because rounding toward zero would move the last moment of 1969 into 1970.
pub fn to_millis(nanos: i128) -> Option<i64> {
    nanos.div_euclid(MILLI_NANOS.into()).try_into().ok()
}

/// The type of Connect for which this schema of ISO text stands, with more digits.
pub fn coarse_type(schema: &Schema) -> Option<Logical> {
    match schema.name()?.strip_prefix(DEBEZIUM)? {
        "ZonedTimestamp" => Some(Logical::Timestamp),
        "IsoTime" => Some(Logical::Time),
        _ => None,
    }
}

/// Such a text as a value of its [`coarse_type`], and the nanoseconds that this leaves out.
pub fn coarse_value(schema: &Schema, value: &Value) -> Option<(Value, i64)> {
    let is_time = coarse_type(schema)? == Logical::Time;
    let nanos = match value.as_str()? {
        // These are the numbers of PostgreSQL's JDBC driver.
        "infinity" => return Some((Value::Timestamp(9_223_372_036_825_200_000), 0)),
        "-infinity" => return Some((Value::Timestamp(-9_223_372_036_832_400_000), 0)),
        "24:00:00Z" => iso_nanos("1970-01-02")?,
        text if is_time => iso_nanos(&format!("1970-01-01T{text}"))?,
        text => iso_nanos(text)?,
    };
    let mut millis = to_millis(nanos)?;
    if let Some(offset) = schema.parameter(ZONE_OFFSET_MS) {
        millis = millis.checked_sub(offset.parse().ok()?)?.rem_euclid(DAY_MS);
    }
    if schema.parameter(LEGACY_CALENDAR).is_some() && millis < 0 {
        let date = jiff::tz::Offset::UTC.to_datetime(jiff::Timestamp::from_millisecond(millis).ok()?);
        let [year, month, day] = [date.year(), date.month().into(), date.day().into()].map(i64::from);
        millis = Civil { year, month, day, millis: millis.rem_euclid(DAY_MS) }.epoch_ms()?;
    }
    let coarse = if is_time { Value::Time(millis.try_into().ok()?) } else { Value::Timestamp(millis) };
    Some((coarse, nanos.rem_euclid(MILLI_NANOS.into()) as i64))
}

/// The text of Java's `toString`, in which a time also has its milliseconds if they are not zero. A sink that has begun
/// without them goes on like that, because a parser may depend on it.
pub fn text(value: &Value, health: &Health) -> String {
    if !values::has_milliseconds(value) || health.accepted_losses().contains(Loss::Rounding) {
        return value.to_string();
    }
    if health.is_new_sink() == Some(false) {
        let warning = "The sink writes times without their milliseconds, as it has begun. To lose nothing, format them \
                       with TimestampConverter. To accept the loss, set barnabas.accept.losses=rounding.";
        health.count_loss("times as text", 1, warning);
        return value.to_string();
    }
    with_times_as_text(value).to_string()
}

fn with_times_as_text(value: &Value) -> Value {
    match value {
        Value::Struct(row) => {
            Struct::from_values(row.schema().clone(), row.values().iter().map(with_times_as_text).collect())
                .into()
        }
        Value::Array(items) => Value::Array(items.iter().map(with_times_as_text).collect()),
        Value::Map(map) => Value::Map(
            map.iter().map(|(key, item)| (with_times_as_text(key), with_times_as_text(item))).collect(),
        ),
        _ => match value.as_millis().map(|millis| millis.rem_euclid(1000)) {
            None | Some(0) => value.clone(),
            Some(fraction) => value.to_string().replacen(" UTC", &format!(".{fraction:03} UTC"), 1).into(),
        },
    }
}

fn iso_nanos(text: &str) -> Option<i128> {
    // A `Timestamp` ends a day too early for `9999-12-31`, which many tables use for "never".
    let in_utc = || {
        let time: jiff::civil::DateTime = text.trim_end_matches('Z').parse().ok()?;
        Some(time.duration_since(jiff::civil::date(1970, 1, 1).at(0, 0, 0, 0)).as_nanos())
    };
    text.parse().ok().map(jiff::Timestamp::as_nanosecond).or_else(in_utc)
}
