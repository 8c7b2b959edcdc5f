//! Compares the verified replicas of each partition by their digests. Only the committed offsets that they all have on
//! their disks count, and none that a cleaner has changed.

use std::collections::{BTreeMap, BTreeSet};

use client::Cluster;
use client::protocol::extensions::repair::{DIGEST_AT, DIGEST_RANGE, Digest, VERIFY, digest_offsets};

use super::requests::{Replica, ask, ask_each, wait};

/// What one replica has told.
#[derive(Debug, Default)]
struct Digests {
    is_compacted: bool,
    /// The offsets that are yet to be asked for.
    wanted: Vec<i64>,
    by_offset: BTreeMap<i64, Digest>,
}

/// Describes each replica that disagrees with another, unless it is one of a majority.
pub(super) async fn compare(cluster: &Cluster, replicas: &[Replica]) -> BTreeMap<Replica, String> {
    let partitions = replicas.chunk_by(is_same_partition).filter(|of_partition| of_partition.len() > 1);
    let mut digests = ask_for_ranges(cluster, &Vec::from_iter(partitions.flatten().cloned())).await;
    for of_partition in digests.chunk_by_mut(|(replica, _), (next, _)| is_same_partition(replica, next)) {
        keep_common_offsets(of_partition);
    }
    ask_for_digests(cluster, &mut digests).await;
    let partitions = digests.chunk_by(|(replica, _), (next, _)| is_same_partition(replica, next));
    partitions.flat_map(differences).collect()
}

fn is_same_partition(replica: &Replica, other: &Replica) -> bool {
    (&replica.topic, replica.partition) == (&other.topic, other.partition)
}

/// Leaves out the replicas of release 0.5, which have no digests.
async fn ask_for_ranges(cluster: &Cluster, replicas: &[Replica]) -> Vec<(Replica, Digests)> {
    let mut ranges = ask(cluster, replicas, DIGEST_RANGE).await;
    // A scan that has met damage has no digests, and the damage is repaired by now.
    let incomplete = ranges.iter().filter(|(_, answer)| answer.as_ref().is_ok_and(|range| range.offset < 0));
    let incomplete = Vec::from_iter(incomplete.map(|(replica, _)| replica.clone()));
    wait(cluster, ask(cluster, &incomplete, VERIFY).await).await;
    ranges.extend(ask(cluster, &incomplete, DIGEST_RANGE).await);
    let known = ranges.into_iter().filter_map(|(replica, answer)| {
        let range = answer.ok().filter(|range| range.offset >= 0)?;
        let wanted = digest_offsets(range.offset, range.timestamp);
        Some((replica, Digests { is_compacted: range.leader_epoch == 1, wanted, ..Digests::default() }))
    });
    known.collect()
}

/// An offset that only one replica has a digest at is of no use.
fn keep_common_offsets(replicas: &mut [(Replica, Digests)]) {
    let mut seen = BTreeSet::new();
    let all = replicas.iter().flat_map(|(_, digests)| &digests.wanted).copied();
    let common = BTreeSet::from_iter(all.filter(|offset| !seen.insert(*offset)));
    for (_, digests) in replicas {
        digests.wanted.retain(|offset| common.contains(offset));
    }
}

/// A request can name a partition only once, so each round asks for one offset of each replica.
async fn ask_for_digests(cluster: &Cluster, replicas: &mut [(Replica, Digests)]) {
    loop {
        let next = replicas.iter().filter_map(|(replica, digests)| {
            Some((replica, DIGEST_AT.saturating_sub(*digests.wanted.last()?)))
        });
        let commands = Vec::from_iter(next);
        if commands.is_empty() {
            return;
        }
        let answers = ask_each(cluster, &commands).await;
        for (replica, digests) in replicas.iter_mut() {
            if let (Some(offset), Some(Ok(answer))) = (digests.wanted.pop(), answers.get(replica))
                && answer.timestamp >= 0
            {
                digests.by_offset.insert(
                    offset,
                    Digest { hash: answer.offset, missing: answer.timestamp, cleaned: answer.leader_epoch },
                );
            }
        }
    }
}

