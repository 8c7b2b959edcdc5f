//! Dates, times and intervals, with Debezium's values for the infinities.

use connect_api::{Result, Schema, Type, Value};
use connect_cdc::{Modes, logical};
use connect_db_connections::postgres::datetime::{self, Moment};

const MICROS_PER_SECOND: i128 = 1_000_000;
const MICROS_PER_DAY: i64 = 86_400_000_000;
/// The numbers of the JDBC driver, which Debezium writes in every unit.
const INFINITE_TIMESTAMPS: (i64, i64) = (9_223_372_036_825_200_000, -9_223_372_036_832_400_000);
/// The seconds of an interval's years, months, days, hours and minutes. A year has 365.25 days.
const UNITS: [i128; 5] = [31_557_600, 2_629_800, 86_400, 3600, 60];

pub fn date(modes: &Modes, text: &str) -> Option<Value> {
    let days = match datetime::date(text)? {
        Moment::At(days) => days,
        Moment::Infinity => logical::days(5_877_611, 6, 21).into(),
        Moment::MinusInfinity => logical::days(-5_877_611, 6, 22).into(),
    };
    Some(modes.date(days.try_into().ok()?))
}

pub fn time(modes: &Modes, text: &str, digits: u8) -> Option<Result<Value>> {
    Some(modes.time(datetime::time(text)?.0, digits))
}

pub fn zoned_time(text: &str) -> Option<Value> {
    let (micros, offset) = datetime::time(text)?;
    if (micros, offset) == (MICROS_PER_DAY, 0) {
        return Some("24:00:00Z".into());
    }
    let micros = (micros - i64::from(offset) * 1_000_000).rem_euclid(MICROS_PER_DAY);
    Some(logical::zoned_time_text(micros).into())
}

pub fn timestamp(modes: &Modes, schema: &Schema, text: &str, digits: u8) -> Option<Result<Value>> {
    let infinity = match datetime::timestamp(text)? {
        Moment::At(micros) => return Some(modes.timestamp(micros.try_into().ok()?, digits)),
        Moment::Infinity => INFINITE_TIMESTAMPS.0,
        Moment::MinusInfinity => INFINITE_TIMESTAMPS.1,
    };
    Some(Ok(match (schema.kind(), schema.logical()) {
        (Type::String, _) => text.into(),
        (_, Some(_)) => Value::Timestamp(infinity),
        _ => Value::Int64(infinity),
    }))
}

pub fn zoned_timestamp(text: &str, digits: u8) -> Option<Value> {
    Some(match datetime::timestamp(text)? {
        Moment::At(micros) => logical::zoned_timestamp_text(micros.try_into().ok()?, Some(digits)).into(),
        Moment::Infinity | Moment::MinusInfinity => text.into(),
    })
}

/// Reads the style `iso_8601`, such as `P1Y-2DT3.5S`. A number that does not fit 64 bits becomes the nearest that does.
pub fn interval(text: &str, as_text: bool) -> Option<Value> {
    match (text, as_text) {
        ("infinity" | "-infinity", true) => return Some(text.into()),
        ("infinity", false) => return Some(i64::MAX.into()),
        ("-infinity", false) => return Some(i64::MIN.into()),
        _ => {}
    }
    let text = text.strip_prefix('P')?;
    let (mut day, mut clock) = text.split_once('T').unwrap_or((text, ""));
    let [years, months, days] = ['Y', 'M', 'D'].map(|unit| take(&mut day, unit));
    let [hours, minutes, seconds] = ['H', 'M', 'S'].map(|unit| take(&mut clock, unit));
    if as_text {
        return Some(format!("P{years}Y{months}M{days}DT{hours}H{minutes}M{seconds}S").into());
    }
    let mut micros = i128::from((seconds.parse::<f64>().ok()? * 1e6).round() as i64);
    for (count, unit) in [years, months, days, hours, minutes].into_iter().zip(UNITS) {
        micros += i128::from(count.parse::<i64>().ok()?) * unit * MICROS_PER_SECOND;
    }
    Some(Value::Int64(micros.clamp(i64::MIN.into(), i64::MAX.into()) as i64))
}

/// Takes the number before `unit` from the start of `text`.
fn take<'a>(text: &mut &'a str, unit: char) -> &'a str {
    let (number, rest) = text.split_once(unit).unwrap_or(("0", text));
    *text = rest;
    number
}
