//! The partitions that have appeared in the last hour. The metadata does not say when a partition was created, so a broker
//! knows only of those that it has seen appear since it registered.

use std::collections::BTreeMap;

use metadata::image::{Delta, MetadataImage};
use types::Uuid;

/// Consumers look for new partitions every five minutes by default.
const MEMORY_US: u64 = 3_600_000_000;

/// For each topic, the first partition of each creation or expansion, with its time in monotonic microseconds.
#[derive(Default)]
pub(crate) struct NewPartitions {
    by_topic: BTreeMap<Uuid, Vec<(i32, u64)>>,
    next_expiry_us: u64,
}

impl NewPartitions {
    /// Returns whether a topic that existed has more partitions now.
    pub fn update(&mut self, old: &MetadataImage, new: &MetadataImage, changes: &Delta, now_us: u64) -> bool {
        let mut has_expanded = false;
        for id in changes.partitions.keys() {
            let [before, after] =
                [old, new].map(|image| image.topics.by_id(*id).map_or(0, |topic| topic.partitions.len()));
            if after > before {
                self.by_topic.entry(*id).or_default().push((before as i32, now_us));
                has_expanded |= before > 0;
            }
        }
        has_expanded
    }

    pub fn expire(&mut self, now_us: u64) {
        if now_us < self.next_expiry_us {
            return;
        }
        self.next_expiry_us = now_us + MEMORY_US / 60;
        self.by_topic.retain(|_, additions| {
            additions.retain(|(_, at_us)| now_us - at_us < MEMORY_US);
            !additions.is_empty()
        });
    }

    /// In ascending order.
    pub fn since(&self, topic: Uuid, since_us: u64) -> impl Iterator<Item = i32> {
        let additions = self.by_topic.get(&topic).into_iter().flatten();
        additions.filter(move |(_, at_us)| *at_us > since_us).map(|(first, _)| *first)
    }
}
