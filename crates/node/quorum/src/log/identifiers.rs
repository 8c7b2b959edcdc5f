//! Tells two histories of a cluster apart by the ids in their records.

use std::collections::BTreeSet;
use std::io;

use protocol::records::metadata::MetadataRecord;
use types::{NodeId, Uuid};

use super::metadata_log::MetadataLog;

/// The ids by which a history is recognized. Two histories share none of them, except for node ids.
#[derive(Debug, Default)]
pub(crate) struct Identifiers {
    /// The topics that exist.
    pub topics: BTreeSet<Uuid>,
    deleted_topics: BTreeSet<Uuid>,
    incarnations: BTreeSet<Uuid>,
    brokers: BTreeSet<i32>,
    controllers: BTreeSet<i32>,
}

impl Identifiers {
    /// Reads the newest snapshot and the log after it.
    pub fn of_log(log: &mut MetadataLog) -> io::Result<Identifiers> {
        let mut found = Identifiers::default();
        log.for_each_record(|record| found.add(record))?;
        Ok(found)
    }

    pub fn has_broker(&self, id: NodeId) -> bool {
        self.brokers.contains(&id.0)
    }

    /// Whether one of the topics exists, or has existed.
    pub fn knows_any(&self, topics: &BTreeSet<Uuid>) -> bool {
        !topics.is_disjoint(&self.topics) || !topics.is_disjoint(&self.deleted_topics)
    }

    pub fn add(&mut self, record: &MetadataRecord) {
        match record {
            MetadataRecord::Topic(topic) => drop(self.topics.insert(topic.topic_id)),
            MetadataRecord::RemoveTopic(topic) => {
                self.topics.remove(&topic.topic_id);
                self.deleted_topics.insert(topic.topic_id);
            }
            MetadataRecord::RegisterBroker(broker) => {
                self.brokers.insert(broker.broker_id);
                self.incarnations.insert(broker.incarnation_id);
            }
            MetadataRecord::RegisterController(controller) => {
                self.controllers.insert(controller.controller_id);
                self.incarnations.insert(controller.incarnation_id);
            }
            _ => {}
        }
    }

    /// Whether `snapshot` can be a later state of this history, as the node `own` has it. A node registers only with a
    /// leader of its own history, so its id counts as evidence too.
    pub fn may_lead_to(&self, snapshot: &Identifiers, own: NodeId) -> bool {
        let was_registered = self.brokers.contains(&own.0) || self.controllers.contains(&own.0);
        let has_nothing_to_lose = self.topics.is_empty() || !was_registered;
        has_nothing_to_lose
            || snapshot.brokers.contains(&own.0)
            || snapshot.controllers.contains(&own.0)
            || !self.topics.is_disjoint(&snapshot.topics)
            || !self.incarnations.is_disjoint(&snapshot.incarnations)
    }
}
