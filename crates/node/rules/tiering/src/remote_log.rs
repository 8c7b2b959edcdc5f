//! The remote segments of one partition, as the records of `__remote_log_metadata` describe them.

use std::collections::VecDeque;

use types::{Offset, Uuid};

use crate::segment::{Change, RemoteSegment, SegmentState};

/// The segments in the order of their start offsets. They can overlap, because replicas roll at different offsets, and
/// some may be from a leader whose records were lost. `Chain` selects those that belong to a log.
#[derive(Clone, Debug, Default)]
pub struct RemoteLog {
    segments: VecDeque<RemoteSegment>,
    deleted_end: Offset,
}

impl RemoteLog {
    /// Replays a record. A change that the segment's state does not allow is dropped, as Kafka does. That is how the
    /// deletion of an unfinished upload wins against a former leader that finishes it later.
    pub fn apply(&mut self, change: Change) {
        match change {
            Change::Add(segment) if segment.state == SegmentState::CopyStarted => self.add(segment),
            Change::Update { id, state, custom_metadata } => self.update(id, state, custom_metadata),
            Change::Add(_) | Change::PartitionDeletion { .. } => {}
        }
    }

    fn add(&mut self, segment: RemoteSegment) {
        let after = self.segments.partition_point(|other| other.start_offset <= segment.start_offset);
        let earlier = self.segments.range(..after).rev();
        let mut attempts = earlier.take_while(|other| other.start_offset == segment.start_offset);
        if !attempts.any(|other| other.id == segment.id) {
            // Doubling would leave up to half of a long list unused.
            if self.segments.len() == self.segments.capacity() {
                self.segments.reserve_exact(self.segments.len() / 4 + 1);
            }
            self.segments.insert(after, segment);
        }
    }

    fn update(&mut self, id: Uuid, state: SegmentState, custom_metadata: Option<Box<[u8]>>) {
        use SegmentState::*;
        let Some(index) = self.index_of(id) else { return };
        let segment = &mut self.segments[index];
        match (segment.state, state) {
            (CopyStarted, CopyFinished) => segment.custom_metadata = custom_metadata,
            (CopyStarted, DeleteStarted) => {}
            (CopyFinished, DeleteStarted) => {
                self.deleted_end = self.deleted_end.max(segment.end_offset.plus(1));
            }
            (DeleteStarted, DeleteFinished) => {
                self.segments.remove(index);
                return;
            }
            _ => return,
        }
        segment.state = state;
    }

    /// Searches from both ends, because uploads concern the newest segments and deletions the oldest.
    fn index_of(&self, id: Uuid) -> Option<usize> {
        let count = self.segments.len();
        let mut indexes = (0..count.div_ceil(2)).flat_map(|index| [count - 1 - index, index]);
        indexes.find(|index| self.segments[*index].id == id)
    }

    pub fn segments(&self) -> &VecDeque<RemoteSegment> {
        &self.segments
    }

    pub fn get(&self, id: Uuid) -> Option<&RemoteSegment> {
        self.segments.get(self.index_of(id)?)
    }

    pub fn finished(&self) -> impl DoubleEndedIterator<Item = &RemoteSegment> {
        self.segments.iter().filter(|segment| segment.state == SegmentState::CopyFinished)
    }

    /// The offset after the last record whose deletion was committed.
    pub fn deleted_end(&self) -> Offset {
        self.deleted_end
    }
}
