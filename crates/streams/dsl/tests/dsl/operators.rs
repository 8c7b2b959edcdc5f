//! What the interop test cannot compare with Java: nulls for types that are not `Option`, the operators that Java lacks, the
//! messages of mistakes, and the places where Barnabas deliberately differs.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use streams_dsl::*;
use streams_topology::*;

use crate::restart::{Kafka, PARTITIONS};

type Row = (Option<String>, Option<String>);

fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn row(key: &str, value: &str) -> Row {
    let text = |text: &str| (text != "null").then(|| text.to_owned());
    (text(key), text(value))
}

fn uncached(builder: &StreamsBuilder) -> TestDriver {
    crate::interop::uncached_driver(&builder.build().unwrap()).unwrap()
}

fn output(driver: &TestDriver) -> Vec<Row> {
    let records = driver.output_topic::<String, String>("out").read_records().unwrap();
    records.into_iter().map(|record| (record.key, record.value)).collect()
}

/// Sends `k v`, `null v` and `k null` through an operator. Returns the output and the number of dropped records.
fn with_nulls(operator: impl Fn(KStream<String, String>) -> KStream<String, String>) -> (Vec<Row>, u64) {
    let builder = StreamsBuilder::new();
    operator(builder.stream("in")).to("out");
    let settings = [("barnabas.unseen.nulls".to_owned(), "warn".to_owned())].into();
    let options = StateOptions { cache_bytes: 0, ..StateOptions::default() };
    let driver = TestDriver::with_options(
        &builder.build().unwrap(),
        "app",
        TaskConfig { settings, ..Default::default() },
        0,
        options,
    )
    .unwrap();
    let input = driver.input_topic::<String, String>("in");
    input
        .pipe("k", "v")
        .and_then(|()| input.pipe_value("v"))
        .and_then(|()| input.pipe_tombstone("k"))
        .unwrap();
    (output(&driver), driver.metrics().dropped)
}

fn mistake(program: impl Fn(&StreamsBuilder)) -> String {
    let builder = StreamsBuilder::new().require_names();
    program(&builder);
    builder.build().unwrap_err().to_string()
}

#[test]
fn a_null_value_passes_operators_that_keep_keys_and_a_null_key_stays_null() {
    let marked = (vec![row("k", "k!v"), row("null", "!v"), row("k", "null")], 0);
    assert_eq!(
        with_nulls(|stream| stream.map_values_with_key(|key, value| format!("{key}!{value}"))),
        marked
    );
    assert_eq!(
        with_nulls(|stream| stream.flat_map_values_with_key(|key, value| [format!("{key}!{value}")])),
        marked
    );
}

#[test]
fn operators_that_need_a_value_drop_and_count_a_null() {
    assert_eq!(
        with_nulls(|stream| stream.map(|key, value| (value, key))),
        (vec![row("v", "k"), row("v", "null")], 1)
    );
    let reduced =
        |stream: KStream<String, String>| stream.group_by_key().reduce(|all, value| all + value).to_stream();
    assert_eq!(with_nulls(reduced), (vec![row("k", "v")], 2));
}

#[test]
fn a_windowed_count_counts_a_null_value() {
    let counts = |stream: KStream<String, String>| {
        let counts = stream.group_by_key().windowed_by(TimeWindows::tumbling(ms(10))).count();
        counts.to_stream().map(|window, count| (window.key, count.to_string()))
    };
    assert_eq!(with_nulls(counts), (vec![row("k", "1"), row("k", "2")], 1));
}

#[test]
fn a_closure_can_ask_for_the_deletions_of_a_table() {
    let changes = |stream: KStream<String, String>| {
        stream.to_table().to_stream_with_deletions().map_values(|value| value.unwrap_or("deleted".into()))
    };
    assert_eq!(with_nulls(changes), (vec![row("k", "v"), row("k", "deleted")], 1));
}

#[test]
fn a_null_key_without_an_empty_value_is_an_error_that_names_the_remedy() {
    let builder = StreamsBuilder::new();
    builder.stream::<Json<Vec<i32>>, String>("in").peek(|_, _| ());
    let error = uncached(&builder).input_topic::<String, String>("in").pipe_value("v").unwrap_err();
    assert!(error.to_string().contains("give the stream the key type Option<"), "{error}");
}

