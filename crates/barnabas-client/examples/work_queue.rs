//! A worker of a queue: `work_queue localhost:9092 TOPIC GROUP COUNT`. Start as many as you like. A task is a number
//! of milliseconds to work for. The worker ends after COUNT tasks.

use std::time::Duration;

use barnabas_client::{
    AcknowledgeType, AcknowledgementMode, AcquireMode, ClientConfig, Cluster, Error, ShareConsumer,
    ShareConsumerConfig, ShareRecord,
};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [server, topic, group, count] = &arguments[..] else {
        return Err("usage: work_queue HOST:PORT TOPIC GROUP COUNT".into());
    };
    let mut missing: usize = count.parse()?;
    let cluster = Cluster::new(ClientConfig {
        bootstrap_servers: vec![server.clone()],
        warn: |text| eprintln!("{text}"),
        ..Default::default()
    });
    let mut config = ShareConsumerConfig::new(group);
    config.acknowledgement_mode = AcknowledgementMode::Explicit;
    // One task at a time, so that the other tasks stay free for other workers.
    config.acquire_mode = AcquireMode::RecordLimit;
    config.max_poll_records = 1;
    let mut consumer = ShareConsumer::new(cluster, config)?;
    consumer.subscribe(vec![topic.clone()])?;
    while missing > 0 {
        // Each poll also sends the acknowledgement of the last task.
        for task in consumer.poll(Duration::from_secs(1)).await? {
            let outcome = work_on(&task, &mut consumer).await?;
            println!(
                "task {}:{}, delivery {}: {outcome:?}",
                task.partition, task.offset, task.delivery_count
            );
            consumer.acknowledge(&task, outcome)?;
            missing = missing.saturating_sub(1);
        }
    }
    consumer.close().await.into_values().try_for_each(|result| result)?;
    Ok(())
}

/// Does the work, and renews the task's lock meanwhile.
async fn work_on(task: &ShareRecord, consumer: &mut ShareConsumer) -> Result<AcknowledgeType, Error> {
    let text = String::from_utf8_lossy(task.value.as_deref().unwrap_or_default());
    // Another try would not mend a bad task. A failure that may pass calls for `Release` instead.
    let Ok(ms) = text.trim().parse() else { return Ok(AcknowledgeType::Reject) };
    let mut work = std::pin::pin!(tokio::time::sleep(Duration::from_millis(ms)));
    let interval = consumer.lock_duration().unwrap_or(Duration::from_secs(15)) / 3;
    while tokio::time::timeout(interval, &mut work).await.is_err() {
        consumer.acknowledge(task, AcknowledgeType::Renew)?;
        consumer.commit().await;
    }
    Ok(AcknowledgeType::Accept)
}
