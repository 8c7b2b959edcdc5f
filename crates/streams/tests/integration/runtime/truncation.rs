//! An input partition gets a new leader epoch while the application is stopped.

use std::fs::File;

use barnabas_streams::{Consumed, Materialized, Optimization, Status, Streams, StreamsBuilder, Topology};
use client::raw::GroupOffsets;
use client::{Committed, GroupMetadata, ProducerRecord, TransactionalConfig, TransactionalProducer};

use super::setup::*;

fn copy() -> Topology {
    let builder = StreamsBuilder::new();
    builder.stream::<String, String>("input").to("output");
    builder.build().unwrap()
}

/// Runs the application until it has committed this offset.
fn run_to(setup: &Setup, topology: &Topology, offset: i64) {
    let streams = start(topology, &setup.config("only", "classic", EXACTLY_ONCE));
    until("the commit", || setup.committed(&partition_of_k("input")) == Some(offset));
    streams.close().unwrap();
}

/// The application processes `a` and `b`, and then the log loses `b`.
fn after_a_loss(topology: &Topology) -> Setup {
    let mut setup = Setup::new();
    setup.write("input", &[("k", "a")]);
    setup.write("input", &[("k", "b")]);
    run_to(&setup, topology, 2);
    setup.node.restart(|directory| {
        let path = directory.join(format!("{}/00000000000000000000.log", partition_of_k("input")));
        let segment = File::options().write(true).open(path).unwrap();
        segment.set_len(segment.metadata().unwrap().len() / 2).unwrap();
    });
    setup
}

#[test]
fn records_that_replace_lost_ones_are_processed_once() {
    let builder = StreamsBuilder::new();
    builder
        .table_with::<String, String>("input", Consumed::new(), Materialized::named("table"))
        .to_stream()
        .to("output");
    for topology in [copy(), builder.build_with(Optimization::ALL).unwrap()] {
        let setup = after_a_loss(&topology);
        setup.write("input", &[("k", "c"), ("k", "d")]);
        run_to(&setup, &topology, 3);
        setup.write("input", &[("k", "e")]);
        run_to(&setup, &topology, 4);
        assert_eq!(setup.texts("output", 5), ["a", "b", "c", "d", "e"]);
    }
}

#[test]
fn without_a_reset_policy_an_offset_beyond_the_log_stops_the_application() {
    let setup = after_a_loss(&copy());
    let config = setup.config("only", "classic", EXACTLY_ONCE).set("auto.offset.reset", "none");
    let streams = Streams::start(&copy(), &config).unwrap();
    streams.wait_for(Status::Failed, TIMEOUT);
    let error = streams.close().unwrap_err().to_string();
    assert!(error.contains("has lost the records from offset 1 on"), "{error}");
}

#[test]
fn an_old_epoch_that_a_tool_has_committed_is_ignored() {
    let mut setup = Setup::new();
    setup.write("input", &[("k", "a")]);
    setup.node.restart(|_| ());
    setup.write("input", &[("k", "b"), ("k", "c")]);
    let committed = Committed { offset: 2, leader_epoch: Some(0), metadata: String::new() };
    let offsets = [(partition_of_k("input"), committed)].into();
    let group = GroupOffsets::new(setup.cluster.clone(), "app");
    let tool = GroupMetadata::new("app", "", -1, None);
    until("the reset", || setup.runtime.block_on(group.commit(&offsets, &tool)).is_ok());
    run_to(&setup, &copy(), 3);
    assert_eq!(setup.texts("output", 1), ["c"]);
}

#[test]
fn an_offset_after_a_marker_is_committed_with_the_epoch_of_the_marker() {
    let mut setup = Setup::new();
    let input = partition_of_k("input");
    setup.write("input", &[("k", "a")]);
    setup.node.restart(|_| ());
    setup.runtime.block_on(async {
        let options = setup.cluster.config().clone();
        let mut producer = TransactionalProducer::init(options, TransactionalConfig::new("t")).await.unwrap();
        let mut transaction = producer.begin().await.unwrap();
        transaction.send(ProducerRecord::to("input").key("k").value("aborted")).await.unwrap();
        transaction.flush().await.unwrap();
        transaction.abort().await.unwrap();
    });
    let _streams = start(&copy(), &setup.config("only", "classic", EXACTLY_ONCE));
    until("the commit", || setup.committed(&input) == Some(3));

    let group = GroupOffsets::new(setup.cluster.clone(), "app");
    let committed = setup.runtime.block_on(group.committed(std::slice::from_ref(&input))).unwrap();
    assert!(committed[&input].leader_epoch > setup.read("input", 1)[0].leader_epoch);
}
