//! `--list`: prints consumer groups, with their states and types on request.

use client::{Error, GroupFilter, GroupListing};

use super::java_error;
use crate::ToolExit;
use crate::admin::{Admin, capitalized};
use crate::options::Parsed;
use crate::output::say;

/// The group states, in the order in which Kafka's error message lists them.
const STATES: [&str; 7] =
    ["PreparingRebalance", "Stable", "Dead", "Reconciling", "Assigning", "CompletingRebalance", "Empty"];
const TYPES: [&str; 2] = ["Consumer", "Classic"];

/// Validates the --state and --type filters before a connection is opened.
pub fn check(parsed: &Parsed) -> Result<(), ToolExit> {
    if parsed.has("list") {
        states(parsed)?;
        types(parsed)?;
    }
    Ok(())
}

fn states(parsed: &Parsed) -> Result<Vec<&'static str>, ToolExit> {
    canonical_words(parsed, "state", &STATES).map_err(|text| {
        ToolExit::usage(format!("Invalid state list '{text}'. Valid states are: {}", STATES.join(", ")))
    })
}

fn types(parsed: &Parsed) -> Result<Vec<&'static str>, ToolExit> {
    canonical_words(parsed, "type", &TYPES).map_err(|text| {
        ToolExit::usage(format!("Invalid types list '{text}'. Valid types are: {}", TYPES.join(", ")))
    })
}

/// Converts each word in an option's list to its canonical spelling in `known`. If a word is unknown, the error
/// contains the whole list.
pub fn canonical_words(
    parsed: &Parsed,
    option: &str,
    known: &[&'static str],
) -> Result<Vec<&'static str>, String> {
    let Some(list) = parsed.first(option) else { return Ok(Vec::new()) };
    let canonical = |word: &str| known.iter().find(|of| of.eq_ignore_ascii_case(word.trim())).copied();
    list.split(',').map(canonical).collect::<Option<Vec<_>>>().ok_or_else(|| list.to_owned())
}

pub async fn run(admin: &Admin, parsed: &Parsed) -> Result<(), ToolExit> {
    let groups = consumer_groups(admin, &states(parsed)?, &types(parsed)?).await?;
    let (with_state, with_type) = (parsed.has("state"), parsed.has("type"));
    if !with_state && !with_type {
        for group in groups {
            say!("{}", group.group_id);
        }
        return Ok(());
    }
    let width = groups.iter().map(|group| group.group_id.chars().count()).max().unwrap_or(0).max(15) + 10;
    let line = |id: &str, kind: &str, state: &str| {
        let mut cells = vec![format!("{id:width$}")];
        cells.extend(with_type.then(|| format!("{kind:20}")));
        cells.extend(with_state.then(|| format!("{state:20}")));
        say!("{}", cells.join(" "));
    };
    line("GROUP", "TYPE", "STATE");
    for group in groups {
        line(&group.group_id, &kind(&group), &group.group_state);
    }
    Ok(())
}

pub fn kind(group: &GroupListing) -> String {
    if group.group_type.is_empty() { "Unknown".to_owned() } else { capitalized(&group.group_type) }
}

/// Names of all consumer groups.
pub async fn names(admin: &Admin) -> Result<Vec<String>, ToolExit> {
    Ok(consumer_groups(admin, &[], &[]).await?.into_iter().map(|group| group.group_id).collect())
}

/// Consumer groups of all brokers, sorted by name.
async fn consumer_groups(
    admin: &Admin,
    states: &[&str],
    types: &[&str],
) -> Result<Vec<GroupListing>, ToolExit> {
    let types = if types.is_empty() { &TYPES[..] } else { types };
    let mut groups = list_groups(admin, states, types).await.map_err(|error| java_error(&error))?;
    groups.retain(|group| matches!(group.protocol_type.as_str(), "" | "consumer"));
    Ok(groups)
}

/// Groups with these states and types on all brokers, sorted by name.
pub async fn list_groups(admin: &Admin, states: &[&str], types: &[&str]) -> Result<Vec<GroupListing>, Error> {
    admin
        .list_groups(&GroupFilter::default().states(states.iter().copied()).types(types.iter().copied()))
        .await
}
