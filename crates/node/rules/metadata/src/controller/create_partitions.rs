//! CreatePartitions: adds partitions to topics. A topic with a reassignment in progress can get more partitions too.

use std::collections::BTreeSet;

use protocol::messages::create_partitions_request::CreatePartitionsTopic;
use protocol::messages::create_partitions_response::CreatePartitionsTopicResult;
use protocol::messages::{CreatePartitionsRequest, CreatePartitionsResponse};
use protocol::records::metadata::MetadataRecord;
use protocol::{ErrorCode, Str};

use super::{ApiError, Context, Controller, Outcome, RECORDS_MAX};

impl Controller {
    pub fn create_partitions(
        &self,
        request: &CreatePartitionsRequest,
        context: &mut Context<'_>,
    ) -> Outcome<CreatePartitionsResponse> {
        let mut seen = BTreeSet::new();
        let duplicates: BTreeSet<&Str> =
            request.topics.iter().map(|topic| &topic.name).filter(|name| !seen.insert(*name)).collect();
        let mut records = Vec::new();
        let mut results = Vec::new();
        let mut reported = BTreeSet::new();
        for topic in &request.topics {
            let outcome = if duplicates.contains(&topic.name) {
                if !reported.insert(&topic.name) {
                    continue;
                }
                Err(ApiError::new(ErrorCode::InvalidRequest, "Duplicate topic name."))
            } else {
                let records_max = RECORDS_MAX.saturating_sub(records.len());
                self.add_partitions(topic, records_max, context).map(|added| records.extend(added))
            };
            let error = outcome.err();
            results.push(CreatePartitionsTopicResult {
                name: topic.name.clone(),
                error_code: error.as_ref().map_or(0, |error| error.code.code()),
                error_message: error.as_ref().and_then(ApiError::text),
            });
        }
        if request.validate_only {
            records.clear();
        }
        Outcome::atomic(records, CreatePartitionsResponse { throttle_time_ms: 0, results })
    }

    fn add_partitions(
        &self,
        request: &CreatePartitionsTopic,
        records_max: usize,
        context: &mut Context<'_>,
    ) -> Result<Vec<MetadataRecord>, ApiError> {
        let unknown = || ApiError::plain(ErrorCode::UnknownTopicOrPartition);
        let topic = self.image().topics.by_name(&request.name).ok_or_else(unknown)?;
        let current_count = topic.partitions.len();
        if usize::try_from(request.count) == Ok(current_count) {
            let message = format!("Topic already has {current_count} partition(s).");
            return Err(ApiError::new(ErrorCode::InvalidPartitions, message));
        }
        let added = match usize::try_from(request.count) {
            Ok(count) if count > current_count => count - current_count,
            _ => {
                return Err(ApiError::new(
                    ErrorCode::InvalidPartitions,
                    format!(
                        "The topic {} currently has {current_count} partition(s); {} would not be an increase.",
                        topic.name, request.count
                    ),
                ));
            }
        };
        if added > records_max {
            let message = "Excessively large number of partitions per request.";
            return Err(ApiError::new(ErrorCode::PolicyViolation, message));
        }
        self.check_tiered_partition_count(&topic.name)?;
        self.check_partition_policy(&topic.name, current_count + added)?;
        let replication_factor = topic.partitions.values().next().map_or(1, |first| first.replicas.len());
        let placed = match &request.assignments {
            Some(assignments) => {
                let lists: Vec<&Vec<i32>> = assignments.iter().map(|one| &one.broker_ids).collect();
                self.check_added_assignments(&lists, current_count, added, replication_factor)?
            }
            None => self.place_partitions(added, replication_factor as i16, context)?,
        };
        context.mutations.admit(added)?;
        let partitions = placed.iter().enumerate();
        let record = |(i, replicas): (usize, &Vec<i32>)| {
            self.new_partition(topic.id, (current_count + i) as i32, replicas)
        };
        Ok(partitions.map(record).collect())
    }

    fn check_added_assignments(
        &self,
        lists: &[&Vec<i32>],
        current_count: usize,
        added: usize,
        replication_factor: usize,
    ) -> Result<Vec<Vec<i32>>, ApiError> {
        let refuse = |message: String| ApiError::new(ErrorCode::InvalidReplicaAssignment, message);
        if lists.len() != added {
            let given = lists.len();
            return Err(refuse(format!(
                "Attempted to add {added} additional partition(s), but only {given} assignment(s) were specified."
            )));
        }
        for (position, replicas) in lists.iter().enumerate() {
            self.validate_assignment(replicas, &[], Some(replication_factor))?;
            if self.active_of(replicas).is_empty() {
                let message = format!(
                    "All brokers specified in the manual partition assignment for partition {} are fenced or in \
                     controlled shutdown.",
                    current_count + position
                );
                return Err(refuse(message));
            }
        }
        Ok(lists.iter().map(|list| (*list).clone()).collect())
    }
}
