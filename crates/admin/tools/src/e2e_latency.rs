//! kafka-e2e-latency: sends a record, reads it back and measures the time, one record after another.

use std::process::ExitCode;
use std::time::{Duration, Instant};

use bytes::Bytes;
use client::{Admin, ClientKind, Cluster, Consumer, Error, Header, LATEST, Producer, ProducerRecord};
use protocol::Str;
use protocol::messages::create_topics_request::CreatableTopic;
use types::TopicPartition;

use crate::latencies::Latencies;
use crate::options::{self, CommandLine, OptionDefinition, Parsed, integer, text};
use crate::output::say;
use crate::{ToolExit, connecting, java};

const OPTIONS: &[OptionDefinition] = &[
    text("bootstrap-server", "host:port,...", "Required. The brokers to connect to."),
    text("command-config", "file", "Properties of the clients.").optional(),
    integer("num-headers", "number", "Number of headers in each record.").optional().default_value("0"),
    integer("num-records", "number", "Required. Number of records to send."),
    text("producer-acks", "acks", "Required. 1 or all."),
    integer("record-header-key-size", "bytes", "Size of each header's key.").optional().default_value("0"),
    integer("record-header-size", "bytes", "Size of each header's value; -1 for null.")
        .optional()
        .default_value("0"),
    integer("record-key-size", "bytes", "Size of each key. 0: records have no key.")
        .optional()
        .default_value("0"),
    integer("record-size", "bytes", "Required. Size of each value."),
    text("topic", "name", "Required. The topic. Created if it does not exist."),
];

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "e2e-latency",
    about: "This tool measures end-to-end latency in Kafka by sending messages and timing their reception.",
    options: OPTIONS,
    examples: &[
        "--bootstrap-server localhost:9092 --topic latency --num-records 10000 --producer-acks all --record-size 100",
    ],
};

const POSITIONS: [&str; 6] =
    ["bootstrap-server", "topic", "num-records", "producer-acks", "record-size", "command-config"];

pub fn main(arguments: Vec<String>) -> ExitCode {
    let named = arguments.iter().any(|argument| argument.starts_with("--"));
    if arguments.is_empty() || named {
        return options::main(&COMMAND_LINE, arguments, run);
    }
    if !(5..=6).contains(&arguments.len()) {
        eprintln!(
            "Invalid number of arguments. Expected 5 or 6 positional arguments, but got {}. Usage: bootstrap-server topic num-records producer-acks record-size [optional] command-config",
            arguments.len()
        );
        return ExitCode::FAILURE;
    }
    say!(
        "WARNING: Positional argument usage is deprecated and will be removed in Apache Kafka 5.0. Please use named arguments instead: --{}",
        POSITIONS.join(", --")
    );
    let named = POSITIONS.iter().zip(arguments).map(|(name, value)| format!("--{name}={value}"));
    options::main(&COMMAND_LINE, named.collect(), run)
}

