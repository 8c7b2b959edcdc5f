//! Plans, progress and brokers as text.

use cluster_jobs::{BrokerStatus, Job, Preview, Progress, Status};
use serde_json::{Value, json};

use crate::admin::joined;
use crate::output::{say, table};

pub fn size(bytes: u64) -> String {
    crate::live::size(i64::try_from(bytes).unwrap_or(i64::MAX))
}

fn duration(seconds: u64) -> String {
    match seconds {
        0..120 => format!("{seconds} s"),
        120..7200 => format!("{} min", seconds / 60),
        _ => format!("{} h {} min", seconds / 3600, seconds % 3600 / 60),
    }
}

pub fn progress(progress: &Progress) -> String {
    let Progress { moves_done, moves_left, bytes_done, bytes_left, .. } = *progress;
    let moves = moves_done.saturating_add(moves_left);
    let bytes = size(bytes_done.saturating_add(bytes_left));
    let time = progress.seconds_left.map(|seconds| format!(", about {} left", duration(seconds)));
    format!("{moves_done} of {moves} moves, {} of {bytes}{}", size(bytes_done), time.unwrap_or_default())
}

pub fn summary(preview: &Preview) -> String {
    match preview.moves.len() {
        0 if preview.running_moves > 0 => "Nothing has to move besides the running moves.".to_owned(),
        0 => "Nothing has to move.".to_owned(),
        1 => format!("1 move, {} to copy.", size(preview.bytes)),
        moves => format!("{moves} moves, {} to copy.", size(preview.bytes)),
    }
}

/// The summary of a job that had been started before.
pub fn repeated(counted: Option<Progress>) -> String {
    let counted = counted.map(|counted| format!(": {}", progress(&counted)));
    format!("This job runs already{}.", counted.unwrap_or_default())
}

fn throttle(progress: &Progress) -> Option<String> {
    let rate = progress.bytes_per_second?;
    let mut text = format!("{} per second for each broker", size(rate));
    if let Some(max) = progress.bytes_per_second_max.filter(|max| *max > rate) {
        text += &format!(", lowered from {} because brokers were slow or replicas lagged", size(max));
    }
    Some(text)
}

/// The warnings of a plan, and the topics that it leaves alone.
pub fn notes(preview: &Preview) -> Vec<String> {
    let mut notes = preview.warnings.clone();
    if !preview.pinned_topics.is_empty() {
        let topics = preview.pinned_topics.join(", ");
        notes.push(format!(
            "These topics are pinned, and stay (see barnabas cluster balance --unpin): {topics}"
        ));
    }
    notes
}

pub fn print_plan(preview: &Preview) {
    let mut moves = Vec::new();
    for one in &preview.moves {
        moves.push(json!({
            "partition": format!("{}-{}", one.topic, one.partition),
            "from": joined(&one.from),
            "to": one.directory.clone().unwrap_or_else(|| joined(&one.to)),
            "copies": size(one.bytes),
            "reason": one.reason.replace('_', " "),
        }));
    }
    if !moves.is_empty() {
        table(&["partition", "from", "to", "copies", "reason"], moves, false);
        say!("");
    }
    let change =
        |before: String, after: String| if before == after { before } else { format!("{before} -> {after}") };
    let mut brokers = Vec::new();
    for one in &preview.brokers {
        brokers.push(json!({
            "broker": one.id,
            "rack": one.rack,
            "replicas": change(one.before.replicas.to_string(), one.after.replicas.to_string()),
            "leaders": change(one.before.leaders.to_string(), one.after.leaders.to_string()),
            "size": change(size(one.before.bytes), size(one.after.bytes)),
        }));
    }
    table(&["broker", "rack", "replicas", "leaders", "size"], brokers, false);
    say!("\n{}", summary(preview));
}

