//! What Java does with numbers, dates and hash maps, where it shows in the bytes of records.

pub use settings::java::{double_text, parse_double, parse_integer};

use crate::Value;

/// The milliseconds of a day.
pub const DAY_MS: i64 = 86_400_000;

/// Like Java's `Float.toString`.
pub fn float_text(value: f32) -> String {
    // The shortest digits of the float, read as a double, are also the shortest digits of that double.
    double_text(format!("{value:e}").parse().unwrap_or(f64::NAN))
}

/// Like Java's `String.hashCode`.
pub fn string_hash(text: &str) -> i32 {
    text.encode_utf16().fold(0i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(unit.into()))
}

/// Java's `hashCode` of a primitive. Other values have 0, so they keep their order.
pub(crate) fn value_hash(value: &Value) -> i32 {
    let folded = |bits: u64| (bits ^ (bits >> 32)) as i32;
    match value {
        Value::String(text) => string_hash(text),
        Value::Boolean(true) => 1231,
        Value::Boolean(false) => 1237,
        Value::Int64(number) => folded(*number as u64),
        Value::Float32(number) => number.to_bits() as i32,
        Value::Float64(number) => folded(number.to_bits()),
        _ => value
            .as_millis()
            .map_or_else(|| value.as_i64().unwrap_or(0) as i32, |millis| folded(millis as u64)),
    }
}

/// The bucket of a hash code in a `new HashMap<>()` with `entries` entries. Java iterates by bucket, then by age.
pub fn bucket(hash: i32, entries: usize) -> usize {
    let buckets = (entries * 4).div_ceil(3).next_power_of_two().max(16);
    let hash = hash as u32;
    (hash ^ (hash >> 16)) as usize & (buckets - 1)
}

/// An instant in UTC as Java's `GregorianCalendar` has it: days before 15 October 1582 follow the Julian calendar.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Civil {
    /// The year. Year 0 is 1 BC.
    pub year: i64,
    /// From 1.
    pub month: i64,
    /// From 1.
    pub day: i64,
    /// Milliseconds since midnight.
    pub millis: i64,
}

/// The Julian day numbers of 1 January 1970 and of 15 October 1582.
const EPOCH_DAY: i64 = 2_440_588;
const FIRST_GREGORIAN_DAY: i64 = 2_299_161;

impl Civil {
    /// The date and time at these milliseconds since 1970.
    pub fn at(epoch_ms: i64) -> Civil {
        let number = epoch_ms.div_euclid(DAY_MS) + EPOCH_DAY;
        // Years start in March here, so that the leap day is the last.
        let (centuries, days) = if number >= FIRST_GREGORIAN_DAY {
            let centuries = (4 * (number + 32_044) + 3) / 146_097;
            (centuries, number + 32_044 - 146_097 * centuries / 4)
        } else {
            (0, number + 32_082)
        };
        let years = (4 * days + 3).div_euclid(1461);
        let day_of_year = days - (1461 * years).div_euclid(4);
        let month = (5 * day_of_year + 2) / 153;
        Civil {
            year: 100 * centuries + years - 4800 + month / 10,
            month: month + 3 - 12 * (month / 10),
            day: day_of_year - (153 * month + 2) / 5 + 1,
            millis: epoch_ms.rem_euclid(DAY_MS),
        }
    }

    /// The milliseconds since 1970, if they fit. Parts beyond their range carry over, as in a lenient calendar.
    pub fn epoch_ms(self) -> Option<i64> {
        let months = i128::from(self.year) * 12 + i128::from(self.month) + 4800 * 12 - 3;
        let (years, month) = (months.div_euclid(12), months.rem_euclid(12));
        let days = i128::from(self.day) + (153 * month + 2) / 5 + 365 * years + years.div_euclid(4);
        let gregorian = days - years.div_euclid(100) + years.div_euclid(400) - 32_045;
        let number = if gregorian >= FIRST_GREGORIAN_DAY.into() { gregorian } else { days - 32_083 };
        i64::try_from((number - i128::from(EPOCH_DAY)) * i128::from(DAY_MS) + i128::from(self.millis)).ok()
    }

    /// `yyyy-MM-dd`
    pub fn date_text(self) -> String {
        format!("{:04}-{:02}-{:02}", self.year_of_era(), self.month, self.day)
    }

    /// `HH:mm:ss.SSS'Z'`
    pub fn time_text(self) -> String {
        format!("{}.{:03}Z", self.clock_text(), self.millis % 1000)
    }

    /// Like `java.util.Date.toString`.
    pub(crate) fn java_text(self) -> String {
        const WEEKDAYS: [&str; 7] = ["Thu", "Fri", "Sat", "Sun", "Mon", "Tue", "Wed"];
        const MONTHS: [&str; 12] =
            ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
        let weekday = WEEKDAYS[self.epoch_ms().unwrap_or(0).div_euclid(DAY_MS).rem_euclid(7) as usize];
        let month = MONTHS[(self.month - 1).rem_euclid(12) as usize];
        format!("{weekday} {month} {:02} {} UTC {}", self.day, self.clock_text(), self.year_of_era())
    }

    fn clock_text(self) -> String {
        format!(
            "{:02}:{:02}:{:02}",
            self.millis / 3_600_000,
            self.millis / 60_000 % 60,
            self.millis / 1000 % 60
        )
    }

    fn year_of_era(self) -> i64 {
        if self.year > 0 { self.year } else { 1 - self.year }
    }
}
