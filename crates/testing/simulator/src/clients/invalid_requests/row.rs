//! The rows of the tables: a request, the node to which it goes, and the error that it must get.

use protocol::{ErrorCode, Request, Str};

/// What is wrong with the request, the error that it must get, and the request.
pub type Row = (&'static str, ErrorCode, Call);

#[derive(Clone)]
pub struct Call {
    pub request: Request,
    /// The lowest and the highest version. The client draws one of them for each attempt.
    pub versions: (i16, i16),
    pub target: Target,
    /// A request that goes first on the same connection. Its answer is not checked.
    pub preceded_by: Option<Box<Request>>,
}

#[derive(Clone, PartialEq, Eq)]
pub enum Target {
    AnyBroker,
    /// The node with id 1, which leads `TOPIC`. All requests that need that topic go there, or to a coordinator.
    FirstBroker,
    /// The controllers' listener of any node. The client tries again if it needs the active controller.
    Controller,
    GroupCoordinator(Str),
    TransactionCoordinator(Str),
    ShareCoordinator,
}

/// A request to any broker, in the newest version of Kafka 4.3.
pub fn call(request: impl Into<Request>) -> Call {
    let request = request.into();
    let newest = request.api_key().previous_stable_versions().max;
    Call { request, versions: (newest, newest), target: Target::AnyBroker, preceded_by: None }
}

impl Call {
    pub fn versions(self, min: i16, max: i16) -> Call {
        Call { versions: (min, max), ..self }
    }

    pub fn to(self, target: Target) -> Call {
        Call { target, ..self }
    }

    pub fn after(self, request: impl Into<Request>) -> Call {
        Call { preceded_by: Some(Box::new(request.into())), ..self }
    }
}

/// Applies a row's change to a valid request.
pub fn changed<T>(mut valid: T, change: fn(&mut T)) -> T {
    change(&mut valid);
    valid
}

pub fn some(text: &str) -> Option<Str> {
    Some(text.into())
}

pub fn texts(all: &[&str]) -> Vec<Str> {
    all.iter().map(|text| Str::from(*text)).collect()
}

/// A text that the flexible versions can carry, but that is too long for a stored record. Kafka cannot parse such a
/// request and closes the connection, so the rows with this text have Barnabas' own error codes.
pub fn oversized() -> Str {
    "x".repeat(i16::MAX as usize + 1).into()
}
