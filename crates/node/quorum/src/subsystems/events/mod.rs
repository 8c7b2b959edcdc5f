//! Derives the cluster's events from the metadata records that this node applies and from raft's changes of leader. Every
//! node therefore reports the same events, also under a controller of Apache Kafka. The controller that has decided a
//! fencing adds its evidence. Records from before this process started are history, and yield no events.

mod brokers;
mod partitions;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use actor::cluster_event::{ClusterEvent, EventKind};
use actor::turn::Turn;
use metadata::image::{Broker, MetadataImage, Partition};
use protocol::records::metadata::MetadataRecord;
use types::{LeaderEpoch, NodeId, Uuid};

use partitions::PartitionChanges;

#[derive(Debug, Default)]
pub(crate) struct ClusterEvents {
    own_id: i32,
    /// Whether this node has applied all records from before its start.
    is_caught_up: bool,
    /// The latest leader of the quorum that this node has known.
    controller: Option<(NodeId, LeaderEpoch)>,
    /// The latest leader that is known to have this node's history.
    confirmed_controller: Option<(NodeId, LeaderEpoch)>,
    unconfirmed_election: Option<Election>,
    /// Since when this node has known no leader.
    leaderless_since_us: Option<u64>,
    /// Why this node, as the active controller, fences a broker. An entry waits for the commit of its record, which
    /// can come after the next election. It explains only a record of its own epoch.
    causes: BTreeMap<i32, (LeaderEpoch, String)>,
    partition_changes: PartitionChanges,
    unreported: Vec<ClusterEvent>,
    /// Only those that this node has decided as the controller, because dashboards add up all nodes.
    unclean_elections: u64,
}

#[derive(Debug)]
struct Election {
    leader: NodeId,
    epoch: LeaderEpoch,
    /// For how long this node knew no leader before.
    duration_ms: Option<u64>,
}

/// The part of the image that a record is about to change.
pub(crate) enum Subject {
    Broker(Arc<Broker>),
    Partition { topic: Uuid, index: i32, state: Arc<Partition> },
}

impl ClusterEvents {
    pub fn new(own_id: NodeId) -> ClusterEvents {
        ClusterEvents { own_id: own_id.0, ..ClusterEvents::default() }
    }

    pub fn is_caught_up(&self) -> bool {
        self.is_caught_up
    }

    pub fn on_caught_up(&mut self) {
        self.is_caught_up = true;
    }

    pub fn unclean_elections(&self) -> u64 {
        self.unclean_elections
    }

    /// Notes why this controller fences a broker, such as `it accepts no connections`. The event is reported when the fencing is committed.
    pub fn explain_fencing(&mut self, broker: i32, evidence: String) {
        if let Some((_, epoch)) = self.controller {
            self.causes.insert(broker, (epoch, evidence));
        }
    }

    /// What `record` will change in `image`, if that can be an event. Pass it to `on_applied` after the record.
    pub fn subject_of(&self, record: &MetadataRecord, image: &MetadataImage) -> Option<Subject> {
        let broker = match record {
            MetadataRecord::PartitionChange(change) if self.is_caught_up => {
                let state = Arc::clone(image.topics.partition(change.topic_id, change.partition_id)?);
                return Some(Subject::Partition {
                    topic: change.topic_id,
                    index: change.partition_id,
                    state,
                });
            }
            MetadataRecord::RegisterBroker(record) => record.broker_id,
            MetadataRecord::BrokerRegistrationChange(record) => record.broker_id,
            MetadataRecord::FenceBroker(record) => record.id,
            MetadataRecord::UnfenceBroker(record) => record.id,
            _ => return None,
        };
        // A node can be the active controller before its own start is complete. Its decisions are no history.
        if !self.is_caught_up && !self.causes.contains_key(&broker) {
            return None;
        }
        image.cluster.brokers.get(&broker).cloned().map(Subject::Broker)
    }

    /// `epoch` is that of the controller that has written the record.
    pub fn on_applied(&mut self, before: Subject, epoch: LeaderEpoch, image: &MetadataImage) {
        match before {
            Subject::Broker(before) => {
                if let Some(after) = image.cluster.broker(before.id) {
                    self.on_broker_changed(&before, after, epoch);
                }
            }
            Subject::Partition { topic, index, state } => {
                if let Some(topic) = image.topics.by_id(topic)
                    && let Some(after) = topic.partitions.get(&index)
                {
                    self.partition_changes.add((&topic.name, index), &state, after);
                    let is_own = self.controller == Some((NodeId(self.own_id), epoch));
                    self.unclean_elections += u64::from(is_own && partitions::is_unclean(&state, after));
                }
            }
        }
    }

    /// The first leader that a starting node finds is no event.
    pub fn on_leader_changed(&mut self, leader: Option<NodeId>, epoch: LeaderEpoch, now_us: u64) {
        let Some(leader) = leader else {
            self.leaderless_since_us.get_or_insert(now_us);
            return;
        };
        let since_us = self.leaderless_since_us.take();
        let previous = self.controller.replace((leader, epoch));
        if !self.is_caught_up {
            self.confirmed_controller = self.controller;
        } else if previous != self.controller {
            let duration_ms = since_us.map(|since_us| now_us.saturating_sub(since_us) / 1000);
            self.unconfirmed_election = Some(Election { leader, epoch, duration_ms });
        }
    }

    /// Reports the election of the current leader, which has this node's history. A formatted controller can lead another
    /// history for a moment, and replaces no controller of this cluster by that.
    pub fn on_leader_confirmed(&mut self) {
        let Some(Election { leader, epoch, duration_ms }) = self.unconfirmed_election.take() else { return };
        let mut text = match self.confirmed_controller.replace((leader, epoch)) {
            Some((previous, _)) if previous != leader => {
                format!("node {leader} replaces node {previous} as the active controller, in epoch {epoch}")
            }
            Some((_, previous_epoch)) if previous_epoch != epoch => {
                format!("node {leader} is elected again as the active controller, in epoch {epoch}")
            }
            _ => return,
        };
        if let Some(ms) = duration_ms {
            text.push_str(&format!(". Node {} saw the election take {ms} ms", self.own_id));
        }
        self.add(EventKind::ControllerChanged, text);
    }

    fn add(&mut self, kind: EventKind, text: String) {
        self.unreported.push(ClusterEvent::new(kind, text, Vec::new()));
    }

    /// Reports the events so far. Changes of partitions are held back for a summary, unless `is_last_call` is set.
    pub fn report(&mut self, is_last_call: bool, turn: &mut Turn<'_>) {
        if self.partition_changes.is_due(turn.now.monotonic_us) || is_last_call {
            self.unreported.extend(std::mem::take(&mut self.partition_changes).into_events());
        }
        for event in self.unreported.drain(..) {
            turn.report(event.kind, event.text);
        }
    }
}
