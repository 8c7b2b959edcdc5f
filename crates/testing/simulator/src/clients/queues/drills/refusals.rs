//! The drills about what a broker refuses: members and sessions above its limits, commits of offsets to a share group,
//! and dead letters for a topic that may not have them or has no space for their copies.

use metadata::configs::group::{DEAD_LETTER_COPIES, DEAD_LETTER_TOPIC};
use protocol::ErrorCode::{self, GroupIdNotFound, GroupMaxSizeReached, ShareSessionLimitReached};

use super::super::GROUP_SIZE_MAX;
use super::scripts::Action::*;
use super::scripts::{A, LONG_LOCK, Step, letters_wait, with_jobs};
use crate::invariants::queues::{
    ACCEPT, DISABLED_LETTER_TOPIC, DRILL_TOPIC, LOCKS_MAX, REJECT, SMALL_LETTER_TOPIC,
};

pub fn limits() -> Vec<Step> {
    let mut steps = Vec::from_iter((0..GROUP_SIZE_MAX).map(|member| Step::from(Join(member))));
    steps.extend([
        Join(GROUP_SIZE_MAX).gets(GroupMaxSizeReached),
        // A member may repeat its join, and a place that is free may be taken.
        Join(0).into(),
        Leave(0).into(),
        Join(GROUP_SIZE_MAX).into(),
    ]);
    steps.extend((1..=GROUP_SIZE_MAX).map(|member| Step::from(Leave(member))));
    steps.extend([
        CommitOffset.gets(GroupIdNotFound),
        // Other clients have sessions too, so the refusal may come before the drill has as many as the limit.
        OpenSession.gets_at_last(ShareSessionLimitReached, ErrorCode::None),
        Reconnect.into(),
        OpenSession.gets_at_last(ErrorCode::None, ShareSessionLimitReached),
    ]);
    with_jobs(1, steps)
}

pub fn disabled_letter_topic() -> Vec<Step> {
    letters_wait(&[LONG_LOCK, (DEAD_LETTER_TOPIC, DISABLED_LETTER_TOPIC)])
}

/// The job after the limit of locks is delivered only when the letter of the first job is written.
pub fn large_letter() -> Vec<Step> {
    let actions = [
        ProduceLarge,
        Produce(LOCKS_MAX, None),
        Reset(Some(0)),
        Configure(&[LONG_LOCK, (DEAD_LETTER_TOPIC, SMALL_LETTER_TOPIC), (DEAD_LETTER_COPIES, "true")]),
        Take(A, 0..1, 1),
        Take(A, 1..LOCKS_MAX, 1),
        Acknowledge(A, 0..1, REJECT),
        Acknowledge(A, 1..LOCKS_MAX, ACCEPT),
        Take(A, LOCKS_MAX..LOCKS_MAX + 1, 1),
    ];
    actions.map(Step::from).into()
}

/// The topic's name lacks `errors.deadletterqueue.topic.name.prefix`.
pub fn misnamed_letter_topic() -> Vec<Step> {
    letters_wait(&[LONG_LOCK, (DEAD_LETTER_TOPIC, DRILL_TOPIC)])
}
