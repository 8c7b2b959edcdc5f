//! Leaders after a restart, and in maintenance.

use balancer::state::{Key, RESOURCE};
use protocol::ErrorCode;

use super::brokers::Brokers;

#[test]
fn leaders_are_even_within_a_minute_after_a_restart_unless_a_setting_says_otherwise() {
    for (settings, expected) in [
        (&[][..], 4),
        (&[("auto.leader.rebalance.enable", "false")], 0),
        (&[("leader.imbalance.check.interval.seconds", "300")], 0),
    ] {
        let mut brokers = Brokers::new(3, settings);
        brokers.pass(60);
        brokers.stop(2);
        brokers.start(2);
        brokers.pass(25);
        assert_eq!(brokers.leaders()[1], 0);
        brokers.pass(15);
        assert_eq!(brokers.leaders()[1], expected, "{settings:?}");
    }
}

#[test]
fn a_broker_in_maintenance_leads_only_what_no_other_can() {
    let mut brokers = Brokers::new(3, &[]);
    brokers.create("alone", &[2]);
    brokers.set(Key::Broker(2), Some("maintenance"));
    assert_eq!(brokers.alter(RESOURCE, "broker.3", Some("restart")), ErrorCode::PolicyViolation);
    brokers.pass(1);
    assert_eq!((brokers.leaders()[1], brokers.partition("alone", 0).leader), (1, 2));
    brokers.stop(2);
    brokers.start(2);
    brokers.fail_over();
    brokers.pass(60);
    brokers.harness.run(|controller, _| controller.run_task(metadata::controller::Task::BalanceLeaders, 0));
    assert_eq!((brokers.leaders()[1], brokers.replicas()[1]), (1, 9));
    brokers.set(Key::Broker(2), None);
    brokers.pass(6);
    assert_eq!(brokers.leaders(), [4, 5, 4]);
}

#[test]
fn maintenance_for_a_restart_ends_by_itself() {
    let mut brokers = Brokers::new(3, &[]);
    brokers.set(Key::Broker(2), Some("restart"));
    brokers.pass(60);
    assert_eq!(brokers.leaders()[1], 0);
    brokers.stop(2);
    brokers.pass(5);
    assert!(brokers.state().intent(2).is_some());
    brokers.start(2);
    brokers.pass(25);
    assert_eq!(brokers.leaders()[1], 0, "clients may still have its old address");
    brokers.pass(10);
    assert_eq!((brokers.state().intent(2), brokers.leaders()), (None, vec![4; 3]));
}

#[test]
fn maintenance_spreads_the_leaderships_evenly_also_just_after_another_restart() {
    for restarts in [false, true] {
        let mut brokers = Brokers::empty(3, &[], Vec::new());
        for (index, replicas) in [[1, 2, 3], [2, 3, 1], [3, 1, 2]].repeat(4).iter().enumerate() {
            brokers.create(&format!("t{index}"), replicas);
        }
        if restarts {
            brokers.stop(1);
            brokers.start(1);
            brokers.pass(2);
        }
        brokers.set(Key::Broker(2), Some("maintenance"));
        brokers.pass(40);
        assert_eq!(brokers.leaders(), [6, 0, 6], "{restarts}");
    }
}
