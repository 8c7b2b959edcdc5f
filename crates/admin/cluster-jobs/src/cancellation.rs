//! What cancelling a job ends, and what it leaves behind.

use std::collections::BTreeMap;

use balancer::state::{Key, join_ids};

use crate::snapshot::Partition;
use crate::{Error, Job, Snapshot};

impl Snapshot {
    /// The running jobs that `cancel` ends, as `jobs` names them. A removal that has finished counts too.
    pub fn ended_by_cancelling(&self, job: &Job) -> Result<Vec<Job>, Error> {
        let of_key = |key| match (key, job) {
            (Key::Balance, _) => Job::Balance,
            (Key::Broker(id), Job::Remove { .. }) => Job::Remove { brokers: vec![id] },
            _ => job.clone(),
        };
        Ok(self.present_keys(job)?.into_iter().map(of_key).collect())
    }

    /// A sentence about the ids of the job that neither the cluster nor the balancer knows.
    pub fn unknown_brokers(&self, job: &Job) -> Option<String> {
        let mut ids = match job {
            Job::Add { broker, .. } | Job::Maintenance { broker, .. } => vec![*broker],
            Job::Remove { brokers } => brokers.clone(),
            Job::Balance | Job::ReplicationFactor { .. } => Vec::new(),
        };
        ids.retain(|id| {
            !self.brokers.contains_key(id) && !self.is_voter(*id) && self.state().intent(*id).is_none()
        });
        (!ids.is_empty()).then(|| self.no_such_broker(&ids))
    }

    pub(crate) fn no_such_broker(&self, ids: &[i32]) -> String {
        format!("There is no broker {}. The brokers are {}.", join_ids(ids), join_ids(self.brokers.keys()))
    }

    /// Whether a partition of the topic is being reassigned.
    pub fn is_moving(&self, topic: &str) -> bool {
        self.topic(topic).is_ok_and(|(at, _)| self.partitions_of(at).iter().any(Partition::is_reassigning))
    }

    /// A sentence, if the partitions of the topic differ in their numbers of replicas. Running moves count as undone.
    pub fn mixed_factors(&self, topic: &str) -> Option<String> {
        let partitions = self.partitions_of(self.topic(topic).ok()?.0);
        let mut counts: BTreeMap<usize, usize> = BTreeMap::new();
        for one in partitions {
            *counts.entry(one.origin().len()).or_default() += 1;
        }
        if counts.len() < 2 {
            return None;
        }
        let total = partitions.len();
        let parts = counts.iter().map(|(factor, count)| format!("{factor} in {count} of {total} partitions"));
        Some(format!(
            "The replication factor of {topic} is {}. To make it uniform: barnabas topics alter {topic} \
             --replication-factor COUNT",
            Vec::from_iter(parts).join(", and ")
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::cluster;

    #[test]
    fn a_cancellation_names_only_what_it_ends() {
        let remove = |brokers: &[i32]| Job::Remove { brokers: brokers.to_vec() };
        let add = |broker| Job::Add { broker, rack: None };
        for (state, job, ended, is_unknown) in [
            ("broker.3=draining", remove(&[2, 3]), vec![remove(&[3])], false),
            ("broker.3=draining", remove(&[3, 9]), vec![remove(&[3])], true),
            ("broker.9=removed AQEBAQEBAQEBAQEBAQEBAQ", remove(&[9]), vec![remove(&[9])], false),
            ("broker.9=joining", add(9), vec![add(9)], false),
            ("balance=requested", add(3), vec![Job::Balance], false),
            ("balance=requested", add(9), vec![], true),
            ("", Job::Maintenance { broker: 9, until_restart: false }, vec![], true),
        ] {
            let snapshot = cluster(3, "a:12", state);
            assert_eq!(snapshot.ended_by_cancelling(&job).unwrap(), ended, "{state} {job:?}");
            assert_eq!(snapshot.unknown_brokers(&job).is_some(), is_unknown, "{state} {job:?}");
        }
    }

    #[test]
    fn mixed_replication_factors_are_counted() {
        let mut snapshot = cluster(3, "a:123,12,23 b:12,23", "");
        let sentence = snapshot.mixed_factors("a").unwrap();
        assert!(sentence.contains("is 2 in 2 of 3 partitions, and 3 in 1 of 3 partitions."), "{sentence}");
        snapshot.partitions[0].adding = vec![3];
        assert_eq!((snapshot.mixed_factors("a"), snapshot.mixed_factors("b")), (None, None));
    }
}
