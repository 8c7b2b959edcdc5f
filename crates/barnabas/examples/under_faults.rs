//! This client in `cargo xtask chaos`. The contract is in compat/README.md, "Under faults". The client must ride out
//! every fault by itself, so each error of `send` and `poll` is printed as a line that fails the run.

use std::collections::BTreeMap;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use client::{
    Admin, ClientConfig, Cluster, Committed, Consumer, ConsumerConfig, ConsumerRecord, GroupProtocol, LATEST,
    OffsetReset, Producer, ProducerConfig, ProducerRecord, Rebalance, RecordMetadata, TopicPartition,
};
use tokio::time::{MissedTickBehavior, interval, sleep};

type Outcome = Result<(), Box<dyn std::error::Error>>;
/// The thread that ends with the standard input.
type Input = std::thread::JoinHandle<()>;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// Longer than any fault.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(600);
const TICKS_PER_SECOND: u32 = 50;
const POLL_TIME: Duration = Duration::from_millis(200);
const SEEK_INTERVAL: Duration = Duration::from_secs(5);
const SEEK_BACK: i64 = 300;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Outcome {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let (servers, command) = arguments.split_first().ok_or("usage: see compat/README.md")?;
    let cluster = Cluster::new(ClientConfig {
        bootstrap_servers: servers.split(',').map(str::to_owned).collect(),
        request_timeout: REQUEST_TIMEOUT,
        connect_timeout: Duration::from_secs(2),
        warn: |text| eprintln!("{} {text}", now()),
        ..Default::default()
    });
    let input = &std::thread::spawn(|| drop(std::io::copy(&mut std::io::stdin(), &mut std::io::sink())));
    match *command {
        ["writer", name, topic, partitions, rate] => {
            write(cluster, name, &partitions_of(topic, partitions)?, rate.parse()?, input).await
        }
        ["reader", topic, partitions] => read(cluster, &partitions_of(topic, partitions)?, input).await,
        ["group", group, topic] => join(cluster, group, topic, GroupProtocol::Classic, input).await,
        ["consumer-group", group, topic] => join(cluster, group, topic, GroupProtocol::Consumer, input).await,
        _ => Err("usage: see compat/README.md".into()),
    }
}

fn now() -> u128 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis()
}

fn one_line(error: &client::Error) -> String {
    error.to_string().replace(char::is_whitespace, " ")
}

fn partitions_of(topic: &str, count: &str) -> Result<Vec<TopicPartition>, std::num::ParseIntError> {
    Ok((0..count.parse()?).map(|partition| TopicPartition { topic: topic.into(), partition }).collect())
}

async fn write(
    cluster: Cluster,
    name: &str,
    partitions: &[TopicPartition],
    rate: u32,
    input: &Input,
) -> Outcome {
    let config = ProducerConfig {
        request_timeout: REQUEST_TIMEOUT,
        delivery_timeout: DELIVERY_TIMEOUT,
        max_block: DELIVERY_TIMEOUT,
        ..Default::default()
    };
    let producer = Producer::new(cluster, config);
    let mut ticks = interval(Duration::from_secs(1) / TICKS_PER_SECOND);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    let mut targets = partitions.iter().cycle().enumerate();
    while !input.is_finished() {
        for (number, target) in targets.by_ref().take((rate / TICKS_PER_SECOND) as usize) {
            let value = format!("{name}.0|{number}|{:x<160}", "");
            let record = ProducerRecord::to(&*target.topic).partition(target.partition).value(value);
            let fields = format!("{name}.0\t{}\t{number}", target.partition);
            let report = move |outcome: Result<RecordMetadata, _>| match outcome {
                Ok(written) => println!("A\t{}\t{fields}\t{}", now(), written.offset),
                Err(error) => println!("F\t{}\t{fields}\t{}", now(), one_line(&error)),
            };
            producer.send_with(record, Box::new(report)).await?;
        }
        ticks.tick().await;
    }
    _ = producer.try_close().await;
    Ok(())
}

async fn poll(consumer: &mut Consumer) -> Vec<ConsumerRecord> {
    match consumer.poll(POLL_TIME).await {
        Ok(records) => records,
        Err(error) => {
            // The error does not say which partition it is about.
            println!("X\t{}\t0\t{}", now(), one_line(&error));
            sleep(POLL_TIME).await;
            Vec::new()
        }
    }
}

