//! The list of connectors, one connector, and its tasks.

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::Path;
use axum::http::StatusCode;
use gateway::{Access, ApiError, ConnectUse, Params, TargetConnect};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::figures::{self, FailedRecord, Figures};
use super::secrets::Secrets;
use super::status::{Part, Retrying, Status, group_of};
use super::{CLASS_KEY, Config, ConnectorPath, groups};
use crate::cluster::GroupLags;
use crate::list::{Answer, List, ListQuery};

const ERROR_CHARACTERS_MAX: usize = 300;

#[derive(Default, Deserialize)]
#[serde(default)]
struct Info {
    #[serde(rename = "type")]
    kind: String,
    /// Java's Connect can have stored a null.
    config: BTreeMap<String, Option<String>>,
    tasks: Vec<IgnoredAny>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Connector {
    info: Info,
    status: Status,
}

/// A connector with the sums over its tasks. Java's workers tell no rate and count no errors.
#[derive(Serialize, ToSchema)]
pub struct ConnectorRow {
    name: String,
    /// `source`, `sink` or `unknown`.
    kind: String,
    class: String,
    /// `FAILED` also if only a task has failed.
    state: String,
    tasks: usize,
    failed_tasks: usize,
    records_per_second: Option<f64>,
    /// The lag of a sink's group.
    lag: Option<i64>,
    errors: Option<u64>,
    /// The first line of the first trace, or else of the cause of a retry.
    error: Option<String>,
    /// Why a connector in the state `RUNNING` does not move all its records: `RETRYING`, `NO_TASKS`, or `UNASSIGNED` if
    /// a task waits for a worker or is still starting.
    condition: Option<String>,
    /// The number of different warnings, without the acknowledged ones.
    warnings: usize,
    /// When a task has last delivered a record, as a time of RFC 3339.
    last_progress: Option<String>,
}
crate::columns!(ConnectorRow: name, kind, class, state, tasks, failed_tasks, records_per_second, lag, errors, error, condition, warnings, last_progress);

#[derive(Serialize, ToSchema)]
pub struct ConnectorDetail {
    #[serde(flatten)]
    row: ConnectorRow,
    /// The state of the connector without its tasks.
    own_state: String,
    worker: Option<String>,
    trace: Option<String>,
    /// The consumer group of a sink.
    group: Option<String>,
    dead_letter_topic: Option<String>,
    /// Whether dead letters have headers that name their connector and their error.
    has_context_headers: bool,
    dead_letters: Option<u64>,
    /// The topics that it has used.
    topics: Vec<String>,
    /// The tasks that have a trace.
    failed: Vec<TaskRow>,
    /// The connector and the tasks that have failed permanently, retry, or have warnings.
    troubled: Vec<Trouble>,
    /// Only for a caller who may control Connect.
    failed_records: Vec<FailedRecord>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = ConnectorTrouble)]
struct Trouble {
    /// `null` for the connector itself.
    task: Option<i32>,
    /// Whether it has failed, and only a user can restart it.
    is_permanent: bool,
    retrying: Option<Retrying>,
    /// Only for a caller who may see traces.
    warnings: Vec<String>,
    /// The id of each warning, by which it can be acknowledged. Older workers have none.
    warning_ids: Vec<String>,
    /// Only for a caller who may see traces.
    acknowledged_warnings: Vec<String>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = ConnectorTaskRow)]
pub struct TaskRow {
    id: i32,
    state: String,
    worker: Option<String>,
    records: Option<u64>,
    records_per_second: Option<f64>,
    errors: Option<u64>,
    /// How often the worker has restarted the task by itself.
    restarts: Option<u64>,
    trace: Option<String>,
    /// Since when its attempts fail, as a time of RFC 3339.
    retrying_since: Option<String>,
    /// When it has last delivered a record.
    last_progress: Option<String>,
}
crate::columns!(TaskRow: id, state, worker, records, records_per_second, errors, restarts, trace, retrying_since, last_progress);

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ConnectorFilter {
    /// A state such as `FAILED`, or a condition such as `RETRYING`.
    state: Option<String>,
}

impl Connector {
    fn new(info: Info, status: Status) -> Connector {
        Connector { status: Status { configured_tasks: info.tasks.len(), ..status }, info }
    }

    fn value(&self, key: &str) -> Option<&str> {
        self.info.config.get(key)?.as_deref().map(str::trim).filter(|value| !value.is_empty())
    }

    fn group(&self, name: &str) -> Option<String> {
        group_of(name, &self.info.kind, self.value("consumer.override.group.id"))
    }

    async fn secrets(&self, access: &Access, connect: &TargetConnect) -> Result<Secrets, ApiError> {
        let config = self.info.config.iter().filter_map(|(key, value)| Some((key.clone(), value.clone()?)));
        Secrets::of(access, connect, &config.collect::<Config>()).await
    }

