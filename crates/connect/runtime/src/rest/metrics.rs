//! The numbers of tasks: `/metrics` has this worker's for Prometheus, and `/barnabas/metrics` has all workers' as JSON.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{Display, Write};
use std::time::Duration;

use axum::http::request::Parts;
use connect_cluster::{ConnectorStatus, Error, Health, Herder, State};
use connect_worker::TaskMetrics;
use futures_util::future::join_all;
use gateway::ConnectUse;
use serde_json::{Value, json};

use super::Api;
use super::call::{Call, Outcome, answer, escape};
use super::peers::{signature_of, signed_text};

/// How long another worker may take to answer.
const PEER_TIME: Duration = Duration::from_secs(2);

type Counter = (&'static str, &'static str, fn(&TaskMetrics) -> u64);

const COUNTERS: [Counter; 11] = [
    ("records_in", "Records that the task has polled from its source or read from Kafka.", |it| {
        it.records_in
    }),
    ("records_out", "Records that Kafka has acknowledged or the sink has accepted.", |it| it.records_out),
    ("bytes", "Bytes of keys and values in Kafka.", |it| it.bytes),
    ("records_filtered", "Records that transforms have dropped.", |it| it.records_filtered),
    ("records_skipped", "Records that were skipped after an error.", |it| it.records_skipped),
    ("errors", "Errors of single records.", |it| it.errors),
    ("retries", "Operations that were tried again.", |it| it.retries),
    ("dead_letters", "Records written to the dead letter queue (DLQ).", |it| it.dead_letters),
    ("commits", "Commits of offsets.", |it| it.commits),
    ("failed_commits", "Commits of offsets that have failed.", |it| it.failed_commits),
    ("restarts", "Automatic restarts after a failure.", |it| it.restarts),
];

type ConnectorGauge = (&'static str, &'static str, fn(&ConnectorStatus) -> usize);

const CONNECTOR_GAUGES: [ConnectorGauge; 4] = [
    ("tasks", "The tasks of the connector on all workers.", |it| it.tasks.len()),
    ("warnings", "The unacknowledged warnings of the connector itself and of its stopped tasks.", |it| {
        it.connector.warnings.open.len()
    }),
    ("retrying", "Whether the attempts of the connector itself fail.", |it| {
        it.connector.retrying.is_some().into()
    }),
    ("failed_permanently", "Whether the connector waits for the operator to restart it.", |it| {
        it.connector.permanent.into()
    }),
];

/// A task without a value has no sample.
type TaskGauge = (&'static str, &'static str, fn(&TaskMetrics) -> Option<i64>);

const TASK_GAUGES: [TaskGauge; 4] = [
    ("warnings", "The unacknowledged warnings of the task.", |it| it.warnings.try_into().ok()),
    ("failed_permanently", "Whether the task waits for the operator to restart it.", |it| {
        Some(it.permanent.into())
    }),
    ("retrying_since_timestamp_seconds", "Since when the task's attempts fail.", |it| {
        Some(it.retrying_since_ms? / 1000)
    }),
    ("last_progress_timestamp_seconds", "When the task has last delivered a record.", |it| {
        Some(it.last_progress_ms? / 1000)
    }),
];

async fn statuses(herder: &Herder, only: Option<&String>) -> Result<Vec<ConnectorStatus>, Error> {
    let mut statuses = Vec::new();
    for name in herder.connectors().await?.iter().filter(|name| only.is_none_or(|only| only == *name)) {
        statuses.extend(herder.connector_status(name).await.ok());
    }
    Ok(statuses)
}

/// `?connector=NAME` selects one connector. `?forward=false` leaves the other workers out.
pub async fn of_tasks(api: &Api, herder: &Herder, call: &Call) -> Outcome {
    let only = call.parameter("connector");
    let (mut tasks, mut unreachable) = (own_tasks(api, herder, only.as_ref()), Vec::new());
    if call.flag("forward") != Some(false) {
        let statuses = statuses(herder, only.as_ref()).await?;
        let assigned =
            statuses.iter().flat_map(|it| &it.tasks).filter(|task| task.state != State::Unassigned);
        let others: BTreeSet<&str> = assigned
            .map(|task| &*task.worker_id)
            .filter(|id| *id != api.worker_id() && !id.contains('/'))
            .collect();
        let query = only.map(|name| format!("&connector={}", escape(&name))).unwrap_or_default();
        let path = format!("/barnabas/metrics?forward=false{query}");
        let answers = join_all(others.iter().map(|id| api.peers.get(herder, id, &path, PEER_TIME))).await;
        for (id, answer) in others.iter().zip(answers) {
            match answer {
                Ok(answer) => tasks.extend(answer.body["tasks"].as_array().into_iter().flatten().cloned()),
                Err(error) => unreachable.push(json!({"worker_id": id, "reason": error.to_string()})),
            }
        }
    }
    let failures = tasks.iter_mut().filter_map(|task| task.get_mut("last_failure"));
    let failures: Vec<_> = failures.filter(|failure| !failure.is_null()).collect();
    // A failed record and its error show data. A caller that may change connectors can copy any topic anyway.
    if !failures.is_empty()
        && !is_from_worker(api, herder, &call.head)
        && !api.allows(&call.head, ConnectUse::Control).await?
    {
        for failure in failures {
            *failure = Value::Null;
        }
    }
    answer(200, json!({"tasks": tasks, "unreachable": unreachable}))
}

