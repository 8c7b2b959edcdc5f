//! Client metrics subscriptions, and which metrics they request from a given client.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use patterns::{Automaton, Options};
use protocol::Str;
use types::Uuid;

/// The default of `interval.ms`. As in Kafka, no client gets a longer interval.
const INTERVAL_MS: i32 = 300_000;
/// The prefix that stands for all metrics.
const ALL: &str = "*";
/// The memory limit for one compiled regular expression.
const PATTERN_BYTES_MAX: usize = 1 << 20;

/// The properties of a client that the broker knows from its connection.
#[derive(Clone, Debug)]
pub struct Client {
    pub id: Arc<str>,
    pub software_name: Str,
    pub software_version: Str,
    pub address: SocketAddr,
    pub principal: Arc<str>,
}

impl Client {
    fn attribute(&self, instance: Uuid, selector: &str) -> Option<String> {
        Some(match selector {
            "client_instance_id" => instance.to_string(),
            "client_id" => self.id.to_string(),
            "client_software_name" => self.software_name.to_string(),
            "client_software_version" => self.software_version.to_string(),
            "client_source_port" => self.address.port().to_string(),
            "client_source_address" => match self.address.ip().to_canonical() {
                IpAddr::V4(ip) => ip.to_string(),
                // Write all eight groups of an IPv6 address, as Java does, because patterns written for Kafka expect
                // that form.
                IpAddr::V6(ip) => ip.segments().map(|group| format!("{group:x}")).join(":"),
            },
            _ => return None,
        })
    }
}

#[derive(Debug)]
pub struct Subscription {
    prefixes: Vec<Str>,
    interval_ms: i32,
    /// The pattern of each selector. A client must match all of them.
    patterns: BTreeMap<String, Automaton>,
}

impl Subscription {
    /// Reads the configs of a subscription. The error explains a pattern that cannot be compiled.
    pub fn parse(configs: &BTreeMap<String, String>) -> Result<Subscription, String> {
        let items = |name: &str| {
            let list = configs.get(name).map_or("", String::as_str);
            list.split(',').map(str::trim).filter(|item| !item.is_empty())
        };
        let interval_ms = configs.get("interval.ms").and_then(|text| text.trim().parse().ok());
        Ok(Subscription {
            prefixes: items("metrics").map(Str::from).collect(),
            interval_ms: interval_ms.unwrap_or(INTERVAL_MS),
            patterns: items("match").map(compile).collect::<Result<_, _>>()?,
        })
    }

    fn matches(&self, instance: Uuid, client: &Client) -> bool {
        self.patterns.iter().all(|(selector, pattern)| {
            client.attribute(instance, selector).is_some_and(|value| pattern.is_match(value.as_bytes()))
        })
    }
}

/// Compiles `selector=pattern`. The pattern must match the whole value.
fn compile(item: &str) -> Result<(String, Automaton), String> {
    let (selector, pattern) = item.split_once('=').ok_or_else(|| format!("{item} has no '='"))?;
    let options = Options { compiled_bytes_max: PATTERN_BYTES_MAX, ..Options::default() };
    match Automaton::whole(pattern.trim(), options) {
        Ok(regex) => Ok((selector.trim().to_owned(), regex)),
        Err(error) => Err(format!("{item}: {}", error.to_string().lines().last().unwrap_or_default())),
    }
}

/// The combination of all subscriptions that match one client.
pub(crate) struct Terms {
    /// The subscription id. It changes whenever the metric prefixes or the push interval change, and all brokers
    /// compute the same value.
    pub id: i32,
    pub prefixes: BTreeSet<Str>,
    pub interval_ms: i32,
}

impl Terms {
    pub fn of(subscriptions: &[Subscription], instance: Uuid, client: &Client) -> Terms {
        let (mut prefixes, mut interval_ms) = (BTreeSet::new(), INTERVAL_MS);
        for subscription in subscriptions.iter().filter(|one| one.matches(instance, client)) {
            prefixes.extend(subscription.prefixes.iter().cloned());
            interval_ms = interval_ms.min(subscription.interval_ms);
        }
        if let Some(all) = prefixes.take(&Str::from_static(ALL)) {
            prefixes = BTreeSet::from([all]);
        }
        let list = prefixes.iter().map(Str::as_str).collect::<Vec<_>>().join(",");
        let id = records::crc32c(format!("{instance} {interval_ms} {list}").as_bytes()).cast_signed();
        Terms { id, prefixes, interval_ms }
    }

    pub fn asks_for(&self, metric: &str) -> bool {
        self.prefixes.iter().any(|prefix| *prefix == ALL || metric.starts_with(prefix.as_str()))
    }

    pub fn interval_us(&self) -> u64 {
        u64::from(self.interval_ms.unsigned_abs()) * 1000
    }
}
