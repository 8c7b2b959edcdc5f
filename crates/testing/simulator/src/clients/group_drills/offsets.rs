//! The offsets of a drill. Every commit has a new value, and `Drill::offsets` takes only the accepted ones. So a refused
//! commit that becomes visible is noticed.

use protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use protocol::messages::offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use protocol::messages::{OffsetCommitRequest, OffsetDeleteRequest};
use protocol::{ErrorCode, Response, Str};
use types::TopicIdPartition;

use super::drill::{Answer, Drill, Input, Outcome, require};
use super::members::{Member, Protocol};
use crate::clients::application::indexes;
use crate::clients::offsets::{self, NamedPartition};
use crate::invariants::commits::{NONE, START};
use crate::invariants::handovers::Partitions;

/// The end of a drill's group id. With `TWIN_SUFFIX` in its place, the id has the same hash in Java. That twin group is
/// therefore stored in the same partition of `__consumer_offsets`.
pub const GROUP_SUFFIX: &str = "Aa";
const TWIN_SUFFIX: &str = "BB";
/// No log starts after it, so it is still needed when its retention time is over.
const TWIN_OFFSET: i64 = 1 << 40;
/// The first version of OffsetCommit and OffsetFetch that has member epochs.
const MEMBER_EPOCH_SINCE: i16 = 9;

impl Drill {
    fn commit_request(&self, partitions: &Partitions, offset: i64) -> OffsetCommitRequest {
        let partition = |partition_index| OffsetCommitRequestPartition {
            partition_index,
            committed_offset: offset,
            ..Default::default()
        };
        let topics = self.inputs.iter().map(|input| OffsetCommitRequestTopic {
            name: input.name.clone(),
            partitions: indexes(partitions, input.id).into_iter().map(partition).collect(),
            ..Default::default()
        });
        OffsetCommitRequest {
            group_id: self.group.clone(),
            generation_id_or_member_epoch: -1,
            retention_time_ms: -1,
            topics: topics.filter(|topic| !topic.partitions.is_empty()).collect(),
            ..Default::default()
        }
    }

    async fn send_commit(
        &mut self,
        version: i16,
        partitions: &Partitions,
        complete: impl FnOnce(&mut OffsetCommitRequest),
    ) -> Answer {
        // No two commits of a drill are sent at the same time.
        let offset = self.now() as i64;
        let mut request = self.commit_request(partitions, offset);
        complete(&mut request);
        let answer = self.ask(version, request).await;
        if answer.code == ErrorCode::None {
            self.offsets.extend(partitions.iter().map(|partition| (*partition, offset)));
        }
        answer
    }

    pub async fn commit(&mut self, member: &Member, partitions: &Partitions) -> Answer {
        let oldest = match (member.protocol, &member.instance_id) {
            (Protocol::Classic, None) => 2,
            (Protocol::Classic, Some(_)) => 7,
            _ => MEMBER_EPOCH_SINCE,
        };
        let version = self.version(oldest, MEMBER_EPOCH_SINCE);
        self.commit_in_version(version, member, partitions).await
    }

    pub async fn commit_in_version(
        &mut self,
        version: i16,
        member: &Member,
        partitions: &Partitions,
    ) -> Answer {
        let complete = |request: &mut OffsetCommitRequest| {
            request.generation_id_or_member_epoch = member.epoch;
            request.member_id = member.id.clone();
            request.group_instance_id = member.instance_id.clone();
        };
        self.send_commit(version, partitions, complete).await
    }

    pub async fn commit_as_admin(&mut self, partitions: &Partitions) -> Answer {
        let version = self.version(2, MEMBER_EPOCH_SINCE);
        self.send_commit(version, partitions, |_| {}).await
    }

    /// Commits without a member, in one of the versions that have a retention time of their own.
    pub async fn commit_with_retention(&mut self, partitions: &Partitions, retention_ms: u64) -> Answer {
        let version = self.version(2, 4);
        self.send_commit(version, partitions, |request| request.retention_time_ms = retention_ms as i64).await
    }

    pub async fn delete_offsets(&mut self, input: &Input) -> Answer {
        let partitions = (0..input.partition_count)
            .map(|partition_index| OffsetDeleteRequestPartition { partition_index });
        let topics =
            vec![OffsetDeleteRequestTopic { name: input.name.clone(), partitions: partitions.collect() }];
        let answer = self.ask(0, OffsetDeleteRequest { group_id: self.group.clone(), topics }).await;
        if answer.code == ErrorCode::None {
            self.forget_offsets(input);
        }
        answer
    }

