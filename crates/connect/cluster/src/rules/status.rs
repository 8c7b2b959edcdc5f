//! The records of the status topic in Kafka's format, and the result of replaying them.

use std::collections::BTreeMap;

use connect_worker::{HealthReport, HiddenField, KnownTopic, Neighbours, State};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::config_record::{Unreadable, parse_value};
use super::job::Job;
use super::warnings::{Acknowledgement, OldGaps, StoredWarnings};

/// A state by its name, for serde.
pub mod state_name {
    use connect_worker::State;
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};

    pub fn serialize<S: Serializer>(state: &State, out: S) -> Result<S::Ok, S::Error> {
        out.serialize_str(state.name())
    }

    pub fn deserialize<'a, D: Deserializer<'a>>(input: D) -> Result<State, D::Error> {
        use State::{Failed, Paused, Restarting, Running, Stopped, Unassigned};
        let name = String::deserialize(input)?;
        let mut all = [Unassigned, Running, Paused, Stopped, Failed, Restarting].into_iter();
        all.find(|state| state.name() == name).ok_or_else(|| D::Error::custom("unknown state"))
    }
}

/// The value of a job's record. Kafka's fields come first, in its order. Its workers ignore the others.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    #[serde(with = "state_name")]
    pub state: State,
    pub trace: Option<String>,
    pub worker_id: String,
    pub generation: i32,
    pub version: Option<String>,
    /// The job has failed permanently with this version of its connector's config. `trace` has the cause.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub permanent_for_config: Option<String>,
    /// The job's warnings have a record of their own. Kafka's workers never set this.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_warnings_record: bool,
    #[serde(flatten)]
    pub old_gaps: OldGaps,
    #[serde(flatten)]
    pub health: HealthReport,
}

impl Status {
    pub fn is_permanent(&self) -> bool {
        self.permanent_for_config.is_some()
    }

    /// Whether the job's next run must know this status.
    pub fn is_lasting(&self) -> bool {
        self.is_permanent() || !self.old_gaps.is_empty()
    }
}

/// How a connector has used a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicUse {
    pub task: u32,
    pub time_ms: i64,
    /// Kafka's workers ignore this.
    pub known: Option<KnownTopic>,
    /// False after a deletion of the connector or a reset of its topics. The offsets stay then, and so must `known`.
    pub is_active: bool,
}

impl TopicUse {
    pub fn inactive(known: KnownTopic) -> TopicUse {
        TopicUse { task: 0, time_ms: 0, known: Some(known), is_active: false }
    }
}

/// One record. `None` is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StatusRecord {
    Job(Job, Option<Status>),
    /// A connector has used a topic (KIP-558).
    Topic {
        connector: String,
        topic: String,
        found: Option<TopicUse>,
    },
    /// Kafka's workers skip this record and the next, with a line in their log.
    Warnings(Job, Option<StoredWarnings>),
    Acknowledgement {
        connector: String,
        /// The id of the warning.
        id: String,
        value: Option<Acknowledgement>,
    },
    /// Kafka's workers and those of release 0.5 skip this record in the same way.
    HiddenField(HiddenField, Neighbours),
}

impl StatusRecord {
    pub fn encode(&self) -> (String, Option<Vec<u8>>) {
        let (key, value) = self.to_json();
        (key, value.map(|value| value.to_string().into_bytes()))
    }

    pub fn to_json(&self) -> (String, Option<Value>) {
        match self {
            StatusRecord::Job(job, status) => {
                (job_key("status", job), status.as_ref().map(|status| json!(status)))
            }
            StatusRecord::Warnings(job, stored) => {
                (job_key("warnings", job), stored.as_ref().map(|stored| json!(stored)))
            }
            StatusRecord::Acknowledgement { connector, id, value } => (
                format!("acknowledgement-{id}:connector-{connector}"),
                value.as_ref().map(|value| json!(value)),
            ),
            StatusRecord::HiddenField(field, neighbours) => {
                (format!("hidden-field-{}", json!(field)), Some(json!(neighbours)))
            }
            StatusRecord::Topic { connector, topic, found } => (
                format!("status-topic-{topic}:connector-{connector}"),
                found.as_ref().map(|TopicUse { task, time_ms, known, is_active }| {
                    if !is_active {
                        return json!({ "known": known });
                    }
                    let mut value = json!({ "topic": {
                        "name": topic, "connector": connector, "task": task, "discoverTimestamp": time_ms,
                    } });
                    if let Some(known) = known {
                        value["known"] = json!(known);
                    }
                    value
                }),
            ),
        }
    }

