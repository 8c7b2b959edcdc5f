//! Committed offsets belong to a topic and not to its name. When a topic is deleted, its offsets are removed too. A new
//! topic of the same name begins without offsets, and keeps those that are committed for it.
//!
//! For a short time after the deletion, OffsetFetch may still return the old offsets to a client that identifies the
//! topic by name. A client that identifies it by id never gets them.

use std::collections::BTreeMap;

use types::Uuid;

use super::commits::{self, NONE, OffsetKey};
use crate::model::{Model, Stage};

/// Tracks the commits of a group that never commits the same offset value twice.
#[derive(Default)]
pub struct TopicOffsets {
    /// Maps each committed value to the topic that it was committed for. A value is left out if, by the time of the
    /// commit, the topic's name may already have belonged to a different topic.
    topics: BTreeMap<i64, Uuid>,
    /// Describes an offset of a deleted topic, if the last response to a request by topic name still contained one.
    left: Option<String>,
}

/// Builds the key for an offset in `Commits`, using the topic's id in place of its name.
pub fn place(group: &str, topic: Uuid, partition: i32) -> OffsetKey {
    (group.to_owned(), topic.to_string(), partition)
}

/// An offset that OffsetFetch returned for a topic.
pub struct Fetched {
    pub group: &'static str,
    pub topic: Uuid,
    pub partition: i32,
    pub offset: i64,
    /// The request named the topic by its id.
    pub by_id: bool,
}

impl TopicOffsets {
    /// Records the id of the topic for which the offset `value` was committed.
    pub fn committed(&mut self, value: i64, topic: Uuid) {
        self.topics.insert(value, topic);
    }

    /// Called when a new response arrives to a request that identified its topics by name.
    pub fn begin_answer(&mut self) {
        self.left = None;
    }

    /// Checks one offset in a response. The request was sent at `times.0`, and the response arrived at `times.1`.
    /// `is_current` is true if the node was the current coordinator for that whole time.
    pub fn check(&mut self, model: &mut Model, fetched: &Fetched, times: (u64, u64), is_current: bool) {
        let Fetched { group, topic, partition, offset, by_id } = *fetched;
        let committed_for = self.topics.get(&offset).copied();
        if offset != NONE && committed_for != Some(topic) {
            let Some(other) = committed_for else { return };
            let text = format!("partition {partition} of topic {topic} has offset {offset} of topic {other}");
            match by_id {
                true => model.violation(format!("{group}: {text}")),
                false => self.left = Some(text),
            }
            return;
        }
        match model.topic(topic).map(|topic| topic.stage) {
            Some(Stage::Live | Stage::Damaged) => {
                commits::check(model, &place(group, topic, partition), offset, times, is_current);
            }
            Some(Stage::Deleted) if offset != NONE && !by_id => {
                self.left =
                    Some(format!("partition {partition} of deleted topic {topic} has offset {offset}"));
            }
            _ => {}
        }
    }

    /// Describes an offset of a deleted topic, if the last response to a request by topic name still contained one.
    pub fn left(&self) -> Option<&str> {
        self.left.as_deref()
    }
}
