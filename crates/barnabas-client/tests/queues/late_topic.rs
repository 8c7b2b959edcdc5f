//! A consumer of a classic group finds a topic that is created after it has joined.

use std::time::{Duration, Instant};

use barnabas_client::{Consumer, ConsumerConfig, Rebalance};

use crate::queue::Queue;

#[tokio::test]
async fn a_missing_topic_is_found_long_before_the_metadata_is_old() {
    let queue = Queue::new("late-group", 1, &[]).await;
    let mut config = ConsumerConfig::default();
    (config.group_id, config.allow_auto_create_topics) = (Some("late-classic".into()), false);
    let (mut consumer, start) = (Consumer::new(queue.admin.cluster.clone(), config), Instant::now());
    consumer.subscribe(vec!["late".into()]).unwrap();
    while consumer.assignment().next().is_none() {
        assert!(start.elapsed() < Duration::from_secs(120), "the consumer has no partition");
        consumer.poll(Duration::from_millis(100)).await.unwrap();
        let is_empty =
            |event: &Rebalance| matches!(event, Rebalance::Assigned(partitions) if partitions.is_empty());
        if consumer.take_rebalances().iter().any(is_empty) {
            queue.create_topic("late", 1, &[]).await;
        }
    }
}
