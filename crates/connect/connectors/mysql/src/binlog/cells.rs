//! How the binlog stores the value of each type.

use std::fmt::Write;

use connect_api::{Error, Result};

use super::input::{Input, damaged};
use super::json;
use crate::values::{Cell, Civil, clock_micros};

/// The bytes of a group of 0 to 9 decimal digits.
const GROUP_BYTES: [u64; 10] = [0, 1, 1, 2, 2, 3, 3, 4, 4, 4];

/// A number in a variant is a count of bytes, or for times the digits of the fraction.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Storage {
    Integer(u8),
    Float,
    Double,
    Decimal {
        precision: u8,
        scale: u8,
    },
    /// The index of an `ENUM`, or the bits of a `SET`.
    Members(u8),
    Bits(u8),
    Year,
    Date,
    Time(u8),
    DateTime(u8),
    Timestamp(u8),
    /// The formats before MySQL 5.6.
    OldTime,
    OldDateTime,
    OldTimestamp,
    /// Bytes after a length of this size.
    Counted(u8),
    Compressed(u8),
    Json(u8),
}

impl Storage {
    /// Reads what the table map says about a column of the type `code`.
    pub fn read(code: u8, metadata: &mut Input) -> Result<Storage> {
        let length_size = |bytes_max: u64| if bytes_max > 255 { 2 } else { 1 };
        Ok(match code {
            1 | 2 => Storage::Integer(code),
            9 => Storage::Integer(3),
            3 => Storage::Integer(4),
            8 => Storage::Integer(8),
            4 => metadata.byte().map(|_| Storage::Float)?,
            5 => metadata.byte().map(|_| Storage::Double)?,
            7 => Storage::OldTimestamp,
            10 | 14 => Storage::Date,
            11 => Storage::OldTime,
            12 => Storage::OldDateTime,
            13 => Storage::Year,
            15 => Storage::Counted(length_size(metadata.little(2)?)),
            16 => Storage::Bits(metadata.byte()?.min(1).saturating_add(metadata.byte()?)),
            17 => Storage::Timestamp(metadata.byte()?.min(6)),
            18 => Storage::DateTime(metadata.byte()?.min(6)),
            19 => Storage::Time(metadata.byte()?.min(6)),
            140 => Storage::Compressed(metadata.byte()?),
            141 => Storage::Compressed(length_size(metadata.little(2)?)),
            245 => Storage::Json(metadata.byte()?),
            246 => Storage::Decimal { precision: metadata.byte()?, scale: metadata.byte()? },
            242 | 249..=252 | 255 => Storage::Counted(metadata.byte()?),
            254 => match (metadata.byte()?, metadata.byte()?) {
                (247 | 248, size) => Storage::Members(size),
                // Two inverted bits of the real type hold the high bits of the greatest length.
                (real, _) => Storage::Counted(if real & 0x30 == 0x30 { 1 } else { 2 }),
            },
            _ => return Err(Error::data(format!("a column has the unknown type number {code}"))),
        })
    }

