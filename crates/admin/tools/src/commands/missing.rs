//! The errors for a name that does not exist. Each names a near miss among what the user may list, and the next command.

use client::{Admin, Error, ErrorCode};
use cluster_jobs::permissions::is_plain;
use metadata::configs::{Scope, registry};

use super::printable;
use crate::{ToolExit, consumer_groups, spelling};

/// `noun` is singular, and its plural is the command that lists the names.
pub fn among<'a>(noun: &str, typed: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    let missing = format!("The {noun} '{}' does not exist.", printable(typed));
    format!("{missing} {}To see the {noun}s: barnabas {noun}s list", near_miss(typed, known))
}

/// A sentence and a space, or nothing.
pub fn near_miss<'a>(typed: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    let meant = spelling::closest(typed, known.into_iter().filter(|name| *name != typed));
    meant.map_or_else(String::new, |meant| format!("Did you mean '{}'? ", printable(meant)))
}

pub async fn topic(admin: &Admin, typed: &str) -> ToolExit {
    let topics = admin.metadata(None).await.map(|metadata| metadata.topics).unwrap_or_default();
    let near_miss = near_miss(typed, topics.iter().filter_map(|topic| topic.name.as_deref()));
    let name = if is_plain(typed) { typed } else { "NAME" };
    ToolExit::error(format!(
        "The topic '{}' does not exist. {near_miss}To create it: barnabas topics create {name}",
        printable(typed)
    ))
}

/// Adds a near miss to a broker's refusal of a topic's configs, which are given as `key=value`. Only the broker decides
/// what is unknown, because it may have configs that Barnabas lacks.
pub fn config(error: Error, configs: &[&str]) -> Error {
    let known = || registry::all(Scope::Topic).filter(|config| !config.internal).map(|config| config.name);
    let text = error.to_string();
    let mut keys = configs.iter().filter_map(|config| config.split('=').next());
    let unknown = keys.find(|key| text.ends_with(key) && known().all(|name| name != *key));
    match (error.code(), unknown) {
        (Some(code @ ErrorCode::InvalidConfig), Some(key)) => {
            let advice = "To see all configs: barnabas topics describe TOPIC --configs";
            Error::Broker(code, Some(format!("{text}. {}{advice}", near_miss(key, known()))))
        }
        _ => error,
    }
}

pub async fn group(admin: &Admin, typed: &str) -> String {
    among("group", typed, group_names(admin).await.iter().map(String::as_str))
}

pub async fn group_names(admin: &Admin) -> Vec<String> {
    let groups = consumer_groups::list_groups(admin, &[], &[]).await.unwrap_or_default();
    groups.into_iter().map(|group| group.group_id).collect()
}

/// Explains the error of a request for this group.
pub async fn group_error(admin: &Admin, name: &str, error: Error) -> ToolExit {
    match error.code() {
        Some(ErrorCode::GroupIdNotFound) => ToolExit::Error(group(admin, name).await),
        Some(ErrorCode::NonEmptyGroup) => {
            let argument = if is_plain(name) { name } else { "GROUP" };
            let text = printable(&error.to_string());
            ToolExit::error(format!("{text} To see them: barnabas groups describe {argument} --members"))
        }
        _ => error.into(),
    }
}
