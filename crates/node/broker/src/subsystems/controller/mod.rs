//! A shard's requests to the controller that wait for a response.

mod topic_creation;

use std::collections::BTreeSet;

use actor::call::Call;
use actor::event::DirectoryIndex;
use actor::message::{Message, RequestContext, WorkId};
use actor::requests::alter_configs::LocallyAnsweredResource;
use protocol::{Request, Str};
use types::TopicIdPartition;

use crate::runtime::{NEVER, Purgatory, Turn};

/// A request that waits for the controller. The variant says how the shard uses the response.
#[derive(Debug)]
pub(crate) enum ControllerWait {
    /// Send the response to the client.
    Forwarded(Call),
    /// Send the response to the client, together with the answers for resources that were not sent to the controller.
    Configs(Call, Vec<LocallyAnsweredResource>),
    /// Apply the response to the proposed changes of in-sync sets.
    Alterations(Vec<AskedAlteration>),
    /// The response confirms or rejects these assignments of replicas to log directories.
    Assignments(Vec<(TopicIdPartition, DirectoryIndex)>),
    /// The request creates these topics automatically. No client waits for the response, so log any errors in it.
    Topics(Vec<Str>),
}

/// Identifies a proposed change to an in-sync set: the partition and the proposal's number.
pub(crate) type AskedAlteration = (TopicIdPartition, u64);

#[derive(Default)]
pub(crate) struct ControllerCalls {
    waiting: Purgatory<ControllerWait>,
    /// Topics that are being created automatically.
    creating_topics: BTreeSet<Str>,
    /// The coordinators' topics that a client has needed, and for which there were too few brokers.
    uncreatable_topics: BTreeSet<&'static str>,
}

impl ControllerCalls {
    pub fn send(&mut self, turn: &mut Turn, context: RequestContext, request: Request, wait: ControllerWait) {
        let id = turn.new_work();
        self.waiting.insert(id, NEVER, wait);
        turn.send_quorum(Message::ControllerRequest { id, context, request: Box::new(request) });
    }

    /// Ends the call that a response belongs to.
    pub fn take(&mut self, id: WorkId) -> Option<ControllerWait> {
        self.waiting.take(id)
    }

    pub fn waiting_count(&self) -> usize {
        self.waiting.len()
    }

    pub fn is_creating(&self, topic: &Str) -> bool {
        self.creating_topics.contains(topic)
    }
}
