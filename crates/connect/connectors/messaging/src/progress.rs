//! How far a sink has got with a batch. After a retriable error the worker gives the whole batch again, and the sink
//! leaves out what the server has confirmed.

use connect_api::{SinkOffsets, SinkRecord};

#[derive(Default)]
pub struct Progress(SinkOffsets);

impl Progress {
    /// The record and all earlier ones of its partition are confirmed or reported.
    pub fn pass(&mut self, record: &SinkRecord) {
        self.0.insert(record.origin.partition.clone(), record.origin.offset);
    }

    pub fn has_passed(&self, record: &SinkRecord) -> bool {
        self.0.get(&record.origin.partition).is_some_and(|last| record.origin.offset <= *last)
    }

    /// The batch is done. The next one may have lower offsets, for example if its topic was made again.
    pub fn clear(&mut self) {
        self.0.clear();
    }
}