    pub fn forget_offsets(&mut self, input: &Input) {
        self.offsets.retain(|partition, _| partition.topic_id != input.id);
    }

    fn named_partitions(&self) -> Vec<NamedPartition> {
        let of_input = |input: &Input| {
            let name = input.name.to_string();
            (0..input.partition_count).map(move |index| (name.clone(), index))
        };
        self.inputs.iter().flat_map(of_input).collect()
    }

    pub async fn fetch_offsets(&self, member: &Member) -> Answer {
        let mut request = offsets::fetch(&self.group, MEMBER_EPOCH_SINCE, &self.named_partitions());
        request.groups[0].member_id = Some(member.id.clone());
        request.groups[0].member_epoch = member.epoch;
        self.ask(MEMBER_EPOCH_SINCE, request).await
    }

    /// The offset that a member gets in a topic with one partition.
    pub async fn offset_in(&self, member: &Member, topic: &Input) -> Outcome<i64> {
        let mut request = offsets::fetch(&self.group, MEMBER_EPOCH_SINCE, &[(topic.name.to_string(), 0)]);
        request.groups[0].member_id = Some(member.id.clone());
        request.groups[0].member_epoch = member.epoch;
        let answer = self.ask(MEMBER_EPOCH_SINCE, request).await;
        answer.accepted("of a member")?;
        let Response::OffsetFetch(response) = answer.response else {
            unreachable!("it answers an OffsetFetch")
        };
        let found = offsets::fetched(&response).unwrap_or_default();
        found
            .first()
            .map(|(_, offset, _)| *offset)
            .ok_or_else(|| "OffsetFetch returned no partition".to_owned())
    }

    fn twin_group(&self) -> Str {
        self.group.replace(GROUP_SUFFIX, TWIN_SUFFIX).into()
    }

    /// Waits until everything that the coordinator has written for the group is replicated, and so visible.
    async fn await_replication(&self) -> Outcome {
        let request = self.commit_request(&self.inputs[0].partitions(), TWIN_OFFSET);
        let request = OffsetCommitRequest { group_id: self.twin_group(), ..request };
        self.ask(MEMBER_EPOCH_SINCE, request).await.accepted("for a group without members")
    }

    async fn committed_offsets(&mut self, group: &str) -> Outcome<Vec<(NamedPartition, i64, i16)>> {
        let version = self.version(2, MEMBER_EPOCH_SINCE);
        let answer = self.ask(version, offsets::fetch(group, version, &self.named_partitions())).await;
        answer.accepted("of an administrator")?;
        let Response::OffsetFetch(response) = answer.response else {
            unreachable!("it answers an OffsetFetch")
        };
        let found = offsets::fetched(&response).unwrap_or_default();
        require(found.len() == self.all_partitions().len(), || {
            format!("OffsetFetch returned only {found:?}")
        })?;
        Ok(found)
    }

    /// Checks that the group has exactly the offsets in `Drill::offsets`. `moment` goes into the text of a violation.
    pub async fn check_offsets(&mut self, moment: &str) -> Outcome {
        self.await_replication().await?;
        for ((topic, partition), offset, _) in self.committed_offsets(&self.group.clone()).await? {
            let input = self.inputs.iter().find(|input| input.name == topic);
            let id = input.map(|input| TopicIdPartition { topic_id: input.id, partition });
            let expected = id.and_then(|id| self.offsets.get(&id)).copied().unwrap_or(NONE);
            let is_start = self.setup.has_safe_defaults && (offset, expected) == (START, NONE);
            require(offset == expected || is_start, || {
                format!("{moment}, {topic}-{partition} has the offset {offset} instead of {expected}")
            })?;
        }
        Ok(())
    }

    /// Checks that the offsets which an earlier `check_offsets` has committed for the twin group are still there.
    pub async fn check_default_retention(&mut self) -> Outcome {
        let found = self.committed_offsets(&self.twin_group()).await?;
        require(found.iter().any(|(_, offset, _)| *offset == TWIN_OFFSET), || {
            "offsets have expired, although they are within their retention time or still needed".to_owned()
        })
    }
}