struct Settings {
    topic: String,
    records: u64,
    value_size: usize,
    key_size: usize,
    header_count: usize,
    header_key_size: usize,
    /// The size of each header value, or None to send null values.
    header_value_size: Option<usize>,
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    for name in ["bootstrap-server", "topic", "num-records", "producer-acks", "record-size"] {
        parsed.required(name)?;
    }
    let settings = settings(parsed)?;
    let acks = parsed.required("producer-acks")?;
    if acks != "1" && acks != "all" {
        return Err(ToolExit::usage(
            "Invalid value for --producer-acks. Latency testing requires synchronous acknowledgement. Please use '1' or 'all'.",
        ));
    }
    let mut properties = connecting::command_config(parsed.value("command-config")?)?;
    let failed = |error: Error| ToolExit::error(java::thrown(&error));
    connecting::ignore_producer_aliases(&mut properties);
    connecting::check_for(&[ClientKind::Consumer, ClientKind::Producer], &properties).map_err(failed)?;
    properties.insert("bootstrap.servers".to_owned(), parsed.required("bootstrap-server")?.to_owned());
    let with = |more: &[(&str, &str)]| {
        let mut all = properties.clone();
        all.extend(more.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())));
        all
    };
    let group = connecting::unique_group_id("test-group");
    let reading = with(&[
        ("group.id", &group),
        ("enable.auto.commit", "false"),
        ("auto.offset.reset", "latest"),
        ("fetch.max.wait.ms", "0"),
    ]);
    let writing = with(&[("linger.ms", "0"), ("max.block.ms", "9223372036854775807"), ("acks", acks)]);
    let cluster = connecting::logging_cluster(&properties).map_err(failed)?;
    let reading = connecting::consumer_options(&reading).map_err(failed)?;
    let writing = client::ProducerConfig::from_properties(&writing).map_err(failed)?;
    crate::unoptimized::warn();
    connecting::block_on(async move {
        // Producer and consumer have separate connections, as in two applications. Otherwise a long fetch would delay a
        // produce request.
        let producer = Producer::new(cluster.with_own_connections(), writing);
        create_missing_topic(&cluster, &settings.topic).await.map_err(failed)?;
        measure(producer, Consumer::new(cluster.clone(), reading), &cluster, &settings).await
    })
}

fn settings(parsed: &Parsed) -> Result<Settings, ToolExit> {
    let number = |name: &str| Ok::<i32, ToolExit>(parsed.number(name)?.unwrap_or(0));
    if number("num-records")? <= 0 {
        return Err(ToolExit::usage("Value for --num-records must be a positive integer."));
    }
    for name in ["record-size", "record-key-size", "num-headers", "record-header-key-size"] {
        if number(name)? < 0 {
            return Err(ToolExit::usage(format!("Value for --{name} must be a non-negative integer.")));
        }
    }
    let header_value = number("record-header-size")?;
    if header_value < -1 {
        return Err(ToolExit::usage("Value for --record-header-size must be a non-negative integer or -1."));
    }
    let size = |name: &str| Ok::<usize, ToolExit>(usize::try_from(number(name)?).unwrap_or(0));
    Ok(Settings {
        topic: parsed.required("topic")?.to_owned(),
        records: number("num-records")?.unsigned_abs().into(),
        value_size: size("record-size")?,
        key_size: size("record-key-size")?,
        header_count: size("num-headers")?,
        header_key_size: size("record-header-key-size")?,
        header_value_size: usize::try_from(header_value).ok(),
    })
}

async fn create_missing_topic(cluster: &Cluster, topic: &str) -> Result<(), Error> {
    let known = cluster.refresh(Some(&[topic])).await?;
    if known.topics.iter().any(|found| found.name.as_deref() == Some(topic) && found.error_code == 0) {
        return Ok(());
    }
    say!(
        "Topic \"{topic}\" does not exist. Will create topic with 1 partition(s) and replication factor = 1"
    );
    let creatable = CreatableTopic {
        name: Str::from(topic),
        num_partitions: 1,
        replication_factor: 1,
        ..Default::default()
    };
    let outcomes = Admin::new(cluster.clone()).create_topics(vec![creatable]).await?;
    outcomes.into_iter().try_for_each(|(_, outcome)| outcome)
}

