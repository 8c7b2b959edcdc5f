//! `barnabas produce`: writes lines, JSON, CSV or a dump to a topic, encoded with the topic's schemas if it has any.
//! The crate `record-files` reads and encodes the input, as it does for the console.

mod input;

use std::process::ExitCode;
use std::sync::{Arc, OnceLock};

use barnabas_schema_client::Registry;
use bytes::Bytes;
use client::{Admin, Header, Producer, ProducerConfig, ProducerRecord};
use record_files::{
    Encoder, Error, Format, Import, Numbered, Options, Plan, Progress, Schemas, Summary, Target, Tombstones,
    Warnings,
};
use serde_json::json;
use tokio::sync::mpsc::{self, Receiver};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::interrupted::{interrupted, interrupted_later};
use crate::options::{CommandLine, Parsed, flag, integer, text};
use crate::output::say;
use crate::{ToolExit, connecting, services, topics};
use input::Source;

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "produce",
    about: "Writes records.",
    options: &[
        text("topic", "name", "The topic."),
        text("value", "text", "Writes this value instead of reading standard input. Can be repeated."),
        text("file", "file", "Reads this file instead of standard input."),
        text(
            "format",
            "name",
            "lines, json, csv, mysql, dump, or binary for a single record (default: dump for a dump, by the file's extension, or lines).",
        ),
        text("delimiter", "character", "The delimiter of CSV (default: found in the file)."),
        integer(
            "header-line",
            "number",
            "The line with the names of the columns of CSV (default: found in the file).",
        ),
        text(
            "columns",
            "name,…",
            "The columns of CSV that has no header. With --header-line, they replace its names. An empty name leaves its column out.",
        ),
        text("null", "text", "A cell of CSV with this text and without quotes is null."),
        text(
            "decimal-separator",
            "character",
            "A comma for numbers in CSV such as 1.234,5, or a point for 1,234.5 (default: a point, and no groups).",
        ),
        text(
            "date-order",
            "dmy|mdy",
            "Whether the day or the month comes first in dates of CSV such as 01/02/2026.",
        ),
        text("time-zone", "zone", "The zone of the timestamps in CSV that have no offset, such as UTC."),
        text(
            "epoch-unit",
            "unit",
            "s, ms, us or ns, for timestamps in CSV that are numbers (default: by their size).",
        ),
        text("encoding", "name", "The input's encoding if it is not Unicode, such as gbk or windows-1252."),
        text("key", "text", "The key of all records."),
        text("key-field", "name", "Takes the key from this field of JSON or this column of CSV."),
        text("key-separator", "text", "Takes the key from the start of each line, up to this text."),
        flag(
            "tombstone",
            "With --key: deletes the key, with a record without a value in each partition that has the key.",
        ),
        text("header", "name=value", "A header of all records. Can be repeated."),
        integer("partition", "number", "The partition (default: by the key)."),
        flag("keep-partitions", "Writes each record of a dump to the partition that it had."),
        text(
            "timestamps",
            "keep|now",
            "The timestamps of a dump's records (default: keep, but refuse records older than the retention).",
        ),
        text("from-topic", "name", "Takes only this topic from a dump. Can be repeated."),
        integer(
            "skip",
            "count",
            "Leaves out this many records at the start, to continue after a partial write.",
        ),
        flag("allow-rounding", "Accepts numbers with more digits than their float or double holds."),
        text("subject", "name", "The subject of the values' schema (default: TOPIC-value, if it exists)."),
        text("message", "name", "The full name of the Protobuf message (default: the first)."),
        flag("raw", "Writes the bytes as they are, without a schema."),
        flag("json", "Prints JSON."),
        services::REGISTRY_OPTION,
        text("bootstrap-server", "host:port,…", "The brokers to connect to."),
        text("command-config", "file", "Properties of the client."),
        text("command-property", "key=value", "A property of the client, also as -X. Can be repeated."),
    ],
    examples: &[
        "orders --key 7 --value tea --header source=shop",
        "orders --key-separator : < lines.txt",
        "orders --file orders.csv --key-field id",
        "orders --file orders.json",
        "orders --file orders.dump.jsonl --keep-partitions",
        "orders --file orders.tsv --format mysql --time-zone UTC",
        "orders --key 7 --tombstone",
        "images --key logo --file logo.png --format binary",
    ],
};

/// Options that exclude each other.
const ALTERNATIVES: [&[&str]; 5] = [
    &["value", "file", "tombstone"],
    &["key", "key-field", "key-separator"],
    &["value", "tombstone", "format"],
    &["value", "tombstone", "encoding"],
    &["raw", "subject"],
];

/// The bytes of the records that are read, and that the producer has not taken yet. A larger record waits alone.
const QUEUE_BYTES_MAX: usize = 8 << 20;

