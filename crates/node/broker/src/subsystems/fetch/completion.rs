//! When a fetch gets its response.

use actor::fetch_part::{FetchConditions, PartitionFetchResult};
use protocol::messages::FetchRequest;

use crate::runtime::NEVER;

#[derive(Debug)]
pub(super) struct Completion {
    pub min_bytes: u64,
    /// The number of replies that the fetch still expects from other shards, plus one while it is in `collecting`.
    pub missing: usize,
    /// True if the fetch must stop waiting and respond, even with fewer than `min_bytes`.
    pub expired: bool,
}

impl Completion {
    pub fn new(request: &FetchRequest, conditions: &FetchConditions) -> Completion {
        let min_bytes = request.min_bytes.min(conditions.max_bytes).max(0) as u64;
        Completion { min_bytes, missing: 0, expired: request.max_wait_ms <= 0 }
    }

    pub fn on_reply(&mut self) {
        debug_assert!(self.missing > 0, "each reply was counted when its part was sent");
        self.missing = self.missing.saturating_sub(1);
    }

    /// Whether a deadline or a reply will end the wait.
    pub fn can_end(&self, deadline: u64) -> bool {
        deadline != NEVER || self.expired && self.missing > 0
    }

    /// Whether the response can be sent once all shards have replied: the time is up, there are enough bytes, or there is
    /// something that the client must know at once.
    pub fn is_satisfied<'a>(&self, mut outcomes: impl Iterator<Item = &'a PartitionFetchResult>) -> bool {
        let mut bytes = 0;
        self.expired
            || self.min_bytes == 0
            || outcomes.any(|outcome| {
                bytes += outcome.size;
                bytes >= self.min_bytes || outcome.is_urgent()
            })
    }
}
