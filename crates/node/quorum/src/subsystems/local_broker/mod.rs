//! This node as the active controller sees it: its registrations, its heartbeats with their reports, and its shutdown.

mod controlled_shutdown;
mod lifecycle;
mod link_reports;
mod log_reports;
mod registration;
mod remote_registration;
mod size_reports;
mod unexplained_topics;

use std::collections::BTreeSet;
use std::sync::Arc;

use actor::config::NodeConfig;
use metadata::configs::StaticConfig;
use protocol::extensions::heartbeat::links::LinkReport;
use types::Uuid;

use controlled_shutdown::ControlledShutdown;
use lifecycle::State;
use log_reports::LogReports;
use remote_registration::RequestTimes;
use size_reports::SizeReports;

pub(crate) use lifecycle::LocalRequest;
pub(crate) use unexplained_topics::UnexplainedTopics;

/// The progress of this node's broker in joining or leaving the cluster, and what it has to report.
#[derive(Debug)]
pub(crate) struct LocalBroker {
    node: Arc<NodeConfig>,
    config: Arc<StaticConfig>,
    state: State,
    /// The broker epoch from before this broker restarted, or -1 if it did not shut down cleanly.
    previous_epoch: i64,
    was_ready: bool,
    request_times: RequestTimes,
    controlled_shutdown: ControlledShutdown,
    incarnation_id: Uuid,
    /// Ids of the log directories that have failed.
    offline_log_directories: BTreeSet<Uuid>,
    unexplained_topics: UnexplainedTopics,
    log_reports: LogReports,
    size_reports: SizeReports,
    /// Which brokers this node's broker can reach.
    links: Arc<LinkReport>,
}

impl LocalBroker {
    pub fn new(
        node: Arc<NodeConfig>,
        config: Arc<StaticConfig>,
        incarnation_id: Uuid,
        previous_epoch: i64,
        unexplained_topics: UnexplainedTopics,
    ) -> LocalBroker {
        LocalBroker {
            state: if node.is_broker { State::Starting } else { State::NoBroker },
            request_times: RequestTimes::new(&config),
            node,
            config,
            previous_epoch,
            incarnation_id,
            unexplained_topics,
            was_ready: false,
            controlled_shutdown: ControlledShutdown::NotStarted,
            offline_log_directories: BTreeSet::new(),
            log_reports: LogReports::default(),
            size_reports: SizeReports::default(),
            links: Arc::default(),
        }
    }

    pub fn incarnation_id(&self) -> Uuid {
        self.incarnation_id
    }

    pub fn was_ready(&self) -> bool {
        self.was_ready
    }
}
