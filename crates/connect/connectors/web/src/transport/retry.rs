//! Which answers are tried again, how often, and after what backoff.

use std::ops::RangeInclusive;
use std::time::Duration;

use connect_api::{Config, ConfigError};
use http_client::Retries;
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimeParser;

use crate::keys::{count, millis};

const BACKOFF_MAX: Duration = Duration::from_secs(60);
const RETRY_AFTER_MAX: Duration = Duration::from_secs(3600);

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Backoff {
    Constant,
    /// Each backoff is between half of its limit and the limit, and the limit doubles.
    Doubling,
}

/// Counts the failures in a row.
#[derive(Clone)]
pub struct Retry(Retries);

impl Retry {
    /// From `max.retries` and `retry.backoff.ms`.
    pub fn new(config: &Config, backoff: Backoff) -> Retry {
        let retries_max = count(config, "max.retries") as u64;
        let initial = millis(config, "retry.backoff.ms");
        Retry(match backoff {
            Backoff::Constant => Retries::new(retries_max, initial, initial),
            Backoff::Doubling => Retries::new(retries_max, initial, BACKOFF_MAX.max(initial)).with_jitter(),
        })
    }

    pub fn reset(&mut self) {
        self.0.reset();
    }

    /// The backoff before the next try. `None` if the retries are used up; the count then begins again.
    pub fn after_failure(&mut self, asked: Option<Duration>) -> Option<Duration> {
        let Some(backoff) = self.0.next_backoff() else {
            self.reset();
            return None;
        };
        Some(backoff.max(asked.unwrap_or_default()))
    }
}

/// Reads the header `Retry-After`, which has seconds or a date.
pub fn retry_after(text: &str, now: Timestamp) -> Option<Duration> {
    let until_date =
        || Duration::try_from(now.duration_until(DateTimeParser::new().parse_timestamp(text).ok()?)).ok();
    text.trim()
        .parse()
        .map(Duration::from_secs)
        .ok()
        .or_else(until_date)
        .map(|time| time.min(RETRY_AFTER_MAX))
}

/// Statuses such as `404,408,500-`.
#[derive(Clone)]
pub struct Statuses(Vec<RangeInclusive<u16>>);

impl Statuses {
    pub fn parse(text: &str) -> Result<Statuses, ConfigError> {
        const KEY: &str = "retry.on.status.codes";
        let range = |item: &str| {
            let (first, last) = item.split_once('-').unwrap_or((item, item));
            let last = if last.trim().is_empty() { u16::MAX } else { last.trim().parse().ok()? };
            Some(first.trim().parse().ok()?..=last).filter(|range| !range.is_empty())
        };
        let ranges = text.split(',').filter(|item| !item.trim().is_empty()).map(range).collect::<Option<_>>();
        ranges
            .map(Statuses)
            .ok_or_else(|| ConfigError::invalid(KEY, text, "write statuses and ranges, such as 404,500-"))
    }

    pub fn contains(&self, status: u16) -> bool {
        self.0.iter().any(|range| range.contains(&status))
    }
}
