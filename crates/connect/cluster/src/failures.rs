//! Permanent failures, which only the operator ends. The mark is a part of the job's status, and names the version of the
//! connector's config to which it applies. A standalone worker has no status topic, and keeps marked statuses in a file.
//! It keeps warnings in a second file. A third has the ids of the connectors' topics, and their hidden fields. These reveal
//! a topic that was recreated, or a field that was renamed, while the worker was down.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::PathBuf;

use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use connect_worker::{State, TargetState};
use serde_json::Value;

use crate::Error;
use crate::local::Local;
use crate::rules::job::Job;
use crate::rules::status::{Status, StatusRecord};

const FAILURES: &str = ".failures";
const WARNINGS: &str = ".warnings";
const TOPICS: &str = ".topics";

impl Local {
    /// Changes with the connector's config, and stays if the connector only makes new tasks. Readers of the status topic
    /// could guess passwords from a digest, so it serves only in standalone mode, where offsets do not last.
    pub fn config_version(&self, job: &Job) -> Option<String> {
        let connector = self.configs.connector_of(job)?;
        if self.member.is_some() {
            return Some(connector.offset.to_string());
        }
        let bytes = serde_json::to_vec(&*connector.config).ok()?;
        Some(STANDARD.encode(digest(&SHA256, &bytes)))
    }

    /// The trace of the permanent failure that keeps the job from starting.
    pub fn permanent_failure(&self, job: &Job) -> Option<String> {
        let (version, trace) = match self.runs.get(job) {
            // The status topic may lag behind.
            Some(run) => (run.config_version.as_ref(), run.permanent_failure.as_ref()),
            None => {
                let status = self.statuses.jobs.get(job)?;
                (status.permanent_for_config.as_ref(), status.trace.as_ref())
            }
        };
        let (version, trace) = version.zip(trace)?;
        let is_stopped = self.configs.target(&job.connector) == TargetState::Stopped;
        (!is_stopped && self.config_version(job).as_ref() == Some(version)).then(|| trace.clone())
    }

    /// Forgets the failures of jobs that a standalone worker has not started, because their connector is stopped or
    /// deleted. In a group the leader removes such statuses.
    pub fn forget_failures(&mut self, connector: &str) {
        let marked = self.statuses.jobs.range(Job::all_of(connector));
        let marked = marked.filter(|(job, status)| status.is_lasting() && !self.runs.contains_key(job));
        for job in marked.map(|(job, _)| job.clone()).collect::<Vec<Job>>() {
            self.on_status_record(StatusRecord::Job(job, None));
        }
    }

    /// A file of a standalone worker. It exists only while it has a record.
    fn file(&self, suffix: &str) -> Option<PathBuf> {
        let mut path = self.worker.settings().offsets_file()?.as_os_str().to_owned();
        path.push(suffix);
        Some(path.into())
    }

    pub fn load_files(&mut self) -> Result<(), Error> {
        self.load(FAILURES, "the tasks that have failed permanently start again")?;
        self.load(TOPICS, "a recreated topic or a renamed hidden field is not detected")?;
        self.load(WARNINGS, "the warnings of earlier runs and their acknowledgements are lost")
    }

    fn load(&mut self, suffix: &str, effect_of_removal: &str) -> Result<(), Error> {
        let Some(path) = self.file(suffix) else { return Ok(()) };
        let refused = |why: &dyn std::fmt::Display| {
            Error::internal(format!(
                "Could not read {}: {why}. If you remove it, {effect_of_removal}",
                path.display()
            ))
        };
        let bytes = match std::fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
            read => read.map_err(|error| refused(&error))?,
        };
        let records: BTreeMap<String, Value> =
            serde_json::from_slice(&bytes).map_err(|error| refused(&error))?;
        for (key, value) in records {
            let record = StatusRecord::decode(key.as_bytes(), Some(value.to_string().as_bytes()));
            self.replay_status(record.map_err(|error| refused(&error))?);
        }
        Ok(())
    }

    pub fn save_failures(&self) {
        let lasting = self.statuses.jobs.iter().filter(|(_, status)| status.is_lasting());
        let records = lasting.map(|(job, status)| {
            let status = Status { state: State::Unassigned, health: Default::default(), ..status.clone() };
            StatusRecord::Job(job.clone(), Some(status))
        });
        self.save(FAILURES, records, "which tasks have failed permanently");
    }

    pub fn save_warnings(&self) {
        let warnings = self.statuses.warnings.iter();
        let warnings =
            warnings.map(|(job, stored)| StatusRecord::Warnings(job.clone(), Some(stored.clone())));
        let acknowledgements = self.statuses.acknowledgements.iter().flat_map(|(connector, all)| {
            all.iter().map(|(id, value)| StatusRecord::Acknowledgement {
                connector: connector.clone(),
                id: id.clone(),
                value: Some(value.clone()),
            })
        });
        self.save(WARNINGS, warnings.chain(acknowledgements), "the warnings and their acknowledgements");
    }

    /// A connector reports many topics at once, so they are not saved one by one.
    pub fn save_topics(&mut self) {
        if !std::mem::take(&mut self.has_unsaved_topics) {
            return;
        }
        let records = self.statuses.topics.iter().flat_map(|(connector, topics)| {
            topics.iter().map(|(topic, found)| StatusRecord::Topic {
                connector: connector.clone(),
                topic: topic.clone(),
                found: Some(found.clone()),
            })
        });
        let hidden = self.worker.hidden_fields().into_iter();
        let hidden = hidden.map(|(field, neighbours)| StatusRecord::HiddenField(field, neighbours));
        self.save(TOPICS, records.chain(hidden), "the ids of the topics and the hidden fields");
    }

    fn save(&self, suffix: &str, records: impl Iterator<Item = StatusRecord>, content: &str) {
        let Some(path) = self.file(suffix) else { return };
        let records: BTreeMap<String, Option<Value>> = records.map(|record| record.to_json()).collect();
        let saved = match serde_json::to_vec_pretty(&records) {
            Ok(_) if records.is_empty() && !path.exists() => Ok(()),
            Ok(_) if records.is_empty() => std::fs::remove_file(&path),
            Ok(bytes) => connect_worker::replace_private_file(&path, &bytes),
            Err(error) => Err(error.into()),
        };
        if let Err(error) = saved {
            tracing::error!(
                "Could not update {}, so a restart of the worker will not know {content}: {error}",
                path.display()
            );
        }
    }
}
