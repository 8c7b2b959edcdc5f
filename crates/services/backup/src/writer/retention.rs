//! Which backups are kept, and the deletion of what only expired ones need.
//!
//! A manifest names only objects of its predecessor and of its own round. So if the oldest kept manifest does not name
//! an object with its own or a lower number, no kept or future manifest does. Only such objects are deleted: the
//! reason is always a manifest that was read, never one that is absent.

use std::collections::BTreeSet;

use crate::bucket::{Bucket, WritableBucket};
use crate::error::Result;
use crate::keys;
use crate::manifest::{Manifest, ObjectId, Summary};
use crate::repository::Repository;

/// A sweep lists all objects, so it runs only this often in each period of retention.
const SWEEPS: i64 = 24;

/// The backups that stay when one is added at `now_ms`. A backup expires when its *successor* is older than the
/// retention. The newest complete one stays too.
///
/// The times come from the clocks of different brokers, and a clock that jumps ahead looks like an outage. So the time
/// between two backups counts as at most `gap_ms_max`, and no backup counts as later than its successor.
pub fn kept(mut backups: Vec<Summary>, now_ms: i64, retention_ms: i64, gap_ms_max: i64) -> Vec<Summary> {
    let mut first_recent = backups.len();
    let mut successor_ms = now_ms;
    let mut age_ms: i64 = 0;
    for summary in backups.iter().rev() {
        let time_ms = summary.time_ms.min(successor_ms);
        age_ms = age_ms.saturating_add(successor_ms.saturating_sub(time_ms).min(gap_ms_max));
        if age_ms >= retention_ms {
            break;
        }
        first_recent -= 1;
        successor_ms = time_ms;
    }
    let complete = backups[..first_recent].iter().rposition(Summary::is_complete);
    backups.split_off(complete.unwrap_or(first_recent.saturating_sub(1)))
}

pub fn is_sweep_due(newest: &Manifest, retention_ms: i64) -> bool {
    let period = |summary: &Summary| summary.time_ms / (retention_ms / SWEEPS).max(1);
    newest.earlier.last().is_some_and(|previous| period(previous) != period(&newest.summary))
}

/// The objects that `newest` names and `listed` lacks, as after a lifecycle rule of the bucket has deleted them.
pub fn missing(newest: &Manifest, listed: &[String]) -> BTreeSet<ObjectId> {
    let listed: BTreeSet<&str> = listed.iter().map(String::as_str).collect();
    let mut objects = objects_of(newest);
    objects.retain(|object| !listed.contains(keys::data(*object).as_str()));
    objects
}

/// `data` is the listing of the data objects.
pub async fn sweep<B: WritableBucket>(
    repository: &Repository<B>,
    newest: &Manifest,
    data: Vec<String>,
) -> Result<()> {
    let Some(summary) = newest.earlier.first() else { return Ok(()) };
    let oldest = repository.manifest(summary).await?;
    let named: BTreeSet<String> = objects_of(&oldest).into_iter().map(keys::data).collect();
    let up_to = |key: &str, last: u64| keys::number_of(key).is_some_and(|number| number <= last);
    let bucket = &repository.bucket;
    let mut expired = Bucket::list(bucket, keys::BACKUPS, "").await?;
    expired.retain(|key| up_to(key, summary.number.saturating_sub(1)));
    // No writer needs a round that has its manifest.
    let rounds = bucket.list(keys::ROUNDS, "").await?;
    expired.extend(rounds.into_iter().filter(|key| up_to(key, newest.summary.number)));
    expired.extend(data.into_iter().filter(|key| up_to(key, summary.number) && !named.contains(key)));
    bucket.delete(expired).await
}

fn objects_of(manifest: &Manifest) -> BTreeSet<ObjectId> {
    manifest.partitions.values().flat_map(|backup| backup.objects()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A negative time stands for an incomplete backup.
    fn check(times: &[i64], now_ms: i64, expected: &[i64]) {
        check_with_gap(i64::MAX, times, now_ms, expected);
    }

    fn check_with_gap(gap_ms_max: i64, times: &[i64], now_ms: i64, expected: &[i64]) {
        let summary = |time: &i64| Summary {
            time_ms: time.abs(),
            partitions_behind: usize::from(*time < 0),
            ..Summary::default()
        };
        let kept = kept(times.iter().map(summary).collect(), now_ms, 100, gap_ms_max);
        assert_eq!(kept, expected.iter().map(summary).collect::<Vec<_>>(), "{times:?} at {now_ms}");
    }

    #[test]
    fn every_moment_of_the_retention_has_a_complete_backup_before_it() {
        check(&[], 10, &[]);
        check(&[10, 20, 30], 40, &[10, 20, 30]);
        check(&[10, 20, 30], 125, &[20, 30]);
        check(&[10, 20, 30], 9000, &[30]);
        check(&[10, 20, -30, -40], 9000, &[20, -30, -40]);
        check(&[-10, -20, -30], 125, &[-20, -30]);
        check(&[10, 20, 9000, 30], 40, &[10, 20, 9000, 30]);
    }

    #[test]
    fn a_wrong_clock_neither_expires_backups_nor_keeps_them_forever() {
        check_with_gap(40, &[10, 20, 30], 9000, &[10, 20, 30]);
        let two_clocks = [10, 9015, 20, 9025, 30, 9035, 40, 9045, 50];
        check_with_gap(40, &two_clocks, 9055, &two_clocks);
        check_with_gap(40, &[10, 9000, 30, 60, 90, 120, 150], 180, &[60, 90, 120, 150]);
        check_with_gap(40, &[9000, 9010, 5, 9030], 9040, &[9000, 9010, 5, 9030]);
        check_with_gap(40, &[10, 20, 9000, 9030, 9060], 9090, &[20, 9000, 9030, 9060]);
    }
}
