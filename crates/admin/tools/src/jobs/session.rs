//! What all job commands share: the connection, the pace of polling, `--timeout`, Ctrl-C, and the form of the result.

use std::time::Duration;

use client::Cluster;
use cluster_jobs::Snapshot;
use serde_json::Value;
use tokio::time::{Instant, sleep, sleep_until};

use super::progress_line::ProgressLine;
use super::refuse_options;
use crate::options::Parsed;
use crate::output::say;
use crate::{ToolExit, units};

/// Short jobs end soon after they are done, and long ones cost the cluster little.
const INTERVAL_MIN: Duration = Duration::from_millis(200);
const INTERVAL_MAX: Duration = Duration::from_secs(2);

pub struct Session<'a> {
    pub parsed: &'a Parsed,
    pub cluster: Cluster,
    pub line: ProgressLine,
    disk_percent_max: Option<u8>,
    started: Instant,
    last_read: Duration,
}

impl<'a> Session<'a> {
    pub async fn open(parsed: &'a Parsed) -> Result<Session<'a>, ToolExit> {
        if parsed.has("cancel") {
            refuse_options(parsed, &["dry-run", "no-wait", "throttle", "disk-max-percent"], "with --cancel")?;
        }
        let disk_percent_max = parsed.value("disk-max-percent")?.map(percent).transpose()?;
        let started = Instant::now();
        let connect = crate::admin::connect(parsed, "describeCluster");
        let admin = match deadline(parsed, started)? {
            Some(deadline) => {
                tokio::time::timeout_at(deadline, connect).await.map_err(|_| timed_out(""))??
            }
            None => connect.await?,
        };
        Ok(Session {
            parsed,
            cluster: admin.cluster,
            line: ProgressLine::new(),
            disk_percent_max,
            started,
            last_read: Duration::ZERO,
        })
    }

    pub async fn snapshot(&mut self) -> Result<Snapshot, client::Error> {
        let start = Instant::now();
        let snapshot = Snapshot::read(&self.cluster).await;
        self.last_read = start.elapsed();
        let mut snapshot = snapshot?;
        if let Some(percent) = self.disk_percent_max {
            snapshot.set_disk_percent_max(percent);
        }
        Ok(snapshot)
    }

    /// Pauses, and reads the cluster again. A job outlasts restarts of brokers, so it waits for one that responds.
    pub async fn next_snapshot(&mut self) -> Result<Snapshot, ToolExit> {
        loop {
            sleep((self.started.elapsed() / 20).clamp(INTERVAL_MIN, INTERVAL_MAX).max(self.last_read)).await;
            match self.snapshot().await {
                Err(error) if error.is_retriable() => self.line.show("", Some(&error.to_string())),
                outcome => return Ok(outcome?),
            }
        }
    }

    /// Resolves with the exit for Ctrl-C or `--timeout`. `aftermath` says what becomes of the job.
    fn interruption(&self, aftermath: String) -> Result<impl Future<Output = ToolExit> + use<>, ToolExit> {
        let deadline = deadline(self.parsed, self.started)?;
        Ok(async move {
            tokio::select! {
                exit = crate::interrupted::interrupted() => {
                    eprintln!("\n{aftermath}");
                    exit
                }
                () = sleep_until(deadline.unwrap_or_else(Instant::now)), if deadline.is_some() => timed_out(&aftermath),
            }
        })
    }

    /// Runs `work` until it ends or is interrupted.
    pub async fn wait<T>(
        &mut self,
        aftermath: String,
        work: impl AsyncFnOnce(&mut Session<'a>) -> Result<T, ToolExit>,
    ) -> Result<T, ToolExit> {
        let interruption = self.interruption(aftermath)?;
        let outcome = tokio::select! {
            outcome = work(self) => outcome,
            exit = interruption => Err(exit),
        };
        self.line.clear();
        outcome
    }

    /// Prints the result: `value` with its `outcome` for `--json`, and otherwise the text.
    pub fn print(&self, outcome: &str, mut value: Value, text: &str) {
        if self.parsed.has("json") {
            value["outcome"] = outcome.into();
            say!("{value:#}");
        } else if !text.is_empty() {
            say!("{text}");
        }
    }
}

/// The whole help would bury a message about two options.
pub fn plain(exit: ToolExit) -> ToolExit {
    ToolExit::Error(exit.into_message())
}

fn percent(text: &str) -> Result<u8, ToolExit> {
    let percent = text.trim_end_matches('%').parse().ok().filter(|percent| (1..=100).contains(percent));
    percent
        .ok_or_else(|| ToolExit::error(format!("--disk-max-percent: '{text}' is not a number from 1 to 100")))
}

fn deadline(parsed: &Parsed, start: Instant) -> Result<Option<Instant>, ToolExit> {
    let Some(text) = parsed.value("timeout")? else { return Ok(None) };
    let ms = units::duration_ms(text).map_err(|reason| ToolExit::error(format!("--timeout: {reason}")))?;
    Ok(start.checked_add(Duration::from_millis(ms.unsigned_abs())))
}

fn timed_out(aftermath: &str) -> ToolExit {
    ToolExit::error(format!("The time of --timeout is over. {aftermath}").trim_end())
}
