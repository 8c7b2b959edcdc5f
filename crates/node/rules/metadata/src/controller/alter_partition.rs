//! AlterPartition: the leader of a partition proposes new in-sync replicas.

use std::collections::BTreeSet;

use protocol::ErrorCode;
use protocol::messages::alter_partition_request::{BrokerState, PartitionData};
use protocol::messages::alter_partition_response as response;
use protocol::messages::{AlterPartitionRequest, AlterPartitionResponse};
use protocol::records::metadata::MetadataRecord;
use types::{TopicIdPartition, Uuid};

use super::demotion::KeptOut;
use super::partition_change::{PartitionChange, partition_epoch_bump};
use super::{Controller, Outcome};
use crate::image::{Broker, LeaderRecoveryState, Partition};

/// The in-sync replicas that a leader proposes, in the same form for all versions of the request.
struct Proposal {
    leader: i32,
    isr: Vec<i32>,
    /// The broker epoch of each replica; -1 if the leader does not know it.
    epochs: Vec<i64>,
    recovery: LeaderRecoveryState,
}

impl Controller {
    pub fn alter_partition(
        &mut self,
        request: &AlterPartitionRequest,
        version: i16,
    ) -> Outcome<AlterPartitionResponse> {
        let mut reply = AlterPartitionResponse::default();
        if let Err(code) = self.check_broker_epoch(request.broker_id, request.broker_epoch) {
            reply.error_code = code.code();
            return Outcome::without_records(reply);
        }
        let mut records = Vec::new();
        let mut seen = BTreeSet::new();
        let mut kept_out = std::mem::take(&mut self.kept_out);
        for topic_request in &request.topics {
            let mut partitions = Vec::with_capacity(topic_request.partitions.len());
            for data in &topic_request.partitions {
                let is_duplicate = !seen.insert((topic_request.topic_id, data.partition_index));
                let outcome = if is_duplicate {
                    Err(ErrorCode::InvalidUpdateVersion)
                } else {
                    self.alter_one(
                        request.broker_id,
                        topic_request.topic_id,
                        data,
                        version,
                        (&mut records, &mut kept_out),
                    )
                };
                partitions.push(response_of(data.partition_index, outcome));
            }
            reply.topics.push(response::TopicData { topic_id: topic_request.topic_id, partitions });
        }
        self.kept_out = kept_out;
        Outcome::splittable(records, reply)
    }

    fn alter_one(
        &self,
        sender: i32,
        topic_id: Uuid,
        data: &PartitionData,
        version: i16,
        (records, kept_out): (&mut Vec<MetadataRecord>, &mut KeptOut),
    ) -> Result<Partition, ErrorCode> {
        let unknown = ErrorCode::UnknownTopicId;
        let topic = self.image().topics.by_id(topic_id).filter(|_| !topic_id.is_zero()).ok_or(unknown)?;
        let index = data.partition_index;
        let partition = topic.partitions.get(&index).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        let proposal = proposal(sender, data, version).ok_or(ErrorCode::InvalidRequest)?;
        check_epochs(partition, data, sender)?;
        let id = TopicIdPartition { topic_id, partition: index };
        if let [successor] = proposal.isr[..]
            && self.successor(id, partition) == Some(successor)
        {
            // Either error makes the sender wait for the metadata.
            let is_elected = self.on_resignation(id, successor, records);
            return Err(if is_elected {
                ErrorCode::NewLeaderElected
            } else {
                ErrorCode::InvalidUpdateVersion
            });
        }
        let checked = self.check_proposal(partition, &proposal);
        let is_inactive =
            |id: &i32| !partition.in_sync_replicas.contains(id) && !self.image().cluster.is_active(*id);
        if checked == Err(ErrorCode::IneligibleReplica) && proposal.isr.iter().any(is_inactive) {
            // The leader now stops waiting for the replica. A delayed copy of its request could still add the replica
            // once that is unfenced.
            records.push(partition_epoch_bump(topic_id, index));
        }
        checked?;
        if proposal.isr.iter().any(|id| self.is_kept_out(*id, topic, partition, proposal.isr.len() - 1)) {
            kept_out.insert((topic_id, index), partition.partition_epoch);
            return Err(ErrorCode::IneligibleReplica);
        }
        let is_expansion = proposal.isr.iter().any(|id| !partition.in_sync_replicas.contains(id));
        if is_expansion && kept_out.remove(&(topic_id, index)) == Some(partition.partition_epoch) {
            // This may be a delayed copy of a refused request, whose leader no longer waits for the replica. With a new
            // partition epoch, the leader proposes again. Raising it with each refusal would write a record for every
            // fetch of the sick broker.
            records.push(partition_epoch_bump(topic_id, index));
            return Err(ErrorCode::IneligibleReplica);
        }
        let partition_context = self.partition_context(topic);
        let election = self.automatic_election(&topic.name);
        let mut change = PartitionChange::new(topic.id, index, partition, &partition_context, election);
        change.isr = proposal.isr;
        change.recovery = proposal.recovery;
        accept(partition, change.build(), sender, records)
    }

