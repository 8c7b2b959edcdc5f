//! Turns a value into the literal for a column. Text that it makes goes into a buffer that the caller reuses.

use std::borrow::Cow;
use std::fmt::Write;

use connect_api::bigdecimal::ToPrimitive;
use connect_api::{Decimal, Error, Result, Struct, Value};

use super::event::member;
use super::fit::fraction_digits;
use super::form::Form;
use super::losses::Difference;
use super::shapes;
use crate::calendar::{self, Calendar, DAY, INFINITY, MINUS_INFINITY};
use crate::database::{Dialect, Kind, Literal, write_hex};

/// The sources give a date beyond this many days for `infinity`.
const DAYS_MAX: i64 = 2_146_000_000;

#[derive(Clone, Copy)]
pub struct Renderer<'c> {
    pub dialect: Dialect,
    pub calendar: &'c Calendar,
}

impl Renderer<'_> {
    pub fn literal<'a>(
        self,
        value: &'a Value,
        form: &Form,
        kind: &Kind,
        out: &'a mut String,
    ) -> Result<Literal<'a>> {
        out.clear();
        match (form, value) {
            (_, Value::Null) => return Ok(Literal::Null),
            (
                Form::Date { .. }
                | Form::Time { .. }
                | Form::Timestamp { .. }
                | Form::ZonedTimestamp
                | Form::Duration,
                _,
            ) => {
                let proleptic = form.is_proleptic().then(|| self.calendar.proleptic());
                return Renderer { calendar: proleptic.as_ref().unwrap_or(self.calendar), ..self }
                    .temporal(value, form, kind, out)
                    .ok_or_else(|| Error::data("the value is not a date or a time"));
            }
            (Form::Decimal(_), Value::Struct(parts)) => return Ok(decimal(&variable_decimal(parts)?, out)),
            (Form::Geometry, Value::Struct(parts)) => return self.geometry(parts, kind, out),
            (Form::Bits(count), Value::Bytes(bytes)) => return Ok(self.bits(bytes, *count, kind, out)),
            (_, Value::Boolean(truth)) if kind.is_text() || *kind == Kind::Json => {
                out.push_str(if *truth { "true" } else { "false" })
            }
            (_, Value::Boolean(truth)) => return Ok(Literal::Integer((*truth).into())),
            (_, Value::Float32(number)) => return Ok(Literal::Float32(*number)),
            (_, Value::Float64(number)) => return Ok(Literal::Float64(*number)),
            (_, Value::Decimal(number)) => return Ok(decimal(number, out)),
            (_, Value::Bytes(bytes)) => return Ok(Literal::Bytes(Cow::Borrowed(bytes))),
            (_, Value::String(text)) if *kind == Kind::Hstore && text.starts_with('{') => {
                super::nested::hstore_of_json(text, out)?
            }
            (_, Value::String(text)) => return Ok(Literal::Text(text)),
            (_, Value::Array(_) | Value::Map(_) | Value::Struct(_)) => self.nested(value, form, kind, out)?,
            _ => {
                return value
                    .as_i64()
                    .or(value.as_millis())
                    .map(Literal::Integer)
                    .ok_or_else(|| Error::data("the value has no SQL type"));
            }
        }
        Ok(Literal::Text(out))
    }

    /// What the literal itself lacks of the value.
    pub(super) fn loss(self, value: &Value, form: &Form, kind: &Kind) -> Option<Difference> {
        match (form, value) {
            (Form::Array(form), Value::Array(items)) => {
                let kind = if let Kind::Array(item) = kind { &**item } else { &Kind::Other };
                items.iter().find_map(|item| self.loss(item, form, kind))
            }
            (Form::Nested, Value::Struct(fields)) => fields
                .iter()
                .find_map(|(field, value)| self.loss(value, &Form::of(&field.schema), &Kind::Other)),
            (Form::Geometry, Value::Struct(parts)) if matches!(kind, Kind::Binary(_)) => {
                let Value::Bytes(wkb) = member(parts, "wkb") else { return None };
                let srid = member(parts, "srid").as_i64()? as u32;
                (shapes::with_srid(wkb, srid)?.len() > wkb.len()).then_some(Difference::Srid)
            }
            (Form::ZonedTimestamp, _) if kind.is_text() => None,
            (Form::Time { .. } | Form::Timestamp { .. } | Form::ZonedTimestamp, _) => {
                self.temporal_loss(value, form, kind)
            }
            _ => None,
        }
    }

    fn temporal_loss(self, value: &Value, form: &Form, kind: &Kind) -> Option<Difference> {
        let is_nanos =
            matches!(form, Form::Time { unit_nanos: 1, .. } | Form::Timestamp { unit_nanos: 1, .. });
        let micros = match (self.number_of(value, form), value.as_str()) {
            (Some(number), _) if is_nanos && number % 1000 != 0 => return Some(Difference::Fraction),
            (Some(number), _) => micros_of_number(number, form),
            (None, Some(text)) if fraction_digits(text) > 6 => return Some(Difference::Fraction),
            (None, text) => self.micros_of_text(text?, form)?,
        };
        if self.dialect == Dialect::Sqlite && kind.is_number() {
            return (micros % 1000 != 0).then_some(Difference::Fraction);
        }
        let calendar = self.calendar;
        let read_back = match (form, matches!(kind, Kind::Timestamp { is_instant: true, .. })) {
            (Form::Timestamp { is_wall: true, .. }, true) => calendar.wall(calendar.instant(micros)),
            (Form::Timestamp { is_wall: false, .. } | Form::ZonedTimestamp, false) => {
                calendar.instant(calendar.wall(micros))
            }
            _ => micros,
        };
        (read_back != micros).then_some(Difference::AmbiguousTime)
    }

    fn number_of(self, value: &Value, form: &Form) -> Option<i64> {
        match (form, value) {
            (_, Value::Date(number) | Value::Time(number)) => Some((*number).into()),
            (_, Value::Timestamp(number)) => Some(*number),
            (Form::Timestamp { .. }, Value::String(digits)) => digits.parse().ok(),
            // The text of an infinite date is a day beyond the limits too.
            (Form::Date { .. }, Value::String(text)) => {
                self.calendar.parse(text).and_then(|written| written.micros.div_euclid(DAY).try_into().ok())
            }
            _ => value.as_i64(),
        }
    }

    fn temporal<'a>(
        self,
        value: &'a Value,
        form: &Form,
        kind: &Kind,
        out: &'a mut String,
    ) -> Option<Literal<'a>> {
        let number = self.number_of(value, form);
        let (limits, text) = (
            if matches!(form, Form::Date { .. }) {
                (-DAYS_MAX, DAYS_MAX)
            } else {
                (MINUS_INFINITY, INFINITY)
            },
            value.as_str(),
        );
        let micros = match (number, text) {
            (Some(number), _) if *form == Form::Duration && kind.is_number() => {
                return Some(Literal::Integer(number));
            }
            (Some(number), _) if number <= limits.0 => return Some(Literal::Text("-infinity")),
            (Some(number), _) if number >= limits.1 => return Some(Literal::Text("infinity")),
            (Some(number), _) => micros_of_number(number, form),
            (None, Some(text))
                if text.ends_with("infinity") || (*form == Form::ZonedTimestamp && kind.is_text()) =>
            {
                return Some(Literal::Text(text));
            }
            (None, text) => self.micros_of_text(text?, form)?,
        };
        // SQLite's JDBC driver stores milliseconds, so a table of the original has columns of numbers.
        if self.dialect == Dialect::Sqlite && kind.is_number() {
            return micros.div_euclid(1000).try_into().ok().map(Literal::Integer);
        }
        self.write_temporal(micros, form, kind, out);
        Some(Literal::Text(out))
    }

    fn micros_of_text(self, text: &str, form: &Form) -> Option<i128> {
        Some(match form {
            Form::Time { .. } | Form::Duration => calendar::parse_time(text)?.micros,
            Form::Timestamp { is_wall: true, .. } => self.calendar.parse(text)?.micros,
            _ => self.calendar.instant_of(self.calendar.parse(text)?),
        })
    }

    fn write_temporal(self, micros: i128, form: &Form, kind: &Kind, out: &mut String) {
        let calendar = self.calendar;
        let is_wall = matches!(form, Form::Timestamp { is_wall: true, .. });
        match (form, kind) {
            (Form::Date { .. }, _) => calendar.write_date(micros.div_euclid(DAY) as i64, out),
            (Form::Time { is_utc: true, .. }, _) => calendar::write_time(calendar.shift_time(micros, 1), out),
            (Form::Time { .. } | Form::Duration, _) => calendar::write_time(micros, out),
            // MariaDB reads no offset, so the script moves the time to the session's zone.
            (_, Kind::Timestamp { is_instant: true, .. }) => {
                let offset = if self.dialect == Dialect::Postgres { "+00" } else { "" };
                calendar.write_timestamp(
                    if is_wall { calendar.instant(micros) } else { micros },
                    offset,
                    out,
                );
            }
            _ => calendar.write_timestamp(if is_wall { micros } else { calendar.wall(micros) }, "", out),
        }
    }

    fn bits<'a>(self, bytes: &[u8], count: usize, kind: &Kind, out: &'a mut String) -> Literal<'a> {
        if self.dialect != Dialect::Postgres || matches!(kind, Kind::Binary(_)) {
            return Literal::Bytes(bytes.iter().rev().copied().collect());
        }
        let is_set = |bit: usize| bytes.get(bit / 8).is_some_and(|byte| byte >> (bit % 8) & 1 == 1);
        let used = (0..bytes.len() * 8).rfind(|bit| is_set(*bit)).map_or(0, |bit| bit + 1);
        // An event does not tell how many zeros a value of varying length begins with.
        let count = match kind {
            Kind::Bits(Some(fixed)) => *fixed,
            _ if count <= 64 && !matches!(kind, Kind::Bits(None)) => count,
            _ => 1,
        };
        out.extend((0..count.max(used)).rev().map(|bit| if is_set(bit) { '1' } else { '0' }));
        Literal::Text(out)
    }

    fn geometry<'a>(self, parts: &'a Struct, kind: &Kind, out: &'a mut String) -> Result<Literal<'a>> {
        let srid = member(parts, "srid").as_i64().unwrap_or(0) as u32;
        let wkb = member(parts, "wkb");
        if (*kind == Kind::Shape || kind.is_text() || wkb.is_null()) && shapes::write(parts, out).is_some() {
            return Ok(Literal::Text(out));
        }
        out.clear();
        let with_srid = |wkb: &[u8], srid| {
            shapes::with_srid(wkb, srid).ok_or_else(|| Error::data("the geometry's WKB is too short"))
        };
        match (kind, wkb) {
            (Kind::Shape, _) => return Err(Error::data("the geometry is none of PostgreSQL's own shapes")),
            // This is how MySQL stores a geometry.
            (Kind::Geometry, Value::Bytes(wkb)) if self.dialect == Dialect::MySql => {
                return Ok(Literal::Bytes([&srid.to_le_bytes()[..], &with_srid(wkb, 0)?].concat().into()));
            }
            // A `geography` does not read `SRID=` before hexadecimal digits.
            (Kind::Geometry, Value::Bytes(wkb)) if srid == 0 => write_hex(wkb, out),
            (Kind::Geometry, Value::Bytes(wkb)) => write_hex(&with_srid(wkb, srid)?, out),
            // PostGIS reads this text, also from a column that the sink has created without it.
            (Kind::Text(_) | Kind::LongText(_), Value::Bytes(wkb)) => {
                let _ = write!(out, "SRID={srid};");
                write_hex(wkb, out);
            }
            (_, Value::Bytes(wkb)) => return Ok(Literal::Bytes(Cow::Borrowed(wkb))),
            _ => return Err(Error::data("the geometry has no field wkb")),
        }
        Ok(Literal::Text(out))
    }
}

