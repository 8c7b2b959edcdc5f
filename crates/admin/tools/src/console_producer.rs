//! kafka-console-producer: sends each line of standard input as a record to a topic.

mod reader;

use std::io::{IsTerminal, Write};
use std::pin::pin;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use client::{
    ClientKind, Cluster, Error, Producer, ProducerConfig, ProducerRecord, Properties, RecordMetadata,
};
use tokio::sync::mpsc::{Receiver, Sender};

use crate::interrupted::{interrupted, interrupted_again};
use crate::lines::Lines;
use crate::options::{self, CommandLine, OptionDefinition, Parsed, flag, integer, long, text};
use crate::{ToolExit, connecting, java, tool_exit, without_effect};
use reader::LineReader;

const OPTIONS: &[OptionDefinition] = &[
    integer("batch-size", "bytes", "Maximum size of a batch of one partition (batch.size).")
        .default_value("16384"),
    text("bootstrap-server", "host:port,...", "Required. The brokers to connect to."),
    text("command-config", "file", "Properties of the producer. --command-property overrides them."),
    text("command-property", "key=value", "A property of the producer. Can be repeated."),
    text("compression-codec", "codec", "none, gzip, snappy, lz4 or zstd. Without a value: gzip.").optional(),
    text("line-reader", "class", "The class that reads lines. Only the default is supported.")
        .default_value("org.apache.kafka.tools.LineMessageReader"),
    long(
        "max-block-ms",
        "ms",
        "Maximum time that a send waits for buffer memory or metadata (max.block.ms).",
    )
    .default_value("60000"),
    long("max-memory-bytes", "bytes", "Memory for records that are not sent yet (buffer.memory).")
        .default_value("33554432"),
    integer("max-partition-memory-bytes", "bytes", "Deprecated: use --batch-size.").default_value("16384"),
    integer("message-send-max-retries", "times", "How often a failed send is retried (retries).")
        .default_value("3"),
    long("metadata-expiry-ms", "ms", "Age at which metadata is refreshed (metadata.max.age.ms).")
        .default_value("300000"),
    text("producer-property", "key=value", "Deprecated: use --command-property."),
    text("producer.config", "file", "Deprecated: use --command-config."),
    text("property", "key=value", "Deprecated: use --reader-property."),
    text("reader-config", "file", "Properties of the reader. --reader-property overrides them."),
    text(
        "reader-property",
        "key=value",
        "A property of the reader. Can be repeated. Defaults: parse.key=false, key.separator=\\t, parse.headers=false, \
         headers.delimiter=\\t, headers.separator=, (comma), headers.key.separator=:, null.marker= (none), \
         ignore.error=false. A line holds headers, key and value, in this order; the first two only if they are parsed.",
    ),
    text(
        "request-required-acks",
        "acks",
        "Replicas that must have a record before it counts as sent: all, 1 or 0 (acks).",
    )
    .default_value("-1"),
    integer("request-timeout-ms", "ms", "Maximum time to wait for a response (request.timeout.ms).")
        .default_value("1500"),
    long("retry-backoff-ms", "ms", "Backoff before a retry (retry.backoff.ms).").default_value("100"),
    integer("socket-buffer-size", "bytes", "Accepted for compatibility, has no effect (send.buffer.bytes).")
        .default_value("102400"),
    flag("sync", "Wait for the response to each record before sending the next one."),
    long("timeout", "ms", "How long a batch waits for more records (linger.ms).").default_value("1000"),
    text("topic", "name", "Required. The topic to write to."),
];

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "console-producer",
    about: "This tool helps to read data from standard input and publish it to Kafka.",
    options: OPTIONS,
    examples: &[
        "--bootstrap-server localhost:9092 --topic quickstart-events",
        "--bootstrap-server localhost:9092 --topic orders --reader-property parse.key=true --reader-property key.separator=:",
        "--bootstrap-server localhost:9092 --topic orders --compression-codec zstd --request-required-acks all < orders.txt",
    ],
};

pub fn main(arguments: Vec<String>) -> ExitCode {
    options::main(&COMMAND_LINE, arguments, run)
}

