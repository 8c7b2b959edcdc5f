//! Leader elections, which an operator requests with ElectLeaders or the controller starts periodically.

use protocol::messages::elect_leaders_response::{PartitionResult, ReplicaElectionResult};
use protocol::messages::{ElectLeadersRequest, ElectLeadersResponse};
use protocol::records::metadata::MetadataRecord;
use protocol::{ErrorCode, Str};
use types::TopicIdPartition;

use super::partition_change::PartitionChange;
use super::{ApiError, Controller, Election, Link, Outcome};
use crate::image::{NO_LEADER, Partition, Topic};

impl Controller {
    pub fn elect_leaders(&self, request: &ElectLeadersRequest) -> Outcome<ElectLeadersResponse> {
        let mut response = ElectLeadersResponse::default();
        let election = match request.election_type {
            0 => Election::Preferred,
            1 => Election::Unclean,
            _ => {
                response.error_code = ErrorCode::InvalidRequest.code();
                return Outcome::without_records(response);
            }
        };
        let mut records = Vec::new();
        match &request.topic_partitions {
            Some(topics) => {
                for topic_request in topics {
                    let results = topic_request.partitions.iter().map(|index| {
                        let outcome = self.elect_named(&topic_request.topic, *index, election);
                        result(*index, outcome.map(|elected| records.extend(elected)))
                    });
                    let partition_result = results.collect();
                    let topic = topic_request.topic.clone();
                    response.replica_election_results.push(ReplicaElectionResult { topic, partition_result });
                }
            }
            None => {
                for topic in self.image().topics.iter() {
                    let mut partition_result = Vec::new();
                    for (index, partition) in &topic.partitions {
                        match self.elect(topic, *index, partition, election) {
                            Err(error) if error.code == ErrorCode::ElectionNotNeeded => {}
                            outcome => partition_result
                                .push(result(*index, outcome.map(|elected| records.extend(elected)))),
                        }
                    }
                    let topic = topic.name.clone();
                    response.replica_election_results.push(ReplicaElectionResult { topic, partition_result });
                }
            }
        }
        Outcome::splittable(records, response)
    }

    /// Whether a partition for which `response` reports a preferred election is still being handed over.
    pub fn is_electing(&self, response: &ElectLeadersResponse) -> bool {
        response.replica_election_results.iter().any(|results| {
            let Some(topic) = self.image().topics.by_name(&results.topic) else { return false };
            results.partition_result.iter().filter(|result| result.error_code == 0).any(|result| {
                let id = TopicIdPartition { topic_id: topic.id, partition: result.partition_id };
                topic
                    .partitions
                    .get(&id.partition)
                    .is_some_and(|partition| self.successor(id, partition).is_some())
            })
        })
    }

    /// Replaces each success in `response` with an error if the preferred replica does not lead.
    pub fn verify_elections(&self, response: &mut ElectLeadersResponse) {
        for results in &mut response.replica_election_results {
            let topic = self.image().topics.by_name(&results.topic);
            for reported in results.partition_result.iter_mut().filter(|result| result.error_code == 0) {
                let partition = topic.and_then(|topic| topic.partitions.get(&reported.partition_id));
                if !partition.is_some_and(|partition| partition.has_preferred_leader()) {
                    let text = "The followers have not caught up with the leader in time.".to_owned();
                    *reported = result(
                        reported.partition_id,
                        Err(ApiError::new(ErrorCode::PreferredLeaderNotAvailable, text)),
                    );
                }
            }
        }
    }

    fn elect_named(
        &self,
        topic: &Str,
        index: i32,
        election: Election,
    ) -> Result<Vec<MetadataRecord>, ApiError> {
        let unknown = |message: String| ApiError::new(ErrorCode::UnknownTopicOrPartition, message);
        let topics = &self.image().topics;
        let topic = topics.by_name(topic).ok_or_else(|| unknown(format!("No such topic as {topic}")))?;
        let partition = topic
            .partitions
            .get(&index)
            .ok_or_else(|| unknown(format!("No such partition as {}-{index}", topic.name)))?;
        self.elect(topic, index, partition, election)
    }

    pub(super) fn elect(
        &self,
        topic: &Topic,
        index: i32,
        partition: &Partition,
        election: Election,
    ) -> Result<Vec<MetadataRecord>, ApiError> {
        let is_not_needed = match election {
            Election::Preferred => partition.has_preferred_leader(),
            Election::Online | Election::Unclean => partition.leader != NO_LEADER,
        };
        if is_not_needed {
            return Err(ApiError::plain(ErrorCode::ElectionNotNeeded));
        }
        // A broker on probation may be elected on request. A demoted one would lose the partition again at once.
        let demoted = partition.replicas.first().filter(|id| self.health.demotion(**id).is_some());
        if let (Election::Preferred, Some(id)) = (election, demoted) {
            let text = format!("Broker {id} is stalled, slow or out of disk space, or loses packets.");
            return Err(ApiError::new(ErrorCode::PreferredLeaderNotAvailable, text));
        }
        let resting = partition.replicas.first().filter(|id| self.balancing.maintenance.contains(id));
        if let (Election::Preferred, Some(id)) = (election, resting) {
            let text = format!("Broker {id} is in maintenance.");
            return Err(ApiError::new(ErrorCode::PreferredLeaderNotAvailable, text));
        }
        if let (Election::Preferred, Some(id)) = (election, partition.replicas.first())
            && *self.link_to(*id, partition) != Link::Up
        {
            let text = match self.link_to(*id, partition) {
                Link::Down(cause) => format!("Another replica cannot reach broker {id} at {cause}"),
                _ => format!("Another replica has not reached broker {id} yet."),
            };
            return Err(ApiError::new(ErrorCode::PreferredLeaderNotAvailable, text));
        }
        let partition_context = self.partition_context(topic);
        let change = PartitionChange::new(topic.id, index, partition, &partition_context, election);
        change.build().map(|change| self.plan_leader_change(partition, change)).ok_or_else(|| {
            ApiError::plain(match election {
                Election::Preferred => ErrorCode::PreferredLeaderNotAvailable,
                Election::Online | Election::Unclean => ErrorCode::EligibleLeadersNotAvailable,
            })
        })
    }
}

fn result(partition_id: i32, outcome: Result<(), ApiError>) -> PartitionResult {
    let error = outcome.err();
    PartitionResult {
        partition_id,
        error_code: error.as_ref().map_or(0, |error| error.code.code()),
        error_message: error.as_ref().and_then(ApiError::text),
    }
}
