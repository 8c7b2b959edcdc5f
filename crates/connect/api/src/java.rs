//! What Java does with numbers, dates and hash maps, where it shows in the bytes of records.

pub use settings::java::{double_text, parse_double, parse_integer};

use calendar::Calendar;

use crate::Value;

/// The milliseconds of a day.
pub const DAY_MS: i64 = 86_400_000;
/// A timestamp in ISO text has this schema parameter if Connect's Timestamp would count its days as [`Civil`] does.
pub const LEGACY_CALENDAR: &str = "barnabas.legacy.calendar";
/// A time of day in ISO text has this schema parameter if Connect's Time would be earlier by so many milliseconds.
pub const ZONE_OFFSET_MS: &str = "barnabas.zone.offset.ms";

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

impl Civil {
    /// The date and time at these milliseconds since 1970.
    pub fn at(epoch_ms: i64) -> Civil {
        let days = epoch_ms.div_euclid(DAY_MS);
        let (year, month, day) = Calendar::in_force_on(days.into()).date(days);
        Civil { year, month: month.into(), day: day.into(), millis: epoch_ms.rem_euclid(DAY_MS) }
    }

    /// The milliseconds since 1970, if they fit. Parts beyond their range carry over, as in a lenient calendar.
    pub fn epoch_ms(self) -> Option<i64> {
        let gregorian = Calendar::Gregorian.exact_days(self.year, self.month, self.day);
        let days = match Calendar::in_force_on(gregorian) {
            Calendar::Gregorian => gregorian,
            Calendar::Julian => Calendar::Julian.exact_days(self.year, self.month, self.day),
        };
        i64::try_from(days * i128::from(DAY_MS) + i128::from(self.millis)).ok()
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
