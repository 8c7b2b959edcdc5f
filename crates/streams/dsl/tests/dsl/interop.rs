//! Runs the programs of `testdata/kafka.txt` with the inputs that Kafka's test driver had, and compares topologies,
//! internal topics and every record with Kafka's. `DslInterop.java` has the same steps, and `testdata/README.md` says
//! how to look at a difference.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::time::Duration;

use streams_topology::{Header, ProducerRecord, Result, StateOptions, TaskConfig, TestDriver, Topology};

use crate::program::build;

const ANSWERS: &str = include_str!("../../testdata/kafka.txt");
const RECORDS: u8 = 120;

/// FNV-1a.
fn digest(text: &str) -> u64 {
    text.bytes()
        .fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3))
}

struct Dice(u64);

impl Dice {
    fn below(&mut self, limit: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % limit
    }
}

/// The input records of a program, each with the time by which the clock moves after it.
pub fn inputs(program: &str) -> Vec<(ProducerRecord, Duration)> {
    let sources = program.split(' ').filter_map(|word| word.split(',').next()?.split_once(':'));
    let sources = sources.filter(|(operator, _)| ["stream", "table", "global"].contains(operator));
    let topics = Vec::from_iter(sources.flat_map(|(_, topics)| topics.split('+')).collect::<BTreeSet<_>>());
    let (is_keyed, mut dice, mut now) = (has_word(program, "keyed"), Dice(digest(program)), 0);
    let input = |step| {
        now += if dice.below(25) == 0 { 50 } else { dice.below(5) };
        let timestamp = Some(now.saturating_sub(if dice.below(4) == 0 { dice.below(45) } else { 0 }) as i64);
        let key = (dice.below(12) != 0 || is_keyed).then(|| ["a", "b", "c", "d"][dice.below(4)].into());
        let value = (dice.below(8) != 0)
            .then(|| dice.below(1000).to_string().repeat(if dice.below(8) == 0 { 9 } else { 1 }).into());
        let headers = Vec::from_iter(
            (dice.below(3) == 0).then(|| Header { key: "h".into(), value: Some(vec![step].into()) }),
        );
        let topic = topics[dice.below(topics.len())].into();
        let record = ProducerRecord { topic, partition: None, timestamp, key, value, headers };
        (record, Duration::from_millis(600 * dice.below(3) as u64))
    };
    (0..RECORDS).map(input).collect()
}

fn has_word(program: &str, word: &str) -> bool {
    program.split(' ').any(|next| next == word)
}

fn shown(bytes: Option<&[u8]>) -> String {
    let Some(bytes) = bytes else { return "null".into() };
    bytes.iter().fold("'".to_owned(), |mut text, byte| {
        match byte {
            40..127 => text.push(char::from(*byte)),
            _ => write!(text, "%{byte:02x}").unwrap(),
        }
        text
    })
}

fn or_dash(value: Option<impl ToString>) -> String {
    value.map_or("-".into(), |value| value.to_string())
}

pub fn line(record: &ProducerRecord) -> String {
    let headers =
        record.headers.iter().map(|header| format!(" {}={}", header.key, shown(header.value.as_deref())));
    let (key, value) = (shown(record.key.as_deref()), shown(record.value.as_deref()));
    format!("{key} {value} {}{}\n", or_dash(record.timestamp), String::from_iter(headers))
}

/// Keeps a text beside Kafka's, if the environment asks for it.
#[expect(clippy::disallowed_methods, reason = "the files are for a person who looks at a difference")]
fn keep(program: &str, kind: &str, text: &str) {
    if let Ok(folder) = std::env::var("DSL_INTEROP_FOLDER") {
        std::fs::write(format!("{folder}/{:016x}.{kind}.ours", digest(program)), text).unwrap();
    }
}

/// A driver without a cache that looks for closed windows once a second, as an application does.
pub fn uncached_driver(topology: &Topology) -> Result<TestDriver> {
    let operators = ["windowed.aggregation", "outer.join.spurious.results.fix"];
    let settings = operators.map(|name| (format!("__emit.interval.ms.kstreams.{name}__"), "1000".into()));
    let config = TaskConfig { settings: settings.into(), ..TaskConfig::default() };
    let options = StateOptions { cache_bytes: 0, ..StateOptions::default() };
    TestDriver::with_options(topology, "app", config, 0, options)
}

fn run(program: &str, topology: &Topology, mode: &str) -> Result<String> {
    let driver = if mode == "cached" { TestDriver::new(topology)? } else { uncached_driver(topology)? };
    for (record, delay) in inputs(program) {
        driver.pipe_raw(record)?;
        driver.advance_wall_clock_time(delay)?;
    }
    let (mut all, mut digests) = (String::new(), String::new());
    for topic in driver.produced_topic_names() {
        let records = driver.read_raw(&topic);
        let (mut lines, is_buffer) =
            (Vec::from_iter(records.iter().map(line)), records[0].timestamp.is_none());
        if is_buffer {
            lines.sort_by_cached_key(|line| line.split(' ').next().map(str::to_owned));
        }
        let (text, kind) = (lines.concat(), if is_buffer { "buffer" } else { "log" });
        writeln!(digests, "{mode} {topic} {kind} {} {:016x}", lines.len(), digest(&text)).unwrap();
        write!(all, "{topic}\n{text}").unwrap();
    }
    keep(program, mode, &all);
    Ok(digests)
}

