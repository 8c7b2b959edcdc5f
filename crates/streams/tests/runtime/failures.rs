//! Failures in the middle of a transaction, and records that cannot be written.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, mpsc};

use barnabas_streams::{ErrorHandler, Reaction, Status, Streams, StreamsBuilder, TaskRole};
use client::{TransactionalConfig, TransactionalProducer};

use crate::setup::*;

/// Returns a hook that blocks its thread at the 50th word, a channel that says so, and one that lets the thread go on.
fn trap() -> (impl Fn() + Send + Sync, mpsc::Receiver<()>, mpsc::Sender<()>) {
    let ((arrive, arrived), (release, released)) = (mpsc::channel(), mpsc::channel());
    let (words, released) = (AtomicUsize::new(0), Mutex::new(released));
    let hook = move || {
        if words.fetch_add(1, Ordering::Relaxed) == 50 {
            arrive.send(()).unwrap();
            let _ = released.lock().unwrap().recv();
        }
    };
    (hook, arrived, release)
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
    let (mut setup, (hook, arrived, release)) = (Setup::new(), trap());
    let streams = start(&word_count_with(hook), &setup.config("only", "classic", EXACTLY_ONCE));
    setup.write_words();
    setup.check_counts();
    setup.write_words();
    arrived.recv_timeout(PATIENCE).unwrap();
    let id = streams.metrics().threads[0].name.replace("-StreamThread", "");
    setup
        .runtime
        .block_on(TransactionalProducer::init(setup.cluster.options().clone(), TransactionalConfig::new(id)))
        .unwrap();
    drop(release);
    setup.check_counts();
    until("the failure in the metrics", || streams.metrics().threads[0].failed_commits > 0);
    streams.close().unwrap();
}

#[test]
fn a_stuck_thread_cannot_commit_what_another_instance_has_done() {
    for protocol in ["streams", "classic"] {
        let (mut setup, (hook, arrived, release)) = (Setup::new(), trap());
        let config = |name| setup.config(name, protocol, EXACTLY_ONCE);
        let configs = [config("stuck").set("max.poll.interval.ms", 1000), config("other")];
        let stuck = start(&word_count_with(hook), &configs[0]);
        setup.write_words();
        setup.check_counts();
        setup.write_words();
        arrived.recv_timeout(PATIENCE).unwrap();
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
