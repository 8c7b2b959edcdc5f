//! Limits how many jobs of one kind the whole node runs at a time. A shard needs a permit for each job, and shard 0
//! grants the permits in the order in which they are requested.

use std::collections::VecDeque;

use actor::event::ShardId;

/// Only shard 0 uses it.
#[derive(Debug, Default)]
pub(crate) struct Permits {
    granted: usize,
    waiting: VecDeque<ShardId>,
}

impl Permits {
    pub fn on_request(&mut self, from: ShardId) {
        self.waiting.push_back(from);
    }

    pub fn on_release(&mut self) {
        debug_assert!(self.granted > 0, "only a granted permit is released");
        self.granted -= 1;
    }

    /// Returns the shard that gets the next permit, if fewer than `max` are in use.
    pub fn grant(&mut self, max: usize) -> Option<ShardId> {
        if self.granted >= max {
            return None;
        }
        let shard = self.waiting.pop_front()?;
        self.granted += 1;
        Some(shard)
    }
}
