//! Keeps warnings across stops, restarts and moves, and keeps their acknowledgements.
//!
//! Only a job's owner writes its warnings. Any worker writes an acknowledgement, which is a record of its own, so two
//! writers never overwrite each other's. Both last until the warning's cause is gone or the connector is deleted.

use std::collections::{BTreeMap, BTreeSet};

use connect_worker::{State, Warning};

use crate::local::Local;
use crate::rules::job::Job;
use crate::rules::status::StatusRecord;
use crate::rules::warnings::{Acknowledgement, StoredWarnings, id_of};
use crate::{AcknowledgedWarning, Error, Warnings};

impl Local {
    /// The warnings with which the job's next run starts.
    pub fn warnings_to_recall(&self, job: &Job) -> Vec<Warning> {
        let mut warnings = self.own_warnings(job).unwrap_or_else(|| self.stored_warnings(job));
        if let Some(status) = self.statuses.jobs.get(job).filter(|status| !status.has_warnings_record)
            && !self.runs.contains_key(job)
        {
            status.old_gaps.add_to(&mut warnings);
        }
        warnings.retain(|warning| warning.is_shown() || self.acknowledgement(job, warning).is_some());
        warnings
    }

    /// The warnings of a job that this worker runs. The status topic may lag behind them.
    fn own_warnings(&self, job: &Job) -> Option<Vec<Warning>> {
        let version = self.runs.get(job)?.config_version.clone();
        let live = StoredWarnings::new(version, &self.live_health(job)?.details);
        Some(live.for_config(self.config_version(job).as_ref()))
    }

    fn stored_warnings(&self, job: &Job) -> Vec<Warning> {
        let version = self.config_version(job);
        self.statuses.warnings.get(job).map(|stored| stored.for_config(version.as_ref())).unwrap_or_default()
    }

    /// The warnings that the status shows for a job, acknowledged or not.
    fn shown_warnings(&self, job: &Job) -> Vec<Warning> {
        let mut warnings =
            self.live_health(job).map_or_else(|| self.others_warnings(job), |live| live.details);
        warnings.retain(Warning::is_shown);
        warnings
    }

    fn others_warnings(&self, job: &Job) -> Vec<Warning> {
        let mut warnings = self.stored_warnings(job);
        let foreign = self.statuses.jobs.get(job).filter(|status| !status.has_warnings_record);
        let is_removed =
            self.configs.config_of(job).is_none() && !self.configs.tasks(&job.connector).is_empty();
        // No run will clear these conditions: other tasks have the job's work, or a worker of Kafka runs it.
        if is_removed || foreign.is_some_and(|status| status.state == State::Running) {
            warnings.iter_mut().for_each(Warning::hide_if_condition);
        }
        if let Some(status) = foreign {
            status.old_gaps.add_to(&mut warnings);
        }
        warnings
    }

    fn acknowledgement(&self, job: &Job, warning: &Warning) -> Option<&Acknowledgement> {
        self.statuses.acknowledgements.get(&job.connector)?.get(&id_of(warning))
    }

    fn is_acknowledged(&self, job: &Job, warning: &Warning) -> bool {
        self.acknowledgement(job, warning).is_some_and(|known| known.covers(job, warning))
    }

    /// The connector instance, and each task that has or may have warnings.
    fn jobs_of(&self, connector: &str) -> BTreeSet<Job> {
        let stored = self.statuses.warnings.range(Job::all_of(connector)).map(|(job, _)| job);
        let reported = self.statuses.jobs.range(Job::all_of(connector)).map(|(job, _)| job);
        stored.chain(reported).cloned().chain([Job::instance(connector)]).collect()
    }

    /// The warnings in a job's status. That of the connector also has those of the tasks without a status, as after a stop.
    pub fn warnings_in_status(&self, job: &Job) -> Warnings {
        let mut jobs = if job.task.is_none() { self.jobs_of(&job.connector) } else { BTreeSet::new() };
        jobs.retain(|task| self.configs.config_of(task).is_none() || !self.statuses.jobs.contains_key(task));
        jobs.insert(job.clone());
        let mut found = Warnings::default();
        for job in &jobs {
            for warning in self.shown_warnings(job) {
                let text = warning.to_string();
                let is_acknowledged = self.is_acknowledged(job, &warning);
                let texts = if is_acknowledged { &mut found.acknowledged } else { &mut found.open };
                if texts.contains(&text) {
                    continue;
                }
                texts.push(text);
                if !is_acknowledged {
                    found.ids.push(id_of(&warning));
                }
            }
        }
        found
    }

