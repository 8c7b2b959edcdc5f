//! The consumer's properties; names, defaults and limits are those of Kafka's Java client.

use std::time::Duration;

use super::assignor::Assignor;
use crate::Error;
use crate::keys::{ClientKind, check};
use crate::properties::{Properties, PropertyReader, invalid, resolved};

/// Where the consumer starts reading if a partition has no committed offset, or if its offset is out of range.
///
/// ```
/// # use barnabas_client::*;
/// let last_hour = OffsetReset::By(std::time::Duration::from_secs(3600));
/// let config = ConsumerConfig { offset_reset: last_hour, ..Default::default() };
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetReset {
    /// At the oldest record.
    Earliest,
    /// At the end, so that only new records are read.
    Latest,
    /// Start at the first record that is no older than this duration.
    By(Duration),
    /// Do not reset the offset. `poll` returns an error instead.
    None,
}

/// Which records of transactions a consumer reads.
///
/// ```
/// # use barnabas_client::*;
/// let config = ConsumerConfig { isolation_level: IsolationLevel::ReadUncommitted, ..Default::default() };
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IsolationLevel {
    /// All records, including those of open and aborted transactions.
    ReadUncommitted = 0,
    /// Skips aborted transactions, and waits at the first record of an open one. This is the default.
    ReadCommitted = 1,
}

/// How the members of a group get their partitions.
///
/// ```
/// # use barnabas_client::*;
/// let config = ConsumerConfig { group_protocol: GroupProtocol::Consumer, ..Default::default() };
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupProtocol {
    /// All members rejoin in every rebalance, and one of them computes the assignment.
    Classic,
    /// The broker computes the assignment, and only the partitions that move are interrupted (KIP-848). If the cluster
    /// does not have this protocol, the consumer warns and uses the classic one.
    Consumer,
}

/// The settings of a `Consumer`. The defaults are those of Kafka's Java client.
///
/// ```
/// # use barnabas_client::*;
/// let config = ConsumerConfig { group_id: Some("billing".to_owned()), auto_commit: false, ..Default::default() };
/// ```
#[derive(Clone, Debug)]
pub struct ConsumerConfig {
    /// `group.id`: required to subscribe and to commit.
    pub group_id: Option<String>,
    /// `group.instance.id`: makes this a static member, which keeps its membership across restarts.
    pub group_instance_id: Option<String>,
    /// `session.timeout.ms`: the group removes a classic member that sends no heartbeat for this time.
    pub session_timeout: Duration,
    /// `heartbeat.interval.ms`, for the classic protocol. In the consumer protocol the broker decides.
    pub heartbeat_interval: Duration,
    /// A member that does not poll for this time leaves its group.
    pub max_poll_interval: Duration,
    /// `max.poll.records`: the most records that one `poll` returns.
    pub max_poll_records: usize,
    /// `enable.auto.commit`: `poll` and `close` commit the offsets of the records that earlier polls returned.
    pub auto_commit: bool,
    /// `auto.commit.interval.ms`: the time between two automatic commits.
    pub auto_commit_interval: Duration,
    /// `auto.offset.reset`.
    pub offset_reset: OffsetReset,
    /// `isolation.level`.
    pub isolation_level: IsolationLevel,
    /// `fetch.min.bytes`: the broker waits until it can answer with this many bytes.
    pub fetch_min_bytes: i32,
    /// `fetch.max.bytes`: the maximum size of one response. The first batch is returned even if it is larger.
    pub fetch_max_bytes: i32,
    /// `fetch.max.wait.ms`: how long the broker waits for `fetch_min_bytes`.
    pub fetch_max_wait: Duration,
    /// `max.partition.fetch.bytes`: the limit for each partition in one response.
    pub max_partition_fetch_bytes: i32,
    /// `check.crcs`: whether the checksum of each batch is verified.
    pub check_crcs: bool,
    /// `allow.auto.create.topics`: whether the broker may create a topic that the consumer asks for.
    pub allow_auto_create_topics: bool,
    /// Whether pattern subscriptions exclude internal topics.
    pub exclude_internal_topics: bool,
    /// `partition.assignment.strategy`, for the classic protocol. The preferred assignor comes first.
    pub assignors: Vec<Assignor>,
    /// `client.rack`: lets the broker name a replica in this rack to read from. Empty for none.
    pub client_rack: String,
    /// `group.protocol`.
    pub group_protocol: GroupProtocol,
    /// `group.remote.assignor`: `uniform` or `range`, for the consumer protocol. None leaves the choice to the broker.
    pub remote_assignor: Option<String>,
    /// The most bytes to which one batch may unpack: 1 GiB. A larger batch fails the poll, and a poll unpacks no further
    /// batch after this many bytes.
    pub unpacked_bytes_max: usize,
    /// librdkafka's `enable.auto.offset.store`. By default a record counts as done once the consumer has returned it. With
    /// false, you mark each record through [`Consumer::offset_store`](crate::Consumer::offset_store).
    pub auto_offset_store: bool,
}

