//! Statements that go to the database together. Values stand in the text as literals, so that one buffer holds a batch.

use std::borrow::Cow;
use std::fmt::Write;

use connect_api::{Error, Result};
use rusqlite::types::Value as Bound;

use super::{Dialect, Kind};
use crate::calendar::Calendar;

const BYTES_WANTED: usize = 512 << 10;
/// SQLite allows 32766 parameters in a statement, and 2000 columns in a row.
const BOUND_WANTED: usize = 30_000;

/// A value as the database takes it.
#[derive(Debug, PartialEq)]
pub enum Literal<'a> {
    Null,
    Integer(i64),
    Float32(f32),
    Float64(f64),
    /// Digits, with an optional sign and point.
    Decimal(&'a str),
    Text(&'a str),
    Bytes(Cow<'a, [u8]>),
}

pub struct Script {
    pub dialect: Dialect,
    pub text: String,
    /// How far the session is ahead of UTC, if it has a zone.
    pub offset_minutes: Option<i32>,
    /// The values that no literal of SQLite gives exactly: floats, and text with a NUL.
    pub(super) bound: Vec<Bound>,
    /// For each finished statement, where it ends in `text`.
    pub(super) ends: Vec<usize>,
}

impl Script {
    pub fn new(dialect: Dialect) -> Script {
        Script { dialect, text: String::new(), offset_minutes: None, bound: Vec::new(), ends: Vec::new() }
    }

    /// A value as the text of a literal, for statements that cannot have parameters.
    pub fn constant(dialect: Dialect, literal: &Literal<'_>, kind: &Kind) -> Result<String> {
        let mut script = Script::new(dialect);
        script.value(literal, kind)?;
        Ok(match script.bound.first() {
            Some(Bound::Real(number)) if number.is_finite() => format!("{number:e}"),
            Some(_) => return Err(Error::data("SQLite cannot have this value as a default")),
            None => script.text,
        })
    }

    pub fn sql(&mut self, text: &str) {
        self.text.push_str(text);
    }

    pub fn end_statement(&mut self) {
        self.text.push(';');
        self.ends.push(self.text.len());
    }

    pub fn statement(&mut self, text: &str) {
        self.sql(text);
        self.end_statement();
    }

    pub fn statement_count(&self) -> usize {
        self.ends.len()
    }

    pub fn is_full(&self) -> bool {
        self.text.len() >= BYTES_WANTED || self.bound.len() >= BOUND_WANTED
    }

    pub fn clear(&mut self) {
        self.text.clear();
        self.text.shrink_to(2 * BYTES_WANTED);
        self.bound.clear();
        self.ends.clear();
    }

    /// Writes a value for a column of this kind.
    pub fn value(&mut self, literal: &Literal<'_>, kind: &Kind) -> Result<()> {
        match *literal {
            Literal::Null => self.sql("NULL"),
            Literal::Integer(number) => self.number(format_args!("{number}"), kind),
            Literal::Float32(number) if self.dialect == Dialect::Postgres => {
                self.number(format_args!("{number}"), kind)
            }
            Literal::Float32(number) => self.float(number.into(), kind)?,
            Literal::Float64(number) => self.float(number, kind)?,
            // MySQL reads a literal of more than 65 digits inexactly.
            Literal::Decimal(digits)
                if self.dialect == Dialect::MySql && kind.is_number() && digits.contains('.') =>
            {
                let digits = digits.trim_end_matches('0');
                let fraction = digits.split_once('.').map_or(0, |(_, fraction)| fraction.len());
                // A smaller scale is the user's choice, but this one is only the most that MySQL has.
                if matches!(kind, Kind::Decimal(Some((_, 30)))) && fraction > 30 {
                    return Err(Error::data(
                        "the number has more than 30 digits after the point, which MySQL would round. Use a column of text",
                    ));
                }
                self.sql(digits.trim_end_matches('.'));
            }
            Literal::Decimal(digits) => self.number(format_args!("{digits}"), kind),
            Literal::Text(text) => self.string(text, kind)?,
            // In a comparison with bits, MySQL reads bytes as the digits of a number.
            Literal::Bytes(ref bytes)
                if self.dialect == Dialect::MySql && matches!(kind, Kind::Bits(_)) && bytes.len() <= 8 =>
            {
                let number = bytes.iter().fold(0, |number, byte| number << 8 | u64::from(*byte));
                self.number(format_args!("{number}"), kind);
            }
            Literal::Bytes(ref bytes) => {
                self.sql(if self.dialect == Dialect::Postgres { "E'\\\\x" } else { "x'" });
                write_hex(bytes, &mut self.text);
                self.sql("'");
            }
        }
        Ok(())
    }

    /// PostgreSQL gives a quoted literal the column's type. MySQL would compare a column of text with a bare number as
    /// a number, so that `5` would match `5th`.
    fn number(&mut self, number: std::fmt::Arguments<'_>, kind: &Kind) {
        let is_bare = match self.dialect {
            Dialect::Postgres => false,
            Dialect::MySql => kind.is_number() || matches!(kind, Kind::Bits(_)),
            Dialect::Sqlite => !matches!(kind, Kind::Decimal(_) | Kind::Text(_)),
        };
        let quote = if is_bare { "" } else { "'" };
        self.sql(quote);
        let _ = self.text.write_fmt(number);
        self.sql(quote);
    }

    fn float(&mut self, number: f64, kind: &Kind) -> Result<()> {
        match self.dialect {
            Dialect::Postgres => self.number(format_args!("{number}"), kind),
            Dialect::MySql if number.is_finite() => self.number(format_args!("{number:e}"), kind),
            // SQLite's own text of a float can lack digits.
            Dialect::Sqlite if number.is_finite() && kind.is_text() => {
                self.number(format_args!("{number:?}"), kind)
            }
            Dialect::Sqlite if !number.is_nan() => self.bind(Bound::Real(number)),
            _ => return Err(Error::data(format_args!("the database cannot store the number {number}"))),
        }
        Ok(())
    }

    fn string(&mut self, text: &str, kind: &Kind) -> Result<()> {
        match self.dialect {
            Dialect::Postgres if text.contains('\0') => {
                return Err(Error::data("PostgreSQL cannot store text with the character NUL"));
            }
            Dialect::Sqlite if text.contains('\0') => self.bind(Bound::Text(text.to_owned())),
            // In a comparison MySQL takes any other text as 0.
            Dialect::MySql if kind.is_number() && !text.trim().parse::<f64>().is_ok_and(f64::is_finite) => {
                return Err(Error::data("the column holds numbers, and the text is not a number"));
            }
            Dialect::MySql if kind.is_number() => self.sql(text.trim()),
            _ if matches!(kind, Kind::Timestamp { is_instant: true, .. }) => self.instant(text),
            dialect => dialect.write_text(text, &mut self.text),
        }
        Ok(())
    }

    /// An instant without an offset is in UTC, whatever zone the session has.
    fn instant(&mut self, text: &str) {
        let lacks_offset = || Calendar::default().parse(text).is_some_and(|written| written.offset.is_none());
        match (self.offset_minutes, self.dialect) {
            (Some(minutes), Dialect::MySql) if lacks_offset() => {
                self.dialect.write_text(text, &mut self.text);
                let _ = write!(self.text, "+INTERVAL {minutes} MINUTE");
            }
            (Some(_), dialect) if lacks_offset() => {
                dialect.write_text(&format!("{text} +00"), &mut self.text)
            }
            (_, dialect) => dialect.write_text(text, &mut self.text),
        }
    }

    fn bind(&mut self, value: Bound) {
        self.sql("?");
        self.bound.push(value);
    }
}

pub fn write_hex(bytes: &[u8], out: &mut String) {
    data_encoding::HEXLOWER.encode_append(bytes, out);
}