    /// There are no figures while those of a running task are missing, because a sum of the others would mislead.
    fn complete<'a>(&self, figures: &'a [Figures]) -> &'a [Figures] {
        let mut running = self.status.tasks.iter().filter(|task| task.state == "RUNNING");
        if running.all(|task| figures.iter().any(|it| it.task == task.id)) { figures } else { &[] }
    }

    /// Without `secrets`, no trace is shown.
    fn row(
        &self,
        name: &str,
        figures: &[Figures],
        lags: &GroupLags,
        secrets: Option<&Secrets>,
    ) -> ConnectorRow {
        let figures = self.complete(figures);
        let trace = secrets.zip(self.status.first_error()).map(|(secrets, it)| secrets.hide_in_text(it));
        ConnectorRow {
            name: name.to_owned(),
            kind: self.info.kind.clone(),
            class: self.value(CLASS_KEY).unwrap_or_default().to_owned(),
            state: self.status.state().to_owned(),
            tasks: self.status.tasks.len(),
            failed_tasks: self.status.failed_tasks(),
            records_per_second: figures.iter().map(|task| task.records_out_rate).reduce(|a, b| a + b),
            lag: self.group(name).and_then(|group| lags.of(&group)),
            errors: figures.iter().map(|task| task.errors).reduce(u64::saturating_add),
            error: trace
                .map(|it| it.chars().take_while(|one| *one != '\n').take(ERROR_CHARACTERS_MAX).collect()),
            condition: self.status.condition().map(|condition| condition.name().to_owned()),
            warnings: self.status.warning_count(),
            last_progress: self.status.last_progress().map(str::to_owned),
        }
    }
}

/// The connectors.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/connectors", tag = "console",
    params(("cluster_id" = String, Path), ListQuery, ConnectorFilter), responses((status = 200, body = List<ConnectorRow>)))]
pub async fn connector_rows(
    access: Access,
    Params(query): Params<ListQuery>,
    Params(filter): Params<ConnectorFilter>,
) -> Result<Answer<ConnectorRow>, ApiError> {
    let connect = access.connect(ConnectUse::States).await?;
    let (all, figures, lags, for_traces) = tokio::join!(
        groups::list::<Connector>(connect, "/connectors?expand=status&expand=info"),
        figures::read(connect, None),
        GroupLags::look(&access, &query),
        access.connect(ConnectUse::Configs)
    );
    let by_connector = figures.chunk_by(|a, b| a.connector == b.connector);
    let figures = BTreeMap::from_iter(by_connector.map(|tasks| (tasks[0].connector.as_str(), tasks)));
    let (mut rows, mut shows_traces) = (Vec::new(), for_traces.is_ok());
    let all = all?;
    for (name, (workers, Connector { info, status })) in all.connectors {
        let connector = Connector::new(info, status);
        let mut secrets = None;
        if shows_traces && connector.status.first_error().is_some() {
            match connector.secrets(&access, workers).await {
                Ok(found) => secrets = Some(found),
                // A Connect that has stopped answering is not asked for each further row.
                Err(error) => shows_traces = error.status != StatusCode::SERVICE_UNAVAILABLE,
            }
        }
        rows.push(connector.row(
            &name,
            figures.get(name.as_str()).copied().unwrap_or_default(),
            &lags,
            secrets.as_ref(),
        ));
    }
    if let Some(state) = &filter.state {
        rows.retain(|row| {
            [&row.state].into_iter().chain(&row.condition).any(|it| it.eq_ignore_ascii_case(state))
        });
    }
    let answer = query.answer("connectors", rows)?.loading(lags.is_loading());
    Ok(match all.omission {
        Some(omission) => answer.with("omission", omission),
        None => answer,
    })
}

/// One connector, with what the caller may see of it.
struct Reading {
    connector: Connector,
    figures: Vec<Figures>,
    /// `None` if no trace may be shown.
    secrets: Option<Secrets>,
}

impl Reading {
    async fn new(
        access: &Access,
        connect: &TargetConnect,
        path: &ConnectorPath,
    ) -> Result<Reading, ApiError> {
        let (own, of_status) = (path.below(""), path.below("/status"));
        let (info, status, figures, for_traces) = tokio::join!(
            connect.get(&own),
            connect.get(&of_status),
            figures::read(connect, Some(&path.connector)),
            access.connect(ConnectUse::Configs)
        );
        let status = match status {
            Err(error) if error.status == StatusCode::NOT_FOUND => Status::default(),
            outcome => outcome?,
        };
        let connector = Connector::new(info?, status);
        let secrets = if for_traces.is_ok() { connector.secrets(access, connect).await.ok() } else { None };
        Ok(Reading { connector, figures, secrets })
    }

    fn trace(&self, part: &Part) -> Option<String> {
        Some(self.secrets.as_ref()?.hide_in_text(part.trace.as_ref()?))
    }