impl Default for ConsumerConfig {
    fn default() -> ConsumerConfig {
        ConsumerConfig {
            group_id: None,
            group_instance_id: None,
            session_timeout: Duration::from_secs(45),
            heartbeat_interval: Duration::from_secs(3),
            max_poll_interval: Duration::from_secs(300),
            max_poll_records: 500,
            auto_commit: true,
            auto_commit_interval: Duration::from_secs(5),
            offset_reset: OffsetReset::Latest,
            isolation_level: IsolationLevel::ReadCommitted,
            fetch_min_bytes: 1,
            fetch_max_bytes: 50 << 20,
            fetch_max_wait: Duration::from_millis(500),
            max_partition_fetch_bytes: 1 << 20,
            check_crcs: true,
            allow_auto_create_topics: true,
            exclude_internal_topics: true,
            assignors: vec![Assignor::Range, Assignor::CooperativeSticky],
            client_rack: String::new(),
            group_protocol: GroupProtocol::Classic,
            remote_assignor: None,
            unpacked_bytes_max: super::fetched::BATCH_BYTES_MAX,
            auto_offset_store: true,
        }
    }
}

const ISOLATION: &[(&str, IsolationLevel)] = &[
    ("read_committed", IsolationLevel::ReadCommitted),
    ("read_uncommitted", IsolationLevel::ReadUncommitted),
];

const PROTOCOLS: &[(&str, GroupProtocol)] =
    &[("classic", GroupProtocol::Classic), ("consumer", GroupProtocol::Consumer)];

impl ConsumerConfig {
    /// Reads Kafka's consumer properties. An invalid value gives `Error::Config`.
    pub fn from_properties(properties: &Properties) -> Result<ConsumerConfig, Error> {
        let properties = &*resolved(properties)?;
        check(&[ClientKind::Consumer], properties)?;
        let mut config = ConsumerConfig::read(properties)?;
        let reader = PropertyReader(properties);
        reader.choice("group.protocol", PROTOCOLS, &mut config.group_protocol)?;
        reader.flag("enable.auto.offset.store", &mut config.auto_offset_store)?;
        let assignor = properties.get("group.remote.assignor").map(|name| name.trim().to_owned());
        config.remote_assignor = assignor.filter(|name| !name.is_empty());
        Ok(config)
    }

    /// Reads the properties that a share consumer has too.
    pub(crate) fn read(properties: &Properties) -> Result<ConsumerConfig, Error> {
        let mut config = ConsumerConfig::default();
        let reader = PropertyReader(properties);
        config.group_id = properties.get("group.id").cloned();
        config.group_instance_id = properties.get("group.instance.id").cloned();
        reader.duration("session.timeout.ms", &mut config.session_timeout)?;
        reader.duration("heartbeat.interval.ms", &mut config.heartbeat_interval)?;
        reader.duration("max.poll.interval.ms", &mut config.max_poll_interval)?;
        reader.size("max.poll.records", 1, &mut config.max_poll_records)?;
        // Auto-commit is on by default only if there is a group, because offsets cannot be committed without one.
        config.auto_commit = config.group_id.is_some();
        reader.flag("enable.auto.commit", &mut config.auto_commit)?;
        reader.duration("auto.commit.interval.ms", &mut config.auto_commit_interval)?;
        if let Some(text) = properties.get("auto.offset.reset") {
            config.offset_reset = offset_reset(text)?;
        }
        reader.choice("isolation.level", ISOLATION, &mut config.isolation_level)?;
        reader.number("fetch.min.bytes", 0, &mut config.fetch_min_bytes)?;
        reader.number("fetch.max.bytes", 0, &mut config.fetch_max_bytes)?;
        reader.duration("fetch.max.wait.ms", &mut config.fetch_max_wait)?;
        reader.number("max.partition.fetch.bytes", 0, &mut config.max_partition_fetch_bytes)?;
        reader.flag("check.crcs", &mut config.check_crcs)?;
        reader.flag("allow.auto.create.topics", &mut config.allow_auto_create_topics)?;
        reader.flag("exclude.internal.topics", &mut config.exclude_internal_topics)?;
        if let Some(text) = properties.get("partition.assignment.strategy") {
            config.assignors = assignors(text)?;
        }
        reader.trimmed_text("client.rack", &mut config.client_rack);
        config.check()?;
        Ok(config)
    }

