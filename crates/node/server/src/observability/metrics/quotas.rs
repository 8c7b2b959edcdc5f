//! Metrics of client quotas. Only clients that have a quota appear.

use std::collections::BTreeMap;
use std::io;

use quota::{Account, Kind, Usage};

use super::text::Exposition;

/// A gauge's name suffix, its help text, and a function that computes its value.
type Gauge = (&'static str, &'static str, fn(&Usage) -> f64);

const BYTE_RATE: Gauge = ("byte_rate", "Recent bytes per second.", |usage| usage.rate);
const REQUEST_TIME: Gauge = ("request_time", "Recent percentage of one thread.", |usage| usage.rate);
const MUTATION_RATE: Gauge =
    ("mutation_rate", "Partitions recently created or deleted per second.", |usage| usage.rate);
const TOKENS: Gauge = ("tokens", "Partitions that may be created or deleted now.", |usage| usage.balance);
const THROTTLE_TIME: Gauge =
    ("throttle_time", "Average of the recent throttle times, in milliseconds.", |usage| {
        usage.throttle_ms as f64 / usage.throttles.max(1) as f64
    });

const GROUPS: [(Kind, &str, &[Gauge]); 4] = [
    (Kind::Produce, "produce", &[BYTE_RATE, THROTTLE_TIME]),
    (Kind::Fetch, "fetch", &[BYTE_RATE, THROTTLE_TIME]),
    (Kind::Request, "request", &[REQUEST_TIME, THROTTLE_TIME]),
    (Kind::Mutation, "controllermutation", &[MUTATION_RATE, TOKENS, THROTTLE_TIME]),
];

pub fn write(accounts: &BTreeMap<Account, Usage>, out: &mut Exposition<'_>) -> io::Result<()> {
    for (kind, group, gauges) in GROUPS {
        let rows: Vec<_> = accounts.iter().filter(|(account, _)| account.kind == kind).collect();
        if rows.is_empty() {
            continue;
        }
        for (name, help, value) in gauges {
            out.family(&format!("kafka_server_{group}_{name}"), "gauge", help)?;
            for (account, usage) in &rows {
                out.sample(&[("user", &account.user), ("client_id", &account.client_id)], value(usage))?;
            }
        }
    }
    Ok(())
}
