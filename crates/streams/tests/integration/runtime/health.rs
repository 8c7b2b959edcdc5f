//! The health of an instance whose broker comes and goes.

use std::net::TcpListener;
use std::time::SystemTime;

use barnabas_streams::{Config, Status, Streams};
use testkit::{TestNode, free_port};

use super::setup::*;

#[test]
fn a_running_instance_says_since_when_and_why_it_has_no_broker() {
    let started = SystemTime::now();
    let setup = Setup::new();
    let streams = start(&word_count(), &setup.config("only", "classic", "at_least_once"));
    until("health", || streams.health().is_healthy());
    assert!(streams.metrics().to_prometheus().contains("kafka_streams_broker_reachable{} 1"));
    let address = setup.cluster.config().bootstrap_servers[0].clone();
    let _folder = setup.stop_node();
    until("the outage", || streams.health().unreachable.is_some());
    let health = streams.health();
    let unreachable = health.unreachable.clone().unwrap();
    assert!(!health.is_healthy() && (started..=SystemTime::now()).contains(&unreachable.since));
    assert!(unreachable.reason.contains(&address), "{health}");
    assert!(streams.metrics().to_prometheus().contains("kafka_streams_broker_reachable{} 0"));
    drop(streams);
}

#[test]
fn a_silent_broker_is_unreachable_and_does_not_hide_one_that_answers() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = free_port();
    let config = Config::new("app", &format!("{},127.0.0.1:{port}", silent.local_addr().unwrap()))
        .set("request.timeout.ms", 1000)
        .set("heartbeat.interval.ms", 50);
    // Without a thread that joins the group, the missing topics cannot end the instance.
    let streams = Streams::start_in_memory(&word_count(), &config).unwrap();
    assert!(!streams.health().is_healthy());
    streams.remove_thread().unwrap();
    until("the outage", || streams.health().unreachable.is_some());
    let listeners = format!("PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{}", free_port());
    let _node = TestNode::start_with(&[("listeners", &listeners)]);
    until("health", || streams.health().is_healthy());
    streams.close().unwrap();
    assert!(streams.health().status == Status::Stopped && !streams.health().is_healthy());
}
