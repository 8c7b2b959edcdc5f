//! Reports for which Kafka's protocol has no request. Each is a read-only config that DescribeConfigs returns only for a
//! resource that names this key alone, once for each value. No list of configs includes them, and Kafka returns nothing.
//! Unless stated otherwise, the resource is a broker and needs only Describe on the cluster, as monitoring does.

use super::pseudo_brokers::RESOURCE_TYPE;
use crate::Str;
use crate::messages::describe_configs_request::{DescribeConfigsRequest, DescribeConfigsResource};
use crate::messages::describe_configs_response::{DescribeConfigsResourceResult, DescribeConfigsResponse};

/// A failure for each service that has failed recently. The result also has `FINDINGS` and `RELEASE`. The health check,
/// also that of the previous release, reads them there, where they need only Describe.
pub const SERVICE_FAILURES: &str = "barnabas.service.failures";
/// A failure for each broker that this one cannot reach: its id, with `ADDRESS: CAUSE`. The reason is empty while the
/// probes have no result.
pub const UNREACHABLE_PEERS: &str = "barnabas.unreachable.peers";
/// Each `findings::Report` whose subject the user may describe.
pub const FINDINGS: &str = "barnabas.findings";
/// A `ProcessUsage`.
pub const PROCESS_USAGE: &str = "barnabas.process.usage";
/// The time up to which the broker counts ages, in milliseconds since the Unix epoch.
pub const EXPIRY_TIME: &str = "barnabas.expiry.time";
/// A `TieredTopic` for each tiered topic of each shard, and for each deleted one that it removes.
pub const TIERED_TOPICS: &str = "barnabas.remote.status";
/// A `LegacyClient` for each client and old request version.
pub const LEGACY_CLIENTS: &str = "barnabas.legacy.clients";
/// One value with a `tools::services::Announcement` in each line, as JSON. Like the addresses of the brokers, it needs no
/// permission, because every producer has to find the registry.
pub const SERVICE_ADDRESSES: &str = "barnabas.service.addresses";
/// A `console::BackupReport` as JSON, if the broker makes backups.
pub const BACKUPS: &str = "barnabas.backup.status";
/// Each `mirror::ReportLine` as JSON.
pub const MIRRORS: &str = "barnabas.mirror.status";
/// The time of the broker's clock, and then each `KeptEvent` that the user may see, the newest first. It also needs DescribeConfigs.
pub const EVENTS: &str = "barnabas.events";
/// A value of `clients::encode` for each client of each shard. It also needs DescribeConfigs on the cluster.
pub const CLIENTS: &str = "barnabas.clients";
/// The text of `/metrics`, in `pieces`. It also needs DescribeConfigs on the cluster.
pub const METRICS: &str = "barnabas.metrics";
/// The release of Barnabas, such as `0.5.0`. A request for this key also needs DescribeConfigs on the cluster.
pub const RELEASE: &str = "barnabas.release";
/// A config of a group, which needs DescribeConfigs: a JSON object for each of its queues on this broker.
pub const SHARE_ACTIVITY: &str = "barnabas.share.activity";
/// The one value of `SHARE_ACTIVITY` on a broker without a queue of the group.
pub const NO_SHARE_ACTIVITY: &str = "{}";
/// In the states filter of ListGroups, it selects the groups that have been empty for the retention time of offsets.
pub const ABANDONED_STATE: &str = "barnabas.abandoned";
/// All shards answer a broker's other keys, so a request for one of those must have no other resource.
pub const ANSWERED_BY_ONE_SHARD: [&str; 8] = [
    EXPIRY_TIME,
    SERVICE_FAILURES,
    SERVICE_ADDRESSES,
    PROCESS_USAGE,
    UNREACHABLE_PEERS,
    BACKUPS,
    MIRRORS,
    FINDINGS,
];

/// A string of the protocol has at most 32,767 bytes.
const FAILURE_BYTES_MAX: usize = 2000;

/// Asks a broker for these reports. Its name may be empty, so that the same request suits every broker.
pub fn request(broker: &str, keys: &[&str]) -> DescribeConfigsRequest {
    let resource = |key: &&str| DescribeConfigsResource {
        resource_type: RESOURCE_TYPE,
        resource_name: broker.into(),
        configuration_keys: Some(vec![(*key).into()]),
    };
    DescribeConfigsRequest { resources: keys.iter().map(resource).collect(), ..Default::default() }
}

/// The key of a resource of this type that names only one.
pub fn only_key(resource: &DescribeConfigsResource, resource_type: i8) -> Option<&str> {
    match resource.configuration_keys.as_deref() {
        Some([key]) if resource.resource_type == resource_type => Some(key),
        _ => None,
    }
}

pub fn config(key: &'static str, value: String) -> DescribeConfigsResourceResult {
    DescribeConfigsResourceResult {
        name: Str::from_static(key),
        value: Some(value.into()),
        read_only: true,
        // The difference means nothing, but it was released.
        config_source: if matches!(key, TIERED_TOPICS | LEGACY_CLIENTS | SHARE_ACTIVITY) { 0 } else { -1 },
        ..Default::default()
    }
}

