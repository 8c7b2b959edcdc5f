//! kafka-producer-perf-test: measures how many records per second a producer sends, and the latency of each
//! record.

mod transactions;

use std::process::ExitCode;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use client::{
    ClientKind, Completion, Error, Producer, ProducerMetrics, ProducerRecord, Properties,
    TransactionalConfig, TransactionalProducer,
};

use crate::argparse::{self, Argument, ArgumentLine, Arguments, switch, value};
use crate::latencies::{Latencies, rates};
use crate::output::say;
use crate::throttle::Throttle;
use crate::{ToolExit, connecting, java};

const ARGUMENTS: &[Argument] = &[
    value(
        "--bootstrap-server",
        "BOOTSTRAP-SERVER",
        "The brokers to connect to. Overrides bootstrap.servers.",
    ),
    value("--topic", "TOPIC", "The topic to write to.").required(),
    value("--num-records", "NUM-RECORDS", "Number of records to send.").required(),
    value(
        "--payload-delimiter",
        "PAYLOAD-DELIMITER",
        "Delimiter between the payloads in --payload-file. Default: \\n.",
    ),
    value("--throughput", "THROUGHPUT", "Maximum records per second, approximately; -1 for no limit.")
        .required(),
    value("--producer-props", "PROP-NAME=PROP-VALUE", "Deprecated: use --command-property.").many(),
    value("--command-property", "PROP-NAME=PROP-VALUE", "Properties of the producer, such as linger.ms=10.")
        .many(),
    value("--producer.config", "CONFIG-FILE", "Deprecated: use --command-config."),
    value("--command-config", "CONFIG-FILE", "A properties file. --command-property overrides it."),
    switch("--print-metrics", "Print the producer's metrics at the end."),
    value(
        "--transactional-id",
        "TRANSACTIONAL-ID",
        "Sends in transactions with this id. Overrides transactional.id.",
    ),
    value(
        "--transaction-duration-ms",
        "TRANSACTION-DURATION",
        "Sends in transactions of this duration. Default with a transactional id: 3000.",
    ),
    value(
        "--warmup-records",
        "WARMUP-RECORDS",
        "Number of records at the start that a second summary leaves out. Default: 0.",
    ),
    value(
        "--reporting-interval",
        "INTERVAL-MS",
        "Milliseconds between two lines of progress. Default: 5000.",
    ),
    value(
        "--record-size",
        "RECORD-SIZE",
        "Size of each record in bytes. Either this, --payload-file or --payload-monotonic is required.",
    ),
    value("--payload-file", "PAYLOAD-FILE", "A file of payloads. Each record gets a random one."),
    switch("--payload-monotonic", "Payloads are increasing numbers."),
];

pub static COMMAND_LINE: ArgumentLine = ArgumentLine {
    program: "kafka-producer-perf-test",
    about: "This tool is used to verify the producer performance.",
    arguments: ARGUMENTS,
    examples: &[
        "--bootstrap-server localhost:9092 --topic perf --num-records 1000000 --record-size 1024 --throughput -1",
        "--bootstrap-server localhost:9092 --topic perf --num-records 100000 --record-size 100 --throughput 10000 --command-property acks=1 linger.ms=10",
    ],
};

pub fn main(arguments: Vec<String>) -> ExitCode {
    argparse::main(&COMMAND_LINE, arguments, run)
}

struct Settings {
    topic: Arc<str>,
    records: u64,
    throughput: f64,
    warmup: u64,
    interval_ms: i64,
    print_metrics: bool,
    transaction_duration: Option<Duration>,
}

fn run(arguments: &Arguments) -> Result<(), ToolExit> {
    let records = arguments.long("--num-records")?.unwrap_or(0);
    let throughput = arguments.value("--throughput").unwrap_or("-1");
    let throughput: f64 = throughput.parse().map_err(|_| {
        let why = format!("could not convert '{throughput}' to Double (For input string: \"{throughput}\")");
        ToolExit::usage(format!("argument --throughput: {why}"))
    })?;
    let record_size = arguments.integer("--record-size")?;
    let warmup = arguments.long("--warmup-records")?.unwrap_or(0);
    let interval_ms = arguments.long("--reporting-interval")?.unwrap_or(5000);
    arguments.exclusive(&["--record-size", "--payload-file", "--payload-monotonic"], true)?;
    if records <= 0 {
        return Err(ToolExit::usage("--num-records should be greater than zero."));
    }
    if warmup >= records {
        return Err(ToolExit::usage(
            "The value for --warmup-records must be strictly fewer than the number of records in the test, --num-records.",
        ));
    }
    if record_size.is_some_and(|size| size <= 0) {
        return Err(ToolExit::usage("--record-size should be greater than zero."));
    }
    if interval_ms <= 0 {
        return Err(ToolExit::usage("--reporting-interval should be greater than zero."));
    }
    let mut properties = properties(arguments)?;
    let transaction_duration = transactions::configure(arguments, &mut properties)?;
    let payloads = Payloads::new(arguments, record_size)?;
    let thrown = |error: Error| ToolExit::error(main_thread_exception(&java::thrown(&error)));
    let settings = Settings {
        topic: arguments.value("--topic").unwrap_or_default().into(),
        records: records.unsigned_abs(),
        throughput,
        warmup: warmup.max(0).unsigned_abs(),
        interval_ms,
        print_metrics: arguments.has("--print-metrics"),
        transaction_duration,
    };
    crate::unoptimized::warn();
    connecting::block_on(async {
        send_all(&properties, payloads, settings).await.map_err(thrown)?.print_results();
        Ok(())
    })
}

