//! A task has share coordinators create or delete states. The group first commits what it is about to do, so that the
//! next coordinator can finish it. It runs one task at a time, so a creation and a deletion cannot overtake each other.

use std::collections::BTreeMap;

use protocol::messages::DeleteGroupsRequest;
use protocol::{ErrorCode, Str};
use types::{TopicIdPartition, Uuid};

use super::offsets::report_errors;
use super::state::{ShareGroup, States, TopicStates};
use crate::group::groups::Groups;
use crate::group::io::{Command, Response};
use crate::group::journal::Edit;
use crate::group::turn::GroupTurn;
use crate::group::{admin, refusal};
use crate::runtime::{Token, Topics, append_error};
use crate::share::Operation;

/// The start offset with which the partition's leader follows `share.auto.offset.reset`.
const START_BY_CONFIG: i64 = -1;

/// What the broker must ask of share coordinators. It reports an error code for each operation to
/// `GroupCoordinator::on_share_task_done`.
#[derive(Clone, Debug, PartialEq)]
pub struct ShareTask {
    pub group: Str,
    /// Never empty.
    pub operations: Vec<(TopicIdPartition, Operation)>,
    /// How long to repeat an operation whose coordinator is unavailable.
    pub timeout_ms: i32,
}

#[derive(Debug)]
pub(crate) struct RunningTask {
    /// Until when an assignment waits for the task, in monotonic microseconds.
    pub(super) awaited_until_us: u64,
    deletes: bool,
    requester: Option<Requester>,
}

/// The request of an administrator that waits for a task.
#[derive(Debug)]
pub(super) enum Requester {
    /// The response is complete except for the errors of the task.
    Offsets(Token, Response),
    /// The request runs again when the states are gone.
    Deletion(Token, DeleteGroupsRequest),
}

impl Requester {
    fn refuse(self, error: ErrorCode, turn: &mut GroupTurn) {
        match self {
            Requester::Offsets(token, response) => turn.reply(token, refusal::fail(response, error)),
            Requester::Deletion(token, request) => {
                turn.reply(token, refusal::refuse(&Command::DeleteGroups(request), 0, append_error(error)))
            }
        }
    }
}

impl ShareGroup {
    /// Starts a task for the subscribed partitions that have no state. An interrupted deletion is finished first.
    pub(super) fn prepare_states(&mut self, edit: &mut Edit, turn: &GroupTurn) {
        if self.task.is_some() {
            return;
        }
        let subscribed = self.subscribed_topics.keys();
        let subscribed: Vec<(Uuid, i32)> = subscribed
            .filter_map(|name| turn.topics.id(name).zip(turn.topics.partition_count(name)))
            .collect();
        let ids = subscribed.iter().map(|(id, _)| *id);
        let deleting: Vec<Uuid> =
            ids.filter(|id| self.states.get(id).is_some_and(|topic| topic.is_deleting)).collect();
        if !deleting.is_empty() {
            return self.delete_states(&deleting, None, edit, turn);
        }
        let mut missing = BTreeMap::new();
        for (topic_id, count) in subscribed {
            let topic = self.states.get(&topic_id);
            for partition in 0..count {
                if topic.is_some_and(|topic| topic.initialized.contains(&partition)) {
                    continue;
                }
                // All records of a partition that has come after the subscription are for the group (KAFKA-20742).
                let was_there = topic.is_some_and(|topic| topic.initializing.contains(&partition));
                let start_offset = if was_there { START_BY_CONFIG } else { 0 };
                missing.insert(TopicIdPartition { topic_id, partition }, start_offset);
            }
        }
        if !missing.is_empty() {
            self.initialize_states(missing, None, edit, turn);
        }
    }

    /// Starts a task that gives each partition a new state with this start offset.
    pub(super) fn initialize_states(
        &mut self,
        starts: BTreeMap<TopicIdPartition, i64>,
        requester: Option<Requester>,
        edit: &mut Edit,
        turn: &GroupTurn,
    ) {
        self.change_states(edit, turn.topics, |states| {
            for id in starts.keys() {
                let topic = states.entry(id.topic_id).or_default();
                topic.name = turn.topics.name(id.topic_id).unwrap_or_default();
                if topic.is_deleting {
                    *topic = TopicStates::beginning(id.topic_id, turn.topics);
                }
            }
        });
        let state_epoch = self.metadata.epoch;
        let operations = starts
            .into_iter()
            .map(|(id, start_offset)| (id, Operation::Initialize { state_epoch, start_offset }));
        self.start_task(operations.collect(), requester, edit, turn);
    }

