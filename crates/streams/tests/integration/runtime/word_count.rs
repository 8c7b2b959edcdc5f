//! One instance: counting, restarts, restoring, pauses and purges.

use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

use barnabas_streams::{Record, RestoreStep, Status, Streams, StreamsBuilder};
use client::{EARLIEST, IsolationLevel, TopicPartition};
use testkit::TestNode;

use super::setup::*;

fn counts_across_restarts(protocol: &str, guarantee: &str) {
    let mut setup = Setup::new();
    let (restored, statuses) = (Arc::new(Mutex::new(0)), Arc::new(Mutex::new(Vec::new())));
    let (of_restore, of_status) = (restored.clone(), statuses.clone());
    let config = setup
        .config("only", protocol, guarantee)
        .on_restore(move |progress| {
            *of_restore.lock().unwrap() += progress.records * u64::from(progress.step == RestoreStep::End)
        })
        .on_status(move |_, new| of_status.lock().unwrap().push(new));
    assert_eq!(config.check().unwrap(), [""; 0]);
    // The second run finds its stores on disk. The third has lost them.
    for (keeps_state, expected) in [(true, 0), (true, 0), (false, 80)] {
        if !keeps_state {
            Streams::clean_up(&config).unwrap();
        }
        setup.write_words();
        let streams = start(&word_count(), &config);
        setup.check_counts();
        streams.close().unwrap();
        assert_eq!(std::mem::take(&mut *restored.lock().unwrap()), expected);
        let seen = std::mem::take(&mut *statuses.lock().unwrap());
        assert!(seen.starts_with(&[Status::Rebalancing, Status::Running]), "{seen:?}");
        assert!(seen.ends_with(&[Status::Stopping, Status::Stopped]), "{seen:?}");
    }
}

#[test]
fn streams_protocol_at_least_once() {
    counts_across_restarts("streams", "at_least_once");
}

#[test]
fn streams_protocol_exactly_once() {
    counts_across_restarts("streams", EXACTLY_ONCE);
}

#[test]
fn classic_protocol_exactly_once() {
    counts_across_restarts("classic", EXACTLY_ONCE);
}

#[test]
fn a_commit_waits_for_asynchronous_calls() {
    let (setup, builder, (started, has_started)) = (Setup::new(), StreamsBuilder::new(), mpsc::channel());
    let gate = Arc::new(tokio::sync::Semaphore::new(0));
    let of_calls = gate.clone();
    let call = move |record: Record<String, String>| {
        let (gate, _) = (of_calls.clone(), started.send(()));
        async move {
            drop(gate.acquire().await?);
            tokio::time::sleep(Duration::from_millis(1)).await;
            Ok(vec![record])
        }
    };
    builder.stream::<String, String>("input").process_async(4, call).to("output");
    setup.write("input", &[("k", "a")]);
    let streams =
        Streams::start(&builder.build().unwrap(), &setup.config("only", "streams", EXACTLY_ONCE)).unwrap();
    has_started.recv_timeout(TIMEOUT).unwrap();
    streams.stop();
    gate.add_permits(1);
    streams.wait().unwrap();
    assert_eq!(setup.texts("output", 1), ["a"]);
}

#[test]
fn an_instance_logs_in_pauses_and_purges() {
    let mut setup = Setup::on(TestNode::secured(QUICK_GROUPS));
    let config = setup.config("only", "classic", "at_least_once").set("repartition.purge.interval.ms", 0);
    let streams = Streams::start(&word_count(), &config).unwrap();
    streams.pause();
    setup.write_words();
    assert_eq!(streams.wait_for(Status::Running, TIMEOUT), Status::Running);
    let idle_ms = streams.metrics().threads[0].idle_ms;
    until("an idle thread", || streams.metrics().threads[0].idle_ms > idle_ms + 200);
    assert_eq!(streams.metrics().threads[0].processed, 0);
    streams.resume();
    setup.check_counts();
    until("the metrics", || streams.metrics().to_prometheus().contains("-StreamThread-1\"} 60\n"));
    let stores = streams.metrics().stores.into_iter();
    assert_eq!(
        stores.fold((0, 0), |sums, store| (sums.0 + store.disk_reads, sums.1 + store.writes)),
        (10, 40)
    );
    let of = |partition| (TopicPartition { topic: "app-counts-repartition".into(), partition }, EARLIEST);
    until("the purge", || {
        let wanted = [of(0), of(1)];
        let starts = setup.runtime.block_on(client::list_offsets(
            &setup.cluster,
            IsolationLevel::ReadUncommitted,
            &wanted,
        ));
        starts.into_values().map(|start| start.unwrap().offset).sum::<i64>() == 40
    });
}
