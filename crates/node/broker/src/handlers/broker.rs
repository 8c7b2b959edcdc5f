//! What the handlers serve requests from. A handler that takes `&Broker` changes no data. One that takes `&mut Broker` can
//! call the subsystems, but their state is private to them.

use std::sync::Arc;

use actor::config::NodeConfig;
use actor::event::ShardId;
use actor::loggers::Loggers;
use platform::Random;

use super::client_telemetry;
use super::requests::Requests;
use crate::cluster::Cluster;
use crate::partitions::Partitions;
use crate::runtime::Turn;
use crate::subsystems::controller::ControllerCalls;
use crate::subsystems::coordinators::{Coordinators, ProducerIds};
use crate::subsystems::fetch::Fetches;
use crate::subsystems::logs::{LogDirectories, Logs, OpenLogs, ShardLogs};
use crate::subsystems::quotas::Quotas;
use crate::subsystems::remote::Remote;
use crate::subsystems::repair::Repairs;
use crate::subsystems::replication::Replication;
use crate::subsystems::shares::Shares;
use crate::subsystems::transactions::Transactions;
use crate::subsystems::validation::Validation;

/// The service reports every second. The lag in an older report would hide that it has stopped.
const REPORT_AGE_MAX_MS: i64 = 5_000;

pub(crate) struct Broker {
    pub cluster: Cluster,
    pub partitions: Partitions,
    pub requests: Requests,
    pub controller: ControllerCalls,
    pub logs: Logs,
    pub remote: Remote,
    pub repairs: Repairs,
    pub replication: Replication,
    pub fetches: Fetches,
    pub coordinators: Coordinators,
    pub producer_ids: ProducerIds,
    pub transactions: Transactions,
    pub shares: Shares,
    pub validation: Validation,
    pub quotas: Quotas,
    /// Receives and stores client telemetry. `None` on every shard except shard 0.
    pub telemetry: Option<telemetry::Receiver>,
    pub loggers: Loggers,
    /// The services of this node that have failed recently, with the reasons.
    pub service_failures: Arc<[(&'static str, String)]>,
    pub checks: crate::subsystems::findings::Checks,
    /// The findings of this node.
    pub findings: Arc<[actor::findings::Report]>,
    /// The findings of the active controller, if that is no broker.
    pub controller_findings: Arc<[actor::findings::Report]>,
    /// Where the node's services listen, as text for clients.
    pub service_addresses: Arc<str>,
    /// The last report of the mirror service, and the monotonic time in microseconds until which it counts.
    pub mirror_report: Option<(u64, Arc<str>)>,
    /// `None` if the node makes no backups.
    pub backup_report: Option<Arc<str>>,
}

impl Broker {
    pub fn new(id: ShardId, node: Arc<NodeConfig>, random: &Random, logs: ShardLogs) -> Broker {
        Broker {
            partitions: Partitions::new(node.shards),
            requests: Requests::new(&node),
            controller: ControllerCalls::default(),
            logs: Logs::new(&node, id, logs),
            remote: Remote::default(),
            repairs: Repairs::default(),
            // The clone of `random` yields the same sequence as the original. This is harmless, because the two
            // generators are used for unrelated purposes.
            replication: Replication::new(id, &node, random.clone()),
            fetches: Fetches::new(&node),
            coordinators: Coordinators::new(&node),
            producer_ids: ProducerIds::default(),
            transactions: Transactions::new(&node, random),
            shares: Shares::default(),
            validation: Validation::default(),
            quotas: Quotas::new(id, &node),
            telemetry: client_telemetry::receiver(id, &node),
            loggers: Loggers::new(node.settings.log_levels.clone()),
            service_failures: Arc::default(),
            findings: Arc::default(),
            controller_findings: Arc::default(),
            checks: Default::default(),
            service_addresses: Arc::default(),
            mirror_report: None,
            backup_report: None,
            cluster: Cluster::new(node, id),
        }
    }

    pub fn open_logs(&mut self) -> OpenLogs<'_> {
        self.logs.open_logs(&self.cluster, &mut self.partitions)
    }

    pub fn log_directories(&mut self) -> LogDirectories<'_> {
        self.logs.log_directories(&self.cluster, &mut self.partitions)
    }

    pub(crate) fn on_mirror_report(&mut self, turn: &Turn, report: Arc<str>) {
        self.mirror_report = Some((turn.after_ms(REPORT_AGE_MAX_MS), report));
    }
}