    pub fn decode(key: &[u8], value: Option<&[u8]>) -> Result<StatusRecord, Unreadable> {
        let (key, value) = (String::from_utf8_lossy(key), parse_value(value)?);
        let read = || {
            if let Some(rest) = key.strip_prefix("status-topic-") {
                let (topic, connector) = rest.split_once(":connector-")?;
                let (task, time) = (&value["topic"]["task"], &value["topic"]["discoverTimestamp"]);
                let found = match value.is_null() {
                    true => None,
                    false if value["topic"].is_null() => {
                        Some(TopicUse::inactive(KnownTopic::deserialize(&value["known"]).ok()?))
                    }
                    false => Some(TopicUse {
                        is_active: true,
                        task: u32::try_from(task.as_u64()?).ok()?,
                        time_ms: time.as_i64()?,
                        known: KnownTopic::deserialize(&value["known"]).ok(),
                    }),
                };
                return Some(StatusRecord::Topic { connector: connector.into(), topic: topic.into(), found });
            }
            if let Some(rest) = key.strip_prefix("acknowledgement-") {
                let (id, connector) = rest.split_once(":connector-")?;
                let value = Option::deserialize(&value).ok()?;
                return Some(StatusRecord::Acknowledgement {
                    connector: connector.into(),
                    id: id.into(),
                    value,
                });
            }
            if let Some(rest) = key.strip_prefix("hidden-field-") {
                let neighbours = Neighbours::deserialize(&value).ok()?;
                return Some(StatusRecord::HiddenField(serde_json::from_str(rest).ok()?, neighbours));
            }
            if let Some(rest) = key.strip_prefix("warnings-") {
                return Some(StatusRecord::Warnings(parse_job(rest)?, Option::deserialize(&value).ok()?));
            }
            let job = parse_job(key.strip_prefix("status-")?)?;
            Some(StatusRecord::Job(job, Option::deserialize(&value).ok()?))
        };
        read().ok_or(Unreadable::Format)
    }
}

fn job_key(prefix: &str, job: &Job) -> String {
    let kind = if job.task.is_some() { "task" } else { "connector" };
    format!("{prefix}-{kind}-{job}")
}

/// Reads what follows the prefix of a `job_key`.
fn parse_job(text: &str) -> Option<Job> {
    match text.strip_prefix("task-") {
        Some(task) => Job::parse_task(task),
        None => text.strip_prefix("connector-").map(Job::instance),
    }
}

#[derive(Default)]
pub struct StatusState {
    pub warnings: BTreeMap<Job, StoredWarnings>,
    /// By the connector and the id of the warning.
    pub acknowledgements: BTreeMap<String, BTreeMap<String, Acknowledgement>>,
    pub jobs: BTreeMap<Job, Status>,
    /// The topics that each connector has used.
    pub topics: BTreeMap<String, BTreeMap<String, TopicUse>>,
}

impl StatusState {
    /// The records of a connector and of its tasks are in different partitions and arrive in any order. So a tombstone
    /// removes only its own key.
    pub fn replay(&mut self, record: StatusRecord) {
        match record {
            StatusRecord::Job(job, Some(status)) if self.is_late(&job, &status) => {}
            StatusRecord::Job(job, Some(status)) => _ = self.jobs.insert(job, status),
            StatusRecord::Job(job, None) => _ = self.jobs.remove(&job),
            StatusRecord::Warnings(job, Some(stored)) => _ = self.warnings.insert(job, stored),
            StatusRecord::Warnings(job, None) => _ = self.warnings.remove(&job),
            StatusRecord::Acknowledgement { connector, id, value: Some(value) } => {
                self.acknowledgements.entry(connector).or_default().insert(id, value);
            }
            StatusRecord::Acknowledgement { connector, id, value: None } => {
                if let Some(all) = self.acknowledgements.get_mut(&connector) {
                    all.remove(&id);
                }
                self.acknowledgements.retain(|_, all| !all.is_empty());
            }
            // The worker holds these, because all of its tasks need the latest.
            StatusRecord::HiddenField(..) => {}
            StatusRecord::Topic { connector, topic, found: Some(found) } => {
                self.topics.entry(connector).or_default().insert(topic, found);
            }
            StatusRecord::Topic { connector, topic, found: None } => {
                if self
                    .topics
                    .get_mut(&connector)
                    .is_some_and(|topics| topics.remove(&topic).is_some() && topics.is_empty())
                {
                    self.topics.remove(&connector);
                }
            }
        }
    }

    /// The topics that a connector has used since its creation or the last reset.
    pub fn active_topics(&self, connector: &str) -> impl Iterator<Item = (&String, &TopicUse)> {
        self.topics.get(connector).into_iter().flatten().filter(|(_, found)| found.is_active)
    }

    /// Whether a former owner reports the end of a job that its next owner has already started.
    pub fn is_late(&self, job: &Job, status: &Status) -> bool {
        let is_newer = |known: &Status| match known.worker_id == status.worker_id {
            true => known.generation > status.generation,
            false => known.generation >= status.generation,
        };
        status.state == State::Unassigned && self.jobs.get(job).is_some_and(is_newer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_late_report_of_a_former_owner_is_ignored() {
        let record = |state, worker: &str, generation| {
            let status = Status {
                state,
                trace: None,
                worker_id: worker.into(),
                generation,
                version: None,
                permanent_for_config: None,
                has_warnings_record: false,
                old_gaps: OldGaps::default(),
                health: HealthReport::default(),
            };
            StatusRecord::Job(Job::task("a", 0), Some(status))
        };
        for (state, worker, generation, expected) in [
            (State::Unassigned, "old", 4, State::Running),
            (State::Unassigned, "old", 5, State::Running),
            (State::Unassigned, "new", 4, State::Running),
            (State::Unassigned, "new", 5, State::Unassigned),
            // The generations start again at 1 after the coordinator has deleted an empty group.
            (State::Failed, "other", 1, State::Failed),
        ] {
            let mut statuses = StatusState::default();
            statuses.replay(record(State::Running, "new", 5));
            statuses.replay(record(state, worker, generation));
            assert_eq!(statuses.jobs[&Job::task("a", 0)].state, expected, "{worker} {generation}");
        }
    }
}
