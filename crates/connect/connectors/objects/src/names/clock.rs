//! Where the time of a record comes from, and time zones by name.

use connect_api::{Error, Health, Loss, Record, Result, Schema, Value};
use connect_converters::times;
use jiff::tz::{Offset, TimeZone};

pub enum Clock {
    Wall,
    Record,
    Field(String),
}

impl Clock {
    pub fn reads_value(&self) -> bool {
        matches!(self, Clock::Field(_))
    }

    pub fn time_of(&self, record: &Record, now_ms: i64, health: &Health) -> Result<i64> {
        match self {
            Clock::Wall => Ok(now_ms),
            Clock::Record => record.timestamp.ok_or_else(|| Error::data("The record has no timestamp.")),
            Clock::Field(name) => {
                let (schema, mut value) = super::field(&record.value.value, name)?;
                if value.is_null()
                    && let Some(default) = schema.and_then(Schema::default_value)
                {
                    let what = format_args!(
                        "The field {name} is null, so the record would be filed under its default"
                    );
                    health.check_loss(Loss::NullValue, what, "choose another timestamp.field")?;
                    value = default;
                }
                millis((schema, value)).ok_or_else(|| {
                    Error::data(format_args!(
                        "The field {name} must be a timestamp, milliseconds, or a time in ISO 8601."
                    ))
                })
            }
        }
    }
}

fn millis((schema, value): (Option<&Schema>, &Value)) -> Option<i64> {
    times::epoch_millis(schema, value).or_else(|| match value.as_str() {
        Some(text) => times::iso_millis(text),
        None => value.as_millis().or(value.as_i64()),
    })
}

/// A name such as `Europe/Berlin`, or an offset such as `+02:00`.
pub fn zone(key: &str, name: &str) -> Result<TimeZone> {
    let fixed = || {
        let (hours, minutes) = name.strip_prefix(['+', '-'])?.split_once(':')?;
        let seconds =
            i32::from(hours.parse::<u8>().ok()?) * 3600 + i32::from(minutes.parse::<u8>().ok()?) * 60;
        Offset::from_seconds(if name.starts_with('-') { -seconds } else { seconds }).ok().map(TimeZone::fixed)
    };
    match name {
        "" | "Z" | "UTC" | "GMT" => Ok(TimeZone::UTC),
        _ => fixed().or_else(|| TimeZone::get(name).ok()).ok_or_else(|| {
            Error::config(format_args!(
                "{key} must be a time zone that the package tzdata has on the worker, such as Europe/Berlin, not {name:?}"
            ))
        }),
    }
}
