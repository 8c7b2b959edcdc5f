//! The assignor on random groups, and the user data on random bytes.

use types::TopicPartition;

use super::*;
use crate::handover::{Host, Hosts};
use crate::user_data::{MemberAssignment, RUNNING, Subscription};
use testkit::fuzzing::{each_seed, mutate, peak_of, pick};

fn tasks(subtopology: i32, count: u64) -> BTreeSet<TaskId> {
    (0..count as i32).map(|partition| TaskId { subtopology, partition }).collect()
}

#[test]
fn tasks_stay_where_their_state_is_until_the_group_is_balanced() {
    each_seed(200, |random| {
        let (stateful, stateless) = (tasks(0, random.below(12)), tasks(1, random.below(6)));
        let (warmups_max, standbys) = (1 + random.below(3) as usize, random.below(3) as usize);
        let options = Options { acceptable_lag: 10, warmups_max, standbys, ..Default::default() };
        let mut instances = vec![Instance::default(); 1 + random.below(5) as usize];
        for instance in &mut instances {
            instance.capacity = 1 + random.below(3) as usize;
            instance.lags = stateful.iter().map(|task| (*task, *pick(&[0, 50, 100, 100], random))).collect();
        }
        let copies = standbys.min(instances.len() - 1) * stateful.len();
        for round in 0.. {
            assert!(round < 50, "the probing rebalances do not end");
            let is_unfinished = assign(&mut instances, &stateful, &stateless, &options);
            for task in stateful.union(&stateless) {
                let [owner] = Vec::from_iter(instances.iter().filter(|one| one.active.contains(task)))[..]
                else {
                    panic!("{task}")
                };
                assert!(!owner.standby.contains(task));
                assert!(
                    instances
                        .iter()
                        .all(|other| owner.lag(task) <= other.lag(task).max(options.acceptable_lag))
                );
            }
            let found: usize = instances.iter().map(|one| one.standby.len()).sum();
            assert!((copies..=copies + if is_unfinished { warmups_max } else { 0 }).contains(&found));
            if !is_unfinished {
                break;
            }
            for instance in &mut instances {
                instance.lags.values_mut().for_each(|lag| *lag = (*lag).max(0));
                instance.lags.extend(std::mem::take(&mut instance.standby).into_iter().map(|task| (task, 0)));
                instance.lags.extend(
                    std::mem::take(&mut instance.active).intersection(&stateful).map(|task| (*task, RUNNING)),
                );
            }
        }
        let load = |one: &Instance, more: f64| {
            (one.active.intersection(&stateful).count() as f64 + more) / one.capacity as f64
        };
        assert!(instances.iter().all(|from| instances.iter().all(|to| load(from, -1.0) < load(to, 1.0))));
    });
}

#[test]
fn standbys_go_to_other_zones() {
    let in_zone = |zone: &str| Instance {
        capacity: 1,
        tags: BTreeMap::from([("zone".into(), zone.into())]),
        ..Default::default()
    };
    let (mut instances, stateful) = (["a", "a", "b", "b", "c", "c"].map(in_zone), tasks(0, 6));
    assign(
        &mut instances,
        &stateful,
        &BTreeSet::new(),
        &Options { standbys: 2, tags: vec!["zone".into()], ..Default::default() },
    );
    for task in &stateful {
        let zones = Vec::from_iter(instances.iter().filter(|one| one.has(task)).map(|one| &one.tags["zone"]));
        assert_eq!(zones, ["a", "b", "c"], "{task}");
    }
}

#[test]
fn threads_keep_their_tasks_as_far_as_the_balance_allows() {
    let (all, mut loads) = (Vec::from_iter(tasks(0, 5)), [0, 0]);
    let mut placed = threads::spread(&all, &mut loads, |_| Some(1));
    placed.sort();
    assert_eq!(Vec::from_iter(placed.iter().map(|(_, thread)| *thread)), [1, 1, 1, 0, 0]);
}

#[test]
fn user_data_survives_a_round_trip_and_damage() {
    let partition = |topic: &str, partition| TopicPartition { topic: topic.into(), partition };
    let (task, host) = (|partition| TaskId { subtopology: 1, partition }, Host::parse("[::1]:80").unwrap());
    let subscription = Subscription {
        topics: vec!["a".into()],
        owned: [partition("a", 1)].into(),
        process_id: (-1, 2),
        host: Some(host.clone()),
        offset_sums: [(task(1), RUNNING)].into(),
        tags: [("zone".into(), "é".into())].into(),
        ..Default::default()
    };
    let both = |number| (task(number), vec![partition("a", number), partition("b", number)]);
    let hosts = Hosts {
        active: [(host.clone(), [partition("b", 0)].into())].into(),
        standby: [(host, [].into())].into(),
    };
    let assignment = MemberAssignment {
        active: [both(0), both(1)].into(),
        standby: [both(2)].into(),
        hosts,
        error_code: 3,
        next_rebalance_ms: Some(0),
    };
    let encoded = [subscription.encode().unwrap(), assignment.encode().unwrap()];
    assert_eq!(Subscription::decode(encoded[0].clone()), Some(subscription));
    assert_eq!(MemberAssignment::decode(encoded[1].clone()), Some(assignment));
    each_seed(2000, |random| {
        let damaged = bytes::Bytes::from(mutate(&pick(&encoded, random)[..], random));
        let (_, peak) =
            peak_of(|| (Subscription::decode(damaged.clone()), MemberAssignment::decode(damaged.clone())));
        assert!(peak < 100 * damaged.len() + 10_000, "{peak} bytes");
    });
}

/// `Assignments.java` has written the file, and describes its lines.
#[test]
fn the_results_are_those_of_kafka() {
    let list = |tasks: &BTreeSet<TaskId>| Vec::from_iter(tasks.iter().map(TaskId::to_string)).join(",");
    for line in include_str!("../../testdata/assignments.txt").lines() {
        let parts = Vec::from_iter(
            line.split(" | ")
                .map(|part| Vec::from_iter(part.split(' ').map(|word| word.trim_matches(['[', ']'])))),
        );
        let [stateful, stateless, standbys, warmups_max] =
            [0, 1, 2, 3].map(|index| parts[0][index].parse::<usize>().unwrap());
        let (stateful, stateless) = (tasks(0, stateful as u64), tasks(1, stateless as u64));
        let instance = |words: &Vec<&str>| Instance {
            capacity: words[0].parse().unwrap(),
            lags: stateful.iter().copied().zip(words[1].split(',').map(|lag| lag.parse().unwrap())).collect(),
            ..Default::default()
        };
        let mut instances = Vec::from_iter(parts[1..].iter().map(instance));
        let options = Options { acceptable_lag: 10, warmups_max, standbys, ..Default::default() };
        assert_eq!(
            assign(&mut instances, &stateful, &stateless, &options).to_string(),
            parts[0][4],
            "{line}"
        );
        for (instance, words) in instances.iter().zip(&parts[1..]) {
            assert_eq!([list(&instance.active), list(&instance.standby)], words[2..], "{line}");
        }
    }
}