    pub fn cell(self, input: &mut Input) -> Result<Cell> {
        Ok(match self {
            Storage::Integer(size) => Cell::Raw(input.little(size.into())?, size),
            Storage::Float => Cell::Float(f32::from_bits(input.little(4)? as u32).into()),
            Storage::Double => Cell::Float(f64::from_bits(input.little(8)?)),
            Storage::Decimal { precision, scale } => Cell::Decimal(decimal(input, precision, scale)?),
            Storage::Members(size) => Cell::Members(input.little(size.into())?),
            Storage::Bits(size) => Cell::Bits(input.big(size.into())?),
            Storage::Year => {
                Cell::Year(input.byte().map(|year| if year == 0 { 0 } else { 1900 + i32::from(year) })?)
            }
            Storage::Date => {
                let date = input.little(3)?;
                Cell::Civil(Civil::new([date >> 9, date >> 5 & 15, date & 31], 0))
            }
            Storage::Time(digits) => Cell::Time(time(input, digits)?),
            Storage::DateTime(digits) => Cell::Civil(date_time(input.big(5)?, fraction(input, digits)?)),
            Storage::Timestamp(digits) => Cell::instant(input.big(4)?, fraction(input, digits)?),
            Storage::OldTime => {
                let time = ((input.little(3)? << 40) as i64) >> 40;
                Cell::Time(time.signum() * decimal_clock(time.unsigned_abs()))
            }
            Storage::OldDateTime => {
                let (date, time) = input.little(8).map(|both| (both / 1_000_000, both % 1_000_000))?;
                Cell::Civil(Civil::new([date / 10_000, date / 100 % 100, date % 100], decimal_clock(time)))
            }
            Storage::OldTimestamp => Cell::instant(input.little(4)?, 0),
            Storage::Counted(size) => Cell::Stored(input.counted(size.into())?),
            Storage::Compressed(size) => match input.counted(size.into())? {
                empty if empty.is_empty() => Cell::Stored(empty),
                packed => Cell::Stored(Input(packed).inflate()?),
            },
            Storage::Json(size) => Cell::Text(json::text(&input.counted(size.into())?)?),
        })
    }
}

/// The microseconds of a time that is stored as the number HHMMSS.
fn decimal_clock(time: u64) -> i64 {
    clock_micros(time / 10_000, time / 100 % 100, time % 100, 0)
}

/// The microseconds of a time that is stored in 10, 6 and 6 bits.
pub(super) fn packed_clock(time: u64, micros: u64) -> i64 {
    clock_micros(time >> 12 & 0x3ff, time >> 6 & 63, time & 63, micros)
}

pub(super) fn date_time(packed: u64, micros: u64) -> Civil {
    let (months, day) = (packed >> 22 & 0x1_ffff, packed >> 17 & 31);
    Civil::new([months / 13, months % 13, day], packed_clock(packed & 0x1_ffff, micros))
}

fn fraction(input: &mut Input, digits: u8) -> Result<u64> {
    let size = digits.div_ceil(2);
    Ok(input.big(size.into())? * 100u64.pow(3 - u32::from(size)))
}

/// The time and its fraction are one number, shifted so that it is never negative.
fn time(input: &mut Input, digits: u8) -> Result<i64> {
    let size = u32::from(digits.div_ceil(2));
    let signed = input.big((3 + size).into())? as i64 - (0x80_0000 << (8 * size));
    let (whole, part) =
        (signed.unsigned_abs() >> (8 * size), signed.unsigned_abs() & ((1 << (8 * size)) - 1));
    Ok(signed.signum() * packed_clock(whole, part * 100u64.pow(3 - size)))
}

/// Groups of nine digits on both sides of the point. The first bit is inverted, and so is all of a negative number.
pub(super) fn decimal(input: &mut Input, precision: u8, scale: u8) -> Result<String> {
    let (whole, scale) = (usize::from(precision.checked_sub(scale).ok_or_else(damaged)?), usize::from(scale));
    let is_negative = input.0.first().ok_or_else(damaged)? & 0x80 == 0;
    let full = |digits: usize| std::iter::repeat_n(9, digits / 9);
    let groups = [whole % 9].into_iter().chain(full(whole)).chain(full(scale)).chain([scale % 9]);
    let mut digits = String::new();
    for width in groups.filter(|width| *width != 0) {
        let bits = 8 * GROUP_BYTES[width];
        let mut group = input.big(bits / 8)? ^ if digits.is_empty() { 1 << (bits - 1) } else { 0 };
        if is_negative {
            group ^= (1 << bits) - 1;
        }
        let _ = write!(digits, "{group:0width$}");
    }
    let (before, after) =
        digits.split_at_checked(whole).filter(|(_, after)| after.len() == scale).ok_or_else(damaged)?;
    let before = Some(before.trim_start_matches('0')).filter(|rest| !rest.is_empty()).unwrap_or("0");
    Ok(format!("{}{before}{}{after}", if is_negative { "-" } else { "" }, if scale == 0 { "" } else { "." }))
}
