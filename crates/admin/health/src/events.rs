//! The recent events of all brokers, merged by time.

use std::collections::BTreeMap;
use std::time::Duration;

use client::messages::{DescribeConfigsRequest, DescribeConfigsResponse};
use client::protocol::extensions::status::{self, EVENTS, KeptEvent};
use client::{Cluster, ErrorCode};
use cluster_view::Connections;
use serde::Serialize;

/// Nodes that report the same text within this time report the same event.
const SAME_EVENT_MS: u64 = 5000;
/// The limit of the finding `clock_skew`.
const SKEW_MS_MAX: u64 = 60_000;

#[derive(Debug, Default, Serialize)]
pub struct Events {
    /// The oldest first.
    pub events: Vec<Event>,
    /// Why each of these brokers has given no events.
    pub missing: BTreeMap<i32, String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Event {
    pub time_ms: i64,
    /// The nodes that have reported it. The time and the sequence number are those of the first.
    pub nodes: Vec<i32>,
    pub sequence: i64,
    pub kind: String,
    pub text: String,
}

/// Asks the brokers in the metadata of `cluster`.
pub async fn events(cluster: &Cluster, timeout: Duration) -> Events {
    let brokers: Vec<i32> = cluster.metadata().brokers.keys().map(|id| id.0).collect();
    let mut responses = Connections::Own(timeout).ask(cluster, &brokers, Events::request).await;
    Events::from_responses(brokers.iter().map(|id| (*id, responses.remove(id))).collect())
}

impl Events {
    pub fn request(broker: i32) -> DescribeConfigsRequest {
        status::request(&broker.to_string(), &[EVENTS])
    }

    /// Each broker that was asked, with its response if it has sent one.
    pub fn from_responses(responses: Vec<(i32, Option<DescribeConfigsResponse>)>) -> Events {
        let mut missing = BTreeMap::new();
        let mut reported = Vec::new();
        let mut clocks = BTreeMap::new();
        for (id, response) in responses {
            let now_ms =
                response.as_ref().and_then(|response| status::values(response, EVENTS).next()?.parse().ok());
            clocks.extend(now_ms.map(|now_ms| (id, now_ms)));
            match response.as_ref().ok_or("it did not respond").and_then(decode) {
                Ok(events) => reported.extend(events.into_iter().map(|event| (id, event))),
                Err(reason) => drop(missing.insert(id, reason.to_owned())),
            }
        }
        correct_times(&mut reported, &clocks);
        Events { events: merge(reported), missing }
    }

    /// A sentence for each missing broker.
    pub fn omissions(&self) -> impl Iterator<Item = String> {
        self.missing.iter().map(|(id, reason)| format!("The events of broker {id} are missing: {reason}."))
    }
}

fn decode(response: &DescribeConfigsResponse) -> Result<Vec<KeptEvent>, &'static str> {
    if response.results.iter().any(|result| result.error_code == ErrorCode::ClusterAuthorizationFailed.code())
    {
        return Err("the user needs Describe and DescribeConfigs on the cluster");
    }
    if status::values(response, EVENTS).next().is_none() {
        return Err("it is Apache Kafka, or a release of Barnabas up to 0.4");
    }
    Ok(status::values(response, EVENTS).filter_map(KeptEvent::decode).collect())
}

/// Moves the events of a broker with a wrong clock to the brokers' median time, so that they sort among the others.
fn correct_times(reported: &mut [(i32, KeptEvent)], clocks: &BTreeMap<i32, i64>) {
    let mut times = Vec::from_iter(clocks.values().copied());
    times.sort_unstable();
    // Of two clocks, either could be the wrong one.
    let Some(median_ms) = times.get(times.len() / 2).filter(|_| times.len() > 2) else { return };
    for (node, event) in reported {
        let skew_ms = clocks.get(node).map_or(0, |now_ms| now_ms.saturating_sub(*median_ms));
        let corrected_ms = event.time_ms.saturating_sub(skew_ms);
        // A clock that was set back has left events in its own future, and their times are right.
        if skew_ms.unsigned_abs() > SKEW_MS_MAX && corrected_ms <= *median_ms {
            event.time_ms = corrected_ms;
        }
    }
}

fn merge(mut reported: Vec<(i32, KeptEvent)>) -> Vec<Event> {
    reported.sort_by_key(|(node, event)| (event.time_ms, *node, event.sequence));
    let mut merged: Vec<Event> = Vec::new();
    let mut by_text: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    for (node, KeptEvent { sequence, time_ms, kind, text }) in reported {
        let alike = by_text.entry(text.clone()).or_default();
        alike.retain(|index| merged[*index].time_ms.abs_diff(time_ms) <= SAME_EVENT_MS);
        match alike.iter().find(|index| !merged[**index].nodes.contains(&node)) {
            Some(index) => merged[*index].nodes.push(node),
            None => {
                alike.push(merged.len());
                merged.push(Event { time_ms, nodes: vec![node], sequence, kind, text });
            }
        }
    }
    merged
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_events_of_a_wrong_clock_get_the_time_of_the_others() {
        const DAY_MS: i64 = 86_400_000;
        let clocks = [(1, DAY_MS), (2, DAY_MS + 5), (3, 2 * DAY_MS), (4, 100), (5, DAY_MS)].into();
        let mut reported =
            [(2, DAY_MS - 9), (3, 2 * DAY_MS - 9), (4, 91), (4, DAY_MS - 9)].map(|(node, time_ms)| {
                (node, KeptEvent { sequence: 0, time_ms, kind: String::new(), text: String::new() })
            });
        correct_times(&mut reported, &clocks);
        assert_eq!(reported.map(|(_, event)| event.time_ms), [DAY_MS - 9; 4]);
    }

    #[test]
    fn only_reports_of_different_nodes_at_about_the_same_time_are_one_event() {
        let reported = [(2, 11, "a"), (1, 10, "a"), (1, 20, "a"), (2, 21, "a"), (3, 15, "b"), (3, 9000, "a")];
        let kept = |(node, time_ms, text): (i32, i64, &str)| {
            (node, KeptEvent { sequence: 0, time_ms, kind: String::new(), text: text.to_owned() })
        };
        let merged = merge(reported.map(kept).into());
        let merged: Vec<_> =
            merged.iter().map(|event| (event.time_ms, &*event.text, &*event.nodes)).collect();
        assert_eq!(merged, [(10, "a", &[1, 2][..]), (15, "b", &[3]), (20, "a", &[1, 2]), (9000, "a", &[3])]);
    }
}