#[test]
fn the_error_of_a_closure_goes_to_the_handler() {
    let builder = StreamsBuilder::new();
    let numbers =
        builder.stream::<String, String>("in").try_map_values(|text| Ok(text.parse::<i64>()?)).named("parse");
    numbers.map_values(|number| (number + 1).to_string()).to("out");
    let error = uncached(&builder).input_topic::<String, String>("in").pipe("k", "one").unwrap_err();
    assert!(error.to_string().contains("failed in parse at offset 0 of in-0: invalid digit"), "{error}");

    let config = TaskConfig { on_processing_error: ErrorHandler::Resume, ..TaskConfig::default() };
    let driver = TestDriver::with_config(&builder.build().unwrap(), "app", config, 0).unwrap();
    ["one", "1"]
        .into_iter()
        .for_each(|value| driver.input_topic::<String, String>("in").pipe("k", value).unwrap());
    assert_eq!(output(&driver), [row("k", "2")]);
}

#[test]
fn a_given_serde_is_inherited_until_an_operator_replaces_the_values() {
    let builder = StreamsBuilder::new();
    let stream = builder.stream_with("in", Consumed::with(String::serde(), serdes::json::<String>()));
    stream.group_by(|key, _| key.clone()).reduce(|all, value| all + value).to_stream().to("out");
    stream.map_values(|value| value).to("out");
    let driver = uncached(&builder);
    driver.input_topic::<String, String>("in").pipe("k", "\"v\"").unwrap();
    assert_eq!(output(&driver), [row("k", "v"), row("k", "\"v\"")]);
}

#[test]
fn processors_reach_their_own_stores_those_of_tables_and_global_ones() {
    let builder = StreamsBuilder::new();
    let [own, rows, global] = ["own", "rows", "global"].map(KeyValueStore::<String, String>::named);
    let filled = global.clone();
    builder.add_global_store(&global, "g", Consumed::new(), move || {
        let filled = filled.clone();
        from_fn(move |context: &mut Context<String, String>, record: Record<String, String>| {
            Ok(filled.put_at(context, &record.key.unwrap(), record.value.as_ref(), record.timestamp)?)
        })
    });
    builder.table_with::<String, String>("t", Consumed::new(), Materialized::named("rows").in_memory());
    let stores = [own.clone(), rows.clone(), global];
    let read_all = move |context: &mut TaskContext, key: &String, value: Option<String>| {
        stores[0].put_at(context, key, value.as_ref(), 0)?;
        Ok(stores.iter().map(|store| store.get(context, key)).collect::<Result<Option<String>>>()?)
    };
    builder.table::<String, String>("in").transform_values(read_all, &[&own, &rows]).to_stream().to("out");
    let driver = uncached(&builder);
    ["g", "t", "in"]
        .into_iter()
        .for_each(|topic| driver.input_topic::<String, String>(topic).pipe("k", topic).unwrap());
    assert_eq!(output(&driver), [row("k", "intg")]);
}

#[test]
fn a_join_with_a_global_table_can_use_the_key() {
    let builder = StreamsBuilder::new();
    let (stream, table) =
        (builder.stream::<String, String>("in"), builder.global_table::<String, String>("g"));
    stream
        .join_global_with_key(&table, |_, value| value.clone(), |key, _, row| format!("{key}{row}"))
        .to("out");
    stream
        .left_join_global_with_key(&table, |key, _| key.clone(), |key, _, row| format!("{key}{row:?}"))
        .to("out");
    let driver = uncached(&builder);
    driver.input_topic::<String, String>("g").pipe("v", "!").unwrap();
    driver.input_topic::<String, String>("in").pipe("k", "v").unwrap();
    assert_eq!(output(&driver), [row("k", "k!"), row("k", "kNone")]);
}

