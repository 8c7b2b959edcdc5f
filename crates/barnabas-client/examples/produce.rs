//! Writes each argument as a record: `produce localhost:9092 TOPIC VALUE...`

use barnabas_client::{Bytes, ClientConfig, Cluster, Producer, ProducerConfig, ProducerRecord};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [server, topic, values @ ..] = &arguments[..] else {
        return Err("usage: produce HOST:PORT TOPIC VALUE...".into());
    };
    let cluster =
        Cluster::new(ClientConfig { bootstrap_servers: vec![server.clone()], ..Default::default() });
    let producer = Producer::new(cluster, ProducerConfig::default());

    // `send` only queues a record. Queue all records before waiting for any delivery, so that they can share a batch.
    let mut deliveries = Vec::new();
    for value in values {
        let value = Some(Bytes::from(value.clone()));
        let record = ProducerRecord { topic: topic.as_str().into(), value, ..Default::default() };
        deliveries.push(producer.send(record).await?);
    }
    for delivery in deliveries {
        let written = delivery.wait().await?;
        println!("written to partition {} at offset {}", written.partition, written.offset);
    }
    producer.try_close().await?;
    Ok(())
}
