//! Where input comes from: global tables, reused source topics, patterns, and topics that are missing or cut.

use barnabas_streams::{
    Consumed, KeyValueStore, Materialized, Optimization, RunError, Status, Streams, StreamsBuilder,
};
use barnabas_streams::{TaskRole, TimestampExtractor, Topics};

use super::setup::*;

#[test]
fn global_tables_and_reused_topics_are_filled_before_the_joins() {
    let (setup, builder) = (Setup::new(), StreamsBuilder::new());
    ["names", "countries"].into_iter().for_each(|topic| setup.create(topic));
    let (names, countries) =
        (builder.table::<String, String>("names"), builder.global_table::<String, String>("countries"));
    let named =
        builder.stream::<String, String>("input").join_table(&names, |code, name| format!("{code} {name}"));
    named
        .join_global(&countries, |_, text| text[..2].to_owned(), |text, country| format!("{text} {country}"))
        .to("output");
    let topology = builder.build_with(Optimization::ALL).unwrap();
    setup.write("countries", &[("de", "Germany"), ("fr", "France")]);
    setup.write("names", &[("1", "Ann"), ("2", "Bob")]);
    let config = setup.config("only", "streams", EXACTLY_ONCE);
    let mut expected = Vec::new();
    for (record, joined) in
        [(("1", "de"), "de Ann Germany"), (("2", "fr"), "fr Bob France"), (("1", "fr"), "fr Ann France")]
    {
        if expected.len() == 2 {
            Streams::clean_up(&config).unwrap();
        }
        setup.write("input", &[record]);
        let streams = start(&topology, &config);
        expected.push(joined);
        expected.sort();
        assert_eq!(setup.texts("output", expected.len()), expected);
        streams.close().unwrap();
    }
}

#[test]
fn a_pattern_finds_new_topics_and_cut_topics_are_read_from_their_start() {
    let (setup, builder) = (Setup::new(), StreamsBuilder::new());
    builder.stream::<String, String>(Topics::Pattern("in.*".into())).to("output");
    let topology = builder.build().unwrap();
    let config = setup.config("only", "classic", "at_least_once").set("metadata.max.age.ms", 100);
    let streams = start(&topology, &config);
    setup.create("in-2");
    setup.write("input", &[("k", "a")]);
    setup.write("in-2", &[("k", "b")]);
    assert_eq!(setup.texts("output", 2), ["a", "b"]);
    streams.close().unwrap();

    setup.write("input", &[("k", "deleted"), ("k", "c")]);
    let partition = partition_of_k("input");
    setup.runtime.block_on(setup.admin().delete_records(&partition, 2)).unwrap();
    let streams = start(&topology, &config);
    assert_eq!(setup.texts("output", 3), ["a", "b", "c"]);
    streams.close().unwrap();

    // The new offset is committed although no record follows it.
    setup.write("input", &[("k", "deleted"), ("k", "skipped")]);
    setup.runtime.block_on(setup.admin().delete_records(&partition, 4)).unwrap();
    let _streams = start(&topology, &config.set("auto.offset.reset", "latest"));
    until("the offset of the end", || setup.committed(&partition) == Some(5));
}

#[test]
fn a_store_whose_changelog_is_new_starts_empty() {
    let mut setup = Setup::new();
    let config = setup.config("only", "classic", "at_least_once");
    let streams = start(&word_count(), &config);
    setup.write_words();
    setup.check_counts();
    streams.close().unwrap();
    setup.runtime.block_on(setup.admin().delete_topics(&["app-counts-changelog".to_owned()])).unwrap();
    let streams = start(&word_count(), &config);
    assert_eq!(tasks(&streams, TaskRole::Running).len(), 4);
    setup.write("input", &[("k", "a0")]);
    let counts = setup.read("output", 41).into_iter().filter(|record| record.key.as_deref() == Some(b"a0"));
    assert_eq!(counts.max_by_key(|record| record.offset).unwrap().value.unwrap()[..], 1i64.to_be_bytes());
}

#[test]
fn a_missing_source_topic_is_named() {
    let (setup, builder) = (Setup::new(), StreamsBuilder::new());
    builder.stream::<String, String>("absent").to("output");
    let topology = builder.build().unwrap();
    for protocol in ["streams", "classic"] {
        let config = setup.config(protocol, protocol, "at_least_once").set("application.id", protocol);
        let outcome = Streams::start(&topology, &config).unwrap().wait();
        assert!(
            matches!(&outcome, Err(RunError::MissingSourceTopics(names)) if names == "absent"),
            "{outcome:?}"
        );
    }
}

#[test]
fn a_store_is_restored_from_a_new_changelog_that_has_grown_past_its_checkpoint() {
    let setup = Setup::new();
    let run = |line, outputs| {
        let streams = start(&word_count(), &setup.config("only", "classic", "at_least_once"));
        setup.write("input", &[("k", line)]);
        let last = setup.read("output", outputs).into_iter().max_by_key(|record| record.offset).unwrap();
        streams.close().unwrap();
        i64::from_be_bytes(last.value.unwrap()[..].try_into().unwrap())
    };
    assert_eq!(run("k k", 2), 2);
    setup.runtime.block_on(setup.admin().delete_topics(&["app-counts-changelog".to_owned()])).unwrap();
    setup.create("app-counts-changelog");
    setup.write("app-counts-changelog", &[("k", "\0\0\0\0\0\0\0\x08"), ("k", "\0\0\0\0\0\0\0\x09")]);
    assert_eq!(run("k", 3), 10);
}

#[test]
fn a_global_store_serves_from_its_first_filling_until_the_last_commit() {
    let (setup, builder, (hook, arrived, release)) = (Setup::new(), StreamsBuilder::new(), trap(0));
    let blocking = Consumed::new()
        .timestamps(TimestampExtractor::from_raw(move |record, _| (hook(), record.timestamp).1));
    let names = builder.global_table_with::<String, String>("names", blocking, Materialized::named("names"));
    let (hook, flushes, release_flush) = trap(0);
    let counts = builder.stream::<String, String>("input").group_by_key().count().to_stream();
    counts
        .peek(move |_, _| hook())
        .join_global(&names, |key, _| key.clone(), |count, name| format!("{name} {count}"))
        .to("output");
    setup.create("names");
    setup.write("names", &[("k", "Kim")]);
    setup.write("input", &[("k", "v")]);
    let config = setup.config("only", "streams", "at_least_once").set("statestore.cache.max.bytes", 1 << 20);
    let streams =
        Streams::start(&builder.build().unwrap(), &config.set("commit.interval.ms", i32::MAX)).unwrap();
    let name = || KeyValueStore::<String, String>::named("names").get(&streams.query().unwrap(), &"k".into());
    arrived.recv_timeout(TIMEOUT).unwrap();
    assert!(name().is_err());
    drop(release);

    until("the record", || streams.metrics().threads[0].processed == 1);
    streams.stop();
    flushes.recv_timeout(TIMEOUT).unwrap();
    assert_eq!((streams.status(), name().unwrap().as_deref()), (Status::Stopping, Some("Kim")));
    drop(release_flush);
    streams.wait().unwrap();
    assert_eq!(setup.texts("output", 1), ["Kim 1"]);
}
