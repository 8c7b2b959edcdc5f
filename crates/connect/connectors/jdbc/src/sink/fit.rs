//! Decides whether a column keeps a value exactly. Databases round and convert without an error, even in strict mode.

use std::borrow::Cow;

use connect_api::exact;

use crate::calendar::parse_time;
use crate::database::{Column, Dialect, Kind, Literal};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fit {
    /// The database keeps the value, unless it refuses it for another reason than its size.
    Exact,
    /// The database may store another value.
    Changed,
    /// The database refuses the value as too large.
    Overflow,
}

/// What a column, or an item of its arrays, can hold.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Capacity {
    Any,
    Integer {
        least: i64,
        most: u64,
    },
    /// The digits before and after the point.
    Decimal {
        whole: i32,
        scale: i32,
    },
    Float32,
    Float64,
    Characters(usize),
    Bytes {
        least: usize,
        most: usize,
    },
    /// PostgreSQL reads escapes in a text for this type.
    Bytea,
    /// MySQL moves the years 1 to 99 to our time.
    Year,
    Date,
    Time {
        digits: usize,
    },
    Timestamp {
        digits: usize,
        ignores_offset: bool,
    },
    /// MySQL stores each number in JSON as an integer or a float.
    Json,
    /// SQLite does the same. Most affinities also convert a text that looks like a number.
    Affinity {
        converts_text: bool,
    },
}

impl Capacity {
    pub fn of(dialect: Dialect, column: &Column) -> Capacity {
        let name = column.base_type.as_str();
        if dialect == Dialect::Sqlite {
            return of_sqlite(name, &column.kind);
        }
        let is_postgres = dialect == Dialect::Postgres;
        let size = name.split(['(', ')']).nth(1);
        let digits = size.and_then(|size| size.parse().ok()).unwrap_or(if is_postgres { 6 } else { 0 });
        let scale = size.and_then(|size| size.split_once(',')?.1.parse().ok());
        let kind = if let Kind::Array(item) = &column.kind { &**item } else { &column.kind };
        match (kind, scale) {
            (Kind::Integer { .. }, _) if name.starts_with("year") => Capacity::Year,
            (Kind::Integer { bits, is_unsigned: true }, _) => {
                Capacity::Integer { least: 0, most: u64::MAX >> (64 - bits) }
            }
            (Kind::Integer { bits, .. }, _) => {
                Capacity::Integer { least: i64::MIN >> (64 - bits), most: u64::MAX >> (65 - bits) }
            }
            (&Kind::Decimal(Some((precision, scale))), _) => {
                Capacity::Decimal { whole: precision - scale, scale }
            }
            (Kind::Decimal(None), _) => Capacity::Decimal { whole: i32::MAX, scale: i32::MAX },
            (Kind::Money, _) => Capacity::Decimal { whole: 17, scale: 2 },
            // MySQL's `double(10,2)` rounds like a decimal.
            (Kind::Float32 | Kind::Float64, Some(scale)) => Capacity::Decimal { whole: i32::MAX, scale },
            (Kind::Float32, _) => Capacity::Float32,
            (Kind::Float64, _) => Capacity::Float64,
            (Kind::Text(most), _) => Capacity::Characters(most.unwrap_or(usize::MAX)),
            (&Kind::Binary(Some(most)), _) if name.starts_with("binary") => {
                Capacity::Bytes { least: most, most }
            }
            (&Kind::Binary(Some(most)) | &Kind::LongText(most), _) => Capacity::Bytes { least: 0, most },
            (Kind::Binary(None), _) => Capacity::Bytea,
            (Kind::Date, _) => Capacity::Date,
            (Kind::Timestamp { is_instant, .. }, _) => {
                Capacity::Timestamp { digits, ignores_offset: is_postgres && !is_instant }
            }
            (Kind::Time, _) => Capacity::Time { digits },
            (Kind::Other, _) if name.starts_with("time(") || name.starts_with("interval(") => {
                Capacity::Time { digits }
            }
            (Kind::Json, _) if !is_postgres => Capacity::Json,
            _ => Capacity::Any,
        }
    }

    pub fn fit(self, literal: &Literal<'_>) -> Fit {
        match (self, literal) {
            (Capacity::Any, _)
            | (_, Literal::Null)
            | (Capacity::Float32, Literal::Float32(_))
            | (Capacity::Float64 | Capacity::Affinity { .. }, Literal::Float32(_) | Literal::Float64(_))
            | (Capacity::Affinity { .. }, Literal::Integer(_)) => Fit::Exact,
            (Capacity::Integer { least, most }, &Literal::Integer(number)) => {
                overflows_if(number < least || i128::from(number) > most.into())
            }
            (Capacity::Float32, &Literal::Float64(number)) if f64::from(number as f32) == number => {
                Fit::Exact
            }
            (Capacity::Bytes { least, most }, Literal::Bytes(bytes)) => {
                overflows_if(bytes.len() > most).max(changes_if(bytes.len() < least))
            }
            // Only PostgreSQL's text has no limit, and it gets bytes as hexadecimal digits.
            (_, Literal::Bytes(_)) => changes_if(self == Capacity::Characters(usize::MAX)),
            (_, Literal::Text(text)) => self.fit_text(text),
            _ => plain_number(literal).map_or(Fit::Exact, |number| self.fit_number(&number)),
        }
    }