fn seek(consumer: &mut Consumer, partition: &TopicPartition, offset: i64) {
    consumer.seek(partition, offset);
    println!("S\t{}\t{}\t{offset}", now(), partition.partition);
}

async fn print_records(consumer: &mut Consumer) {
    for ConsumerRecord { partition, offset, value, .. } in poll(consumer).await {
        let value = String::from_utf8_lossy(value.as_deref().unwrap_or_default());
        match value.split('|').collect::<Vec<_>>()[..] {
            [name, number, _] => println!("R\t{}\t{partition}\t{offset}\t{name}\t{number}", now()),
            _ => println!("X\t{}\t{partition}\tunexpected value at offset {offset}", now()),
        }
    }
}

async fn read(cluster: Cluster, partitions: &[TopicPartition], input: &Input) -> Outcome {
    let config = ConsumerConfig { offset_reset: OffsetReset::None, ..Default::default() };
    let mut consumer = Consumer::new(cluster.clone(), config);
    consumer.assign(partitions.iter().cloned());
    for partition in partitions {
        seek(&mut consumer, partition, 0);
    }
    for partition in partitions.iter().cycle().take_while(|_| !input.is_finished()) {
        let start = Instant::now();
        while start.elapsed() < SEEK_INTERVAL && !input.is_finished() {
            print_records(&mut consumer).await;
        }
        let position = consumer.position(partition).ok_or("the position is lost")?;
        seek(&mut consumer, partition, (position - SEEK_BACK).max(0));
    }
    let wanted: Vec<_> = partitions.iter().map(|partition| (partition.clone(), LATEST)).collect();
    for (partition, end) in Admin::new(cluster).offsets(&wanted).await? {
        let end = end?;
        while consumer.position(&partition) < Some(end) {
            print_records(&mut consumer).await;
        }
    }
    Ok(())
}

/// Runs two members, which share the `Cluster`.
async fn join(cluster: Cluster, group: &str, topic: &str, protocol: GroupProtocol, input: &Input) -> Outcome {
    let options = ConsumerConfig {
        group_protocol: protocol,
        group_id: Some(group.to_owned()),
        auto_commit: false,
        offset_reset: OffsetReset::Earliest,
        session_timeout: Duration::from_secs(10),
        heartbeat_interval: Duration::from_secs(1),
        ..Default::default()
    };
    let run = |name| member(Consumer::new(cluster.clone(), options.clone()), name, topic, input);
    tokio::try_join!(run("0"), run("1")).map(drop)
}

async fn member(mut consumer: Consumer, name: &str, topic: &str, input: &Input) -> Outcome {
    consumer.subscribe(vec![topic.to_owned()])?;
    // For each new partition, a time before the consumer asked for its committed offset.
    let mut asked = BTreeMap::new();
    while !input.is_finished() {
        let before = now();
        let records = poll(&mut consumer).await;
        for rebalance in consumer.take_rebalances() {
            if let Rebalance::Assigned(partitions) = rebalance {
                asked.extend(partitions.iter().map(|added| (added.partition, before)));
            }
        }
        let mut offsets = BTreeMap::new();
        for ConsumerRecord { topic, partition, offset, leader_epoch, .. } in records {
            if let Some(time) = asked.remove(&partition) {
                println!("P\t{time}\t{name}\t{partition}\t{offset}");
            }
            println!("G\t{}\t{name}\t{partition}\t{offset}", now());
            let next = Committed { offset: offset + 1, leader_epoch, metadata: String::new() };
            offsets.insert(TopicPartition { topic, partition }, next);
        }
        commit(&mut consumer, name, &offsets).await;
    }
    _ = consumer.try_close().await;
    Ok(())
}

async fn commit(consumer: &mut Consumer, name: &str, offsets: &BTreeMap<TopicPartition, Committed>) {
    let asked = now();
    if let Err(error) = consumer.commit(offsets).await {
        return println!("M\t{}\t{name}\t{}", now(), one_line(&error));
    }
    for (at, committed) in offsets {
        println!("C\t{asked}\t{name}\t{}\t{}\t{}", at.partition, committed.offset, now());
    }
}
