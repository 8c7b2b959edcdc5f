//! The loads with `barnabas-client`.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use barnabas_client::{Cluster, Consumer, Producer, ProducerRecord, Properties, TopicPartition};
use client_bench::{Load, UNACKNOWLEDGED_MAX, print_cpu_seconds};

static ACKNOWLEDGED: AtomicUsize = AtomicUsize::new(0);

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let load = Load::from_arguments()?;
    match load.name.as_str() {
        "send_with" => send_with(&load).await?,
        "send" => send(&load).await?,
        "poll" => poll(&load).await?,
        "recv" => recv(&load).await?,
        other => bail!("no such load: {other}"),
    }
    print_cpu_seconds();
    Ok(())
}

fn properties(settings: Vec<(&str, &str)>) -> Properties {
    settings.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

fn producer(load: &Load) -> Result<Producer> {
    let properties = properties(load.producer_settings());
    Ok(Producer::from_properties(Cluster::from_properties(&properties)?, &properties)?)
}

fn records(load: &Load) -> impl Iterator<Item = ProducerRecord> {
    let topic: Arc<str> = load.topic.as_str().into();
    (0..load.records).map(move |_| ProducerRecord::to(Arc::clone(&topic)).value(load.value()))
}

async fn send_with(load: &Load) -> Result<()> {
    let producer = producer(load)?;
    for record in records(load) {
        let count = |outcome: Result<_, _>| {
            ACKNOWLEDGED.fetch_add(usize::from(outcome.is_ok()), Ordering::Relaxed);
        };
        producer.send_with(record, Box::new(count)).await?;
    }
    producer.try_close().await?;
    ensure!(ACKNOWLEDGED.load(Ordering::Relaxed) == load.records, "not all records were acknowledged");
    Ok(())
}

async fn send(load: &Load) -> Result<()> {
    let producer = producer(load)?;
    let mut deliveries = VecDeque::new();
    for record in records(load) {
        deliveries.push_back(producer.send(record).await?);
        if deliveries.len() == UNACKNOWLEDGED_MAX
            && let Some(oldest) = deliveries.pop_front()
        {
            oldest.wait().await?;
        }
    }
    for delivery in deliveries {
        delivery.wait().await?;
    }
    Ok(())
}

fn consumer(load: &Load) -> Result<Consumer> {
    let properties = properties(load.consumer_settings());
    let mut consumer = Consumer::from_properties(Cluster::from_properties(&properties)?, &properties)?;
    let partition = TopicPartition { topic: load.topic.as_str().into(), partition: 0 };
    consumer.assign([partition.clone()]);
    consumer.seek(&partition, 0);
    Ok(consumer)
}

async fn poll(load: &Load) -> Result<()> {
    let mut consumer = consumer(load)?;
    let mut count = 0;
    while count < load.records {
        for record in consumer.poll(Duration::from_secs(1)).await? {
            load.check(count, record.offset, record.value.as_deref())?;
            count += 1;
        }
    }
    Ok(())
}

async fn recv(load: &Load) -> Result<()> {
    let mut consumer = consumer(load)?;
    for count in 0..load.records {
        let record = consumer.recv().await?;
        load.check(count, record.offset, record.value.as_deref())?;
    }
    Ok(())
}
