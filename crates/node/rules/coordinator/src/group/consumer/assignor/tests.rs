//! Compares the assignors and the hash of topics with results of Apache Kafka 4.3.1. `Assignments.java` in
//! `testdata/golden` prints the rows and explains their columns.

use std::collections::BTreeMap;

use super::*;
use crate::group::topic_hash::metadata_hash;
use crate::runtime::Topics;

struct Named(BTreeMap<Str, Topic>);

impl Topics for Named {
    fn id(&self, name: &str) -> Option<Uuid> {
        self.0.get(name).map(|topic| topic.id)
    }

    fn name(&self, _id: Uuid) -> Option<Str> {
        unreachable!("the hash finds topics by name")
    }

    fn partition_count(&self, name: &str) -> Option<i32> {
        self.0.get(name).map(|topic| topic.partitions)
    }

    fn racks(&self, _name: &str, partition: i32) -> Vec<Str> {
        ["west", "east"].into_iter().take(partition as usize % 3).map(Str::from).collect()
    }

    fn find(&self, _caller: &crate::runtime::Caller, _matches: &dyn Fn(&str) -> bool) -> Vec<Str> {
        unreachable!("the hash finds topics by name")
    }

    fn version(&self) -> i64 {
        0
    }
}

fn triples(column: &str) -> Vec<[Str; 3]> {
    column
        .split(' ')
        .map(|item| item.split(':').map(Str::from).collect::<Vec<_>>().try_into().unwrap())
        .collect()
}

/// Checks one row and returns its targets.
fn check(row: &str, previous: &BTreeMap<Str, Partitions>) -> BTreeMap<Str, Partitions> {
    let [step, assignor, is_homogeneous, topics, members, owners, hash] =
        row.split('\t').collect::<Vec<_>>()[..]
    else {
        panic!("{row}")
    };
    let topic = |[name, id, count]: [Str; 3]| {
        (name, Topic { id: id.parse().unwrap(), partitions: count.parse().unwrap() })
    };
    let named = Named(triples(topics).into_iter().map(topic).collect());
    assert_eq!(metadata_hash(named.0.keys(), &named).to_string(), hash, "{row}");

    let (members, nothing) = (triples(members), Partitions::new());
    let mut expected: Vec<_> = members.iter().map(|[id, ..]| (id, Partitions::new())).collect();
    for (topic, owners) in named.0.values().zip(owners.split(' ')) {
        for (index, owner) in (0..).zip(owners.split_terminator(',')) {
            expected[owner.parse::<usize>().unwrap()].1.insert((topic.id, index));
        }
    }
    let subscribers = members.iter().map(|[id, instance_id, names]| Subscriber {
        id,
        instance_id: Some(instance_id).filter(|id| !id.is_empty()),
        topics: (0..)
            .zip(named.0.keys())
            .filter(|(_, name)| names.contains(name.as_str()))
            .map(|(at, _)| at)
            .collect(),
        previous: previous.get(id).filter(|_| step != "0").unwrap_or(&nothing),
    });
    let topics = named.0.values().copied().collect();
    let input = Input { members: subscribers.collect(), topics, is_homogeneous: is_homogeneous == "true" };
    let mut targets = Assignor::from_name(assignor).unwrap().assign(input);
    targets.sort();
    assert!(targets == expected, "{row}");
    targets.into_iter().map(|(id, target)| (id.clone(), target)).collect()
}

#[test]
fn assignments_and_hashes_are_those_of_kafka() {
    let rows = include_str!("../../../../testdata/golden/assignments.tsv").lines();
    assert!(!rows.fold(BTreeMap::new(), |previous, row| check(row, &previous)).is_empty());
}
