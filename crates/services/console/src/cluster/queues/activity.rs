//! What the leaders know about the records of share groups, which only Barnabas' brokers report.

use std::collections::BTreeMap;

use client::{Cluster, Str};
use cluster_view::ask;
use futures_util::future::join_all;
use protocol::extensions::status::SHARE_ACTIVITY;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::configs::{BATCH_GROUPS, request};

/// One partition of one group.
#[derive(Deserialize)]
pub struct Activity {
    pub topic: String,
    pub partition: i32,
    pub acquired: i64,
    pub delayed: i64,
    pub redelivered: i64,
    pub holders: Vec<Holder>,
    pub slowest_key: Option<SlowestKey>,
    pub dead_letter_failure: Option<String>,
}

/// The key of an ordered queue behind which most records wait.
#[derive(Clone, Copy, Deserialize, Serialize, ToSchema)]
pub struct SlowestKey {
    /// The key's first unfinished record.
    pub offset: i64,
    pub waiting: i64,
    /// Whether the look-ahead is used up, so that later records of other keys wait too.
    pub delays_others: bool,
}

#[derive(Deserialize)]
pub struct Holder {
    pub member: String,
    pub acquired: i64,
    pub redelivered: i64,
}

/// The partitions of each group. A group is missing if no broker tells the caller about it, and all are if one fails.
pub async fn read(cluster: &Cluster, groups: &[Str]) -> BTreeMap<Str, Vec<Activity>> {
    let mut all: BTreeMap<Str, Vec<Activity>> = BTreeMap::new();
    if groups.is_empty() {
        return all;
    }
    let brokers = cluster.refresh(Some(&[])).await.map(|metadata| metadata.brokers).unwrap_or_default();
    for batch in groups.chunks(BATCH_GROUPS) {
        let request = request(batch, SHARE_ACTIVITY);
        let responses = join_all(brokers.iter().map(|broker| ask(cluster, broker.node_id, &request))).await;
        if responses.iter().any(Result::is_err) {
            return BTreeMap::new();
        }
        for result in responses.into_iter().flatten().flat_map(|response| response.results) {
            let configs = result.configs.iter().filter(|config| config.name == *SHARE_ACTIVITY);
            for value in configs.filter_map(|config| config.value.as_deref()) {
                // A broker without a partition of the group answers `{}`.
                all.entry(result.resource_name.detached())
                    .or_default()
                    .extend(serde_json::from_str::<Activity>(value).ok());
            }
        }
    }
    all
}
