//! Writes and reads records with schemas, as the JSON lines on its input say: `exchange HOST:PORT REGISTRY_URL`.
//! `compat/schemas/python/serdes.py` uses it to exchange records with Confluent's serializers.

use std::time::Duration;

use barnabas_client::{Cluster, Consumer, ConsumerConfig, Producer, Properties, TopicPartition};
use barnabas_serdes::{Definition, Deserializer, Format, Options, Part, Reference, Registry, Serializer};
use serde::Deserialize;
use serde_json::Value;

type Outcome = Result<(), Box<dyn std::error::Error>>;

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Job {
    Write(Write),
    /// Prints the first values of partition 0.
    Read {
        topic: String,
        count: usize,
    },
}

#[derive(Deserialize)]
struct Write {
    topic: String,
    format: String,
    schema: String,
    references: Vec<Reference>,
    message: Option<String>,
    properties: Properties,
    value: Value,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Outcome {
    let [_, server, url] = &std::env::args().collect::<Vec<_>>()[..] else {
        return Err("usage: exchange HOST:PORT REGISTRY_URL".into());
    };
    let cluster = Cluster::from_properties(&[("bootstrap.servers".to_owned(), server.clone())].into())?;
    let producer = Producer::new(cluster.clone(), Default::default());
    for line in std::io::read_to_string(std::io::stdin())?.lines() {
        let registry = Registry::new(url)?;
        match serde_json::from_str(line)? {
            Job::Write(job) => write(&producer, &registry, job).await?,
            Job::Read { topic, count } => read(&cluster, &registry, &topic, count).await?,
        }
    }
    Ok(())
}

async fn write(producer: &Producer, registry: &Registry, job: Write) -> Outcome {
    let format = Format::named(&job.format).ok_or("unknown format")?;
    let options = Options { message: job.message, ..Options::from_properties(&job.properties, Part::Value)? };
    let schema = Definition { format, text: job.schema, references: job.references };
    let mut record = Serializer::new(registry, schema, options).record(&job.topic, &job.value).await?;
    record.partition = Some(0);
    producer.send(record).await?.wait().await?;
    Ok(())
}

async fn read(cluster: &Cluster, registry: &Registry, topic: &str, mut count: usize) -> Outcome {
    let config = ConsumerConfig { auto_commit: false, ..Default::default() };
    let (mut consumer, deserializer) = (Consumer::new(cluster.clone(), config), Deserializer::new(registry));
    let partition = TopicPartition { topic: topic.into(), partition: 0 };
    consumer.assign([partition.clone()]);
    consumer.seek(&partition, 0);
    while count > 0 {
        for record in consumer.poll(Duration::from_secs(1)).await?.iter().take(count) {
            println!("{}", deserializer.value::<Value>(record).await?.unwrap_or_default());
            count -= 1;
        }
    }
    Ok(())
}
