//! Which of the reported logs of a leaderless partition is the most complete (the unclean recovery of KIP-966).

use protocol::extensions::heartbeat::logs::LogEnd;

fn epoch_of(log: &LogEnd, offset: i64) -> Option<i32> {
    log.epochs.iter().rev().find(|(_, start)| *start <= offset).map(|(epoch, _)| *epoch)
}

fn is_ahead_of(log: &LogEnd, other: &LogEnd) -> bool {
    match (log.last_epoch(), other.last_epoch()) {
        (Some(own), Some(others)) if own != others => own > others,
        // A log whose records were all deleted may have no epoch.
        _ => rank(log) > rank(other),
    }
}

/// A log that lacks a segment still wins if it is longer, because it alone has the last records.
fn rank(log: &LogEnd) -> (i64, i64, bool) {
    (log.end_offset, log.gapless_offset, log.lost_end.is_none())
}

/// Whether `log` has all records of `other`. Two logs with the same epoch at an offset are equal up to there.
fn contains(log: &LogEnd, other: &LogEnd) -> bool {
    let last = other.end_offset.saturating_sub(1);
    let diverges = epoch_of(log, last).zip(epoch_of(other, last)).is_some_and(|(own, others)| own != others);
    log.end_offset >= other.end_offset && log.gapless_offset >= other.gapless_offset && !diverges
}

/// The broker whose log has the highest last epoch, and then the highest end offset. Among equals it is the last known
/// leader, or else the first one.
///
/// The last known leader had every committed record, so only a log that contains its log can beat it. A higher epoch
/// alone proves nothing: a leader commits the records of earlier epochs without writing one of its own, and a deposed
/// leader may still have other records, of a higher epoch, at those offsets.
pub(super) fn most_complete(logs: &[(i32, &LogEnd)], last_known_leader: Option<i32>) -> Option<i32> {
    let known = logs.iter().find(|(broker, _)| Some(*broker) == last_known_leader);
    let mut best = known.or(logs.first())?;
    for candidate in logs {
        if is_ahead_of(candidate.1, best.1) && known.is_none_or(|(_, known)| contains(candidate.1, known)) {
            best = candidate;
        }
    }
    Some(best.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A log as its epochs with their start offsets, and its end offset.
    type Row = (&'static [(i32, i64)], i64);

    fn log((epochs, end_offset): Row) -> LogEnd {
        LogEnd { end_offset, gapless_offset: end_offset, epochs: epochs.to_vec(), lost_end: None }
    }

    fn check(logs: &[LogEnd], last_known_leader: Option<i32>, expected: i32) {
        let numbered: Vec<(i32, &LogEnd)> = (1..).zip(logs).collect();
        assert_eq!(most_complete(&numbered, last_known_leader), Some(expected), "{logs:?}");
    }

    #[test]
    fn the_last_epoch_decides_and_then_the_end_offset() {
        check(&[log((&[(1, 0)], 90)), log((&[(1, 0), (2, 50)], 60))], None, 2);
        check(&[log((&[(1, 0)], 90)), log((&[(1, 0)], 91)), log((&[(1, 0)], 91))], None, 2);
        // An empty log loses, also if it has been a leader.
        check(&[log((&[(7, 0)], 0)), log((&[(1, 0)], 1))], Some(1), 2);
        // Retention has deleted all records of the second log.
        check(&[log((&[(1, 0)], 90)), log((&[], 200))], None, 2);
    }

    #[test]
    fn only_a_log_that_contains_that_of_the_last_known_leader_beats_it() {
        let known = log((&[(1, 0)], 60));
        check(&[known.clone(), known.clone()], Some(2), 2);
        check(&[known.clone(), log((&[(1, 0)], 61))], Some(1), 2);
        check(&[known.clone(), log((&[(1, 0), (2, 60)], 61))], Some(1), 2);
        check(&[known.clone(), log((&[(1, 0), (2, 59)], 99))], Some(1), 1);
        check(&[known.clone(), log((&[(1, 0), (2, 40)], 50))], Some(1), 1);
        check(&[known, LogEnd { gapless_offset: 30, ..log((&[(1, 0)], 99)) }], Some(1), 1);
    }
}
