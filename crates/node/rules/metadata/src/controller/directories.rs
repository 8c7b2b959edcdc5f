//! AssignReplicasToDirs: a broker reports the log directories of its replicas.
//!
//! A replica that leaves a failed or removed directory for another one starts with an empty log there. It is no longer
//! trusted to have the committed records, even if its broker has shut down cleanly.

use std::collections::BTreeSet;

use protocol::ErrorCode;
use protocol::messages::assign_replicas_to_dirs_response as response;
use protocol::messages::{AssignReplicasToDirsRequest, AssignReplicasToDirsResponse};
use protocol::records::metadata::MetadataRecord;
use types::Uuid;

use super::partition_change::PartitionChange;
use super::{Controller, Election, Outcome};
use crate::image::{Broker, NO_LEADER, Partition, Topic};

impl Controller {
    pub fn assign_replicas_to_dirs(
        &self,
        request: &AssignReplicasToDirsRequest,
    ) -> Outcome<AssignReplicasToDirsResponse> {
        let mut reply = AssignReplicasToDirsResponse::default();
        if !self.metadata_version().supports_directories() {
            reply.error_code = ErrorCode::UnsupportedVersion.code();
            return Outcome::without_records(reply);
        }
        let broker = self.image().cluster.broker(request.broker_id);
        let Some(broker) = broker.filter(|broker| broker.epoch == request.broker_epoch) else {
            reply.error_code = ErrorCode::StaleBrokerEpoch.code();
            return Outcome::without_records(reply);
        };
        let mut records = Vec::new();
        let mut seen = BTreeSet::new();
        for directory in &request.directories {
            let mut topics = Vec::with_capacity(directory.topics.len());
            for topic_request in &directory.topics {
                let mut partitions = Vec::with_capacity(topic_request.partitions.len());
                for one in &topic_request.partitions {
                    let index = one.partition_index;
                    let outcome = self.replica_of(broker, topic_request.topic_id, index).and_then(
                        |(topic, partition)| {
                            if !seen.insert((topic.id, index)) {
                                return Err(ErrorCode::InvalidRequest);
                            }
                            let is_postponed =
                                self.is_assignment_postponed(topic, partition, broker, directory.id);
                            let assigned = (!is_postponed).then_some(directory.id);
                            records.extend(self.directory_change(topic, index, partition, broker, assigned));
                            if is_postponed {
                                // The broker tries again.
                                return Err(ErrorCode::LeaderNotAvailable);
                            }
                            Ok(())
                        },
                    );
                    let error_code = outcome.err().map_or(0, ErrorCode::code);
                    partitions.push(response::PartitionData { partition_index: index, error_code });
                }
                topics.push(response::TopicData { topic_id: topic_request.topic_id, partitions });
            }
            reply.directories.push(response::DirectoryData { id: directory.id, topics });
        }
        Outcome::splittable(records, reply)
    }

    fn replica_of(
        &self,
        broker: &Broker,
        topic_id: Uuid,
        index: i32,
    ) -> Result<(&Topic, &Partition), ErrorCode> {
        let topic = self.image().topics.by_id(topic_id).ok_or(ErrorCode::UnknownTopicId)?;
        let partition = topic.partitions.get(&index).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        if !partition.replicas.contains(&broker.id) {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        Ok((topic, partition))
    }

    /// Whether the replica stays in its lost directory, and thus offline, until the partition has a leader. If a broker
    /// sends no log reports, only that directory keeps it from being elected as the last known leader.
    fn is_assignment_postponed(
        &self,
        topic: &Topic,
        partition: &Partition,
        broker: &Broker,
        directory: Uuid,
    ) -> bool {
        let trusted =
            [&partition.in_sync_replicas, &partition.eligible_leader_replicas, &partition.last_known_elr];
        partition.leader == NO_LEADER
            && partition.replicas.len() > 1
            && !broker.sends_log_reports()
            && is_replacement(partition, broker, directory)
            && trusted.iter().any(|list| list.contains(&broker.id))
            && self.automatic_election(&topic.name) != Election::Unclean
    }

    /// `directory` is `None` if a replacement of the directory is postponed.
    fn directory_change(
        &self,
        topic: &Topic,
        index: i32,
        partition: &Partition,
        broker: &Broker,
        directory: Option<Uuid>,
    ) -> Option<MetadataRecord> {
        let mut partition_context = self.partition_context(topic);
        // A replica in an unknown or failed directory can neither be in sync nor be elected.
        let is_offline = directory.is_some_and(|directory| !broker.has_online_directory(directory));
        partition_context.leaving = is_offline.then_some(broker.id);
        let election = self.automatic_election(&topic.name);
        let mut change = PartitionChange::new(topic.id, index, partition, &partition_context, election);
        change.directories.extend(directory.map(|directory| (broker.id, directory)));
        if is_offline {
            change.isr.retain(|id| *id != broker.id);
        } else if directory.is_none_or(|directory| is_replacement(partition, broker, directory)) {
            change.unclean_shutdown = vec![broker.id];
            // If there is a leader, it has put the replica into the ISR with its new log.
            if partition.leader == NO_LEADER {
                change.isr.retain(|id| *id != broker.id);
            }
        }
        change.build()
    }
}

/// Whether the replica goes from a directory that is offline to `directory`, which is online.
fn is_replacement(partition: &Partition, broker: &Broker, directory: Uuid) -> bool {
    broker.has_online_directory(directory) && !broker.has_online_replica(partition)
}
