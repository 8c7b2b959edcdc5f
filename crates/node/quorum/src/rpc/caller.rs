//! The sender of a request to the quorum.

use actor::call::Call;
use actor::event::ShardId;
use actor::message::{RequestContext, WorkId};
use protocol::ApiKey;

use super::envelope::Inner;

/// The sender of a request, to which the response must be delivered.
#[derive(Clone, Debug)]
pub(crate) enum Caller {
    /// A shard of this node, acting on behalf of one of its clients or on its own behalf.
    Shard { shard: ShardId, id: WorkId, context: Box<RequestContext> },
    /// A peer connected directly to this actor, with the name of the listener that it connected to.
    Connection(Call, String),
    /// A client of another broker. That broker has connected to this actor and forwarded the request in an Envelope.
    Enveloped(Call, String, Inner),
    /// A shard that needs producer ids.
    ProducerIds(ShardId),
}

impl Caller {
    pub fn version(&self) -> i16 {
        match self {
            Caller::Shard { context, .. } => context.api_version,
            Caller::Connection(call, _) => call.api_version,
            Caller::Enveloped(_, _, inner) => inner.api_version,
            Caller::ProducerIds(_) => ApiKey::AllocateProducerIds.versions().max,
        }
    }

    /// Whether the request came from one of this node's shards, either for the shard itself or on behalf of a client.
    /// Such requests are forwarded if another node is the active controller.
    pub fn is_own(&self) -> bool {
        matches!(self, Caller::Shard { .. } | Caller::ProducerIds(_))
    }

    /// Whether this node makes the request in its own name.
    pub fn is_this_node(&self) -> bool {
        match self {
            Caller::Shard { context, .. } => context.acts_as_node,
            Caller::ProducerIds(_) => true,
            Caller::Connection(..) | Caller::Enveloped(..) => false,
        }
    }

    /// The listener that the request came in on.
    pub fn listener(&self) -> Option<&str> {
        match self {
            Caller::Connection(_, listener) | Caller::Enveloped(_, listener, _) => Some(listener),
            Caller::Shard { .. } | Caller::ProducerIds(_) => None,
        }
    }

    /// Whether the request came through a broker rather than directly to the controller. If so, the broker has already
    /// validated it.
    pub fn is_forwarded(&self) -> bool {
        !matches!(self, Caller::Connection(..))
    }
}
