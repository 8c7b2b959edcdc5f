//! kafka-verifiable-share-consumer: consumes as a member of a share group, and prints a line of JSON whenever it gets
//! records or learns the outcome of acknowledgements.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use client::{Acknowledged, Admin, ConfigChange, ConfigResource, Error, ShareConsumer, ShareRecord};
use serde_json::{Value, json};

use crate::argparse::{self, ArgumentLine, Arguments, switch, value};
use crate::interrupted::interrupted;
use crate::verifiable_consumer::print_record;
use crate::verifiable_producer::{file_properties, print_event};
use crate::{ToolExit, connecting, java};

pub static COMMAND_LINE: ArgumentLine = ArgumentLine {
    program: "verifiable-share-consumer",
    about: "This tool consumes messages from a topic in a share group and emits its events as JSON objects to stdout.",
    arguments: &[
        value("--topic", "TOPIC", "The topic to read.").required(),
        value("--group-id", "GROUP-ID", "The share group.").required(),
        value(
            "--max-messages",
            "MAX-MESSAGES",
            "Exit when this many records are acknowledged; -1 to read until interrupted. Default: -1.",
        ),
        switch("--verbose", "Print a line for each record."),
        value(
            "--acknowledgement-mode",
            "ACKNOWLEDGEMENT-MODE",
            "auto acknowledges with the next poll, sync and async with a commit. Default: auto.",
        ),
        value(
            "--offset-reset-strategy",
            "OFFSET-RESET-STRATEGY",
            "Sets the group's share.auto.offset.reset first: earliest or latest.",
        ),
        value("--command-config", "CONFIG-FILE", "A properties file. The other arguments override it."),
        value("--bootstrap-server", "HOST1:PORT1[,HOST2:PORT2[...]]", "The brokers to connect to.")
            .required(),
    ],
    examples: &[
        "--bootstrap-server localhost:9092 --topic numbers --group-id workers --offset-reset-strategy earliest",
    ],
};

pub fn main(arguments: Vec<String>) -> ExitCode {
    argparse::main(&COMMAND_LINE, arguments, run)
}

#[derive(Clone, Copy)]
enum Commits {
    Never,
    Async,
    Sync,
}

fn in_main(exception: &str) -> ToolExit {
    ToolExit::error(format!("Exception in thread \"main\" {exception}"))
}

fn failed(error: Error) -> ToolExit {
    in_main(&java::thrown(&error))
}

fn run(arguments: &Arguments) -> Result<(), ToolExit> {
    let limit =
        arguments.integer("--max-messages")?.and_then(|limit| u64::try_from(limit).ok()).unwrap_or(u64::MAX);
    let text = |name| arguments.value(name).unwrap_or_default();
    let commits = match arguments.value("--acknowledgement-mode").unwrap_or("auto").to_uppercase().as_str() {
        "AUTO" => Commits::Never,
        "ASYNC" => Commits::Async,
        "SYNC" => Commits::Sync,
        other => {
            let class = "org.apache.kafka.tools.VerifiableShareConsumer.AcknowledgementMode";
            return Err(in_main(&format!(
                "java.lang.IllegalArgumentException: No enum constant {class}.{other}"
            )));
        }
    };
    let mut properties = file_properties(arguments, "")?;
    properties.insert("bootstrap.servers".to_owned(), text("--bootstrap-server").to_owned());
    properties.insert("group.id".to_owned(), text("--group-id").to_owned());
    connecting::require_implicit_mode(&mut properties);
    let mut consumer = connecting::share_consumer(&properties, text("--topic")).map_err(failed)?;
    let cluster = connecting::admin_cluster(&properties).map_err(failed)?;
    connecting::block_on(async {
        print_event("startup_complete", json!({}));
        let work = async {
            let strategy = text("--offset-reset-strategy").to_lowercase();
            if !strategy.is_empty() {
                let admin = crate::admin::connect_to(cluster, "incrementalAlterConfigs").await?;
                set_offset_reset(&admin, text("--group-id"), &strategy).await.map_err(failed)?;
            }
            read(&mut consumer, limit, commits, arguments.has("--verbose")).await.map_err(failed)
        };
        let outcome = tokio::select! {
            outcome = work => outcome,
            stop = interrupted() => Err(stop),
        };
        connecting::close_share_consumer(consumer).await;
        print_event("shutdown_complete", json!({}));
        outcome
    })
}

async fn set_offset_reset(admin: &Admin, group: &str, strategy: &str) -> Result<(), Error> {
    let change = ConfigChange::set("share.auto.offset.reset", strategy);
    admin.alter_configs(&ConfigResource::Group(group.to_owned()), &[change]).await?;
    print_event("offset_reset_strategy_set", json!({ "offsetResetStrategy": strategy }));
    Ok(())
}

async fn read(
    consumer: &mut ShareConsumer,
    limit: u64,
    commits: Commits,
    verbose: bool,
) -> Result<(), Error> {
    let acknowledged = Arc::new(AtomicU64::new(0));
    let counter = Arc::clone(&acknowledged);
    consumer.on_acknowledged(move |done| {
        print_acknowledged(done);
        counter.fetch_add(if done.result.is_ok() { done.records.len() as u64 } else { 0 }, Ordering::Relaxed);
    });
    while acknowledged.load(Ordering::Relaxed) < limit {
        let records = consumer.poll(Duration::from_millis(500)).await?;
        if records.is_empty() {
            continue;
        }
        print_records(&records, verbose);
        match commits {
            Commits::Never => {}
            Commits::Async => consumer.start_commit(),
            Commits::Sync => drop(consumer.commit().await),
        }
    }
    Ok(())
}

fn summary(topic: &str, partition: i32, offsets: &[i64]) -> Value {
    json!({ "topic": topic, "partition": partition, "count": offsets.len(), "offsets": offsets })
}

fn print_records(records: &[ShareRecord], verbose: bool) {
    let mut offsets: BTreeMap<(&str, i32), Vec<i64>> = BTreeMap::new();
    for record in records {
        if verbose {
            print_record(record);
        }
        offsets.entry((&record.topic, record.partition)).or_default().push(record.offset);
    }
    let partitions: Vec<Value> =
        offsets.iter().map(|((topic, partition), offsets)| summary(topic, *partition, offsets)).collect();
    print_event("records_consumed", json!({ "count": records.len(), "partitions": partitions }));
}

fn print_acknowledged(done: &Acknowledged) {
    let offsets: Vec<i64> = done.records.iter().map(|(offset, _)| *offset).collect();
    let partitions = [summary(&done.partition.topic, done.partition.partition, &offsets)];
    let mut data =
        json!({ "count": offsets.len(), "partitions": partitions, "success": done.result.is_ok() });
    if let Err(error) = &done.result {
        data["error"] = json!(error.to_string());
    }
    print_event("offsets_acknowledged", data);
}
