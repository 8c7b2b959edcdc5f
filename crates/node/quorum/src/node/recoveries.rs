//! Lets the active controller elect leaders from the brokers' reports on the logs of leaderless partitions.

use actor::cluster_event::EventKind;
use actor::turn::Turn;
use metadata::controller::{RECOVERY_TIMEOUT, RecoveryNotice, WaitReason};

use super::Quorum;
use crate::clock::{monotonic_ms, to_monotonic_us};

impl Quorum {
    /// When `poll_recoveries` next has work, in monotonic microseconds.
    pub(super) fn recovery_deadline(&self) -> Option<u64> {
        let active = self.active.as_ref().filter(|_| !self.stopping)?;
        active.controller.recovery_deadline_ms().map(to_monotonic_us)
    }

    /// Elects leaders for the partitions without a replica that is known to be complete.
    pub(super) fn poll_recoveries(&mut self, turn: &mut Turn<'_>) {
        if self.recovery_deadline().is_none_or(|deadline_us| deadline_us > turn.now.monotonic_us) {
            return;
        }
        let now_ms = monotonic_ms(turn.now);
        let notices = self.decide_and_append(turn, |controller, _| controller.recover_partitions(now_ms));
        for notice in notices.into_iter().flatten() {
            turn.report(EventKind::PartitionRecovery, describe(&notice, self.config.i64(RECOVERY_TIMEOUT)));
        }
    }
}

fn describe(notice: &RecoveryNotice, timeout_ms: i64) -> String {
    let RecoveryNotice { wait_reason, partitions, unreported, example } = notice;
    let subject = text::plural(partitions, "partition");
    let list = unreported.iter().map(i32::to_string).collect::<Vec<_>>().join(", ");
    let brokers = format!("{} {list}", if unreported.len() == 1 { "broker" } else { "brokers" });
    let Some(reason) = wait_reason else {
        let elected =
            format!("elected a leader for {subject} with no replica known to be complete ({example})");
        if unreported.is_empty() {
            return elected;
        }
        return format!("{elected}; there was no report from {brokers}");
    };
    let why = match reason {
        WaitReason::MissingReplicas => {
            format!(
                "the most complete of the other replicas is elected within {timeout_ms} ms ({RECOVERY_TIMEOUT})"
            )
        }
        WaitReason::LastKnownLeader => "the last known leader may alone have all records".to_owned(),
        WaitReason::NoRecords => "no other replica has reported any records".to_owned(),
    };
    format!(
        "no leader for {subject} with no replica known to be complete ({example}); waiting for {brokers}: {why}. \
         Start the missing brokers, or give up the records that only they have with `barnabas leader-election \
         --election-type unclean`"
    )
}
