//! The replicas of topics for which nobody has chosen a number.

use balancer::state::Key;
use metadata::configs::Properties;
use metadata::features::SAFE_DEFAULTS;
use protocol::ErrorCode;
use protocol::messages::CreateTopicsRequest;
use protocol::messages::create_topics_request::CreatableTopic;

use super::brokers::Brokers;

fn cluster(count: i32, settings: &[(&str, &str)]) -> Brokers {
    let mut brokers = Brokers::empty(0, settings, Vec::new());
    brokers.harness.features = vec![(SAFE_DEFAULTS, 0, 1)];
    brokers.harness.controller.config.voters.clear();
    for id in 1..=count {
        brokers.start(id);
    }
    brokers.pass(1);
    brokers
}

fn create(brokers: &mut Brokers, name: &str, replication_factor: i16) -> usize {
    let topic =
        CreatableTopic { name: name.into(), num_partitions: 2, replication_factor, ..Default::default() };
    let request = CreateTopicsRequest { topics: vec![topic], ..Default::default() };
    brokers.harness.run(|controller, context| controller.create_topics(&request, &|_| true, context));
    factor(brokers, name)
}

fn factor(brokers: &Brokers, topic: &str) -> usize {
    brokers.partition(topic, 1).replicas.len()
}

fn has_default_minimum(brokers: &Brokers) -> bool {
    let none = Properties::new();
    brokers.image().has_default_minimum(&none, brokers.image().layers(1, &none))
}

#[test]
fn a_new_topic_gets_three_replicas_unless_something_says_otherwise() {
    for (count, settings, expected) in [
        (1, &[][..], 1),
        (2, &[], 2),
        (5, &[], 3),
        (5, &[("default.replication.factor", "1")], 1),
        (5, &[("barnabas.defaults", "kafka")], 1),
    ] {
        assert_eq!(create(&mut cluster(count, settings), "t", -1), expected, "{count} {settings:?}");
    }
}

#[test]
fn the_defaults_wait_until_all_nodes_know_them() {
    let mut brokers = cluster(3, &[]);
    assert!(has_default_minimum(&brokers));
    brokers.harness.features.clear();
    brokers.start(4);
    brokers.pass(1);
    assert!(!has_default_minimum(&brokers));
    assert_eq!(create(&mut brokers, "t", -1), 1);
}

#[test]
fn a_minimum_that_is_set_is_no_default() {
    let mut brokers = cluster(3, &[]);
    assert_eq!(brokers.alter("", "min.insync.replicas", Some("1")), ErrorCode::None);
    assert!(!has_default_minimum(&brokers));
    assert!(!has_default_minimum(&cluster(3, &[("min.insync.replicas", "1")])));
}

#[test]
fn only_topics_without_a_chosen_factor_grow_with_the_cluster() {
    let mut brokers = cluster(1, &[]);
    for (name, replication_factor) in [("__consumer_offsets", -1), ("t", -1), ("chosen", 1), ("placed", -1)] {
        create(&mut brokers, name, replication_factor);
    }
    brokers.reassign("placed", 0, &[1]);
    for (id, expected) in [(2, 2), (3, 3), (4, 3)] {
        brokers.start(id);
        brokers.pass(10);
        brokers.fail_over();
        brokers.harness.controller.config.voters.clear();
        brokers.pass(90);
        let factors = ["__consumer_offsets", "t", "chosen", "placed"].map(|name| factor(&brokers, name));
        assert_eq!(factors, [expected, expected, 1, 1]);
    }
    assert!(!brokers.state().has(Key::Growing(brokers.topic_id("t"))));
}

#[test]
fn no_topic_grows_while_the_balancer_is_turned_off() {
    let mut brokers = cluster(1, &[("barnabas.balancer.mode", "off")]);
    create(&mut brokers, "t", -1);
    brokers.start(2);
    brokers.pass(90);
    assert_eq!(factor(&brokers, "t"), 1);
}
