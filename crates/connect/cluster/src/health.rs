//! Copies the health of this worker's jobs to the status topic, so that every worker can show it. A job's own worker
//! shows it without a delay.

use std::sync::Arc;
use std::time::Duration;

use connect_worker::HealthReport;
use tokio::time::{Instant, sleep};

use crate::local::{Local, task_id};
use crate::rules::job::Job;
use crate::shared::Shared;

const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Each worker reads the whole topic when it starts, so changes that come all the time are written rarely.
const ROUTINE_INTERVAL: Duration = Duration::from_secs(60);

/// Never returns.
pub async fn publish_health(shared: &Arc<Shared>) {
    loop {
        sleep(CHECK_INTERVAL).await;
        // An update would wake all who wait for a change.
        if shared.read(|local| local.has_unsaved_topics) {
            shared.update(Local::save_topics);
        }
        let due = shared.read(Local::outdated_health);
        if !due.is_empty() {
            shared.update(|local| {
                for job in &due {
                    // A job that is still starting has no status to write.
                    if let Some(live) = local.live_health(job) {
                        local.store_warnings(job, &live.details);
                    }
                    local.report_again(job);
                }
            });
        }
    }
}

impl Local {
    /// The health of a job that this worker runs.
    pub fn live_health(&self, job: &Job) -> Option<HealthReport> {
        self.runs.get(job)?;
        match task_id(job) {
            Some(id) => self.worker.task_health(&id),
            None => self.worker.connector_health(&job.connector),
        }
    }

    fn outdated_health(&self) -> Vec<Job> {
        let now = Instant::now();
        let mut due = Vec::new();
        for (job, run) in &self.runs {
            let Some(live) = self.live_health(job) else { continue };
            let is_outdated = match &run.published {
                Some((at, published)) => is_due(published, &live, now - *at),
                None => live.retrying.is_some(),
            };
            if is_outdated || self.has_outdated_warnings(job, &live.details) {
                due.push(job.clone());
            }
        }
        due
    }
}

/// What begins or ends is written at once. A new text or a later time can wait.
fn is_due(published: &HealthReport, live: &HealthReport, age: Duration) -> bool {
    let outline = |health: &HealthReport| {
        (health.warnings.len(), health.retrying.is_some(), health.last_progress_ms.is_some())
    };
    outline(published) != outline(live) || (age >= ROUTINE_INTERVAL && published != live)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn routine_changes_are_written_once_a_minute() {
        let health = |warning: Option<&str>, last_progress_ms| HealthReport {
            warnings: Vec::from_iter(warning.map(str::to_owned)),
            last_progress_ms,
            ..Default::default()
        };
        for (published, live, seconds, expected) in [
            (health(None, Some(1)), health(None, Some(1)), 900, false),
            (health(None, None), health(None, Some(1)), 2, true),
            (health(None, Some(1)), health(None, Some(2)), 58, false),
            (health(None, Some(1)), health(None, Some(2)), 60, true),
            (health(None, None), health(Some("1 skipped"), None), 2, true),
            (health(Some("1 skipped"), None), health(Some("2 skipped"), None), 2, false),
        ] {
            assert_eq!(is_due(&published, &live, Duration::from_secs(seconds)), expected, "{live:?}");
        }
    }
}
