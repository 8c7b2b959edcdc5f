//! The states of connectors and their tasks, as Connect's API has them.

use std::collections::{BTreeMap, BTreeSet};

use gateway::TargetConnect;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::groups;

const FAILED: &str = "FAILED";
const RUNNING: &str = "RUNNING";
const UNASSIGNED: &str = "UNASSIGNED";
const RESTARTING: &str = "RESTARTING";

/// The state of a connector or of one of its tasks.
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Part {
    #[serde(default)]
    pub id: i32,
    pub state: String,
    pub worker_id: Option<String>,
    pub trace: Option<String>,
    /// Only Barnabas' workers tell this and the following.
    #[serde(default)]
    pub permanent: bool,
    pub retrying: Option<Retrying>,
    #[serde(default)]
    pub warnings: Vec<String>,
    #[serde(default)]
    pub warning_ids: Vec<String>,
    #[serde(default)]
    pub acknowledged_warnings: Vec<String>,
    pub last_progress: Option<String>,
}

/// A series of failed attempts.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
#[schema(as = ConnectorRetrying)]
pub struct Retrying {
    /// A time of RFC 3339.
    pub since: String,
    /// Only for a caller who may see traces.
    pub cause: Option<String>,
}

/// Why a connector that Connect calls running does not move all its records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    Retrying,
    NoTasks,
    /// A task waits for a worker, or has not finished its first start.
    Unassigned,
}

impl Condition {
    pub fn name(self) -> &'static str {
        match self {
            Condition::Retrying => "RETRYING",
            Condition::NoTasks => "NO_TASKS",
            Condition::Unassigned => UNASSIGNED,
        }
    }
}

#[derive(Clone, Debug, Deserialize)]
#[serde(from = "StatusBody")]
pub struct Status {
    pub connector: Part,
    pub tasks: Vec<Part>,
    /// A task that is still starting has a config, but no status.
    pub configured_tasks: usize,
}

#[derive(Deserialize)]
struct StatusBody {
    connector: Part,
    #[serde(default)]
    connector_health: ConnectorHealth,
    #[serde(default)]
    tasks: Vec<Part>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ConnectorHealth {
    permanent: bool,
    retrying: Option<Retrying>,
    warnings: Vec<String>,
    warning_ids: Vec<String>,
    acknowledged_warnings: Vec<String>,
}

impl From<StatusBody> for Status {
    fn from(body: StatusBody) -> Status {
        let ConnectorHealth { permanent, retrying, warnings, warning_ids, acknowledged_warnings } =
            body.connector_health;
        let connector =
            Part { permanent, retrying, warnings, warning_ids, acknowledged_warnings, ..body.connector };
        Status { connector, tasks: body.tasks, configured_tasks: 0 }
    }
}

impl Default for Status {
    /// A new connector has no status until a worker has started it.
    fn default() -> Status {
        Status {
            connector: Part { state: UNASSIGNED.to_owned(), ..Part::default() },
            tasks: Vec::new(),
            configured_tasks: 0,
        }
    }
}

impl Status {
    pub fn parts(&self) -> impl Iterator<Item = &Part> {
        [&self.connector].into_iter().chain(&self.tasks)
    }

    /// Connect calls a connector running even if all its tasks have failed. Here, one failed task makes it failed.
    pub fn state(&self) -> &str {
        let is_any = |state: &&str| self.parts().any(|part| part.state == *state);
        [FAILED, RESTARTING].into_iter().find(is_any).unwrap_or(&self.connector.state)
    }

    /// `None` unless the state is `RUNNING`.
    pub fn condition(&self) -> Option<Condition> {
        if self.state() != RUNNING {
            None
        } else if self.retrying_since().is_some() {
            Some(Condition::Retrying)
        } else if self.tasks.len() < self.configured_tasks {
            Some(Condition::Unassigned)
        } else if self.tasks.is_empty() {
            Some(Condition::NoTasks)
        } else {
            self.tasks.iter().any(|task| task.state == UNASSIGNED).then_some(Condition::Unassigned)
        }
    }

    /// The times have one form, so their texts are in the order of time.
    pub fn retrying_since(&self) -> Option<&str> {
        self.parts().filter_map(|part| Some(part.retrying.as_ref()?.since.as_str())).min()
    }

    pub fn last_progress(&self) -> Option<&str> {
        self.parts().filter_map(|part| part.last_progress.as_deref()).max()
    }

    /// The tasks of a connector often have the same warning, which counts once.
    pub fn warning_count(&self) -> usize {
        BTreeSet::from_iter(self.parts().flat_map(|part| &part.warnings)).len()
    }

    /// `None` during a restart, whose outcome is not known yet.
    pub fn has_failed(&self) -> Option<bool> {
        (self.state() != RESTARTING).then(|| self.state() == FAILED)
    }

    pub fn failed_tasks(&self) -> usize {
        self.tasks.iter().filter(|task| task.state == FAILED).count()
    }

    /// The first trace, or else the first cause of a retry.
    pub fn first_error(&self) -> Option<&str> {
        let trace = self.parts().find_map(|part| part.trace.as_deref());
        trace.or_else(|| self.parts().find_map(|part| part.retrying.as_ref()?.cause.as_deref()))
    }
}

/// What a look at Connect has found.
#[derive(Default)]
pub struct Statuses {
    pub by_name: BTreeMap<String, Status>,
    /// Why some or all connectors are missing.
    pub omission: Option<String>,
    /// The sink that each consumer group belongs to.
    pub by_group: BTreeMap<String, String>,
}

/// The consumer group of a connector, if it is a sink.
pub fn group_of(name: &str, kind: &str, own_group: Option<&str>) -> Option<String> {
    let own = own_group.map(str::trim).filter(|group| !group.is_empty()).map(str::to_owned);
    (kind == "sink").then(|| own.unwrap_or_else(|| format!("connect-{name}")))
}

pub async fn statuses(connect: &TargetConnect) -> Statuses {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Info {
        #[serde(rename = "type")]
        kind: String,
        config: GroupConfig,
        tasks: Vec<IgnoredAny>,
    }
    #[derive(Default, Deserialize)]
    struct GroupConfig {
        #[serde(rename = "consumer.override.group.id")]
        group: Option<String>,
    }
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Expanded {
        status: Status,
        info: Info,
    }
    let status = |one: Expanded| Status { configured_tasks: one.info.tasks.len(), ..one.status };
    match groups::list::<Expanded>(connect, "/connectors?expand=status&expand=info").await {
        Ok(all) => Statuses {
            by_group: BTreeMap::from_iter(all.connectors.iter().filter_map(
                |(name, (_, Expanded { info, .. }))| {
                    Some((group_of(name, &info.kind, info.config.group.as_deref())?, name.clone()))
                },
            )),
            by_name: all
                .connectors
                .into_iter()
                .map(|(name, (_, expanded))| (name, status(expanded)))
                .collect(),
            omission: all.omission,
        },
        Err(error) => Statuses { omission: Some(error.message), ..Statuses::default() },
    }
}
