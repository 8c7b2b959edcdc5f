//! `barnabas topics discard-damaged`. It succeeds only if no replica of the partition is damaged afterwards.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::{Duration, Instant};

use client::Cluster;
use client::protocol::extensions::repair::{GIVE_UP, LOST, STATUS, State, VERIFY};
use serde_json::json;

use super::requests::{POLL_INTERVAL, Replica, ask, state_of, wait};
use crate::ToolExit;
use crate::options::Parsed;
use crate::output::say;

/// A repair that has to wait is repeated after at most ten seconds.
const WAIT_MAX: Duration = Duration::from_secs(15);

pub(super) async fn discard(
    cluster: &Cluster,
    parsed: &Parsed,
    replicas: Vec<Replica>,
) -> Result<(), ToolExit> {
    parsed.required("partition")?;
    if parsed.has("broker") {
        return Err(ToolExit::error("--broker is not possible here, because any replica may have a copy."));
    }
    let range = parsed.required("offsets")?.split_once('-');
    let range = range.and_then(|(first, last)| Some(first.parse::<i64>().ok()?..=last.parse::<i64>().ok()?));
    let range = range.filter(|range| !range.is_empty());
    let range = range
        .ok_or_else(|| ToolExit::error("--offsets takes the first and the last offset, such as 700-719."))?;
    let mut damaged = replicas_with_loss(cluster, &replicas, &range).await?;
    if damaged.is_empty() {
        return Err(ToolExit::error(
            "No replica has lost records within these offsets. Nothing was changed.",
        ));
    }
    let mut brokers = BTreeSet::new();
    while !damaged.is_empty() {
        for replica in &damaged {
            if !brokers.insert(replica.broker) {
                return Err(still_damaged(replica, "see barnabas cluster status"));
            }
            give_up(cluster, replica, parsed.has("json")).await?;
        }
        // A replica may not know of its damage yet. A user who may not verify still learns what the replicas know.
        wait(cluster, ask(cluster, &replicas, VERIFY).await).await;
        damaged = replicas_with_loss(cluster, &replicas, &range).await?;
    }
    if parsed.has("json") {
        say!("{:#}", json!({ "brokers": brokers }));
    }
    Ok(())
}

async fn give_up(cluster: &Cluster, replica: &Replica, is_quiet: bool) -> Result<(), ToolExit> {
    let Replica { topic, partition, broker } = replica;
    for answer in wait(cluster, ask(cluster, std::slice::from_ref(replica), GIVE_UP).await).await.values() {
        if !matches!(state_of(answer), Some(State::Intact | State::Repaired)) {
            return Err(still_damaged(
                replica,
                answer.as_ref().err().map_or("see barnabas cluster status", String::as_str),
            ));
        }
    }
    if !is_quiet {
        say!("Broker {broker} has given up the damaged records of {topic}-{partition}.");
    }
    Ok(())
}

/// Waits for the running repairs. Fails if a replica has any other damage than a loss within `range`.
async fn replicas_with_loss(
    cluster: &Cluster,
    replicas: &[Replica],
    range: &RangeInclusive<i64>,
) -> Result<Vec<Replica>, ToolExit> {
    let deadline = Instant::now() + WAIT_MAX;
    while Instant::now() < deadline {
        let answers = wait(cluster, ask(cluster, replicas, STATUS).await).await;
        if answers.values().any(Result::is_err)
            || answers.values().all(|answer| state_of(answer) != Some(State::Waiting))
        {
            break;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    let mut damaged = Vec::new();
    let mut needed = range.clone();
    for (replica, answer) in ask(cluster, replicas, LOST).await {
        let state = state_of(&answer);
        let broker = replica.broker;
        let lost =
            answer.map_err(|reason| ToolExit::error(format!("Broker {broker} may have a copy: {reason}")))?;
        match state {
            Some(State::Intact | State::Repaired) => {}
            Some(State::Lost) if lost.offset >= 0 => {
                needed = lost.offset.min(*needed.start())..=lost.timestamp.max(*needed.end());
                damaged.push(replica);
            }
            _ => return Err(still_damaged(&replica, "its repair has to wait. See barnabas cluster status")),
        }
    }
    if needed != *range {
        return Err(ToolExit::error(format!(
            "The damage reaches beyond these offsets. To end it on all replicas, use --offsets {}-{}.",
            needed.start(),
            needed.end()
        )));
    }
    Ok(damaged)
}

fn still_damaged(Replica { topic, partition, broker }: &Replica, reason: &str) -> ToolExit {
    ToolExit::error(format!("{topic}-{partition} is still damaged on broker {broker}: {reason}"))
}
