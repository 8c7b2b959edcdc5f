//! `mirror status`: the phase, the lag and the problems of each topic.

use mirror::{Destination, MirrorStatus, Mirrors};
use serde_json::json;

use crate::ToolExit;
use crate::options::Parsed;
use crate::output::{say, table};

const COLUMNS: [&str; 5] = ["topic", "state", "partitions", "lag_records", "lag_seconds"];

pub async fn run(destination: &Destination, mut mirrors: Mirrors, parsed: &Parsed) -> Result<(), ToolExit> {
    let only = parsed.value("mirror")?;
    if let Some(name) = only {
        super::check_exists(&mirrors, name)?;
        mirrors.settings.retain(|other, _| other == name);
    }
    mirrors.topics = super::chosen_topics(&mirrors, only, parsed)?;
    let all = mirrors.status(&destination.reports().await?);
    if parsed.has("json") {
        say!("{:#}", json!(all));
        return Ok(());
    }
    if all.is_empty() {
        say!("This cluster has no mirror. To start one: barnabas mirror create NAME --source HOST:PORT");
    }
    for (position, mirror) in all.iter().enumerate() {
        if position > 0 {
            say!("");
        }
        print(mirror);
    }
    Ok(())
}

fn print(status: &MirrorStatus) {
    // The texts come from another cluster.
    let line = |text: String| say!("{}", text.replace(char::is_control, " "));
    let is_frozen = status
        .settings
        .get(mirror_rules::keys::ACLS_FROZEN)
        .is_some_and(|value| value.trim().eq_ignore_ascii_case("true"));
    let limit = match (status.discovers, is_frozen) {
        (false, _) => ", without new topics and ACLs",
        (true, true) => ", with frozen ACLs",
        (true, false) => "",
    };
    line(format!("Mirror {} of {}{limit}", status.mirror, status.source));
    match status.topics.is_empty() {
        true => say!("It has no topics that this user may describe."),
        false => table(&COLUMNS, status.topics.iter().map(|topic| json!(topic)).collect(), false),
    }
    let of_topics = status.topics.iter().filter_map(|topic| topic.problem.as_ref());
    let further = of_topics.filter(|problem| status.problem.as_ref() != Some(problem));
    let problems: Vec<&String> = status.problem.iter().chain(further).collect();
    for problem in &problems {
        line(format!("Problem: {problem}"));
    }
    if status.problem_count > problems.len() {
        say!("There are {} problems in all. Only the first of each topic is shown.", status.problem_count);
    }
    for topic in &status.topics {
        if let Some(count @ 1..) = topic.skipped_records {
            say!("Problem: {}: the source deleted {count} offsets before they were copied", topic.topic);
        }
    }
    if let Some(reason) = &status.waiting {
        line(format!("Waiting: {reason}"));
    }
}
