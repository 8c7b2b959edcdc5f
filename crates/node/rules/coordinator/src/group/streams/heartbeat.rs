//! Handles StreamsGroupHeartbeat. A member uses this one request to join (epoch 0), to leave (epoch -1), to report the
//! tasks that it is running, and to receive the tasks that it should run.

use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::messages::create_topics_request::CreatableTopic;
use protocol::messages::streams_group_heartbeat_response::{Status, TaskIds};
use protocol::messages::{StreamsGroupHeartbeatRequest as Request, StreamsGroupHeartbeatResponse};
use protocol::records::group::streams_group_member_metadata_value::{Endpoint, KeyValue};
use protocol::{ErrorCode, Str};

use super::group::{Member, StreamsGroup, Timeout, Update};
use super::layout::TASKS_MAX;
use super::reconcile::MemberState;
use super::status::{StatusCode, shortened};
use super::target::CheckedTopics;
use super::tasks::{self, Task};
use super::topology::Topology;
use super::validation::{JOIN_EPOCH, UNCHANGED_TIMEOUT, check_fields, check_member, check_tasks, invalid};
use crate::group::entry::Membership;
use crate::group::groups::Groups;
use crate::group::io::Response;
use crate::group::journal::Edit;
use crate::group::modern::Refusal;
use crate::group::turn::GroupTurn;
use crate::runtime::{Caller, MemberChange, MemberName};

/// The defaults of Kafka 4.4. They concern warm-up tasks, which are never assigned.
const ACCEPTABLE_RECOVERY_LAG: i64 = 10_000;
const TASK_OFFSET_INTERVAL_MS: i32 = 60_000;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct StreamsHeartbeatReply {
    pub response: StreamsGroupHeartbeatResponse,
    /// The missing internal topics. The broker creates them using the permissions of the member that sent the
    /// heartbeat.
    pub topics_to_create: Arc<[CreatableTopic]>,
}

impl StreamsHeartbeatReply {
    pub(crate) fn refusal(error: ErrorCode, error_message: Option<Str>) -> Response {
        let response =
            StreamsGroupHeartbeatResponse { error_code: error.code(), error_message, ..Default::default() };
        Response::StreamsGroupHeartbeat(Box::new(StreamsHeartbeatReply { response, ..Default::default() }))
    }
}

pub(crate) fn heartbeat(groups: &mut Groups, caller: &Caller, request: &Request, turn: &mut GroupTurn) {
    let mut edit = Edit::default();
    let outcome = check_fields(request, caller.version)
        .and_then(|()| find_or_create(groups, request, &mut edit))
        .and_then(|group| group.heartbeat(caller, request, &mut edit, turn));
    let response = match outcome {
        Ok(reply) => Response::StreamsGroupHeartbeat(Box::new(reply)),
        Err(refusal) => {
            groups.revert(&request.group_id, std::mem::take(&mut edit));
            StreamsHeartbeatReply::refusal(refusal.error, Some(shortened(&refusal.message)))
        }
    };
    groups.write_edit(&request.group_id, edit, Some((caller.token, response)), turn);
}

/// Finds the streams group, or creates it if the heartbeat is a join. A new group replaces an empty classic group with
/// the same id, and keeps that group's offsets.
fn find_or_create<'a>(
    groups: &'a mut Groups,
    request: &Request,
    edit: &mut Edit,
) -> Result<&'a mut StreamsGroup, Refusal> {
    let id = &request.group_id;
    if request.member_epoch == JOIN_EPOCH {
        let group = groups.entry(id);
        if matches!(group.membership, Membership::None | Membership::Classic(_)) && !group.has_members() {
            group.replace_membership(id, Membership::Streams(Box::new(StreamsGroup::new(id))), edit);
        }
    }
    let message = match groups.by_id.get_mut(id).map(|group| &mut group.membership) {
        Some(Membership::Streams(group)) => return Ok(group),
        Some(_) => format!("Group {id} is not a streams group."),
        None if request.member_epoch < 0 => format!("Group {id} not found."),
        None => format!("Streams group {id} not found."),
    };
    Err(Refusal::new(ErrorCode::GroupIdNotFound, message))
}

