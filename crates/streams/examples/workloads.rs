//! The programs that `cargo xtask chaos exactly-once` and `cargo xtask bench streams` run. `smoke` is what Kafka's
//! smoke-test driver expects, and each of the others has a twin in `compat/programs`. The arguments
//! are a properties file and the name of the workload.

use std::time::Duration;

use barnabas_streams::{Config, Consumed, Data, KTable, Materialized, Status, StreamsBuilder, Suppressed};
use barnabas_streams::{TimeWindows, TimestampExtractor, Windowed};

const SECOND: Duration = Duration::from_secs(1);
const DAY: Duration = Duration::from_secs(86_400);
/// The key of the smoke test's last records, whose times close all windows.
const FLUSH: &str = "flush";

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [file, workload] = &arguments[..] else {
        return Err("usage: workloads PROPERTIES word-count|windows|join|table|smoke".into());
    };
    let builder = StreamsBuilder::new();
    let input = || builder.stream::<String, String>("input");
    match workload.as_str() {
        "word-count" => {
            let words = input().flat_map_values(|line| line.split(' ').map(String::from).collect::<Vec<_>>());
            let counts = words.group_by(|_, word| word.clone()).count();
            counts.to_stream().map_values(|count| count.to_string()).to("output");
        }
        "windows" => {
            let time = |event: &String| event["event ".len()..].parse().unwrap_or(-1);
            let timed = Consumed::<String, String>::new().timestamps(TimestampExtractor::from_value(time));
            let events = builder.stream_with("input", timed);
            let counts = events.group_by_key().windowed_by(TimeWindows::tumbling(SECOND)).count();
            counts.to_stream().map(|window, count| (window.key, count.to_string())).to("output");
        }
        "join" => {
            let table = builder.table::<String, String>("table");
            input().join_table(&table, |event, row| format!("{event} {row}")).to("output");
        }
        "table" => {
            input().group_by_key().reduce(|_, newer| newer.clone());
        }
        "smoke" => smoke(&builder),
        other => return Err(format!("there is no workload {other}").into()),
    }
    let config = Config::from_file(file)?.on_status(|_, status| {
        if status == Status::Running {
            println!("RUNNING");
        }
    });
    Ok(barnabas_streams::run(builder.build()?, config)?)
}

/// Computes the minimum, maximum, sum and count of each key's numbers, reads those back as tables, and combines them.
fn smoke(builder: &StreamsBuilder) {
    let data = builder.stream::<String, i32>("data");
    data.filter_nullable(|key, _| key.is_some_and(|key| key != FLUSH)).to("echo");
    let numbers = data.group_by_key();
    let daily = numbers.windowed_by(TimeWindows::tumbling(DAY).grace(60 * SECOND));
    let least = daily.reduce(|least, number| least.min(*number));
    raw_and_final(&least, "min");
    let sliding = numbers.windowed_by(TimeWindows::hopping(2 * SECOND, SECOND).grace(30 * SECOND));
    raw_and_final(&sliding.reduce(|sum, number| sum + number), "sws");

    let all = numbers.windowed_by(TimeWindows::tumbling(2 * DAY));
    let min = through(builder, &least, "min");
    let max = through(builder, &all.reduce(|greatest, number| greatest.max(*number)), "max");
    let sum = through(builder, &all.aggregate(|| 0, |_, number, sum| sum + i64::from(*number)), "sum");
    let count = through(builder, &all.count(), "cnt");
    max.join(&min, |max, min| max - min).to_stream().to("dif");
    sum.join(&count, |sum, count| *sum as f64 / *count as f64).to_stream().to("avg");
    let by_count = count.group_by(|_, count| (count.to_string(), 1i64));
    by_count.count_with(Materialized::named("keys-by-count").in_memory()).to_stream().to("tagg");
}

/// Writes the results of windows to a topic under their plain keys, and reads that topic as a table.
fn through<V: Data>(
    builder: &StreamsBuilder,
    table: &KTable<Windowed<String>, V>,
    topic: &str,
) -> KTable<String, V> {
    table
        .to_stream()
        .map(|window, value| (window.key, value))
        .filter_nullable(|key, _| key.is_some_and(|key| key != FLUSH))
        .to(topic);
    builder.table(topic)
}

/// Writes every update of a window to one topic, and its last result to another.
fn raw_and_final(table: &KTable<Windowed<String>, i32>, name: &str) {
    for (table, suffix) in
        [(table, "raw"), (&table.suppress(Suppressed::until_window_closes()), "suppressed")]
    {
        let results =
            table.to_stream().filter_nullable(|window, _| window.is_some_and(|window| window.key != FLUSH));
        let named =
            results.map(|Windowed { key, start, end }, value| (format!("[{key}@{start}/{end}]"), value));
        named.to(format!("{name}-{suffix}").as_str());
    }
}
