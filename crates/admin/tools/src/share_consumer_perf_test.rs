//! kafka-share-consumer-perf-test: measures how many records per second the members of a share group take.

use std::process::ExitCode;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use client::{Error, Properties, ShareConsumer};

use crate::consumer_perf_test::{
    Settings, check_spellings, given_properties, mebibytes, print_metrics, settings, warn_of_timeout,
};
use crate::options::{self, CommandLine, Parsed, flag, integer, long, text};
use crate::output::say;
use crate::{ToolExit, connecting, dates, java};

const THREADS_MAX: usize = 1000;

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "share-consumer-perf-test",
    about: "This tool is used to verify the share consumer performance.",
    options: &[
        text("bootstrap-server", "host:port,...", "Required. The brokers to connect to."),
        text("command-config", "file", "Properties of the consumers."),
        text("command-property", "key=value", "A property of the consumers. Can be repeated."),
        text("consumer.config", "file", "Deprecated: use --command-config."),
        text("date-format", "pattern", "Format of times, a pattern of SimpleDateFormat. Times are in UTC.")
            .default_value("yyyy-MM-dd HH:mm:ss:SSS"),
        integer("fetch-size", "bytes", "Maximum bytes of a fetch response.").default_value("1048576"),
        text(
            "group",
            "name",
            "The share group. To read old records, set its share.auto.offset.reset to earliest.",
        )
        .default_value("perf-share-consumer"),
        flag("hide-header", "Do not print the header line."),
        long("messages", "number", "Deprecated: use --num-records."),
        long("num-records", "number", "Required. Number of records to read."),
        flag("print-metrics", "Print the metrics of each consumer at the end."),
        long("reporting-interval", "ms", "Time between two lines of --show-detailed-stats.")
            .default_value("5000"),
        flag("show-consumer-stats", "Print one line for each consumer at the end."),
        flag("show-detailed-stats", "Print one line per reporting interval and consumer."),
        integer(
            "socket-buffer-size",
            "bytes",
            "Accepted for compatibility, has no effect (receive.buffer.bytes).",
        )
        .default_value("2097152"),
        integer("threads", "number", "Number of consumers, each on its own thread.").default_value("1"),
        long("timeout", "ms", "Exit if no record arrives within this time.")
            .optional()
            .default_value("10000"),
        text("topic", "name", "Required. The topic to read."),
    ],
    examples: &[
        "--bootstrap-server localhost:9092 --topic perf --num-records 1000000",
        "--bootstrap-server localhost:9092 --topic perf --num-records 1000000 --threads 10 --show-consumer-stats",
    ],
};

pub fn main(arguments: Vec<String>) -> ExitCode {
    options::main(&COMMAND_LINE, arguments, run)
}

/// What has been read up to a time, in milliseconds since 1970.
#[derive(Clone, Copy)]
struct Progress {
    at_ms: i64,
    bytes: u64,
    records: u64,
}

impl Progress {
    /// The columns of one line. The rates are those since an earlier time.
    fn columns(self, since: Progress, date_format: &str) -> String {
        let ms = self.at_ms - since.at_ms;
        let per_second = |amount: f64| if ms > 0 { amount * 1000.0 / ms as f64 } else { 0.0 };
        format!(
            "{}, {}, {:.4}, {:.4}, {:.4}, {}, {ms}",
            dates::format(since.at_ms, date_format),
            dates::format(self.at_ms, date_format),
            mebibytes(self.bytes),
            per_second(mebibytes(self.bytes - since.bytes)),
            per_second((self.records - since.records) as f64),
            self.records
        )
    }
}

fn thrown(error: Error) -> ToolExit {
    ToolExit::error(java::thrown(&error))
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    let topic = parsed.required("topic")?;
    parsed.required("bootstrap-server")?;
    check_spellings(parsed, &[("messages", "num-records")])?;
    let threads =
        parsed.number::<usize>("threads").ok().flatten().filter(|count| (1..=THREADS_MAX).contains(count));
    let threads =
        threads.ok_or_else(|| ToolExit::error(format!("--threads must be from 1 to {THREADS_MAX}.")))?;
    if !parsed.has("hide-header") {
        say!(
            "start.time, end.time, data.consumed.in.MB, MB.sec, nMsg.sec, data.consumed.in.nMsg, fetch.time.ms"
        );
    }
    let settings = settings(parsed, parsed.has("show-detailed-stats"))?;
    let mut properties = properties(parsed)?;
    let name = properties.remove("client.id").unwrap_or_else(|| "perf-share-consumer-client".to_owned());
    let ids: Vec<String> = (1..=threads)
        .map(|number| if threads == 1 { name.clone() } else { format!("{name}-{number}") })
        .collect();
    let mut consumers = Vec::new();
    for id in &ids {
        properties.insert("client.id".to_owned(), id.clone());
        consumers.push(connecting::share_consumer(&properties, topic).map_err(thrown)?);
    }
    crate::unoptimized::warn();
    let start = Progress { at_ms: dates::now_ms(), bytes: 0, records: 0 };
    let results = read_on_threads(consumers, &settings, start)?;
    report(&ids, &results, start, &settings, parsed.has("show-consumer-stats"));
    Ok(())
}