impl StreamsGroup {
    fn heartbeat(
        &mut self,
        caller: &Caller,
        request: &Request,
        edit: &mut Edit,
        turn: &GroupTurn,
    ) -> Result<StreamsHeartbeatReply, Refusal> {
        check_member(self, request, turn.config.streams.max_size)?;
        let id = &request.member_id.detached();
        let mut reply = StreamsHeartbeatReply::default();
        reply.response.member_id = id.clone();
        let name = || MemberName::of_caller(id, None, caller);
        if request.member_epoch < 0 {
            let poll_timeout_ms = self.members.get(id).map(|member| member.rebalance_timeout_ms);
            let reason = request.shutdown_application.then(|| Str::from_static("shut down the application"));
            edit.note(name(), MemberChange::Left { reason, poll_timeout_ms });
            self.note_shutdown_request(request);
            self.remove_members(std::slice::from_ref(id), edit);
            reply.response.member_epoch = request.member_epoch;
            return Ok(reply);
        }
        let topics = &self.accept_topology(request, edit, turn)?;
        if self.members.is_empty() {
            self.on_first_member(turn);
        }
        self.note_shutdown_request(request);
        self.restart_session(id, turn);
        self.note_task_offsets(id, request, &topics.topology);
        let is_new = !self.members.contains_key(id);
        let has_member_changed = self.update_member(id, caller, request, edit);
        if is_new {
            edit.note(name(), MemberChange::Joined { reason: None });
        } else if has_member_changed {
            edit.note(name(), MemberChange::Resubscribed { reason: None });
        }
        self.update_epoch(has_member_changed, topics, edit, turn);
        let delay = self.update_target(topics, edit, turn);
        self.reconcile(request, &mut reply.response, edit, turn);

        reply.response.heartbeat_interval_ms = turn.config.streams.of(&self.id).heartbeat_interval_ms;
        if caller.version > 0 {
            reply.response.acceptable_recovery_lag = ACCEPTABLE_RECOVERY_LAG;
            reply.response.task_offset_interval_ms = TASK_OFFSET_INTERVAL_MS;
        }
        reply.response.status = Some(self.statuses(id, delay, topics));
        reply.response.endpoint_information_epoch = self.endpoints_epoch;
        if request.endpoint_information_epoch != self.endpoints_epoch {
            reply.response.partitions_by_user_endpoint = Some(self.endpoints(&topics.topology, turn.topics));
        }
        if let Err(not_ready) = &topics.layout {
            reply.topics_to_create = not_ready.topics_to_create.clone();
        }
        Ok(reply)
    }

    /// Stores the topology of the first member. A later member must have the same topology, or one of an older epoch.
    fn accept_topology(
        &mut self,
        request: &Request,
        edit: &mut Edit,
        turn: &GroupTurn,
    ) -> Result<Arc<CheckedTopics>, Refusal> {
        if let Some(offered) = request.topology.as_ref().map(Topology::from_request) {
            match &self.topology {
                Some(known) if offered.epoch < known.epoch || offered == **known => {}
                Some(_) => return Err(invalid("Topology updates are not supported yet.")),
                None => {
                    offered
                        .check()
                        .map_err(|reason| Refusal::new(ErrorCode::StreamsInvalidTopology, reason))?;
                    self.change(Update::Topology(Some(Arc::new(offered))), edit);
                }
            }
        }
        // A group can have members but no topology only if the log is damaged. Fence the member, so that it rejoins and
        // sends its topology.
        let no_topology = || {
            Refusal::new(ErrorCode::FencedMemberEpoch, "The group has no topology. The member must rejoin.")
        };
        let topics = self.refresh_layout(turn.topics).ok_or_else(no_topology)?;
        if let Ok(layout) = &topics.layout {
            check_tasks(self, request, layout)?;
        }
        Ok(topics)
    }

    /// Called when a member joins an empty group, which means that the application is starting up. Clears any old
    /// shutdown request, and starts the initial rebalance delay because more members are likely to follow.
    fn on_first_member(&mut self, turn: &GroupTurn) {
        self.shutdown_requester = None;
        let delay_ms = turn.config.streams.of(&self.id).initial_rebalance_delay_ms;
        if delay_ms > 0 {
            self.initial_delay_end_us.get_or_insert(turn.after_ms(delay_ms));
        }
    }

    fn note_shutdown_request(&mut self, request: &Request) {
        if request.shutdown_application {
            self.shutdown_requester.get_or_insert_with(|| request.member_id.detached());
        }
    }

    /// Keeps the offsets for the next assignment. A heartbeat without offsets means that they have not changed.
    fn note_task_offsets(&mut self, id: &Str, request: &Request, topology: &Topology) {
        let Some(reported) = &request.task_offsets else { return };
        let offsets = reported.iter().take(TASKS_MAX as usize).filter_map(|entry| {
            let subtopology = topology.subtopology(&entry.subtopology_id)?.subtopology_id.clone();
            Some((Task { subtopology, partition: entry.partition }, entry.offset))
        });
        self.task_offsets.insert(id.clone(), offsets.collect());
    }

