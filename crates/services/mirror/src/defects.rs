//! What keeps a copy from being complete although it ends where its source does. `status`, `verify`, `promote`,
//! `failover` and `follow` all ask here.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::time::{Duration, SystemTime};

use client::raw::Connection;
use client::{Admin, TopicPartition};
use mirror_rules::state::State;
use mirror_rules::topic_configs::TIERING_ENABLE;
use protocol::messages::DescribeLogDirsRequest;
use protocol::messages::describe_log_dirs_request::DescribableLogDirTopic;

use crate::requests::{Asked, Bound, Results, all, at_leaders, offsets_at_leaders};
use crate::{Destination, Error, MirroredTopic, Result, Source};

const RETRY_TIME: Duration = Duration::from_secs(5);
pub(crate) const REPAIR: &str = "Delete the topic in this cluster, and the mirror copies it again";

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Defect {
    /// The source has these offsets, and the copy's retention does not explain why the copy lacks them.
    Lacks(Range<i64>),
    /// The copy may have missed tombstones or markers. The coordinator compares the keys when it has caught up.
    UncheckedKeys,
    WrongKeys(i64),
    /// The topic was compacted for a time, and the two cleaners have left different records.
    WrongBatches,
    /// The source has ended a transaction that the copy has open from this offset.
    OpenTransaction(i64),
}

pub type Defects = BTreeMap<TopicPartition, Defect>;

impl Defect {
    /// Whether it needs the operator.
    pub fn is_lasting(&self) -> bool {
        *self != Defect::UncheckedKeys
    }

    /// The defect, and how to repair it while the mirror runs.
    pub fn explain(&self, name: &TopicPartition) -> String {
        if self.is_lasting() { format!("{name} {self}. {REPAIR}") } else { format!("{name} {self}") }
    }
}

impl fmt::Display for Defect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Defect::Lacks(Range { start, end }) => {
                write!(f, "lacks the offsets {start} to {}, which the source still has", end - 1)
            }
            Defect::UncheckedKeys => {
                f.write_str("may have missed tombstones, and its keys are not compared yet")
            }
            Defect::WrongKeys(count) => {
                let keys = text::plural(*count, "key");
                write!(f, "differs from the source in {keys}, because compaction overtook the mirror")
            }
            Defect::WrongBatches => {
                f.write_str("has other records than the source, after a change of cleanup.policy")
            }
            Defect::OpenTransaction(offset) => {
                write!(f, "has an open transaction at offset {offset} that the source has ended")
            }
        }
    }
}

/// The defects that the metadata knows, also when the source is gone.
pub fn stored(state: State<'_>, topics: &[MirroredTopic]) -> Defects {
    let mut defects = Defects::new();
    for topic in topics {
        for name in topic.partitions() {
            let missed = state.missed(topic.id, name.partition);
            if missed.wrong_keys > 0 {
                defects.insert(name, Defect::WrongKeys(missed.wrong_keys));
            } else if missed.wrong_batches > 0 {
                defects.insert(name, Defect::WrongBatches);
            } else if missed.has_unchecked_keys() {
                defects.insert(name, Defect::UncheckedKeys);
            }
        }
    }
    defects
}

/// All defects that can be found without reading records.
pub(crate) async fn find(
    destination: &Destination,
    source: &Source,
    state: State<'_>,
    topics: &[MirroredTopic],
) -> Result<Defects> {
    let mut defects = stored(state, topics);
    defects.extend(lacking_offsets(&destination.admin, source, topics).await?.defects);
    Ok(defects)
}

/// The copies that start later than their sources.
#[derive(Default)]
pub(crate) struct Lacking {
    pub defects: Defects,
    /// The offsets whose absence the copy's retention explains.
    pub expired: BTreeMap<TopicPartition, Range<i64>>,
}