/// Divides a long text into values, which the reader joins.
pub fn pieces(key: &'static str, mut text: &str) -> Vec<DescribeConfigsResourceResult> {
    let mut configs = Vec::new();
    while !text.is_empty() {
        let (piece, rest) = text.split_at(text.floor_char_boundary(i16::MAX as usize));
        configs.push(config(key, piece.to_owned()));
        text = rest;
    }
    configs
}

pub fn values<'a>(response: &'a DescribeConfigsResponse, key: &'a str) -> impl Iterator<Item = &'a str> {
    let configs = response.results.iter().flat_map(|result| &result.configs);
    configs.filter(move |config| config.name == *key).filter_map(|config| config.value.as_deref())
}

pub fn failure(subject: impl std::fmt::Display, reason: &str) -> String {
    format!("{subject}: {reason}")
}

/// The subject and the reason of each failure under this key.
pub fn failures<'a>(
    response: &'a DescribeConfigsResponse,
    key: &'a str,
) -> impl Iterator<Item = (&'a str, &'a str)> {
    values(response, key).filter_map(|value| value.split_once(": "))
}

#[derive(Clone, Copy)]
pub struct ProcessUsage {
    /// Since the start of the process.
    pub cpu_ms: u64,
    pub resident_bytes: u64,
}

impl ProcessUsage {
    pub fn encode(self) -> String {
        format!("{},{}", self.cpu_ms, self.resident_bytes)
    }

    pub fn decode(value: &str) -> Option<ProcessUsage> {
        let (cpu_ms, resident_bytes) = value.split_once(',')?;
        Some(ProcessUsage { cpu_ms: cpu_ms.parse().ok()?, resident_bytes: resident_bytes.parse().ok()? })
    }
}

/// One of the recent events of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeptEvent {
    /// Counts the node's events since its start.
    pub sequence: i64,
    pub time_ms: i64,
    pub kind: String,
    pub text: String,
}

impl KeptEvent {
    pub fn encode(&self) -> String {
        format!("{},{},{}:{}", self.sequence, self.time_ms, self.kind, self.text)
    }

    /// A later release may append fields before the colon.
    pub fn decode(value: &str) -> Option<KeptEvent> {
        let (fields, text) = value.split_once(':')?;
        let mut fields = fields.split(',');
        Some(KeptEvent {
            sequence: fields.next()?.parse().ok()?,
            time_ms: fields.next()?.parse().ok()?,
            kind: fields.next()?.to_owned(),
            text: text.to_owned(),
        })
    }
}

/// What brokers report about one tiered topic. Sizes and lags are those of the partitions' leaders.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TieredTopic {
    pub remote_bytes: i64,
    pub remote_segments: i64,
    /// Closed segments that are not uploaded yet.
    pub upload_lag_bytes: i64,
    pub upload_lag_segments: i64,
    /// Replicas that have not read their list of remote segments yet.
    pub loading_replicas: usize,
    /// Replicas whose uploads, deletions or remote reads fail at present.
    pub failing_replicas: usize,
    /// Why one of them fails.
    pub failure: Option<String>,
}

impl TieredTopic {
    pub fn encode(&self, name: &str) -> String {
        let failure = self.failure.as_deref().unwrap_or_default();
        format!(
            "{name},{},{},{},{},{},{}:{}",
            self.remote_bytes,
            self.remote_segments,
            self.upload_lag_bytes,
            self.upload_lag_segments,
            self.loading_replicas,
            self.failing_replicas,
            &failure[..failure.floor_char_boundary(FAILURE_BYTES_MAX)]
        )
    }

    /// Also returns the name. A later release may append numbers.
    pub fn decode(value: &str) -> Option<(&str, TieredTopic)> {
        let (fields, failure) = value.split_once(':')?;
        let mut fields = fields.split(',');
        let name = fields.next()?;
        let topic = TieredTopic {
            remote_bytes: fields.next()?.parse().ok()?,
            remote_segments: fields.next()?.parse().ok()?,
            upload_lag_bytes: fields.next()?.parse().ok()?,
            upload_lag_segments: fields.next()?.parse().ok()?,
            loading_replicas: fields.next()?.parse().ok()?,
            failing_replicas: fields.next()?.parse().ok()?,
            failure: (!failure.is_empty()).then(|| failure.to_owned()),
        };
        Some((name, topic))
    }
}

pub struct LegacyClient<'a> {
    /// Such as `OffsetCommit v1`.
    pub request: &'a str,
    pub count: u64,
    pub last_seen_ms: i64,
    pub host: &'a str,
    pub principal: &'a str,
    pub client_id: &'a str,
}

impl LegacyClient<'_> {
    pub fn encode(&self) -> String {
        let LegacyClient { request, count, last_seen_ms, host, principal, client_id } = self;
        // Only the last field may contain the separator.
        let principal = principal.replace('\t', " ");
        format!("{request}\t{count}\t{last_seen_ms}\t{host}\t{principal}\t{client_id}")
    }

    pub fn decode(value: &str) -> Option<LegacyClient<'_>> {
        let fields: Vec<&str> = value.splitn(6, '\t').collect();
        let [request, count, last_seen_ms, host, principal, client_id] = fields[..] else { return None };
        let count = count.parse().unwrap_or(0);
        let last_seen_ms = last_seen_ms.parse().unwrap_or(0);
        Some(LegacyClient { request, count, last_seen_ms, host, principal, client_id })
    }
}
