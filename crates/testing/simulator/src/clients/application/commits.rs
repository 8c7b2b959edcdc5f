//! The offsets of the application. A member commits the current time as the offset, so offsets rise from one owner of a
//! partition to the next. A late commit of an earlier owner would set the offset back, and must be refused.

use protocol::messages::{OffsetCommitRequest, OffsetCommitResponse, OffsetFetchResponse};
use protocol::{ApiKey, ErrorCode};
use types::TopicIdPartition;

use super::instance::{AwaitedReply, Instance, ReliablePeriod};
use super::{GROUP, inputs};
use crate::clients::offsets::{self, NamedPartition};
use crate::commands::ClientContext;
use crate::invariants::commits::{self, OffsetKey};
use crate::invariants::handovers::Partitions;
use crate::model::Model;

/// The first version of OffsetCommit and OffsetFetch that has member epochs.
const VERSION: i16 = 9;

/// A commit from the moment before a member gave up a partition. It is held back until the member has a newer epoch.
pub(super) struct LateCommit {
    pub partition: TopicIdPartition,
    offset: (NamedPartition, i64),
    epoch: i32,
    period: ReliablePeriod,
}

impl LateCommit {
    pub fn prepare(api: &ClientContext<'_>, given_up: &Partitions, epoch: i32) -> Option<LateCommit> {
        let (partition, name) = given_up.iter().find_map(|id| Some((*id, input_name(api.model, id)?)))?;
        Some(LateCommit {
            partition,
            offset: (name, api.now as i64),
            epoch,
            period: ReliablePeriod::current(api)?,
        })
    }
}

/// `None` if the partition does not belong to an input topic.
fn input_name(model: &Model, id: &TopicIdPartition) -> Option<NamedPartition> {
    inputs(model).find(|topic| topic.id == id.topic_id).map(|topic| (topic.name.to_string(), id.partition))
}

impl Instance {
    pub fn used_inputs(&self, api: &ClientContext<'_>) -> Vec<NamedPartition> {
        self.member.used.iter().filter_map(|id| input_name(api.model, id)).collect()
    }

    /// Sometimes commits or fetches offsets. Returns whether it has sent a request.
    pub fn use_offsets(&mut self, api: &mut ClientContext<'_>) -> bool {
        let used = self.used_inputs(api);
        let owes_commit = api.model.faults_ended && !self.has_committed_after_faults;
        if let Some(late) = self.member.late_commit.take_if(|late| late.epoch < self.member.epoch)
            && Some(late.period) == ReliablePeriod::current(api)
        {
            let (request, made) = offsets::commit(api, GROUP, &[late.offset]);
            self.send(api, VERSION, self.with_member(request, late.epoch), AwaitedReply::LateCommit(made));
        } else if used.is_empty() {
            return false;
        } else if owes_commit || api.random.one_in(4) {
            let values: Vec<_> = used.into_iter().map(|partition| (partition, api.now as i64)).collect();
            let (request, made) = offsets::commit(api, GROUP, &values);
            self.send(api, VERSION, self.with_member(request, self.member.epoch), AwaitedReply::Commit(made));
        } else if api.random.one_in(3) {
            let mut request = offsets::fetch(GROUP, VERSION, &used);
            if self.classic.is_none() {
                request.groups[0].member_id = Some(self.member_id.clone());
                request.groups[0].member_epoch = self.member.epoch;
            }
            self.send(api, VERSION, request, AwaitedReply::Offsets);
        } else {
            return false;
        }
        true
    }

    fn with_member(&self, request: OffsetCommitRequest, epoch: i32) -> OffsetCommitRequest {
        let (member_id, group_instance_id) = (self.member_id.clone(), self.instance_id.clone());
        OffsetCommitRequest { generation_id_or_member_epoch: epoch, member_id, group_instance_id, ..request }
    }

    /// The member ignores errors here, because its next heartbeat tells it what to do.
    pub fn on_committed(
        &mut self,
        api: &mut ClientContext<'_>,
        response: &OffsetCommitResponse,
        made: &[(OffsetKey, i64)],
        sent_at: u64,
    ) {
        if offsets::committed(api, response, made, sent_at) == ErrorCode::None {
            self.has_committed_after_faults |= api.model.faults_ended;
            self.confirm_membership(api, sent_at);
        }
    }

    pub fn on_late_commit(
        &self,
        api: &mut ClientContext<'_>,
        response: &OffsetCommitResponse,
        made: &[(OffsetKey, i64)],
        sent_at: u64,
    ) {
        api.coverage.count("transition", "late commit");
        if offsets::committed(api, response, made, sent_at) == ErrorCode::None && self.is_answer_reliable(api)
        {
            api.model
                .violation(format!("a commit with an old epoch was accepted from a former owner: {made:?}"));
        }
    }

    pub fn on_offsets(&self, api: &mut ClientContext<'_>, response: &OffsetFetchResponse, sent_at: u64) {
        let is_current = self.is_answer_reliable(api);
        let found =
            offsets::fetched(response).inspect_err(|code| api.count_error(ApiKey::OffsetFetch, *code));
        for ((topic, partition), offset, _) in found.into_iter().flatten().filter(|(_, _, code)| *code == 0) {
            commits::check(
                api.model,
                &(GROUP.to_owned(), topic, partition),
                offset,
                (sent_at, api.now),
                is_current,
            );
        }
    }
}
