//! `barnabas produce`: writes lines, JSON or CSV to a topic, encoded with the topic's schemas if it has any.
//!
//! All input but lines from standard input is read and encoded before the first record is sent. So a mistake in a file
//! writes nothing, and the corrected file writes no duplicates.

mod csv_rows;
mod encoder;
mod input;
mod json_values;
mod size_limit;

use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use client::{Error, Header, Producer, ProducerConfig, ProducerRecord};
use serde_json::json;
use tokio::sync::SetOnce;
use tokio::sync::mpsc::{self, Receiver};

use crate::interrupted::{interrupted, interrupted_later};
use crate::options::{CommandLine, Parsed, flag, integer, text};
use crate::output::say;
use crate::{ToolExit, connecting, services, topics};
use encoder::Encoder;
use input::{Draft, Input};
pub use json_values::compact;
use size_limit::SizeLimit;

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
            "lines, json, csv, or binary for a single record (default: by the file's extension, or else lines).",
        ),
        text("delimiter", "character", "The delimiter of CSV (default: found in the file)."),
        text("encoding", "name", "The input's encoding if it is not Unicode, such as gbk or windows-1252."),
        text("key", "text", "The key of all records."),
        text("key-field", "name", "Takes the key from this field of JSON or this column of CSV."),
        text("key-separator", "text", "Takes the key from the start of each line, up to this text."),
        flag("tombstone", "With --key: writes one record without a value."),
        text("header", "name=value", "A header of all records. Can be repeated."),
        integer("partition", "number", "The partition (default: by the key)."),
        text("subject", "name", "The subject of the values' schema (default: TOPIC-value, if it exists)."),
        text("message", "name", "The full name of the Protobuf message (default: the first)."),
        flag("raw", "Writes the bytes as they are, without a schema."),
        flag("json", "Prints JSON."),
        services::REGISTRY_OPTION,
        text("bootstrap-server", "host:port,…", "The brokers to connect to."),
        text("command-config", "file", "Properties of the client."),
    ],
    examples: &[
        "orders --key 7 --value tea --header source=shop",
        "orders --key-separator : < lines.txt",
        "orders --file orders.csv --key-field id",
        "orders --file orders.json",
        "orders --key 7 --tombstone",
        "images --key logo --file logo.png --format binary",
    ],
};

/// Options that exclude each other.
const ALTERNATIVES: [&[&str]; 6] = [
    &["value", "file", "tombstone"],
    &["key", "key-field", "key-separator"],
    &["value", "tombstone", "format"],
    &["value", "tombstone", "encoding"],
    &["raw", "subject"],
    &["raw", "schema-registry-url"],
];

/// A record, and the line of the input on which it begins.
type NumberedRecord = (usize, ProducerRecord);