    /// Whether a warning of one of this worker's jobs has begun, ended or returned since they were stored.
    pub fn has_outdated_warnings(&self, job: &Job, live: &[Warning]) -> bool {
        let outline = |warnings: &[Warning]| -> Vec<(String, bool)> {
            let shown = warnings.iter().filter(|warning| warning.is_shown());
            shown.map(|warning| (warning.key.clone(), self.is_acknowledged(job, warning))).collect()
        };
        outline(live)
            != outline(&self.statuses.warnings.get(job).map(StoredWarnings::all).unwrap_or_default())
    }

    /// Stores the warnings of one of this worker's jobs, if they have changed.
    pub fn store_warnings(&mut self, job: &Job, warnings: &[Warning]) {
        let version = match self.runs.get(job) {
            Some(run) => run.config_version.clone(),
            None => self.stopped_versions.get(job).cloned(),
        };
        let new = (!warnings.is_empty()).then(|| StoredWarnings::new(version, warnings));
        let old = self.statuses.warnings.get(job);
        if old == new.as_ref() || !self.configs.contains(&job.connector) {
            return;
        }
        let mut ended: BTreeSet<String> =
            old.iter().flat_map(|old| old.all()).map(|old| id_of(&old)).collect();
        let record = StatusRecord::Warnings(job.clone(), new);
        // The next comparison must not see the old record while this one is on its way.
        self.statuses.replay(record.clone());
        self.write_status(record);
        for (_, stored) in self.statuses.warnings.range(Job::all_of(&job.connector)) {
            for warning in stored.all() {
                ended.remove(&id_of(&warning));
            }
        }
        // A cause that comes back is news.
        self.remove_acknowledgements(&job.connector, |id| ended.contains(id));
    }

    fn remove_acknowledgements(&mut self, connector: &str, has_ended: impl Fn(&String) -> bool) {
        let all = self.statuses.acknowledgements.get(connector).cloned().unwrap_or_default();
        for id in all.into_keys().filter(has_ended) {
            self.write_status(StatusRecord::Acknowledgement {
                connector: connector.to_owned(),
                id,
                value: None,
            });
        }
    }

    /// Removes the warnings of a deleted connector, which must not pass to a new one with its name.
    pub fn forget_warnings(&mut self, connector: &str) {
        let jobs = self.statuses.warnings.range(Job::all_of(connector)).map(|(job, _)| job.clone());
        for job in jobs.collect::<Vec<Job>>() {
            self.write_status(StatusRecord::Warnings(job, None));
        }
        self.remove_acknowledgements(connector, |_| true);
    }

    /// Acknowledges the warnings with these ids, or all without ids.
    pub fn acknowledge(
        &mut self,
        connector: &str,
        ids: Option<&[String]>,
        is_ongoing: bool,
    ) -> Result<Vec<AcknowledgedWarning>, Error> {
        let mut found = BTreeMap::new();
        for job in self.jobs_of(connector) {
            // A stored count below the acknowledged one would hide new losses after a crash.
            if let Some(live) = self.live_health(&job) {
                self.store_warnings(&job, &live.details);
            }
            for warning in self.shown_warnings(&job) {
                let id = id_of(&warning);
                let earlier = self.acknowledgement(&job, &warning);
                let is_wanted = match ids {
                    Some(ids) => ids.contains(&id),
                    None => !earlier.is_some_and(|earlier| earlier.is_ongoing),
                };
                if is_wanted {
                    let named = AcknowledgedWarning { id: id.clone(), text: warning.to_string() };
                    let new = Acknowledgement { is_ongoing, ..earlier.cloned().unwrap_or_default() };
                    // Another worker may have acknowledged a later count than this one has read.
                    let count =
                        found.entry(id).or_insert((named, new)).1.counts.entry(job.to_string()).or_default();
                    *count = warning.count.max(*count);
                }
            }
        }
        if let Some(id) = ids.into_iter().flatten().find(|id| !found.contains_key(*id)) {
            let advice = "It may have ended or changed. The status has the current ids";
            return Err(Error::new(404, format!("Connector {connector} has no warning {id}. {advice}")));
        }
        for (id, (_, acknowledgement)) in &found {
            let value = Some(acknowledgement.clone());
            self.write_status(StatusRecord::Acknowledgement {
                connector: connector.to_owned(),
                id: id.clone(),
                value,
            });
        }
        Ok(found.into_values().map(|(named, _)| named).collect())
    }
}
