//! `barnabas connectors`: the connectors of any worker with Kafka Connect's REST API.

use std::process::ExitCode;
use std::time::Duration;

use barnabas_schema_client::escape;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use client::Properties;
use http_client::http::Request;
use http_client::{Client, Options};
use serde_json::{Value, json};

use crate::options::{CommandLine, Parsed, flag, text};
use crate::output::{say, table};
use crate::services::{self, CONNECT_URL, Purpose, Service};
use crate::{ToolExit, connecting, connectors_check};

/// A change waits for a rebalance. The workers give up after 90 s.
const TIMEOUT: Duration = Duration::from_secs(100);
const RESPONSE_BYTES_MAX: u64 = 64 << 20;

/// The verbs that are one request about a connector: its method, the end of its path, and what has happened.
const CHANGES: [(&str, &str, &str, &str); 5] = [
    ("pause", "PUT", "/pause", "Pausing"),
    ("resume", "PUT", "/resume", "Resuming"),
    ("stop", "PUT", "/stop", "Stopping"),
    ("restart", "POST", "/restart?includeTasks=true", "Restarting"),
    ("delete", "DELETE", "", "Deleted"),
];

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "connectors",
    about: "Manages the connectors of Kafka Connect.",
    options: &[
        flag("list", "Lists the connectors."),
        flag("plugins", "Lists the classes of connectors."),
        flag("check", "Lists the connectors of a 0.5.0 worker that would stop after an upgrade."),
        flag("describe", "Shows a connector."),
        flag("create", "Creates a connector."),
        flag("update", "Changes a connector."),
        flag("pause", "Pauses a connector."),
        flag("resume", "Resumes a connector."),
        flag("stop", "Stops a connector."),
        flag("restart", "Restarts a connector."),
        flag("acknowledge", "Takes a connector's warnings out of the alerts until they get worse."),
        flag("delete", "Deletes a connector."),
        text("connector", "name", "The connector."),
        text("file", "file", "With --create or --update: the whole config, as properties or JSON."),
        text("config", "key=value", "With --create or --update: a key of the config. Can be repeated."),
        text("delete-config", "key", "With --update: removes a key. Can be repeated."),
        text(
            "warning",
            "id",
            "With --acknowledge: only this warning. describe shows the ids. Can be repeated.",
        ),
        flag("ongoing", "With --acknowledge: a higher count does not bring the warning back."),
        flag("json", "Prints JSON."),
        services::CONNECT_OPTION,
        services::SERVERS_OPTION,
        text("command-config", "file", "Properties of the client."),
    ],
    examples: &[
        "list",
        "create orders-to-s3 --file sink.json",
        "create lines --config connector.class=FileStreamSource file=/tmp/in.txt topic=lines",
        "update lines --config topic=other",
        "update orders-to-s3 --file sink.json",
        "check --connect-url http://old-worker:8083",
        "describe lines",
        "restart lines",
        "acknowledge lines",
        "acknowledge orders-to-s3 --warning 5f0c2a9e --ongoing",
    ],
};

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

/// The names of the connectors, for completion.
pub fn names(arguments: &[String]) -> Result<Value, ToolExit> {
    let found =
        services::find(&Parsed::parse(COMMAND_LINE.options, arguments)?, Service::Connect, Purpose::Read)?;
    Worker::from_properties(&found.properties)?.call("GET", "/connectors", None)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    let only_reads = ["list", "plugins", "check", "describe"].iter().any(|verb| parsed.has(verb));
    let purpose = if only_reads { Purpose::Read } else { Purpose::Change };
    let worker = Worker::from_properties(&services::find(parsed, Service::Connect, purpose)?.accept())?;
    let as_json = parsed.has("json");
    if parsed.has("list") {
        return list(&worker, as_json);
    }
    if parsed.has("check") {
        return connectors_check::run(&worker, as_json);
    }
    if parsed.has("plugins") {
        let plugins = worker.call("GET", "/connector-plugins", None)?;
        table(&["class", "type", "version"], plugins.as_array().cloned().unwrap_or_default(), as_json);
        return Ok(());
    }
    let name = parsed.required("connector")?;
    let path = format!("/connectors/{}", escape(name));
    if let Some((_, method, end, done)) = CHANGES.iter().find(|(verb, ..)| parsed.has(verb)) {
        worker.call(method, &format!("{path}{end}"), None)?;
        say!("{done} connector {name}.");
    } else if parsed.has("acknowledge") {
        acknowledge(parsed, &worker, name, &path)?;
    } else if parsed.has("create") {
        warn(&worker.call("POST", "/connectors", Some(&creation(parsed, name)?))?);
        say!("Created connector {name}. To see whether it runs: barnabas connectors describe {name}");
    } else if parsed.has("update") && parsed.has("file") {
        replace(parsed, &worker, name, &path)?;
    } else if parsed.has("update") {
        let mut patch = json!(configs(parsed)?);
        for key in parsed.values("delete-config") {
            patch[key] = Value::Null;
        }
        if patch == json!({}) {
            return Err(ToolExit::error("Name a change: --file, --config or --delete-config."));
        }
        if parsed.has("delete-config") {
            let connector = worker.call("GET", &path, None)?;
            for key in parsed.values("delete-config") {
                if connector["config"].get(key).is_none() {
                    eprintln!("WARN The connector {name} has no key {key} to delete.");
                }
            }
        }
        warn(&worker.call("PATCH", &format!("{path}/config"), Some(&patch))?);
        say!("Changed connector {name}.");
    } else {
        let mut status = worker.call("GET", &format!("{path}/status"), None)?;
        status["config"] = worker.call("GET", &path, None)?["config"].take();
        match as_json {
            true => say!("{status:#}"),
            false => describe(&status),
        }
    }
    Ok(())
}

