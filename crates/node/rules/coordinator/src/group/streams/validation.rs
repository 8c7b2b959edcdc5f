//! The checks of a heartbeat, with Kafka's errors and texts.

use protocol::messages::StreamsGroupHeartbeatRequest as Request;
use protocol::{ErrorCode, Str};

use super::group::StreamsGroup;
use super::layout::Layout;
use super::tasks;
use crate::group::modern::Refusal;
use crate::group::records::STRING_MAX;

pub(super) const JOIN_EPOCH: i32 = 0;
pub(super) const UNCHANGED_TIMEOUT: i32 = -1;
/// The member epoch that a static member sends to leave the group temporarily.
const STATIC_LEAVE_EPOCH: i32 = -2;

pub(super) fn invalid(message: impl Into<String>) -> Refusal {
    Refusal::new(ErrorCode::InvalidRequest, message.into())
}

/// Checks the fields of a heartbeat without looking at its group. From version 1 on, the offsets of tasks are allowed.
pub(super) fn check_fields(request: &Request, version: i16) -> Result<(), Refusal> {
    let epoch = request.member_epoch;
    let is_join = epoch == JOIN_EPOCH;
    let is_blank = |text: &Str| text.trim().is_empty();
    let lists = [&request.active_tasks, &request.standby_tasks, &request.warmup_tasks];
    let lengths @ [active, standby, warmup] = lists.map(|list| list.as_ref().map(Vec::len));
    let mut subtopologies = request.topology.iter().flat_map(|topology| &topology.subtopologies);
    let has_regex = subtopologies.any(|one| !one.source_topic_regex.is_empty());
    let faults = [
        (request.instance_id.is_some(), "Static membership is not yet supported."),
        (version == 0 && request.task_offsets.is_some(), "TaskOffsets are not supported yet."),
        (version == 0 && request.task_end_offsets.is_some(), "TaskEndOffsets are not supported yet."),
        (warmup.is_some_and(|length| length > 0), "WarmupTasks are not supported yet."),
        (has_regex, "Regular expressions for source topics are not supported yet."),
        (is_blank(&request.member_id), "MemberId can't be empty."),
        (is_blank(&request.group_id), "GroupId can't be empty."),
        (request.rack_id.as_ref().is_some_and(is_blank), "RackId can't be empty."),
        (
            stored_texts(request).any(|text| text.len() > STRING_MAX),
            "An id, host, client tag or topic config is longer than 32767 bytes.",
        ),
        (
            is_join && request.rebalance_timeout_ms == UNCHANGED_TIMEOUT,
            "RebalanceTimeoutMs must be provided in first request.",
        ),
        (is_join && active != Some(0), "ActiveTasks must be empty when (re-)joining."),
        (is_join && standby != Some(0), "StandbyTasks must be empty when (re-)joining."),
        (is_join && warmup != Some(0), "WarmupTasks must be empty when (re-)joining."),
        (is_join && request.topology.is_none(), "Topology must be non-null when (re-)joining."),
        (epoch == STATIC_LEAVE_EPOCH, "InstanceId can't be null."),
        (
            lengths.contains(&None) && lengths != [None; 3],
            "If one task-type is non-null, all must be non-null.",
        ),
        (!is_join && request.topology.is_some(), "Topology can only be provided when (re-)joining."),
    ];
    if epoch < STATIC_LEAVE_EPOCH {
        return Err(invalid(format!("MemberEpoch is {epoch}, but must be greater than or equal to -2.")));
    }
    faults.into_iter().find(|(is_found, _)| *is_found).map_or(Ok(()), |(_, message)| Err(invalid(message)))
}

/// The strings that go into records and into the replies to other clients. Topic names and subtopology ids have stricter
/// checks of their own.
fn stored_texts(request: &Request) -> impl Iterator<Item = &Str> {
    let subtopologies = request.topology.iter().flat_map(|topology| &topology.subtopologies);
    let topics =
        subtopologies.flat_map(|one| one.state_changelog_topics.iter().chain(&one.repartition_source_topics));
    let pairs = topics.flat_map(|topic| &topic.topic_configs).chain(request.client_tags.iter().flatten());
    let ids = [&request.group_id, &request.member_id]
        .into_iter()
        .chain(&request.rack_id)
        .chain(&request.process_id);
    let host = request.user_endpoint.iter().map(|endpoint| &endpoint.host);
    ids.chain(host).chain(pairs.flat_map(|pair| [&pair.key, &pair.value]))
}

/// Checks that the tasks reported by the member exist. A task that was assigned to the member is always accepted,
/// because its topic may since have been recreated with fewer partitions.
pub(super) fn check_tasks(group: &StreamsGroup, request: &Request, layout: &Layout) -> Result<(), Refusal> {
    for (_, task) in tasks::reported(request).into_iter().flatten() {
        let (id, partition) = (&task.subtopology, task.partition);
        let Some(count) = layout.get(id).map(|tasks| tasks.count) else {
            return Err(invalid(format!("Subtopology {id} does not exist in the topology.")));
        };
        if !(0..count).contains(&partition) && !group.holders.contains_key(&task) {
            return Err(invalid(format!(
                "Task {partition} for subtopology {id} is invalid. Number of tasks for this subtopology: {count}"
            )));
        }
    }
    Ok(())
}

/// Checks that the group has capacity for a new member, and that any other member is known and has the right epoch.
pub(super) fn check_member(group: &StreamsGroup, request: &Request, max_size: usize) -> Result<(), Refusal> {
    let (id, received) = (&request.member_id, request.member_epoch);
    if !group.members.contains_key(id) {
        if received != JOIN_EPOCH {
            let message = format!("Member {id} is not a member of group {}.", group.id);
            return Err(Refusal::new(ErrorCode::UnknownMemberId, message));
        }
        if group.members.len() >= max_size {
            let message =
                format!("The streams group has reached its maximum capacity of {max_size} members.");
            return Err(Refusal::new(ErrorCode::GroupMaxSizeReached, message));
        }
    }
    let Some(current) = group.assignments.get(id).filter(|current| received > 0 && received != current.epoch)
    else {
        return Ok(());
    };
    // Accept the previous epoch, because the reply with the new one may have been lost. This is safe as long as the
    // member runs only tasks that are still assigned to it.
    if received == current.previous_epoch
        && tasks::reported(request)
            .is_some_and(|mut running| running.all(|task| tasks::includes(&current.assigned, &task)))
    {
        return Ok(());
    }
    let (known, relation) = (current.epoch, if received > current.epoch { "greater" } else { "smaller" });
    let message = format!(
        "The streams group member has a {relation} member epoch ({received}) than the one known by the group \
         coordinator ({known}). The member must abandon all its partitions and rejoin."
    );
    Err(Refusal::new(ErrorCode::FencedMemberEpoch, message))
}