#[test]
fn the_window_of_a_key_chooses_the_partition_only_in_a_repartition_topic() {
    let builder = StreamsBuilder::new();
    let windows =
        builder.stream::<String, String>("a").map(|key, value| (Windowed { key, start: 7, end: 9 }, value));
    windows.to("out");
    windows.repartition_with(Repartitioned::named("r"));
    let (mut kafka, (topic, key, value)) =
        (Kafka::default(), ("a".into(), Some("k".into()), Some("v".into())));
    let record =
        ProducerRecord { topic, partition: None, timestamp: Some(0), key, value, headers: Vec::new() };
    kafka.run(&builder.build().unwrap().plan("app").unwrap(), &[record], 1).unwrap();
    let expected = |key: &[u8]| Some(client::partition_of_key(key, PARTITIONS));
    assert_eq!(kafka.topics["out"][0].partition, expected(b"k"));
    assert_eq!(kafka.topics["app-r-repartition"][0].partition, expected(b"k\0\0\0\0\0\0\0\x07"));
}

#[test]
fn an_asynchronous_function_is_an_operator() {
    let echo = |stream: KStream<String, String>| stream.process_async(4, |record| async { Ok(vec![record]) });
    assert_eq!(with_nulls(echo), (vec![row("k", "v"), row("null", "v"), row("k", "null")], 0));
}

#[test]
fn partitioners_and_topic_extractors_choose_where_a_record_goes() {
    let (builder, asked) = (StreamsBuilder::new(), Arc::new(Mutex::new(Vec::new())));
    let note = |side: &'static str| {
        let asked = asked.clone();
        move |key: &String, _| {
            asked.lock().unwrap().push(format!("{side} {key}"));
            0
        }
    };
    let (left, right) = (builder.table::<String, String>("left"), builder.table::<String, String>("right"));
    let joined = TableJoined::new().partitioner(note("left")).other_partitioner(note("right"));
    let results = left.left_join_by_foreign_key_with(
        &right,
        |_, value| Some(value.clone()),
        |value, _| value.clone(),
        joined,
        Materialized::new(),
    );
    results
        .to_stream()
        .to(SinkTopic::extractor(|record: &Record<String, String>| record.value.clone().unwrap()));
    results.to_stream().to_with("out", Produced::new().partitioner(|_, _, _| Some(Vec::new())));
    let driver = uncached(&builder);
    driver.input_topic::<String, String>("left").pipe("k", "out").unwrap();
    assert_eq!(*asked.lock().unwrap(), ["right out", "left k"]);
    assert_eq!(output(&driver), [row("k", "out")]);
}

/// Without its cache, Kafka Streams counts 1, 1, 1 here.
#[test]
fn a_new_row_has_no_old_value() {
    let builder = StreamsBuilder::new();
    let counts = builder.stream::<String, String>("in").group_by_key().count();
    counts.group_by(|_, count| ("all".to_owned(), count)).count().to_stream().to("out");
    let driver = uncached(&builder);
    ["a", "b", "c"]
        .into_iter()
        .for_each(|key| driver.input_topic::<String, String>("in").pipe(key, "v").unwrap());
    assert_eq!(driver.output_topic::<String, i64>("out").read_values().unwrap(), [1, 2, 3]);
}

/// The clock stands still and stream time jumps, so the store of Kafka Streams would expire windows before they are
/// emitted.
#[test]
fn each_window_is_emitted_on_close_before_it_expires() {
    let builder = StreamsBuilder::new();
    let grouped = builder.stream::<String, String>("in").group_by_key();
    let tumbling = grouped.windowed_by(TimeWindows::tumbling(ms(10))).emit_on_window_close().count();
    let sliding =
        grouped.windowed_by(SlidingWindows::of_time_difference(ms(10))).emit_on_window_close().count();
    let sessions =
        grouped.windowed_by(SessionWindows::of_inactivity_gap(ms(10))).emit_on_window_close().count();
    tumbling.to_stream().map(|window, count| (window.start, count)).to("tumbling");
    sliding.to_stream().map(|window, count| (window.start, count)).to("sliding");
    sessions.to_stream().map(|session, count| (session.start, count)).to("sessions");
    let driver = uncached(&builder);
    for time in [100, 101, 200, 900_000, 900_100] {
        driver.input_topic::<String, String>("in").pipe_at("k", "v", time).unwrap();
    }
    let results = |topic| driver.output_topic::<i64, i64>(topic).read_key_values().unwrap();
    assert_eq!(results("tumbling"), [(100, 2), (200, 1), (900_000, 1)]);
    assert_eq!(results("sliding"), [(90, 1), (91, 2), (101, 1), (190, 1), (899_990, 1)]);
    assert_eq!(results("sessions"), [(100, 2), (200, 1), (900_000, 1)]);
}

