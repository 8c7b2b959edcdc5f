//! `barnabas broker`, `barnabas cluster balance` and `topics alter --replication-factor`: one command for each job of the
//! balancer. The rules are in the crate `cluster_jobs`. Results go to standard output, and progress to standard error.

pub mod balance;
pub mod broker;
mod cancel;
pub mod follow;
mod join;
mod maintenance;
pub mod progress_line;
mod session;
mod view;

use crate::ToolExit;
use crate::options::{OptionDefinition, Parsed, flag, text};
pub use session::Session;

pub const DRY_RUN: OptionDefinition = flag("dry-run", "Prints what would happen, and changes nothing.");
pub const CANCEL: OptionDefinition =
    flag("cancel", "Cancels the job. Finished moves stay, and running ones are undone.");
pub const NO_WAIT: OptionDefinition = flag("no-wait", "Returns when the job has started.");
pub const TIMEOUT: OptionDefinition =
    text("timeout", "duration", "Fails if the job takes longer, such as 10m.");
pub const THROTTLE: OptionDefinition =
    text("throttle", "size", "For Apache Kafka: what each broker copies per second (default: 50MiB).");
pub const DISK_MAX_PERCENT: OptionDefinition = text(
    "disk-max-percent",
    "percent",
    "For Apache Kafka: how full balancing may leave a disk (default: 85).",
);
pub const JSON: OptionDefinition = flag("json", "Prints JSON.");

/// The options that only a job has, and not the other changes of `topics alter`.
pub const JOB_OPTIONS: [&str; 7] =
    ["dry-run", "cancel", "no-wait", "timeout", "throttle", "disk-max-percent", "json"];

/// Refuses the first of `options` that the command line has.
pub fn refuse_options(parsed: &Parsed, options: &[&str], place: &str) -> Result<(), ToolExit> {
    match options.iter().find(|option| parsed.has(option)) {
        Some(option) => Err(ToolExit::error(format!("--{option} cannot be used {place}."))),
        None => Ok(()),
    }
}

impl From<cluster_jobs::Error> for ToolExit {
    fn from(error: cluster_jobs::Error) -> ToolExit {
        match error {
            cluster_jobs::Error::Request(error) => error.into(),
            error => ToolExit::error(error.to_string()),
        }
    }
}
