//! kafka-consumer-perf-test: measures how many records per second a consumer reads.

use std::process::ExitCode;
use std::time::Duration;

use client::{ClientKind, Cluster, Consumer, ConsumerConfig, Error, Pattern, Properties, Rebalance};
use tokio::time::Instant;

use crate::options::{self, CommandLine, OptionDefinition, Parsed, flag, integer, long, text};
use crate::output::say;
use crate::{ToolExit, connecting, dates, java};

const OPTIONS: &[OptionDefinition] = &[
    text("bootstrap-server", "host:port,...", "Required. The brokers to connect to."),
    text("command-config", "file", "Properties of the consumer."),
    text("command-property", "key=value", "A property of the consumer. Can be repeated."),
    text("consumer.config", "file", "Deprecated: use --command-config."),
    text("date-format", "pattern", "Format of times, a pattern of SimpleDateFormat. Times are in UTC.")
        .default_value("yyyy-MM-dd HH:mm:ss:SSS"),
    integer("fetch-size", "bytes", "Maximum bytes of one partition in a fetch response.")
        .default_value("1048576"),
    flag("from-latest", "Without a committed offset, start at the end of the log instead of the beginning."),
    text("group", "name", "The consumer group. Default: a new group for this run."),
    flag("hide-header", "Do not print the header line."),
    text("include", "regex", "Read all topics whose names match this regular expression."),
    long("messages", "number", "Deprecated: use --num-records."),
    long("num-records", "number", "Required. Number of records to read."),
    flag("print-metrics", "Print the total bytes and records at the end, in the format of Kafka's metrics."),
    long("reporting-interval", "ms", "Time between two lines of --show-detailed-stats.")
        .default_value("5000"),
    flag("show-detailed-stats", "Print one line per reporting interval."),
    integer(
        "socket-buffer-size",
        "bytes",
        "Accepted for compatibility, has no effect (receive.buffer.bytes).",
    )
    .default_value("2097152"),
    long("timeout", "ms", "Exit if no record arrives within this time.").optional().default_value("10000"),
    text("topic", "name", "The topic to read."),
];

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "consumer-perf-test",
    about: "This tool is used to verify the consumer performance.",
    options: OPTIONS,
    examples: &[
        "--bootstrap-server localhost:9092 --topic perf --num-records 1000000",
        "--bootstrap-server localhost:9092 --topic perf --num-records 1000000 --show-detailed-stats --reporting-interval 1000",
    ],
};

pub fn main(arguments: Vec<String>) -> ExitCode {
    options::main(&COMMAND_LINE, arguments, run)
}

pub struct Settings {
    pub topic: Option<String>,
    pub include: Option<String>,
    pub records: u64,
    pub timeout: Duration,
    pub interval: Duration,
    pub date_format: String,
    pub detailed: bool,
    pub print_metrics: bool,
}

const TITLES: &str = "data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec";

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    check_spellings(parsed, &[("topic", "include"), ("messages", "num-records")])?;
    let detailed = parsed.has("show-detailed-stats");
    if !parsed.has("hide-header") {
        let times = if detailed { "time, threadId" } else { "start.time, end.time" };
        say!("{times}, {TITLES}");
    }
    let settings = settings(parsed, detailed)?;
    let properties = properties(parsed)?;
    let thrown = |error: Error| ToolExit::error(java::thrown(&error));
    let cluster = connecting::logging_cluster(&properties).map_err(thrown)?;
    let config = connecting::consumer_options(&properties).map_err(thrown)?;
    crate::unoptimized::warn();
    connecting::block_on(consume(cluster, config, settings))
}

/// Requires exactly one option of each pair, and warns about deprecated options.
pub fn check_spellings(parsed: &Parsed, alternatives: &[(&str, &str)]) -> Result<(), ToolExit> {
    for (one, other) in alternatives {
        if parsed.has(one) == parsed.has(other) {
            let text = format!("Exactly one of the following arguments is required: [{one}], [{other}]");
            return Err(ToolExit::usage(text));
        }
    }
    connecting::check_servers(parsed.required("bootstrap-server")?)?;
    let pairs = [("messages", "num-records"), ("consumer.config", "command-config")];
    for (old, new) in pairs {
        if parsed.has(old) && parsed.has(new) {
            return Err(ToolExit::usage(format!("Option \"[{old}]\" can't be used with option \"[{new}]\"")));
        }
        if parsed.has(old) {
            say!("Warning: --{old} is deprecated. Use --{new} instead.");
        }
    }
    Ok(())
}

