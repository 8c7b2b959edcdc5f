//! Turns the timestamps that databases and pandas export into RFC 3339, which all formats of schemas take.

use jiff::Timestamp;
use jiff::fmt::temporal::Pieces;
use jiff::tz::TimeZone;

use super::layout::is_year;
use crate::Import;
use crate::options::EPOCH_UNITS;
use crate::warnings::warn_once;

/// The digits of the seconds from 1973 to 2286. In any other unit, such a number is a time in early 1970.
const LIKELY_DIGITS: [usize; 2] = [9, 10];

/// A date without the midnight that programs add if they have only timestamps.
pub fn date(cell: &str) -> &str {
    match cell.split_once([' ', 'T']) {
        Some((date, time)) if time.bytes().all(|byte| b"0:.".contains(&byte)) => date,
        _ => cell,
    }
}

pub struct TimestampColumn {
    /// False for a local timestamp, which has no zone.
    is_instant: bool,
    /// The unit of the column's epoch times, as decimal places of a second.
    epoch_places: Option<usize>,
}

impl TimestampColumn {
    pub fn new(is_instant: bool) -> TimestampColumn {
        TimestampColumn { is_instant, epoch_places: None }
    }

    /// A cell that is not understood stays as it is, and the schema says what it expects.
    pub fn read(&mut self, cell: &str, import: &Import) -> Result<String, &'static str> {
        let zone = import.plan.time_zone.as_ref();
        if let Some(instant) = self.epoch_time(cell, import)? {
            let local = || zone.unwrap_or(&TimeZone::UTC).to_datetime(instant).to_string();
            return Ok(if self.is_instant { instant.to_string() } else { local() });
        }
        // Parsing would turn a leap second into the second before it.
        let pieces = match Pieces::parse(cell) {
            Ok(pieces) if self.is_instant && !cell.contains(":60") => pieces,
            _ => return Ok(cell.to_owned()),
        };
        let local = pieces.date().to_datetime(pieces.time().unwrap_or_default());
        let instant = match (pieces.to_numeric_offset(), zone) {
            (Some(_), _) if cell.contains('T') => return Ok(cell.to_owned()),
            (Some(offset), _) => offset.to_timestamp(local),
            (None, Some(zone)) => zone.to_ambiguous_timestamp(local).unambiguous(),
            (None, None) => return Err("has no offset. Name its zone, as in --time-zone UTC"),
        };
        Ok(instant
            .map_err(|_| "is no single instant in its time zone. Add its offset, such as +01:00")?
            .to_string())
    }

    /// None if the cell is no number.
    fn epoch_time(&mut self, cell: &str, import: &Import) -> Result<Option<Timestamp>, &'static str> {
        let (whole, fraction) = cell.split_once('.').unwrap_or((cell, ""));
        let Ok(count) = whole.parse::<i64>() else { return Ok(None) };
        if !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
            return Ok(None);
        }
        let fraction = fraction.trim_end_matches('0');
        if count == 0 && fraction.is_empty() {
            return Ok(Some(Timestamp::UNIX_EPOCH));
        }
        let places = match import.plan.epoch_places {
            Some(places) => places,
            None => self
                .likely_places(count, import)
                .ok_or("has no evident unit. Add --epoch-unit s, ms, us or ns, or write it like 2026-01-31T09:30:00Z")?,
        };
        let width = 9 - places;
        if fraction.len() > width {
            return Err("is finer than nanoseconds");
        }
        let nanoseconds: i128 =
            format!("{whole}{fraction:0<width$}").parse().map_err(|_| "is not a number")?;
        let seconds = (nanoseconds / 1_000_000_000) as i64;
        Timestamp::new(seconds, (nanoseconds % 1_000_000_000) as i32)
            .map(Some)
            .map_err(|_| "is beyond the year 9999")
    }

    /// The column's first number decides, and no later one may suggest another unit.
    fn likely_places(&mut self, count: i64, import: &Import) -> Option<usize> {
        if self.epoch_places.is_none() && is_compact_time(&count.to_string()) {
            return None;
        }
        let digits = count.unsigned_abs().to_string().len();
        let likely = EPOCH_UNITS
            .into_iter()
            .find(|(_, places)| LIKELY_DIGITS.contains(&digits.saturating_sub(*places)));
        let Some((name, places)) = likely else {
            return self.epoch_places.filter(|places| digits < places + LIKELY_DIGITS[0]);
        };
        // Milliseconds are Kafka's own unit, and surprise nobody.
        if self.epoch_places.is_none() && name != "ms" {
            warn_once!(
                import.warnings,
                "Times such as {count} are taken for {name} since 1970. --epoch-unit names the unit."
            );
        }
        (*self.epoch_places.get_or_insert(places) == places).then_some(places)
    }
}

/// Whether a number also reads as `YYYYMMDDHH` or `YYYYMMDDHHMM`.
fn is_compact_time(number: &str) -> bool {
    matches!(number.len(), 10 | 12)
        && is_year(&number[..4])
        && Pieces::parse(&format!("{}T{}", &number[..8], &number[8..])).is_ok()
}
