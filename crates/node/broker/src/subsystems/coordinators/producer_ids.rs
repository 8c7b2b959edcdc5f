//! The block of producer ids that the controller has given to this shard, for idempotent and transactional producers.

use actor::message::{Message, ProducerIdBlock};
use coordinator::runtime::ProducerIds as _;
use metadata::image::MetadataImage;
use mirror_rules::PRODUCER_IDS_MIN;
use types::ProducerId;

use crate::runtime::Turn;

/// This shard's current block of producer ids, and the calls that are waiting for the next block.
#[derive(Default)]
pub(crate) struct ProducerIds {
    next: i64,
    /// The cluster has had a mirror, and gives out no more ids below `PRODUCER_IDS_MIN`.
    has_left_low_ids: bool,
    /// The number of unused producer ids in this shard's current block.
    left: i64,
    /// True if a new block of producer ids must be requested from the controller at the end of the turn.
    is_block_needed: bool,
    is_block_requested: bool,
}

impl ProducerIds {
    /// Makes the shard request a new block if it has run out of ids. Blocks are requested in advance because a
    /// coordinator cannot wait when it needs an id.
    pub(super) fn prefetch(&mut self) {
        self.is_block_needed = self.left == 0;
    }

    /// Gives up a block from before the cluster's first mirror, because the source may have used the same ids.
    pub fn on_image(&mut self, image: &MetadataImage) {
        self.has_left_low_ids = image.next_producer_id >= PRODUCER_IDS_MIN;
        if self.left > 0 && self.is_retired(ProducerId(self.next)) {
            self.left = 0;
            self.prefetch();
        }
    }

    pub fn request_block_if_needed(&mut self, turn: &mut Turn) {
        if std::mem::take(&mut self.is_block_needed) && self.left == 0 && !self.is_block_requested {
            self.is_block_requested = true;
            turn.send_quorum(Message::AllocateProducerIds);
        }
    }

    /// Takes the controller's response, which is `None` if it has refused.
    pub fn on_block(&mut self, block: Option<ProducerIdBlock>) {
        debug_assert!(
            self.is_block_requested && self.left == 0,
            "a block is requested when the last one is used up"
        );
        self.is_block_requested = false;
        if let Some(block) = block {
            self.next = block.first.0;
            self.left = i64::from(block.count.max(0));
        }
    }
}

impl coordinator::runtime::ProducerIds for ProducerIds {
    fn take(&mut self) -> Option<ProducerId> {
        let id = (self.left > 0).then_some(ProducerId(self.next));
        if id.is_some() {
            self.next += 1;
            self.left -= 1;
        }
        self.prefetch();
        id
    }

    fn is_retired(&self, id: ProducerId) -> bool {
        self.has_left_low_ids && id.0 < PRODUCER_IDS_MIN
    }
}
