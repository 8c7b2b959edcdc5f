//! The mirror of `backup restore-topic` has nothing to copy, because the command sends the records. It has a problem
//! only if they stop coming: an interrupted restore leaves a topic that lacks records and refuses producers.

use std::cell::Cell;
use std::time::Duration;

use tokio::time::Instant;

use super::{Coordinator, Subject};
use crate::MirroredTopic;
use crate::requests::{Bound, offsets_at_leaders};

const STALL_TIMEOUT: Duration = Duration::from_secs(60);

impl Coordinator {
    pub(super) async fn watch_restore_forever(&self) {
        let own = &self.mirror.destination.admin.cluster;
        let highest_sum = Cell::new(-1);
        let advanced_at = Cell::new(Instant::now());
        let watch = async || {
            let topics = self.topics_in(|_| true);
            let partitions = topics.iter().flat_map(MirroredTopic::partitions);
            let ends = offsets_at_leaders(own, partitions, Bound::HighWatermark, Duration::ZERO).await;
            let sum = ends.into_values().flatten().fold(0, i64::saturating_add);
            if sum > highest_sum.get() {
                highest_sum.set(sum);
                advanced_at.set(Instant::now());
            }
            let has_stalled = advanced_at.get().elapsed() >= STALL_TIMEOUT;
            if topics.is_empty() {
                // The same restore may begin again, with a new topic.
                highest_sum.set(0);
            }
            Ok(Vec::from_iter(has_stalled.then(|| problem(&self.mirror.name, topics.first()))))
        };
        self.refresh(Subject::Topics, watch).await;
    }
}

fn problem(mirror: &str, topic: Option<&MirroredTopic>) -> String {
    match topic {
        Some(topic) => format!(
            "the restore of {} makes no progress. If `barnabas backup restore-topic` has ended, repeat it, or delete \
             the topic and this mirror",
            topic.name
        ),
        None => format!("this restore has no topic any more. Run: barnabas mirror delete {mirror}"),
    }
}