fn acknowledge(parsed: &Parsed, worker: &Worker, name: &str, path: &str) -> Result<(), ToolExit> {
    let mut body = json!({"ongoing": parsed.has("ongoing")});
    if parsed.has("warning") {
        body["ids"] = json!(parsed.values("warning"));
    }
    let response = match worker.call("POST", &format!("{path}/warnings/acknowledge"), Some(&body)) {
        Err(ToolExit::Error(text)) if text.ends_with("HTTP 404 Not Found") => {
            let advice = "Name a worker of Barnabas that is newer than 0.4 with --connect-url";
            return Err(ToolExit::error(format!("This worker cannot acknowledge warnings. {advice}.")));
        }
        response => response?,
    };
    let warnings = response["acknowledged"].as_array().map_or(&[][..], Vec::as_slice);
    if parsed.has("json") {
        say!("{response:#}");
    } else if warnings.is_empty() {
        say!("The connector {name} has no warnings to acknowledge.");
    } else {
        for text in warnings.iter().filter_map(|warning| warning["text"].as_str()) {
            say!("Acknowledged: {text}");
        }
    }
    Ok(())
}

/// Replaces the whole config by that of `--file`.
fn replace(parsed: &Parsed, worker: &Worker, name: &str, path: &str) -> Result<(), ToolExit> {
    // This also keeps PUT from creating a connector with a misspelled name.
    let before = worker.call("GET", path, None)?;
    let mut body = creation(parsed, name)?;
    let mut config = body["config"].take();
    for member in keys(&body).filter(|member| !["name", "config"].contains(member)) {
        eprintln!("WARN The file's {member} has no effect on an existing connector.");
    }
    for key in parsed.values("delete-config") {
        if config.as_object_mut().and_then(|config| config.remove(key)).is_none() {
            eprintln!("WARN The file has no key {key} to delete.");
        }
    }
    warn(&worker.call("PUT", &format!("{path}/config"), Some(&config))?);
    say!("Changed connector {name}.");
    let removed: Vec<&str> = keys(&before["config"]).filter(|key| config.get(key).is_none()).collect();
    if !removed.is_empty() {
        say!("Removed keys: {}", removed.join(", "));
    }
    Ok(())
}

fn keys(object: &Value) -> impl Iterator<Item = &str> {
    object.as_object().into_iter().flatten().map(|(key, _)| key.as_str())
}

/// Barnabas' workers add warnings to Kafka's responses, such as one for a misspelled key.
fn warnings(response: &Value) -> impl Iterator<Item = &str> {
    response["warnings"].as_array().into_iter().flatten().filter_map(Value::as_str)
}

pub fn warn(response: &Value) {
    for warning in warnings(response) {
        eprintln!("WARN {warning}");
    }
}

/// The status of the connector itself, with the same fields as that of a task.
pub fn own_status(status: &Value) -> Value {
    let parts = [&status["connector"], &status["connector_health"]];
    Value::Object(parts.into_iter().filter_map(Value::as_object).flat_map(Clone::clone).collect())
}

