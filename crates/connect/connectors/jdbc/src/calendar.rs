//! Dates and times as SQL text and as numbers.
//!
//! An *instant* counts microseconds since 1970 in UTC. A *wall time* counts them on the clock of the database's zone.

use std::fmt::Write;

use calendar::{FIRST_GREGORIAN_DAY, civil_from_days, days_from_civil};
use connect_api::java::{Civil, DAY_MS};
use jiff::Timestamp;
use jiff::tz::{Offset, TimeZone};

pub const SECOND: i128 = 1_000_000;
pub const DAY: i128 = 86_400 * SECOND;
/// The numbers that PostgreSQL's JDBC driver and Debezium give for `infinity` and `-infinity`, in any unit.
pub const INFINITY: i64 = 9_223_372_036_825_200_000;
pub const MINUS_INFINITY: i64 = -9_223_372_036_832_400_000;

#[derive(Clone, Default)]
pub struct Calendar {
    /// `None` is UTC.
    zone: Option<TimeZone>,
    /// Dates before October 1582 are Julian, as in `java.util.Date`.
    pub is_hybrid: bool,
}

/// A time as it was written, and the offset from UTC if the text had one.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Written {
    pub micros: i128,
    pub offset: Option<i128>,
}

impl Calendar {
    /// `zone` is a name such as `Europe/Paris`, or an offset such as `UTC+2`.
    pub fn new(zone: &str, is_hybrid: bool) -> Option<Calendar> {
        let offset = ["UTC", "GMT", "UT"].iter().find_map(|name| zone.strip_prefix(name)).unwrap_or(zone);
        let zone = match parse_offset(offset) {
            Some(None | Some(0)) => None,
            Some(Some(micros)) => Some(TimeZone::fixed(Offset::from_seconds((micros / SECOND) as i32).ok()?)),
            None => Some(TimeZone::get(zone).ok()?),
        };
        Some(Calendar { zone, is_hybrid })
    }

    /// The same zone, with the Gregorian calendar for all dates.
    pub fn proleptic(&self) -> Calendar {
        Calendar { zone: self.zone.clone(), is_hybrid: false }
    }

    /// The zone's name, unless it is a fixed offset.
    pub fn zone_name(&self) -> Option<&str> {
        self.zone.as_ref()?.iana_name()
    }

    /// The minutes that the zone is ahead of UTC now. `None` if the zone is UTC.
    pub fn current_offset_minutes(&self) -> Option<i32> {
        Some(self.zone.as_ref()?.to_offset(Timestamp::now()).seconds() / 60)
    }

    pub fn wall(&self, instant: i128) -> i128 {
        let Some(zone) = &self.zone else { return instant };
        instant + i128::from(zone.to_offset(nearest(instant)).seconds()) * SECOND
    }

    /// A wall time that occurs twice is the earlier instant. One that the clock skips moves forward.
    pub fn instant(&self, wall: i128) -> i128 {
        let Some(zone) = &self.zone else { return wall };
        let near = nearest(wall);
        let found = zone.to_ambiguous_timestamp(Offset::UTC.to_datetime(near)).compatible().unwrap_or(near);
        wall + i128::from(found.as_second() - near.as_second()) * SECOND
    }

    /// The instant of a text. Without an offset the text is a wall time.
    pub fn instant_of(&self, written: Written) -> i128 {
        written.offset.map_or_else(|| self.instant(written.micros), |offset| written.micros - offset)
    }

    /// Moves a time of day from UTC to the zone (`direction` 1) or back (-1), as JDBC does: by the offset of 1970.
    pub fn shift_time(&self, micros: i128, direction: i128) -> i128 {
        match self.wall(0) {
            0 => micros,
            offset => (micros + direction * offset).rem_euclid(DAY),
        }
    }

    /// Reads `2020-01-02`, with an optional time after a blank or `T`, an offset, and ` BC`.
    pub fn parse(&self, text: &str) -> Option<Written> {
        let (text, is_bc) = text.strip_suffix(" BC").map_or((text, false), |text| (text, true));
        let (sign, text) = signed(text);
        let (year, text) = number(text, 9)?;
        let (month, text) = number(text.strip_prefix('-')?, 2)?;
        let (day, text) = number(text.strip_prefix('-')?, 2)?;
        if !(1..=12).contains(&month) || !(1..=31).contains(&day) {
            return None;
        }
        let days = self.days(if is_bc { 1 - year } else { sign * year }, month, day)?;
        let time = match text.strip_prefix([' ', 'T']) {
            Some(time) => parse_time(time)?,
            None => Written { micros: 0, offset: parse_offset(text)? },
        };
        Some(Written { micros: i128::from(days) * DAY + time.micros, ..time })
    }

    /// Whether the text has one of the days that were left out when the Gregorian calendar began.
    pub fn skips_day(&self, text: &str) -> bool {
        let day = text.strip_prefix("1582-10-").and_then(|rest| number(rest, 2));
        self.is_hybrid && day.is_some_and(|(day, rest)| (5..15).contains(&day) && !rest.ends_with("BC"))
    }

    pub fn write_date(&self, days: i64, out: &mut String) {
        let era = self.write_day(days, out);
        out.push_str(era);
    }

