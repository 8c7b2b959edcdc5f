//! kafka-console-share-consumer: takes records from a queue, prints them, and then acknowledges them.

use std::io::Write;
use std::process::ExitCode;
use std::time::Duration;

use client::{AcknowledgeType, Error, Properties, ShareConsumer, ShareRecord};

use crate::console_consumer::command_line::{FORMATTER_OPTIONS, formatter, given_properties};
use crate::console_consumer::formatter::Formatter;
use crate::interrupted::interrupted;
use crate::options::{self, CommandLine, OptionDefinition, Parsed, flag, integer, joined, text};
use crate::output::say;
use crate::{ToolExit, connecting, java};

const LOGGER: &str = "org.apache.kafka.tools.consumer.ConsoleShareConsumer";
/// The default of `group.id` and of `client.id`.
const NAME: &str = "console-share-consumer";

const OPTIONS: &[OptionDefinition] = &[
    text("bootstrap-server", "host:port,...", "Required. The brokers to connect to."),
    text("command-config", "file", "Properties of the consumer. --command-property overrides them."),
    text("command-property", "key=value", "A property of the consumer. Can be repeated."),
    text("consumer-config", "file", "Deprecated: use --command-config."),
    text("consumer-property", "key=value", "Deprecated: use --command-property."),
    flag("enable-systest-events", "Print shutdown_complete when the consumer is closed."),
    text(
        "group",
        "name",
        "The share group. Its config share.auto.offset.reset says where it starts. Default: console-share-consumer.",
    ),
    integer("max-messages", "number", "Exit after this number of records, and release the others."),
    flag("reject", "Reject each record instead of accepting it."),
    flag("reject-message-on-error", "Reject records that cannot be printed, instead of exiting."),
    flag("release", "Release each record instead of accepting it."),
    integer("timeout-ms", "ms", "Exit if no record arrives within this time."),
    text("topic", "name", "Required. The topic to read."),
];

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: NAME,
    about: "This tool helps to read data from Kafka topics using share groups and outputs it to standard output.",
    options: &joined::<{ OPTIONS.len() + FORMATTER_OPTIONS.len() }>(OPTIONS, FORMATTER_OPTIONS),
    examples: &[
        "--bootstrap-server localhost:9092 --topic jobs --group workers",
        "--bootstrap-server localhost:9092 --topic jobs --group workers --release --formatter-property print.delivery=true",
    ],
};

struct Settings {
    formatter: Formatter,
    kind: AcknowledgeType,
    rejects_on_error: bool,
    max_messages: u64,
    timeout: Duration,
}

pub fn main(arguments: Vec<String>) -> ExitCode {
    options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    let topic = parsed.value("topic")?.ok_or_else(|| ToolExit::usage("--topic is a required argument"))?;
    parsed.required("bootstrap-server")?;
    let kind = match (parsed.has("reject"), parsed.has("release")) {
        (true, true) => {
            return Err(ToolExit::usage("At most one of --reject and --release may be specified."));
        }
        (true, false) => AcknowledgeType::Reject,
        (false, true) => AcknowledgeType::Release,
        (false, false) => AcknowledgeType::Accept,
    };
    let properties = properties(parsed)?;
    // A negative number means no limit.
    let limit = |name| {
        parsed.number::<i32>(name).map(|given| given.and_then(|n| u64::try_from(n).ok()).unwrap_or(u64::MAX))
    };
    let settings = Settings {
        formatter: formatter(parsed)?,
        kind,
        rejects_on_error: parsed.has("reject-message-on-error"),
        max_messages: limit("max-messages")?,
        timeout: Duration::from_millis(limit("timeout-ms")?),
    };
    let consumer = connecting::share_consumer(&properties, topic)
        .map_err(|error| unknown_error(&java::thrown(&error)))?;
    let outcome = connecting::block_on(consume(consumer, &settings));
    if parsed.has("enable-systest-events") {
        say!("shutdown_complete");
    }
    outcome
}

fn properties(parsed: &Parsed) -> Result<Properties, ToolExit> {
    let (mut properties, group) = given_properties(parsed, "consumer-config")?;
    properties.insert("bootstrap.servers".to_owned(), parsed.required("bootstrap-server")?.to_owned());
    properties.insert("group.id".to_owned(), group.unwrap_or_else(|| NAME.to_owned()));
    properties.insert("share.acknowledgement.mode".to_owned(), "explicit".to_owned());
    properties.entry("client.id".to_owned()).or_insert_with(|| NAME.to_owned());
    Ok(properties)
}

fn unknown_error(exception: &str) -> ToolExit {
    java::log_error("Unknown error when running consumer: ", LOGGER, Some(exception));
    ToolExit::Code(1)
}

async fn consume(mut consumer: ShareConsumer, settings: &Settings) -> Result<(), ToolExit> {
    let mut count = 0;
    let outcome = tokio::select! {
        outcome = print_all(&mut consumer, settings, &mut count) => outcome.map_err(|exception| unknown_error(&exception)),
        stop = interrupted() => Err(stop),
    };
    connecting::close_share_consumer(consumer).await;
    eprintln!("Processed a total of {count} messages");
    outcome
}

/// An error is formatted like a Java exception.
async fn print_all(consumer: &mut ShareConsumer, settings: &Settings, count: &mut u64) -> Result<(), String> {
    let thrown = |error: Error| java::thrown(&error);
    while *count < settings.max_messages {
        let records = consumer.poll(settings.timeout).await.map_err(thrown)?;
        if records.is_empty() {
            let exception = "org.apache.kafka.common.errors.TimeoutException";
            java::log_error(
                "Error processing message, terminating consumer process: ",
                LOGGER,
                Some(exception),
            );
            break;
        }
        for record in
            records.iter().take(usize::try_from(settings.max_messages - *count).unwrap_or(usize::MAX))
        {
            *count += 1;
            let Some(kind) = print(record, settings)? else {
                eprintln!("Unable to write to standard out, closing consumer.");
                return Ok(());
            };
            consumer.acknowledge(record, kind).map_err(thrown)?;
        }
    }
    Ok(())
}

/// Returns how to acknowledge the record. `None` if standard output is closed: the record is then released.
fn print(record: &ShareRecord, settings: &Settings) -> Result<Option<AcknowledgeType>, String> {
    let mut text = Vec::with_capacity(128);
    if let Err(error) = settings.formatter.write(record, Some(record.delivery_count), &mut text) {
        let exception = format!("org.apache.kafka.common.errors.SerializationException: {error}");
        if !settings.rejects_on_error {
            return Err(exception);
        }
        java::log_error("Error processing message, rejecting this message: ", LOGGER, Some(&exception));
        return Ok(Some(AcknowledgeType::Reject));
    }
    let mut out = std::io::stdout().lock();
    let written = out.write_all(&text).and_then(|()| out.flush());
    Ok(written.inspect_err(crate::output::note_write_failure).ok().map(|()| settings.kind))
}
