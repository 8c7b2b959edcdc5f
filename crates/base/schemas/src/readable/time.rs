//! Dates, times and durations: a text of ISO 8601, and a number of days or of fractions of a second.

use jiff::SignedDuration;
use jiff::civil::{self, DateTime};
use jiff::fmt::temporal::Pieces;

const EPOCH: DateTime = civil::datetime(1970, 1, 1, 0, 0, 0, 0);

/// The nanoseconds of each unit.
pub(crate) const NANOS: i64 = 1;
pub(crate) const MICROS: i64 = 1000;
pub(crate) const MILLIS: i64 = 1_000_000;
pub(crate) const DAYS: i64 = 86_400_000_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Meaning {
    Date,
    TimeOfDay,
    Instant,
    /// A date and a time without a zone, counted as if they were in UTC.
    Local,
    Duration,
}

/// A number that counts units since 1970, since midnight, or of a duration.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Time {
    pub meaning: Meaning,
    pub unit_nanos: i64,
}

impl Time {
    /// `None` beyond the year 9999, or outside of a day.
    pub fn show(self, count: i64) -> Option<String> {
        let nanos = i128::from(count) * i128::from(self.unit_nanos);
        let seconds = i64::try_from(nanos / 1_000_000_000).ok()?;
        let duration = SignedDuration::new(seconds, (nanos % 1_000_000_000) as i32);
        let moment = || EPOCH.checked_add(duration).ok();
        // A fixed number of places lets the texts of a field sort as their times do.
        let places = 9_usize.saturating_sub(self.unit_nanos.ilog10() as usize);
        Some(match self.meaning {
            Meaning::Date => moment()?.date().to_string(),
            Meaning::TimeOfDay if (0..DAYS.into()).contains(&nanos) => {
                format!("{:.places$}", moment()?.time())
            }
            Meaning::TimeOfDay => return None,
            Meaning::Instant => format!("{:.places$}Z", moment()?),
            Meaning::Local => format!("{:.places$}", moment()?),
            Meaning::Duration => duration.to_string(),
        })
    }

    pub fn read(self, text: &str) -> Result<i64, String> {
        let quoted = || format!("\"{}\"", crate::excerpt(text));
        let duration =
            self.parse(text).ok_or_else(|| format!("expected {}, found {}", self.wanted(), quoted()))?;
        let unit = i128::from(self.unit_nanos);
        if duration.as_nanos() % unit != 0 {
            let units = if self.unit_nanos == MILLIS { "milliseconds" } else { "microseconds" };
            return Err(format!("{} is finer than the {units} of its type", quoted()));
        }
        i64::try_from(duration.as_nanos() / unit).map_err(|_| format!("{} is beyond its type", quoted()))
    }

    /// The library ignores the parts of a text that a type does not have, so they are refused here.
    fn parse(self, text: &str) -> Option<SignedDuration> {
        if self.meaning == Meaning::Duration {
            return text.parse().ok();
        }
        // A leap second would become the second before it.
        if text.contains(":60") {
            return None;
        }
        if self.meaning == Meaning::TimeOfDay {
            let is_time = text.contains(':') && text.bytes().all(|byte| b"0123456789:.".contains(&byte));
            let time: civil::Time = is_time.then(|| text.parse().ok())??;
            return Some(time.duration_since(civil::Time::midnight()));
        }
        let pieces = Pieces::parse(text).ok().filter(|pieces| pieces.time_zone_annotation().is_none())?;
        let offset_seconds = match (self.meaning, pieces.time(), pieces.to_numeric_offset()) {
            (Meaning::Date, None, None) | (Meaning::Local, _, None) => 0,
            (Meaning::Instant, Some(_), Some(offset)) => offset.seconds(),
            _ => return None,
        };
        let moment = pieces.date().to_datetime(pieces.time().unwrap_or(civil::Time::midnight()));
        moment.duration_since(EPOCH).checked_sub(SignedDuration::from_secs(offset_seconds.into()))
    }

    pub fn wanted(self) -> String {
        let what = match self.meaning {
            Meaning::Date => "a date",
            Meaning::TimeOfDay => "a time",
            Meaning::Instant => "a date and time with Z or an offset",
            Meaning::Local => "a date and time without a zone",
            Meaning::Duration => "a duration",
        };
        format!("{what} like \"{}\"", self.example())
    }

    pub fn example(self) -> &'static str {
        match self.meaning {
            Meaning::Date => "2026-01-31",
            Meaning::TimeOfDay => "09:30:00",
            Meaning::Instant => "2026-01-31T09:30:00Z",
            Meaning::Local => "2026-01-31T09:30:00",
            Meaning::Duration => "PT1H30M",
        }
    }
}
