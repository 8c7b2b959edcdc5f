//! Connects a client to whichever leader or coordinator it needs next. Like a real client, it caches their locations
//! until a request fails, so deposed leaders receive requests too.

use std::collections::BTreeMap;

use types::TopicIdPartition;

use super::job_name;
use crate::commands::ClientContext;
use crate::model::{Model, partition_of_key};
use crate::world::{MachineIndex, SECOND};

/// How long a client waits for an answer before it closes the connection. The request may still be carried out later.
pub const REQUEST_TIMEOUT: u64 = SECOND;

/// The node to which a request must be sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    AnyNode,
    /// The leader of this partition of the output topic.
    Leader(i64),
    /// The transaction coordinator of this job.
    Transaction(i64),
    /// The group coordinator of this job.
    Group(i64),
}

impl Target {
    pub fn partition(self, model: &Model) -> Option<TopicIdPartition> {
        match self {
            Target::AnyNode => None,
            Target::Leader(index) => {
                Some(TopicIdPartition { topic_id: model.exactly_once.topic_id?, partition: index as i32 })
            }
            Target::Transaction(job) => partition_of_key(model.exactly_once.state_topic?, &job_name(job)),
            Target::Group(job) => model.partition_of_group(&job_name(job)),
        }
    }
}

#[derive(Default)]
pub struct Router {
    known: BTreeMap<Target, MachineIndex>,
    connected: Option<MachineIndex>,
}

impl Router {
    /// Connects to the node that serves `target`, or to a random node if the target's partition has no leader.
    pub fn connect(&mut self, api: &mut ClientContext<'_>, target: Target) {
        let machine = *self.known.entry(target).or_insert_with(|| {
            let leader = target.partition(api.model).and_then(|id| api.model.partitions.get(&id)?.leader);
            leader.unwrap_or_else(|| api.random.below(api.model.nodes as u64) as usize)
        });
        if self.connected != Some(machine) {
            self.close(api);
            api.connect_to(Some(machine));
            self.connected = Some(machine);
        }
        api.machine = self.connected;
    }

    /// Forgets the cached node for this target, so that the next request goes to its current leader.
    pub fn forget(&mut self, target: Target) {
        self.known.remove(&target);
    }

    pub fn close(&mut self, api: &mut ClientContext<'_>) {
        if self.connected.take().is_some() {
            api.close();
        }
    }

    pub fn on_closed(&mut self) {
        self.connected = None;
    }
}
