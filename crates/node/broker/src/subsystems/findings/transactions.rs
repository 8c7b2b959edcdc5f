//! The finding about an open transaction that holds back `read_committed` consumers. Its age is what this leader has
//! observed, because the timestamps of records are the producer's choice.

use actor::findings::{Finding, Impact};

use super::{Check, Condition, duration, topic_of};
use crate::cluster::Cluster;
use crate::partitions::Partition;

const TRANSACTION_OPEN: &str = "transaction_open";
/// The clients' default of `transaction.timeout.ms`.
const IDLE_SECONDS: u64 = 60;
/// A producer that still writes may commit only at its checkpoints.
const ACTIVE_SECONDS: u64 = 600;

pub(super) fn check(check: &mut Check, cluster: &Cluster, partition: &Partition) {
    let stored = &partition.log.stored;
    let Some((producer, first)) = stored.open_transactions().next() else { return };
    let Some(entry) = stored.producers().get(producer) else { return };
    let open_seconds = check.seconds_of(Condition::OpenTransaction(partition.id, first));
    let idle_seconds =
        check.seconds_of(Condition::IdleTransaction(partition.id, first, entry.last_timestamp));
    let settings = &cluster.node.settings;
    let aborted_after_ms = i64::from(settings.transaction_max_timeout_ms)
        + i64::from(settings.transaction_abort_timed_out_transaction_cleanup_interval_ms);
    // A two-phase transaction has no timeout, and a mirror brings the marker when it gets there.
    let has_timeout = !settings.transaction_two_phase_commit_enable && partition.mirror.is_none();
    let is_hanging = has_timeout && open_seconds >= aborted_after_ms.unsigned_abs() / 1000 + IDLE_SECONDS;
    let is_long = idle_seconds >= IDLE_SECONDS || open_seconds >= ACTIVE_SECONDS;
    let high_watermark = partition.replica.high_watermark();
    if high_watermark <= first || !(is_hanging || is_long) {
        return;
    }
    let topic = &partition.topic;
    let abort = format!(
        "barnabas transactions abort --topic {topic} --partition {} --start-offset {first}",
        partition.id.partition
    );
    let (impact, cause, remedy, command) = if is_hanging {
        // A coordinator that is down may have decided to commit, and an abort here would then tear the transaction.
        let cause = "has outlived transaction.max.timeout.ms: its coordinator is down or has lost it";
        let remedy =
            format!("bring the coordinator back. Run `{abort}` only if this command lists the transaction");
        let command = format!("barnabas transactions find-hanging --broker-id {}", cluster.node.node_id);
        (Impact::FailsNow, cause, remedy, command)
    } else if partition.mirror.is_some() {
        let remedy = "let the mirror catch up, or end the transaction in the source cluster".to_owned();
        (Impact::Warning, "has no marker in this copy yet", remedy, "barnabas mirror status".to_owned())
    } else {
        let remedy = format!(
            "let the producer commit, or wait for its transaction.timeout.ms unless it uses two-phase commit. `barnabas transactions list` shows its \
             transactional id; if it has none, run `{abort}`. To abort it and fence the producer"
        );
        let command = "barnabas transactions forceTerminateTransaction --transactionalId ID".to_owned();
        (Impact::Warning, "is neither committed nor aborted", remedy, command)
    };
    let finding = Finding {
        subject: topic_of(partition),
        impact,
        summary: format!("an open transaction blocks the read_committed consumers of topic {topic}"),
        cause: format!("the transaction of producer id {producer} {cause}"),
        evidence: format!(
            "{} has been held at offset {first} for at least {}, and its high watermark is {high_watermark}",
            partition.name(),
            duration(open_seconds)
        ),
        remedy,
        command,
    };
    check.add(TRANSACTION_OPEN, finding);
}