    fn troubled(&self) -> Vec<Trouble> {
        let shown = |text: &String| Some(self.secrets.as_ref()?.hide_in_text(text));
        let Status { connector, tasks, .. } = &self.connector.status;
        let mut troubled = Vec::new();
        for (task, part) in [(None, connector)].into_iter().chain(tasks.iter().map(|it| (Some(it.id), it))) {
            let retrying = part.retrying.as_ref().map(|retrying| Retrying {
                since: retrying.since.clone(),
                cause: retrying.cause.as_ref().and_then(shown),
            });
            let warnings: Vec<String> = part.warnings.iter().filter_map(shown).collect();
            let warning_ids = if warnings.is_empty() { Vec::new() } else { part.warning_ids.clone() };
            let acknowledged_warnings: Vec<String> =
                part.acknowledged_warnings.iter().filter_map(shown).collect();
            if part.permanent
                || retrying.is_some()
                || !warnings.is_empty()
                || !acknowledged_warnings.is_empty()
            {
                let is_permanent = part.permanent;
                troubled.push(Trouble {
                    task,
                    is_permanent,
                    retrying,
                    warnings,
                    warning_ids,
                    acknowledged_warnings,
                });
            }
        }
        troubled
    }

    fn failed_records(&self) -> Vec<FailedRecord> {
        let of_task = |figures: &Figures| {
            let mut record = figures.last_failure.clone()?;
            (record.task, record.error) = (figures.task, self.secrets.as_ref()?.hide_in_text(&record.error));
            Some(record)
        };
        self.figures.iter().filter_map(of_task).collect()
    }

    fn tasks(&self) -> impl Iterator<Item = TaskRow> {
        self.connector.status.tasks.iter().map(|task| {
            let figures = self.figures.iter().find(|it| it.task == task.id);
            TaskRow {
                id: task.id,
                state: task.state.clone(),
                worker: task.worker_id.clone(),
                records: figures.map(|it| it.records_out),
                records_per_second: figures.map(|it| it.records_out_rate),
                errors: figures.map(|it| it.errors),
                restarts: figures.map(|it| it.restarts),
                trace: self.trace(task),
                retrying_since: task.retrying.as_ref().map(|retrying| retrying.since.clone()),
                last_progress: task.last_progress.clone(),
            }
        })
    }
}

/// There are none if the workers do not track topics.
async fn used_topics(connect: &TargetConnect, path: &ConnectorPath) -> Vec<String> {
    type Used = BTreeMap<String, BTreeMap<String, Vec<String>>>;
    let used: Used = connect.get(&path.below("/topics")).await.unwrap_or_default();
    let mut topics = Vec::from_iter(used.into_values().filter_map(|mut it| it.remove("topics")).flatten());
    topics.sort_unstable();
    topics
}

/// One connector.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/connectors/{connector}", tag = "console",
    params(("cluster_id" = String, Path), ConnectorPath), responses((status = 200, body = ConnectorDetail)))]
pub async fn connector_detail(
    access: Access,
    Path(path): Path<ConnectorPath>,
) -> Result<Json<ConnectorDetail>, ApiError> {
    let connect = path.workers(&access, ConnectUse::States).await?;
    let query = ListQuery::default();
    let (reading, topics, lags, for_content) = tokio::join!(
        Reading::new(&access, connect, &path),
        used_topics(connect, &path),
        GroupLags::look(&access, &query),
        access.connect(ConnectUse::Control)
    );
    let reading = reading?;
    let Reading { connector, figures, secrets } = &reading;
    let has_headers = connector.value("errors.deadletterqueue.context.headers.enable");
    Ok(Json(ConnectorDetail {
        row: connector.row(&path.connector, figures, &lags, secrets.as_ref()),
        own_state: connector.status.connector.state.clone(),
        worker: connector.status.connector.worker_id.clone(),
        trace: reading.trace(&connector.status.connector),
        group: connector.group(&path.connector),
        dead_letter_topic: connector.value("errors.deadletterqueue.topic.name").map(str::to_owned),
        has_context_headers: has_headers.is_some_and(|text| text.eq_ignore_ascii_case("true")),
        dead_letters: connector
            .complete(figures)
            .iter()
            .map(|task| task.dead_letters)
            .reduce(u64::saturating_add),
        topics,
        failed: reading.tasks().filter(|task| task.trace.is_some()).collect(),
        troubled: reading.troubled(),
        failed_records: if for_content.is_ok() { reading.failed_records() } else { Vec::new() },
    }))
}

/// The tasks of a connector.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/connectors/{connector}/tasks", tag = "console",
    params(("cluster_id" = String, Path), ConnectorPath, ListQuery), responses((status = 200, body = List<TaskRow>)))]
pub async fn connector_task_rows(
    access: Access,
    Path(path): Path<ConnectorPath>,
    Params(query): Params<ListQuery>,
) -> Result<Answer<TaskRow>, ApiError> {
    let reading = Reading::new(&access, path.workers(&access, ConnectUse::States).await?, &path).await?;
    query.answer("tasks", reading.tasks().collect())
}
