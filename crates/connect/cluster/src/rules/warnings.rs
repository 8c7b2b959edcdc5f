//! The stored warnings of a job, their acknowledgements, and the rule by which an acknowledged warning returns.

use std::collections::BTreeMap;

use aws_lc_rs::digest::{SHA256, digest};
use connect_worker::{Warning, WarningKind, WarningOrigin};
use serde::{Deserialize, Serialize};

use super::job::Job;

/// The name by which an operator acknowledges a warning. It changes with the text, but not with the count. Tasks that
/// have the same warning share it.
pub fn id_of(warning: &Warning) -> String {
    let hash = digest(&SHA256, format!("{}\n{}", warning.key, warning.text).as_bytes());
    hash.as_ref().iter().take(4).map(|byte| format!("{byte:02x}")).collect()
}

/// An operator knows of a warning.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Acknowledgement {
    /// The warning's count in each job at that time, by the job's name.
    pub counts: BTreeMap<String, u64>,
    /// Any higher count is acknowledged too.
    pub is_ongoing: bool,
}

impl Acknowledgement {
    pub fn covers(&self, job: &Job, warning: &Warning) -> bool {
        self.is_ongoing || warning.count <= self.counts.get(&job.to_string()).copied().unwrap_or(0)
    }
}

/// The warnings of a job. They have a record of their own, because a stop removes the status of a task, and Kafka's
/// workers overwrite it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredWarnings {
    /// The version of the connector's config with which the job has run.
    config_version: Option<String>,
    warnings: Vec<StoredWarning>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct StoredWarning {
    key: String,
    text: String,
    #[serde(with = "Kind")]
    kind: WarningKind,
    count: u64,
    #[serde(with = "Origin")]
    origin: WarningOrigin,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "WarningKind", rename_all = "snake_case")]
enum Kind {
    Condition,
    Incident,
    Loss,
    Gap,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "WarningOrigin", rename_all = "snake_case")]
enum Origin {
    ThisRun,
    FailedRun,
    EarlierRun,
    Unconfirmed,
}

impl StoredWarnings {
    pub fn new(config_version: Option<String>, warnings: &[Warning]) -> StoredWarnings {
        let stored =
            |Warning { key, text, kind, count, origin }| StoredWarning { key, text, kind, count, origin };
        StoredWarnings { config_version, warnings: warnings.iter().cloned().map(stored).collect() }
    }

    pub fn all(&self) -> Vec<Warning> {
        let read =
            |StoredWarning { key, text, kind, count, origin }| Warning { key, text, kind, count, origin };
        self.warnings.iter().cloned().map(read).collect()
    }

    /// A new config may have removed the cause of a condition, so only a run with that config shows it again.
    pub fn for_config(&self, version: Option<&String>) -> Vec<Warning> {
        let mut warnings = self.all();
        if self.config_version.as_ref() != version {
            // The old config did not have these conditions. If the new one brings them back, that is news.
            warnings.retain(Warning::is_shown);
            warnings.iter_mut().for_each(Warning::hide_if_condition);
        }
        warnings
    }
}

/// The gaps that release 0.4 has stored in a job's status. They stay there until the job runs again.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OldGaps {
    /// The gaps come first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    gap_keys: Vec<String>,
}

impl OldGaps {
    pub fn is_empty(&self) -> bool {
        self.gap_keys.is_empty()
    }

    pub fn add_to(&self, warnings: &mut Vec<Warning>) {
        let texts = self.warnings.iter().map_while(|warning| warning.strip_prefix("Gap in the input: "));
        for (key, text) in self.gap_keys.iter().cloned().zip(texts.map(str::to_owned)) {
            if !warnings.iter().any(|known| known.key == key && known.text == text) {
                warnings.retain(|known| known.key != key);
                warnings.push(Warning {
                    key,
                    text,
                    kind: WarningKind::Gap,
                    count: 1,
                    origin: WarningOrigin::ThisRun,
                });
            }
        }
    }
}