pub fn print_brokers(brokers: &[BrokerStatus]) {
    let row = |one: &BrokerStatus| {
        let intent = json!(one.state).as_str().unwrap_or_default().replace('_', " ");
        let state = match (one.is_online, intent.as_str()) {
            (true, "active") if one.is_unreachable => "unreachable".to_owned(),
            (true, _) if one.is_unreachable => format!("{intent}, unreachable"),
            (true, "active") if !one.has_responded => "not responding".to_owned(),
            (true, _) if !one.has_responded => format!("{intent}, not responding"),
            (true, _) if one.failed_directories.is_empty() => intent,
            (true, "active") => "failed disk".to_owned(),
            (true, _) => format!("{intent}, failed disk"),
            (false, "active") => "down".to_owned(),
            (false, _) => format!("{intent}, down"),
        };
        let state = if one.cordoned_directories.is_empty() { state } else { format!("{state}, cordoned") };
        json!({
            "broker": one.id,
            "address": one.address,
            "rack": one.rack,
            "controller": one.is_controller.map(|votes| if votes { "yes" } else { "no" }),
            "state": state,
            "replicas": one.load.replicas,
            "lagging": one.lagging_replicas,
            "leaders": one.load.leaders,
            "size": one.has_responded.then(|| size(one.load.bytes)),
            "disk": one.disk_percent.map(|percent| format!("{percent}%")),
        })
    };
    let columns = [
        "broker",
        "address",
        "rack",
        "controller",
        "state",
        "replicas",
        "lagging",
        "leaders",
        "size",
        "disk",
    ];
    table(&columns, brokers.iter().map(row).collect(), false);
}

pub fn job(job: &Job) -> String {
    match job {
        Job::Balance => "balance the cluster".to_owned(),
        Job::Add { broker, .. } => format!("fill broker {broker}"),
        Job::Remove { brokers } => format!("remove broker {}", joined(brokers)),
        Job::Maintenance { broker, .. } => format!("maintenance of broker {broker}"),
        Job::ReplicationFactor { topic, .. } => format!("change the replication factor of {topic}"),
    }
}

pub fn print_status(status: &Status) {
    say!("Mode: {}", status.mode.as_deref().unwrap_or("none, because this cluster has no balancer"));
    let jobs = Vec::from_iter(status.jobs.iter().map(job));
    say!("Jobs: {}", if jobs.is_empty() { "none".to_owned() } else { jobs.join("; ") });
    if let Some(counted) = &status.progress {
        say!("Progress: {}", progress(counted));
    }
    if let Some(text) = status.progress.as_ref().and_then(throttle) {
        say!("Throttle: {text}");
    }
    if let Some(reason) = &status.waiting {
        say!("Waiting: {reason}");
    }
    if !status.pinned_topics.is_empty() {
        say!("Pinned topics: {}", status.pinned_topics.join(", "));
    }
    let mut moves: Vec<Value> = Vec::new();
    for one in &status.moves {
        moves.push(json!({
            "partition": format!("{}-{}", one.topic, one.partition),
            "from": joined(&one.from),
            "to": joined(&one.to),
            "left": size(one.bytes_left),
            "reason": one.reason.unwrap_or("not the balancer's").replace('_', " "),
        }));
    }
    if !moves.is_empty() {
        say!("");
        table(&["partition", "from", "to", "left", "reason"], moves, false);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lowered_throttle_names_the_configured_one() {
        for (rate, is_lowered) in [(1 << 20, true), (4 << 20, false)] {
            let counted = Progress {
                bytes_per_second: Some(rate),
                bytes_per_second_max: Some(4 << 20),
                ..Progress::default()
            };
            assert_eq!(throttle(&counted).unwrap().contains("lowered from 4.0 MiB"), is_lowered);
        }
    }

    #[test]
    fn the_progress_line_has_moves_bytes_and_time() {
        let counted = Progress {
            moves_done: 1,
            moves_left: 4,
            bytes_done: 1 << 29,
            bytes_left: 3 << 29,
            ..Progress::default()
        };
        for (seconds_left, time) in
            [(None, ""), (Some(90), ", about 90 s left"), (Some(7500), ", about 2 h 5 min left")]
        {
            assert_eq!(
                progress(&Progress { seconds_left, ..counted }),
                format!("1 of 5 moves, 512.0 MiB of 2.0 GiB{time}")
            );
        }
    }
}
