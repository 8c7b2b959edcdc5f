//! The state of tiered topics. Kafka's protocol has no request for it, so it is a read-only config of Barnabas' brokers.
//! Other brokers return nothing for its name.

use std::collections::BTreeMap;

use client::messages::describe_configs_request::DescribeConfigsResource;
use client::messages::{DescribeConfigsRequest, DescribeConfigsResponse};

use crate::requests::BROKER;
use crate::{EXAMPLES_MAX, Problem};

const NAME: &str = "barnabas.remote.status";

/// What brokers report about one tiered topic. Sizes and lags are those of the partitions' leaders.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TieredTopic {
    pub remote_bytes: i64,
    pub remote_segments: i64,
    /// Closed segments that are not uploaded yet.
    pub upload_lag_bytes: i64,
    pub upload_lag_segments: i64,
    /// Replicas that have not read their list of remote segments yet.
    pub loading_replicas: usize,
    /// Replicas whose uploads, deletions or remote reads fail at present.
    pub failing_replicas: usize,
    /// Why one of them fails, with its broker.
    pub failure: Option<String>,
}

/// The tiered topics that the user may describe, by name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TieredTopics(pub BTreeMap<String, TieredTopic>);

impl TieredTopics {
    /// The same request suits every broker. It needs Describe on the cluster.
    pub fn request() -> DescribeConfigsRequest {
        let resource = DescribeConfigsResource {
            resource_type: BROKER,
            resource_name: "".into(),
            configuration_keys: Some(vec![NAME.into()]),
        };
        DescribeConfigsRequest { resources: vec![resource], ..Default::default() }
    }

    /// Adds the share of one broker.
    pub fn add(&mut self, broker: i32, response: &DescribeConfigsResponse) {
        let configs = response.results.iter().flat_map(|result| &result.configs);
        let values =
            configs.filter(|config| config.name == *NAME).filter_map(|config| config.value.as_deref());
        for (name, share) in values.filter_map(|value| parse(broker, value)) {
            self.0.entry(name.to_owned()).or_default().add(share);
        }
    }

    pub(crate) fn problems(&self) -> Vec<Problem> {
        let mut problems = Vec::new();
        if let Some((count, topics)) = self.count(|topic| topic.failing_replicas) {
            let reason = self.0.values().find_map(|topic| topic.failure.clone()).unwrap_or_default();
            problems.push(Problem::TieredStorageFailing { count, topics, reason });
        }
        if let Some((count, topics)) = self.count(|topic| topic.loading_replicas) {
            problems.push(Problem::TieredStorageLoading { count, topics });
        }
        problems
    }

    /// The sum of a count and examples of its topics, unless it is zero.
    fn count(&self, of_topic: fn(&TieredTopic) -> usize) -> Option<(usize, Vec<String>)> {
        let count = self.0.values().map(of_topic).fold(0, usize::saturating_add);
        let affected = self.0.iter().filter(|(_, topic)| of_topic(topic) > 0);
        (count > 0).then(|| (count, affected.take(EXAMPLES_MAX).map(|(name, _)| name.clone()).collect()))
    }
}

impl TieredTopic {
    fn add(&mut self, other: TieredTopic) {
        self.remote_bytes = self.remote_bytes.saturating_add(other.remote_bytes);
        self.remote_segments = self.remote_segments.saturating_add(other.remote_segments);
        self.upload_lag_bytes = self.upload_lag_bytes.saturating_add(other.upload_lag_bytes);
        self.upload_lag_segments = self.upload_lag_segments.saturating_add(other.upload_lag_segments);
        self.loading_replicas = self.loading_replicas.saturating_add(other.loading_replicas);
        self.failing_replicas = self.failing_replicas.saturating_add(other.failing_replicas);
        self.failure = self.failure.take().or(other.failure);
    }
}

/// The format is in the broker's `tiered_status`. Later versions may append numbers.
fn parse(broker: i32, value: &str) -> Option<(&str, TieredTopic)> {
    let (fields, failure) = value.split_once(':')?;
    let mut fields = fields.split(',');
    let name = fields.next()?;
    let topic = TieredTopic {
        remote_bytes: fields.next()?.parse().ok()?,
        remote_segments: fields.next()?.parse().ok()?,
        upload_lag_bytes: fields.next()?.parse().ok()?,
        upload_lag_segments: fields.next()?.parse().ok()?,
        loading_replicas: fields.next()?.parse().ok()?,
        failing_replicas: fields.next()?.parse().ok()?,
        failure: (!failure.is_empty()).then(|| format!("broker {broker}: {failure}")),
    };
    Some((name, topic))
}

#[cfg(test)]
mod tests {
    use client::messages::describe_configs_response::{DescribeConfigsResourceResult, DescribeConfigsResult};

    use super::*;

    fn response(values: &[&str]) -> DescribeConfigsResponse {
        let config = |value: &&str| DescribeConfigsResourceResult {
            name: NAME.into(),
            value: Some((*value).into()),
            ..Default::default()
        };
        let result =
            DescribeConfigsResult { configs: values.iter().map(config).collect(), ..Default::default() };
        DescribeConfigsResponse { results: vec![result], ..Default::default() }
    }

    #[test]
    fn the_shares_of_brokers_add_up_and_a_failure_names_its_cause() {
        let mut topics = TieredTopics::default();
        topics.add(1, &response(&["a,100,2,0,0,0,0:", "a,50,1,7,1,0,0,99:", "cut,1:", "", "b,x,0,0,0,0,0:"]));
        assert_eq!(topics.problems(), []);
        topics.add(2, &response(&["a,1,1,3,2,0,2:a-0: 503, slow down", "b,0,0,0,0,1,0:"]));
        let sums = &topics.0["a"];
        let sizes =
            [sums.remote_bytes, sums.remote_segments, sums.upload_lag_bytes, sums.upload_lag_segments];
        assert_eq!(sizes, [151, 4, 10, 3]);
        let texts: Vec<String> = topics.problems().iter().map(Problem::to_string).collect();
        let expected = [
            "tiered storage fails for 2 replicas: broker 2: a-0: 503, slow down",
            "the list of remote segments is not loaded for 1 replica: check __remote_log_metadata if this lasts",
        ];
        assert_eq!(texts, expected);
    }
}