pub fn settings(parsed: &Parsed, detailed: bool) -> Result<Settings, ToolExit> {
    let option = if parsed.has("messages") { "messages" } else { "num-records" };
    let records: i64 = parsed.number(option)?.unwrap_or(0);
    let interval: i64 = parsed.number("reporting-interval")?.unwrap_or(5000);
    if interval <= 0 {
        let text = "Reporting interval must be greater than 0.";
        return Err(ToolExit::error(format!("{text}\njava.lang.IllegalArgumentException: {text}")));
    }
    let timeout: i64 = parsed.number("timeout")?.unwrap_or(10_000);
    let text = |name: &str| parsed.value(name).map(|value| value.map(String::from));
    Ok(Settings {
        topic: text("topic")?,
        include: text("include")?,
        records: records.max(0).unsigned_abs(),
        timeout: Duration::from_millis(timeout.max(0).unsigned_abs()),
        interval: Duration::from_millis(interval.unsigned_abs()),
        date_format: text("date-format")?.unwrap_or_default(),
        detailed,
        print_metrics: parsed.has("print-metrics"),
    })
}

/// The properties of the file and the command line.
pub fn given_properties(parsed: &Parsed) -> Result<Properties, ToolExit> {
    let file = if parsed.has("consumer.config") { "consumer.config" } else { "command-config" };
    let mut properties = match parsed.value(file)? {
        Some(path) => connecting::properties_file(path).map_err(|stop| match stop {
            ToolExit::Error(text) => ToolExit::Error(format!("{path}\n{text}")),
            other => other,
        })?,
        None => connecting::command_config(None)?,
    };
    properties.extend(connecting::key_values(&parsed.values("command-property"), true)?);
    Ok(properties)
}

fn properties(parsed: &Parsed) -> Result<Properties, ToolExit> {
    let mut properties = given_properties(parsed)?;
    connecting::check(ClientKind::Consumer, &properties)
        .map_err(|error| ToolExit::error(java::thrown(&error)))?;
    let mut put = |key: &str, value: String| drop(properties.insert(key.to_owned(), value));
    put("bootstrap.servers", parsed.required("bootstrap-server")?.to_owned());
    let group = connecting::unique_group_id("perf-consumer");
    put("group.id", parsed.value("group")?.map_or(group, String::from));
    put("receive.buffer.bytes", parsed.value("socket-buffer-size")?.unwrap_or_default().to_owned());
    let fetch_size: i32 = parsed.number("fetch-size")?.unwrap_or(1 << 20);
    put("max.partition.fetch.bytes", fetch_size.to_string());
    put("auto.offset.reset", if parsed.has("from-latest") { "latest" } else { "earliest" }.to_owned());
    put("check.crcs", "false".to_owned());
    properties.entry("client.id".to_owned()).or_insert_with(|| "perf-consumer-client".to_owned());
    Ok(properties)
}

/// Totals since the start of the test. Times are in milliseconds.
struct Totals {
    start: Instant,
    bytes: u64,
    records: u64,
    rebalance_ms: f64,
    rebalancing_since: Option<Instant>,
    last: Reported,
}

#[derive(Clone, Copy)]
struct Reported {
    at: Instant,
    bytes: u64,
    records: u64,
    rebalance_ms: f64,
}

impl Totals {
    fn new() -> Totals {
        let start = Instant::now();
        let last = Reported { at: start, bytes: 0, records: 0, rebalance_ms: 0.0 };
        Totals { start, bytes: 0, records: 0, rebalance_ms: 0.0, rebalancing_since: Some(start), last }
    }

    fn on_rebalances(&mut self, rebalances: &[Rebalance], now: Instant) {
        for rebalance in rebalances {
            match rebalance {
                Rebalance::Assigned(_) => {
                    let since = self.rebalancing_since.take();
                    self.rebalance_ms += since.map_or(0.0, |since| whole_millis(now - since));
                }
                Rebalance::Revoked(_) | Rebalance::Lost(_) => self.rebalancing_since = Some(now),
            }
        }
    }

    /// Formats the columns of one output line, which reports the records that were read after `since`.
    fn columns(&self, since: Reported, now: Instant) -> String {
        let elapsed = whole_millis(now - since.at);
        let (megabytes, before) = (mebibytes(self.bytes), mebibytes(since.bytes));
        let records = (self.records - since.records) as f64;
        let rebalance = self.rebalance_ms - since.rebalance_ms;
        let fetch = elapsed - rebalance;
        let per = |amount: f64, ms: f64| if ms > 0.0 { amount * 1000.0 / ms } else { 0.0 };
        format!(
            "{megabytes:.4}, {:.4}, {}, {:.4}, {rebalance}, {fetch}, {:.4}, {:.4}",
            per(megabytes - before, elapsed),
            self.records,
            per(records, elapsed),
            per(megabytes - before, fetch),
            per(records, fetch)
        )
    }