    /// Starts a task that deletes the states of topics. They must exist, and there must be at least one.
    pub(super) fn delete_states(
        &mut self,
        topic_ids: &[Uuid],
        requester: Option<Requester>,
        edit: &mut Edit,
        turn: &GroupTurn,
    ) {
        self.change_states(edit, turn.topics, |states| {
            for topic in states.iter_mut().filter(|(id, _)| topic_ids.contains(id)).map(|(_, topic)| topic) {
                (topic.initializing, topic.initialized, topic.is_deleting) =
                    (Default::default(), Default::default(), true);
            }
        });
        let operations = topic_ids.iter().flat_map(|&topic_id| {
            (0..partition_count(topic_id, turn.topics).max(1))
                .map(move |partition| (TopicIdPartition { topic_id, partition }, Operation::Delete))
        });
        self.start_task(operations.collect(), requester, edit, turn);
    }

    fn start_task(
        &mut self,
        operations: Vec<(TopicIdPartition, Operation)>,
        requester: Option<Requester>,
        edit: &mut Edit,
        turn: &GroupTurn,
    ) {
        let config = turn.config;
        let timeout_ms = if requester.is_some() {
            config.write_timeout_ms.saturating_mul(2)
        } else {
            config.share_initialize_timeout_ms
        };
        let deletes = operations[0].1 == Operation::Delete;
        self.task = Some(RunningTask {
            awaited_until_us: turn.after_ms(config.write_timeout_ms),
            deletes,
            requester,
        });
        edit.share_task = Some(ShareTask { group: self.id.clone(), operations, timeout_ms });
    }

    /// Ends the task, because its records could not be committed or the coordinator ends.
    pub fn cancel_task(&mut self, error: ErrorCode, turn: &mut GroupTurn) {
        self.checked_version = None;
        if let Some(requester) = self.task.take().and_then(|task| task.requester) {
            requester.refuse(error, turn);
        }
    }
}

fn partition_count(topic_id: Uuid, topics: &dyn Topics) -> i32 {
    topics.name(topic_id).and_then(|name| topics.partition_count(&name)).unwrap_or(0)
}

/// Records what a task has achieved, and answers the request that waits for it.
pub(crate) fn on_task_done(
    groups: &mut Groups,
    id: &Str,
    results: &[(TopicIdPartition, ErrorCode)],
    turn: &mut GroupTurn,
) {
    let Some(group) = groups.share(id) else { return };
    let Some(RunningTask { deletes, requester, .. }) = group.task.take() else { return };
    let is_success = |error: ErrorCode| match error {
        ErrorCode::UnknownTopicOrPartition => deletes,
        // The state has a higher epoch, so it remains from a deleted group with this id. The group continues with it.
        ErrorCode::FencedStateEpoch => requester.is_none(),
        error => !error.is_error(),
    };
    let errors: BTreeMap<TopicIdPartition, ErrorCode> =
        results.iter().copied().filter(|(_, error)| !is_success(*error)).collect();
    let mut edit = Edit::default();
    let subscribed =
        group.states.iter().filter(|(_, topic)| group.subscribed_topics.contains_key(&topic.name));
    let subscribed: Vec<Uuid> = subscribed.map(|(id, _)| *id).collect();
    group.change_states(&mut edit, turn.topics, |states| note_results(states, deletes, results, &errors));
    // Members may have subscribed to a topic while its states were being deleted.
    if deletes {
        group.begin_topics(&subscribed, &mut edit, turn);
    }
    match requester {
        None => groups.write_edit(id, edit, None, turn),
        Some(Requester::Offsets(token, mut response)) => {
            report_errors(&mut response, &errors);
            groups.write_edit(id, edit, Some((token, response)), turn);
        }
        Some(Requester::Deletion(token, request)) => {
            groups.write_edit(id, edit, None, turn);
            match errors.into_values().next() {
                None => admin::delete(groups, token, &request, turn),
                Some(error) => Requester::Deletion(token, request).refuse(error, turn),
            }
        }
    }
}

fn note_results(
    states: &mut States,
    deletes: bool,
    results: &[(TopicIdPartition, ErrorCode)],
    errors: &BTreeMap<TopicIdPartition, ErrorCode>,
) {
    for (id, _) in results.iter().filter(|(id, _)| !errors.contains_key(id)) {
        if deletes {
            if !errors.keys().any(|failed| failed.topic_id == id.topic_id) {
                states.remove(&id.topic_id);
            }
        } else if let Some(topic) = states.get_mut(&id.topic_id) {
            topic.initializing.remove(&id.partition);
            topic.initialized.insert(id.partition);
        }
    }
}