fn main_thread_exception(exception: &str) -> String {
    format!("Exception in thread \"main\" {exception}")
}

fn properties(arguments: &Arguments) -> Result<Properties, ToolExit> {
    let sources = [
        "--bootstrap-server",
        "--command-property",
        "--producer-props",
        "--producer.config",
        "--command-config",
    ];
    if !sources.iter().any(|source| arguments.has(source)) {
        return Err(ToolExit::usage(
            "At least one of --bootstrap-server, --command-property, --producer-props, --producer.config or --command-config must be specified.",
        ));
    }
    let pairs = [("--command-property", "--producer-props"), ("--command-config", "--producer.config")];
    for (new, old) in pairs {
        if arguments.has(new) && arguments.has(old) {
            return Err(ToolExit::usage(format!("{new} and {old} cannot be specified together.")));
        }
        if arguments.has(old) {
            say!(
                "Option {old} has been deprecated and will be removed in a future version. Use {new} instead."
            );
        }
    }
    let file = arguments.value("--command-config").or(arguments.value("--producer.config"));
    let mut properties = connecting::command_config(file).map_err(|stop| match stop {
        ToolExit::Error(text) => ToolExit::Error(main_thread_exception(&text)),
        other => other,
    })?;
    for property in [arguments.values("--producer-props"), arguments.values("--command-property")].concat() {
        let Some((key, value)) = property.split_once('=') else {
            let property = crate::secrets::without_secrets(property);
            let text = format!("java.lang.IllegalArgumentException: Invalid property: {property}");
            return Err(ToolExit::error(main_thread_exception(&text)));
        };
        properties.insert(key.to_owned(), value.to_owned());
    }
    connecting::ignore_producer_aliases(&mut properties);
    connecting::check(ClientKind::Producer, &properties)
        .map_err(|error| ToolExit::error(main_thread_exception(&java::thrown(&error))))?;
    if let Some(servers) = arguments.value("--bootstrap-server") {
        properties.insert("bootstrap.servers".to_owned(), servers.to_owned());
    }
    properties.entry("client.id".to_owned()).or_insert_with(|| "perf-producer-client".to_owned());
    Ok(properties)
}

/// The payloads of the records.
enum Payloads {
    /// The size, and the state of the random numbers.
    Letters(usize, u64),
    FromFile(Vec<Bytes>, u64),
    Increasing,
}

impl Payloads {
    fn new(arguments: &Arguments, record_size: Option<i32>) -> Result<Payloads, ToolExit> {
        if let Some(size) = record_size {
            return Ok(Payloads::Letters(size.unsigned_abs() as usize, 1));
        }
        let Some(path) = arguments.value("--payload-file") else { return Ok(Payloads::Increasing) };
        say!("Reading payloads from: {}", path);
        let unreadable = |reason: String| ToolExit::error(format!("Unable to read file {path}: {reason}"));
        let text = match std::fs::read(path) {
            Ok(bytes) => text::decode(&bytes).map_err(|fault| unreadable(fault.to_string()))?,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => String::new(),
            Err(error) => return Err(unreadable(error.to_string())),
        };
        if text.is_empty() {
            let text = "java.lang.IllegalArgumentException: File does not exist or empty file provided.";
            return Err(ToolExit::error(main_thread_exception(text)));
        }
        let delimiter = arguments.value("--payload-delimiter").unwrap_or("\n").replace("\\n", "\n");
        let mut payloads: Vec<Bytes> =
            text.split(&delimiter).map(|part| Bytes::from(part.to_owned())).collect();
        while payloads.last().is_some_and(Bytes::is_empty) {
            payloads.pop();
        }
        say!("Number of records read: {}", payloads.len());
        Ok(Payloads::FromFile(payloads, 1))
    }