    /// Updates the member from a heartbeat, and returns whether it is new or has changed. Fields that the request omits
    /// keep their values.
    fn update_member(&mut self, id: &Str, caller: &Caller, request: &Request, edit: &mut Edit) -> bool {
        let new_member = || Member { instance_id: None, rack_id: None, ..Default::default() };
        let mut member = self.members.get(id).cloned().unwrap_or_else(new_member);
        member.client_id = caller.client_id.clone();
        member.client_host = caller.client_host.clone();
        member.rack_id = request.rack_id.as_ref().map(Str::detached).or(member.rack_id);
        member.process_id = request.process_id.as_ref().map_or(member.process_id, Str::detached);
        member.topology_epoch =
            request.topology.as_ref().map_or(member.topology_epoch, |topology| topology.epoch);
        if request.rebalance_timeout_ms != UNCHANGED_TIMEOUT {
            member.rebalance_timeout_ms = request.rebalance_timeout_ms;
        }
        if let Some(endpoint) = &request.user_endpoint {
            member.user_endpoint = Some(Endpoint { host: endpoint.host.detached(), port: endpoint.port });
        }
        if let Some(tags) = &request.client_tags {
            let sorted: BTreeMap<Str, Str> =
                tags.iter().map(|tag| (tag.key.detached(), tag.value.detached())).collect();
            member.client_tags = sorted.into_iter().map(|(key, value)| KeyValue { key, value }).collect();
        }
        let old = self.members.get(id);
        if old == Some(&member) {
            return false;
        }
        let has_new_endpoint = old.is_some_and(|old| old.user_endpoint != member.user_endpoint);
        self.change(Update::Member(id.clone(), Some(member)), edit);
        if has_new_endpoint {
            self.outdate_endpoints(id);
        }
        true
    }

    /// Moves the member one step towards its target assignment, and puts its epoch and tasks into the response.
    fn reconcile(
        &mut self,
        request: &Request,
        response: &mut StreamsGroupHeartbeatResponse,
        edit: &mut Edit,
        turn: &GroupTurn,
    ) {
        let id = &response.member_id;
        let mut has_new_tasks = request.member_epoch == JOIN_EPOCH;
        let mut next = self.next_assignment(request);
        // A member that has lost the reply with a task would never confirm that it has given the task up, because its
        // tasks would not change. So it first gets the lost reply again.
        let is_unaware = self.repetitions_us.contains_key(id) && tasks::reported(request).is_none();
        let repeats_first =
            next.take_if(|next| is_unaware && next.state == MemberState::UnrevokedTasks).is_some();
        if let Some(next) = next {
            has_new_tasks |= self.assignments.get(id).is_none_or(|old| old.assigned != next.assigned);
            let must_revoke = next.state == MemberState::UnrevokedTasks;
            let deadline = must_revoke.then(|| self.revocation_deadline(id, turn));
            self.change(Update::Deadline((id.clone(), Timeout::Revocation), deadline), edit);
            self.change(Update::Assignment(id.clone(), Some(next)), edit);
        }
        if has_new_tasks {
            self.outdate_endpoints(id);
        }
        self.note_reported_tasks(id, request, turn);
        let Some(current) = self.assignments.get(id) else { return };
        response.member_epoch = current.epoch;
        if has_new_tasks || repeats_first || self.repetitions_us.get(id).is_some_and(|at| turn.is_due(*at)) {
            self.repetitions_us.remove(id);
            let lists = tasks::to_lists(current.assigned.keys(), |subtopology_id, partitions| TaskIds {
                subtopology_id,
                partitions,
            });
            [response.active_tasks, response.standby_tasks, response.warmup_tasks] = lists.map(Some);
        }
    }

    /// If a member reports other tasks than it was given, the reply with its tasks may have been lost. Without a
    /// repetition no member would run them. The member may also just be slow, so the tasks are repeated only with its
    /// next regular heartbeat.
    fn note_reported_tasks(&mut self, id: &Str, request: &Request, turn: &GroupTurn) {
        let (Some(mut running), Some(current)) = (tasks::reported(request), self.assignments.get(id)) else {
            return;
        };
        let matching =
            running.try_fold(0, |count, task| current.assigned.contains_key(&task).then_some(count + 1));
        if matching == Some(current.assigned.len()) {
            self.repetitions_us.remove(id);
        } else {
            self.schedule_repetition(id, turn);
        }
    }

    pub(super) fn schedule_repetition(&mut self, id: &Str, turn: &GroupTurn) {
        let interval_ms = turn.config.streams.of(&self.id).heartbeat_interval_ms;
        self.repetitions_us.entry(id.clone()).or_insert(turn.after_ms(interval_ms / 2));
    }

    fn statuses(&self, id: &Str, delay: Option<Status>, topics: &CheckedTopics) -> Vec<Status> {
        let epoch = topics.topology.epoch;
        let stale =
            self.members.get(id).map(|member| member.topology_epoch).filter(|own| *own < epoch).map(|own| {
                StatusCode::StaleTopology.with(format!(
                    "The member's topology epoch {own} is behind the group's topology epoch {epoch}."
                ))
            });
        let not_ready = topics.layout.as_ref().err().map(|not_ready| not_ready.status.clone());
        let shutdown = self.shutdown_requester.as_ref().map(|member| {
            StatusCode::ShutdownApplication.with(format!(
                "Streams group member {member} encountered a fatal error and requested a shutdown for the entire \
                 application."
            ))
        });
        [stale, delay, not_ready, shutdown].into_iter().flatten().collect()
    }
}
