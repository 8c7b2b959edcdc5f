//! Errors and panics of aggregators and joiners: the handler gets the right record, and no other record is lost.

use std::time::Duration;

use streams_dsl::*;
use streams_topology::*;

type Stream = KStream<String, String>;

fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn checked(value: &str) -> Result<String, BoxError> {
    match value {
        "error" => Err("refused".into()),
        "panic" => panic!("refused"),
        _ => Ok(value.to_owned()),
    }
}

fn append(all: String, value: &str) -> Result<String, BoxError> {
    Ok(all + &checked(value)?)
}

fn resuming(program: impl Fn(&StreamsBuilder, Stream) -> Stream) -> TestDriver {
    let builder = StreamsBuilder::new();
    program(&builder, builder.stream("in")).to("out");
    let config = TaskConfig {
        on_processing_error: ErrorHandler::Resume,
        dead_letter_topic: Some("dead".into()),
        ..TaskConfig::default()
    };
    TestDriver::with_config(&builder.build().unwrap(), "app", config, 0).unwrap()
}

fn pipe(driver: &TestDriver, records: &[(&str, &str, i64)]) {
    for (key, value, time) in records {
        driver.input_topic::<String, String>("in").pipe_at(*key, *value, *time).unwrap();
    }
}

fn output(driver: &TestDriver) -> Vec<String> {
    let records = driver.output_topic::<String, String>("out").read_records().unwrap();
    records.into_iter().filter_map(|record| record.value).collect()
}

/// The value and the offset of each dead letter.
fn dead_letters(driver: &TestDriver) -> Vec<String> {
    let text =
        |bytes: &Option<Bytes>| String::from_utf8_lossy(bytes.as_deref().unwrap_or(b"null")).into_owned();
    let describe = |letter: &ProducerRecord| {
        let offset = letter.headers.iter().find(|header| header.key == "__streams.errors.offset").unwrap();
        format!("{}@{}", text(&letter.value), text(&offset.value))
    };
    driver.read_raw("dead").iter().map(describe).collect()
}

fn values<K: Item>(table: KTable<K, String>) -> Stream {
    table.to_stream().select_key_nullable(|_, _| None)
}

#[test]
fn a_record_on_which_an_aggregator_fails_leaves_the_aggregate_as_it_was() {
    let add = |_: &String, value: &String, all| append(all, value);
    let reduce = |all, value: &String| append(all, value);
    let merge = |_: &String, all: String, next: String| Ok(all + &next);
    let tumbling = TimeWindows::tumbling(ms(1000));
    let sessions = SessionWindows::of_inactivity_gap(ms(1000));
    let programs: [&dyn Fn(KGroupedStream<String, String>) -> Stream; 8] = [
        &|grouped| values(grouped.try_reduce(reduce)),
        &|grouped| values(grouped.try_aggregate(String::new, add)),
        &|grouped| values(grouped.windowed_by(tumbling).try_reduce(reduce)),
        &|grouped| values(grouped.windowed_by(tumbling).try_aggregate(String::new, add)),
        &|grouped| values(grouped.windowed_by(sessions).try_reduce(reduce)),
        &|grouped| values(grouped.windowed_by(sessions).try_aggregate(String::new, add, merge)),
        &|grouped| values(grouped.try_cogroup(add).aggregate(String::new)),
        &|grouped| values(grouped.try_cogroup(add).windowed_by(sessions).try_aggregate(String::new, merge)),
    ];
    for (number, program) in programs.into_iter().enumerate() {
        let driver = resuming(|_, stream| program(stream.group_by_key()));
        pipe(&driver, &[("k", "a", 1), ("k", "error", 2), ("k", "panic", 3), ("k", "b", 4)]);
        assert_eq!(output(&driver), ["a", "ab"], "program {number}");
        assert_eq!(dead_letters(&driver), ["error@1", "panic@2"], "program {number}");
    }
}

#[test]
fn the_adder_of_a_grouped_table_can_fail() {
    let driver = resuming(|_, stream| {
        let grouped = stream.to_table().group_by(|_, value| ("all".to_owned(), value));
        values(grouped.try_reduce(|all, value| append(all, value), |all, _| Ok(all)))
    });
    pipe(&driver, &[("k", "a", 1), ("l", "error", 2), ("m", "b", 3)]);
    assert_eq!((output(&driver), dead_letters(&driver).len()), (vec!["a".into(), "ab".into()], 1));
}

