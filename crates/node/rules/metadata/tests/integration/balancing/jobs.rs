//! Brokers join and leave, replication factors change, and what keeps the balancer from moving replicas.

use balancer::state::{Intent, Key, RESOURCE};
use protocol::ErrorCode;

use super::brokers::Brokers;

pub const OFF: (&str, &str) = ("barnabas.balancer.mode", "off");

pub fn waiting(brokers: &Brokers) -> &str {
    brokers.state().waiting().unwrap_or("")
}

#[test]
fn new_brokers_fill_up_together_and_nothing_is_left_behind() {
    let mut brokers = Brokers::new(3, &[]);
    brokers.pass(30);
    assert_eq!((brokers.copied_replicas, &brokers.reports), (0, &Vec::new()));
    for id in 4..=6 {
        brokers.start(id);
        brokers.pass(10);
    }
    assert_eq!(brokers.copied_replicas, 0);
    brokers.pass(20);
    assert_eq!((brokers.replicas(), brokers.leaders()), (vec![4; 6], vec![2; 6]));
    assert_eq!(brokers.copied_replicas, 12);
    assert_eq!(
        Vec::from_iter(brokers.image().properties(&metadata::image::ConfigResource::balancer_state()).keys()),
        ["members", "minimum.unset", "new.cluster"]
    );
    let offset = brokers.harness.next_offset;
    brokers.pass(600);
    assert_eq!(brokers.harness.next_offset, offset);
}

#[test]
fn an_older_cluster_moves_nothing_until_it_is_asked_or_the_mode_is_set() {
    for (resource, name, value) in
        [("", "barnabas.balancer.mode", "scaling"), (RESOURCE, "balance", "requested")]
    {
        let mut brokers = Brokers::with_records(3, &[], Vec::new());
        brokers.start(4);
        brokers.pass(600);
        assert_eq!(brokers.replicas(), [8, 8, 8, 0]);
        assert_eq!(brokers.alter(resource, name, Some(value)), ErrorCode::None);
        brokers.pass(10);
        assert_eq!(brokers.replicas(), [6; 4]);
    }
}

#[test]
fn an_announced_broker_fills_up_in_any_mode() {
    let mut brokers = Brokers::new(3, &[OFF]);
    brokers.set(Key::Broker(4), Some("joining"));
    brokers.pass(30);
    brokers.start(4);
    brokers.pass(30);
    assert_eq!((brokers.replicas(), brokers.state().intent(4)), (vec![6; 4], None));
}

#[test]
fn continuous_balancing_needs_no_new_broker() {
    let mut brokers = Brokers::new(3, &[("barnabas.balancer.mode", "continuous")]);
    brokers.create("a", &[1]);
    brokers.create("b", &[1]);
    brokers.create("c", &[1]);
    brokers.pass(310);
    assert_eq!(brokers.replicas(), [11, 8, 8], "the other topic is even, and these are pinned");
    for topic in ["a", "b", "c"] {
        brokers.set(Key::Pinned(brokers.topic_id(topic)), None);
    }
    brokers.pass(310);
    assert_eq!(brokers.replicas(), [9; 3]);
}

#[test]
fn a_removed_broker_is_drained_leaves_the_quorum_and_is_unregistered_when_it_stops() {
    let mut brokers = Brokers::new(4, &[]);
    brokers.voters = vec![1, 2, 4];
    brokers.create("pinned", &[4]);
    brokers.set(Key::Broker(4), Some("draining"));
    brokers.pass(10);
    brokers.create("later", &[]);
    assert_eq!((brokers.replicas()[3], &brokers.voters, brokers.copied_replicas), (0, &vec![1, 2], 7));
    assert!(matches!(brokers.state().intent(4), Some(Intent::Removed(_))));
    brokers.stop(4);
    brokers.pass(2);
    assert_eq!(brokers.replicas().len(), 3);
    // A supervisor starts it again.
    brokers.start(4);
    brokers.pass(60);
    assert_eq!(brokers.replicas()[3], 0);
    brokers.set(Key::Broker(4), Some("joining"));
    brokers.pass(30);
    assert_eq!(brokers.replicas()[3], 12);
}

