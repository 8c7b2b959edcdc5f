//! The client programs. Each has one connection at a time, knows which requests it has sent, and checks the answers
//! against the invariants.

pub mod acls;
mod admin;
mod all_topics_client;
pub mod application;
pub mod balancer_operator;
mod broker_operator;
pub mod cluster_drills;
mod consuming;
mod controller_link;
mod coordinator;
pub mod copying;
pub mod counting;
pub mod elector;
mod exchange;
pub mod fence_requester;
mod fetch_checks;
mod fetch_sessions;
mod fetcher;
pub mod group_drills;
mod group_monitor;
mod history_reader;
pub mod invalid_requests;
pub mod isolated_leader;
mod keyed_consumer;
mod keyed_operator;
mod keyed_producer;
mod keyed_retries;
mod keyed_transactions;
mod log_dir_mover;
mod log_inspector;
mod member;
pub mod metered_consumer;
mod new_topic_client;
mod observer;
mod offsets;
mod producer;
pub mod queues;
mod quorum_admin;
pub mod rack_consumer;
mod raft_requests;
mod reassigner;
mod schema_producer;
pub mod stale_broker;
mod standalone_consumer;
pub mod stray_batches;
mod tiered_offset_client;
mod tiering_operator;
pub mod token_holder;
mod unclean_elections;

use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;

pub use admin::Admin;
pub use all_topics_client::AllTopicsClient;
pub use broker_operator::BrokerOperator;
pub use fetch_sessions::FetchSessionClient;
pub use fetcher::Fetcher;
pub use group_monitor::GroupMonitor;
pub use history_reader::HistoryReader;
pub use keyed_consumer::KeyedConsumer;
pub use keyed_operator::KeyedOperator;
pub use keyed_producer::KeyedProducer;
pub use keyed_retries::KeyedRetries;
pub use keyed_transactions::KeyedTransactions;
pub use log_dir_mover::LogDirMover;
pub use log_inspector::LogInspector;
pub use member::Member;
pub use new_topic_client::NewTopicClient;
pub use observer::Observer;
pub use producer::{Producer, over_quota};
pub use quorum_admin::QuorumAdmin;
pub use reassigner::Reassigner;
pub use schema_producer::SchemaProducer;
pub use standalone_consumer::StandaloneConsumer;
pub use stray_batches::StrayBatchClient;
pub use tiered_offset_client::TieredOffsetClient;
pub use tiering_operator::TieringOperator;
pub use unclean_elections::UncleanElections;

/// The listener for clients.
pub const CLIENTS: u16 = 0;
/// The listener for controllers. The quorum actor serves its connections.
pub const CONTROLLERS: u16 = 1;

/// The behaviour of a simulated client.
pub trait Program {
    /// Called at the wake-up time that the program has requested.
    fn wake(&mut self, api: &mut ClientContext<'_>);
    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply);
    /// Called when the connection has closed or could not be opened.
    fn on_closed(&mut self, api: &mut ClientContext<'_>);
    /// Called when fault injection has ended and `Model::faults_ended` is true. What the client does from now on counts
    /// toward `progress`.
    fn on_faults_ended(&mut self) {}
    /// Whether this client has made progress since fault injection ended.
    fn progress(&self, model: &crate::model::Model) -> Progress;
    /// The listener to which the program connects.
    fn listener(&self) -> u16 {
        CLIENTS
    }
    /// The principal of the program in runs with an authorizer. `None` stands for `User:ANONYMOUS`.
    fn principal(&self) -> Option<&'static str> {
        None
    }
    /// The name of the program in violation reports.
    fn name(&self) -> &'static str;
}