fn list(worker: &Worker, as_json: bool) -> Result<(), ToolExit> {
    let all = worker.call("GET", "/connectors?expand=status", None)?;
    let mut rows = Vec::new();
    for (name, connector) in all.as_object().into_iter().flatten() {
        let status = &connector["status"];
        let tasks = status["tasks"].as_array().map_or(&[][..], Vec::as_slice);
        let own = own_status(status);
        let parts = || tasks.iter().chain([&own]);
        rows.push(json!({
            "name": name,
            "type": status["type"],
            "state": state(&own, tasks),
            "connector_state": own["state"],
            "tasks": tasks.len(),
            "failed_tasks": tasks.iter().filter(|task| task["state"] == "FAILED").count(),
            "retrying": parts().filter(|part| part["retrying"].is_object()).count(),
            "warnings": parts().flat_map(warnings).count(),
        }));
    }
    rows.sort_by_key(|row| row["name"].to_string());
    table(&["name", "type", "state", "tasks", "failed_tasks", "retrying", "warnings"], rows, as_json);
    Ok(())
}

/// The state of a connector together with its tasks. Kafka calls a connector `RUNNING` even if all its tasks have failed.
fn state<'a>(connector: &'a Value, tasks: &'a [Value]) -> &'a str {
    let parts = || [connector].into_iter().chain(tasks);
    let states = || parts().map(|part| part["state"].as_str().unwrap_or("UNKNOWN"));
    match states().find(|state| *state != "RUNNING") {
        _ if states().any(|state| state == "FAILED") => "FAILED",
        Some(other) => other,
        None if parts().any(|part| part["retrying"].is_object()) => "RETRYING",
        None if tasks.is_empty() => "NO_TASKS",
        None => "RUNNING",
    }
}

fn describe(status: &Value) {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let tasks = status["tasks"].as_array().into_iter().flatten();
    let tasks = tasks.map(|task| (format!("Task {}", task["id"]), task));
    let own = own_status(status);
    for (title, part) in [("Connector".to_owned(), &own)].into_iter().chain(tasks) {
        say!("{title}: {} on {}", text(&part["state"]), text(&part["worker_id"]));
        for line in text(&part["trace"]).lines() {
            say!("  {line}");
        }
        let retrying = &part["retrying"];
        if retrying.is_object() {
            say!("  Retrying since {}: {}", text(&retrying["since"]), text(&retrying["cause"]));
        }
        for (index, warning) in warnings(part).enumerate() {
            let id = part["warning_ids"][index].as_str().map(|id| format!(" (id {id})")).unwrap_or_default();
            say!("  Warning: {warning}{id}");
        }
        for warning in part["acknowledged_warnings"].as_array().into_iter().flatten() {
            say!("  Acknowledged: {}", text(warning));
        }
    }
    say!("Config:");
    for (key, value) in status["config"].as_object().into_iter().flatten() {
        say!("  {key}={}", text(value));
    }
}

fn configs(parsed: &Parsed) -> Result<Properties, ToolExit> {
    connecting::key_values(&parsed.values("config"), false)
        .map_err(|stop| ToolExit::Error(stop.into_message()))
}

/// The body of `POST /connectors`. For a new connector, the name on the command line replaces the file's.
fn creation(parsed: &Parsed, name: &str) -> Result<Value, ToolExit> {
    let mut body = parsed.value("file")?.map_or_else(|| Ok(json!({})), read_file)?;
    if !body["config"].is_object() {
        body = json!({ "config": body });
    }
    // The output of `describe --json` and of `GET /connectors/NAME` has these too, which Kafka refuses here.
    if let Some(members) = body.as_object_mut() {
        members
            .retain(|name, _| !["connector", "connector_health", "tasks", "type"].contains(&name.as_str()));
    }
    for (key, value) in configs(parsed)? {
        body["config"][key] = value.into();
    }
    if parsed.has("update")
        && let Some(other) = body["config"]["name"].as_str().or(body["name"].as_str())
        && other != name
    {
        return Err(ToolExit::error(format!(
            "The file is for the connector {other}. To use it for {name} anyway, add --config name={name}"
        )));
    }
    body["name"] = name.into();
    body["config"]["name"] = name.into();
    Ok(body)
}

/// Reads properties, a JSON object of them, or the body of `POST /connectors`.
fn read_file(path: &str) -> Result<Value, ToolExit> {
    let failed = |reason: &dyn std::fmt::Display| ToolExit::error(format!("{path}: {reason}"));
    let bytes = std::fs::read(path).map_err(|error| failed(&error))?;
    if let Some(loss) = crate::properties_losses(&bytes).first() {
        return Err(failed(&format!("{loss}.")));
    }
    if !text::decode(&bytes).is_ok_and(|text| text::trim(&text).starts_with(['{', '['])) {
        return Ok(json!(connecting::parse_properties(path, &bytes).map_err(|error| failed(&error))?));
    }
    let json = text::json::parse(&bytes).map_err(|fault| failed(&fault))?;
    if json.is_object() { Ok(json) } else { Err(failed(&"the file must hold one JSON object")) }
}