#[test]
fn a_removed_broker_that_starts_again_has_time_for_its_first_heartbeat() {
    let mut brokers = Brokers::new(4, &[]);
    brokers.set(Key::Broker(4), Some("draining"));
    brokers.pass(10);
    brokers.stop(4);
    brokers.pass(2);
    assert!(brokers.image().cluster.broker(4).is_none());
    brokers.harness.register(4);
    brokers.pass(3);
    assert!(brokers.image().cluster.broker(4).is_some());
    brokers.pass(20);
    assert!(brokers.image().cluster.broker(4).is_none());
}

#[test]
fn a_drain_says_what_it_waits_for_and_continues() {
    let mut brokers = Brokers::new(2, &[OFF]);
    brokers.set(Key::Broker(2), Some("draining"));
    brokers.pass(40);
    assert!(
        waiting(&brokers).starts_with("no broker can take 12 replicas, such as one of t-0: too few brokers")
    );
    assert_eq!(brokers.reports.len(), 1);
    brokers.start(3);
    brokers.pass(10);
    assert_eq!((brokers.replicas(), waiting(&brokers)), (vec![12, 0, 12], ""));
}

#[test]
fn cancelling_a_job_reverts_its_running_moves_and_no_others() {
    let mut brokers = Brokers::new(4, &[]);
    brokers.create("other", &[1]);
    brokers.copies = false;
    brokers.reassign("other", 0, &[2]);
    brokers.set(Key::Broker(4), Some("draining"));
    brokers.pass(3);
    assert!(brokers.moving() > 1 && brokers.state().has(Key::Rate));
    brokers.set(Key::Broker(4), None);
    brokers.pass(1);
    assert_eq!((brokers.moving(), brokers.replicas()), (1, vec![7, 7, 6, 6]));
    assert!(!brokers.state().has(Key::Rate) && !brokers.state().has(Key::Progress));
}

#[test]
fn a_move_that_an_operator_redirects_is_theirs() {
    let mut brokers = Brokers::new(3, &[("barnabas.balancer.moves.per.broker", "1")]);
    brokers.copies = false;
    brokers.start(4);
    brokers.pass(20);
    assert_eq!(brokers.moving(), 1);
    let (id, _) = brokers.state().moves().next().unwrap();
    brokers.reassign("t", id.partition, &[4, 3, 2]);
    brokers.copies = true;
    brokers.pass(30);
    assert_eq!(
        (&brokers.partition("t", id.partition).replicas, brokers.copied_replicas <= 2),
        (&vec![4, 3, 2], true)
    );
    assert!(brokers.state().has(Key::Pinned(id.topic_id)) && !brokers.state().has(Key::Balance));
    brokers.harness.delete(&["t"]);
    brokers.pass(1);
    assert_eq!(brokers.state().pinned_topics().count(), 0);
}

#[test]
fn moves_pause_while_a_broker_is_down_or_replicas_lag() {
    let mut brokers = Brokers::new(3, &[]);
    brokers.stop(3);
    brokers.start(4);
    brokers.pass(60);
    assert!(waiting(&brokers).starts_with("broker 3 is down"));
    brokers.copies = false;
    brokers.start(3);
    brokers.pass(20);
    assert!(waiting(&brokers).ends_with("are under-replicated"), "{}", waiting(&brokers));
    assert_eq!((brokers.moving(), brokers.state().rate()), (0, Some(52_428_800 / 16)));
    brokers.copies = true;
    brokers.pass(20);
    assert_eq!(brokers.replicas(), [6; 4]);
}

