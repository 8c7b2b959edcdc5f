//! Connects a client to whichever leader or coordinator it needs next. Like a real client, it caches their locations
//! until a request fails, so deposed leaders receive requests too.

use std::collections::BTreeMap;

use actor::response_error::first_error;
use protocol::ErrorCode;
use types::TopicIdPartition;

use super::job_name;
use crate::commands::{ClientContext, Reply};
use crate::invariants::exactly_once::TOPIC;
use crate::model::{Model, partition_of_key};
use crate::world::{MachineIndex, SECOND};

/// How long a client waits for an answer before it closes the connection. The request may still be carried out later.
pub const REQUEST_TIMEOUT: u64 = SECOND;

/// The node to which a request must be sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    AnyNode,
    /// The leader of this partition of the copiers' output topic.
    Leader(i64),
    /// The leader of this partition of a topic.
    Partition(&'static str, i32),
    /// The transaction coordinator of this job.
    Transaction(i64),
    /// The group coordinator of this job.
    Group(i64),
}

impl Target {
    pub fn partition(self, model: &Model) -> Option<TopicIdPartition> {
        match self {
            Target::AnyNode => None,
            Target::Leader(index) => Target::Partition(TOPIC, index as i32).partition(model),
            Target::Partition(topic, partition) => {
                Some(TopicIdPartition { topic_id: *model.exactly_once.topic_ids.get(topic)?, partition })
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

/// The request of a client that sends one at a time. After an error or a timeout, it looks its target up again.
#[derive(Default)]
pub struct Call {
    router: Router,
    asked: Option<Target>,
}

impl Call {
    /// Connects to the target, and wakes the client if the request that it sends next gets no answer in time.
    pub fn begin(&mut self, api: &mut ClientContext<'_>, target: Target) {
        self.router.connect(api, target);
        self.asked = Some(target);
        api.wake_in(REQUEST_TIMEOUT);
    }

    /// Returns the first error of the response.
    pub fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: &Reply) -> ErrorCode {
        let (error, target) = (first_error(&reply.response), self.asked.take().expect("a request was sent"));
        api.count_error(reply.response.api_key(), error.code());
        // A real client also refreshes its metadata now and then, which leads it away from a deposed leader.
        // An unstable offset comes from the right coordinator.
        if !matches!(error, ErrorCode::None | ErrorCode::UnstableOffsetCommit) || api.random.one_in(10) {
            self.router.forget(target);
        }
        error
    }

    /// Closes the connection if a request waits for its answer. Returns whether one did.
    pub fn give_up(&mut self, api: &mut ClientContext<'_>) -> bool {
        if self.asked.is_none() {
            return false;
        }
        self.router.close(api);
        self.on_closed()
    }

    /// Returns whether a request has lost its answer.
    pub fn on_closed(&mut self) -> bool {
        self.router.on_closed();
        self.asked.take().map(|target| self.router.forget(target)).is_some()
    }
}
