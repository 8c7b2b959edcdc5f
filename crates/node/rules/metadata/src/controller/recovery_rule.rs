//! When a partition without a replica that is known to be complete gets a leader, and which one
//! (`docs/internals/decisions/0021-the-most-complete-replica-leads.md`).

use super::LogEnd;
use super::log_report::most_complete;

/// What the controller knows of one replica.
#[derive(Clone, Copy, Debug)]
pub(super) enum Replica<'a> {
    /// The replica is available and has reported its log, or that it has none.
    Reported(Option<&'a LogEnd>),
    /// Its broker runs or is starting, so its report is expected.
    Expected,
    /// Its broker is down, its log directory is offline, or its broker sends no reports.
    Missing,
    /// Its broker sends no reports, and has lost the log directory.
    Gone,
}

/// Why a partition has no leader yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WaitReason {
    /// A missing replica may be more complete than the others. The timeout ends this wait.
    MissingReplicas,
    /// The last known leader is missing, and may be the only replica with all committed records.
    LastKnownLeader,
    /// No replica has reported any records, and a missing one may have some.
    NoRecords,
}

pub(super) struct Evidence<'a> {
    pub replicas: Vec<(i32, Replica<'a>)>,
    pub last_known_leader: Option<i32>,
    pub min_in_sync_replicas: usize,
    pub is_timed_out: bool,
}

impl Evidence<'_> {
    pub fn choose_leader(&self) -> Result<i32, WaitReason> {
        let known = self.replicas.iter().find(|(broker, _)| Some(*broker) == self.last_known_leader);
        let known = known.map_or(Replica::Gone, |(_, replica)| *replica);
        let logs = self.logs();
        let best = most_complete(&logs, self.last_known_leader);
        if self.unreported().next().is_none() {
            let first = self.replicas.first().map(|(broker, _)| *broker);
            return best.or(first).ok_or(WaitReason::NoRecords);
        }
        let with_records = logs.iter().filter(|(_, log)| !log.is_empty()).count();
        // A broker creates no log for a leaderless partition. So an empty log of the last known leader is the one with
        // which it was in sync, and shows that nothing was committed, unless another log says otherwise.
        let is_known_intact = match known {
            Replica::Expected | Replica::Missing => return Err(WaitReason::LastKnownLeader),
            Replica::Reported(Some(log)) => !log.is_empty() || with_records == 0,
            Replica::Reported(None) | Replica::Gone => false,
        };
        if with_records == 0 && !is_known_intact {
            return Err(WaitReason::NoRecords);
        }
        let witnesses = if with_records == 0 { logs.len() } else { with_records };
        // Each committed record is on `min.insync.replicas` replicas, so fewer than that cannot be its only holders.
        let covers_commits = self.replicas.len() - witnesses < self.min_in_sync_replicas;
        let is_enough = covers_commits || is_known_intact && 2 * witnesses >= self.replicas.len();
        let expects_more = self.replicas.iter().any(|(_, replica)| matches!(replica, Replica::Expected));
        if self.is_timed_out || is_enough && !expects_more && !lacks_lost_records(&logs, best) {
            best.ok_or(WaitReason::NoRecords)
        } else {
            Err(WaitReason::MissingReplicas)
        }
    }

    /// The brokers of the replicas whose logs are unknown.
    pub fn unreported(&self) -> impl Iterator<Item = i32> {
        let unreported = self.replicas.iter().filter(|(_, replica)| !matches!(replica, Replica::Reported(_)));
        unreported.map(|(broker, _)| *broker)
    }

    fn logs(&self) -> Vec<(i32, &LogEnd)> {
        let logs = self.replicas.iter().filter_map(|(broker, replica)| match replica {
            Replica::Reported(Some(log)) => Some((*broker, *log)),
            _ => None,
        });
        logs.collect()
    }

    /// The state of each replica, for the operator.
    pub fn describe(&self) -> String {
        let describe = |(broker, replica): &(i32, Replica<'_>)| match replica {
            Replica::Reported(None) => format!("broker {broker} has no log"),
            Replica::Reported(Some(LogEnd { end_offset, lost_end: Some(lost_end), .. })) => format!(
                "broker {broker} ends at offset {end_offset}, and has lost records below offset {lost_end}"
            ),
            Replica::Reported(Some(log)) if log.is_empty() => format!("broker {broker} has an empty log"),
            Replica::Reported(Some(log)) => {
                let epoch = log.last_epoch().map_or_else(String::new, |epoch| format!(" in epoch {epoch}"));
                format!("broker {broker} ends at offset {}{epoch}", log.end_offset)
            }
            Replica::Expected | Replica::Missing => format!("broker {broker} has not reported"),
            Replica::Gone => format!("broker {broker} has lost its log directory"),
        };
        self.replicas.iter().map(describe).collect::<Vec<_>>().join(", ")
    }
}