#[test]
fn a_move_to_a_broker_that_stays_down_is_reverted() {
    let mut brokers = Brokers::new(3, &[]);
    brokers.copies = false;
    brokers.start(4);
    brokers.pass(20);
    brokers.stop(4);
    brokers.pass(50);
    assert_eq!(brokers.moving(), 4);
    brokers.pass(20);
    assert_eq!(brokers.replicas(), [8, 8, 8, 0]);
}

#[test]
fn a_new_controller_finishes_the_job_without_repeating_a_move() {
    let mut brokers = Brokers::new(3, &[("barnabas.balancer.moves.per.broker", "1")]);
    brokers.start(4);
    brokers.pass(17);
    assert!(brokers.state().has(Key::Balance));
    for _ in 0..10 {
        brokers.fail_over();
        brokers.pass(2);
    }
    assert_eq!((brokers.replicas(), brokers.leaders(), brokers.copied_replicas), (vec![6; 4], vec![3; 4], 6));
}

#[test]
fn the_replication_factor_goes_up_and_down() {
    let mut brokers = Brokers::new(3, &[OFF]);
    let key = Key::ReplicationFactor(brokers.topic_id("t"));
    for (factor, replicas) in [("3", 12), ("1", 4)] {
        brokers.set(key, Some(factor));
        brokers.pass(10);
        assert_eq!((brokers.replicas(), brokers.state().has(key)), (vec![replicas; 3], false));
    }
}

#[test]
fn a_broker_that_is_gone_is_replaced_only_on_request_and_not_in_a_large_outage() {
    for (gone_ms, stopped, expected) in [("-1", &[6][..], 4), ("60000", &[6], 0), ("60000", &[4, 5, 6], 4)] {
        let mut brokers = Brokers::new(6, &[("barnabas.balancer.broker.gone.ms", gone_ms)]);
        for id in stopped {
            brokers.stop(*id);
        }
        brokers.pass(55);
        assert_eq!(brokers.replicas(), [4; 6]);
        brokers.pass(30);
        assert_eq!(brokers.replicas()[5], expected, "{gone_ms} {stopped:?}");
    }
}

#[test]
fn clients_cannot_write_nonsense_or_the_controllers_keys() {
    let mut brokers = Brokers::new(3, &[]);
    let factor = Key::ReplicationFactor(brokers.topic_id("t")).to_string();
    for (resource, name, value) in [
        (RESOURCE, "members", None),
        (RESOURCE, "rate", Some("1")),
        (RESOURCE, "other", Some("1")),
        (RESOURCE, "balance", Some("automatic")),
        (RESOURCE, "broker.9", Some("draining")),
        (RESOURCE, "broker.01", Some("draining")),
        (RESOURCE, "broker.1", Some("restart 5")),
        (RESOURCE, "pinned.AQEBAQEBAQEBAQEBAQEBAQ", Some("true")),
        (RESOURCE, &factor, Some("0")),
        (RESOURCE, &factor, Some("4")),
        ("1", "barnabas.balancer.mode", Some("off")),
    ] {
        assert_eq!(brokers.alter(resource, name, value), ErrorCode::InvalidConfig, "{name}");
    }
}

#[test]
fn a_single_broker_needs_no_rounds() {
    let mut harness = crate::harness::Harness::ready(1);
    for step in metadata::controller::BalancerStep::ALL {
        assert_eq!(harness.run(|controller, context| controller.run_balancer(step, &[], context)).0, [""; 0]);
    }
    assert_eq!(harness.controller.balancer_deadline_ms(), None);
}

#[test]
fn a_drain_moves_partitions_that_keep_a_replica_on_a_cordoned_broker() {
    let mut brokers = Brokers::new(4, &[]);
    brokers.create("shared", &[3, 4]);
    brokers.harness.cordon(3);
    let kept = brokers.replicas()[2];
    brokers.set(Key::Broker(4), Some("draining"));
    brokers.pass(20);
    assert_eq!(brokers.replicas()[2..], [kept, 0]);
}
