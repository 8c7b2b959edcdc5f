//! The REST API as a function: a request and the state give an answer, and the records that must be written before it is sent.

mod compatibility;
mod configs;
mod deletion;
mod errors;
mod ids;
mod import;
mod matching;
mod modes;
mod parsing;
mod reading;
mod registration;
mod request;
mod storable;
mod views;

use std::cell::Cell;

use axum::http::Method;
use gateway::ApiError;
use serde::Serialize;
use serde_json::json;

pub use parsing::parse;
pub use request::Request;

use crate::record::Record;
use crate::state::State;

/// A request that has succeeded, once its records are in the topic.
#[derive(Debug, Default)]
pub struct Outcome {
    /// Empty for the status 204.
    pub body: Vec<u8>,
    pub records: Vec<Record>,
    /// Another context has answered, because the default one lacks the id or the subject. It may lack it only on this node.
    pub is_from_other_context: bool,
}

pub type Answer = Result<Outcome, ApiError>;

fn reply(body: impl Serialize) -> Answer {
    write(Vec::new(), body)
}

fn write(records: Vec<Record>, value: impl Serialize) -> Answer {
    let mut body = Vec::new();
    write_json(value, &mut body)?;
    Ok(Outcome { body, records, ..Outcome::default() })
}

fn write_json(value: impl Serialize, body: &mut Vec<u8>) -> Result<(), ApiError> {
    serde_json::to_writer(body, &value).map_err(|error| ApiError::new(500, error.to_string()))
}

/// A request and the state that answers it.
#[derive(Clone, Copy)]
struct Call<'a> {
    state: &'a State,
    request: &'a Request,
    used_other_context: &'a Cell<bool>,
}

/// The answer that any node can give to a request for a change: a schema that is registered again needs no record.
pub fn answer_without_change(state: &State, request: &Request) -> Option<Outcome> {
    match (&request.method, request.path().as_slice()) {
        (&Method::POST, ["subjects", subject, "versions"]) => {
            Call { state, request, used_other_context: &Cell::default() }.registered_before(subject)
        }
        _ => None,
    }
}

pub fn answer(state: &State, request: &Request) -> Answer {
    let used_other_context = Cell::default();
    let outcome = route(Call { state, request, used_other_context: &used_other_context })?;
    Ok(Outcome { is_from_other_context: used_other_context.get(), ..outcome })
}

fn route(call: Call) -> Answer {
    let request = call.request;
    let method = if request.method == Method::HEAD { "GET" } else { request.method.as_str() };
    match (method, request.path().as_slice()) {
        ("GET", ["schemas", "ids", id]) => call.by_id(id),
        ("GET", ["schemas", "ids", id, "schema"]) => call.text_by_id(id),
        ("GET", ["schemas", "ids", id, "subjects"]) => call.subjects_of_id(id),
        ("GET", ["schemas", "ids", id, "versions"]) => call.versions_of_id(id),
        ("GET", ["schemas", "guids", guid]) => call.by_guid(guid),
        ("GET", ["schemas", "guids", guid, "ids"]) => call.ids_of_guid(guid),
        ("GET", ["schemas", "types"]) => reply(["JSON", "PROTOBUF", "AVRO"]),
        ("GET", ["schemas"]) => call.schemas(),
        ("GET", ["subjects"]) => call.subjects(),
        ("POST", ["subjects", subject]) => call.look_up(subject),
        ("DELETE", ["subjects", subject]) => call.delete_subject(subject),
        ("GET", ["subjects", subject, "metadata"]) => call.by_metadata(subject),
        ("GET", ["subjects", subject, "versions"]) => call.version_numbers(subject),
        ("POST", ["subjects", subject, "versions"]) => call.register(subject),
        ("GET", ["subjects", subject, "versions", version]) => call.by_version(subject, version),
        ("DELETE", ["subjects", subject, "versions", version]) => call.delete_version(subject, version),
        ("GET", ["subjects", subject, "versions", version, "schema"]) => {
            call.text_by_version(subject, version)
        }
        ("GET", ["subjects", subject, "versions", version, "referencedby"]) => {
            call.referrers(subject, version)
        }
        ("POST", ["subjects", subject, "versions", version, "tags"]) => call.retag(subject, version),
        ("POST", ["compatibility", "subjects", subject, "versions"]) => call.test(subject, None),
        ("POST", ["compatibility", "subjects", subject, "versions", version]) => {
            call.test(subject, Some(version))
        }
        ("GET", ["config", scope @ ..]) if scope.len() < 2 => call.config(call.scope(scope)),
        ("PUT", ["config", scope @ ..]) if scope.len() < 2 => call.put_config(call.scope(scope)),
        ("DELETE", ["config", scope @ ..]) if scope.len() < 2 => call.delete_config(call.scope(scope)),
        ("GET", ["mode", scope @ ..]) if scope.len() < 2 => call.mode(call.scope(scope)),
        ("PUT", ["mode", scope @ ..]) if scope.len() < 2 => call.put_mode(call.scope(scope)),
        ("DELETE", ["mode", scope @ ..]) if scope.len() < 2 => call.delete_mode(call.scope(scope)),
        ("GET", ["contexts"]) => call.contexts(),
        ("DELETE", ["contexts", context]) => call.delete_context(context),
        ("GET" | "POST", []) => reply(json!({})),
        ("GET", ["v1", "metadata", "version"]) => {
            reply(json!({"version": env!("CARGO_PKG_VERSION"), "commitId": ""}))
        }
        ("GET", ["v1", "metadata", "deployment"]) => reply(json!({"attributes": []})),
        // Clients that ask for an association take the status 404 as "none", and use the topic's name.
        (_, [first, ..]) if first.starts_with("associations") => Err(ApiError::not_found(
            "This registry has no associations. Name the subject after its topic, such as orders-value.",
        )),
        (
            _,
            ["schemas" | "subjects" | "config" | "mode" | "contexts"] | ["subjects" | "config" | "mode", _],
        )
        | (_, ["subjects", _, "versions"] | ["subjects", _, "versions", _] | ["schemas", "ids", _]) => {
            Err(ApiError::new(405, "HTTP 405 Method Not Allowed"))
        }
        _ => Err(ApiError::not_found("HTTP 404 Not Found")),
    }
}

impl Call<'_> {
    /// The stored name of a subject in the path.
    fn subject(&self, name: &str) -> String {
        crate::subject::resolve(&self.request.context, name)
    }

    fn scope(&self, path: &[&str]) -> String {
        self.subject(path.first().unwrap_or(&""))
    }

    /// The subject for which the named one is an alias, or else the named one.
    fn aliased(&self, name: &str) -> String {
        let subject = self.subject(name);
        match self.state.configs.get(&subject).and_then(|config| config.alias.as_deref()) {
            Some(alias) if !alias.is_empty() => {
                crate::subject::resolve(crate::subject::context(&subject), alias)
            }
            _ => subject,
        }
    }

    /// Whether the path or the subject's name says which context must answer.
    fn has_fixed_context(&self, name: &str) -> bool {
        self.request.names_context || name.starts_with(":.")
    }

    /// The subject that answers a read.
    fn readable(&self, name: &str) -> String {
        let subject = self.aliased(name);
        let elsewhere =
            if self.has_fixed_context(name) { None } else { self.state.in_other_context(&subject) };
        elsewhere.inspect(|_| self.used_other_context.set(true)).unwrap_or(subject)
    }
}
