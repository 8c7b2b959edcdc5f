//! The events that say who has deleted a group, or has set or deleted its offsets. They are prepared from the request,
//! and reported for what the coordinator's reply confirms.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use actor::cluster_event::{EventKind, Quoted, Subject, examples, list_examples};
use actor::message::RequestContext;
use coordinator::group::{Response, string_hash};
use protocol::extensions::client_ids;
use protocol::messages::OffsetCommitRequest;
use protocol::{Request, Str};
use text::plural;

use super::Coordinators;
use crate::cluster::Cluster;
use crate::partitions::Slot;
use crate::runtime::Turn;

/// A reset of offsets looks like a commit of a consumer that assigns its partitions itself, as Flink's do. Such a
/// consumer commits again and again on one connection. So only the first commits of a series are reported, and those
/// that move an offset back.
const REPORTED_COMMITS_MAX: u8 = 2;
const SERIES_PAUSE_US: u64 = 600_000_000;
const SERIES_MAX: usize = 20_000;

/// The length of each series and the time of its last commit, by the client's address and the hash of the group id.
#[derive(Default)]
pub(super) struct CommitSeries(BTreeMap<(SocketAddr, i32), (u8, u64)>);

impl CommitSeries {
    /// Counts a commit, and returns whether it is one of the first of its series.
    fn begins(&mut self, peer: SocketAddr, group: &str, now_us: u64) -> bool {
        if self.0.len() >= SERIES_MAX {
            self.0.clear();
        }
        let (count, last_us) = self.0.entry((peer, string_hash(group))).or_default();
        let has_paused = now_us.saturating_sub(*last_us) > SERIES_PAUSE_US;
        *count = if has_paused { 1 } else { count.saturating_add(1) };
        *last_us = now_us;
        *count <= REPORTED_COMMITS_MAX
    }
}

/// A request that waits for the coordinator's reply.
pub(crate) struct GroupChange {
    sender: String,
    group: Str,
    /// For each topic and partition that the request sets: the old offset, if it is known, and the new one.
    offsets: BTreeMap<(Str, i32), (Option<i64>, i64)>,
}

impl Coordinators {
    pub fn prepare_group_change(
        &mut self,
        turn: &Turn,
        cluster: &Cluster,
        slot: Slot,
        context: &RequestContext,
        request: &Request,
    ) -> Option<GroupChange> {
        let is_mirror = || context.client_id.as_deref().and_then(client_ids::committer).is_some();
        let mut offsets = BTreeMap::new();
        let group = match request {
            Request::OffsetCommit(request) if request.generation_id_or_member_epoch < 0 && !is_mirror() => {
                offsets = self.changed_offsets(cluster, slot, request);
                let begins =
                    self.commit_series.begins(context.peer, &request.group_id, turn.now.monotonic_us);
                if !begins && !offsets.values().any(|(old, new)| old.is_some_and(|old| *new < old)) {
                    return None;
                }
                request.group_id.clone()
            }
            Request::AlterShareGroupOffsets(request) if !is_mirror() => {
                for topic in &request.topics {
                    for partition in &topic.partitions {
                        offsets.insert(
                            (topic.topic_name.clone(), partition.partition_index),
                            (None, partition.start_offset),
                        );
                    }
                }
                request.group_id.clone()
            }
            Request::OffsetDelete(request) => request.group_id.clone(),
            Request::DeleteShareGroupOffsets(request) => request.group_id.clone(),
            // Its reply names the groups.
            Request::DeleteGroups(_) => Str::default(),
            _ => return None,
        };
        Some(GroupChange { sender: context.sender(), group, offsets })
    }

    fn changed_offsets(
        &self,
        cluster: &Cluster,
        slot: Slot,
        request: &OffsetCommitRequest,
    ) -> BTreeMap<(Str, i32), (Option<i64>, i64)> {
        let mut offsets = BTreeMap::new();
        let Some(hosted) = self.groups.partitions.get(&slot) else { return offsets };
        for topic in &request.topics {
            let name = cluster.topic_by_id(topic.topic_id).map_or(&topic.name, |known| known.name());
            for partition in &topic.partitions {
                let old =
                    hosted.coordinator.committed_offset(&request.group_id, name, partition.partition_index);
                if old != Some(partition.committed_offset) {
                    offsets
                        .insert((name.clone(), partition.partition_index), (old, partition.committed_offset));
                }
            }
        }
        offsets
    }
}

impl GroupChange {
    pub(super) fn report(&self, turn: &mut Turn, reply: &Response) {
        // This is a macro because the replies have the same fields but different types.
        macro_rules! confirmed {
            ($topics:expr, $name:ident) => {
                $topics.iter().flat_map(|topic| {
                    let partitions = topic.partitions.iter().filter(|partition| partition.error_code == 0);
                    partitions.map(|partition| (topic.$name.clone(), partition.partition_index))
                })
            };
        }
        match reply {
            Response::OffsetCommit(reply) => self.report_set(turn, confirmed!(reply.topics, name).collect()),
            Response::AlterShareGroupOffsets(reply) if reply.error_code == 0 => {
                self.report_set(turn, confirmed!(reply.responses, topic_name).collect())
            }
            Response::OffsetDelete(reply) if reply.error_code == 0 => {
                let partitions = confirmed!(reply.topics, name);
                let deleted = partitions.map(|(topic, index)| (format!("{}-{index}", topic), topic));
                self.report_offsets(turn, "deleted", "partition", &deleted.collect::<Vec<_>>());
            }
            Response::DeleteShareGroupOffsets(reply) if reply.error_code == 0 => {
                let topics = reply.responses.iter().filter(|topic| topic.error_code == 0);
                let deleted = topics.map(|topic| (topic.topic_name.to_string(), topic.topic_name.clone()));
                self.report_offsets(turn, "deleted", "topic", &deleted.collect::<Vec<_>>());
            }
            Response::DeleteGroups(reply) => {
                for result in reply.results.iter().filter(|result| result.error_code == 0) {
                    let text = format!("{} deleted group {}", self.sender, Quoted(&result.group_id));
                    turn.report_about(vec![Subject::group(&result.group_id)], EventKind::GroupDeleted, text);
                }
            }
            _ => {}
        }
    }

    fn report_set(&self, turn: &mut Turn, confirmed: Vec<(Str, i32)>) {
        let mut changes = Vec::new();
        for partition in confirmed {
            let Some((old, new)) = self.offsets.get(&partition) else { continue };
            let (topic, index) = partition;
            let from = old.map(|old| format!(" from {old}")).unwrap_or_default();
            changes.push((format!("{topic}-{index}{from} to {new}"), topic));
        }
        self.report_offsets(turn, "set", "partition", &changes);
    }

    /// Each change comes with the topic that it names.
    fn report_offsets(&self, turn: &mut Turn, verb: &str, unit: &str, changes: &[(String, Str)]) {
        if changes.is_empty() {
            return;
        }
        let shown = examples(changes);
        let topics: BTreeSet<Subject> = shown.iter().map(|(_, topic)| Subject::topic(topic)).collect();
        let subjects = std::iter::once(Subject::group(&self.group)).chain(topics).collect();
        let text = format!(
            "{} {verb} the offsets of group {} in {}: {}",
            self.sender,
            Quoted(&self.group),
            plural(changes.len(), unit),
            list_examples(shown.iter().map(|(text, _)| text.clone()), changes.len())
        );
        turn.report_about(subjects, EventKind::OffsetsChanged, text);
    }
}