    /// Whether members keep their partitions during a join: only if all configured assignors allow it.
    pub fn is_cooperative(&self) -> bool {
        self.assignors.iter().all(|assignor| assignor.is_cooperative())
    }

    fn check(&self) -> Result<(), Error> {
        let refused = |text: &str| Err(Error::Config(text.to_owned()));
        if self.group_id.as_deref() == Some("") {
            return refused("The configured group.id should not be an empty string or whitespace.");
        }
        if self.heartbeat_interval >= self.session_timeout {
            return refused(
                "Heartbeat must be set lower than the session timeout: lower heartbeat.interval.ms, or raise session.timeout.ms",
            );
        }
        Ok(())
    }
}

fn offset_reset(text: &str) -> Result<OffsetReset, Error> {
    match text.trim().to_lowercase().as_str() {
        "earliest" => Ok(OffsetReset::Earliest),
        "latest" => Ok(OffsetReset::Latest),
        "none" => Ok(OffsetReset::None),
        other => {
            let ms = other.strip_prefix("by_duration:").and_then(settings::java::parse_duration_ms);
            let refused = || {
                let why = format!(
                    "Invalid value `{text}` for configuration auto.offset.reset. The value must be either 'earliest', 'latest', 'none' or of the format 'by_duration:<PnDTnHnMn.nS.>'."
                );
                invalid("auto.offset.reset", text, Some(&why))
            };
            let ms = ms.and_then(|ms| u64::try_from(ms).ok());
            ms.map(|ms| OffsetReset::By(Duration::from_millis(ms))).ok_or_else(refused)
        }
    }
}

fn assignors(text: &str) -> Result<Vec<Assignor>, Error> {
    let mut found = Vec::new();
    for class in text.split(',').map(str::trim).filter(|class| !class.is_empty()) {
        match class.rsplit('.').next() {
            Some("RangeAssignor") => found.push(Assignor::Range),
            Some("RoundRobinAssignor") => found.push(Assignor::RoundRobin),
            Some("CooperativeStickyAssignor") => found.push(Assignor::CooperativeSticky),
            // `StickyAssignor` is not supported. It is ignored as long as the list contains another assignor.
            Some("StickyAssignor") => {}
            _ => {
                return Err(Error::Config(format!(
                    "{class} ClassNotFoundException exception occurred. partition.assignment.strategy takes range, roundrobin and cooperative-sticky, or Java's classes for them."
                )));
            }
        }
    }
    match found.is_empty() {
        true => Err(Error::Config(format!(
            "partition.assignment.strategy {text} is not supported yet: range, round robin and cooperative sticky are"
        ))),
        false => Ok(found),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reset_by_duration_has_the_duration_that_was_checked() {
        for (text, ms) in [
            ("PT1H", Some(3_600_000)),
            ("P1DT0.5S", Some(86_400_500)),
            ("pt1m30s", Some(90_000)),
            // Only whole milliseconds count, as in Kafka.
            ("PT0.0015S", Some(1)),
            ("PT1.5H", None),
            ("P1DT", None),
            ("PT-1S", None),
            ("1H", None),
        ] {
            let expected = ms.map(|ms| OffsetReset::By(Duration::from_millis(ms)));
            assert_eq!(offset_reset(&format!("by_duration:{text}")).ok(), expected, "{text}");
        }
    }

    #[test]
    fn properties_are_typed() {
        let read =
            |text: &str| ConsumerConfig::from_properties(&crate::parse_properties(text.as_bytes()).unwrap());
        let config =
            read("group.id=g\nauto.offset.reset=by_duration:PT1S\nisolation.level=read_committed").unwrap();
        assert!(config.auto_commit);
        assert_eq!(config.offset_reset, OffsetReset::By(Duration::from_secs(1)));
        assert_eq!(config.isolation_level, IsolationLevel::ReadCommitted);
        assert!(!read("").unwrap().auto_commit);
        let config = read("group.id=g\ngroup.protocol=consumer\nenable.auto.offset.store=false").unwrap();
        assert_eq!((config.group_protocol, config.auto_offset_store), (GroupProtocol::Consumer, false));
        for text in ["group.id=", "auto.offset.reset=never", "session.timeout.ms=3000", "check.crcs=perhaps"]
        {
            assert!(read(text).is_err(), "{text}");
        }
    }
}