    fn fit_text(self, text: &str) -> Fit {
        match self {
            Capacity::Characters(most) if text.len() <= most || text.chars().count() <= most => Fit::Exact,
            // SQL cuts excess spaces without an error.
            Capacity::Characters(most) => {
                overflows_if(text.trim_end_matches(' ').chars().count() > most).max(Fit::Changed)
            }
            Capacity::Bytes { least, most } => overflows_if(text.trim_end_matches(' ').len() > most)
                .max(changes_if(!(least..=most).contains(&text.len()))),
            Capacity::Bytea => changes_if(text.contains('\\')),
            Capacity::Date => {
                changes_if(time_part(text).and_then(parse_time).is_some_and(|time| time.micros != 0))
            }
            Capacity::Time { digits } => {
                changes_if(fraction_digits(text) > digits || time_part(text).is_some())
            }
            Capacity::Timestamp { digits, ignores_offset } => {
                let offset = || parse_time(time_part(text).filter(|time| time.contains(['+', '-']))?)?.offset;
                changes_if(fraction_digits(text) > digits || (ignores_offset && offset().unwrap_or(0) != 0))
            }
            Capacity::Json => changes_if(
                !json_numbers(text).all(|number| number.parse::<u64>().is_ok() || is_i64_or_f64(number)),
            ),
            Capacity::Affinity { converts_text: false } => Fit::Exact,
            _ => self.fit_numeric_text(text),
        }
    }

    /// A number keeps neither the zeros of `00420` nor the sign of `+49`.
    fn fit_numeric_text(self, text: &str) -> Fit {
        let number = text.trim();
        let Ok(float) = number.parse::<f64>() else { return Fit::Exact };
        match number.trim_start_matches('-').as_bytes() {
            // These are `NaN` and `Infinity`.
            [.., last] if last.is_ascii_alphabetic() => Fit::Exact,
            [b'+', ..] | [b'0', b'0'..=b'9', ..] => Fit::Changed,
            _ if !number.contains(['e', 'E']) => self.fit_number(number),
            _ if exact::is_f64(number) => self.fit_number(&float.to_string()),
            _ => Fit::Changed,
        }
    }

    /// The number has no exponent.
    fn fit_number(self, number: &str) -> Fit {
        let (whole_digits, fraction) = digits_of(number);
        let integer = number.split('.').next().unwrap_or_default();
        match self {
            Capacity::Integer { least, most } => {
                let is_inside = |integer: i128| (least.into()..=most.into()).contains(&integer);
                overflows_if(whole_digits > 0 && !integer.parse().is_ok_and(is_inside))
                    .max(changes_if(fraction > 0))
            }
            Capacity::Decimal { whole, .. } if whole_digits > whole.max(0) => Fit::Overflow,
            Capacity::Decimal { scale, .. } => {
                // A negative scale rounds to tens, hundreds and so on.
                let mut rounded = integer.bytes().rev().take(scale.min(0).unsigned_abs() as usize);
                changes_if(fraction > scale.max(0) || rounded.any(|digit| digit > b'0'))
            }
            Capacity::Float32 => changes_if(!exact::is_f32(number)),
            Capacity::Float64 => changes_if(!exact::is_f64(number)),
            Capacity::Affinity { .. } | Capacity::Json => changes_if(!is_i64_or_f64(number)),
            Capacity::Year => changes_if(fraction > 0 || (1..=2).contains(&whole_digits)),
            _ => Fit::Exact,
        }
    }
}

/// These are the rules of "Determination Of Column Affinity" in SQLite's manual.
fn of_sqlite(name: &str, kind: &Kind) -> Capacity {
    match kind {
        Kind::Text(_) => Capacity::Any,
        Kind::Decimal(_) if name.contains("text") => Capacity::Any,
        Kind::Float64 => Capacity::Float64,
        Kind::Binary(_) => Capacity::Affinity { converts_text: false },
        _ => Capacity::Affinity { converts_text: !["", "any"].contains(&name) },
    }
}

/// A finite number as digits without an exponent.
pub fn plain_number<'a>(literal: &Literal<'a>) -> Option<Cow<'a, str>> {
    match *literal {
        Literal::Decimal(digits) => Some(digits.into()),
        Literal::Integer(number) => Some(number.to_string().into()),
        Literal::Float32(number) if number.is_finite() => Some(number.to_string().into()),
        Literal::Float64(number) if number.is_finite() => Some(number.to_string().into()),
        _ => None,
    }
}

/// The digits that a number needs before and after the point.
pub fn digits_of(number: &str) -> (i32, i32) {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    (whole.trim_start_matches(['-', '0']).len() as i32, fraction.trim_end_matches('0').len() as i32)
}

/// The digits that a time needs for the fraction of its second.
pub fn fraction_digits(time: &str) -> usize {
    // A date can have points too.
    let clock = time.split_once(':').map_or(time, |(_, clock)| clock);
    let Some((_, rest)) = clock.split_once('.') else { return 0 };
    let count = rest.bytes().take_while(u8::is_ascii_digit).count();
    rest[..count].trim_end_matches('0').len()
}

/// What follows the date in a timestamp.
fn time_part(text: &str) -> Option<&str> {
    let (date, time) = text.split_once([' ', 'T'])?;
    (date.matches('-').count() >= 2).then(|| time.trim_end_matches(" BC"))
}

fn json_numbers(json: &str) -> impl Iterator<Item = &str> {
    let mut is_quoted = false;
    let mut is_escaped = false;
    let is_separator = move |character: char| {
        is_quoted ^= character == '"' && !is_escaped;
        is_escaped = character == '\\' && !is_escaped;
        is_quoted || !matches!(character, '0'..='9' | '-' | '+' | '.' | 'e' | 'E')
    };
    json.split(is_separator).filter(|token| token.ends_with(|last: char| last.is_ascii_digit()))
}

fn is_i64_or_f64(number: &str) -> bool {
    number.parse::<i64>().is_ok() || exact::is_f64(number)
}

fn changes_if(condition: bool) -> Fit {
    if condition { Fit::Changed } else { Fit::Exact }
}

fn overflows_if(condition: bool) -> Fit {
    if condition { Fit::Overflow } else { Fit::Exact }
}
