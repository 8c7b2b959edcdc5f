//! Decides which offsets of a source may be stored. An offset is safe when its record and all earlier records of the same
//! source partition are settled. A batch that waits holds back only the source partitions that have records in it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// A batch of records for one Kafka partition.
pub type BatchId = u64;

/// `P` is a source partition, and `O` an offset in it.
pub struct Submitted<P, O> {
    /// The newest entry. Most records only replace its offset.
    newest: Option<(P, Entry<O>)>,
    waiting: BTreeMap<P, VecDeque<Entry<O>>>,
    unsettled: BTreeSet<BatchId>,
    safe: BTreeMap<P, O>,
    next_id: BatchId,
}

/// Successive records of a source partition that are in one batch, with the offset of the last one.
struct Entry<O> {
    batch: Option<BatchId>,
    offset: O,
}

impl<P, O> Default for Submitted<P, O> {
    fn default() -> Submitted<P, O> {
        Submitted {
            newest: None,
            waiting: BTreeMap::new(),
            unsettled: BTreeSet::new(),
            safe: BTreeMap::new(),
            next_id: 0,
        }
    }
}

impl<P: Ord + Clone, O> Submitted<P, O> {
    pub fn new_batch(&mut self) -> BatchId {
        self.next_id += 1;
        self.unsettled.insert(self.next_id);
        self.next_id
    }

    /// Adds the next record of a source partition. `batch` is None if the record is not sent.
    #[inline]
    pub fn push(&mut self, partition: P, offset: O, batch: Option<BatchId>) {
        match &mut self.newest {
            Some((last, entry)) if (batch.is_none() || batch == entry.batch) && *last == partition => {
                entry.offset = offset
            }
            _ => {
                self.queue_newest();
                self.newest = Some((partition, Entry { batch, offset }));
            }
        }
    }

    fn queue_newest(&mut self) {
        if let Some((partition, entry)) = self.newest.take() {
            self.waiting.entry(partition).or_default().push_back(entry);
        }
    }

    /// Every record of the batch is written, or may be skipped.
    pub fn settle(&mut self, batch: BatchId) {
        self.unsettled.remove(&batch);
    }

    /// Forgets the entries that have become safe, except the last offset of each source partition.
    pub fn advance(&mut self) {
        self.queue_newest();
        self.waiting.retain(|partition, entries| {
            let is_settled =
                |entry: &&Entry<O>| entry.batch.is_none_or(|batch| !self.unsettled.contains(&batch));
            let count = entries.iter().take_while(is_settled).count();
            if let Some(last) = entries.drain(..count).next_back() {
                self.safe.insert(partition.clone(), last.offset);
            }
            !entries.is_empty()
        });
    }

    /// The safe offsets that are not stored yet. The caller clears the map when it has stored them.
    pub fn safe(&mut self) -> &mut BTreeMap<P, O> {
        self.advance();
        &mut self.safe
    }

    /// Takes the last offset of each source partition, for a transaction that holds all of their records.
    pub fn take_all(&mut self) -> BTreeMap<P, O> {
        self.unsettled.clear();
        std::mem::take(self.safe())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use testkit::fuzzing::{each_seed, pick};

    /// The model keeps every record. The offset of a record is its index.
    #[test]
    fn exactly_the_settled_prefix_of_each_partition_is_stored() {
        each_seed(300, |random| {
            let mut submitted = Submitted::default();
            let (mut records, mut open) = (Vec::new(), vec![submitted.new_batch()]);
            let mut stored = BTreeMap::new();
            for _ in 0..200 {
                match random.below(10) {
                    0 => open.push(submitted.new_batch()),
                    1 if open.len() > 1 => {
                        submitted.settle(open.swap_remove(random.below(open.len() as u64) as usize))
                    }
                    2 => submitted.advance(),
                    3 => {
                        stored.append(submitted.safe());
                        for partition in 0..3 {
                            let own = records.iter().enumerate().filter(|(_, (of, _))| *of == partition);
                            let settled =
                                own.take_while(|(_, (_, batch))| open.iter().all(|id| Some(*id) != *batch));
                            let limit = settled.last().map(|(index, _)| index);
                            assert_eq!(stored.get(&partition).copied(), limit, "partition {partition}");
                        }
                    }
                    _ => {
                        let (partition, batch) =
                            (random.below(3), (!random.one_in(4)).then(|| *pick(&open, random)));
                        submitted.push(partition, records.len(), batch);
                        records.push((partition, batch));
                    }
                }
            }
            stored.append(&mut submitted.take_all());
            let last: BTreeMap<u64, usize> =
                records.iter().enumerate().map(|(index, record)| (record.0, index)).collect();
            assert_eq!(stored, last);
        });
    }
}
