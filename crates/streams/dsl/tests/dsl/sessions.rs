//! The final results of sessions, beside those of a running Kafka Streams: see `SessionsAndCache.java` in
//! `compat/streams-dsl`.

use std::time::Duration;

use streams_dsl::*;
use streams_topology::*;

use crate::restart::Kafka;

const RECORDS: i64 = 2000;

/// `KEY START END COUNT` for each final result, sorted. The cache flushes after every `batch` records.
fn results(inputs: &[(String, i64)], batch: usize) -> Vec<String> {
    let builder = StreamsBuilder::new();
    let windows =
        SessionWindows::of_inactivity_gap(Duration::from_millis(51)).grace(Duration::from_millis(40));
    let counts = builder.stream::<String, String>("in").group_by_key().windowed_by(windows).count();
    let finals = counts.suppress(Suppressed::until_window_closes()).to_stream();
    finals.map(|Session { key, start, end }, count| ((), format!("{key} {start} {end} {count}"))).to("out");
    let closing = ("end".to_owned(), 100_000);
    let records = inputs.iter().chain([&closing]).map(|(key, time)| ProducerRecord {
        topic: "in".into(),
        key: Some(key.clone().into()),
        value: Some("v".into()),
        timestamp: Some(*time),
        ..Default::default()
    });
    let mut kafka = Kafka::default();
    kafka.run(&builder.build().unwrap().plan("app").unwrap(), &Vec::from_iter(records), batch).unwrap();
    let values = kafka.topics["out"].iter().map(|record| record.value.as_deref().unwrap());
    let mut lines = Vec::from_iter(values.map(|value| String::from_utf8_lossy(value).into_owned()));
    lines.sort();
    lines
}

fn seeded(delay_max: i64) -> Vec<(String, i64)> {
    let mut seed = 1;
    let record = |number| {
        seed = seed * 48271 % 2_147_483_647;
        (format!("k{}", seed % 10), 2 * (5 * number + 100 - seed / 10 % (delay_max / 2 + 1)))
    };
    (0..RECORDS).map(record).collect()
}

/// Java's `String.hashCode`.
fn digest(lines: &[String]) -> i32 {
    lines.join("\n").bytes().fold(0_i32, |hash, byte| hash.wrapping_mul(31).wrapping_add(byte.into()))
}

#[test]
fn the_final_results_are_those_of_kafka_streams_without_its_cache() {
    for (delay_max, expected) in [(0, 1_237_349_781), (40, 833_875_639), (200, -1_124_811_289)] {
        for batch in [1, 50, usize::MAX] {
            assert_eq!(digest(&results(&seeded(delay_max), batch)), expected, "{delay_max} ms, {batch}");
        }
    }
}

/// Kafka has closed a session after its grace alone (KAFKA-8289).
#[test]
fn a_session_stays_open_for_its_gap_and_its_grace() {
    let inputs = |now| [("k".to_owned(), 100), ("other".to_owned(), now), ("k".to_owned(), 151)];
    let of_k =
        |now| Vec::from_iter(results(&inputs(now), 1).into_iter().filter(|line| line.starts_with('k')));
    assert_eq!(of_k(190), ["k 100 151 2"]);
    assert_eq!(of_k(191), ["k 100 100 1", "k 151 151 1"]);
}