async fn measure(
    producer: Producer,
    mut consumer: Consumer,
    cluster: &Cluster,
    settings: &Settings,
) -> Result<(), ToolExit> {
    let failed = |error: Error| ToolExit::error(java::thrown(&error));
    assign_at_end(&mut consumer, cluster, settings).await.map_err(failed)?;
    let mut latencies = Latencies::for_records(settings.records);
    let mut total = 0.0;
    let mut seed = 1;
    for number in 0..settings.records {
        let record = record(settings, &mut seed);
        let (key, value) = (record.key.clone(), record.value.clone());
        let begin = Instant::now();
        let sent = producer.send(record).await.map_err(failed)?;
        sent.wait().await.map_err(failed)?;
        let records = consumer.poll(Duration::from_secs(60)).await.map_err(failed)?;
        let elapsed = begin.elapsed();
        match records.as_slice() {
            [] => {
                return Err(ToolExit::error(
                    "java.lang.RuntimeException: poll() timed out before finding a result (timeout:[60000ms])",
                ));
            }
            [read] if read.key == key && read.value == value => {}
            [_] => {
                return Err(ToolExit::error(
                    "java.lang.RuntimeException: The record read is not the one that was sent",
                ));
            }
            several => {
                let text = format!(
                    "java.lang.RuntimeException: Only one result was expected during this test. We found [{}]",
                    several.len()
                );
                return Err(ToolExit::error(text));
            }
        }
        let millis = elapsed.as_nanos() as f64 / 1e6;
        if number % 1000 == 0 {
            say!("{number}\t{millis:?}");
        }
        total += millis;
        latencies.record(i64::try_from(elapsed.as_millis()).unwrap_or(i64::MAX), settings.value_size);
    }
    let [p50, p99, p999] = latencies.percentiles([0.5, 0.99, 0.999]);
    say!("Avg latency: {:.4} ms", total / settings.records as f64);
    say!("Percentiles: 50th = {p50}, 99th = {p99}, 99.9th = {p999}");
    _ = producer.try_close().await;
    crate::connecting::close_consumer(consumer).await;
    Ok(())
}

/// Assigns all partitions of the topic to the consumer and waits until its positions are the current log end offsets.
async fn assign_at_end(consumer: &mut Consumer, cluster: &Cluster, settings: &Settings) -> Result<(), Error> {
    cluster.leader(&settings.topic, 0).await?;
    let topic = cluster.topic(&settings.topic).await?;
    let named = |p: &client::PartitionMetadata| TopicPartition {
        topic: settings.topic.as_str().into(),
        partition: p.partition,
    };
    let partitions: Vec<TopicPartition> = topic.partitions.iter().map(named).collect();
    consumer.assign(partitions.clone());
    for partition in &partitions {
        consumer.seek_to_time(partition, LATEST);
    }
    while partitions.iter().any(|partition| consumer.position(partition).is_none()) {
        consumer.poll(Duration::from_millis(100)).await?;
    }
    Ok(())
}

fn record(settings: &Settings, seed: &mut u64) -> ProducerRecord {
    let header = |_| Header {
        key: String::from_utf8_lossy(&letters(settings.header_key_size, &mut 7)).into_owned(),
        value: settings.header_value_size.map(|size| letters(size, &mut 9)),
    };
    ProducerRecord {
        topic: settings.topic.as_str().into(),
        key: (settings.key_size > 0).then(|| letters(settings.key_size, seed)),
        value: Some(letters(settings.value_size, seed)),
        headers: (0..settings.header_count).map(header).collect(),
        ..Default::default()
    }
}

/// Pseudo-random capital letters; `seed` advances with each letter.
fn letters(size: usize, seed: &mut u64) -> Bytes {
    let mut letter = || {
        *seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        b'A' + ((*seed >> 33) % 26) as u8
    };
    (0..size).map(|_| letter()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> Result<Settings, ToolExit> {
        let arguments: Vec<String> = line.split_whitespace().map(String::from).collect();
        settings(&Parsed::parse(OPTIONS, &arguments)?)
    }

    #[test]
    fn sizes_are_checked() {
        let line = "--topic t --num-records 3 --record-size 5";
        let good =
            read(&format!("{line} --num-headers 2 --record-header-size -1 --record-header-key-size 3")).ok();
        let made = record(&good.unwrap(), &mut 1);
        assert_eq!(made.value.unwrap().len(), 5);
        assert_eq!(made.headers.len(), 2);
        assert_eq!((made.headers[0].key.len(), made.headers[0].value.is_none()), (3, true));
        for wrong in ["--record-key-size -1", "--record-header-size -2", "--num-headers x"] {
            assert!(read(&format!("{line} {wrong}")).is_err(), "{wrong}");
        }
        assert!(read("--topic t --num-records 0 --record-size 5").is_err());
    }
}
