//! `mirror status`: the phase, the lag and the problems of each topic. What no broker reports is shown as unknown.

use std::collections::BTreeMap;

use mirror::{Destination, MirroredTopic, Mirrors, ReportLine};
use mirror_rules::keys::{BOOTSTRAP_SERVERS, DISCOVERY_ENABLE};
use mirror_rules::state::Phase;
use serde_json::{Value, json};

use crate::ToolExit;
use crate::options::Parsed;
use crate::output::{say, table};

const COLUMNS: [&str; 5] = ["topic", "state", "partitions", "lag_records", "lag_seconds"];

pub async fn run(destination: &Destination, mirrors: &Mirrors, parsed: &Parsed) -> Result<(), ToolExit> {
    let only = parsed.value("mirror")?;
    if let Some(name) = only {
        super::check_exists(mirrors, name)?;
    }
    let topics = super::chosen_topics(mirrors, only, parsed)?;
    let mut reports: BTreeMap<(String, Option<String>), ReportLine> = BTreeMap::new();
    for line in destination.reports().await? {
        reports.entry((line.mirror.clone(), line.topic.clone())).or_default().add(&line);
    }
    let mut all = Vec::new();
    for (name, settings) in mirrors.settings.iter().filter(|(name, _)| only.is_none_or(|only| only == *name))
    {
        let report = |topic: Option<&str>| reports.get(&(name.clone(), topic.map(String::from)));
        let own = topics.iter().filter(|topic| topic.entry.mirror == *name);
        let rows: Vec<Value> = own.map(|topic| topic_row(topic, report(Some(&topic.name)))).collect();
        let total = report(None);
        all.push(json!({
            "mirror": name,
            "source": settings.get(BOOTSTRAP_SERVERS),
            "settings": settings,
            "hidden_settings": mirrors.hidden.get(name),
            "problem": total.map_or(Some("no broker reports on the mirror"), |total| total.problem.as_deref()),
            "problem_count": total.map_or(1, |total| total.problem_count),
            "waiting": total.and_then(|total| total.waiting.as_deref()),
            "topics": rows,
        }));
    }
    if parsed.has("json") {
        say!("{:#}", json!(all));
    } else if all.is_empty() {
        say!("This cluster has no mirror. To start one: barnabas mirror create NAME --source HOST:PORT");
    } else {
        for (position, mirror) in all.iter().enumerate() {
            if position > 0 {
                say!("");
            }
            print(mirror);
        }
    }
    Ok(())
}

fn topic_row(topic: &MirroredTopic, report: Option<&ReportLine>) -> Value {
    let phase = topic.entry.phase;
    let report = report.filter(|_| phase.is_copying());
    let complete = report.filter(|report| report.partitions == topic.partition_count as usize);
    let problem = report.and_then(|report| report.problem.as_deref());
    json!({
        "topic": &*topic.name,
        "state": if problem.is_some() && phase == Phase::Mirroring { "failing" } else { phase.name() },
        "partitions": topic.partition_count,
        "lag_records": complete.map(|report| report.lag_records),
        "lag_seconds": complete.map(|report| (report.lag_ms as f64 / 100.0).round() / 10.0),
        "skipped_records": report.map(|report| report.skipped_records),
        "uncopied_records": topic.entry.uncopied,
        "problem": problem,
    })
}

fn print(mirror: &Value) {
    let text = |value: &Value| value.as_str().map(|text| text.replace(char::is_control, " "));
    let [name, source] = ["mirror", "source"].map(|key| text(&mirror[key]).unwrap_or_default());
    let discovers = mirror["settings"][DISCOVERY_ENABLE] != "false";
    say!("Mirror {name} of {source}{}", if discovers { "" } else { ", without new topics and ACLs" });
    let rows = mirror["topics"].as_array().cloned().unwrap_or_default();
    let mut problems: Vec<String> = text(&mirror["problem"]).into_iter().collect();
    for row in &rows {
        problems.extend(text(&row["problem"]).filter(|problem| problems.first() != Some(problem)));
        if let Some(count @ 1..) = row["skipped_records"].as_i64() {
            let topic = text(&row["topic"]).unwrap_or_default();
            problems.push(format!("{topic}: the source deleted {count} offsets before they were copied"));
        }
    }
    match rows.is_empty() {
        true => say!("It has no topics."),
        false => table(&COLUMNS, rows, false),
    }
    for problem in &problems {
        say!("Problem: {problem}");
    }
    if mirror["problem_count"].as_u64() > Some(problems.len() as u64) {
        say!("The brokers' logs have all {} problems.", mirror["problem_count"]);
    }
    if let Some(reason) = text(&mirror["waiting"]) {
        say!("Waiting: {reason}");
    }
}
