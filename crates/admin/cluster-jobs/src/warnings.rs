//! The warnings of a dry run that come from the state of the cluster: what delays a job, and what its plan leaves out.

use balancer::state::{Intent, Key};
use balancer::{Cluster, Mobility, Plan, Role};

use crate::Snapshot;
use crate::snapshot::{Broker, Partition, examples};

/// A smaller difference between two log directories is not worth a sentence.
const NOTABLE_GAP_BYTES: u64 = 1 << 20;

impl Snapshot {
    /// Why a broker that is to stay takes no replicas.
    pub(crate) fn unavailability(&self, id: i32) -> &'static str {
        if self.brokers.get(&id).is_none_or(|broker| !broker.is_online) {
            "down"
        } else if self.state().intent(id).is_some_and(Intent::is_maintenance) {
            "in maintenance"
        } else if self.state().has(Key::Unreachable(id)) {
            "unreachable for other brokers"
        } else {
            "cordoned"
        }
    }

    pub(crate) fn delays(&self, cluster: &Cluster) -> Vec<String> {
        let mut warnings = Vec::new();
        for id in cluster.brokers.iter().filter(|one| one.role == Role::Keeps).map(|one| one.id) {
            let effect = if self.brokers.get(&id).is_some_and(|one| one.is_online) {
                "This plan gives it no replicas."
            } else {
                "Nothing moves until it is back or removed."
            };
            warnings.push(format!("Broker {id} is {}. {effect}", self.unavailability(id)));
        }
        warnings.extend(self.brokers.iter().filter_map(|(id, broker)| failed_directories(*id, broker)));
        let offline = Vec::from_iter(self.partitions.iter().filter(|one| one.leader.is_none()));
        if !offline.is_empty() {
            let names = examples(offline.iter().map(|one| self.name_of(one)));
            warnings.push(format!(
                "These partitions have no leader, and cannot move until they have one: {names}. If their brokers are \
                 lost for good, give up their records with `barnabas broker replace --force`, or delete the topics."
            ));
        }
        let moving =
            cluster.partitions.iter().filter(|one| one.mobility == Mobility::Fixed).count() - offline.len();
        if moving > 0 {
            warnings
                .push(format!("Partitions that are moving already: {moving}. This plan leaves them out."));
        }
        if !self.hidden_topics.is_empty() {
            let names = examples(self.hidden_topics.iter());
            warnings.push(format!("This plan leaves out the topics that you may not describe: {names}."));
        }
        warnings
    }

    /// Sentences about the failed log directories whose brokers lack replicas. Balancing does not repair those.
    pub fn lost_replicas(&self) -> Vec<String> {
        let lacks_replicas = |id: i32| {
            self.partitions.iter().any(|one| one.origin().contains(&id) && one.bytes_on(id).is_none())
        };
        let failed = self.brokers.iter().filter(|(_, broker)| !broker.failed_directories.is_empty());
        let damaged = failed.filter(|(id, _)| lacks_replicas(**id));
        damaged.filter_map(|(id, broker)| failed_directories(*id, broker)).collect()
    }

    /// What an operator may expect of a plan to balance, and what it does not do.
    pub(crate) fn omissions(&self, cluster: &Cluster, plan: &Plan) -> Vec<String> {
        let mut warnings = Vec::new();
        if plan.directory_moves.is_empty() {
            warnings.extend(small_gaps(cluster));
        }
        let is_mixed = |partitions: &&[Partition]| {
            let id = self.topics[partitions[0].topic].id;
            partitions.iter().any(|one| one.target().len() != partitions[0].target().len())
                && !self.state().has(Key::ReplicationFactor(id))
        };
        let topics = self.partitions.chunk_by(|one, other| one.topic == other.topic);
        let mixed = Vec::from_iter(topics.filter(is_mixed).map(|one| &self.topics[one[0].topic].name));
        if !mixed.is_empty() {
            warnings.push(format!(
                "The partitions of these topics differ in their replication factors, which balancing does not change: {}.",
                examples(mixed.iter())
            ));
        }
        warnings
    }
}

fn failed_directories(id: i32, broker: &Broker) -> Option<String> {
    (!broker.failed_directories.is_empty()).then(|| {
        format!(
            "Broker {id} has a failed log directory: {}. Stop the node, replace the disk, and run `barnabas broker replace`.",
            broker.failed_directories.join(", ")
        )
    })
}

/// Names the brokers that have less than half as much in one log directory as in another, within the planner's tolerance.
fn small_gaps(cluster: &Cluster) -> Option<String> {
    let mut ids = Vec::new();
    let mut tolerance = 0;
    for broker in cluster.brokers.iter().filter(|broker| broker.role == Role::Balances) {
        let bytes = |directory: &balancer::Directory| {
            directory.partitions.iter().map(|at| cluster.partitions[*at].bytes).fold(0, u64::saturating_add)
        };
        let sizes = Vec::from_iter(broker.directories.iter().filter(|one| !one.is_cordoned).map(bytes));
        let smallest = sizes.iter().copied().min().unwrap_or(0);
        let gap = sizes.iter().copied().max().unwrap_or(0) - smallest;
        let allowed = balancer::tolerance(sizes.into_iter());
        if gap > smallest && (NOTABLE_GAP_BYTES..=allowed).contains(&gap) {
            ids.push(broker.id);
            tolerance = tolerance.max(allowed);
        }
    }
    (!ids.is_empty()).then(|| {
        format!(
            "The log directories of broker {} stay uneven, because they differ by no more than {} MiB.",
            examples(ids.iter()),
            tolerance >> 20
        )
    })
}

#[cfg(test)]
mod tests {
    use crate::fixture::cluster;
    use crate::{Job, Snapshot};

    fn check(snapshot: &Snapshot, expected: &str) {
        let found = snapshot.preview(&Job::Balance).unwrap().warnings.join(" ");
        assert!(found.contains(expected) && found.is_empty() == expected.is_empty(), "{found}");
    }

    #[test]
    fn a_plan_names_what_it_leaves_as_it_is() {
        check(&cluster(3, "a:12,23,31", ""), "");
        check(&cluster(3, "a:12,23,31", "broker.3=restart 5"), "Broker 3 is in maintenance.");
        check(&cluster(3, "a:12,23,312", ""), "balancing does not change: a.");
        check(&cluster(3, "a:12,23,312", "replicas.AQEBAQEBAQEBAQEBAQEBAQ=3"), "");
    }

    #[test]
    fn a_new_disk_that_stays_empty_is_named_unless_replicas_move_to_it() {
        for (bytes, expected) in [(1000, ""), (20 << 20, "no more than 256 MiB"), (200 << 20, "")] {
            let mut snapshot = cluster(1, "a:1,1", "");
            for partition in &mut snapshot.partitions {
                partition.sizes = vec![(1, bytes)];
            }
            let directories = &mut snapshot.brokers.get_mut(&1).unwrap().directories;
            directories.push(directories[0].clone());
            directories[0].disk.partitions = vec![0, 1];
            check(&snapshot, expected);
        }
    }

    #[test]
    fn a_failed_directory_is_named_and_counts_as_damage_while_replicas_are_missing() {
        let mut snapshot = cluster(3, "a:12,23,31", "");
        snapshot.brokers.get_mut(&3).unwrap().failed_directories = vec!["/disk2".to_owned()];
        check(&snapshot, "Broker 3 has a failed log directory: /disk2.");
        assert!(snapshot.lost_replicas().is_empty());
        snapshot.partitions[1].sizes.pop();
        assert_eq!(snapshot.lost_replicas().len(), 1);
    }
}
