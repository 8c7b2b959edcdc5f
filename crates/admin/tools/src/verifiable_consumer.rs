//! kafka-verifiable-consumer: consumes as a member of a group, and prints a line of JSON whenever it gets an
//! assignment, reads records or commits offsets.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::Duration;

use client::{ClientKind, Committed, Consumer, ConsumerRecord, Error, Rebalance};
use serde_json::{Value, json};
use types::TopicPartition;

use crate::argparse::{self, Argument, ArgumentLine, Arguments, switch, value};
use crate::interrupted::interrupted;
use crate::verifiable_producer::{file_properties, print_event};
use crate::{ToolExit, connecting, java};

const ARGUMENTS: &[Argument] = &[
    value("--topic", "TOPIC", "The topic to read.").required(),
    value("--group-protocol", "GROUP-PROTOCOL", "classic or consumer. Default: classic."),
    value(
        "--group-remote-assignor",
        "GROUP-REMOTE-ASSIGNOR",
        "The assignor that the broker uses in the consumer protocol: uniform or range.",
    ),
    value("--group-id", "GROUP-ID", "The consumer group.").required(),
    value(
        "--group-instance-id",
        "GROUP-INSTANCE-ID",
        "Id of a static member, which it keeps after a restart.",
    ),
    value(
        "--max-messages",
        "MAX-MESSAGES",
        "Number of records to read; -1 to read until interrupted. Default: -1.",
    ),
    value(
        "--session-timeout",
        "TIMEOUT-MS",
        "Time without a heartbeat after which the group removes the member.",
    ),
    switch("--verbose", "Print a line for each record."),
    switch("--enable-autocommit", "Commit every few seconds instead of after each batch."),
    value(
        "--reset-policy",
        "RESET-POLICY",
        "Where to start without a committed offset: earliest, latest or none. Default: earliest.",
    ),
    value("--assignment-strategy", "ASSIGNMENT-STRATEGY", "Classes of assignors. Default: RangeAssignor."),
    value("--consumer.config", "CONFIG-FILE", "Deprecated: use --command-config."),
    value("--command-config", "CONFIG-FILE", "A properties file. The other arguments override it."),
    value("--bootstrap-server", "HOST1:PORT1[,HOST2:PORT2[...]]", "Required. The brokers to connect to."),
];

pub static COMMAND_LINE: ArgumentLine = ArgumentLine {
    program: "verifiable-consumer",
    about: "This tool consumes messages from a specific topic and emits consumer events as JSON objects to stdout.",
    arguments: ARGUMENTS,
    examples: &["--bootstrap-server localhost:9092 --topic numbers --group-id readers --max-messages 1000"],
};

pub fn main(arguments: Vec<String>) -> ExitCode {
    argparse::main(&COMMAND_LINE, arguments, run)
}

struct Settings {
    topic: String,
    /// The number of records to read. None means no limit.
    records: Option<u64>,
    verbose: bool,
    auto_commit: bool,
}

fn run(arguments: &Arguments) -> Result<(), ToolExit> {
    let records = arguments.integer("--max-messages")?.unwrap_or(-1);
    let session_timeout = arguments.integer("--session-timeout")?;
    let Some(servers) = arguments.value("--bootstrap-server") else {
        return Err(ToolExit::usage("one of the arguments --bootstrap-server is required"));
    };
    let in_main = |text: String| ToolExit::error(format!("Exception in thread \"main\" {text}"));
    let protocol = arguments.value("--group-protocol").unwrap_or("classic").to_uppercase();
    match protocol.as_str() {
        "CLASSIC" | "CONSUMER" => {}
        other => {
            let class = "org.apache.kafka.clients.consumer.GroupProtocol";
            return Err(in_main(format!(
                "java.lang.IllegalArgumentException: No enum constant {class}.{other}"
            )));
        }
    }
    let auto_commit = arguments.has("--enable-autocommit");
    let mut properties = file_properties(arguments, "--consumer.config")?;
    let range = "org.apache.kafka.clients.consumer.RangeAssignor";
    let mut put = |key: &str, value: &str| drop(properties.insert(key.to_owned(), value.to_owned()));
    put("bootstrap.servers", servers);
    put("group.id", arguments.value("--group-id").unwrap_or_default());
    put("enable.auto.commit", if auto_commit { "true" } else { "false" });
    put("auto.offset.reset", arguments.value("--reset-policy").unwrap_or("earliest"));
    put("group.protocol", &protocol);
    if let Some(strategy) =
        arguments.value("--assignment-strategy").or((protocol == "CLASSIC").then_some(range))
    {
        put("partition.assignment.strategy", strategy);
    }
    if let Some(assignor) = arguments.value("--group-remote-assignor") {
        put("group.remote.assignor", assignor);
    }
    if let Some(instance) = arguments.value("--group-instance-id") {
        put("group.instance.id", instance);
    }
    if let Some(timeout) = session_timeout {
        put("session.timeout.ms", &timeout.to_string());
    }
    let thrown = |error: Error| in_main(java::thrown(&error));
    connecting::check(ClientKind::Consumer, &properties).map_err(thrown)?;
    let cluster = connecting::logging_cluster(&properties).map_err(thrown)?;
    let config = connecting::consumer_options(&properties).map_err(thrown)?;
    let settings = Settings {
        topic: arguments.value("--topic").unwrap_or_default().to_owned(),
        records: u64::try_from(records).ok(),
        verbose: arguments.has("--verbose"),
        auto_commit,
    };
    connecting::block_on(async move { consume(Consumer::new(cluster, config), settings).await })
}