fn micros_of_number(number: i64, form: &Form) -> i128 {
    match form {
        Form::Date { .. } => i128::from(number) * DAY,
        Form::Time { unit_nanos: 1, .. } | Form::Timestamp { unit_nanos: 1, .. } => {
            number.div_euclid(1000).into()
        }
        Form::Time { unit_nanos, .. } | Form::Timestamp { unit_nanos, .. } => {
            i128::from(number) * i128::from(unit_nanos / 1000)
        }
        _ => number.into(),
    }
}

fn variable_decimal(parts: &Struct) -> Result<Decimal> {
    match (member(parts, "value"), member(parts, "scale")) {
        (Value::Bytes(bytes), Value::Int32(scale)) => Decimal::from_bytes(bytes, *scale),
        _ => Err(Error::data("a VariableScaleDecimal needs the fields scale and value")),
    }
}

/// All digits, without an exponent.
fn decimal<'a>(number: &Decimal, out: &'a mut String) -> Literal<'a> {
    let (unscaled, scale) = (number.unscaled(), number.scale());
    let width = scale.max(0) as usize + 1;
    let _ = match unscaled.to_i64() {
        Some(small) => write!(out, "{}{:0width$}", if small < 0 { "-" } else { "" }, small.unsigned_abs()),
        None if unscaled.sign() == connect_api::bigdecimal::num_bigint::Sign::Minus => {
            write!(out, "-{:0width$}", unscaled.magnitude())
        }
        None => write!(out, "{unscaled:0width$}"),
    };
    if scale > 0 {
        out.insert(out.len() + 1 - width, '.');
    } else {
        out.extend(std::iter::repeat_n('0', scale.unsigned_abs() as usize));
    }
    Literal::Decimal(out)
}