    fn next(&mut self, number: u64) -> Bytes {
        match self {
            Payloads::Letters(size, state) => letters(*size, state),
            Payloads::Increasing => Bytes::from(number.to_string()),
            Payloads::FromFile(payloads, state) => {
                let index = ((random(state) >> 33) as usize).checked_rem(payloads.len()).unwrap_or(0);
                payloads.get(index).cloned().unwrap_or_default()
            }
        }
    }
}

/// Other capital letters for each record, as in Kafka's tool. A repeated payload would compress to almost nothing.
fn letters(size: usize, state: &mut u64) -> Bytes {
    let mut payload = Vec::with_capacity(size.next_multiple_of(8));
    while payload.len() < size {
        payload.extend_from_slice(&random(state).to_le_bytes());
    }
    payload.truncate(size);
    for byte in &mut payload {
        *byte = b'A' + ((u16::from(*byte) * 26) >> 8) as u8;
    }
    payload.into()
}

/// The next pseudo-random number, generated with xorshift64*.
fn random(state: &mut u64) -> u64 {
    *state ^= *state >> 12;
    *state ^= *state << 25;
    *state ^= *state >> 27;
    state.wrapping_mul(0x2545_f491_4f6c_dd1d)
}

/// Statistics that every completed send updates.
struct SendStatistics {
    all: Latencies,
    steady: Option<(Latencies, Instant)>,
    warmup: u64,
    expected: u64,
    window: Latencies,
    window_start: Instant,
    interval_ms: i64,
    start: Instant,
}

impl SendStatistics {
    fn new(settings: &Settings) -> SendStatistics {
        let now = Instant::now();
        SendStatistics {
            all: Latencies::for_records(settings.records),
            steady: None,
            warmup: settings.warmup,
            expected: settings.records,
            window: Latencies::default(),
            window_start: now,
            interval_ms: settings.interval_ms,
            start: now,
        }
    }

    fn record(&mut self, sent: Instant, bytes: usize) {
        let now = Instant::now();
        let latency = millis(sent, now);
        if self.warmup > 0 && self.all.count >= self.warmup {
            let expected = self.expected - self.warmup;
            let (steady, _) = self.steady.get_or_insert_with(|| (Latencies::for_records(expected), now));
            steady.record(latency, bytes);
        }
        self.all.record(latency, bytes);
        self.window.record(latency, bytes);
        let elapsed = millis(self.window_start, now);
        if elapsed >= self.interval_ms {
            let (records, megabytes) = rates(self.window.count, self.window.bytes, elapsed);
            say!(
                "{} records sent, {records:.1} records/sec ({megabytes:.2} MB/sec), {:.1} ms avg latency, {:.1} ms max latency.",
                self.window.count,
                self.window.average(),
                self.window.max as f64
            );
            self.window = Latencies::default();
            self.window_start = now;
        }
    }

    fn print_total(&self) {
        total("", &self.all, self.start);
        if let Some((steady, start)) = &self.steady {
            total(" steady state", steady, *start);
        }
    }
}

fn millis(from: Instant, to: Instant) -> i64 {
    i64::try_from(to.saturating_duration_since(from).as_millis()).unwrap_or(i64::MAX)
}

fn total(kind: &str, latencies: &Latencies, start: Instant) {
    let (records, megabytes) = rates(latencies.count, latencies.bytes, millis(start, Instant::now()).max(1));
    let [p50, p95, p99, p999] = latencies.percentiles([0.5, 0.95, 0.99, 0.999]);
    say!(
        "{}{kind} records sent, {records:.6} records/sec ({megabytes:.2} MB/sec), {:.2} ms avg latency, {:.2} ms max latency, {p50} ms 50th, {p95} ms 95th, {p99} ms 99th, {p999} ms 99.9th.",
        latencies.count,
        latencies.average(),
        latencies.max as f64
    );
}

/// The records of a test, and their statistics.
struct Load {
    settings: Settings,
    payloads: Payloads,
    progress: Arc<Mutex<SendStatistics>>,
    throttle: Throttle,
    sent: u64,
    /// The producer's metrics at the end of the test.
    metrics: ProducerMetrics,
}

impl Load {
    fn start(payloads: Payloads, settings: Settings) -> Load {
        if settings.warmup > 0 {
            say!(
                "Warmup first {} records. Steady state results will print after the complete test summary.",
                settings.warmup
            );
        }
        let progress = Arc::new(Mutex::new(SendStatistics::new(&settings)));
        let throttle = Throttle::new(settings.throughput);
        Load { throttle, settings, payloads, progress, sent: 0, metrics: ProducerMetrics::default() }
    }

