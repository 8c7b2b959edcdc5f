//! What the model knows of tiered storage: the configs of the tiered topics, and where their logs begin.

use std::collections::{BTreeMap, BTreeSet};

use metadata::image::{ConfigResource, MetadataImage};
use protocol::Str;
use storage::LeaderEpochs;
use types::{LeaderEpoch, Offset, TopicIdPartition, Uuid};

use super::offsets::LeaderLog;
use crate::invariants::remote_retention::Retention;
use crate::invariants::remote_segments::RemoteSegments;
use crate::invariants::retention::CommittedEnds;
use crate::world::MachineIndex;

/// A topic that has or once had `remote.storage.enable=true`.
#[derive(Clone, Debug, Default)]
pub struct TieredTopic {
    pub name: Str,
    pub partitions: i32,
    pub exists: bool,
    pub is_enabled: bool,
    /// False with `remote.log.copy.disable`.
    pub copies: bool,
    pub was_disabled: bool,
    pub retention: Retention,
    pub local_retention: Retention,
}

#[derive(Default)]
pub struct Tiered {
    pub is_used: bool,
    /// The id of `__remote_log_metadata`.
    pub metadata_topic: Option<Uuid>,
    pub topics: BTreeMap<Uuid, TieredTopic>,
    pub segments: RemoteSegments,
    /// When the upload of each segment was committed.
    pub finished_at: BTreeMap<Uuid, u64>,
    /// The offset below which the records of each partition may be gone.
    pub expired_ends: BTreeMap<TopicIdPartition, i64>,
    /// The highest log end offset of each partition while tiering was off. Turning it off gives up the remote records.
    pub untiered_ends: BTreeMap<TopicIdPartition, i64>,
    /// The log start offsets of the last few seconds.
    pub recent_starts: CommittedEnds,
    /// The log start offset of each replica.
    pub log_starts: BTreeMap<(TopicIdPartition, MachineIndex), i64>,
    /// The leader epochs of each replica at its last check. A log forgets those of the records that it deletes.
    pub epochs: BTreeMap<(TopicIdPartition, MachineIndex), LeaderEpochs>,
    /// The base offset of each replica's first local segment.
    pub local_starts: BTreeMap<(TopicIdPartition, MachineIndex), i64>,
    /// The replicas that were open when their topic was deleted, and whose nodes have run ever since.
    pub deletion_witnesses: BTreeSet<(TopicIdPartition, MachineIndex)>,
    /// The uploads that began after the deletion of their partition was recorded, each with its node.
    pub late_uploads: BTreeMap<Uuid, MachineIndex>,
    /// The batches that `HistoryReader` has got in its last pass, for the partitions that it has finished.
    pub last_reads: BTreeMap<TopicIdPartition, Vec<(Offset, LeaderEpoch)>>,
    /// The logs of the node that `TieredOffsetClient` is asking, when it sent its request.
    pub logs_at_lookup: BTreeMap<TopicIdPartition, LeaderLog>,
    pub has_unclean_elections: bool,
    /// The partition of `UncleanElections`.
    pub unclean_partition: Option<TopicIdPartition>,
    /// The nodes that this client keeps down, with the time of their next start.
    pub kept_down_until: BTreeMap<MachineIndex, u64>,
    /// The latest time that any node has seen.
    pub latest_wall_ms: i64,
    /// Since when the end of the run waits for tiered storage.
    pub awaited_since: Option<u64>,
}

impl Tiered {
    pub fn update_topics(&mut self, image: &MetadataImage) {
        self.metadata_topic = image.topics.id(tiering::METADATA_TOPIC);
        for (id, topic) in &mut self.topics {
            if topic.exists && image.topics.by_id(*id).is_none() {
                topic.exists = false;
                let replicas = self.local_starts.keys().filter(|(partition, _)| partition.topic_id == *id);
                self.deletion_witnesses.extend(replicas);
            }
        }
        for topic in image.topics.iter() {
            let properties = image.properties(&ConfigResource::topic(&topic.name));
            let is_set = |name: &str| properties.get(name).is_some_and(|value| value == "true");
            let limit = |name: &str| properties.get(name)?.parse().ok().filter(|limit| *limit >= 0);
            let is_enabled = is_set("remote.storage.enable");
            let before = self.topics.get(&topic.id);
            if !is_enabled && before.is_none() {
                continue;
            }
            let tiered = TieredTopic {
                name: topic.name.clone(),
                partitions: topic.partitions.len() as i32,
                exists: true,
                is_enabled,
                copies: is_enabled && !is_set("remote.log.copy.disable"),
                was_disabled: !is_enabled || before.is_some_and(|before| before.was_disabled),
                retention: Retention { ms: limit("retention.ms"), bytes: limit("retention.bytes") },
                local_retention: Retention {
                    ms: limit("local.retention.ms"),
                    bytes: limit("local.retention.bytes"),
                },
            };
            self.topics.insert(topic.id, tiered);
        }
    }

    pub fn partitions(&self) -> impl Iterator<Item = TopicIdPartition> {
        self.topics.iter().filter(|(_, topic)| topic.exists).flat_map(|(&topic_id, topic)| {
            (0..topic.partitions).map(move |partition| TopicIdPartition { topic_id, partition })
        })
    }

    pub fn expired_end(&self, id: &TopicIdPartition) -> i64 {
        self.expired_ends.get(id).copied().unwrap_or(0)
    }

    /// Whether the records below `end` existed at a time when tiering was off.
    pub fn was_untiered(&self, id: &TopicIdPartition, end: i64) -> bool {
        self.untiered_ends.get(id).is_some_and(|untiered_end| end <= *untiered_end)
    }

    /// Allows the deletion of the records below `offset`.
    pub fn expire(&mut self, id: TopicIdPartition, offset: i64) {
        self.expired_ends.insert(id, offset.max(self.expired_end(&id)));
    }

    /// Whether some replica has the offset only in the bucket.
    pub fn may_be_remote(&self, id: TopicIdPartition, offset: i64) -> bool {
        let mut replicas = self.local_starts.range((id, 0)..=(id, MachineIndex::MAX));
        replicas.any(|(_, local_start)| offset < *local_start)
    }
}
