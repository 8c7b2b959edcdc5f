//! Tells members which host serves which partitions, so that they can route interactive queries. A member has an
//! endpoint if its application sets `application.server`.

use protocol::Str;
use protocol::messages::streams_group_heartbeat_response::{Endpoint, EndpointToPartitions, TopicPartition};

use super::group::StreamsGroup;
use super::tasks;
use super::topology::{Topology, inputs};
use crate::runtime::Topics;

impl StreamsGroup {
    /// Called when a member or its tasks change. If that member has an endpoint, raises `endpoints_epoch` so that all
    /// members are sent the endpoint list again.
    pub(super) fn outdate_endpoints(&mut self, member_id: &Str) {
        if self.members.get(member_id).is_some_and(|member| member.user_endpoint.is_some()) {
            self.endpoints_epoch = self.endpoints_epoch.checked_add(1).unwrap_or(1);
        }
    }

    pub(super) fn endpoints(&self, topology: &Topology, topics: &dyn Topics) -> Vec<EndpointToPartitions> {
        let mut endpoints = Vec::new();
        for (id, member) in &self.members {
            let (Some(endpoint), Some(current)) = (&member.user_endpoint, self.assignments.get(id)) else {
                continue;
            };
            let lists = tasks::to_lists(current.assigned.keys(), |id, tasks| {
                partitions(topology, &id, &tasks, topics)
            });
            let [active_partitions, standby_partitions, _] = lists.map(|list| list.concat());
            let user_endpoint = Endpoint { host: endpoint.host.clone(), port: endpoint.port };
            endpoints.push(EndpointToPartitions { user_endpoint, active_partitions, standby_partitions });
        }
        endpoints
    }
}

/// The partitions that these tasks of a subtopology read. A topic may have fewer partitions than there are tasks.
fn partitions(topology: &Topology, id: &Str, tasks: &[i32], topics: &dyn Topics) -> Vec<TopicPartition> {
    let of_topic = |topic: &Str| {
        let count = topics.partition_count(topic).unwrap_or(0);
        TopicPartition {
            topic: topic.clone(),
            partitions: tasks.iter().copied().filter(|task| *task < count).collect(),
        }
    };
    let topics = topology.subtopology(id).into_iter().flat_map(inputs).map(of_topic);
    topics.filter(|topic| !topic.partitions.is_empty()).collect()
}
