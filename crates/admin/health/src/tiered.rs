//! The problems of tiered topics.

use crate::{EXAMPLES_MAX, Problem, TieredTopic, TieredTopics};

pub(crate) fn problems(tiered: &TieredTopics) -> Vec<Problem> {
    let mut problems = Vec::new();
    if let Some((count, topics)) = affected(tiered, |topic| topic.failing_replicas) {
        let reason = tiered.0.values().find_map(|topic| topic.failure.clone()).unwrap_or_default();
        problems.push(Problem::TieredStorageFailing { count, topics, reason });
    }
    if let Some((count, topics)) = affected(tiered, |topic| topic.loading_replicas) {
        problems.push(Problem::TieredStorageLoading { count, topics });
    }
    problems
}

/// The sum of a count and examples of its topics, unless it is zero.
fn affected(tiered: &TieredTopics, of_topic: fn(&TieredTopic) -> usize) -> Option<(usize, Vec<String>)> {
    let count = tiered.0.values().map(of_topic).fold(0, usize::saturating_add);
    let topics = tiered.0.iter().filter(|(_, topic)| of_topic(topic) > 0);
    (count > 0).then(|| (count, topics.take(EXAMPLES_MAX).map(|(name, _)| name.clone()).collect()))
}

#[cfg(test)]
mod tests {
    use client::messages::DescribeConfigsResponse;
    use client::messages::describe_configs_response::DescribeConfigsResult;
    use client::protocol::extensions::status::{self, TIERED_TOPICS};

    use super::*;

    fn response(values: &[&str]) -> DescribeConfigsResponse {
        let config = |value: &&str| status::config(TIERED_TOPICS, (*value).to_owned());
        let result =
            DescribeConfigsResult { configs: values.iter().map(config).collect(), ..Default::default() };
        DescribeConfigsResponse { results: vec![result], ..Default::default() }
    }

    #[test]
    fn the_shares_of_brokers_add_up_and_a_failure_names_its_cause() {
        let mut topics = TieredTopics::default();
        topics.add(1, &response(&["a,100,2,0,0,0,0:", "a,50,1,7,1,0,0,99:", "cut,1:", "", "b,x,0,0,0,0,0:"]));
        assert_eq!(problems(&topics), []);
        topics.add(2, &response(&["a,1,1,3,2,0,2:a-0: 503, slow down", "b,0,0,0,0,1,0:"]));
        let sums = &topics.0["a"];
        let sizes =
            [sums.remote_bytes, sums.remote_segments, sums.upload_lag_bytes, sums.upload_lag_segments];
        assert_eq!(sizes, [151, 4, 10, 3]);
        let texts: Vec<String> = problems(&topics).iter().map(Problem::to_string).collect();
        let expected = [
            "tiered storage fails for 2 replicas: broker 2: a-0: 503, slow down",
            "the list of remote segments is not loaded for 1 replica: check __remote_log_metadata if this lasts",
        ];
        assert_eq!(texts, expected);
    }
}