fn properties(parsed: &Parsed) -> Result<Properties, ToolExit> {
    let mut properties = given_properties(parsed)?;
    for (key, option) in
        [("bootstrap.servers", "bootstrap-server"), ("group.id", "group"), ("fetch.max.bytes", "fetch-size")]
    {
        properties.insert(key.to_owned(), parsed.value(option)?.unwrap_or_default().to_owned());
    }
    properties.insert("check.crcs".to_owned(), "false".to_owned());
    connecting::require_implicit_mode(&mut properties);
    Ok(properties)
}

fn read_on_threads(
    consumers: Vec<ShareConsumer>,
    settings: &Settings,
    start: Progress,
) -> Result<Vec<Progress>, ToolExit> {
    let total = &AtomicU64::new(0);
    std::thread::scope(|scope| {
        let threads = consumers.into_iter().zip(1..).map(|(mut consumer, number)| {
            let work = async move {
                let progress = read(&mut consumer, number, settings, start, total).await;
                consumer.start_commit();
                connecting::close_share_consumer(consumer).await;
                progress.map_err(thrown)
            };
            std::thread::Builder::new().spawn_scoped(scope, || connecting::block_on(work))
        });
        let threads = threads.collect::<Result<Vec<_>, _>>();
        let threads = threads.map_err(|error| ToolExit::error(format!("cannot start a thread: {error}")))?;
        threads.into_iter().map(|thread| thread.join().unwrap_or(Err(ToolExit::Code(1)))).collect()
    })
}

async fn read(
    consumer: &mut ShareConsumer,
    number: usize,
    settings: &Settings,
    start: Progress,
    total: &AtomicU64,
) -> Result<Progress, Error> {
    let (mut progress, mut reported, mut last_record) = (start, start, Instant::now());
    while total.load(Ordering::Relaxed) < settings.records && last_record.elapsed() <= settings.timeout {
        let records = consumer.poll(Duration::from_millis(100)).await?;
        progress.at_ms = dates::now_ms();
        if records.is_empty() {
            continue;
        }
        last_record = Instant::now();
        total.fetch_add(records.len() as u64, Ordering::Relaxed);
        progress.records += records.len() as u64;
        let parts = records.iter().flat_map(|record| [&record.key, &record.value]).flatten();
        progress.bytes += parts.map(|bytes| bytes.len() as u64).sum::<u64>();
        if settings.detailed
            && i128::from(progress.at_ms - reported.at_ms) >= settings.interval.as_millis() as i128
        {
            say!("{} for share consumer {number}", progress.columns(reported, &settings.date_format));
            reported = progress;
        }
    }
    Ok(progress)
}

fn report(ids: &[String], results: &[Progress], start: Progress, settings: &Settings, each_consumer: bool) {
    let all = results.iter().fold(start, |all, one| Progress {
        at_ms: all.at_ms.max(one.at_ms),
        bytes: all.bytes + one.bytes,
        records: all.records + one.records,
    });
    for ((id, one), number) in ids.iter().zip(results).zip(1..).filter(|_| each_consumer) {
        let columns = Progress { at_ms: all.at_ms, ..*one }.columns(start, &settings.date_format);
        say!("Share consumer {number} having client id {id} consumption metrics- {columns}");
    }
    if all.records < settings.records {
        warn_of_timeout(settings);
    }
    say!("{}", all.columns(start, &settings.date_format));
    for (id, one) in ids.iter().zip(results).filter(|_| settings.print_metrics) {
        print_metrics("consumer-share-fetch-manager-metrics", id, one.bytes, one.records);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_have_totals_and_the_rates_of_their_interval() {
        let since = Progress { at_ms: 1000, bytes: 1 << 20, records: 100 };
        let columns = Progress { at_ms: 3000, bytes: 2 << 20, records: 600 }.columns(since, "ss");
        assert_eq!(columns, "01, 03, 2.0000, 0.5000, 250.0000, 600, 2000");
    }
}
