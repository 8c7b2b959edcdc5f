//! The states of connectors and their tasks, as Connect's API has them.

use std::collections::BTreeMap;

use gateway::{ApiError, TargetConnect};
use serde::Deserialize;

const FAILED: &str = "FAILED";
const RESTARTING: &str = "RESTARTING";

/// The state of a connector or of one of its tasks.
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Part {
    #[serde(default)]
    pub id: i32,
    pub state: String,
    pub worker_id: Option<String>,
    pub trace: Option<String>,
}

#[derive(Clone, Debug, Deserialize)]
pub struct Status {
    pub connector: Part,
    #[serde(default)]
    pub tasks: Vec<Part>,
}

impl Default for Status {
    /// A new connector has no status until a worker has started it.
    fn default() -> Status {
        Status { connector: Part { state: "UNASSIGNED".to_owned(), ..Part::default() }, tasks: Vec::new() }
    }
}

impl Status {
    fn parts(&self) -> impl Iterator<Item = &Part> {
        [&self.connector].into_iter().chain(&self.tasks)
    }

    /// Connect calls a connector running even if all its tasks have failed. Here, one failed task makes it failed.
    pub fn state(&self) -> &str {
        let is_any = |state: &&str| self.parts().any(|part| part.state == *state);
        [FAILED, RESTARTING].into_iter().find(is_any).unwrap_or(&self.connector.state)
    }

    /// `None` during a restart, whose outcome is not known yet.
    pub fn has_failed(&self) -> Option<bool> {
        (self.state() != RESTARTING).then(|| self.state() == FAILED)
    }

    pub fn failed_tasks(&self) -> usize {
        self.tasks.iter().filter(|task| task.state == FAILED).count()
    }

    pub fn first_trace(&self) -> Option<&str> {
        self.parts().find_map(|part| part.trace.as_deref())
    }
}

/// The status of each connector, by its name.
pub async fn statuses(connect: &TargetConnect) -> Result<BTreeMap<String, Status>, ApiError> {
    #[derive(Deserialize)]
    struct Expanded {
        #[serde(default)]
        status: Status,
    }
    let all: BTreeMap<String, Expanded> = connect.get("/connectors?expand=status").await?;
    Ok(all.into_iter().map(|(name, expanded)| (name, expanded.status)).collect())
}
