//! Versioned stores: the values that a key had over time.
//!
//! The latest value is a plain row. An older value is a timed row from its timestamp to the next version's, and expires
//! by that end. A deletion is a timed row that starts and ends at the same time: it only ends the values before it.

use super::{ChangelogRecord, Key, Log, Row, Scan, Store};
use crate::{Blob, Result};

/// What a versioned store did with a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Put {
    /// The write is the latest version of its key.
    Latest,
    /// A later version exists, from this time.
    ValidTo(i64),
    /// The write is older than the history that the store keeps, and was ignored.
    Refused,
}

/// A value that a key had for some time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Version<V> {
    /// The value.
    pub value: V,
    /// When the key got it.
    pub timestamp: i64,
    /// When the key got its next value or was deleted. None for the latest version.
    pub valid_to: Option<i64>,
}

impl Store {
    /// Writes the value that the key has from this time. None deletes it from this time.
    pub fn put_version(&mut self, key: &[u8], value: Option<&[u8]>, timestamp: i64, log: Log) -> Result<Put> {
        let put = self.write_version(key, value, timestamp)?;
        if put != Put::Refused && self.spec.is_logged {
            log(ChangelogRecord { key, value, timestamp: Some(timestamp), headers: &[] });
        }
        Ok(put)
    }

    /// The version that the key had at this time. Before the store's history, only the latest version can be found.
    pub fn version_at(&mut self, key: &[u8], time: i64) -> Result<Option<Version<Row>>> {
        if let Some(latest) = self.latest(key)?.filter(|latest| latest.timestamp <= time) {
            return Ok(Some(latest));
        }
        if time < self.first_live_time() {
            return Ok(None);
        }
        Ok(self.history(key, time, time)?.into_iter().find(|version| covers(version, time)))
    }

    /// The versions that the key had between two times, both included, oldest first.
    pub fn versions(&mut self, key: &[u8], from: i64, to: i64) -> Result<Vec<Version<Row>>> {
        let mut versions = self.history(key, from, to)?;
        versions.extend(self.latest(key)?);
        versions.retain(|version| version.timestamp <= to && covers(version, version.timestamp.max(from)));
        Ok(versions)
    }

    fn latest(&mut self, key: &[u8]) -> Result<Option<Version<Row>>> {
        Ok(self.get(Key::plain(key))?.map(|row| Version {
            timestamp: row.timestamp(),
            value: row,
            valid_to: None,
        }))
    }

    /// The older versions and deletions that end at `from` or later, at least up to the first that starts after `to`.
    fn history(&mut self, key: &[u8], from: i64, to: i64) -> Result<Vec<Version<Row>>> {
        let mut scan = Scan::history(key, from);
        let mut versions: Vec<Version<Row>> = Vec::new();
        while versions.last().is_none_or(|last| last.timestamp <= to) {
            let page = self.next_page(&mut scan)?;
            if page.is_empty() {
                break;
            }
            versions.extend(page.into_iter().map(|found| {
                let Key { time, extra, .. } = found.key();
                Version { value: found.row, timestamp: extra, valid_to: Some(time) }
            }));
        }
        Ok(versions)
    }

    pub(super) fn write_version(&mut self, key: &[u8], value: Option<&[u8]>, timestamp: i64) -> Result<Put> {
        if timestamp < self.first_live_time() {
            return Ok(Put::Refused);
        }
        self.layout.write_timed(Key::plain(key), &mut self.key_buffer);
        self.check_length(self.key_buffer.len())?;
        self.checkpoint.stream_time = self.checkpoint.stream_time.max(timestamp);

        let latest = self.latest(key)?;
        let follows_latest = latest.as_ref().is_some_and(|latest| latest.timestamp <= timestamp);
        let history = if follows_latest { Vec::new() } else { self.history(key, timestamp, timestamp)? };
        let mut valid_to = None;
        for version in history.into_iter().chain(latest) {
            if version.timestamp > timestamp {
                valid_to = Some(version.timestamp);
                break;
            }
            if version.timestamp == timestamp || covers(&version, timestamp) {
                self.set_version(key, version.timestamp, version.valid_to, None);
                if version.timestamp < timestamp {
                    self.set_version(key, version.timestamp, Some(timestamp), Some(version.value.0));
                }
            }
        }
        let row = self.encode(value.unwrap_or_default(), timestamp);
        self.set_version(key, timestamp, if value.is_some() { valid_to } else { Some(timestamp) }, Some(row));
        Ok(valid_to.map_or(Put::Latest, Put::ValidTo))
    }

    fn set_version(&mut self, bytes: &[u8], from: i64, to: Option<i64>, row: Option<Blob>) {
        match to {
            Some(to) => self.layout.write_timed(Key { bytes, time: to, extra: from }, &mut self.key_buffer),
            None => self.layout.write(Key::plain(bytes), &mut self.key_buffer),
        }
        self.table.set(&self.key_buffer, row);
    }
}

fn covers(version: &Version<Row>, time: i64) -> bool {
    version.timestamp <= time && version.valid_to.is_none_or(|end| time < end)
}