/// Whether another worker of the group has signed this request for the numbers of tasks.
pub fn is_from_worker(api: &Api, herder: &Herder, head: &Parts) -> bool {
    let text = signed_text(&api.worker_id(), head.uri.path_and_query().map_or("", |it| it.as_str()));
    signature_of(&head.headers).is_some_and(|signature| herder.is_signed(&text, &signature))
}

fn own_tasks(api: &Api, herder: &Herder, only: Option<&String>) -> Vec<Value> {
    let mut tasks = herder.task_metrics();
    tasks.retain(|task| only.is_none_or(|only| *only == task.connector));
    let with_worker = |task: &TaskMetrics| {
        let mut json = json!(task);
        json["worker_id"] = json!(api.worker_id());
        json
    };
    tasks.iter().map(with_worker).collect()
}

pub async fn prometheus(api: &Api, herder: &Herder) -> String {
    let mut out = String::new();
    let tasks = herder.task_metrics();
    let group = herder.group();
    let is_healthy = herder.health() == Health::Healthy;
    for (name, help, value) in [
        ("healthy", "Whether the worker handles requests.", u64::from(is_healthy)),
        ("leader", "Whether the worker leads its group.", group.is_leader.into()),
        ("rebalancing", "Whether a rebalance is under way.", group.is_rebalancing.into()),
        ("rebalances_total", "Rebalances that the worker has completed.", group.rebalances),
        ("connectors", "Connectors on this worker.", herder.worker().connectors().len() as u64),
        ("tasks", "Tasks on this worker.", tasks.len() as u64),
    ] {
        family(&mut out, &format!("worker_{name}"), help, vec![(String::new(), value)]);
    }
    let statuses =
        if is_healthy { tokio::time::timeout(PEER_TIME, statuses(herder, None)).await.ok() } else { None };
    let own = statuses.iter().flatten().flatten().filter(|it| it.connector.worker_id == api.worker_id());
    let own: Vec<&ConnectorStatus> = own.collect();
    let states = own
        .iter()
        .map(|it| (format!("connector={},state={}", label(&it.name), label(it.connector.state.name())), 1));
    family(
        &mut out,
        "connector_state",
        "1 for the state of each connector on this worker.",
        states.collect(),
    );
    for (name, help, value) in CONNECTOR_GAUGES {
        let samples = own.iter().map(|it| (format!("connector={}", label(&it.name)), value(it))).collect();
        family(&mut out, &format!("connector_{name}"), help, samples);
    }
    for (name, help, value) in TASK_GAUGES {
        let samples = tasks.iter().filter_map(|task| Some((labels(task), value(task)?))).collect();
        family(&mut out, &format!("task_{name}"), help, samples);
    }
    let states = tasks.iter().map(|task| (format!("{},state={}", labels(task), label(&task.state)), 1));
    family(&mut out, "task_state", "1 for the state of each task on this worker.", states.collect());
    for (name, help, value) in COUNTERS {
        let samples = tasks.iter().map(|task| (labels(task), value(task))).collect();
        family(&mut out, &format!("task_{name}_total"), help, samples);
    }
    for (name, samples) in gauges(&tasks) {
        family(&mut out, &format!("plugin_{name}"), "A number that the connector's plugin reports.", samples);
    }
    out
}

/// The samples of the plugins' own numbers, by name.
fn gauges(tasks: &[TaskMetrics]) -> BTreeMap<String, Vec<(String, f64)>> {
    let plain = |name: &str| name.replace(|it: char| !it.is_ascii_alphanumeric(), "_");
    let mut families: BTreeMap<String, Vec<_>> = BTreeMap::new();
    for (task, gauge) in tasks.iter().flat_map(|task| task.gauges.iter().map(move |gauge| (task, gauge))) {
        let own: String =
            gauge.labels.iter().map(|(key, value)| format!(",{}={}", plain(key), label(value))).collect();
        families.entry(plain(&gauge.name)).or_default().push((labels(task) + &own, gauge.value));
    }
    families
}

fn labels(task: &TaskMetrics) -> String {
    format!("connector={},task=\"{}\"", label(&task.connector), task.task)
}

fn family(out: &mut String, name: &str, help: &str, samples: Vec<(String, impl Display)>) {
    let kind = if name.ends_with("_total") { "counter" } else { "gauge" };
    let name = format!("barnabas_connect_{name}");
    let _ = writeln!(out, "# HELP {name} {help}\n# TYPE {name} {kind}");
    for (labels, value) in samples {
        let _ = if labels.is_empty() {
            writeln!(out, "{name} {value}")
        } else {
            writeln!(out, "{name}{{{labels}}} {value}")
        };
    }
}

fn label(value: &str) -> String {
    format!("\"{}\"", value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n"))
}
