//! What a configuration asks for, whichever class it was written for.

use connect_api::{Error, Result};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::evolution::Compatibility;
use crate::format::Format;
use crate::names::{Clock, Template};
use crate::view::View;

pub struct Plan {
    pub names: Template,
    pub clock: Clock,
    /// A record goes into one file for each output. The first has the values, and that of the keys is last.
    pub outputs: Vec<Output>,
    pub nulls: Nulls,
    pub compatibility: Compatibility,
    pub rotation: Rotation,
    /// Whether Parquet has Debezium's dates and decimals as such. `None` until the task has asked the store.
    pub real_types: Option<bool>,
}

pub struct Output {
    pub view: View,
    pub format: Format,
    /// The end of the file's name.
    pub suffix: String,
}

/// What becomes of a record without a value.
pub enum Nulls {
    Fail,
    Ignore,
    /// Ignore it, and send it to the dead letter topic if there is one.
    Report,
    /// Write it like any other.
    Keep,
    /// Write its key and headers under these names.
    Apart(Template),
}

/// When the files of a partition are closed. They are always closed together.
pub struct Rotation {
    /// In all open files of the partition.
    pub records_max: u64,
    pub file_records_max: u64,
    /// In all open files of the partition, before compression.
    pub bytes_max: u64,
    pub files_max: usize,
    /// By the time of the records.
    pub span_ms: Option<i64>,
    pub schedule: Option<Schedule>,
    /// By the wall clock, from the first record on.
    pub age_ms_max: Option<i64>,
    pub on_later_folder: bool,
    pub on_offset_commit: bool,
}

impl Rotation {
    /// The limit that keeps memory and markers small.
    pub const FILES_MAX: usize = 1000;
}

/// Times of day at equal distances from midnight.
pub struct Schedule {
    pub interval_ms: i64,
    pub zone: TimeZone,
}

impl Schedule {
    /// The first of them after `now_ms`. An interval of up to a day starts again at midnight.
    pub fn next(&self, now_ms: i64) -> Result<i64> {
        let midnights = || -> Result<_, jiff::Error> {
            let today =
                Timestamp::from_millisecond(now_ms)?.to_zoned_datetime(self.zone.clone()).start_of_day()?;
            Ok([today.timestamp(), today.tomorrow()?.start_of_day()?.timestamp()])
        };
        let [today, tomorrow] = midnights().map_err(Error::failed)?.map(Timestamp::as_millisecond);
        let next = (now_ms - (now_ms - today) % self.interval_ms).saturating_add(self.interval_ms);
        Ok(if self.interval_ms <= connect_api::java::DAY_MS { next.min(tomorrow) } else { next })
    }
}
