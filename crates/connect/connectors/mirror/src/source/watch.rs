//! Tells the status when the source cluster cannot be read. The consumer retries by itself, and its polls are only empty.

use std::collections::BTreeSet;
use std::time::Duration;

use client::{Cluster, TopicPartition};
use connect_api::Health;
use connect_worker::OpenTransactions;
use tokio::time::{sleep, timeout};

const INTERVAL: Duration = Duration::from_secs(5);
const ANSWER_TIME_MAX: Duration = Duration::from_secs(15);

/// Runs until it is dropped. Its requests also keep the ids of the topics up to date.
pub async fn watch(cluster: Cluster, partitions: Vec<TopicPartition>, reads_committed: bool, health: Health) {
    let topics: BTreeSet<&str> = partitions.iter().map(|partition| &*partition.topic).collect();
    let topics: Vec<&str> = topics.into_iter().collect();
    let mut transactions = OpenTransactions::default();
    loop {
        sleep(INTERVAL).await;
        let mut problem = match timeout(ANSWER_TIME_MAX, cluster.refresh(Some(&topics))).await {
            Ok(Ok(_)) => partitions.iter().find_map(|partition| problem_of(&cluster, partition)),
            Ok(Err(error)) => Some(error.to_string()),
            Err(_) => Some("it does not respond".to_owned()),
        };
        if problem.is_none() && reads_committed {
            problem = transactions.stall(&cluster, &partitions).await.map(str::to_owned);
        }
        match problem {
            Some(problem) => health.retrying(format_args!("Cannot read from the source cluster: {problem}")),
            None => health.recovered(),
        }
    }
}

/// A deleted topic is none: the connector's next refresh takes it from the task.
fn problem_of(cluster: &Cluster, partition: &TopicPartition) -> Option<String> {
    let topic = cluster.known_topic(&partition.topic)?;
    topic.partition(partition.partition)?.leader.is_none().then(|| format!("{partition} has no leader"))
}