fn internal_topics(program: &str, topology: &Topology) -> Result<String> {
    let plan = topology.plan("app")?;
    let topics =
        plan.subtopologies().iter().flat_map(|part| part.repartition_sources.iter().chain(&part.changelogs));
    let lines = topics.map(|topic| {
        let configs = topic.configs(&BTreeMap::new(), 86_400_000);
        let settings = ["cleanup.policy", "retention.ms", "min.compaction.lag.ms"]
            .map(|name| or_dash(configs.get(name)));
        format!("internal {} {} {}\n", topic.name, settings.join(" "), or_dash(topic.partitions))
    });
    let has_all_groups =
        !["suppress", "cogroup", "selectKey dup"].iter().any(|words| program.contains(words));
    let groups = plan.subtopologies().iter().flat_map(|part| &part.copartition_groups);
    let groups = groups.filter(|group| has_all_groups && group.len() > 1);
    let lines = lines.chain(groups.map(|group| format!("copartitioned {}\n", group.join(" "))));
    Ok(lines.collect::<BTreeSet<_>>().into_iter().collect())
}

fn answer(program: &str, in_full: bool) -> Result<String> {
    let topology = build(program)?;
    let description = topology.describe();
    keep(program, "topology", &description);
    let shown = if in_full {
        description.trim_end().to_owned()
    } else {
        format!("topology {:016x}", digest(&description))
    };
    let mut answer = format!("{shown}\n{}", internal_topics(program, &topology)?);
    let has_stores = description.split("stores: [").skip(1).any(|list| !list.starts_with(']'));
    let modes = [
        ("cached", !has_word(program, "uncached")),
        ("uncached", has_stores && !has_word(program, "cached")),
    ];
    for (mode, _) in modes.into_iter().filter(|(_, runs)| *runs && !has_word(program, "describe")) {
        answer += &run(program, &topology, mode).unwrap_or_else(|_| format!("failed {mode}\n"));
    }
    Ok(answer)
}

/// The programs that use the old values of a suppressed table. Kafka sends values that the suppression had held back.
const CORRECTED: [u64; 5] =
    [0x052d79dc6821bea2, 0x07fba0bd2eb76cd5, 0x26ffd493a0372338, 0xa02998640b2be839, 0xff301a657d765784];

/// Checks the written or the random programs, and returns their number.
fn check(is_written: bool) -> usize {
    let cases = ANSWERS.split("program ").skip(1).map(|case| case.split_once('\n').unwrap());
    let cases: Vec<_> = cases.filter(|(_, kafka)| kafka.starts_with("topology ") != is_written).collect();
    let mut differences = String::new();
    for (program, kafka) in &cases {
        let ours = answer(program, is_written);
        if (ours.as_deref().unwrap_or("refused\n") == *kafka) == CORRECTED.contains(&digest(program)) {
            let ours = ours.unwrap_or_else(|error| error.to_string());
            let same = ours.lines().zip(kafka.lines()).take_while(|(ours, kafka)| ours == kafka).count();
            let (ours, kafka) = (or_dash(ours.lines().nth(same)), or_dash(kafka.lines().nth(same)));
            writeln!(differences, "{:016x} {program}\n  Kafka: {kafka}\n  ours:  {ours}", digest(program))
                .unwrap();
        }
    }
    assert!(differences.is_empty(), "{differences}");
    cases.len()
}

#[test]
fn written_programs_run_as_in_kafka() {
    assert!(check(true) > 100);
}

#[test]
fn random_programs_run_as_in_kafka() {
    assert!(check(false) > 100);
}

#[test]
fn the_shortest_retention_loses_no_window_that_is_emitted_on_close() {
    for windows in ["tumbling:20,advance=6,grace=5", "sliding:0", "session:6"] {
        let program = format!("stream:a groupByKey {windows} final count,store=s toStream to:out");
        let [short, long] =
            [program.clone(), program.replace("store=s", "store=s,retention=1000")].map(|variant| {
                let driver = uncached_driver(&build(&variant).unwrap()).unwrap();
                for record in crate::restart::ordered_inputs(&program) {
                    driver.pipe_raw(record).unwrap();
                    driver.advance_wall_clock_time(Duration::from_secs((variant != program).into())).unwrap();
                }
                Vec::from_iter(driver.read_raw("out").into_iter().map(|record| (record.key, record.value)))
            });
        assert!(long.len() > 30);
        assert_eq!(short, long, "{windows}");
    }
}