/// Whether a replica has lost records that the best log is not known to have.
fn lacks_lost_records(logs: &[(i32, &LogEnd)], best: Option<i32>) -> bool {
    let Some((_, best)) = logs.iter().find(|(broker, _)| Some(*broker) == best) else { return false };
    best.lost_end.is_some() || logs.iter().any(|(_, log)| log.lost_end > Some(best.end_offset))
}

#[cfg(test)]
mod tests {
    use super::WaitReason::*;
    use super::*;

    /// `replicas` has a word for each of the brokers from 1 on: an end offset with any lost end after a slash, `none` for no log,
    /// or the state of a replica without a report. Broker 1 is the last known leader. `expected` is for before and after the timeout.
    fn check(replicas: &str, min_in_sync_replicas: usize, expected: [Result<i32, WaitReason>; 2]) {
        let log = |word: &str| {
            let (end, lost_end) = word.split_once('/').unwrap_or((word, ""));
            let end_offset = end.parse().ok()?;
            Some(LogEnd {
                end_offset,
                gapless_offset: end_offset,
                epochs: vec![(0, 0)],
                lost_end: lost_end.parse().ok(),
            })
        };
        let logs: Vec<Option<LogEnd>> = replicas.split(' ').map(log).collect();
        let states = replicas.split(' ').zip(&logs).map(|(word, log)| match word {
            "expected" => Replica::Expected,
            "missing" => Replica::Missing,
            "gone" => Replica::Gone,
            _ => Replica::Reported(log.as_ref()),
        });
        let actual = [false, true].map(|is_timed_out| {
            let replicas = (1..).zip(states.clone()).collect();
            Evidence { replicas, last_known_leader: Some(1), min_in_sync_replicas, is_timed_out }
                .choose_leader()
        });
        assert_eq!(actual, expected, "{replicas}, min.insync.replicas={min_in_sync_replicas}");
    }

    #[test]
    fn nothing_waits_when_all_replicas_have_reported() {
        check("none 100 100", 2, [Ok(2); 2]);
        check("90 100 0", 2, [Ok(2); 2]);
        check("0 0 0", 2, [Ok(1); 2]);
        check("none none 0", 2, [Ok(3); 2]);
        check("none none none", 2, [Ok(1); 2]);
    }

    #[test]
    fn enough_logs_make_up_for_a_broker_that_is_down() {
        check("90 100 missing", 2, [Ok(2); 2]);
        check("100 90 missing", 1, [Ok(1); 2]);
        check("100 missing", 1, [Ok(1); 2]);
        check("0 0 missing", 2, [Ok(1); 2]);
        check("none 7 8 9 missing", 3, [Ok(4); 2]);
    }

    #[test]
    fn a_replica_that_has_lost_records_leads_only_if_no_better_one_returns() {
        check("20/100 50 missing", 2, [Err(MissingReplicas), Ok(2)]);
        check("90/100 50 missing", 2, [Err(MissingReplicas), Ok(1)]);
        check("100/100 50 missing", 2, [Err(MissingReplicas), Ok(1)]);
        check("0/100 0 missing", 2, [Err(MissingReplicas), Ok(2)]);
        check("20/100 100 missing", 2, [Ok(2); 2]);
        check("100/100 100 missing", 2, [Ok(2); 2]);
        check("100/100 90 90", 2, [Ok(1); 2]);
        check("20/100 50 50", 2, [Ok(2); 2]);
    }

    #[test]
    fn a_replica_that_may_be_more_complete_is_awaited_until_the_timeout() {
        check("90 100 expected", 2, [Err(MissingReplicas), Ok(2)]);
        check("none 100 missing", 2, [Err(MissingReplicas), Ok(2)]);
        check("0 100 missing", 2, [Err(MissingReplicas), Ok(2)]);
        check("gone 100 missing", 2, [Err(MissingReplicas), Ok(2)]);
        check("100 missing missing", 2, [Err(MissingReplicas), Ok(1)]);
        check("none 7 8 9 missing", 2, [Err(MissingReplicas), Ok(4)]);
    }

    #[test]
    fn the_timeout_elects_no_empty_disk_and_does_not_pass_over_the_last_known_leader() {
        check("none 0 missing", 2, [Err(NoRecords); 2]);
        check("gone none missing", 3, [Err(NoRecords); 2]);
        check("missing 100 100", 2, [Err(LastKnownLeader); 2]);
    }
}