/// Options that set a property of the producer. An option on the command line overrides the same property from all
/// other sources.
const MERGED: &[(&str, &str)] = &[
    ("timeout", "linger.ms"),
    ("request-required-acks", "acks"),
    ("request-timeout-ms", "request.timeout.ms"),
    ("message-send-max-retries", "retries"),
    ("retry-backoff-ms", "retry.backoff.ms"),
    ("socket-buffer-size", "send.buffer.bytes"),
    ("max-memory-bytes", "buffer.memory"),
    ("batch-size", "batch.size"),
    ("metadata-expiry-ms", "metadata.max.age.ms"),
    ("max-block-ms", "max.block.ms"),
];

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    let topic = parsed.required("topic")?;
    connecting::check_servers(parsed.value("bootstrap-server")?.unwrap_or_default())?;
    let properties = producer_properties(parsed)?;
    let reader = LineReader::new(&reader_properties(parsed)?).map_err(kafka_exception)?;
    if let Some(class) = parsed.value("line-reader")?
        && class != "org.apache.kafka.tools.LineMessageReader"
    {
        return Err(ToolExit::error(format!("java.lang.ClassNotFoundException: {class}")));
    }
    let thrown = |error: Error| ToolExit::error(java::thrown(&error));
    let cluster = connecting::logging_cluster(&properties).map_err(thrown)?;
    let config = client::ProducerConfig::from_properties(&properties).map_err(thrown)?;
    let sync = parsed.has("sync");
    connecting::block_on(produce(cluster, config, reader, topic.into(), sync))?;
    // Kafka's tool exits with 0 here, so a script would take lost records for written ones.
    if tool_exit::has_failed() { Err(ToolExit::Code(1)) } else { Ok(()) }
}

fn producer_properties(parsed: &Parsed) -> Result<Properties, ToolExit> {
    let file = parsed.spelling("command-config", "producer.config")?;
    let property = parsed.spelling("command-property", "producer-property")?;
    let mut properties = connecting::command_config(parsed.value(file)?)?;
    properties.extend(connecting::key_values(&parsed.values(property), true)?);
    connecting::ignore_producer_aliases(&mut properties);
    connecting::check(ClientKind::Producer, &properties)
        .map_err(|error| ToolExit::error(java::thrown(&error)))?;
    // The defaults below must not hide a setting that has librdkafka's name.
    let mut properties = client::translate_properties(&properties).into_owned();
    if let Some(servers) = parsed.value("bootstrap-server")? {
        properties.insert("bootstrap.servers".to_owned(), servers.to_owned());
    }
    if parsed.has("compression-codec") {
        let name = parsed.first("compression-codec").unwrap_or("gzip");
        properties.insert("compression.type".to_owned(), name.to_owned());
    }
    properties.entry("client.id".to_owned()).or_insert_with(|| "console-producer".to_owned());
    let batch_size =
        if parsed.has("max-partition-memory-bytes") { "max-partition-memory-bytes" } else { "batch-size" };
    for (option, key) in MERGED {
        let option = if *option == "batch-size" { batch_size } else { option };
        // Every option in `MERGED` takes a number, except the one for `acks`.
        if *key != "acks" {
            parsed.number::<i64>(option)?;
        }
        let Some(mut value) = parsed.value(option)? else { continue };
        if *key == "linger.ms" && parsed.has("sync") && !parsed.has(option) {
            // With --sync, each record is sent alone, so a batch need not wait for more records.
            value = "0";
        }
        if parsed.has(option) || !properties.contains_key(*key) {
            properties.insert((*key).to_owned(), value.to_owned());
        }
    }
    Ok(properties)
}

fn reader_properties(parsed: &Parsed) -> Result<Properties, ToolExit> {
    let property = parsed.spelling("reader-property", "property")?;
    let mut properties = match parsed.value("reader-config")? {
        Some(path) => connecting::properties_file(path)?,
        None => Properties::new(),
    };
    properties.extend(connecting::key_values(&parsed.values(property), true)?);
    let warnings = without_effect::warnings(&properties, reader::SWITCHES, reader::TEXTS);
    warnings.iter().for_each(|warning| java::warn(warning));
    Ok(properties)
}

fn kafka_exception(text: String) -> ToolExit {
    ToolExit::error(format!("org.apache.kafka.common.KafkaException: {text}"))
}