#[derive(Default)]
struct Outcome {
    /// The records that the producer has taken.
    queued: AtomicU64,
    written: AtomicU64,
    failed: AtomicU64,
    first_error: SetOnce<()>,
}

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    ALTERNATIVES.iter().try_for_each(|names| parsed.at_most_one(names))?;
    let topic = parsed.required("topic")?;
    let template = ProducerRecord {
        partition: parsed.number("partition")?,
        headers: parsed.values("header").into_iter().map(header).collect::<Result<_, _>>()?,
        ..ProducerRecord::to(topic)
    };
    let input = Input::new(parsed)?;
    let properties = connecting::record_client_properties(parsed)?;
    connecting::block_on(async {
        let admin = crate::admin::connect_to(connecting::admin_cluster(&properties)?, "metadata").await?;
        topics::chosen_partitions(&admin, topic, template.partition.as_slice()).await?;
        let encoder =
            Encoder::new(parsed, services::registry_for_writing(parsed, &admin, topic).await?, topic)?;
        let schema = encoder.describe();
        let cluster = connecting::logging_cluster(&properties)?;
        let mut config = ProducerConfig::from_properties(&properties)?;
        let limit = SizeLimit::apply(&admin, topic, &properties, &mut config).await;
        let producer = Producer::new(cluster, config);
        // After a signal, the tool would otherwise go on sending until `delivery.timeout.ms`.
        producer.end_with_runtime();
        let outcome = Arc::new(Outcome::default());
        let sent = send_all(&producer, records(input, encoder, template, limit), &outcome).await;
        // A signal must not be lost while the brokers are awaited.
        let is_interrupted = matches!(sent, Err(ToolExit::Code(_)));
        let signal = async { if is_interrupted { interrupted_later().await } else { interrupted().await } };
        let sent = tokio::select! {
            () = producer.close() => sent,
            stop = signal => Err(stop),
        };
        report(&outcome, topic, schema, parsed.has("json"));
        sent?;
        if outcome.first_error.get().is_some() { Err(ToolExit::Code(1)) } else { Ok(()) }
    })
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
fn records(
    input: Input,
    encoder: Encoder,
    template: ProducerRecord,
    limit: SizeLimit,
) -> Receiver<Result<NumberedRecord, String>> {
    let (sender, receiver) = mpsc::channel(1024);
    std::thread::spawn(move || {
        let record = |draft: Result<Draft, String>| {
            let draft = draft?;
            let line = draft.line;
            let (key, value) = encoder.encode(draft).map_err(|reason| format!("line {line}: {reason}"))?;
            let record = ProducerRecord { key, value, ..template.clone() };
            limit.check(&record).map_err(|reason| format!("line {line}: {reason}"))?;
            Ok((line, record))
        };
        let send = |record| sender.blocking_send(record).ok();
        let name = input.name();
        let named = |reason: String| format!("{name}: {reason}");
        if input.is_stream() {
            return input
                .stream(encoder.example())
                .map(record)
                .try_for_each(|record| send(record.map_err(named)));
        }
        let all: Result<Vec<NumberedRecord>, String> = input
            .read_all(encoder.example())
            .and_then(|drafts| drafts.into_iter().map(Ok).map(record).collect());
        match all {
            Ok(all) => all.into_iter().map(Ok).try_for_each(send),
            Err(reason) => send(Err(named(reason))),
        }
    });
    receiver
}

/// Ends at the end of the input, at a signal, or at the first record that fails.
async fn send_all(
    producer: &Producer,
    mut records: Receiver<Result<NumberedRecord, String>>,
    outcome: &Arc<Outcome>,
) -> Result<(), ToolExit> {
    let mut last_line = 0;
    let sending = async {
        while let Some(record) = records.recv().await
            && outcome.first_error.get().is_none()
        {
            let (line, record) = record.map_err(ToolExit::Error)?;
            let shared = Arc::clone(outcome);
            let completion = Box::new(move |sent: Result<_, Error>| shared.count(line, sent.map(drop)));
            if let Err(error) = producer.send_with(record, completion).await {
                outcome.count(line, Err(error));
            }
            outcome.queued.fetch_add(1, Ordering::Relaxed);
            last_line = line;
        }
        Ok(())
    };
    let stop = tokio::select! {
        sent = sending => return sent,
        // The next line may be a long time coming.
        () = async { outcome.first_error.wait().await; } => return Ok(()),
        stop = interrupted() => stop,
    };
    match last_line {
        0 => eprintln!("Interrupted before the first record."),
        line => eprintln!("Interrupted. No record after that of line {line} is sent."),
    }
    Err(stop)
}

impl Outcome {
    fn count(&self, line: usize, sent: Result<(), Error>) {
        let counter = if sent.is_ok() { &self.written } else { &self.failed };
        counter.fetch_add(1, Ordering::Relaxed);
        if let Err(error) = sent
            && self.first_error.set(()).is_ok()
        {
            eprintln!("The record of line {line} was not written, so no more are sent: {error}");
        }
    }
}

fn report(outcome: &Outcome, topic: &str, schema: Option<String>, as_json: bool) {
    let written = outcome.written.load(Ordering::Relaxed);
    let failed = outcome.failed.load(Ordering::Relaxed);
    // A signal has ended the wait for these.
    let unknown = outcome.queued.load(Ordering::Relaxed).saturating_sub(written + failed);
    if as_json {
        return say!(
            "{:#}",
            json!({ "topic": topic, "written": written, "failed": failed, "unknown": unknown, "schema": schema })
        );
    }
    let schema = schema.map(|schema| format!(" with {schema}")).unwrap_or_default();
    let failures = if failed > 0 { format!(" {failed} failed.") } else { String::new() };
    let doubts =
        if unknown > 0 { format!(" {unknown} more may or may not be written.") } else { String::new() };
    say!("Wrote {} to {topic}{schema}.{failures}{doubts}", text::plural(written as usize, "record"));
}
