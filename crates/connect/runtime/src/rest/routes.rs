//! The table of paths and methods.

use axum::http::Method;
use connect_cluster::{Error, TargetState};
use gateway::ConnectUse;

use super::not_found;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Route<'a> {
    About,
    Health,
    Prometheus,
    TaskMetrics,
    List,
    Create,
    Connector(&'a str, Action),
    Plugins,
    PluginConfig(&'a str),
    Validate(&'a str),
    Loggers,
    Logger(&'a str),
    SetLogger(&'a str),
}

/// What a request does with one connector.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    Info,
    Delete,
    Config,
    Put,
    Patch,
    Status,
    Topics,
    ResetTopics,
    SetState(TargetState),
    Restart,
    Acknowledge,
    Tasks,
    TaskStatus(u32),
    RestartTask(u32),
    Offsets,
    AlterOffsets,
    ResetOffsets,
    PutTasks,
    Fence,
}

const METHODS: [&str; 5] = ["GET", "PUT", "POST", "PATCH", "DELETE"];

impl<'a> Route<'a> {
    /// The error is 405 if another method has the path, and else 404.
    pub fn of(method: &Method, path: &[&'a str]) -> Result<Route<'a>, Error> {
        let method = if method == Method::HEAD { "GET" } else { method.as_str() };
        Route::find(method, path).ok_or_else(|| {
            match METHODS.iter().find_map(|other| Route::find(other, path)) {
                Some(_) => Error::new(405, "HTTP 405 Method Not Allowed"),
                None => not_found(),
            }
        })
    }

    fn find(method: &str, path: &[&'a str]) -> Option<Route<'a>> {
        Some(match (method, path) {
            ("GET", []) => Route::About,
            ("GET", ["health"]) => Route::Health,
            ("GET", ["metrics"]) => Route::Prometheus,
            ("GET", ["barnabas", "metrics"]) => Route::TaskMetrics,
            ("GET", ["connectors"]) => Route::List,
            ("POST", ["connectors"]) => Route::Create,
            (_, ["connectors", name, rest @ ..]) if !name.is_empty() => {
                Route::Connector(name, Action::find(method, rest)?)
            }
            ("GET", ["connector-plugins"]) => Route::Plugins,
            ("GET", ["connector-plugins", name, "config"]) => Route::PluginConfig(name),
            ("PUT", ["connector-plugins", name, "config", "validate"]) => Route::Validate(name),
            ("GET", ["admin", "loggers"]) => Route::Loggers,
            ("GET", ["admin", "loggers", name]) => Route::Logger(name),
            ("PUT", ["admin", "loggers", name]) => Route::SetLogger(name),
            _ => return None,
        })
    }

    /// Whether only other workers send the request. Their signature takes the place of a login.
    pub fn is_internal(self) -> bool {
        matches!(self, Route::Connector(_, Action::PutTasks | Action::Fence))
    }

    pub fn is_for_admins(self) -> bool {
        matches!(self, Route::Loggers | Route::Logger(_) | Route::SetLogger(_))
    }
}

impl Action {
    fn find(method: &str, path: &[&str]) -> Option<Action> {
        Some(match (method, path) {
            ("GET", []) => Action::Info,
            ("DELETE", []) => Action::Delete,
            ("GET", ["config"]) => Action::Config,
            ("PUT", ["config"]) => Action::Put,
            ("PATCH", ["config"]) => Action::Patch,
            ("GET", ["status"]) => Action::Status,
            ("GET", ["topics"]) => Action::Topics,
            ("PUT", ["topics", "reset"]) => Action::ResetTopics,
            ("PUT", ["pause"]) => Action::SetState(TargetState::Paused),
            ("PUT", ["resume"]) => Action::SetState(TargetState::Started),
            ("PUT", ["stop"]) => Action::SetState(TargetState::Stopped),
            ("POST", ["restart"]) => Action::Restart,
            ("POST", ["warnings", "acknowledge"]) => Action::Acknowledge,
            ("GET", ["tasks"]) => Action::Tasks,
            ("GET", ["tasks", task, "status"]) => Action::TaskStatus(task.parse().ok()?),
            ("POST", ["tasks", task, "restart"]) => Action::RestartTask(task.parse().ok()?),
            ("GET", ["offsets"]) => Action::Offsets,
            ("PATCH", ["offsets"]) => Action::AlterOffsets,
            ("DELETE", ["offsets"]) => Action::ResetOffsets,
            ("POST", ["tasks"]) => Action::PutTasks,
            ("PUT", ["fence"]) => Action::Fence,
            _ => return None,
        })
    }
}

/// What a request needs at least. A validation counts as a change, because it reads files and variables. Other reads
/// leave out what their caller may not see.
pub fn needed_right(method: &Method, route: Route<'_>) -> ConnectUse {
    match route {
        _ if !method.is_safe() => ConnectUse::Control,
        Route::Connector(_, Action::Config | Action::Tasks | Action::Offsets) => ConnectUse::Configs,
        _ => ConnectUse::States,
    }
}