    fn check_proposal(&self, partition: &Partition, proposal: &Proposal) -> Result<(), ErrorCode> {
        let members: BTreeSet<i32> = proposal.isr.iter().copied().collect();
        let legal = members.len() == proposal.isr.len()
            && members.iter().all(|id| partition.replicas.contains(id))
            && members.contains(&proposal.leader);
        if !legal {
            return Err(ErrorCode::InvalidRequest);
        }
        let recovering = LeaderRecoveryState::Recovering;
        let is_recovered = partition.leader_recovery_state == LeaderRecoveryState::Recovered;
        if proposal.recovery == recovering && (is_recovered || proposal.isr.len() > 1) {
            return Err(ErrorCode::InvalidRequest);
        }
        let eligible = |(id, epoch): (&i32, &i64)| {
            let broker = self.image().cluster.broker(*id);
            let is_unknown = *epoch == -1;
            // The directory may have failed after the replica's last fetch.
            let has_log = |broker: &Broker| {
                partition.in_sync_replicas.contains(id) || broker.has_online_replica(partition)
            };
            broker.is_some_and(|broker| {
                broker.is_active() && (is_unknown || *epoch == broker.epoch) && has_log(broker)
            })
        };
        let all = proposal.isr.iter().zip(&proposal.epochs).all(eligible);
        if all { Ok(()) } else { Err(ErrorCode::IneligibleReplica) }
    }
}

fn check_epochs(partition: &Partition, data: &PartitionData, sender: i32) -> Result<(), ErrorCode> {
    if data.leader_epoch > partition.leader_epoch || data.partition_epoch > partition.partition_epoch {
        // The sender has newer metadata than this controller, which means that this controller can no longer be the
        // active one.
        return Err(ErrorCode::NotController);
    }
    if data.leader_epoch < partition.leader_epoch {
        return Err(ErrorCode::FencedLeaderEpoch);
    }
    if sender != partition.leader {
        return Err(ErrorCode::InvalidRequest);
    }
    if data.partition_epoch < partition.partition_epoch {
        return Err(ErrorCode::InvalidUpdateVersion);
    }
    Ok(())
}

fn accept(
    partition: &Partition,
    record: Option<MetadataRecord>,
    sender: i32,
    records: &mut Vec<MetadataRecord>,
) -> Result<Partition, ErrorCode> {
    let Some(MetadataRecord::PartitionChange(change)) = record else { return Ok(partition.clone()) };
    let next = partition.merge(&change).map_err(|_| ErrorCode::UnknownServerError)?;
    records.push(MetadataRecord::PartitionChange(change));
    // The ISR change may have completed a reassignment that removes the sender. In that case, tell the sender that it
    // is no longer the leader.
    if next.leader == sender { Ok(next) } else { Err(ErrorCode::NewLeaderElected) }
}

fn proposal(sender: i32, data: &PartitionData, version: i16) -> Option<Proposal> {
    let recovery = LeaderRecoveryState::from_wire(data.leader_recovery_state)?;
    let (isr, epochs) = if version >= 3 {
        let members = data.new_isr_with_epochs.iter();
        members.map(|one: &BrokerState| (one.broker_id, one.broker_epoch)).unzip()
    } else {
        (data.new_isr.clone(), vec![-1; data.new_isr.len()])
    };
    Some(Proposal { leader: sender, isr, epochs, recovery })
}

fn response_of(partition_index: i32, outcome: Result<Partition, ErrorCode>) -> response::PartitionData {
    match outcome {
        Ok(partition) => response::PartitionData {
            partition_index,
            error_code: 0,
            leader_id: partition.leader,
            leader_epoch: partition.leader_epoch,
            isr: partition.in_sync_replicas,
            leader_recovery_state: partition.leader_recovery_state as i8,
            partition_epoch: partition.partition_epoch,
        },
        Err(code) => response::PartitionData {
            partition_index,
            error_code: code.code(),
            ..response::PartitionData::default()
        },
    }
}
