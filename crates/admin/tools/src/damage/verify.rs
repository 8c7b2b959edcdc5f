//! `barnabas topics verify`.

use client::Cluster;
use client::protocol::extensions::repair::{State, VERIFY};
use serde_json::json;

use super::comparison::compare;
use super::requests::{Replica, ask, bytes_left, state_of, wait};
use crate::ToolExit;
use crate::live::size;
use crate::options::Parsed;
use crate::output::{say, table};

pub(super) async fn verify(
    cluster: &Cluster,
    parsed: &Parsed,
    replicas: Vec<Replica>,
) -> Result<(), ToolExit> {
    let started = ask(cluster, &replicas, VERIFY).await;
    let bytes = bytes_left(&started);
    let mut answers = wait(cluster, started).await;
    for answer in answers.values_mut().filter(|answer| answer.as_ref().is_ok_and(|status| status.offset < 1))
    {
        *answer = Err("the broker has restarted, or has closed the log. Repeat the command".to_owned());
    }
    let is_whole = |answer: &_| matches!(state_of(answer), Some(State::Intact | State::Repaired));
    let whole = Vec::from_iter(
        answers.iter().filter(|(_, answer)| is_whole(answer)).map(|(replica, _)| replica.clone()),
    );
    let differences = compare(cluster, &whole).await;
    let mut rows = Vec::new();
    for (replica, answer) in &answers {
        let (state, detail) = match (state_of(answer), answer, differences.get(replica)) {
            (_, Err(reason), _) => ("not verified", reason.as_str()),
            (_, _, Some(difference)) => ("differs", difference.as_str()),
            (Some(State::Intact), ..) => continue,
            (Some(State::Repaired), ..) => {
                ("repaired", "damage was repaired or discarded since the broker's start. Replace the disk")
            }
            (Some(State::Lost), ..) => {
                ("damaged", "no replica has a usable copy. See barnabas cluster status")
            }
            _ => ("damaged", "its repair has to wait. See barnabas cluster status"),
        };
        let Replica { topic, partition, broker } = replica;
        rows.push(json!({ "topic": topic.as_str(), "partition": partition, "broker": broker, "state": state, "detail": detail }));
    }
    let failed = replicas.len() - whole.len() + differences.len();
    let intact = replicas.len() - failed;
    if parsed.has("json") {
        say!(
            "{:#}",
            json!({ "replicas": replicas.len(), "intact": intact, "bytes": bytes, "findings": rows })
        );
    } else {
        if !rows.is_empty() {
            table(&["topic", "partition", "broker", "state", "detail"], rows, false);
        }
        say!("{intact} of {} are intact ({}).", text::plural(replicas.len(), "replica"), size(bytes));
        if !differences.is_empty() {
            say!(
                "To replace a replica that differs, stop its broker, move the partition's directory away, and start the \
 broker. First make sure that the leader is right."
            );
        }
    }
    match failed {
        0 => Ok(()),
        _ => Err(ToolExit::error(format!("Damaged or not verified: {}.", text::plural(failed, "replica")))),
    }
}
