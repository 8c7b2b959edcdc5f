//! Builds a simulated group member's requests, for all API versions.

use bytes::Bytes;
use protocol::messages::join_group_request::JoinGroupRequestProtocol;
use protocol::messages::leave_group_request::MemberIdentity;
use protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use protocol::messages::*;
use protocol::{ApiKey, Request, Str};

use super::{AwaitedReply, Member, REBALANCE_MS, SESSION_MS, Work};
use crate::clients::coordinator;
use crate::clients::offsets::{self, NamedPartition};
use crate::commands::ClientContext;
use crate::invariants::commits::OffsetKey;

impl Member {
    fn send(
        &mut self,
        api: &mut ClientContext<'_>,
        version: i16,
        request: impl Into<Request>,
        pending: AwaitedReply,
    ) {
        let request = request.into();
        api.log_line(|| {
            format!("{:?} in {} {} sends {:?}", self.state, self.group, self.generation, request.api_key())
        });
        if !matches!(pending, AwaitedReply::Coordinator | AwaitedReply::Offsets(..) | AwaitedReply::Fetch(_))
        {
            self.last_sign_of_life_at = api.now;
        }
        api.model.sessions.spoke(&self.group, &self.id);
        self.exchange.send(api, version, request, pending);
    }

    fn group_id(&self) -> Str {
        Str::from(self.group.clone())
    }

    fn member_id(&self) -> Str {
        Str::from(self.id.clone())
    }

    fn instance_id(&self) -> Option<Str> {
        self.instance.clone().map(Str::from)
    }

    /// The lowest version of a request that the member can use. A member with an instance id needs a newer version.
    fn min_version(&self, with_instance: i16, without: i16) -> i16 {
        if self.instance.is_some() { with_instance } else { without }
    }

    pub(super) fn find_coordinator(&mut self, api: &mut ClientContext<'_>) {
        let version = api.version(ApiKey::FindCoordinator, 0, 6);
        let request = match version {
            4.. => FindCoordinatorRequest { coordinator_keys: vec![self.group_id()], ..Default::default() },
            _ => FindCoordinatorRequest { key: self.group_id(), ..Default::default() },
        };
        self.send(api, version, request, AwaitedReply::Coordinator);
    }

