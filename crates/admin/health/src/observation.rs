//! Asks a cluster for the facts. Each broker is asked on a connection of its own, and all at once under one deadline, so a
//! broker that hangs is reported after that deadline and delays nothing else.

use std::time::Duration;

use client::{Cluster, Error};
use cluster_view::disks::Disks;
use cluster_view::layout::Layout;
use cluster_view::{Connections, controller, first_to_answer, no_broker_responds};
use tokio::time::timeout;

use crate::{Checks, Facts, Finding, Quorum};

/// How long the controllers and each broker have to answer.
pub(crate) const NODE_TIMEOUT: Duration = Duration::from_secs(3);

/// The facts, with the view from which they come.
pub struct Observation {
    pub facts: Facts,
    /// Without the groups.
    pub layout: Layout,
    pub disks: Disks,
    /// Why the controllers have not described the quorum.
    pub quorum_error: Option<Error>,
    /// Whether the user has DescribeConfigs on the cluster.
    pub may_describe_configs: bool,
    /// A client that knows the brokers of `layout`.
    pub(crate) cluster: Cluster,
}

impl Observation {
    /// The one list of what is wrong, the worst first.
    pub fn findings(&self) -> Vec<Finding> {
        self.facts.findings()
    }

    /// The number of topics that the user may not describe, so that their problems are missing from the findings.
    pub fn unchecked_topics(&self) -> usize {
        // For an administrator, such a topic is being created or deleted.
        if self.layout.brokers.may_alter { 0 } else { self.disks.unlisted_topics.len() }
    }
}

/// Fails if no broker sends its metadata within `metadata_timeout`. After that, a node has the same time for each
/// of two rounds of requests, but at most three seconds. Uses none of the connections of `cluster`, on which other
/// requests may wait. If the first broker reaches no controller and another does, the check is repeated there.
pub async fn observe(cluster: &Cluster, metadata_timeout: Duration) -> Result<Observation, Error> {
    let first = observe_once(cluster, metadata_timeout).await?;
    let responding = Vec::from_iter(first.disks.of_brokers.keys().copied());
    if first.facts.quorum != Quorum::NoController || responding.is_empty() {
        return Ok(first);
    }
    let Some((other, cut_off)) = controller::second_opinion(&first.cluster, &responding).await else {
        return Ok(first);
    };
    let mut second = observe_once(&other, metadata_timeout).await?;
    second.facts.brokers_without_controller = cut_off;
    Ok(second)
}

async fn observe_once(given: &Cluster, metadata_timeout: Duration) -> Result<Observation, Error> {
    let first = async {
        let cluster = first_to_answer(given).await?;
        Layout::without_groups(&cluster).await.map(|layout| (cluster, layout))
    };
    let (cluster, layout) =
        timeout(metadata_timeout, first).await.map_err(|_| no_broker_responds(given))??;
    let connections = Connections::Own(metadata_timeout.min(NODE_TIMEOUT));
    let forwarding = cluster.with_own_connections();
    let online = layout.brokers.online();
    // A user who may not describe the cluster asks too. The refusals show that the nodes respond, and why they tell nothing.
    let (checks, disks) = tokio::join!(
        Checks::read(connections, &cluster, Some(&forwarding), &layout),
        Disks::read_on(connections, &cluster, &online, &layout.topics)
    );
    let facts = Facts::new(&layout, &checks, &disks);
    let may_describe_configs = layout.brokers.may_describe_configs;
    Ok(Observation { facts, layout, disks, quorum_error: checks.quorum_error, may_describe_configs, cluster })
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use client::ClientConfig;

    use super::*;

    /// A socket that listens and never accepts is what a frozen broker looks like.
    #[tokio::test]
    async fn a_broker_that_hangs_does_not_keep_the_next_from_being_tried() {
        let frozen = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let bootstrap_servers =
            frozen.iter().map(|socket| socket.local_addr().unwrap().to_string()).collect();
        let hour = Duration::from_secs(3600);
        let config = ClientConfig {
            bootstrap_servers,
            connect_timeout: hour,
            request_timeout: hour,
            ..Default::default()
        };
        let error = observe(&Cluster::new(config), Duration::from_secs(2)).await.err().unwrap();
        assert!(error.to_string().starts_with("no broker responds at 127.0.0.1:"), "{error}");
        for socket in frozen {
            socket.set_nonblocking(true).unwrap();
            socket.accept().expect("a connection of the check");
        }
    }
}
