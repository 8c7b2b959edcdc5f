//! Reads the default of a column, as the DDL wrote it.

use connect_api::BigDecimal;
use connect_api::bigdecimal::{RoundingMode, ToPrimitive};
use jiff::tz::{Offset, TimeZone};

use super::cell::big_endian;
use super::{Cell, Civil, clock_micros};
use crate::catalog::{Column, Kind, Literal};

/// `None` if the column has no default, or one that only the server can work out.
pub fn default_cell(column: &Column) -> Option<Cell> {
    let literal = column.default.as_ref()?;
    let text = literal.clone().into_text();
    let number = || match literal {
        Literal::Bytes(bytes) => Some(BigDecimal::from(big_endian(bytes))),
        _ => number(&text),
    };
    let whole = || number()?.with_scale_round(0, RoundingMode::HalfUp).to_i128();
    Some(match (column.kind, literal) {
        // The start of 1970 only stands in for this default, and a converter would write it in place of a null.
        (_, Literal::Now) if column.is_optional => return None,
        (Kind::Timestamp, Literal::Now) => Cell::Instant(0),
        (Kind::Timestamp, Literal::Text(_, Some(zone))) => in_zone(civil(&text)?, zone)?,
        (Kind::Date, _) => Cell::Civil(Civil { micros: 0, ..civil(&text)? }),
        (Kind::DateTime | Kind::Timestamp, _) => Cell::Civil(civil(&text)?),
        (_, Literal::Now) => return None,
        (Kind::Time, _) => Cell::Time(time(&text)?),
        (Kind::Boolean | Kind::Integer(_), _) => Cell::Integer(whole()?),
        (Kind::Year, _) => Cell::Year(match i32::try_from(whole()?).ok()? {
            year @ 1..=69 => year + 2000,
            year @ 70..=99 => year + 1900,
            year => year,
        }),
        (Kind::Float | Kind::Double, _) => Cell::Float(text.trim().parse().ok()?),
        (Kind::Decimal, _) => {
            let scale = column.scale?.min(u8::MAX.into());
            Cell::Decimal(number()?.with_scale_round(scale.into(), RoundingMode::HalfUp).to_plain_string())
        }
        (Kind::Bit, _) => Cell::Bits(whole()?.try_into().ok()?),
        (Kind::Enum | Kind::Set, Literal::Number(_)) => Cell::Members(whole()?.try_into().ok()?),
        (Kind::Binary | Kind::Text, Literal::Bytes(bytes)) => Cell::Stored(bytes.clone().into()),
        (Kind::Binary, _) => Cell::Stored(text.into()),
        (Kind::Point | Kind::Geometry | Kind::Vector, _) => return None,
        (Kind::Enum | Kind::Set, _) => members(column, &text).map_or(Cell::Text(text), Cell::Members),
        _ if matches!(column.type_name.as_str(), "CHAR" | "NCHAR") => {
            Cell::Text(text.trim_end_matches(' ').into())
        }
        _ => Cell::Text(text),
    })
}

/// A default may name the members in another case and order than the column does.
fn members(column: &Column, text: &str) -> Option<u64> {
    let index_of = |name: &str| {
        let exact = column.members.iter().position(|member| member == name);
        exact
            .or_else(|| column.members.iter().position(|member| member.eq_ignore_ascii_case(name.trim_end())))
    };
    if column.kind == Kind::Enum {
        return Some(index_of(text)? as u64 + 1);
    }
    text.split(',').try_fold(0, |bits, name| Some(bits | 1u64.checked_shl(index_of(name)? as u32)?))
}

/// A large exponent would take much time and memory to round.
fn number(text: &str) -> Option<BigDecimal> {
    let number = Some(text.trim()).filter(|text| text.len() < 200)?.parse::<BigDecimal>().ok()?;
    (number.fractional_digit_count().unsigned_abs() < 200).then_some(number)
}

/// Splits off the fraction of a second, in microseconds.
fn split_fraction(text: &str) -> Option<(&str, u64)> {
    match text.trim().rsplit_once('.') {
        Some((whole, digits)) if !whole.contains('.') => {
            Some((whole, format!("{digits:0<6.6}").parse().ok()?))
        }
        _ => Some((text.trim(), 0)),
    }
}

fn numbers(text: &str) -> Option<Vec<u64>> {
    text.split(|c: char| !c.is_ascii_digit())
        .filter(|part| !part.is_empty())
        .map(|part| part.parse().ok())
        .collect()
}

/// Reads `2020-01-02 03:04:05.6` with any separators or none, and `0`.
fn civil(text: &str) -> Option<Civil> {
    let (text, micros) = split_fraction(text)?;
    let mut parts = numbers(text)?;
    if let [packed] = parts[..] {
        let packed = if text.len() <= 8 { packed.checked_mul(1_000_000)? } else { packed };
        parts = vec![packed / 10u64.pow(10)];
        parts.extend([8, 6, 4, 2, 0].map(|digits| packed / 10u64.pow(digits) % 100));
    }
    let part = |index: usize| parts.get(index).copied().unwrap_or(0);
    let time = clock_micros(part(3), part(4), part(5), micros);
    (parts.len() <= 6 && part(0) <= 9999).then(|| Civil::new([part(0), part(1), part(2)], time))
}

/// Reads `-1 02:03:04.5`, `02:03` and `020304`.
fn time(text: &str) -> Option<i64> {
    let (text, micros) = split_fraction(text)?;
    let (hours, minutes, seconds) = match numbers(text)?[..] {
        [packed] => (packed / 10_000, packed / 100 % 100, packed % 100),
        [hours, minutes] => (hours, minutes, 0),
        [hours, minutes, seconds] => (hours, minutes, seconds),
        [days, hours, minutes, seconds] => (days.checked_mul(24)?.checked_add(hours)?, minutes, seconds),
        _ => return None,
    };
    Some(clock_micros(hours, minutes, seconds, micros) * if text.starts_with('-') { -1 } else { 1 })
}

/// The zone is a name, or has the form `+02:00`.
fn in_zone(civil: Civil, zone: &str) -> Option<Cell> {
    let Some(micros) = civil.epoch_micros() else { return Some(Cell::Civil(civil)) };
    let zone = if zone.starts_with(['+', '-']) {
        TimeZone::fixed(Offset::from_seconds((time(zone)? / 1_000_000).try_into().ok()?).ok()?)
    } else {
        TimeZone::get(zone).ok()?
    };
    let wall_clock = Offset::UTC.to_datetime(jiff::Timestamp::from_microsecond(micros).ok()?);
    Some(Cell::Instant(zone.to_timestamp(wall_clock).ok()?.as_microsecond()))
}
