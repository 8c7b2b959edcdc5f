//! Nulls in streams whose types are not `Option`. The interop test compares streams of `Option` with Java, so those are
//! the reference here.

use streams_dsl::*;
use streams_topology::*;

type Text = Option<String>;
type Plain = KStream<String, String>;
/// The output, the description of the topology, and the number of unseen nulls.
type Run = (Vec<Record<String, String>>, String, u64);

const INPUTS: [(Option<&str>, Option<&str>); 5] =
    [(Some("k"), Some("v")), (None, Some("v")), (Some("k"), None), (None, None), (Some("j"), None)];

fn run<T: Data>(program: impl Fn(KStream<T, T>) -> KStream<T, T>, mode: &str) -> Result<Run> {
    let builder = StreamsBuilder::new();
    program(builder.stream("in")).to("out");
    let topology = builder.build()?;
    let settings = (!mode.is_empty())
        .then(|| ("barnabas.unseen.nulls".to_owned(), mode.to_owned()))
        .into_iter()
        .collect();
    let driver = TestDriver::with_config(&topology, "app", TaskConfig { settings, ..Default::default() }, 0)?;
    for (key, value) in INPUTS {
        let record = ProducerRecord { topic: "in".into(), ..Default::default() };
        driver.pipe_raw(ProducerRecord {
            key: key.map(Bytes::from),
            value: value.map(Bytes::from),
            ..record
        })?;
    }
    Ok((
        driver.output_topic("out").read_records()?,
        topology.plan("app")?.describe(),
        driver.metrics().unseen_nulls,
    ))
}

/// The output and the topology are Java's, also if an unseen null is an error.
fn check(nullable: impl Fn(Plain) -> Plain, java: impl Fn(KStream<Text, Text>) -> KStream<Text, Text>) {
    assert_eq!(run(nullable, "fail").unwrap(), run(java, "fail").unwrap());
}

#[test]
fn nullable_operators_give_javas_results() {
    check(|all| all.map_nullable(|key, value| (value, key)), |all| all.map(|key, value| (value, key)));
    check(
        |all| all.flat_map_nullable(|key, value| [(value, None), (None, key)]),
        |all| all.flat_map(|key, value| [(value, None), (None, key)]),
    );
    check(
        |all| all.map_values_nullable(|key, value| value.xor(key.cloned())),
        |all| all.map_values_with_key(|key, value| value.xor(key.clone())),
    );
    check(
        |all| all.flat_map_values_nullable(|key, value| [value, key.cloned()]),
        |all| all.flat_map_values_with_key(|key, value| [value, key.clone()]),
    );
}

#[test]
fn nullable_actions_see_every_record() {
    let (sender, seen) = std::sync::mpsc::channel();
    let program = |all: Plain| {
        let sender = sender.clone();
        let note = move |key: Option<&String>, value: Option<&String>| {
            sender.send((key.is_some(), value.is_some())).unwrap()
        };
        all.foreach_nullable(note.clone());
        all.peek_nullable(note)
    };
    assert_eq!(run(program, "fail").unwrap().0.len(), INPUTS.len());
    let expected = INPUTS.iter().flat_map(|(key, value)| [(key.is_some(), value.is_some()); 2]);
    assert!(seen.try_iter().eq(expected));
}

#[test]
fn every_other_operator_counts_the_nulls_that_its_closure_misses_and_can_fail() {
    type Program = fn(Plain) -> Plain;
    let windowed = |all: Plain| {
        let windows = TimeWindows::tumbling(std::time::Duration::from_secs(1));
        let latest = all.group_by_key().windowed_by(windows).reduce(|_, value| value.clone());
        latest.to_stream().map(|window, value| (window.key, value))
    };
    let cases: [(Program, u64); 8] = [
        (|all| all.peek(|_, _| ()), 4),
        (|all| all.group_by(|_, value| value.clone()).reduce(|all, _| all).to_stream(), 4),
        (|all| all.map(|key, value| (key, value)), 4),
        (|all| all.flat_map(|key, value| [(key, value)]), 4),
        (|all| all.map_values(|value| value), 3),
        (|all| all.flat_map_values(|value| [value]), 3),
        (|all| all.left_join_table_with(&all.to_table(), |key, _, _| key.clone(), Joined::new()), 1),
        (windowed, 2),
    ];
    for (number, (program, count)) in cases.into_iter().enumerate() {
        assert_eq!(run(program, "warn").unwrap().2, count, "case {number}");
        let error = run(program, "fail").unwrap_err().to_string();
        assert!(
            error.contains("of in-0: the closure cannot see the record's null"),
            "case {number}: {error}"
        );
    }
}

/// Kafka has had both mistakes: it dropped the record of a left join (KAFKA-19208), and one whose value has the key
/// (KAFKA-10277).
#[test]
fn a_null_key_finds_no_row_but_a_zero_in_the_value_does() {
    let builder = StreamsBuilder::new();
    let stream = builder.stream::<i64, i64>("in");
    let global = builder.global_table::<i64, String>("global");
    let table = builder.table::<i64, String>("table");
    stream.join_global(&global, |key, _| *key, |_, row| format!("inner {row}")).to("out");
    stream.left_join_global(&global, |key, _| *key, |_, row| format!("left {row:?}")).to("out");
    stream.join_global(&global, |_, value| *value, |_, row| format!("by value {row}")).to("out");
    stream
        .select_key_nullable(|key, _| key.copied())
        .join_table(&table, |_, row| format!("selected {row}"))
        .to("out");
    let driver = TestDriver::new(&builder.build().unwrap()).unwrap();
    for topic in ["global", "table"] {
        driver.input_topic::<i64, String>(topic).pipe(0, "zero").unwrap();
    }
    let input = driver.input_topic::<i64, i64>("in");
    let output = driver.output_topic::<i64, String>("out");
    input.pipe_value(0).unwrap();
    assert_eq!(output.read_values().unwrap(), ["left None", "by value zero"]);
    input.pipe(0, 1).unwrap();
    assert_eq!(output.read_values().unwrap(), ["inner zero", "left Some(\"zero\")", "selected zero"]);
}

#[test]
fn by_default_only_a_null_that_would_be_dropped_is_an_error() {
    let error = run(|all: Plain| all.map(|key, value| (key, value)), "").unwrap_err().to_string();
    assert!(error.contains("map_nullable") && error.contains("barnabas.unseen.nulls=warn"), "{error}");
    assert_eq!(run(|all: Plain| all.map_values(|value| value), "").unwrap().0.len(), INPUTS.len());
}

#[test]
fn the_stand_in_of_a_null_key_does_not_leave_map() {
    let keyless = |program: fn(Plain) -> Plain| {
        let record = run(program, "warn").unwrap().0.remove(1);
        [record.key, record.value].map(|part| part.unwrap_or_else(|| "null".to_owned()))
    };
    assert_eq!(keyless(|all| all.map(|key, value| (key, value))), ["null", "v"]);
    assert_eq!(keyless(|all| all.flat_map(|key, value| [(value, key)])), ["v", "null"]);
    assert_eq!(keyless(|all| all.map(|_, _| (String::new(), String::new()))), ["", ""]);
    assert_eq!(keyless(|all| all.map(|key, value| (value, "*".repeat(key.len())))), ["v", ""]);
}
