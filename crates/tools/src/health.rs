//! The health of a cluster: the leader of the metadata log, the available brokers, and the partitions that
//! lack a leader or replicas.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::ToolExit;
use crate::connecting::block_on;
use crate::live::{View, local_cluster, query};

/// The state of a cluster as its brokers report it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Health {
    /// Node id of the active controller; -1 if there is none.
    pub leader: i32,
    /// True if a broker responds but the controllers do not. The other fields then show the last state that this broker
    /// received.
    pub controllers_unreachable: bool,
    /// Registered brokers that are not fenced, by node id.
    pub brokers: Vec<i32>,
    /// The brokers in `brokers` that respond, each with the number of partitions that it leads.
    pub answering: BTreeMap<i32, usize>,
    /// Failed log directories: broker and path.
    pub failed_directories: Vec<(i32, String)>,
    pub partitions: usize,
    pub without_leader: usize,
    /// Partitions with fewer in-sync replicas than replicas.
    pub under_replicated: usize,
}

/// Queries the cluster at these bootstrap servers (`host:port,…`). `file` has the client's properties, if the cluster is
/// secured. If no server responds within `timeout`, returns an error message for the operator.
pub fn health(servers: &str, file: Option<&str>, timeout: Duration) -> Result<Health, String> {
    block_on(async { query(&local_cluster(servers, file)?, timeout).await })
        .map(|view| Health::from(&view))
        .map_err(|stop| match stop {
            ToolExit::Usage(text) | ToolExit::Error(text) => text,
            ToolExit::Code(code) => format!("code {code}"),
        })
}

impl From<&View> for Health {
    fn from(view: &View) -> Health {
        let available = || view.nodes.iter().filter(|(_, node)| node.address.is_some());
        let failed =
            available().flat_map(|(id, node)| node.failed_directories.iter().map(|path| (*id, path.clone())));
        let under_replicated =
            view.unhealthy_partitions.iter().filter(|one| one.in_sync.len() < one.replicas.len());
        Health {
            leader: view.leader,
            controllers_unreachable: view.controllers_error.is_some(),
            brokers: available().map(|(id, _)| *id).collect(),
            answering: available()
                .filter(|(_, node)| node.answers)
                .map(|(id, node)| (*id, node.leads))
                .collect(),
            failed_directories: failed.collect(),
            partitions: view.partitions,
            without_leader: view.unhealthy_partitions.iter().filter(|one| one.leader.is_none()).count(),
            under_replicated: under_replicated.count(),
        }
    }
}
