//! What `barnabas cluster` needs to know of the cluster in its folder: which nodes serve, and what is wrong.

use std::collections::BTreeMap;
use std::time::Duration;

pub use ::health::{Facts, Finding, Problem, Quorum, findings_text};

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
    pub partitions: usize,
    pub findings: Vec<Finding>,
}

/// Queries the cluster at these bootstrap servers (`host:port,…`). `file` has the client's properties, if the cluster is
/// secured. If no server responds within `timeout`, returns an error message for the operator.
pub fn health(servers: &str, file: Option<&str>, timeout: Duration) -> Result<Health, String> {
    block_on(async { query(&local_cluster(servers, file)?, file, timeout).await })
        .map(|view| Health::from(&view))
        .map_err(|stop| match stop {
            ToolExit::Usage(text) | ToolExit::Error(text) => text,
            ToolExit::Code(code) => format!("code {code}"),
        })
}

impl From<&View> for Health {
    fn from(view: &View) -> Health {
        let available = || view.nodes.iter().filter(|(_, node)| node.address.is_some());
        Health {
            leader: view.leader,
            controllers_unreachable: view
                .findings
                .iter()
                .any(|finding| finding.problem() == Some(&Problem::NoController)),
            brokers: available().map(|(id, _)| *id).collect(),
            answering: available()
                .filter(|(_, node)| node.answers)
                .map(|(id, node)| (*id, node.leads))
                .collect(),
            partitions: view.partitions,
            findings: view.findings.clone(),
        }
    }
}