#[test]
fn the_error_of_each_kind_of_joiner_goes_to_the_handler() {
    let join = |value: &String, _: &String| checked(value);
    let key = |_: &String| Some("k".to_owned());
    let windows = JoinWindows::of_time_difference(ms(10));
    type Program<'a> = &'a dyn Fn(&StreamsBuilder, Stream) -> Stream;
    let programs: [Program; 5] = [
        &|builder, stream| stream.try_join(&builder.stream("other"), join, windows),
        &|builder, stream| stream.try_join_table(&builder.table("other"), join),
        &|builder, stream| stream.try_join_global(&builder.global_table("other"), |key, _| key.clone(), join),
        &|builder, stream| stream.to_table().try_join(&builder.table("other"), join).to_stream(),
        &|builder, stream| {
            stream.to_table().try_join_by_foreign_key(&builder.table("other"), key, join).to_stream()
        },
    ];
    for (number, program) in programs.into_iter().enumerate() {
        let driver = resuming(program);
        driver.input_topic::<String, String>("other").pipe_at("k", "row", 0).unwrap();
        pipe(&driver, &[("k", "error", 1), ("k", "panic", 2), ("k", "a", 3)]);
        assert_eq!((output(&driver), dead_letters(&driver).len()), (vec!["a".into()], 2), "program {number}");
    }
}

/// The review of KAFKA-16505 has asked which record a handler gets behind a buffer. This and the next two tests answer.
#[test]
fn a_record_that_fails_after_the_grace_of_a_join_is_the_dead_letter() {
    let driver = resuming(|builder, stream| {
        let table =
            builder.table_with("other", Consumed::new(), Materialized::named("rows").versioned(ms(1000)));
        let join = |_: &String, value: &String, _: Option<&String>| checked(value);
        stream.try_left_join_table_with(&table, join, Joined::new().grace(ms(10)))
    });
    pipe(&driver, &[("k", "error", 1), ("k", "panic", 2), ("k", "a", 3), ("k", "releases", 100)]);
    assert_eq!(output(&driver), ["a"]);
    assert_eq!(dead_letters(&driver), ["error@0", "panic@1"]);
}

#[test]
fn a_record_without_a_partner_that_fails_takes_no_other_with_it() {
    let driver = resuming(|builder, stream| {
        let join = |value: &String, _: Option<&String>| checked(value);
        stream.try_left_join(&builder.stream("other"), join, JoinWindows::of_time_difference(ms(10)))
    });
    pipe(&driver, &[("k", "error", 1), ("k", "panic", 1), ("k", "a", 1), ("k", "b", 100), ("k", "c", 200)]);
    assert_eq!(output(&driver), ["a", "b"]);
    assert_eq!(dead_letters(&driver), ["error@-1", "panic@-1"]);
}

#[test]
fn a_dead_letter_behind_a_suppression_has_nothing_of_the_record_that_released_it() {
    let driver = resuming(|_, stream| {
        let held = stream
            .to_table_with(Materialized::named("rows").without_caching())
            .suppress(Suppressed::until_time_limit(ms(10)));
        held.to_stream().try_map_values(|value| checked(&value)).to("out");
        stream.try_map_values(|value| if value == "releases" { checked("error") } else { Ok(value) })
    });
    pipe(&driver, &[("k", "error", 1), ("l", "releases", 100)]);
    assert_eq!(dead_letters(&driver), ["null@0", "releases@1"]);
}

#[test]
fn a_full_buffer_stops_the_task_whatever_the_handler_says() {
    let strict = || Suppressed::until_time_limit(ms(10)).max_records(1).shut_down_when_full();
    let driver = resuming(|_, stream| stream.to_table().suppress(strict()).to_stream());
    pipe(&driver, &[("k", "a", 1)]);
    let error = driver.input_topic::<String, String>("in").pipe_at("l", "b", 2).unwrap_err();
    assert!(error.to_string().contains("is full with 2 records"), "{error}");
}

/// Kafka has handed out its own wrapper in place of the error (KAFKA-17850).
#[test]
fn a_panic_while_a_cache_flushes_names_its_node_and_record() {
    let builder = StreamsBuilder::new();
    let latest = builder.stream::<String, String>("in").group_by_key().reduce(|_, value| value.clone());
    latest.to_stream().map_values(|value| checked(&value).unwrap()).named("check");
    let driver = TestDriver::new(&builder.build().unwrap()).unwrap();
    let error = driver.input_topic::<String, String>("in").pipe("k", "panic").unwrap_err();
    assert_eq!(error.to_string(), "task 0_0 failed in check at offset 0 of in-0: panicked: refused");
}
