//! The remote sizes, upload lags and failures of tiered topics, as Barnabas' brokers report them.

use std::collections::BTreeMap;

use client::messages::{DescribeConfigsRequest, DescribeConfigsResponse};
use protocol::extensions::status::{self, TIERED_TOPICS, TieredTopic};

/// The tiered topics that the user may describe, by name. A failure begins with its broker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TieredTopics(pub BTreeMap<String, TieredTopic>);

impl TieredTopics {
    /// The same request suits every broker. It needs Describe on the cluster.
    pub fn request() -> DescribeConfigsRequest {
        status::request("", &[TIERED_TOPICS])
    }

    /// Adds the share of one broker.
    pub fn add(&mut self, broker: i32, response: &DescribeConfigsResponse) {
        for (name, mut share) in status::values(response, TIERED_TOPICS).filter_map(TieredTopic::decode) {
            share.failure = share.failure.map(|failure| format!("broker {broker}: {failure}"));
            add_share(self.0.entry(name.to_owned()).or_default(), share);
        }
    }
}

fn add_share(sum: &mut TieredTopic, other: TieredTopic) {
    sum.remote_bytes = sum.remote_bytes.saturating_add(other.remote_bytes);
    sum.remote_segments = sum.remote_segments.saturating_add(other.remote_segments);
    sum.upload_lag_bytes = sum.upload_lag_bytes.saturating_add(other.upload_lag_bytes);
    sum.upload_lag_segments = sum.upload_lag_segments.saturating_add(other.upload_lag_segments);
    sum.loading_replicas = sum.loading_replicas.saturating_add(other.loading_replicas);
    sum.failing_replicas = sum.failing_replicas.saturating_add(other.failing_replicas);
    sum.failure = sum.failure.take().or(other.failure);
}
