//! One value of one row, before it has the type that the settings ask for.

use bytes::Bytes;
use connect_cdc::logical;

use crate::catalog::Kind;

const DAY_MICROS: i64 = 86_400_000_000;

#[derive(Clone, Debug, PartialEq)]
pub enum Cell {
    Null,
    Integer(i128),
    /// An integer and its size in bytes. Only the column tells whether it has a sign.
    Raw(u64, u8),
    Float(f64),
    Decimal(String),
    /// The index of an `ENUM`, or the bits of a `SET`.
    Members(u64),
    Bits(u64),
    Year(i32),
    Civil(Civil),
    /// Microseconds. A time can be negative, or longer than a day.
    Time(i64),
    /// Microseconds since 1970.
    Instant(i64),
    Text(String),
    /// Bytes as the server stores them. Text is in the column's character set.
    Stored(Bytes),
}

impl Cell {
    /// A `TIMESTAMP`. The server stores its zero date as 0.
    pub fn instant(seconds: u64, micros: u64) -> Cell {
        match clock_micros(0, 0, seconds, micros) {
            0 => Cell::Civil(Civil::new([0; 3], 0)),
            micros => Cell::Instant(micros),
        }
    }

    /// A value in the answer to a prepared query, on a connection that speaks UTF-8 and runs in UTC.
    pub fn of_answer(value: mysql_async::Value, kind: Kind) -> Cell {
        use mysql_async::Value as Answer;
        match value {
            Answer::NULL => Cell::Null,
            Answer::Int(number) => Cell::Integer(number.into()),
            Answer::UInt(number) => Cell::Integer(number.into()),
            Answer::Float(number) => Cell::Float(number.into()),
            Answer::Double(number) => Cell::Float(number),
            Answer::Date(year, month, day, hour, minute, second, micros) => {
                let time = clock_micros(hour.into(), minute.into(), second.into(), micros.into());
                Cell::Civil(Civil::new([year.into(), month.into(), day.into()], time))
            }
            Answer::Time(is_negative, days, hour, minute, second, micros) => {
                let time = clock_micros(
                    u64::from(days) * 24 + u64::from(hour),
                    minute.into(),
                    second.into(),
                    micros.into(),
                );
                Cell::Time(if is_negative { -time } else { time })
            }
            Answer::Bytes(bytes) => match kind {
                Kind::Binary | Kind::Point | Kind::Geometry | Kind::Vector => Cell::Stored(bytes.into()),
                Kind::Bit => Cell::Bits(big_endian(&bytes)),
                Kind::Decimal => Cell::Decimal(utf8(bytes)),
                _ => Cell::Text(utf8(bytes)),
            },
        }
    }
}

/// A date and a time without a zone. The server allows a month and a day of 0.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Civil {
    pub year: u16,
    pub month: u8,
    pub day: u8,
    /// Since midnight.
    pub micros: i64,
}

impl Civil {
    pub fn new([year, month, day]: [u64; 3], micros: i64) -> Civil {
        Civil { year: year as u16, month: month as u8, day: day as u8, micros }
    }

    /// The days since 1970. `None` for a zero date.
    pub fn days(self) -> Option<i64> {
        let is_date = (1..=12).contains(&self.month) && self.day != 0;
        is_date.then(|| logical::days(self.year.into(), self.month.into(), self.day.into()))
    }

    /// The microseconds since 1970. `None` for a zero date.
    pub fn epoch_micros(self) -> Option<i64> {
        self.days().map(|days| (days * DAY_MICROS).saturating_add(self.micros))
    }
}

pub fn clock_micros(hours: u64, minutes: u64, seconds: u64, micros: u64) -> i64 {
    let seconds = (u128::from(hours) * 60 + u128::from(minutes)) * 60 + u128::from(seconds);
    i64::try_from(seconds * 1_000_000 + u128::from(micros)).unwrap_or(i64::MAX)
}

/// `01:02:03.000004`
pub fn clock_text(micros: i64) -> String {
    let seconds = micros / 1_000_000;
    format!("{:02}:{:02}:{:02}.{:06}", seconds / 3600, seconds / 60 % 60, seconds % 60, micros % 1_000_000)
}

pub fn uuid_text(bytes: &[u8; 16]) -> String {
    let byte =
        |(index, byte)| format!("{}{byte:02x}", if matches!(index, 4 | 6 | 8 | 10) { "-" } else { "" });
    bytes.iter().enumerate().map(byte).collect()
}

pub(super) fn big_endian(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |number, &byte| number << 8 | u64::from(byte))
}

pub(super) fn utf8(bytes: Vec<u8>) -> String {
    String::from_utf8(bytes).unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned())
}