/// Each cluster applies retention by itself, so a copy may start later than its source by the records that have expired.
pub(crate) async fn lacking_offsets(
    own: &Admin,
    source: &Source,
    topics: &[MirroredTopic],
) -> Result<Lacking> {
    let mut starts =
        list(own, topics.iter().flat_map(MirroredTopic::partitions).collect(), Bound::Start).await?;
    starts.retain(|_, start| *start > 0);
    // After the copy's, which follow them.
    let source_starts =
        list(&source.admin, starts.keys().cloned().collect(), Bound::Start).await.map_err(Error::Source)?;
    starts.retain(|name, start| *start > source_starts[name]);
    let ends = list(own, starts.keys().cloned().collect(), Bound::HighWatermark).await?;
    let wanted = starts.keys().map(|name| (name.clone(), ())).collect();
    let sizes = at_leaders(&own.cluster, wanted, RETRY_TIME, log_sizes).await;
    let mut defects = Defects::new();
    for (topic, policy) in
        Policy::of_copies(own, source, starts.keys().map(|name| &*name.topic).collect()).await?
    {
        // Retention by size leaves at least its limit. Compaction and tiering can then make the local log smaller.
        let is_below = |name: &TopicPartition, limit: i64| {
            starts[name] == ends[name]
                || !policy.is_compacted
                    && !policy.is_tiered
                    && sizes[name].as_ref().is_ok_and(|size| *size < limit / 2)
        };
        let is_suspect = |name: &&TopicPartition| {
            *name.topic == topic && policy.retention_bytes.is_none_or(|limit| is_below(name, limit))
        };
        let names = starts.keys().filter(is_suspect).cloned().collect();
        let now_ms = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as i64;
        let bound = policy.retention_ms.map_or(Bound::Start, |ms| Bound::Time((now_ms - ms).max(0)));
        for (name, first) in list(&source.admin, names, bound).await.map_err(Error::Source)? {
            let start = starts[&name];
            if (0..start).contains(&first) {
                defects.insert(name, Defect::Lacks(first..start));
            }
        }
    }
    starts.retain(|name, _| !defects.contains_key(name));
    let expired = starts.iter().map(|(name, start)| (name.clone(), source_starts[name]..*start)).collect();
    Ok(Lacking { defects, expired })
}

/// `i64::MAX` for a partition that the broker does not list.
async fn log_sizes(connection: &Connection, asked: &Asked<()>) -> Results<i64> {
    let topic = |name: &TopicPartition| DescribableLogDirTopic {
        topic: (*name.topic).into(),
        partitions: vec![name.partition],
    };
    let request = DescribeLogDirsRequest { topics: Some(asked.keys().map(topic).collect()) };
    let response = connection.call(&request).await;
    let unknown = response.as_ref().map(|_| i64::MAX).map_err(Clone::clone);
    let mut sizes: Results<i64> = asked.keys().map(|name| (name.clone(), unknown.clone())).collect();
    for topic in
        response.iter().flat_map(|response| &response.results).flat_map(|directory| &directory.topics)
    {
        for log in topic.partitions.iter().filter(|log| !log.is_future_key) {
            let name = TopicPartition { topic: topic.name.as_str().into(), partition: log.partition_index };
            sizes.entry(name).and_modify(|size| *size = Ok(log.partition_size));
        }
    }
    sizes
}

pub(crate) async fn list(
    admin: &Admin,
    names: Vec<TopicPartition>,
    bound: Bound,
) -> std::result::Result<BTreeMap<TopicPartition, i64>, client::Error> {
    all(offsets_at_leaders(&admin.cluster, names, bound, RETRY_TIME).await)
}

/// How a topic removes records.
pub(crate) struct Policy {
    pub is_compacted: bool,
    pub is_tiered: bool,
    retention_ms: Option<i64>,
    retention_bytes: Option<i64>,
}

impl Policy {
    async fn read(admin: &Admin, topics: BTreeSet<&str>) -> Result<Vec<(String, Policy)>> {
        let mut policies = Vec::new();
        for (topic, configs) in admin.topic_configs(topics).await? {
            let configs = configs?;
            let value = |name: &str| configs.iter().find(|config| config.name == name)?.value.as_deref();
            let cleanup = value("cleanup.policy").unwrap_or_default();
            let limit = |name| {
                value(name)?.parse::<i64>().ok().filter(|limit| *limit >= 0 && cleanup.contains("delete"))
            };
            let policy = Policy {
                is_compacted: cleanup.contains("compact"),
                is_tiered: value(TIERING_ENABLE) == Some("true"),
                retention_ms: limit("retention.ms"),
                retention_bytes: limit("retention.bytes"),
            };
            policies.push((topic, policy));
        }
        Ok(policies)
    }

    /// A user who may not describe the configs of the copies gets those of the source, which they follow.
    pub(crate) async fn of_copies(
        own: &Admin,
        source: &Source,
        topics: BTreeSet<&str>,
    ) -> Result<Vec<(String, Policy)>> {
        match Policy::read(own, topics.clone()).await {
            Err(Error::Destination(error))
                if error.code() == Some(client::ErrorCode::TopicAuthorizationFailed) =>
            {
                Policy::read(&source.admin, topics).await
            }
            policies => policies,
        }
    }

    /// `None` if the user may not describe the topic's configs.
    pub(crate) async fn of(admin: &Admin, topic: &str) -> Result<Option<Policy>> {
        match Policy::read(admin, [topic].into()).await {
            Err(Error::Destination(error))
                if error.code() == Some(client::ErrorCode::TopicAuthorizationFailed) =>
            {
                Ok(None)
            }
            policies => Ok(policies?.pop().map(|(_, policy)| policy)),
        }
    }
}
