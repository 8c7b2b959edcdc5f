//! What a command adds to standard error when it is not called by Kafka's name. `kafka-*` keeps Kafka's output.

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use client::{Error, ErrorCode, Properties};
use cluster_jobs::permissions::{self, Needs, Resource};

use crate::{connecting, flags, tool_exit};

/// A global flag is enough, because a process runs only one tool.
static IS_OWN: AtomicBool = AtomicBool::new(false);
static LAST_DENIAL: Mutex<Option<(ErrorCode, String)>> = Mutex::new(None);
static CLIENTS: Mutex<BTreeSet<Properties>> = Mutex::new(BTreeSet::new());

pub fn set(is_own: bool) {
    IS_OWN.store(is_own, Ordering::Relaxed);
}

pub fn is_running() -> bool {
    IS_OWN.load(Ordering::Relaxed)
}

pub fn warn(warning: Option<String>) {
    if let Some(warning) = warning
        && is_running()
    {
        eprintln!("WARN {warning}");
    }
}

/// Kafka's tools do not say which partition is missing.
pub fn with_kafka_text(error: Error) -> Error {
    match error.code() {
        Some(code @ ErrorCode::UnknownTopicOrPartition) if !is_running() => Error::Broker(code, None),
        _ => error,
    }
}

/// Called where an error becomes text.
pub fn note_denial(error: &Error) {
    if let Some(code) = error.code().filter(|code| Resource::denied_by(*code).is_some()) {
        *LAST_DENIAL.lock().unwrap_or_else(PoisonError::into_inner) = Some((code, error.to_string()));
    }
}

pub fn take_denial() -> Option<(ErrorCode, String)> {
    LAST_DENIAL.lock().unwrap_or_else(PoisonError::into_inner).take()
}

/// Called where a client is made.
pub fn note_client(properties: &Properties) {
    CLIENTS.lock().unwrap_or_else(PoisonError::into_inner).insert(properties.clone());
}

/// Puts the user's name into a grant command, unless the tool's clients have different users.
pub fn for_caller(text: &str) -> String {
    let mut users =
        Vec::from_iter(CLIENTS.lock().unwrap_or_else(PoisonError::into_inner).iter().map(connecting::caller));
    users.dedup();
    match &users[..] {
        [Some(user)] => permissions::for_user(text, user),
        _ => text.to_owned(),
    }
}

/// Runs a tool. `None` if there is no such tool.
pub fn call(tool: &str, arguments: &[String]) -> Option<ExitCode> {
    let code = crate::find(tool)?(arguments.to_vec());
    if code != ExitCode::SUCCESS || tool_exit::has_failed() {
        explain_denial(tool, arguments);
    }
    Some(code)
}

/// Names the missing permission, if a failed tool was denied something.
pub fn explain_denial(tool: &str, arguments: &[String]) {
    let Some((code, message)) = take_denial() else {
        return;
    };
    let Some(mut needs) = Needs::of_command(tool, arguments) else { return };
    // Of several names, any one may be the denied one.
    let only = |flag: &str| {
        let count = arguments.iter().filter(|word| word.split('=').next() == Some(flag)).count();
        if count == 1 { flags::value_of(arguments, flag) } else { None }
    };
    let topic = only("--topic").or(only("--entity-name")).map(|name| name.replace("\\.", "."));
    needs.topic = topic.as_deref();
    needs.group = only("--group").or(only("--entity-name"));
    needs.transactional_id = only("--transactional-id").or(only("--transactionalId"));
    if is_running()
        && let Some(hint) = needs.hint(code, &message)
    {
        eprintln!("{}", for_caller(&hint));
    }
}

/// Adds the missing permission to the error of a step that does the job of another tool.
pub fn explained(error: Error, tool: &str, flag: &str, topic: Option<&str>) -> Error {
    let (Some(code), Some(mut needs)) = (error.code(), Needs::of_command(tool, &[flag.to_owned()])) else {
        return error;
    };
    needs.topic = topic;
    Error::Broker(code, Some(for_caller(&needs.explain(code, error.to_string()))))
}
