//! Invariant: the records that are read back equal the records that were sent, byte for byte, and are at the offsets
//! that were acknowledged. Offsets have no gaps and do not overlap.

use std::ops::Range;

use records::{Batch, Batches};
use types::TopicIdPartition;

use super::{producers, timestamps};
use crate::content;
use crate::model::Model;

/// The batches that were found in a range of a log.
pub struct Seen {
    /// Each batch's base offset, and the number that identifies it in the simulation.
    pub batches: Vec<(i64, u32)>,
    /// The offset after the last batch; -1 if there is none.
    pub next: i64,
    /// Ranges of offsets that are missing between two batches. They can occur only in partitions that are listed in
    /// `Model::may_have_gap`.
    pub gaps: Vec<Range<i64>>,
}

/// Compares the batches in `bytes` with those that producers sent. Returns `None` if it has reported a violation.
pub fn check(model: &mut Model, partition: TopicIdPartition, bytes: &[u8], source: &str) -> Option<Seen> {
    let mut seen = Seen { batches: Vec::new(), next: -1, gaps: Vec::new() };
    for batch in Batches::new(bytes) {
        let batch = match batch {
            Ok(batch) => batch,
            Err(error) => {
                let text =
                    format!("{source}: {partition} has bytes that are no batch after {}: {error}", seen.next);
                model.violation(text);
                return None;
            }
        };
        let base = batch.base_offset().0;
        let is_gap = base > seen.next && model.may_have_gap.contains(&partition);
        if seen.next >= 0 && base != seen.next && !is_gap {
            let text = format!("{source}: {partition} continues at {base} instead of {}", seen.next);
            model.violation(text);
            return None;
        }
        if seen.next >= 0 && is_gap {
            seen.gaps.push(seen.next..base);
        }
        let number = check_batch(model, partition, &batch, source)?;
        timestamps::read(model, number, &batch, source);
        seen.batches.push((base, number));
        seen.next = batch.next_offset().0;
    }
    Some(seen)
}

/// Compares a batch that was read with what its producer sent. Returns the batch's identifying number, or `None` if it
/// has reported a violation.
pub fn check_batch(
    model: &mut Model,
    partition: TopicIdPartition,
    batch: &Batch<'_>,
    source: &str,
) -> Option<u32> {
    let base = batch.base_offset().0;
    let known = model.logs.get(&partition).and_then(|log| log.batches.get(&base)).copied();
    let plain = |number: &u32| {
        let sent = &model.sent[*number as usize];
        content::difference(&sent.bytes, batch, sent.settings.recompressed, sent.settings.append_time)
            .is_none()
    };
    if let Some(number) = known.filter(plain) {
        return Some(number);
    }
    let Some(number) = content::number_of(batch).filter(|number| (*number as usize) < model.sent.len())
    else {
        model.violation(format!("{source}: {partition} at {base} has a batch that no client has sent"));
        return None;
    };
    let sent = &model.sent[number as usize];
    let difference = match sent.partition == partition {
        true => {
            content::difference(&sent.bytes, batch, sent.settings.recompressed, sent.settings.append_time)
        }
        false => Some(format!("it was sent to {}", sent.partition)),
    };
    if let Some(difference) = difference {
        model.violation(format!("{source}: {partition} at {base}, batch {number}: {difference}"));
        return None;
    }
    Some(number)
}

/// Records that a batch is at this offset, because a node acknowledged it there or a client read it there.
pub fn place(model: &mut Model, partition: TopicIdPartition, base: i64, number: u32, source: &str) {
    if model.is_cluster && !model.is_lossless {
        // Do not track batch offsets in this run: disks may lose records, and their offsets are then reused.
        return;
    }
    let count = i64::from(model.sent[number as usize].count);
    if base < 0 {
        return model
            .violation(format!("{source}: {partition}: batch {number} has the invalid offset {base}"));
    }
    let log = model.logs.entry(partition).or_default();
    let (end, sent) = (base + count, &model.sent);
    let before = log.batches.range(..end).next_back().map(|(at, other)| (*at, *other));
    if let Some((at, other)) = before
        && (at, other) != (base, number)
        && at + i64::from(sent[other as usize].count) > base
    {
        let text = format!(
            "{source}: {partition} has batch {number} at {base}, which overlaps batch {other} at {at}"
        );
        return model.violation(text);
    }
    log.batches.insert(base, number);
    log.shown_end = log.shown_end.max(end);
    log.visible_end = log.visible_end.max(end);
    if end > log.end_bound {
        let bound = log.end_bound;
        model.violation(format!("{source}: {partition} ends at {end}, but only {bound} records were sent"));
    }
    producers::placed(model, partition, base, number, source);
}

#[cfg(test)]
mod tests {
    use platform::Random;
    use types::{TopicIdPartition, Uuid};

    use super::*;
    use crate::content::{ProducerSequence, batch};
    use crate::model::Sent;

    fn model(id: TopicIdPartition) -> Model {
        let mut model = Model::default();
        for number in 0..2 {
            let bytes = batch(number, 3, ProducerSequence::NOT_IDEMPOTENT, 1, &mut Random::new(1));
            model.sent.push(Sent {
                partition: id,
                settings: Default::default(),
                bytes,
                count: 3,
                producer: Some((0, u64::from(number))),
                offset: None,
                acknowledged_at: None,
                append_time: None,
            });
        }
        model.log(id).end_bound = 100;
        model
    }

    #[test]
    fn batches_neither_overlap_nor_repeat() {
        let id = TopicIdPartition { topic_id: Uuid([1; 16]), partition: 0 };
        for (places, holds) in [
            (vec![(0, 0), (3, 1), (0, 0)], true),
            (vec![(0, 0), (2, 1)], false),
            (vec![(0, 0), (0, 1)], false),
            (vec![(0, 0), (3, 0)], false),
            (vec![(99, 0)], false),
            (vec![(-1, 0)], false),
        ] {
            let mut model = model(id);
            places.iter().for_each(|(base, number)| place(&mut model, id, *base, *number, "test"));
            assert_eq!(model.violations.is_empty(), holds, "{places:?} {:?}", model.violations);
        }
    }

    #[test]
    fn a_changed_byte_is_detected() {
        let id = TopicIdPartition { topic_id: Uuid([1; 16]), partition: 0 };
        let mut model = model(id);
        let bytes = model.sent[0].bytes.to_vec();
        assert!(check(&mut model, id, &bytes, "test").is_some());
        let mut changed = bytes.clone();
        *changed.last_mut().unwrap() ^= 1;
        assert!(check(&mut model, id, &changed, "test").is_none());
    }
}
