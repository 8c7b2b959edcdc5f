//! kafka-verifiable-producer: sends increasing numbers and prints the outcome of each as a line of JSON.

use std::process::ExitCode;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use client::{ClientKind, Error, Producer, ProducerRecord, Properties, RecordMetadata};
use serde_json::{Value, json};

use crate::argparse::{self, Argument, ArgumentLine, Arguments, value};
use crate::interrupted::interrupted;
use crate::output::say;
use crate::throttle::Throttle;
use crate::{ToolExit, connecting, dates, java};

const ARGUMENTS: &[Argument] = &[
    value("--topic", "TOPIC", "The topic to write to.").required(),
    value("--max-messages", "MAX-MESSAGES", "Number of records to send; -1 to send until interrupted. Default: -1."),
    value("--throughput", "THROUGHPUT", "Maximum records per second, approximately; -1 for no limit. Default: -1."),
    value("--acks", "ACKS", "Replicas that must have a record before it counts as sent; -1 for all in-sync replicas. Default: -1.").choices(&["0", "1", "-1"]),
    value("--producer.config", "CONFIG-FILE", "Deprecated: use --command-config."),
    value(
        "--message-create-time",
        "CREATE-TIME",
        "Timestamp of the first record in ms; later records advance with the clock. Default: -1, the current time.",
    ),
    value("--value-prefix", "VALUE-PREFIX", "A number that precedes each value, separated by a dot."),
    value("--repeating-keys", "REPEATING-KEYS", "Keys count from 0 up to this number, exclusive, and then repeat."),
    value("--command-config", "CONFIG-FILE", "A properties file, which overrides the other arguments."),
    value("--bootstrap-server", "HOST1:PORT1[,HOST2:PORT2[...]]", "Required. The brokers to connect to."),
];

pub static COMMAND_LINE: ArgumentLine = ArgumentLine {
    program: "verifiable-producer",
    about: "This tool produces increasing integers to the specified topic and prints JSON metadata to stdout on each \"send\" request.",
    arguments: ARGUMENTS,
    examples: &["--bootstrap-server localhost:9092 --topic numbers --max-messages 1000 --acks -1"],
};

pub fn main(arguments: Vec<String>) -> ExitCode {
    argparse::main(&COMMAND_LINE, arguments, run)
}

struct Settings {
    topic: Arc<str>,
    /// The number of records to send. None means no limit.
    records: Option<u64>,
    throughput: i64,
    create_time: i64,
    prefix: Option<i32>,
    keys: Option<i32>,
}

fn run(arguments: &Arguments) -> Result<(), ToolExit> {
    let records = arguments.integer("--max-messages")?.unwrap_or(-1);
    let throughput = arguments.integer("--throughput")?.unwrap_or(-1);
    let create_time = arguments.long("--message-create-time")?.unwrap_or(-1);
    let (prefix, keys) = (arguments.integer("--value-prefix")?, arguments.integer("--repeating-keys")?);
    let Some(servers) = arguments.value("--bootstrap-server") else {
        return Err(ToolExit::usage("one of the arguments --bootstrap-server is required"));
    };
    let from_arguments = [
        ("bootstrap.servers", servers),
        ("acks", arguments.value("--acks").unwrap_or("-1")),
        // Disable retries, so that every failed send is reported.
        ("retries", "0"),
    ];
    let mut properties: Properties =
        from_arguments.map(|(key, value)| (key.to_owned(), value.to_owned())).into_iter().collect();
    let mut from_file = file_properties(arguments, "--producer.config")?;
    connecting::ignore_producer_aliases(&mut from_file);
    let constructed = |error: Error| {
        ToolExit::error(format!(
            "Exception in thread \"main\" org.apache.kafka.common.KafkaException: Failed to construct kafka producer\nCaused by: {}",
            java::thrown(&error)
        ))
    };
    connecting::check(ClientKind::Producer, &from_file).map_err(constructed)?;
    properties.extend(client::translate_properties(&from_file).into_owned());
    let cluster = connecting::logging_cluster(&properties).map_err(constructed)?;
    let config = client::ProducerConfig::from_properties(&properties).map_err(constructed)?;
    let settings = Settings {
        topic: arguments.value("--topic").unwrap_or_default().into(),
        records: u64::try_from(records).ok(),
        throughput: throughput.into(),
        create_time,
        prefix,
        keys: keys.filter(|keys| *keys > 0),
    };
    connecting::block_on(async move { produce(Producer::new(cluster, config), settings).await })
}