async fn consume(mut consumer: Consumer, settings: Settings) -> Result<(), ToolExit> {
    print_event("startup_complete", json!({}));
    let failed =
        |error: Error| ToolExit::error(format!("Exception in thread \"main\" {}", java::thrown(&error)));
    consumer.subscribe(vec![settings.topic.clone()]).map_err(failed)?;
    let (outcome, interruption) = tokio::select! {
        outcome = read(&mut consumer, &settings) => (outcome, Ok(())),
        stop = interrupted() => (Ok(()), Err(stop)),
    };
    if interruption.is_err() {
        print_event("shutdown_requested", json!({}));
    }
    let assigned: Vec<TopicPartition> = consumer.assignment().cloned().collect();
    crate::connecting::close_consumer(consumer).await;
    if !assigned.is_empty() {
        print_partitions("partitions_revoked", &assigned);
    }
    print_event("shutdown_complete", json!({}));
    if interruption.is_ok() {
        // Kafka's tool prints this event whenever its process ends.
        print_event("shutdown_requested", json!({}));
    }
    outcome.map_err(failed)?;
    interruption
}

async fn read(consumer: &mut Consumer, settings: &Settings) -> Result<(), Error> {
    let mut consumed = 0;
    // This call is made for its side effect: once `take_rebalances` has been called, `poll` also returns when the
    // assignment changes.
    drop(consumer.take_rebalances());
    while settings.records.is_none_or(|max| consumed < max) {
        let records = consumer.poll(Duration::from_secs(3600)).await?;
        for rebalance in consumer.take_rebalances() {
            match rebalance {
                Rebalance::Assigned(partitions) => print_partitions("partitions_assigned", &partitions),
                Rebalance::Revoked(partitions) | Rebalance::Lost(partitions) => {
                    print_partitions("partitions_revoked", &partitions);
                }
            }
        }
        if records.is_empty() {
            continue;
        }
        let remaining =
            settings.records.map_or(usize::MAX, |max| usize::try_from(max - consumed).unwrap_or(usize::MAX));
        let offsets = print_records(&records, remaining, settings.verbose);
        consumed += records.len().min(remaining) as u64;
        if !settings.auto_commit {
            commit(consumer, offsets).await;
        }
    }
    Ok(())
}

/// Prints the events for the first `remaining` records and returns the offsets to commit for them.
fn print_records(
    records: &[ConsumerRecord],
    remaining: usize,
    verbose: bool,
) -> BTreeMap<TopicPartition, Committed> {
    let mut rows: BTreeMap<TopicPartition, (u64, i64, i64)> = BTreeMap::new();
    for record in records.iter().take(remaining) {
        if verbose {
            print_record(record);
        }
        let partition = TopicPartition { topic: record.topic.clone(), partition: record.partition };
        let row = rows.entry(partition).or_insert((0, record.offset, record.offset));
        *row = (row.0 + 1, row.1, record.offset);
    }
    let shown: Vec<Value> = rows
        .iter()
        .map(|(partition, (count, min, max))| {
            json!({
                "topic": &*partition.topic,
                "partition": partition.partition,
                "count": count,
                "minOffset": min,
                "maxOffset": max,
            })
        })
        .collect();
    print_event("records_consumed", json!({ "count": records.len(), "partitions": shown }));
    let committed = |(partition, (_, _, max)): (TopicPartition, (u64, i64, i64))| {
        (partition, Committed { offset: max + 1, leader_epoch: None, metadata: String::new() })
    };
    rows.into_iter().map(committed).collect()
}

pub fn print_record(record: &ConsumerRecord) {
    let text = |bytes: &Option<bytes::Bytes>| {
        bytes.as_ref().map(|bytes| String::from_utf8_lossy(bytes).into_owned())
    };
    let data = json!({
        "key": text(&record.key),
        "value": text(&record.value),
        "topic": &*record.topic,
        "partition": record.partition,
        "offset": record.offset,
    });
    print_event("record_data", data);
}

async fn commit(consumer: &mut Consumer, offsets: BTreeMap<TopicPartition, Committed>) {
    let outcome = consumer.commit(&offsets).await;
    let shown: Vec<Value> = offsets
        .iter()
        .map(|(partition, committed)| {
            json!({
                "topic": &*partition.topic,
                "partition": partition.partition,
                "offset": committed.offset,
            })
        })
        .collect();
    let mut data = json!({ "offsets": shown, "success": outcome.is_ok() });
    if let (Err(error), Some(data)) = (outcome, data.as_object_mut()) {
        data.insert("error".to_owned(), json!(error.to_string()));
    }
    print_event("offsets_committed", data);
}

fn print_partitions(name: &str, partitions: &[TopicPartition]) {
    let shown: Vec<Value> = partitions
        .iter()
        .map(|partition| json!({ "topic": &*partition.topic, "partition": partition.partition }))
        .collect();
    print_event(name, json!({ "partitions": shown }));
}