fn differences(replicas: &[(Replica, Digests)]) -> Vec<(Replica, String)> {
    let mut found = Vec::new();
    for (replica, own) in replicas {
        let others = replicas.iter().filter(|(other, _)| other != replica);
        let differing = Vec::from_iter(
            others.filter_map(|(other, digests)| Some((other.broker, difference(own, digests)?))),
        );
        let Some((_, (first, last))) = differing.first() else { continue };
        if 2 * differing.len() >= replicas.len() {
            let brokers = Vec::from_iter(differing.iter().map(|(broker, _)| format!("broker {broker}")));
            found.push((
                replica.clone(),
                format!(
                    "its records within the offsets {first}-{last} are not those of {}",
                    brokers.join(" and ")
                ),
            ));
        }
    }
    found
}

/// The first and the last offset of a range in which the replicas differ.
fn difference(one: &Digests, other: &Digests) -> Option<(i64, i64)> {
    let common =
        Vec::from_iter(one.by_offset.keys().copied().filter(|offset| other.by_offset.contains_key(offset)));
    let differs = |[start, end]: &[i64; 2]| {
        let hashes = one.hash_between(*start, *end).zip(other.hash_between(*start, *end));
        hashes.is_some_and(|(own, others)| own != others)
    };
    let mut differing = common.array_windows().filter(|range| differs(range));
    let first = differing.next()?;
    Some((first[0], differing.next_back().unwrap_or(first)[1] - 1))
}

impl Digests {
    /// `None` if a cleaner has changed the batches.
    fn hash_between(&self, start: i64, end: i64) -> Option<i64> {
        let start = self.by_offset.get(&start)?;
        let end = self.by_offset.get(&end)?;
        let is_cleaned = self.is_compacted && (end.missing, end.cleaned) != (start.missing, start.cleaned);
        (!is_cleaned).then(|| end.hash.wrapping_sub(start.hash))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A replica has a character for each offset: a batch, `-` for none, `~` for none in a compacted log, or a space
    /// outside its range.
    fn check(logs: &[&str], expected: &[(i32, &str)]) {
        let replicas = Vec::from_iter((1..).zip(logs).map(|(broker, log)| {
            let mut digests = Digests { is_compacted: log.contains('~'), ..Digests::default() };
            let mut sum = Digest::default();
            for (offset, batch) in (0..).zip(log.bytes()).filter(|(_, batch)| *batch != b' ') {
                digests.by_offset.insert(offset, sum);
                if batch.is_ascii_alphabetic() {
                    sum.hash += i64::from(batch)
                } else {
                    sum.missing += 1
                }
                digests.by_offset.insert(offset + 1, sum);
            }
            (Replica { topic: "t".into(), partition: 0, broker }, digests)
        }));
        let found = differences(&replicas);
        let actual = found.iter().map(|(replica, text)| (replica.broker, text.split(' ').nth(5).unwrap()));
        assert_eq!(Vec::from_iter(actual), expected, "{logs:?}");
    }

    #[test]
    fn the_replicas_outside_a_majority_are_named() {
        check(&["abcd", "abcd", "abcd"], &[]);
        check(&["abcd", "aXcd", "abcd"], &[(2, "1-1")]);
        check(&["abcd", "abcd", "a--d"], &[(3, "1-2")]);
        check(&["abcd", "abcX"], &[(1, "3-3"), (2, "3-3")]);
    }

    #[test]
    fn compaction_retention_and_lag_are_no_difference() {
        check(&["abcd", "~b~d", "a~cd"], &[]);
        check(&["abcd", "  cd", "ab  "], &[]);
        check(&["abcd", "~b~X", "a~cd"], &[(2, "3-3")]);
    }
}
