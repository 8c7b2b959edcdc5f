//! What a node tells its service after each change of the metadata.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{Properties, Uuid};
use metadata::image::{ConfigResource, MetadataImage};
use mirror_rules::state::State;
use serde::{Deserialize, Serialize};

use crate::MirroredTopic;

#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    pub(crate) node: i32,
    /// The active broker with the lowest id is. Two may think so for a moment, since all their steps can be repeated.
    pub(crate) is_coordinator: bool,
    pub(crate) broker_count: usize,
    /// It has the sources' credentials.
    state: Properties,
    topics: BTreeMap<String, PlannedTopic>,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct PlannedTopic {
    id: [u8; 16],
    partition_count: i32,
    delete_retention_ms: Option<u64>,
    /// The partitions that this node leads, with their leader epochs.
    led: Vec<(i32, i32)>,
}

impl Plan {
    pub fn new(image: &MetadataImage, node: i32) -> Plan {
        let state = image.mirrors();
        let mut topics = BTreeMap::new();
        for topic in state.topics().filter_map(|(id, _)| image.topics.by_id(id)) {
            let led = topic.partitions.iter().filter(|(_, partition)| partition.leader == node);
            let configs = image.properties(&ConfigResource::topic(&topic.name));
            let planned = PlannedTopic {
                delete_retention_ms: configs
                    .get("delete.retention.ms")
                    .and_then(|text| text.trim().parse().ok()),
                id: topic.id.0,
                partition_count: topic.partitions.len() as i32,
                led: led.map(|(index, partition)| (*index, partition.leader_epoch)).collect(),
            };
            topics.insert(topic.name.to_string(), planned);
        }
        let brokers = &image.cluster.brokers;
        let is_coordinator = image.mirror_coordinator() == Some(node);
        let state = image.properties(&ConfigResource::mirrors()).clone();
        Plan { node, is_coordinator, broker_count: brokers.len(), state, topics }
    }

    pub(crate) fn state(&self) -> State<'_> {
        State::new(&self.state)
    }

    pub(crate) fn topic_count(&self) -> usize {
        self.topics.len()
    }

    pub(crate) fn topics_of(&self, mirror: &str) -> Vec<MirroredTopic> {
        let topic = |(name, planned): (&String, &PlannedTopic)| {
            let id = Uuid(planned.id);
            let entry = self.state().topic(id).filter(|entry| entry.mirror == mirror)?;
            Some(MirroredTopic {
                name: name.as_str().into(),
                id,
                entry,
                partition_count: planned.partition_count,
            })
        };
        self.topics.iter().filter_map(topic).collect()
    }

    pub(crate) fn led(&self, topic: &str) -> &[(i32, i32)] {
        self.topics.get(topic).map_or(&[], |planned| &planned.led)
    }

    /// How long the source keeps tombstones and markers. Zero if that config is not copied.
    pub(crate) fn delete_retention(&self, topic: &str) -> Duration {
        Duration::from_millis(
            self.topics.get(topic).and_then(|planned| planned.delete_retention_ms).unwrap_or(0),
        )
    }
}
