//! Sends a client's request to the next controller if this node loses the leadership while it decides the request.
//! A broker of Kafka does the same, so some clients do not retry NOT_CONTROLLER.

use std::collections::BTreeMap;

use actor::event::ShardId;
use actor::message::WorkId;
use protocol::{Request, Response};
use raft::RoleName;

use crate::node::Quorum;
use crate::rpc::caller::Caller;
use crate::rpc::refusals::says_not_controller;

/// The unanswered requests of this node's clients, as they arrived.
#[derive(Debug, Default)]
pub(crate) struct ClientRequests(BTreeMap<(ShardId, WorkId), Request>);

impl ClientRequests {
    pub fn keep(&mut self, caller: &Caller, request: &Request) {
        if let Some(key) = key(caller) {
            self.0.insert(key, request.clone());
        }
    }

    pub fn take(&mut self, caller: &Caller) -> Option<Request> {
        self.0.remove(&key(caller)?)
    }
}

/// A node repeats its own requests itself, with its current state.
fn key(caller: &Caller) -> Option<(ShardId, WorkId)> {
    match caller {
        Caller::Shard { shard, id, context } if !context.acts_as_node => Some((*shard, *id)),
        _ => None,
    }
}

impl Quorum {
    /// Forgets the request that `response` is for, and returns it if the next controller has to decide it.
    pub(crate) fn request_to_resend(&mut self, caller: &Caller, response: &Response) -> Option<Request> {
        let request = self.client_requests.take(caller)?;
        let is_deposed = self.replica.raft().role() != RoleName::Leader && !self.stopping;
        (is_deposed && says_not_controller(response)).then_some(request)
    }
}
