//! Failures in the middle of a transaction, and records that cannot be written.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use barnabas_streams::{ErrorHandler, Reaction, Status, Streams, StreamsBuilder, TaskRole};
use client::{TransactionalConfig, TransactionalProducer};

use super::setup::*;

pub fn fence(setup: &Setup, streams: &Streams) {
    let config = TransactionalConfig::new(streams.metrics().threads[0].name.replace("-StreamThread", ""));
    setup.runtime.block_on(TransactionalProducer::init(setup.cluster.config().clone(), config)).unwrap();
}

#[test]
fn a_replaced_thread_counts_each_word_once() {
    let (mut setup, words) = (Setup::new(), Arc::new(AtomicUsize::new(0)));
    let topology =
        word_count_with(move || assert!(![30, 90].contains(&words.fetch_add(1, Ordering::Relaxed))));
    let config = setup.config("only", "streams", EXACTLY_ONCE).on_thread_failure(|_| Reaction::ReplaceThread);
    let streams = start(&topology, &config);
    for _ in 0..3 {
        setup.write_words();
        setup.check_counts();
    }
    assert_eq!(streams.metrics().failed_threads, 2);
}

#[test]
fn a_fenced_producer_counts_each_word_once() {
    let (mut setup, (hook, arrived, release)) = (Setup::new(), trap(50));
    let streams = start(&word_count_with(hook), &setup.config("only", "classic", EXACTLY_ONCE));
    setup.write_words();
    setup.check_counts();
    setup.write_words();
    arrived.recv_timeout(TIMEOUT).unwrap();
    fence(&setup, &streams);
    drop(release);
    setup.check_counts();
    until("the failure in the metrics", || streams.metrics().threads[0].failed_commits > 0);
    streams.close().unwrap();
}

#[test]
fn a_stuck_thread_cannot_commit_what_another_instance_has_done() {
    for protocol in ["streams", "classic"] {
        let (mut setup, (hook, arrived, release)) = (Setup::new(), trap(50));
        let config = |name| setup.config(name, protocol, EXACTLY_ONCE);
        let configs = [config("stuck").set("max.poll.interval.ms", 1000), config("other")];
        let stuck = start(&word_count_with(hook), &configs[0]);
        setup.write_words();
        setup.check_counts();
        setup.write_words();
        arrived.recv_timeout(TIMEOUT).unwrap();
        let other = Streams::start(&word_count(), &configs[1]).unwrap();
        let has_all = || {
            other.metrics().threads[0].tasks.iter().filter(|task| task.role != TaskRole::Standby).count() == 4
        };
        until("all tasks on the other instance", has_all);
        drop(release);
        setup.write_words();
        until("tasks on the first instance again", || tasks(&stuck, TaskRole::Running).len() == 2);
        setup.write_words();
        setup.check_counts();
    }
}

#[test]
fn a_record_that_is_too_large_goes_to_the_handler() {
    // The producer refuses the record in the first case, and the broker in the second.
    for (guarantee, request_bytes) in [(EXACTLY_ONCE, 1 << 20), ("at_least_once", 8 << 20)] {
        let (setup, builder) = (Setup::new(), StreamsBuilder::new());
        builder
            .stream::<String, String>("input")
            .map_values(|text| if text == "huge" { text.repeat(1 << 19) } else { text })
            .to("output");
        let topology = builder.build().unwrap();
        setup.write("input", &[("k", "huge"), ("k", "small")]);
        let config = setup.config("only", "classic", guarantee).set("max.request.size", request_bytes);
        let failed = Streams::start(&topology, &config).unwrap();
        assert!(failed.wait().unwrap_err().to_string().starts_with("Cannot write a record to output"));
        assert_eq!(failed.status(), Status::Failed);
        let resumed = start(&topology, &config.on_production_error(ErrorHandler::Resume));
        setup.write("input", &[("k", "tiny")]);
        until("the records after the large one", || setup.texts("output", 2).contains(&"tiny".to_owned()));
        resumed.close().unwrap();
    }
}

#[test]
fn a_stop_whose_commit_fails_is_an_error() {
    let (setup, builder, (hook, arrived, release)) = (Setup::new(), StreamsBuilder::new(), trap(1));
    builder.stream::<String, String>("input").peek(move |_, _| hook()).to("output");
    let streams = start(&builder.build().unwrap(), &setup.config("only", "classic", EXACTLY_ONCE));
    setup.write("input", &[("k", "a")]);
    setup.read("output", 1);
    setup.write("input", &[("k", "b")]);
    arrived.recv_timeout(TIMEOUT).unwrap();
    streams.stop();
    fence(&setup, &streams);
    drop(release);
    assert!(streams.wait().unwrap_err().to_string().starts_with("The last commit has failed"));
}

#[test]
fn a_slow_processor_commits_although_its_backlog_takes_longer_than_a_poll_interval() {
    let (setup, builder) = (Setup::new(), StreamsBuilder::new());
    let slow = |_: &String, _: &String| std::thread::sleep(Duration::from_millis(10));
    builder.stream::<String, String>("input").peek(slow).to("output");
    setup.write("input", &[("k", "v"); 1000]);
    let config = setup.config("only", "classic", EXACTLY_ONCE).set("max.poll.interval.ms", 5000);
    let _streams = Streams::start(&builder.build().unwrap(), &config).unwrap();
    until("a commit", || {
        setup.committed(&partition_of_k("input")).is_some_and(|offset| (1..1000).contains(&offset))
    });
}

#[test]
fn a_record_that_stops_the_instance_reaches_the_dead_letter_topic() {
    let (setup, builder) = (Setup::new(), StreamsBuilder::new());
    builder.stream::<String, i64>("input").to("output");
    setup.create("dead");
    setup.write("input", &[("k", "no number")]);
    let config =
        setup.config("only", "streams", "at_least_once").set("errors.dead.letter.queue.topic.name", "dead");
    Streams::start(&builder.build().unwrap(), &config).unwrap().wait().unwrap_err();
    assert_eq!(setup.texts("dead", 1), ["no number"]);
}

#[test]
fn a_panic_names_its_record_and_the_handler_can_skip_it() {
    let setup = Setup::new();
    let builder = StreamsBuilder::new();
    builder.stream::<String, String>("input").peek(|_, value| assert_ne!(value, "bad")).to("output");
    let topology = builder.build().unwrap();
    setup.create("dead");
    setup.write("input", &[("k", "bad"), ("k", "good")]);
    let config =
        setup.config("only", "classic", EXACTLY_ONCE).set("errors.dead.letter.queue.topic.name", "dead");
    let error = Streams::start(&topology, &config).unwrap().wait().unwrap_err();
    let place = format!("at offset 0 of {}", partition_of_k("input"));
    assert!(matches!(&error, barnabas_streams::RunError::Panic(text) if text.contains(&place)), "{error}");
    let _streams = start(&topology, &config.on_processing_error(ErrorHandler::Resume));
    assert_eq!(setup.texts("output", 1), ["good"]);
    assert_eq!(setup.texts("dead", 1), ["bad"]);
}