enum Queued {
    /// The whole input is checked, and its records follow.
    Checked(Tombstones),
    /// A record with its share of the queue.
    Record(Numbered, OwnedSemaphorePermit),
    Failed(String),
}

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    ALTERNATIVES.iter().try_for_each(|names| parsed.at_most_one(names))?;
    let topic = parsed.required("topic")?;
    let template = ProducerRecord {
        key: parsed.value("key")?.map(|key| key.to_owned().into()),
        partition: parsed.number("partition")?,
        headers: parsed.values("header").into_iter().map(header).collect::<Result<_, _>>()?,
        ..ProducerRecord::to(topic)
    };
    let source = Source::new(parsed)?;
    let options = options(parsed)?;
    let warnings = Warnings::new(|text| eprintln!("WARN {text}"));
    let progress = Progress::new(options.skip, warnings.clone());
    let plan = Plan::new(options, source.name()).map_err(|error| ToolExit::error(format!("{error}.")))?;
    let properties = connecting::record_client_properties(parsed)?;
    connecting::block_on(async {
        let admin = crate::admin::connect_to(connecting::admin_cluster(&properties)?, "metadata").await?;
        let partitions = topics::chosen_partitions(&admin, topic, template.partition.as_slice()).await?;
        let registry = services::registry_for_writing(parsed, &admin, topic).await?;
        let schemas = schemas(parsed, registry, topic)?;
        let cluster = connecting::logging_cluster(&properties)?;
        let mut config = ProducerConfig::from_properties(&properties)?;
        let mut target = Target::describe(&admin, topic, partitions.len()).await;
        target.configure(&properties, &mut config);
        let import =
            Arc::new(Import { plan, template, schemas, target, warnings, guessed_header: OnceLock::new() });
        let producer = Producer::new(cluster, config);
        // After a signal, the tool would otherwise go on sending until `delivery.timeout.ms`.
        producer.end_with_runtime();
        let format = Arc::new(OnceLock::new());
        let records = records(source, Arc::clone(&import), Arc::clone(&format));
        // A user who names a partitioner knows where the keys are.
        let searcher = (!properties.contains_key("partitioner")).then_some(&admin);
        let sent = send_all(&producer, searcher, &import, records, &progress).await;
        // A signal must not be lost while the brokers are awaited.
        let is_interrupted = matches!(sent, Err(ToolExit::Code(_)));
        let signal = async { if is_interrupted { interrupted_later().await } else { interrupted().await } };
        let sent = tokio::select! {
            _ = producer.try_close() => sent,
            stop = signal => Err(stop),
        };
        let summary = progress.summary();
        let sent = sent.and(summary.failure.as_ref().map_or(Ok(()), |_| Err(ToolExit::Code(1))));
        let format = *format.get().unwrap_or(&Format::Lines);
        let schema = if parsed.has("tombstone") { None } else { import.schema_name(format) };
        report(&summary, &import, schema, sent.is_ok(), parsed.has("json"));
        sent
    })
}

fn options(parsed: &Parsed) -> Result<Options, ToolExit> {
    let text = |name| parsed.value(name).map(|value| value.map(String::from));
    // A tab is hard to type in a shell.
    let with_tab = |text: String| if text == "\\t" { "\t".to_owned() } else { text };
    Ok(Options {
        format: text("format")?,
        encoding: text("encoding")?,
        key_field: text("key-field")?,
        key_separator: text("key-separator")?.map(with_tab),
        delimiter: text("delimiter")?,
        header_line: parsed.number("header-line")?,
        columns: text("columns")?,
        null: text("null")?,
        decimal_separator: text("decimal-separator")?,
        date_order: text("date-order")?,
        time_zone: text("time-zone")?,
        epoch_unit: text("epoch-unit")?,
        allow_rounding: parsed.has("allow-rounding"),
        keep_partitions: parsed.has("keep-partitions"),
        timestamps: text("timestamps")?,
        from_topic: parsed.values("from-topic").into_iter().map(String::from).collect(),
        raw: parsed.has("raw"),
        skip: parsed.number("skip")?.unwrap_or(0),
    })
}

fn schemas(parsed: &Parsed, registry: Option<Registry>, topic: &str) -> Result<Schemas, ToolExit> {
    let subject = parsed.value("subject")?;
    let message = parsed.value("message")?;
    let is_chosen = subject.is_some() || message.is_some();
    let registry = match registry {
        Some(registry) => registry,
        None if is_chosen => {
            return Err(ToolExit::error(
                "--subject and --message need a schema. Give --schema-registry-url.",
            ));
        }
        None => return Ok(Schemas::default()),
    };
    let value = match is_chosen {
        true => {
            Some(Encoder::chosen(&registry, subject.unwrap_or(&format!("{topic}-value")), None, message)?)
        }
        false => Encoder::of_topic(&registry, topic, false)?,
    };
    Ok(Schemas { key: Encoder::of_topic(&registry, topic, true)?, value, registry: Some(registry) })
}

