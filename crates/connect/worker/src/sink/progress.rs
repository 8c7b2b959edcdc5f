//! Decides which offsets of a sink may be committed. No commit goes beyond a record that the sink has not accepted, and
//! none covers a partition that the task no longer has.

use std::collections::BTreeMap;

use client::TopicPartition;
use connect_api::SinkOffsets;

/// The state of the partitions that the task has.
#[derive(Default)]
pub struct Progress(BTreeMap<TopicPartition, Partition>);

#[derive(Default)]
struct Partition {
    /// Where reading starts again if the sink loses its buffer: the last commit, or else the first record.
    rewind: Option<i64>,
    committed: Option<i64>,
    /// The first record that was read and that the sink has not accepted.
    held: Option<i64>,
}

impl Progress {
    pub fn assign(&mut self, partitions: &[TopicPartition]) {
        self.0.extend(partitions.iter().map(|partition| (partition.clone(), Partition::default())));
    }

    pub fn remove(&mut self, partitions: &[TopicPartition]) {
        self.0.retain(|partition, _| !partitions.contains(partition));
    }

    pub fn has(&self, partition: &TopicPartition) -> bool {
        self.0.contains_key(partition)
    }

    /// Where reading would start again. None until the task has read, committed or chosen an offset.
    pub fn start(&self, partition: &TopicPartition) -> Option<i64> {
        self.0.get(partition)?.rewind
    }

    pub fn partitions(&self) -> Vec<TopicPartition> {
        self.0.keys().cloned().collect()
    }

    /// The record at this offset is read or has failed. No commit passes it until `release`.
    pub fn hold(&mut self, partition: &TopicPartition, offset: i64) {
        if let Some(state) = self.0.get_mut(partition) {
            state.rewind.get_or_insert(offset);
            state.held = Some(state.held.map_or(offset, |held| held.min(offset)));
        }
    }

    /// The sink has accepted everything that was read.
    pub fn release(&mut self) {
        self.0.values_mut().for_each(|state| state.held = None);
    }

    pub fn seek(&mut self, partition: &TopicPartition, offset: i64) {
        if let Some(state) = self.0.get_mut(partition) {
            (state.rewind, state.held) = (Some(offset), None);
        }
    }

    /// The log no longer has the consumer's position. A rewind to a later offset of the old log would skip new records.
    pub fn on_reset(&mut self, partition: &TopicPartition, offset: i64) {
        if let Some(state) = self.0.get_mut(partition) {
            state.rewind = state.rewind.map(|rewind| rewind.min(offset));
            state.committed = None;
        }
    }

    /// The offsets after everything that the sink has accepted. `read` are the consumer's positions.
    pub fn current(&self, read: &SinkOffsets) -> SinkOffsets {
        let known = self
            .0
            .iter()
            .filter_map(|(partition, state)| Some((partition, *read.get(partition)?, state.held)));
        known
            .map(|(partition, read, held)| (partition.clone(), held.map_or(read, |held| held.min(read))))
            .collect()
    }

    /// The offsets to commit of those that the sink wants. An offset beyond the consumer's position is a bug of the sink.
    pub fn to_commit(&self, wanted: &SinkOffsets, read: &SinkOffsets) -> SinkOffsets {
        let mut offsets = self.current(wanted);
        offsets.retain(|partition, offset| {
            let is_read = read.get(partition).is_some_and(|read| (0..=*read).contains(&wanted[partition]));
            is_read && self.0[partition].committed != Some(*offset)
        });
        offsets
    }

    pub fn on_commit(&mut self, offsets: &SinkOffsets) {
        for (partition, offset) in offsets {
            if let Some(state) = self.0.get_mut(partition) {
                (state.rewind, state.committed) = (Some(*offset), Some(*offset));
            }
        }
    }

    /// Where each partition must be read again after the sink has failed to store its records.
    pub fn rewind(&mut self) -> SinkOffsets {
        self.release();
        self.0.iter().filter_map(|(partition, state)| Some((partition.clone(), state.rewind?))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use testkit::fuzzing::{each_seed, pick};

    /// The model counts for each partition what is read, accepted and durable. Reading resumes at the group's offset.
    #[test]
    fn no_commit_passes_a_record_that_is_not_durable() {
        let all = [0, 1, 2].map(|partition| TopicPartition { topic: "t".into(), partition });
        each_seed(300, |random| {
            let zeros = || SinkOffsets::from(all.clone().map(|partition| (partition, 0)));
            let (mut progress, mut group, mut durable) = (Progress::default(), zeros(), zeros());
            let (mut read, mut accepted) = (SinkOffsets::new(), SinkOffsets::new());
            for _ in 0..200 {
                let one = pick(&all, random).clone();
                match (random.below(8), read.get(&one).copied()) {
                    (_, None) => {
                        progress.assign(std::slice::from_ref(&one));
                        read.insert(one.clone(), group[&one]);
                        accepted.insert(one.clone(), group[&one]);
                    }
                    (0, _) => {
                        progress.remove(std::slice::from_ref(&one));
                        read.remove(&one);
                        accepted.remove(&one);
                    }
                    (1..=3, Some(next)) => {
                        progress.hold(&one, next);
                        read.insert(one, next + 1 + random.below(5) as i64);
                    }
                    (4, _) => {
                        progress.release();
                        accepted = read.clone();
                    }
                    (5, _) => {
                        read.extend(progress.rewind());
                        accepted = read.clone();
                        assert!(read.iter().all(|(partition, next)| *next <= durable[partition]));
                    }
                    _ => {
                        let mut wanted = progress.current(&read);
                        assert_eq!(wanted, accepted);
                        wanted.iter().for_each(|(at, offset)| {
                            drop(durable.entry(at.clone()).and_modify(|end| *end = (*end).max(*offset)))
                        });
                        let is_honest = random.one_in(2);
                        if !is_honest {
                            wanted.insert(pick(&all, random).clone(), random.below(60) as i64 - 5);
                        }
                        let offsets = progress.to_commit(&wanted, &read);
                        assert!(
                            offsets
                                .iter()
                                .all(|(partition, offset)| (0..=accepted[partition]).contains(offset))
                        );
                        if !random.one_in(4) {
                            progress.on_commit(&offsets);
                            group.extend(offsets);
                            assert!(
                                !is_honest
                                    || accepted.iter().all(|(partition, offset)| group[partition] == *offset)
                            );
                        }
                    }
                }
            }
        });
    }
}
