//! The brokers of a cluster, also those that are offline.

use std::ops::RangeInclusive;

use client::messages::{DescribeClusterRequest, MetadataRequest};
use client::raw::Connection;
use client::{AclOperation, ApiKey, Cluster, Error};

use crate::{allows, ask_any};

/// The first version of DescribeCluster that lists fenced brokers.
const VERSION_WITH_FENCED: i16 = 2;
/// The versions of Metadata that tell what the user may do on the cluster.
const VERSIONS_WITH_OPERATIONS: RangeInclusive<i16> = 8..=10;

pub struct Broker {
    pub id: i32,
    pub host: String,
    pub port: i32,
    pub rack: Option<String>,
    pub is_online: bool,
}

impl Broker {
    /// The address to connect to.
    pub fn address(&self) -> String {
        client::Broker { id: client::NodeId(self.id), host: self.host.clone(), port: self.port, rack: None }
            .address()
    }
}

#[derive(Default)]
pub struct Brokers {
    pub cluster_id: String,
    /// Sorted by id.
    pub all: Vec<Broker>,
    /// Whether the user may describe the cluster. Callers do not ask what would be refused, because each refusal
    /// is a line in the audit log.
    pub may_describe: bool,
    pub may_describe_configs: bool,
    /// True for an administrator, and in a cluster without ACLs.
    pub may_alter: bool,
}

impl Brokers {
    pub async fn read(cluster: &Cluster) -> Result<Brokers, Error> {
        let connection = cluster.any().await?;
        let brokers = match connection.version(ApiKey::DescribeCluster) {
            Ok(version) => described(cluster, version).await?,
            Err(_) => listed(cluster, connection.version(ApiKey::Metadata)?).await?,
        };
        // `Cluster` looks an address up only once, but a broker may come back at another one.
        let cached = cluster.metadata().brokers;
        let is_cached = |broker: &Broker| {
            cached
                .values()
                .any(|one| (one.id.0, &one.host, one.port) == (broker.id, &broker.host, broker.port))
        };
        if !brokers.all.iter().filter(|broker| broker.is_online).all(is_cached) {
            cluster.refresh(Some(&[])).await?;
        }
        Ok(brokers)
    }

    fn new(cluster_id: &str, mut all: Vec<Broker>, operations: i32) -> Brokers {
        all.sort_by_key(|broker| broker.id);
        Brokers {
            cluster_id: cluster_id.to_owned(),
            all,
            may_describe: allows(operations, AclOperation::Describe),
            may_describe_configs: allows(operations, AclOperation::DescribeConfigs),
            may_alter: allows(operations, AclOperation::Alter),
        }
    }

    pub fn get(&self, id: i32) -> Option<&Broker> {
        self.all.iter().find(|broker| broker.id == id)
    }

    pub fn online(&self) -> Vec<i32> {
        self.all.iter().filter(|broker| broker.is_online).map(|broker| broker.id).collect()
    }
}

/// Empty if the broker is too old to list fenced brokers.
pub async fn fenced_brokers(connection: &Connection) -> Result<Vec<i32>, Error> {
    let brokers =
        connection.call(&describe_request(connection.version(ApiKey::DescribeCluster)?)).await?.brokers;
    Ok(brokers.iter().filter(|broker| broker.is_fenced).map(|broker| broker.broker_id).collect())
}

fn describe_request(version: i16) -> DescribeClusterRequest {
    DescribeClusterRequest {
        include_cluster_authorized_operations: true,
        include_fenced_brokers: version >= VERSION_WITH_FENCED,
        ..Default::default()
    }
}

async fn described(cluster: &Cluster, version: i16) -> Result<Brokers, Error> {
    let response = ask_any(cluster, &describe_request(version)).await?;
    Error::check(response.error_code, response.error_message.as_ref())?;
    let all = response.brokers.into_iter().map(|one| Broker {
        id: one.broker_id,
        host: one.host.into(),
        port: one.port,
        rack: one.rack.map(String::from),
        is_online: !one.is_fenced,
    });
    Ok(Brokers::new(&response.cluster_id, all.collect(), response.cluster_authorized_operations))
}

async fn listed(cluster: &Cluster, version: i16) -> Result<Brokers, Error> {
    let request = MetadataRequest {
        topics: Some(Vec::new()),
        include_cluster_authorized_operations: VERSIONS_WITH_OPERATIONS.contains(&version),
        ..Default::default()
    };
    let response = ask_any(cluster, &request).await?;
    let all = response.brokers.into_iter().map(|one| Broker {
        id: one.node_id,
        host: one.host.into(),
        port: one.port,
        rack: one.rack.map(String::from),
        is_online: true,
    });
    let cluster_id = response.cluster_id.unwrap_or_default();
    Ok(Brokers::new(&cluster_id, all.collect(), response.cluster_authorized_operations))
}
