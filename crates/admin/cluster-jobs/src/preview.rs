//! The dry run of a job: its moves, their effect on each broker, and the reasons to refuse it.

use std::collections::BTreeMap;

use balancer::state::{Intent, join_ids};
use balancer::{Cluster, Goals, Plan, Reason, Role};
use serde::Serialize;
use utoipa::ToSchema;

use crate::{Error, Job, Load, Snapshot};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = ClusterJobPreview)]
pub struct Preview {
    /// The most urgent come first.
    pub moves: Vec<PlannedMove>,
    /// The bytes to copy.
    pub bytes: u64,
    /// The partitions that are being reassigned already, which `moves` leaves out.
    pub running_moves: usize,
    /// The leaders are the preferred ones.
    pub brokers: Vec<BrokerChange>,
    /// Why the job cannot start, as sentences. It can if there are none.
    pub refusals: Vec<String>,
    /// What delays the job, or what else it changes, as sentences.
    pub warnings: Vec<String>,
    /// The topics that the job leaves alone because they were placed by hand.
    pub pinned_topics: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct PlannedMove {
    pub topic: String,
    pub partition: i32,
    pub from: Vec<i32>,
    pub to: Vec<i32>,
    /// The new log directory of a replica that stays on its broker. `from` and `to` then hold only that broker.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub directory: Option<String>,
    pub bytes: u64,
    /// `replication_factor`, `drain`, `racks`, `disk_capacity`, `even_replicas`, `even_bytes` or `even_leaders`.
    pub reason: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct BrokerChange {
    pub id: i32,
    pub rack: Option<String>,
    pub before: Load,
    pub after: Load,
}

impl Snapshot {
    /// Fails only if the job names a topic that does not exist. It may take a second of CPU time in a large cluster.
    pub fn preview(&self, job: &Job) -> Result<Preview, Error> {
        let (cluster, goals) = self.planner_input(job)?;
        let is_maintenance = matches!(job, Job::Maintenance { .. });
        let plan = if is_maintenance { Plan::default() } else { balancer::plan(&cluster, goals) };
        let mut preview = Preview {
            moves: self.planned_moves(&cluster, &plan),
            bytes: plan.bytes(),
            running_moves: self.partitions.iter().filter(|one| one.is_reassigning()).count(),
            brokers: broker_changes(&cluster, &plan),
            ..Preview::default()
        };
        if !self.has_controller() {
            preview.refusals.push("No controller is active. Start a majority of the controllers.".to_owned());
        }
        match job {
            Job::Balance | Job::Add { .. } => preview.pinned_topics = self.pinned_topics(),
            Job::Remove { brokers } => self.check_removal(brokers, &cluster, &mut preview),
            Job::Maintenance { broker, .. } => self.check_registered(*broker, &mut preview),
            Job::ReplicationFactor { topic, factor } => {
                self.check_factor(topic, *factor, &cluster, &mut preview)?
            }
        }
        if !is_maintenance {
            preview.warnings.extend(self.delays(&cluster));
            preview.warnings.extend(self.uneven_sentence(&plan));
            if *job == Job::Balance {
                preview.warnings.extend(self.omissions(&cluster, &plan));
            }
            self.add_obstacles(job, cluster, goals, &plan, &mut preview);
        }
        Ok(preview)
    }

    fn planned_moves(&self, cluster: &Cluster, plan: &Plan) -> Vec<PlannedMove> {
        let planned = |at: usize, to: Vec<i32>, bytes, reason: Reason| PlannedMove {
            topic: self.topics[self.partitions[at].topic].name.to_string(),
            partition: self.partitions[at].index,
            from: cluster.partitions[at].replicas.clone(),
            to,
            directory: None,
            bytes,
            reason: reason.name(),
        };
        let mut moves = Vec::new();
        for one in &plan.moves {
            moves.push(planned(one.partition, one.to.clone(), one.bytes, one.reason));
        }
        for one in &plan.directory_moves {
            let directory = Some(self.brokers[&one.broker].directories[one.directory].path.clone());
            let within = planned(one.partition, vec![one.broker], one.bytes, one.reason);
            moves.push(PlannedMove { from: vec![one.broker], directory, ..within });
        }
        moves
    }

    fn check_registered(&self, id: i32, preview: &mut Preview) {
        if self.brokers.contains_key(&id) {
            return;
        }
        preview.refusals.push(match self.state().intent(id) {
            Some(Intent::Joining) => format!(
                "Broker {id} has not joined yet. To cancel its addition: barnabas broker add --cancel --id {id}"
            ),
            _ => self.no_such_broker(&[id]),
        });
    }

    fn check_removal(&self, ids: &[i32], cluster: &Cluster, preview: &mut Preview) {
        if ids.is_empty() {
            preview.refusals.push("Name the brokers to remove.".to_owned());
        }
        for id in ids.iter().filter(|id| !matches!(self.state().intent(**id), Some(Intent::Removed(_)))) {
            self.check_registered(*id, preview);
        }
        if cluster.brokers.iter().all(|broker| broker.role == Role::Drains) {
            preview.refusals.push("No broker would be left. Add a broker first.".to_owned());
        }
        let leaving_voters = Vec::from_iter(ids.iter().filter(|id| self.is_voter(**id)));
        if leaving_voters.is_empty() {
            return;
        }
        let names = join_ids(leaving_voters.iter().copied());
        let left = self.quorum.voters().iter().filter(|voter| !ids.contains(&voter.id)).count();
        let warning = if !self.has_dynamic_quorum || left == 0 {
            format!(
                "The quorum still needs node {names} as a controller. Keep it running, with process.roles=controller \
                 and only the controller's listener."
            )
        } else if left < 3 {
            format!("Node {names} also leaves the quorum. With fewer than three controllers, none may fail.")
        } else {
            format!("Node {names} also leaves the quorum.")
        };
        preview.warnings.push(warning);
    }

    fn check_factor(
        &self,
        name: &str,
        factor: usize,
        cluster: &Cluster,
        preview: &mut Preview,
    ) -> Result<(), Error> {
        let (at, topic) = self.topic(name)?;
        let brokers = cluster.brokers.iter().filter(|broker| broker.role != Role::Drains).count();
        if !(1..=brokers).contains(&factor) {
            preview
                .refusals
                .push(format!("The replication factor must be from 1 to {brokers}, the number of brokers."));
            return Ok(());
        }
        let shrinks = self.partitions_of(at).iter().any(|one| one.target().len() > factor);
        match self.in_sync_min.get(&topic.name).copied() {
            Some(min) if factor < min && shrinks => preview.refusals.push(format!(
                "Topic '{name}' has min.insync.replicas={min}, which needs at least {min} replicas. Lower that first."
            )),
            Some(min) if factor == min && factor > 1 => preview.warnings.push(format!(
                "With min.insync.replicas={min}, producers with acks=all fail while any replica of '{name}' is down."
            )),
            _ => {}
        }
        Ok(())
    }

    /// An obstacle of another job, which is running already, is no reason to refuse this one.
    fn add_obstacles(&self, job: &Job, cluster: Cluster, goals: Goals, plan: &Plan, preview: &mut Preview) {
        if !preview.refusals.is_empty() || plan.obstacles.is_empty() {
            return;
        }
        let awaited = self.awaited_brokers(cluster, goals);
        for obstacle in &plan.obstacles {
            let example = &self.partitions[obstacle.example];
            let is_own = match job {
                Job::Remove { .. } => true,
                Job::ReplicationFactor { .. } => obstacle.reason == Reason::ReplicationFactor,
                _ => false,
            };
            let name = self.name_of(example);
            let mut sentence = match &awaited {
                Some(cause) => format!("no broker can take a replica of {name} while {cause}."),
                None => format!("{}.", obstacle.describe(&name)),
            };
            sentence[..1].make_ascii_uppercase();
            if is_own { &mut preview.refusals } else { &mut preview.warnings }.push(sentence);
        }
    }

    /// The brokers that take no replicas at present, as a clause, if the plan would have no obstacle with them.
    fn awaited_brokers(&self, mut cluster: Cluster, goals: Goals) -> Option<String> {
        let mut causes = Vec::new();
        for broker in cluster.brokers.iter_mut().filter(|broker| broker.role == Role::Keeps) {
            broker.role = Role::Balances;
            causes.push(format!("broker {} is {}", broker.id, self.unavailability(broker.id)));
        }
        let would_help = !causes.is_empty() && balancer::plan(&cluster, goals).obstacles.is_empty();
        would_help.then(|| causes.join(" and "))
    }

    /// Why a plan to balance leaves the cluster uneven, as a sentence.
    fn uneven_sentence(&self, plan: &Plan) -> Option<String> {
        let obstacle = plan.left_uneven.as_ref()?;
        let reason = obstacle.describe(&self.name_of(&self.partitions[obstacle.example]));
        Some(format!("The cluster stays uneven, because {reason}."))
    }

    /// Why balancing cannot make the cluster even, as a sentence.
    pub fn left_uneven(&self) -> Result<Option<String>, Error> {
        let (cluster, goals) = self.planner_input(&Job::Balance)?;
        Ok(self.uneven_sentence(&balancer::plan(&cluster, goals)))
    }
}

fn broker_changes(cluster: &Cluster, plan: &Plan) -> Vec<BrokerChange> {
    let mut placement = Vec::from_iter(cluster.partitions.iter().map(|one| &one.replicas));
    let before = loads(cluster, &placement);
    for one in &plan.moves {
        placement[one.partition] = &one.to;
    }
    let after = loads(cluster, &placement);
    let change = |broker: &balancer::Broker| BrokerChange {
        id: broker.id,
        rack: broker.rack.clone(),
        before: before.get(&broker.id).copied().unwrap_or_default(),
        after: after.get(&broker.id).copied().unwrap_or_default(),
    };
    cluster.brokers.iter().map(change).collect()
}

fn loads(cluster: &Cluster, placement: &[&Vec<i32>]) -> BTreeMap<i32, Load> {
    let mut loads: BTreeMap<i32, Load> = BTreeMap::new();
    for (partition, replicas) in cluster.partitions.iter().zip(placement) {
        for (position, id) in replicas.iter().enumerate() {
            let load = loads.entry(*id).or_default();
            load.replicas += 1;
            load.leaders += usize::from(position == 0);
            load.bytes = load.bytes.saturating_add(partition.bytes);
        }
    }
    loads
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{PARTITION_BYTES, cluster};

    fn check(snapshot: &Snapshot, job: Job, refusal: &str) {
        let refusals = snapshot.preview(&job).unwrap().refusals.join(" ");
        assert!(
            refusals.contains(refusal) && refusals.is_empty() == refusal.is_empty(),
            "{job:?}: {refusals}"
        );
    }

    #[test]
    fn impossible_and_unsafe_jobs_are_refused() {
        let remove = |brokers: &[i32]| Job::Remove { brokers: brokers.to_vec() };
        let factor = |factor| Job::ReplicationFactor { topic: "a".into(), factor };
        let mut snapshot = cluster(4, "a:123,234", "");
        snapshot.in_sync_min.insert("a".into(), 2);
        check(&snapshot, remove(&[4]), "");
        check(&snapshot, remove(&[3, 4]), "too few brokers");
        check(&snapshot, remove(&[1, 2, 3, 4]), "No broker would be left");
        check(&snapshot, remove(&[9]), "There is no broker 9. The brokers are 1,2,3,4.");
        check(&snapshot, factor(4), "");
        check(&snapshot, factor(5), "from 1 to 4");
        check(&snapshot, factor(usize::MAX), "from 1 to 4");
        check(&snapshot, factor(1), "min.insync.replicas=2");

        let mut down = snapshot.clone();
        down.brokers.get_mut(&1).unwrap().is_online = false;
        check(&down, remove(&[4]), "of a-1 while broker 1 is down.");
        check(&down, factor(4), "while broker 1 is down.");
        check(&down, remove(&[3, 4]), "too few brokers");
        check(&cluster(4, "a:234", "broker.1=maintenance"), remove(&[4]), "broker 1 is in maintenance");
        check(&cluster(4, "a:234", "broker.8=joining"), remove(&[8]), "add --cancel --id 8");

        let mut full = snapshot.clone();
        full.brokers.get_mut(&1).unwrap().directories[0].disk.free_bytes = 0;
        check(&full, remove(&[4]), "disks are too full");

        for (broker, rack) in snapshot.brokers.values_mut().zip(["x", "x", "y", "z"]) {
            broker.rack = Some(rack.to_owned());
        }
        check(&snapshot, remove(&[4]), "fewer racks");
    }

    #[test]
    fn a_full_disk_that_prevents_balancing_is_named() {
        let mut snapshot = cluster(3, "a:12,21,12", "");
        assert_eq!(snapshot.left_uneven().unwrap(), None);
        snapshot.brokers.get_mut(&3).unwrap().directories[0].disk.free_bytes = 0;
        let sentence = snapshot.left_uneven().unwrap().unwrap();
        assert!(sentence.contains("2 replicas") && sentence.contains("disks are too full"), "{sentence}");
        assert_eq!(snapshot.preview(&Job::Balance).unwrap().warnings, [sentence]);
    }

    #[test]
    fn a_cluster_without_a_balancer_takes_its_disk_limit_from_the_caller() {
        let mut snapshot = cluster(3, "a:12,21,12", "");
        snapshot.forget_balancer();
        snapshot.brokers.get_mut(&3).unwrap().directories[0].disk.free_bytes = (1 << 30) / 10;
        assert!(snapshot.left_uneven().unwrap().is_some());
        snapshot.set_disk_percent_max(95);
        assert_eq!((snapshot.left_uneven().unwrap(), snapshot.has_balancer()), (None, false));
    }

    #[test]
    fn a_new_broker_gets_its_share_except_of_pinned_topics() {
        let snapshot = cluster(2, "a:12,21,12 b:12,12,12", "pinned.AgICAgICAgICAgICAgICAg=true");
        let preview = snapshot.preview(&Job::Add { broker: 3, rack: None }).unwrap();
        assert_eq!(preview.pinned_topics, ["b"]);
        assert!(preview.moves.iter().all(|one| one.topic == "a"));
        assert_eq!(preview.brokers[2].before, Load::default());
        assert_eq!(preview.brokers[2].after.replicas, 2);
        assert_eq!(preview.bytes, 2 * PARTITION_BYTES);
    }
}
