//! What the heartbeats of consumer groups and streams groups have in common: member epochs, fencing, and fields that
//! are sent only when they have changed.

use protocol::{ApiKey, ErrorCode};

use super::instance::{AwaitedReply, Instance};
use super::{GROUP, Kind};
use crate::clients::member::LIMITS;
use crate::commands::ClientContext;
use crate::invariants::coordinator_timeouts;
use crate::invariants::handovers::Partitions;
use crate::invariants::sessions::SignOfLife;

const LEAVE_EPOCH: i32 = -1;
/// A static member leaves with this epoch if it will return.
const STATIC_LEAVE_EPOCH: i32 = -2;
/// A streams group repeats a lost assignment only in a later heartbeat, within this time.
const REPEAT_US: u64 = 1_000_000;

/// What a heartbeat contains.
#[derive(Clone, Copy)]
pub(super) struct Heartbeat {
    pub epoch: i32,
    pub has_all_fields: bool,
    pub has_partitions: bool,
}

pub(super) struct Answer {
    pub api_key: ApiKey,
    pub error_code: i16,
    pub epoch: i32,
    /// `None` if the assignment has not changed.
    pub assigned: Option<Partitions>,
}

impl Instance {
    pub fn send_heartbeat(&mut self, api: &mut ClientContext<'_>) {
        let current = (self.member.used.clone(), self.member.standbys.clone());
        let reported = self.member.reported.replace(current);
        if reported.is_none() {
            self.member.resent_at = api.now;
        }
        // A stray request or a loss of records can change the assignment without an answer that says so.
        let may_be_outdated = self.has_stray_request || api.model.handovers.losses > 0;
        let has_all_fields = reported.is_none() || may_be_outdated && api.random.one_in(3);
        let has_partitions = has_all_fields || reported != self.member.reported;
        let heartbeat = Heartbeat { epoch: self.member.epoch, has_all_fields, has_partitions };
        self.send_in_protocol(api, heartbeat, AwaitedReply::Membership);
    }

    pub fn send_last_heartbeat(&mut self, api: &mut ClientContext<'_>) {
        let will_return = self.instance_id.is_some() && !api.random.one_in(4);
        let epoch = if will_return { STATIC_LEAVE_EPOCH } else { LEAVE_EPOCH };
        let heartbeat = Heartbeat { epoch, has_all_fields: false, has_partitions: false };
        self.send_in_protocol(api, heartbeat, AwaitedReply::Leave);
    }

    fn send_in_protocol(&mut self, api: &mut ClientContext<'_>, heartbeat: Heartbeat, awaited: AwaitedReply) {
        if self.kind == Kind::Streams {
            let request = self.streams_heartbeat(api, heartbeat);
            return self.send(api, 0, request, awaited);
        }
        let request = self.consumer_heartbeat(api, heartbeat);
        let version =
            api.version(ApiKey::ConsumerGroupHeartbeat, request.subscribed_topic_regex.is_some().into(), 1);
        self.send(api, version, request, awaited);
    }

    pub fn on_heartbeat(&mut self, api: &mut ClientContext<'_>, answer: Answer, sent_at: u64) {
        let (api_key, code) = (answer.api_key, ErrorCode::from(answer.error_code));
        api.count_error(api_key, answer.error_code);
        coordinator_timeouts::check(api, api_key, sent_at);
        self.member.sign = SignOfLife::next(self.member.sign, api, GROUP, (api_key, code, sent_at), LIMITS);
        match code {
            ErrorCode::None => {
                self.confirm_membership(api, sent_at);
                self.member.epoch = answer.epoch;
                if let Some(assigned) = answer.assigned {
                    self.check_owners_in_epoch(api, &assigned);
                    self.on_assignment(api, assigned);
                }
                // Heartbeats do not protect a member that keeps partitions for longer than its rebalance timeout.
                let is_revoking = self.member.reported.as_ref().is_none_or(|(used, standbys)| {
                    !used.is_subset(&self.member.assigned) || !standbys.is_subset(&self.member.standbys)
                });
                // After a lost answer, the member may not know yet that it has to give up a task.
                let is_unaware = self.kind == Kind::Streams && sent_at < self.member.resent_at + REPEAT_US;
                self.member.sign.take_if(|_| is_revoking || is_unaware || self.has_stray_request);
            }
            // The group is not found if it has become a classic group, or if its records are lost.
            ErrorCode::UnknownMemberId
            | ErrorCode::FencedMemberEpoch
            | ErrorCode::FencedInstanceId
            | ErrorCode::UnreleasedInstanceId
            | ErrorCode::GroupIdNotFound => self.lose_membership(api),
            _ => self.on_other_error(api, api_key, code),
        }
    }

    /// Checks that no other member had these partitions in the same epoch. A migrating group is left out, because its
    /// epochs start again when it changes its protocol while it is empty. So is a group that may still expire.
    fn check_owners_in_epoch(&self, api: &mut ClientContext<'_>, assigned: &Partitions) {
        if self.kind == Kind::Migrating
            || !self.is_answer_reliable(api)
            || api.model.commits.may_expire(GROUP)
        {
            return;
        }
        let owner = self.instance_id.as_ref().unwrap_or(&self.member_id);
        let named: Vec<_> = assigned.iter().map(|id| (id.topic_id.to_string(), id.partition)).collect();
        let found = api.model.ownership.check(GROUP, self.member.epoch, owner, &named);
        api.model.violations.extend(found);
    }
}