async fn produce(
    cluster: Cluster,
    config: ProducerConfig,
    reader: LineReader,
    topic: Arc<str>,
    sync: bool,
) -> Result<(), ToolExit> {
    let producer = Producer::new(cluster, config);
    let unsent = Arc::new(AtomicUsize::new(0));
    let code = tokio::select! {
        outcome = send_lines(&producer, reader, &topic, sync, &unsent) => return outcome,
        code = interrupted_again() => code,
    };
    eprintln!("Records that may not have been sent: {}", unsent.load(Ordering::Relaxed));
    // Exit instead of returning, because dropping the producer would still send its pending records.
    std::process::exit(code.into())
}

/// Sends lines until the input ends or a signal arrives. Lines that have already been read by then are still sent.
/// `unsent` counts the lines whose outcome is not yet known.
async fn send_lines(
    producer: &Producer,
    mut reader: LineReader,
    topic: &Arc<str>,
    sync: bool,
    unsent: &Arc<AtomicUsize>,
) -> Result<(), ToolExit> {
    let (reading, mut lines) = lines(Arc::clone(unsent));
    let mut sending = pin!(async {
        while let Some(Some(line)) = lines.recv().await {
            let record = reader.record(&line, topic).map_err(kafka_exception)?;
            send(producer, record, sync, unsent).await;
        }
        Ok(())
    });
    let outcome = tokio::select! {
        outcome = &mut sending => outcome,
        stop = interrupted() => {
            drop(reading);
            sending.await.and(Err(stop))
        }
    };
    _ = producer.try_close().await;
    outcome
}

/// Sends one record. If that fails, the error is logged and the tool continues with the next record, as Kafka's tool
/// does.
async fn send(producer: &Producer, record: ProducerRecord, sync: bool, unsent: &Arc<AtomicUsize>) {
    let size = |bytes: &Option<bytes::Bytes>| match bytes {
        Some(bytes) => format!("{} bytes", bytes.len()),
        None => "null".to_owned(),
    };
    let text = format!(
        "Error when sending message to topic {} with key: {}, value: {} with error:",
        record.topic,
        size(&record.key),
        size(&record.value)
    );
    let unsent = Arc::clone(unsent);
    let on_outcome = move |outcome: Result<RecordMetadata, Error>| {
        unsent.fetch_sub(1, Ordering::Relaxed);
        if let Err(error) = outcome {
            tool_exit::note_failure();
            let logger = "org.apache.kafka.clients.producer.internals.ErrorLoggingCallback";
            java::log_error(&text, logger, Some(&java::thrown(&error)));
        }
    };
    if sync {
        return on_outcome(match producer.send(record).await {
            Ok(delivery) => delivery.wait().await,
            Err(error) => Err(error),
        });
    }
    let on_outcome = Arc::new(on_outcome);
    let callback = Arc::clone(&on_outcome);
    if let Err(error) = producer.send_with(record, Box::new(move |outcome| callback(outcome))).await {
        on_outcome(Err(error));
    }
}

/// One line of the input; None is the end of the input.
type Line = Option<Vec<u8>>;

/// Reads standard input on a separate thread, so that pending batches are still sent while the tool waits for input. On
/// a terminal, the prompt `>` is printed before each line. The thread ends once the returned sender is dropped.
fn lines(unsent: Arc<AtomicUsize>) -> (Sender<Line>, Receiver<Line>) {
    let (sender, receiver) = tokio::sync::mpsc::channel(1024);
    let weak = sender.downgrade();
    let read = move || {
        let mut input = Lines::new(std::io::stdin().lock());
        let is_terminal = std::io::stdin().is_terminal();
        loop {
            if is_terminal {
                print!(">");
                let _ = std::io::stdout().flush();
            }
            let line = input.next().transpose().unwrap_or_else(|error| {
                tool_exit::note_failure();
                eprintln!("Cannot read standard input: {error}");
                None
            });
            let Some(sender) = weak.upgrade() else { return };
            let Some(line) = line else {
                let _ = sender.blocking_send(None);
                return;
            };
            unsent.fetch_add(1, Ordering::Relaxed);
            if sender.blocking_send(Some(line)).is_err() {
                return;
            }
        }
    };
    std::thread::spawn(read);
    (sender, receiver)
}
