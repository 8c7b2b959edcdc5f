//! Committed offsets belong to a topic and not to its name. When a topic is deleted, its offsets are removed too. A new
//! topic of the same name begins without offsets, and keeps those that are committed for it.
//!
//! For a short time after the deletion, OffsetFetch may still return old offsets to a client that names the topic. A
//! client that sends the topic's id never gets them.

use std::collections::BTreeMap;

use types::Uuid;

use super::commits::{self, NONE, OffsetKey};
use crate::model::{Model, Stage};

/// The commits of a group that commits each value only once.
#[derive(Default)]
pub struct TopicOffsets {
    /// The topic for which each value was committed. Values are missing here if another topic may have had the name by
    /// the time of the commit.
    topics: BTreeMap<i64, Uuid>,
    /// An offset of a deleted topic in the last answer to a request that named the topics.
    left: Option<String>,
}

/// Stands for an offset in `Commits`, by the id of its topic.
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
    /// The coordinator has committed this value for this topic.
    pub fn committed(&mut self, value: i64, topic: Uuid) {
        self.topics.insert(value, topic);
    }

    /// A new answer to a request that named the topics has arrived.
    pub fn begin_answer(&mut self) {
        self.left = None;
    }

    /// Checks one offset of an answer. The request was sent at `times.0`, and the answer came at `times.1`.
    /// `is_current`: the node was the newest coordinator from the request to the answer.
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

    /// An offset of a deleted topic that the last answer still had.
    pub fn left(&self) -> Option<&str> {
        self.left.as_deref()
    }
}