    pub(super) fn join(&mut self, api: &mut ClientContext<'_>) {
        let version = api.version(ApiKey::JoinGroup, self.min_version(5, 2), 9);
        let protocol = |name: &'static str| JoinGroupRequestProtocol {
            name: Str::from_static(name),
            metadata: Bytes::from(format!("of {}", api.client)),
        };
        let request = JoinGroupRequest {
            group_id: self.group_id(),
            session_timeout_ms: SESSION_MS,
            rebalance_timeout_ms: REBALANCE_MS,
            member_id: self.member_id(),
            group_instance_id: self.instance_id(),
            protocol_type: "consumer".into(),
            protocols: vec![protocol("range"), protocol("roundrobin")],
            reason: None,
        };
        // From now on the member needs a new assignment, whether or not the JoinGroup request reaches the coordinator.
        self.has_assignment = false;
        let epoch = coordinator::epoch(api, &self.group);
        self.send(api, version, request, AwaitedReply::Join(epoch));
    }

    pub(super) fn sync(&mut self, api: &mut ClientContext<'_>) {
        let version = api.version(ApiKey::SyncGroup, self.min_version(3, 0), 5);
        let is_new = version >= 5;
        let request = SyncGroupRequest {
            group_id: self.group_id(),
            generation_id: self.generation,
            member_id: self.member_id(),
            group_instance_id: self.instance_id(),
            protocol_type: is_new.then(|| "consumer".into()),
            protocol_name: is_new.then(|| Str::from(self.protocol.clone())),
            assignments: std::mem::take(&mut self.assignments),
        };
        let epoch = coordinator::epoch(api, &self.group);
        self.send(api, version, request, AwaitedReply::Sync(epoch));
    }

    pub(super) fn heartbeat(&mut self, api: &mut ClientContext<'_>) {
        let version = api.version(ApiKey::Heartbeat, self.min_version(3, 0), 4);
        let request = HeartbeatRequest {
            group_id: self.group_id(),
            generation_id: self.generation,
            member_id: self.member_id(),
            group_instance_id: self.instance_id(),
        };
        self.send(api, version, request, AwaitedReply::Heartbeat);
    }

    pub(super) fn leave(&mut self, api: &mut ClientContext<'_>) {
        let version = api.version(ApiKey::LeaveGroup, self.min_version(3, 0), 5);
        let mut request = LeaveGroupRequest { group_id: self.group_id(), ..Default::default() };
        match version {
            3.. => {
                request.members = vec![MemberIdentity {
                    member_id: self.member_id(),
                    group_instance_id: self.instance_id(),
                    reason: None,
                }]
            }
            _ => request.member_id = self.member_id(),
        }
        self.sign = None;
        self.send(api, version, request, AwaitedReply::Leave);
    }

    pub(super) fn place(&self, topic: &str, partition: i32) -> OffsetKey {
        (self.group.clone(), topic.to_owned(), partition)
    }

    /// Commits the member's progress. A counting member commits higher offsets than before, and a consuming member
    /// commits its current positions.
    pub(super) fn commit_progress(&mut self, api: &mut ClientContext<'_>) {
        let offsets: Vec<_> = match &mut self.work {
            Work::Counting(offsets) => {
                offsets.values_mut().for_each(|offset| *offset += 1 + api.random.below(20) as i64);
                offsets.iter().map(|(of, offset)| (of.clone(), *offset)).collect()
            }
            Work::Consuming(consuming) => consuming.positions(),
        };
        self.commit(api, &offsets);
        if !api.model.faults_ended && api.random.one_in(8) {
            self.has_commit_timeout = true;
            let longest = [1000, 500_000][api.random.below(2) as usize];
            let timeout = api.random.below(longest);
            api.wake_in(timeout);
        }
    }

    pub(super) fn commit(&mut self, api: &mut ClientContext<'_>, offsets: &[(NamedPartition, i64)]) {
        let version = api.version(ApiKey::OffsetCommit, self.min_version(7, 2), 9);
        let (request, made) = offsets::commit(api, &self.group, offsets);
        let request = OffsetCommitRequest {
            generation_id_or_member_epoch: self.generation,
            member_id: self.member_id(),
            group_instance_id: self.instance_id(),
            ..request
        };
        let epoch = coordinator::epoch(api, &self.group);
        self.send(api, version, request, AwaitedReply::Commit(made, epoch));
    }

    pub(super) fn fetch_offsets(&mut self, api: &mut ClientContext<'_>) {
        let version = api.version(ApiKey::OffsetFetch, 1, 9);
        let request = offsets::fetch(&self.group, version, &self.assigned);
        let places = self.assigned.iter().map(|(topic, partition)| self.place(topic, *partition)).collect();
        let epoch = coordinator::epoch(api, &self.group);
        self.send(api, version, request, AwaitedReply::Offsets(places, epoch));
    }

    pub(super) fn consume(&mut self, api: &mut ClientContext<'_>) {
        let Work::Consuming(consuming) = &self.work else { return };
        let (version, request, asked_in) = consuming.fetch(api);
        if request.topics.is_empty() {
            return self.heartbeat(api);
        }
        self.send(api, version, request, AwaitedReply::Fetch(asked_in));
    }

    /// Assigns partitions to `members` round-robin, using all topics that the simulation never deletes.
    pub(super) fn assign_partitions(
        &mut self,
        api: &mut ClientContext<'_>,
        members: &[join_group_response::JoinGroupResponseMember],
    ) {
        let mut all = Vec::new();
        for topic in api.model.lasting_topics() {
            all.extend((0..topic.partitions).map(|partition| format!("{}/{partition}", topic.name)));
        }
        self.assignments = members
            .iter()
            .enumerate()
            .map(|(at, member)| {
                let mine = all.iter().enumerate().filter(|(n, _)| n % members.len() == at);
                let text = mine.map(|(_, name)| name.as_str()).collect::<Vec<_>>().join(",");
                SyncGroupRequestAssignment {
                    member_id: member.member_id.clone(),
                    assignment: Bytes::from(text),
                }
            })
            .collect();
    }
}
