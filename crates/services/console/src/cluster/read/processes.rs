//! The CPU time and the memory of the brokers' processes, which only Barnabas reports.

use std::collections::BTreeMap;

use client::Cluster;
use cluster_view::configs;
use futures_util::future::join_all;
use protocol::extensions::status::{PROCESS_USAGE, ProcessUsage};

/// Leaves out the brokers that do not report their usage.
pub async fn process_usages(cluster: &Cluster, brokers: &[i32]) -> BTreeMap<i32, ProcessUsage> {
    let of_broker = async |&broker: &i32| {
        let found = configs::of_broker(cluster, broker, Some(PROCESS_USAGE)).await.ok()?;
        Some((broker, ProcessUsage::decode(configs::value(&found, PROCESS_USAGE)?)?))
    };
    join_all(brokers.iter().map(of_broker)).await.into_iter().flatten().collect()
}
