//! The loads with rdkafka. Each uses the type that is closest to the call of `barnabas-client` in the load's name.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use client_bench::{Load, UNACKNOWLEDGED_MAX, print_cpu_seconds};
use rdkafka::config::FromClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer, StreamConsumer};
use rdkafka::error::RDKafkaErrorCode;
use rdkafka::producer::{
    BaseRecord, DeliveryResult, FutureProducer, FutureRecord, Producer, ProducerContext, ThreadedProducer,
};
use rdkafka::{ClientConfig, ClientContext, Message, Offset, TopicPartitionList};

static ACKNOWLEDGED: AtomicUsize = AtomicUsize::new(0);

struct Counter;

impl ClientContext for Counter {}

impl ProducerContext for Counter {
    type DeliveryOpaque = ();

    fn delivery(&self, outcome: &DeliveryResult<'_>, (): ()) {
        ACKNOWLEDGED.fetch_add(usize::from(outcome.is_ok()), Ordering::Relaxed);
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let load = Load::from_arguments()?;
    match load.name.as_str() {
        "send_with" => send_with(&load)?,
        "send" => send(&load).await?,
        "poll" => poll(&load)?,
        "recv" => recv(&load).await?,
        other => bail!("no such load: {other}"),
    }
    print_cpu_seconds();
    Ok(())
}

fn config(settings: Vec<(&str, &str)>) -> ClientConfig {
    settings.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

fn send_with(load: &Load) -> Result<()> {
    let producer: ThreadedProducer<Counter> = config(load.producer_settings())
        // The default of `buffer.memory`.
        .set("queue.buffering.max.kbytes", "32768")
        .create_with_context(Counter)?;
    for _ in 0..load.records {
        let value = load.value();
        while let Err((error, _)) = producer.send(BaseRecord::<(), _>::to(&load.topic).payload(&value)) {
            ensure!(error.rdkafka_error_code() == Some(RDKafkaErrorCode::QueueFull), error);
            std::thread::sleep(Duration::from_millis(20));
        }
    }
    // `flush` polls in a loop, which would count as the client's work.
    while producer.in_flight_count() > 0 {
        std::thread::sleep(Duration::from_millis(20));
    }
    drop(producer);
    ensure!(ACKNOWLEDGED.load(Ordering::Relaxed) == load.records, "not all records were acknowledged");
    Ok(())
}

async fn send(load: &Load) -> Result<()> {
    let producer: FutureProducer = config(load.producer_settings()).create()?;
    let mut deliveries = VecDeque::new();
    for _ in 0..load.records {
        let value = load.value();
        let delivery = producer.send_result(FutureRecord::<(), _>::to(&load.topic).payload(&value));
        deliveries.push_back(delivery.map_err(|(error, _)| error)?);
        if deliveries.len() == UNACKNOWLEDGED_MAX
            && let Some(oldest) = deliveries.pop_front()
        {
            oldest.await?.map_err(|(error, _)| error)?;
        }
    }
    for delivery in deliveries {
        delivery.await?.map_err(|(error, _)| error)?;
    }
    Ok(())
}

fn consumer<C: Consumer + FromClientConfig>(load: &Load) -> Result<C> {
    // By default, librdkafka stops fetching for a second when its queue is full.
    let consumer: C = config(load.consumer_settings()).set("fetch.queue.backoff.ms", "20").create()?;
    let mut partitions = TopicPartitionList::new();
    partitions.add_partition_offset(&load.topic, 0, Offset::Offset(0))?;
    consumer.assign(&partitions)?;
    Ok(consumer)
}

fn poll(load: &Load) -> Result<()> {
    let consumer: BaseConsumer = consumer(load)?;
    let mut count = 0;
    while count < load.records {
        if let Some(record) = consumer.poll(Duration::from_secs(1)).transpose()? {
            load.check(count, record.offset(), record.payload())?;
            count += 1;
        }
    }
    Ok(())
}

async fn recv(load: &Load) -> Result<()> {
    let consumer: StreamConsumer = consumer(load)?;
    for count in 0..load.records {
        let record = consumer.recv().await?;
        load.check(count, record.offset(), record.payload())?;
    }
    Ok(())
}