/// Redirects are not followed, so a login reaches only the configured URL.
pub struct Worker {
    client: Client,
    url: String,
    authorization: Option<String>,
}

impl Worker {
    /// `properties` must have `connect.url`.
    pub fn from_properties(properties: &Properties) -> Result<Worker, ToolExit> {
        let own = properties.iter().filter_map(|(key, value)| Some((key.strip_prefix("connect.")?, value)));
        let own: Properties = own.map(|(key, value)| (key.to_owned(), value.trim().to_owned())).collect();
        // Each worker passes requests on to the right one.
        let url = own["url"].split(',').next().unwrap_or_default().trim().trim_end_matches('/').to_owned();
        if !url.starts_with("http://") && !url.starts_with("https://") || url.contains('@') {
            return Err(ToolExit::error(format!(
                "{CONNECT_URL} must be a URL such as {}. Credentials go into connect.basic.auth.user.info.",
                Service::Connect.default_url()
            )));
        }
        let trust = url.starts_with("https:").then(|| tls::ClientTls::load(&own)).transpose();
        let trust = trust.map_err(|error| ToolExit::error(format!("connect.ssl.*: {error}")))?;
        let basic =
            own.get("basic.auth.user.info").map(|login| format!("Basic {}", BASE64_STANDARD.encode(login)));
        Ok(Worker {
            client: Client::new(Options { tls: trust.map(|trust| trust.config), ..Options::default() }),
            url,
            authorization: basic
                .or_else(|| own.get("bearer.auth.token").map(|token| format!("Bearer {token}"))),
        })
    }

    pub fn call(&self, method: &str, path: &str, body: Option<&Value>) -> Result<Value, ToolExit> {
        let unreachable = |reason| ToolExit::error(format!("{reason}. A node runs it with --connect."));
        self.send(method, path, body, TIMEOUT).map_err(unreachable)?.map_err(ToolExit::Error)
    }

    /// The outer error says why there is no response, and the inner one is the worker's refusal.
    pub fn send(
        &self,
        method: &str,
        path: &str,
        body: Option<&Value>,
        timeout: Duration,
    ) -> Result<Result<Value, String>, String> {
        let url = &self.url;
        let mut request = Request::builder().method(method).uri(format!("{url}{path}"));
        request = request.header("content-type", "application/json");
        if let Some(authorization) = &self.authorization {
            request = request.header("authorization", authorization);
        }
        let unreachable = |error: http_client::Error| format!("Connect at {url} does not respond: {error}");
        let body = body.map(Value::to_string);
        let response =
            self.client.send(request, body.as_deref().map(str::as_bytes), timeout).map_err(unreachable)?;
        let status = response.status();
        let bytes = response.into_body().read(RESPONSE_BYTES_MAX).map_err(unreachable)?;
        let outcome = match serde_json::from_slice::<Value>(&bytes) {
            _ if status.is_success() && bytes.is_empty() => Ok(json!({})),
            Ok(answer)
                if status.is_success() && (answer.is_object() || !path.starts_with("/connectors/")) =>
            {
                Ok(answer)
            }
            Ok(ref answer) if let Some(message) = answer["message"].as_str() => {
                Err(format!("Connect responds with {status}: {message}"))
            }
            _ if status == 400 && url.starts_with("http:") => {
                Err(format!("{url} responds with {status}, so it may need https."))
            }
            _ => Err(format!("{url} responds with {status}, and not as Kafka Connect does.")),
        };
        Ok(outcome.map_err(|text| services::denials::explain(Service::Connect, status.as_u16(), text)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_state_includes_the_tasks() {
        let part = |state: &str| match state {
            "RETRYING" => json!({ "state": "RUNNING", "retrying": {} }),
            state => json!({ "state": state }),
        };
        for (connector, tasks, expected) in [
            ("RUNNING", &["RUNNING"][..], "RUNNING"),
            ("RUNNING", &["RUNNING", "UNASSIGNED", "FAILED"], "FAILED"),
            ("RUNNING", &["RUNNING", "RETRYING"], "RETRYING"),
            ("RUNNING", &["UNASSIGNED"], "UNASSIGNED"),
            ("RUNNING", &[], "NO_TASKS"),
            ("PAUSED", &["RETRYING"], "PAUSED"),
            ("STOPPED", &[], "STOPPED"),
        ] {
            let tasks: Vec<Value> = tasks.iter().map(|state| part(state)).collect();
            assert_eq!(state(&part(connector), &tasks), expected, "{connector} {tasks:?}");
        }
    }
}
