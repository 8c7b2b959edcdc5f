//! Asks all brokers of a cluster that may be sick. Each question has a connection and a deadline of its own, so a broker
//! or a request that hangs delays no other.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::time::Duration;

use client::raw::Connection;
use client::{Cluster, Error};
use cluster_jobs::clients::OFFLINE;
use cluster_jobs::permissions::Resource;
use cluster_view::brokers::Brokers;
use cluster_view::first_to_answer;
use tokio::time::{Instant, timeout_at};

use crate::options::Parsed;
use crate::{ToolExit, connecting, own_command, units};

/// A frozen broker accepts connections, but does not answer the handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const TIMEOUT_MAX: Duration = Duration::from_secs(3600);

pub type Question<T> = Pin<Box<dyn Future<Output = Result<T, Error>> + Send>>;

pub struct EveryBroker {
    /// Begins with a broker that has answered.
    pub cluster: Cluster,
    /// The addresses of the brokers that are not fenced.
    pub online: BTreeMap<i32, String>,
    pub offline: Vec<i32>,
    /// The end of the option `--timeout`.
    pub deadline: Instant,
}

impl EveryBroker {
    /// Fails if no broker responds, or if the user may not describe the cluster and its configs.
    pub async fn find(parsed: &Parsed) -> Result<EveryBroker, ToolExit> {
        let timeout_ms = units::duration_ms(parsed.required("timeout")?)
            .map_err(|reason| ToolExit::error(format!("--timeout: {reason}")))?;
        let deadline = Instant::now() + Duration::from_millis(timeout_ms as u64).min(TIMEOUT_MAX);
        let given = connecting::cluster(parsed)?;
        let describe = async {
            let cluster = first_to_answer(&given).await?;
            Brokers::read(&cluster).await.map(|brokers| (cluster, brokers))
        };
        let servers = given.config().bootstrap_servers.join(",");
        let silent = |_| {
            ToolExit::error(format!("No broker responds at {servers}. Name another with --bootstrap-server."))
        };
        let (cluster, brokers) = timeout_at(deadline, describe).await.map_err(silent)??;
        if !brokers.may_describe || !brokers.may_describe_configs {
            let needs = Resource::Cluster.needs(&["Describe", "DescribeConfigs"], None);
            return Err(ToolExit::error(own_command::for_caller(&needs)));
        }
        let (online, offline): (Vec<_>, Vec<_>) = brokers.all.iter().partition(|broker| broker.is_online);
        let online = online.iter().map(|broker| (broker.id, broker.address())).collect();
        let offline = offline.iter().map(|broker| broker.id).collect();
        Ok(EveryBroker { cluster, online, offline, deadline })
    }

    /// Has an outcome for each broker, also for those that are offline.
    pub async fn ask<T: Send + 'static>(
        &self,
        question: fn(Connection, i32, Instant) -> Question<T>,
    ) -> BTreeMap<i32, Result<T, Error>> {
        let deadline = self.deadline;
        let mut tasks = Vec::new();
        for (id, address) in self.online.clone() {
            let own = self.cluster.with_own_connections();
            let task = async move {
                let silent = |_| Error::TimedOut(format!("{address} did not respond in time"));
                let connected_by = deadline.min(Instant::now() + CONNECT_TIMEOUT);
                let connection = timeout_at(connected_by, own.connect(&address)).await.map_err(silent)??;
                timeout_at(deadline, question(connection, id, deadline)).await.map_err(silent)?
            };
            tasks.push((id, tokio::spawn(client::boxed(task))));
        }
        let mut outcomes = BTreeMap::new();
        for (id, task) in tasks {
            outcomes.insert(id, task.await.expect("a panic ends the process"));
        }
        outcomes.extend(self.offline.iter().map(|id| (*id, Err(Error::Disconnected(OFFLINE.into())))));
        outcomes
    }
}
