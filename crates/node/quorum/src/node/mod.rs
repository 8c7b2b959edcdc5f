//! The actor. It passes each event to a subsystem or a handler, and carries out the work that the subsystems return.

mod active;
mod balancing;
mod clocks;
mod findings;
mod handlers;
mod health;
pub mod inspection;
mod local_broker;
mod metrics;
mod open;
mod peer_listeners;
mod recoveries;
mod step;
#[cfg(test)]
mod tests;
mod timers;

use std::sync::Arc;

use actor::config::NodeConfig;
use actor::loggers::Loggers;
use metadata::configs::StaticConfig;
use metadata::controller::Schedule;
use platform::Random;
use protocol::records::metadata::MetadataRecord;

use crate::subsystems::controller_channel::ControllerChannel;
use crate::subsystems::events::ClusterEvents;
use crate::subsystems::health::clocks::Clocks;
use crate::subsystems::health::{Isolation, NodeHealth};
use crate::subsystems::images::Images;
use crate::subsystems::listener::Listener;
use crate::subsystems::local_broker::LocalBroker;
use crate::subsystems::replica::Replica;
use active::Active;
use handlers::acl_changes::AclChange;
use handlers::audit::AuditedRequests;
use handlers::delayed_answers::DelayedAnswer;
use handlers::preferred_elections::Elections;
use handlers::reply::Waiting;
use handlers::resend::ClientRequests;
use handlers::voter_removals::VoterRemoval;

pub use open::QuorumOptions;

/// The actor that takes part in the quorum. Open it with `Quorum::open`, then pass it every event with
/// `step`.
#[derive(Debug)]
pub struct Quorum {
    node: Arc<NodeConfig>,
    config: Arc<StaticConfig>,
    random: Random,
    replica: Replica,
    images: Images,
    listener: Listener,
    health: NodeHealth,
    clocks: Clocks,
    isolation: Isolation,
    active: Option<Active>,
    bootstrap: Vec<MetadataRecord>,
    /// Responses that are waiting for their records to be committed and applied by every shard.
    waiting: Vec<Waiting>,
    /// Responses from a remote controller that are held back until this node knows the topics they mention.
    delayed_answers: Vec<DelayedAnswer>,
    /// Responses to committed changes of the ACLs that wait for the other brokers.
    acl_changes: Vec<AclChange>,
    audited: AuditedRequests,
    client_requests: ClientRequests,
    /// Sends requests to the active controller when it runs on another node.
    controller_channel: ControllerChannel,
    events: ClusterEvents,
    findings: findings::PassedFindings,
    local_broker: LocalBroker,
    elections: Elections,
    voter_removals: Vec<VoterRemoval>,
    loggers: Loggers,
    /// The voters and their leader, as the server last learned them.
    announced_voters: (raft::VoterSet, Option<types::NodeId>),
    /// The schedule of the active controller's periodic tasks.
    schedule: Schedule,
    stopping: bool,
    /// True once the actor has failed or has closed its log. It then ignores all further events.
    has_ended: bool,
}