#[test]
fn a_builder_can_keep_all_stores_in_memory() {
    let is_persistent = |builder: StreamsBuilder| {
        builder.stream::<String, String>("in").group_by_key().count_with(Materialized::named("counts"));
        builder.build().unwrap().plan("app").unwrap().store("counts").unwrap().is_persistent
    };
    assert!(is_persistent(StreamsBuilder::new().require_names()));
    assert!(!is_persistent(StreamsBuilder::new().keep_stores_in_memory()));
}

#[test]
fn mistakes_are_named() {
    let stream = |builder: &StreamsBuilder| builder.stream::<String, String>("in");
    let check = |message: String, expected: &str| assert!(message.contains(expected), "{message}");
    check(
        mistake(|builder| drop(stream(builder).group_by(|_, value| value.clone()).count())),
        "generated names: KSTREAM-AGGREGATE-STATE-STORE-0000000002, KSTREAM-AGGREGATE-STATE-STORE-0000000002-repartition.",
    );
    check(mistake(|builder| drop(stream(builder).merge(&stream(&StreamsBuilder::new())))), "two builders");
    check(mistake(|builder| drop((stream(builder), builder.stream::<String, i64>("in")))), "different types");
    check(
        mistake(|builder| drop(stream(builder).to_table_with(Materialized::named("a b")))),
        "\"a b\" is not a legal name",
    );
    check(
        mistake(|builder| {
            drop(stream(builder).group_by_key().windowed_by(TimeWindows::tumbling(ms(0))).count())
        }),
        "windows of 0 ms",
    );
    check(
        mistake(|builder| {
            drop(builder.table::<Session<String>, i64>("t").suppress(Suppressed::until_window_closes()))
        }),
        "does not come from a windowed aggregation",
    );
    check("all, none".parse::<Optimization>().unwrap_err().to_string(), "`all` is not an optimization");
    assert_eq!(" ALL ".parse::<Optimization>().unwrap(), Optimization::ALL);
}

#[test]
fn a_suppression_does_not_keep_departed_rows_until_the_commit() {
    let builder = StreamsBuilder::new();
    let updates = builder.stream::<String, i32>("in").flat_map_values(|count| 0..count);
    updates.to_table().suppress(Suppressed::until_time_limit(ms(0)).name("held"));
    let driver = uncached(&builder);
    driver.input_topic::<String, i32>("in").pipe("k", 5000).unwrap();
    let changelog = driver.output_topic::<String, Bytes>("app-held-store-changelog");
    assert_eq!(
        changelog.read_records().unwrap().len(),
        2,
        "one deletion at the limit, and one at the commit"
    );
}

#[test]
fn an_aggregation_subtracts_the_row_that_a_suppression_has_sent() {
    let builder = StreamsBuilder::new();
    let cities = builder
        .table::<String, String>("in")
        .suppress(Suppressed::until_time_limit(std::time::Duration::MAX).max_records(1));
    cities.group_by(|_, city| (city.clone(), city.clone())).count().to_stream().to("out");
    let driver = TestDriver::new(&builder.build().unwrap()).unwrap();
    let input = driver.input_topic::<String, String>("in");
    for (user, city) in [("ann", "Oslo"), ("ann", "Rome"), ("bob", "Rome")] {
        input.pipe(user, city).unwrap();
    }
    assert_eq!(driver.output_topic::<String, i64>("out").read_values().unwrap(), [1]);
}

#[test]
fn bytes_that_are_not_text_are_no_string() {
    let builder = StreamsBuilder::new();
    builder.stream::<String, String>("in").to("out");
    let driver = TestDriver::new(&builder.build().unwrap()).unwrap();
    let record = ProducerRecord { topic: "in".into(), key: Some(b"\xff"[..].into()), ..Default::default() };
    assert!(driver.pipe_raw(record).unwrap_err().to_string().contains("not UTF-8"));
}