/// Reads the properties file given with --command-config, or with the deprecated option whose name is passed in `old`.
pub fn file_properties(arguments: &Arguments, old: &str) -> Result<Properties, ToolExit> {
    let new = "--command-config";
    if arguments.has(old) && arguments.has(new) {
        return Err(ToolExit::usage(format!("Options {old} and {new} are mutually exclusive.")));
    }
    if arguments.has(old) {
        say!("Option {old} has been deprecated and will be removed in a future version. Use {new} instead.");
    }
    match arguments.value(old).or(arguments.value(new)) {
        None => connecting::command_config(None),
        Some(path) => {
            connecting::properties_file(path).map_err(|stop| match connecting::without_java_class(stop) {
                ToolExit::Error(text) => ToolExit::Usage(text),
                stop => stop,
            })
        }
    }
}

/// Prints an event as a line of JSON: its time, its name and the fields of `rest`.
pub fn print_event(name: &str, rest: Value) {
    let mut line = json!({ "timestamp": dates::now_ms(), "name": name });
    if let (Some(line), Value::Object(rest)) = (line.as_object_mut(), rest) {
        line.extend(rest);
    }
    say!("{line}");
}

/// The outcomes so far, which the callbacks of all sends share.
#[derive(Default)]
struct Outcomes {
    acked: AtomicU64,
    /// Held while an outcome is counted and printed, so that outcomes are printed in the order in which they were
    /// counted.
    printing: Mutex<()>,
}
async fn produce(producer: Producer, settings: Settings) -> Result<(), ToolExit> {
    print_event("startup_complete", json!({}));
    let start = Instant::now();
    let (sent, outcomes) = (AtomicU64::new(0), Arc::new(Outcomes::default()));
    let sending = async {
        let throttle = Throttle::new(settings.throughput as f64);
        for number in 0..settings.records.unwrap_or(u64::MAX) {
            send(&producer, &settings, number, start, &outcomes).await;
            sent.fetch_add(1, Ordering::Relaxed);
            if number % 256 == 255 {
                tokio::task::yield_now().await;
            }
            throttle.wait(number + 1).await;
        }
    };
    let outcome = tokio::select! {
        () = sending => Ok(()),
        stop = interrupted() => Err(stop),
    };
    _ = producer.try_close().await;
    print_event("shutdown_complete", json!({}));
    let acked = outcomes.acked.load(Ordering::Relaxed);
    let elapsed = start.elapsed().as_millis().max(1) as f64;
    let (target, average) = (settings.throughput, 1000.0 * acked as f64 / elapsed);
    let sent = sent.load(Ordering::Relaxed);
    let data =
        json!({ "sent": sent, "acked": acked, "target_throughput": target, "avg_throughput": average });
    print_event("tool_data", data);
    outcome
}

async fn send(
    producer: &Producer,
    settings: &Settings,
    number: u64,
    start: Instant,
    outcomes: &Arc<Outcomes>,
) {
    let value = match settings.prefix {
        Some(prefix) => format!("{prefix}.{number}"),
        None => number.to_string(),
    };
    let keys = settings.keys.and_then(|keys| u64::try_from(keys).ok());
    let key = keys.and_then(|keys| number.checked_rem(keys)).map(|key| key.to_string());
    let since = i64::try_from(start.elapsed().as_millis()).unwrap_or(0);
    let record = ProducerRecord {
        topic: Arc::clone(&settings.topic),
        timestamp: (settings.create_time >= 0).then(|| settings.create_time.saturating_add(since)),
        key: key.clone().map(bytes::Bytes::from),
        value: Some(bytes::Bytes::from(value.clone())),
        ..Default::default()
    };
    let (topic, outcomes) = (Arc::clone(&settings.topic), Arc::clone(outcomes));
    let on_outcome = Arc::new(move |outcome: Result<RecordMetadata, Error>| {
        let _printing = outcomes.printing.lock().unwrap_or_else(PoisonError::into_inner);
        match outcome {
            Ok(to) => {
                outcomes.acked.fetch_add(1, Ordering::Relaxed);
                let data = json!({
                    "key": key, "value": value, "offset": to.offset, "topic": &*topic, "partition": to.partition,
                });
                print_event("producer_send_success", data);
            }
            Err(error) => {
                let data = json!({
                    "topic": &*topic,
                    "key": key,
                    "value": value,
                    "exception": format!("class {}", java::class(&error)),
                    "message": error.to_string(),
                });
                crate::tool_exit::note_failure();
                print_event("producer_send_error", data);
            }
        }
    });
    let callback = Arc::clone(&on_outcome);
    if let Err(error) = producer.send_with(record, Box::new(move |outcome| callback(outcome))).await {
        on_outcome(Err(error));
    }
}
