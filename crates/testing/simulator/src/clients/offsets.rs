//! Builds requests for committed offsets and parses their responses, for all API versions.

use protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use protocol::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
};
use protocol::messages::{
    OffsetCommitRequest, OffsetCommitResponse, OffsetFetchRequest, OffsetFetchResponse,
};
use protocol::{ApiKey, ErrorCode, Str};

use super::coordinator;
use crate::commands::ClientContext;
use crate::invariants::commits::OffsetKey;

/// A topic name and a partition index.
pub type NamedPartition = (String, i32);

/// Builds an OffsetCommit request without group membership; a group member fills in those fields itself. Records in the
/// model that the offsets were sent. Returns the request, and each offset with its `OffsetKey`.
pub fn commit(
    api: &mut ClientContext<'_>,
    group: &str,
    values: &[(NamedPartition, i64)],
) -> (OffsetCommitRequest, Vec<(OffsetKey, i64)>) {
    let (mut topics, mut made) = (Vec::<OffsetCommitRequestTopic>::new(), Vec::new());
    for ((topic, partition), value) in values {
        let place = (group.to_owned(), topic.clone(), *partition);
        api.model.commits.sent(&place, *value, api.machine, api.now);
        made.push((place, *value));
        let data = OffsetCommitRequestPartition {
            partition_index: *partition,
            committed_offset: *value,
            committed_leader_epoch: -1,
            committed_metadata: Some("m".into()),
        };
        match topics.iter_mut().find(|other| *other.name == **topic) {
            Some(topic) => topic.partitions.push(data),
            None => topics.push(OffsetCommitRequestTopic {
                name: Str::from(topic.clone()),
                partitions: vec![data],
                ..Default::default()
            }),
        }
    }
    let request = OffsetCommitRequest {
        group_id: Str::from(group.to_owned()),
        generation_id_or_member_epoch: -1,
        retention_time_ms: -1,
        topics,
        ..Default::default()
    };
    (request, made)
}

/// Tells the model what has become of the offsets that a member sent. Returns the last error of the answer, if any.
pub fn committed(
    api: &mut ClientContext<'_>,
    response: &OffsetCommitResponse,
    made: &[(OffsetKey, i64)],
    sent_at: u64,
) -> ErrorCode {
    let mut last_error = ErrorCode::None;
    for topic in &response.topics {
        for answer in &topic.partitions {
            api.count_error(ApiKey::OffsetCommit, answer.error_code);
            let sent = made
                .iter()
                .find(|((_, name, index), _)| **name == *topic.name && *index == answer.partition_index);
            let Some((place, value)) = sent else {
                api.model.violation("the answer to OffsetCommit has a partition that was not in the request");
                continue;
            };
            let code = ErrorCode::from(answer.error_code);
            match code {
                ErrorCode::None => {
                    if coordinator::is_lasting(api, &place.0) {
                        api.model.commits.acknowledged(place, *value, sent_at, api.now);
                    }
                    api.model.commits.fix_unanswered(place, &api.model.fault_periods, api.now);
                    continue;
                }
                ErrorCode::IllegalGeneration
                | ErrorCode::StaleMemberEpoch
                | ErrorCode::UnknownMemberId
                | ErrorCode::FencedInstanceId
                | ErrorCode::RebalanceInProgress => api.model.commits.refused(place, *value, sent_at),
                _ => api.model.commits.failed(place, *value, sent_at, api.now),
            }
            last_error = code;
        }
    }
    last_error
}

/// Builds an OffsetFetch for these partitions.
pub fn fetch(group: &str, version: i16, of: &[NamedPartition]) -> OffsetFetchRequest {
    let group_id = Str::from(group.to_owned());
    let mut topics: std::collections::BTreeMap<String, Vec<i32>> = Default::default();
    for (topic, partition) in of {
        topics.entry(topic.clone()).or_default().push(*partition);
    }
    if version >= 8 {
        let topic = |(name, partition_indexes)| OffsetFetchRequestTopics {
            name: Str::from(name),
            partition_indexes,
            ..Default::default()
        };
        let topics = Some(topics.into_iter().map(topic).collect());
        let group = OffsetFetchRequestGroup { group_id, topics, ..Default::default() };
        return OffsetFetchRequest { groups: vec![group], ..Default::default() };
    }
    let topic =
        |(name, partition_indexes)| OffsetFetchRequestTopic { name: Str::from(name), partition_indexes };
    let topics = Some(topics.into_iter().map(topic).collect());
    OffsetFetchRequest { group_id, topics, ..Default::default() }
}

/// Extracts each partition's offset and error code from an OffsetFetch response. Returns `Err` with the error code if
/// the whole request or group failed.
pub fn fetched(response: &OffsetFetchResponse) -> Result<Vec<(NamedPartition, i64, i16)>, i16> {
    if response.error_code != 0 {
        return Err(response.error_code);
    }
    let mut found = Vec::new();
    for group in &response.groups {
        if group.error_code != 0 {
            return Err(group.error_code);
        }
        for topic in &group.topics {
            found.extend(topic.partitions.iter().map(|one| {
                ((topic.name.to_string(), one.partition_index), one.committed_offset, one.error_code)
            }));
        }
    }
    for topic in &response.topics {
        found.extend(topic.partitions.iter().map(|one| {
            ((topic.name.to_string(), one.partition_index), one.committed_offset, one.error_code)
        }));
    }
    Ok(found)
}
