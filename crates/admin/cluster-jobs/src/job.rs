//! The jobs, the keys of the state that stand for them, and how far each has come.

use balancer::state::{Change, Intent, Key, Trigger};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Error, Snapshot};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "kind", rename_all = "snake_case", deny_unknown_fields)]
#[schema(as = ClusterJob)]
pub enum Job {
    /// Even out replicas, bytes and leaders.
    Balance,
    /// Balance the cluster once this broker runs. It also takes back a broker that was removed.
    Add {
        broker: i32,
        /// For the dry run of a broker that is not registered yet.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        rack: Option<String>,
    },
    /// Drain these brokers, take them out of a dynamic quorum, and unregister them when they stop.
    Remove {
        brokers: Vec<i32>,
    },
    /// Take the leaderships from this broker. Cancelling the job ends the maintenance.
    Maintenance {
        broker: i32,
        /// The maintenance ends by itself when the broker has restarted.
        #[serde(default)]
        until_restart: bool,
    },
    ReplicationFactor {
        topic: String,
        factor: usize,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = ClusterJobStage)]
pub enum Stage {
    Running,
    Done,
    /// The job is not in the state, and its goal is not reached.
    Cancelled,
}

impl Snapshot {
    /// The changes that start the job.
    pub(crate) fn changes(&self, job: &Job) -> Result<Vec<Change>, Error> {
        let intent = |broker: &i32, intent: Intent| Change::intent(*broker, intent);
        Ok(match job {
            Job::Balance => vec![Change::balance(Trigger::Requested)],
            Job::Add { broker, .. } => vec![intent(broker, Intent::Joining)],
            Job::Remove { brokers } => {
                let mut brokers = brokers.clone();
                brokers.sort_unstable();
                brokers.dedup();
                brokers.iter().map(|broker| intent(broker, Intent::Draining)).collect()
            }
            Job::Maintenance { broker, until_restart: false } => vec![intent(broker, Intent::Maintenance)],
            Job::Maintenance { broker, until_restart: true } => vec![intent(broker, Intent::Restart(None))],
            Job::ReplicationFactor { topic, factor } => {
                vec![Change::replication_factor(self.topic(topic)?.1.id, *factor)]
            }
        })
    }

    /// The keys of the job that are in the state. A broker's key counts only while it holds this kind of job.
    pub(crate) fn present_keys(&self, job: &Job) -> Result<Vec<Key>, Error> {
        let state = self.state();
        let is_of_job = |intent: Intent| match job {
            Job::Remove { .. } => intent.is_leaving(),
            Job::Maintenance { .. } => intent.is_maintenance(),
            _ => intent == Intent::Joining,
        };
        let mut keys = Vec::from_iter(self.changes(job)?.iter().map(Change::key));
        // The controller turns a broker that has joined into a job to balance.
        if matches!(job, Job::Add { broker, .. } if self.brokers.contains_key(broker)) {
            keys.push(Key::Balance);
        }
        keys.retain(|key| match key {
            Key::Broker(id) => state.intent(*id).is_some_and(is_of_job),
            other => state.has(*other),
        });
        Ok(keys)
    }

    /// The jobs that have not ended.
    pub fn jobs(&self) -> Vec<Job> {
        let state = self.state();
        let mut jobs = Vec::from_iter(state.has(Key::Balance).then_some(Job::Balance));
        for (broker, intent) in state.intents() {
            jobs.push(match intent {
                Intent::Joining => Job::Add { broker, rack: None },
                Intent::Draining => Job::Remove { brokers: vec![broker] },
                Intent::Maintenance => Job::Maintenance { broker, until_restart: false },
                Intent::Restart(_) => Job::Maintenance { broker, until_restart: true },
                Intent::Removed(_) => continue,
            });
        }
        for (id, factor) in state.replication_factors() {
            if let Some(topic) = self.topics.iter().find(|topic| topic.id == id) {
                jobs.push(Job::ReplicationFactor { topic: topic.name.to_string(), factor });
            }
        }
        jobs
    }

    /// How far a job is that was started. Maintenance is done once it has begun: `stop_safety` tells the rest.
    pub fn stage(&self, job: &Job) -> Stage {
        let state = self.state();
        let is_present = self.present_keys(job).is_ok_and(|keys| !keys.is_empty());
        let is_reached = match job {
            Job::Maintenance { .. } => is_present,
            Job::Remove { brokers } => {
                if brokers.iter().any(|id| state.intent(*id) == Some(Intent::Draining)) {
                    return Stage::Running;
                }
                brokers.iter().all(|id| {
                    state.intent(*id).is_some_and(Intent::is_leaving) || !self.brokers.contains_key(id)
                })
            }
            _ if is_present => return Stage::Running,
            // The last moves of a plan change only leaders, and may outlast the job.
            Job::Balance | Job::Add { .. } if state.moves().next().is_some() => return Stage::Running,
            Job::Balance | Job::Add { .. } => self.has_even_replicas(),
            Job::ReplicationFactor { topic, factor } => self.topic(topic).is_ok_and(|(at, _)| {
                self.partitions_of(at)
                    .iter()
                    .all(|one| !one.is_reassigning() && one.replicas.len() == *factor)
            }),
        };
        if is_reached { Stage::Done } else { Stage::Cancelled }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::cluster;

    #[test]
    fn a_job_that_has_left_the_state_is_done_only_if_its_goal_is_reached() {
        let remove = Job::Remove { brokers: vec![3] };
        let factor = |factor| Job::ReplicationFactor { topic: "a".into(), factor };
        let add = Job::Add { broker: 3, rack: None };
        for (state, job, expected) in [
            ("broker.3=draining", &remove, Stage::Running),
            ("broker.3=removed AQEBAQEBAQEBAQEBAQEBAQ", &remove, Stage::Done),
            ("broker.3=maintenance", &remove, Stage::Cancelled),
            ("", &factor(2), Stage::Done),
            ("", &factor(3), Stage::Cancelled),
            ("broker.3=joining", &add, Stage::Running),
            ("balance=requested", &add, Stage::Running),
            ("", &add, Stage::Cancelled),
        ] {
            assert_eq!(cluster(3, "a:12,21,12", state).stage(job), expected, "{state} {job:?}");
        }
        assert_eq!(cluster(3, "a:12,23,31", "").stage(&add), Stage::Done);
    }

    #[test]
    fn cancelling_one_kind_of_job_leaves_another_alone() {
        let snapshot = cluster(3, "a:12", "broker.3=draining");
        assert_eq!(snapshot.present_keys(&Job::Maintenance { broker: 3, until_restart: false }).unwrap(), []);
        assert_eq!(snapshot.present_keys(&Job::Remove { brokers: vec![2, 3] }).unwrap(), [Key::Broker(3)]);
    }
}