    /// `offset` is empty, or stands after the time.
    pub fn write_timestamp(&self, micros: i128, offset: &str, out: &mut String) {
        let era = self.write_day(micros.div_euclid(DAY) as i64, out);
        out.push(' ');
        write_time(micros.rem_euclid(DAY), out);
        out.push_str(offset);
        out.push_str(era);
    }

    /// `2020-01-02T03:04:05.000006`
    pub fn iso_text(&self, micros: i128) -> String {
        let mut text = String::new();
        let era = self.write_day(micros.div_euclid(DAY) as i64, &mut text);
        text.push('T');
        write_time(micros.rem_euclid(DAY) / SECOND * SECOND, &mut text);
        format!("{text}.{:06}{era}", micros.rem_euclid(SECOND))
    }

    /// `2020-01-02T03:04:05.000006Z`, in the Gregorian calendar and with the signed years of ISO 8601.
    pub fn iso_instant(micros: i128) -> String {
        let (year, month, day) = civil_from_days(micros.div_euclid(DAY) as i64);
        let year = if (0..=9999).contains(&year) { format!("{year:04}") } else { format!("{year:+05}") };
        let mut text = format!("{year}-{month:02}-{day:02}T");
        write_time(micros.rem_euclid(DAY), &mut text);
        text + "Z"
    }

    /// Returns the era, which ends the text.
    fn write_day(&self, days: i64, out: &mut String) -> &'static str {
        let (year, month, day) = self.civil(days);
        let (year, era) = if year > 0 { (year, "") } else { (1 - year, " BC") };
        let _ = write!(out, "{year:04}-{month:02}-{day:02}");
        era
    }

    fn civil(&self, days: i64) -> (i64, i64, i64) {
        if self.is_hybrid && days < FIRST_GREGORIAN_DAY {
            let civil = Civil::at(days.saturating_mul(DAY_MS));
            return (civil.year, civil.month, civil.day);
        }
        let (year, month, day) = civil_from_days(days);
        (year, month.into(), day.into())
    }

    fn days(&self, year: i64, month: i64, day: i64) -> Option<i64> {
        if self.is_hybrid && year <= 1582 {
            return Some(Civil { year, month, day, millis: 0 }.epoch_ms()?.div_euclid(DAY_MS));
        }
        Some(days_from_civil(year, month.try_into().ok()?, day.try_into().ok()?))
    }
}

/// The nearest second that the library knows the zone's offset for.
fn nearest(micros: i128) -> Timestamp {
    let seconds = micros.div_euclid(SECOND).clamp(-300_000_000_000, 250_000_000_000);
    Timestamp::from_second(seconds as i64).unwrap_or_default()
}

/// Reads `03:04[:05[.678]]` with an optional offset. The time may be negative or longer than a day.
pub fn parse_time(text: &str) -> Option<Written> {
    let (sign, text) = signed(text);
    let (hours, text) = number(text, 10)?;
    let (minutes, text) = number(text.strip_prefix(':')?, 2)?;
    let (seconds, text) = text.strip_prefix(':').map_or(Some((0, text)), |text| number(text, 2))?;
    let (fraction, text) = text.strip_prefix('.').map_or(("", text), digits);
    let fraction =
        fraction.bytes().chain([b'0'; 6]).take(6).fold(0, |sum, digit| sum * 10 + i128::from(digit - b'0'));
    let micros = i128::from(hours * 3600 + minutes * 60 + seconds) * SECOND + fraction;
    Some(Written { micros: i128::from(sign) * micros, offset: parse_offset(text)? })
}

/// Writes a time of day or a duration, without zeros at the end of the fraction.
pub fn write_time(micros: i128, out: &mut String) {
    let size = micros.unsigned_abs();
    let (seconds, fraction) = ((size / 1_000_000) as u64, (size % 1_000_000) as u32);
    let sign = if micros < 0 { "-" } else { "" };
    let _ = write!(out, "{sign}{:02}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60);
    if fraction > 0 {
        let _ = write!(out, ".{fraction:06}");
        out.truncate(out.trim_end_matches('0').len());
    }
}

/// `+05:30`
pub fn offset_text(minutes: i32) -> String {
    format!("{}{:02}:{:02}", if minutes < 0 { '-' } else { '+' }, minutes.abs() / 60, minutes.abs() % 60)
}

/// Reads nothing, `Z`, or `+02[:30[:15]]`.
fn parse_offset(text: &str) -> Option<Option<i128>> {
    match text {
        "" => return Some(None),
        "Z" => return Some(Some(0)),
        _ if !text.starts_with(['+', '-']) => return None,
        _ => {}
    }
    let (sign, mut text) = signed(text);
    let mut seconds = 0;
    for unit in [3600, 60, 1] {
        let (count, rest) = number(text, 2)?;
        seconds += count * unit;
        if rest.is_empty() {
            return Some(Some(i128::from(sign * seconds) * SECOND));
        }
        text = rest.strip_prefix(':').unwrap_or(rest);
    }
    None
}

fn signed(text: &str) -> (i64, &str) {
    text.strip_prefix('-').map_or((1, text.strip_prefix('+').unwrap_or(text)), |text| (-1, text))
}

fn digits(text: &str) -> (&str, &str) {
    text.split_at(text.bytes().take_while(u8::is_ascii_digit).count())
}

fn number(text: &str, digits_max: usize) -> Option<(i64, &str)> {
    let (number, rest) = text.split_at(digits(text).0.len().min(digits_max));
    Some((number.parse().ok()?, rest))
}
