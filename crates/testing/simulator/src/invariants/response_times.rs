//! Invariant: Fetch and Produce requests are answered in time. A waiting fetch must be answered as soon as the leader
//! can serve an acknowledged record, which it cannot do until enough replicas are in sync. A produce must be answered
//! as soon as its records are committed. Committing takes a few messages between nodes, and also needs a controller if
//! a replica has to be removed from the in-sync set.

use types::TopicIdPartition;

use crate::model::Model;

/// The combined delay allowed for the network, the disk and the actors when there are no faults.
const SLACK_US: u64 = 200_000;

/// The time limit for answering a produce. It is deliberately shorter than the maximum wait of a follower's fetch, so
/// that the check fails if new records do not wake a waiting fetch.
const PRODUCE_SLACK_US: u64 = 400_000;

/// How long a new controller may take to fence a dead broker. It grants a full session to every unfenced broker, even
/// one that died while there was no controller (decision 0004). The value is `broker.session.timeout.ms` on a slow
/// clock, plus an eighth of it for the controller's check interval.
const SESSION_US: u64 = 3_200_000;

/// Checks the response time of a successful produce.
pub fn check_produce(model: &mut Model, sent_at: u64, now: u64) {
    // a stopped follower stays in the in-sync set until a controller removes it, which delays Produce requests; so skip
    // the check for one broker session after a controller becomes active
    let sessions_end = if model.controller_since > 0 { model.controller_since + SESSION_US } else { 0 };
    let undisturbed_since = model.settled_at.max(model.disturbed_at).max(sessions_end);
    let is_settled = model.settled_at > 0 && sent_at > undisturbed_since;
    if is_settled && now - sent_at > PRODUCE_SLACK_US {
        model.violation(format!(
            "a produce, sent at {sent_at}, was answered after {} ms",
            (now - sent_at) / 1000
        ));
    }
}

/// Checks how long a fetch with `min_bytes=1` took, if there were local records at its offset.
pub fn check(model: &mut Model, partition: TopicIdPartition, offset: i64, sent_at: u64, now: u64) {
    if model.tiered.may_be_remote(partition, offset) {
        return;
    }
    let Some(log) = model.logs.get(&partition) else { return };
    let Some((base, number)) = log.batches.range(offset..).next() else { return };
    let Some(acknowledged_at) = model.sent[*number as usize].acknowledged_at else { return };
    // Do not count the time before the partition's last state change. A new leader first has to learn which records are
    // committed, and serves none while fewer than `min.insync.replicas` replicas are in sync.
    let changed_at = model.partitions_changed_at.get(&partition).copied().unwrap_or(0);
    let since = acknowledged_at.max(sent_at).max(model.disturbed_at).max(changed_at);
    if now.saturating_sub(since) > SLACK_US {
        let text = format!(
            "a fetch of {partition} from {offset} waited {} ms although records at {base} were acknowledged",
            (now - since) / 1000
        );
        model.violation(text);
    }
}

#[cfg(test)]
mod tests {
    use types::Uuid;

    use super::*;
    use crate::model::Sent;

    /// Whether the invariant holds for these times, in milliseconds: when the record is acknowledged, when the fetch is
    /// sent, when it is answered, and when the partition's state changes.
    fn holds(acknowledged: u64, asked: u64, answered: u64, changed: Option<u64>) -> bool {
        let id = TopicIdPartition { topic_id: Uuid([1; 16]), partition: 0 };
        let mut model = Model::default();
        model.sent.push(Sent {
            partition: id,
            settings: Default::default(),
            bytes: Default::default(),
            count: 1,
            producer: None,
            offset: Some(5),
            acknowledged_at: Some(acknowledged * 1000),
            append_time: None,
        });
        model.log(id).batches.insert(5, 0);
        model.partitions_changed_at.extend(changed.map(|at| (id, at * 1000)));
        check(&mut model, id, 5, asked * 1000, answered * 1000);
        model.violations.is_empty()
    }

    #[test]
    fn a_produce_may_wait_until_a_new_controller_has_fenced_dead_brokers() {
        // Each row gives the times at which response times are back to normal, the newest controller is elected, the
        // produce is sent, and the produce is answered.
        let rows = [
            (0, 0, 5000, 5500, true),
            (1000, 500, 5000, 5400, true),
            (1000, 500, 5000, 5500, false),
            (1000, 5300, 5000, 5500, true),
            (1000, 1900, 5000, 5500, true),
            (1000, 1700, 5000, 5500, false),
        ];
        for (settled, controller, sent, answered, expected) in rows {
            let mut model = Model {
                settled_at: settled * 1000,
                controller_since: controller * 1000,
                ..Default::default()
            };
            check_produce(&mut model, sent * 1000, answered * 1000);
            assert_eq!(model.violations.is_empty(), expected, "{settled} {controller} {sent} {answered}");
        }
    }

    #[test]
    fn a_fetch_does_not_wait_while_there_are_records_to_show() {
        let rows = [
            (1000, 900, 1100, None, true),
            (1000, 900, 1300, None, false),
            (1000, 1200, 1300, None, true),
            (1000, 1200, 1500, None, false),
            // the wait counts only from the partition's state change, because the leader could not serve the record
            // before it
            (1000, 900, 1300, Some(1200), true),
            // the fetch waited too long after the partition's state change, when the leader could have served the
            // record
            (1000, 900, 1500, Some(1200), false),
            (1000, 900, 1300, Some(800), false),
        ];
        for (acknowledged, asked, answered, changed, expected) in rows {
            let row = format!("{acknowledged} {asked} {answered} {changed:?}");
            assert_eq!(holds(acknowledged, asked, answered, changed), expected, "{row}");
        }
    }
}
