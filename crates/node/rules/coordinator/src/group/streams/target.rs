//! Decides when a group needs a new epoch, and computes the target assignment of that epoch.

use std::sync::Arc;

use protocol::Str;
use protocol::messages::streams_group_heartbeat_response::Status;
use protocol::records::group::streams_group_metadata_value::LastAssignmentConfig;
use protocol::records::group::{StreamsGroupMetadataValue, StreamsGroupTargetAssignmentMetadataValue};

use super::group::{StreamsGroup, Update};
use super::layout::{Layout, NotReady, lay_out};
use super::status::StatusCode;
use super::sticky::{self, Candidate};
use super::tasks::Tasks;
use super::topology::Topology;
use crate::group::journal::Edit;
use crate::group::topic_hash::metadata_hash;
use crate::group::turn::GroupTurn;
use crate::runtime::Topics;

/// The name under which the group's record stores the number of standbys.
const STANDBYS_KEY: &str = "num.standby.replicas";

/// The result of comparing the topology with one version of the cluster's topics.
#[derive(Debug)]
pub(super) struct CheckedTopics {
    topics_version: i64,
    metadata_hash: i64,
    pub topology: Arc<Topology>,
    pub layout: Result<Layout, NotReady>,
}

impl StreamsGroup {
    /// Checks the topology against the cluster's topics. The result is cached until the topics change. `None` if the
    /// group has no topology.
    pub(super) fn refresh_layout(&mut self, topics: &dyn Topics) -> Option<Arc<CheckedTopics>> {
        if self.checked_topics.as_ref().is_none_or(|checked| checked.topics_version != topics.version()) {
            let topology = self.topology.clone()?;
            let metadata_hash = metadata_hash(topology.required_topics().into_iter(), topics);
            let layout = lay_out(&topology, &|topic| topics.partition_count(topic));
            let topics_version = topics.version();
            self.checked_topics =
                Some(Arc::new(CheckedTopics { topics_version, metadata_hash, topology, layout }));
        }
        self.checked_topics.clone()
    }

    /// Begins a new group epoch if a member, a topic or the number of standbys has changed.
    pub(super) fn update_epoch(
        &mut self,
        has_member_changed: bool,
        topics: &CheckedTopics,
        edit: &mut Edit,
        turn: &GroupTurn,
    ) {
        let standbys = turn.config.streams.of(&self.id).standby_replicas;
        let config =
            LastAssignmentConfig { key: Str::from_static(STANDBYS_KEY), value: standbys.to_string().into() };
        let metadata = StreamsGroupMetadataValue {
            metadata_hash: topics.metadata_hash,
            validated_topology_epoch: if topics.layout.is_ok() { topics.topology.epoch } else { -1 },
            last_assignment_configs: Some(vec![config]),
            ..self.metadata
        };
        if has_member_changed || metadata != self.metadata {
            self.begin_epoch(metadata, edit);
        }
    }

    pub(super) fn begin_epoch(&mut self, metadata: StreamsGroupMetadataValue, edit: &mut Edit) {
        edit.rebalances += 1;
        let epoch = self.metadata.epoch.saturating_add(1);
        self.change(Update::Metadata(StreamsGroupMetadataValue { epoch, ..metadata }), edit);
    }

    /// Computes a new target assignment if the current one is outdated. Returns an `AssignmentDelayed` status if the
    /// computation has to wait.
    pub(super) fn update_target(
        &mut self,
        topics: &CheckedTopics,
        edit: &mut Edit,
        turn: &GroupTurn,
    ) -> Option<Status> {
        let delayed = |cause| {
            StatusCode::AssignmentDelayed.with(format!("Assignment delayed due to the configured {cause}."))
        };
        if self.initial_delay_end_us.is_some() {
            return Some(delayed("initial rebalance delay"));
        }
        if self.target_metadata.assignment_epoch >= self.metadata.epoch {
            return None;
        }
        let settings = turn.config.streams.of(&self.id);
        // A negative age means that the clock was set back. In that case, assign immediately instead of waiting for the
        // clock to catch up.
        let age_ms = turn.now.wall_ms.saturating_sub(self.target_metadata.assignment_timestamp);
        if (0..i64::from(settings.assignment_interval_ms)).contains(&age_ms) {
            return Some(delayed("assignment interval"));
        }
        let standbys = usize::try_from(settings.standby_replicas).unwrap_or(0);
        for (id, target) in self.assign(topics.layout.as_ref().unwrap_or(&Layout::new()), standbys) {
            if self.targets.get(&id) != Some(&target) {
                self.change(Update::Target(id, Some(target)), edit);
            }
        }
        let metadata = StreamsGroupTargetAssignmentMetadataValue {
            assignment_epoch: self.metadata.epoch,
            assignment_timestamp: turn.now.wall_ms,
        };
        self.change(Update::TargetMetadata(metadata), edit);
        None
    }

    fn assign(&self, layout: &Layout, standbys: usize) -> Vec<(Str, Tasks)> {
        let no_target = Tasks::new();
        let candidates = self.members.iter().map(|(id, member)| Candidate {
            process_id: &member.process_id,
            previous: self.targets.get(id).unwrap_or(&no_target),
            offsets: self.task_offsets.get(id),
        });
        self.members
            .keys()
            .cloned()
            .zip(sticky::assign(layout, &Vec::from_iter(candidates), standbys))
            .collect()
    }
}