    fn mark_reported(&mut self, now: Instant) {
        let (bytes, records, rebalance_ms) = (self.bytes, self.records, self.rebalance_ms);
        self.last = Reported { at: now, bytes, records, rebalance_ms };
    }
}

fn whole_millis(duration: Duration) -> f64 {
    duration.as_millis() as f64
}

pub fn mebibytes(bytes: u64) -> f64 {
    bytes as f64 / (1024.0 * 1024.0)
}

async fn consume(cluster: Cluster, config: ConsumerConfig, settings: Settings) -> Result<(), ToolExit> {
    let mut consumer = Consumer::new(cluster, config);
    let subscribed = match (&settings.topic, &settings.include) {
        (Some(topic), _) => consumer.subscribe(vec![topic.clone()]),
        (None, pattern) => {
            let whole = regex::Regex::new(&text::pattern::anchored(pattern.as_deref().unwrap_or_default()));
            let whole = whole.map_err(|error| {
                ToolExit::error(format!("java.util.regex.PatternSyntaxException: {error}"))
            })?;
            consumer.subscribe_pattern(Pattern::new(move |topic| whole.is_match(topic)))
        }
    };
    subscribed.map_err(|error| ToolExit::error(java::thrown(&error)))?;
    let start_ms = dates::now_ms();
    let mut progress = Totals::new();
    read(&mut consumer, &settings, &mut progress).await?;
    let whole = Reported { at: progress.start, bytes: 0, records: 0, rebalance_ms: 0.0 };
    if !settings.detailed {
        let columns = progress.columns(whole, Instant::now());
        let date = |ms| dates::format(ms, &settings.date_format);
        say!("{}, {}, {columns}", date(start_ms), date(dates::now_ms()));
    }
    if settings.print_metrics {
        print_metrics(
            "consumer-fetch-manager-metrics",
            "perf-consumer-client",
            progress.bytes,
            progress.records,
        );
    }
    crate::connecting::close_consumer(consumer).await;
    Ok(())
}

pub fn print_metrics(group: &str, client_id: &str, bytes: u64, records: u64) {
    say!("\n{:<80} Value", "Metric Name");
    for (name, value) in [("bytes-consumed-total", bytes), ("records-consumed-total", records)] {
        say!("{:<80}: {value}.000", format!("{group}:{name}:{{client-id={client_id}}}"));
    }
}

pub fn warn_of_timeout(settings: &Settings) {
    crate::tool_exit::note_failure();
    say!(
        "WARNING: Exiting before consuming the expected number of records: timeout ({} ms) exceeded. You can use the --timeout option to increase the timeout.",
        settings.timeout.as_millis()
    );
}

async fn read(consumer: &mut Consumer, settings: &Settings, progress: &mut Totals) -> Result<(), ToolExit> {
    let mut last_record = Instant::now();
    while progress.records < settings.records {
        if last_record.elapsed() > settings.timeout {
            warn_of_timeout(settings);
            return Ok(());
        }
        let records = consumer.poll(Duration::from_millis(100)).await;
        let records = records.map_err(|error| ToolExit::error(java::thrown(&error)))?;
        let rebalances = consumer.take_rebalances();
        progress.on_rebalances(&rebalances, Instant::now());
        if !rebalances.is_empty() && progress.records == 0 {
            // The timeout for the first record starts when partitions are assigned, as in Kafka's tool.
            last_record = Instant::now();
        }
        for record in &records {
            progress.records += 1;
            let size = |bytes: &Option<bytes::Bytes>| bytes.as_ref().map_or(0, |bytes| bytes.len() as u64);
            progress.bytes += size(&record.key) + size(&record.value);
        }
        if !records.is_empty() {
            last_record = Instant::now();
        }
        if settings.detailed && progress.last.at.elapsed() >= settings.interval {
            let columns = progress.columns(progress.last, Instant::now());
            say!("{}, 0, {columns}", dates::format(dates::now_ms(), &settings.date_format));
            progress.mark_reported(Instant::now());
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_lines_have_the_columns_of_kafka() {
        let mut progress = Totals::new();
        let start = progress.start;
        let after = |ms| start + Duration::from_millis(ms);
        progress.on_rebalances(&[Rebalance::Assigned(Vec::new())], after(400));
        progress.records = 1000;
        progress.bytes = 1 << 20;
        let whole = Reported { at: progress.start, bytes: 0, records: 0, rebalance_ms: 0.0 };
        let columns = "1.0000, 0.5000, 1000, 500.0000, 400, 1600, 0.6250, 625.0000";
        assert_eq!(progress.columns(whole, after(2000)), columns);
        progress.mark_reported(after(2000));
        progress.records = 1500;
        assert_eq!(
            progress.columns(progress.last, after(3000)),
            "1.0000, 0.0000, 1500, 500.0000, 0, 1000, 0.0000, 500.0000"
        );
    }
}