    /// Waits until the next record is due, and returns it. None after the last record.
    async fn next(&mut self) -> Option<(ProducerRecord, Completion)> {
        // Yield now and then, so that the runtime can process responses. Nothing else in the sending loop yields.
        if self.sent % 256 == 255 {
            tokio::task::yield_now().await;
        }
        if self.sent > 0 {
            self.throttle.wait(self.sent).await;
        }
        if self.sent == self.settings.records {
            return None;
        }
        let payload = self.payloads.next(self.sent);
        self.sent += 1;
        let (progress, sent, bytes) = (Arc::clone(&self.progress), Instant::now(), payload.len());
        let done = move |outcome: Result<_, Error>| match outcome {
            Ok(_) => progress.lock().unwrap_or_else(PoisonError::into_inner).record(sent, bytes),
            Err(error) => report_unsent(&error),
        };
        let topic = Arc::clone(&self.settings.topic);
        Some((ProducerRecord { topic, value: Some(payload), ..Default::default() }, Box::new(done)))
    }

    fn print_results(&self) {
        let progress = self.progress.lock().unwrap_or_else(PoisonError::into_inner);
        progress.print_total();
        if self.settings.print_metrics {
            print_metrics(&self.metrics, &progress.all, self.settings.records);
        }
    }
}

async fn send_all(properties: &Properties, payloads: Payloads, settings: Settings) -> Result<Load, Error> {
    let cluster = connecting::logging_cluster(properties)?;
    if let Some(duration) = settings.transaction_duration {
        let mut config = TransactionalConfig::from_properties(properties)?;
        // The tool has already printed the warnings about the producer's properties, so do not repeat them.
        config.warnings.clear();
        let mut producer =
            TransactionalProducer::init(cluster.config().clone(), config).await.map_err(|error| error.0)?;
        let mut load = Load::start(payloads, settings);
        let outcome = transactions::send_all(&mut producer, &mut load, duration).await;
        load.metrics = producer.metrics();
        producer.close().await.map_err(|error| error.0)?;
        return outcome.map(|()| load).map_err(|error| error.reason().clone());
    }
    let producer = Producer::new(cluster, client::ProducerConfig::from_properties(properties)?);
    let mut load = Load::start(payloads, settings);
    while let Some((record, completion)) = load.next().await {
        if let Err(error) = producer.send_with(record, completion).await {
            report_unsent(&error);
        }
    }
    _ = producer.try_close().await;
    load.metrics = producer.metrics();
    Ok(load)
}

fn report_unsent(error: &Error) {
    crate::tool_exit::note_failure();
    eprintln!("{}", java::thrown(error));
}

fn print_metrics(metrics: &ProducerMetrics, all: &Latencies, requested: u64) {
    let ms = |duration: Duration| duration.as_secs_f64() * 1000.0;
    let tag = "{client-id=perf-producer-client}";
    say!("\n{:<80} Value", "Metric Name");
    for (name, value) in [
        ("producer-metrics:record-send-total", all.count as f64),
        ("producer-metrics:record-error-total", requested.saturating_sub(all.count) as f64),
        ("producer-metrics:request-latency-avg", ms(metrics.request_latency.average())),
        ("producer-metrics:request-latency-max", ms(metrics.request_latency.max)),
        ("producer-metrics:request-total", metrics.request_total as f64),
        ("producer-metrics:record-queue-time-avg", ms(metrics.record_queue_time.average())),
        ("producer-metrics:record-queue-time-max", ms(metrics.record_queue_time.max)),
        ("producer-metrics:record-retry-total", metrics.record_retry_total as f64),
        ("producer-metrics:produce-throttle-time-max", ms(metrics.produce_throttle_time.max)),
    ] {
        say!("{:<80}: {value:.3}", format!("{name}:{tag}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn payloads_come_from_the_chosen_source() {
        let mut letters = Payloads::new(&Arguments::default(), Some(301)).unwrap();
        let payload = letters.next(0);
        assert_eq!(payload.len(), 301);
        assert_ne!(letters.next(1), payload);
        assert!((b'A'..=b'Z').all(|letter| payload.contains(&letter)));
        assert!(payload.iter().all(u8::is_ascii_uppercase));
        assert_eq!(Payloads::Increasing.next(7), "7");
        let parts = vec![Bytes::from("a"), Bytes::from("b")];
        let mut file = Payloads::FromFile(parts.clone(), 1);
        assert!((0..20).all(|number| parts.contains(&file.next(number))));
    }
}
