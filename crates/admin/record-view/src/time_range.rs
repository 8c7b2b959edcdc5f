//! Ranges of time, and the buckets of a count. Producers set timestamps, so any offset can have any time.

use jiff::Timestamp;
use jiff::tz::TimeZone;

const HOUR_MS: i64 = 3_600_000;
/// Buckets are counted from the first Monday of 1970, so that weeks begin on Mondays.
const MONDAY_MS: i64 = 4 * 24 * HOUR_MS;

/// In milliseconds since 1970. A reader may skip the offsets before the first record from `since` on. No offset is known
/// after which all records are too new, so it must read to the end.
#[derive(Clone, Copy, Debug, Default)]
pub struct TimeRange {
    pub since: Option<i64>,
    /// The first time after the range.
    pub until: Option<i64>,
}

impl TimeRange {
    pub fn contains(self, timestamp: i64) -> bool {
        !self.begins_after(timestamp) && self.until.is_none_or(|until| timestamp < until)
    }

    pub fn begins_after(self, timestamp: i64) -> bool {
        self.since.is_some_and(|since| timestamp < since)
    }
}

/// Spans of one length by the clocks of a time zone.
pub struct Buckets {
    length_ms: i64,
    zone: TimeZone,
}

impl Buckets {
    pub fn new(length_ms: i64, zone: TimeZone) -> Result<Buckets, String> {
        if length_ms < 1 {
            return Err("A bucket of time must be 1 ms or longer.".to_owned());
        }
        Ok(Buckets { length_ms, zone })
    }

    /// `zones` has names or offsets with commas between them. The first that this machine knows applies, or UTC for none.
    pub fn in_named_zone(length_ms: i64, zones: &str) -> Result<Buckets, String> {
        let parser = jiff::fmt::temporal::DateTimeParser::new();
        let zone = match zones {
            "" => Some(TimeZone::UTC),
            _ => zones.split(',').find_map(|name| parser.parse_time_zone(name).ok()),
        };
        let unknown = || format!("The time zone '{zones}' is not known here. Give an offset such as +01:00.");
        Buckets::new(length_ms, zone.ok_or_else(unknown)?)
    }

    /// The start of the bucket. A timestamp that is no time is a bucket of its own.
    pub(crate) fn start(&self, timestamp: i64) -> i64 {
        let start = || {
            let time = Timestamp::from_millisecond(timestamp).ok()?;
            let offset_ms = i64::from(self.zone.to_offset(time).seconds()) * 1000;
            let clock = timestamp + offset_ms;
            let clock = clock.checked_sub((clock - MONDAY_MS).rem_euclid(self.length_ms))?;
            // The hour that a change of the clocks repeats has its own buckets, but its day stays one.
            if self.length_ms <= HOUR_MS {
                return Some(clock - offset_ms);
            }
            let civil = TimeZone::UTC.to_datetime(Timestamp::from_millisecond(clock).ok()?);
            Some(self.zone.to_timestamp(civil).ok()?.as_millisecond())
        };
        if timestamp < 0 { timestamp } else { start().unwrap_or(timestamp) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buckets_follow_the_clocks_of_their_zone() {
        let ms = |text: &str| text.parse::<Timestamp>().unwrap().as_millisecond();
        let berlin = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
        for (hours, time, start) in [
            (1, "2026-10-25T02:30+02", "2026-10-25T02:00+02"),
            (1, "2026-10-25T02:30+01", "2026-10-25T02:00+01"),
            (24, "2026-10-25T23:30+01", "2026-10-25T00:00+02"),
            (168, "2026-10-25T23:30+01", "2026-10-19T00:00+02"),
        ] {
            assert_eq!(
                Buckets::new(hours * HOUR_MS, berlin.clone()).unwrap().start(ms(time)),
                ms(start),
                "{time}"
            );
        }
        let india = Buckets::in_named_zone(HOUR_MS, "No/Where,+05:30").unwrap();
        assert_eq!(india.start(ms("2026-01-01T12:00Z")), ms("2026-01-01T11:30Z"));
        assert_eq!([india.start(-1), india.start(i64::MAX)], [-1, i64::MAX]);
        assert!(Buckets::in_named_zone(1, "No/Where").is_err() && Buckets::in_named_zone(0, "").is_err());
    }
}
