//! Invariant: a single node keeps its durability guarantees across a crash. If the process is killed, no record that
//! was acknowledged or served to a consumer is lost. A power loss loses only unsynced records, and with
//! `flush.messages=1` it loses no acknowledged records.

use types::TopicIdPartition;

use super::contents::Seen;
use super::producers;
use crate::model::{Log, Model};

/// How a node went down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Death {
    /// The process was killed. Everything that it had written is still there.
    Kill,
    PowerLoss,
    /// The node shut down cleanly and synced everything, so even a later power loss loses nothing.
    Stop,
}

/// The state of a log after its node has restarted and recovered it.
pub struct Recovered<'a> {
    pub death: Death,
    /// Records below this offset had definitely been synced to disk when the power failed.
    pub synced_end: i64,
    /// Base offset of the first segment.
    pub first: i64,
    pub seen: &'a Seen,
}

impl Recovered<'_> {
    fn end(&self) -> i64 {
        self.seen.next.max(self.first)
    }
}

/// Checks a recovered log against the durability guarantees, and then updates the model to match its contents.
pub fn check(model: &mut Model, partition: TopicIdPartition, recovered: &Recovered<'_>) {
    let Recovered { death, synced_end, first, seen } = *recovered;
    let settings = model.topic(partition.topic_id).map(|topic| topic.settings).unwrap_or_default();
    let log = model.logs.get(&partition).cloned().unwrap_or_default();
    let end = recovered.end();
    let floor = match death {
        Death::Kill | Death::Stop => log.shown_end,
        Death::PowerLoss => log.synced_end.max(synced_end),
    };
    if end < floor {
        model.violation(format!(
            "{partition} ends at {end} after {death:?}, but {floor} records were promised"
        ));
        return;
    }
    if first > 0 && !settings.deletes_old_records {
        model.violation(format!(
            "{partition} begins at {first} after {death:?}, although the topic never deletes records"
        ));
        return;
    }
    check_batches(model, partition, &log, floor, recovered);
    take_over(model, partition, &log, recovered, settings.flushed);
    producers::check_order(model, partition, &seen.batches);
}

/// Checks that every batch that was guaranteed to survive is still at its offset.
fn check_batches(
    model: &mut Model,
    partition: TopicIdPartition,
    log: &Log,
    floor: i64,
    recovered: &Recovered<'_>,
) {
    let found: std::collections::BTreeMap<i64, u32> = recovered.seen.batches.iter().copied().collect();
    for (base, number) in log.batches.range(recovered.first..) {
        let end = base + i64::from(model.sent[*number as usize].count);
        if end <= floor && found.get(base) != Some(number) {
            let other = found.get(base);
            let text = format!("{partition} at {base}: batch {number} was promised, the log has {other:?}");
            return model.violation(text);
        }
    }
}

/// Replaces the model's expected contents of the partition with what recovery actually found.
fn take_over(
    model: &mut Model,
    partition: TopicIdPartition,
    log: &Log,
    recovered: &Recovered<'_>,
    flushed: bool,
) {
    let (end, seen) = (recovered.end(), recovered.seen);
    for (base, number) in log.batches.iter().filter(|(base, _)| **base >= end) {
        let sent = &mut model.sent[*number as usize];
        if sent.offset == Some(*base) {
            (sent.offset, sent.append_time) = (None, None);
        }
    }
    // Batches may also be missing from the middle of the recovered log. The model forgets their offsets as well.
    let kept = |base: &i64, number: &u32| seen.batches.binary_search(&(*base, *number)).is_ok();
    let first = seen.batches.first().map_or(end, |(base, _)| *base);
    for (base, number) in log.batches.range(first..).filter(|(base, number)| !kept(base, number)) {
        let sent = &mut model.sent[*number as usize];
        if sent.offset == Some(*base) {
            (sent.offset, sent.append_time) = (None, None);
        }
    }
    // A log that has lost all records up to its log start offset may restart at an offset in the middle of a batch.
    // Drop that batch from the model.
    let lies_before =
        |base: &i64, number: &u32| base + i64::from(model.sent[*number as usize].count) <= first;
    let before = log.batches.range(..first).filter(|(base, number)| lies_before(base, number));
    let mut batches: std::collections::BTreeMap<i64, u32> =
        before.map(|(base, number)| (*base, *number)).collect();
    batches.extend(seen.batches.iter().copied());
    for (base, number) in &seen.batches {
        producers::placed(model, partition, *base, *number, "recovery");
    }
    let synced_end = log.synced_end;
    // with `flush.messages=1` consumers see the recovered records only after the next flush
    let visible_end = if flushed { 0 } else { end };
    let duplicates = log.duplicates.clone();
    *model.log(partition) =
        Log { batches, duplicates, shown_end: end, synced_end, visible_end, start: 0, end_bound: end };
}