fn header(text: &str) -> Result<Header, ToolExit> {
    let (name, value) = text.split_once('=').ok_or_else(|| ToolExit::error("--header needs NAME=VALUE."))?;
    // rpk's NAME:VALUE gets here if the value has an equals sign, as base64 does.
    if name.contains(':') {
        eprintln!("WARN The name of a header has a colon. --header takes NAME=VALUE, not NAME:VALUE.");
    }
    Ok(Header { key: name.to_owned(), value: Some(Bytes::from(value.to_owned())) })
}

/// Reads and encodes on another thread, so that batches are sent while the tool waits for input.
fn records(source: Source, import: Arc<Import>, format: Arc<OnceLock<Format>>) -> Receiver<Queued> {
    let (sender, receiver) = mpsc::channel(1024);
    let runtime = tokio::runtime::Handle::current();
    let capacity = Arc::new(Semaphore::new(QUEUE_BYTES_MAX));
    std::thread::spawn(move || {
        let mut send = |(line, record): Numbered| {
            let bytes = record_files::memory_of(&record).min(QUEUE_BYTES_MAX) as u32;
            let permit = runtime
                .block_on(Arc::clone(&capacity).acquire_many_owned(bytes))
                .expect("it is never closed");
            sender
                .blocking_send(Queued::Record((line, record), permit))
                .map_err(|error| Error::Input(error.to_string()))
        };
        let on_checked = |found, tombstones| {
            _ = format.set(found);
            _ = sender.blocking_send(Queued::Checked(tombstones));
        };
        if let Err(error) = source.read(&import, &on_checked, &mut send) {
            // If sending has stopped, that has its own message.
            _ = sender.blocking_send(Queued::Failed(format!("{}: {error}", source.name())));
        }
    });
    receiver
}

/// Ends at the end of the input, at a signal, or at the first record that fails. `searcher` looks for the keys of tombstones.
async fn send_all(
    producer: &Producer,
    searcher: Option<&Admin>,
    import: &Import,
    mut records: Receiver<Queued>,
    progress: &Arc<Progress>,
) -> Result<(), ToolExit> {
    let sending = async {
        let mut tombstones = Tombstones::default();
        while let Some(queued) = records.recv().await {
            match queued {
                Queued::Checked(noted) => {
                    let Some(admin) = searcher else { continue };
                    tombstones = noted;
                    let Import { template, target, warnings, .. } = import;
                    let located =
                        tombstones.locate(admin, &template.topic, target.partitions, warnings).await;
                    located.map_err(|cause| ToolExit::error(format!("Nothing was sent: {cause}.")))?;
                }
                Queued::Record(record, _permit) => {
                    if !progress.send(producer, record, &tombstones).await {
                        break;
                    }
                }
                Queued::Failed(reason) => return Err(ToolExit::Error(reason)),
            }
        }
        Ok(())
    };
    let stop = tokio::select! {
        sent = sending => return sent,
        // The next line may be a long time coming.
        () = progress.failure() => return Ok(()),
        stop = interrupted() => stop,
    };
    match progress.summary().last_line {
        None => eprintln!("Interrupted before the first record."),
        Some(line) => eprintln!("Interrupted. No record after that of line {line} is sent."),
    }
    Err(stop)
}

fn report(summary: &Summary, import: &Import, schema: Option<String>, is_complete: bool, as_json: bool) {
    let topic: &str = &import.template.topic;
    let Summary { written, failed, unknown, .. } = *summary;
    let mut json =
        json!({ "topic": topic, "written": written, "failed": failed, "unknown": unknown, "schema": schema });
    if let Some((line, error)) = &summary.failure {
        crate::own_command::note_denial(error);
        eprintln!("The record of line {line} was not acknowledged, so no more are sent: {error}");
    }
    if !is_complete && let Some(text) = summary.how_far() {
        eprintln!("{text}");
        json["skip"] = json!(summary.skip);
        json["also_written"] = json!(summary.also_written);
    }
    let mut header = String::new();
    if let Some(names) = import.guessed_header.get() {
        header = format!(" The first row was taken for the header: {names}.");
        json["header"] = json!(names);
    }
    if as_json {
        return say!("{json:#}");
    }
    let schema = schema.map(|schema| format!(" with {schema}")).unwrap_or_default();
    let failures = if failed > 0 { format!(" {failed} failed.") } else { String::new() };
    let doubts =
        if unknown > 0 { format!(" {unknown} more may or may not be written.") } else { String::new() };
    say!("Wrote {} to {topic}{schema}.{failures}{doubts}{header}", text::plural(written as usize, "record"));
}
