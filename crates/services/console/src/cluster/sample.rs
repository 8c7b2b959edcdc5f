//! One reading of a cluster, for history and alerts. It keeps nothing between calls, and sends each broker two requests for
//! offsets, two for sizes and about two for groups, or more if the cluster is large.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use client::{Cluster, Error};
use cluster_view::controller::{self, Moves};
use cluster_view::disks::Disks;
use cluster_view::lag;
use cluster_view::layout::Layout;
use cluster_view::offsets::{self, Offsets};

/// The state of a cluster at one time, as far as the login may see it.
#[derive(Clone, Debug, Default)]
pub struct Sample {
    /// The ids of the brokers in the cluster.
    pub brokers_online: Vec<i32>,
    /// The ids of the brokers that are registered or have replicas, but are not in the cluster.
    pub brokers_offline: Vec<i32>,
    /// How many of the brokers in the cluster did not respond.
    pub brokers_unreachable: usize,
    /// The lag of all groups. None unless all of it is known.
    pub lag: Option<i64>,
    /// The partitions of all topics.
    pub partitions: usize,
    /// The partitions without a leader.
    pub offline_partitions: usize,
    /// The partitions with a replica out of sync, other than one that a reassignment is adding.
    pub under_replicated_partitions: usize,
    /// The log directories of the brokers that answered.
    pub disks: Vec<DiskSample>,
    /// Sorted by name.
    pub topics: Vec<TopicSample>,
    /// The tiered topics, by name.
    pub tiered: BTreeMap<String, TieredSample>,
    /// Sorted by id.
    pub groups: Vec<GroupSample>,
    /// For each online broker, the partitions that it leads, without those of internal topics.
    pub leaders: BTreeMap<i32, LeaderSample>,
}

/// The partitions that one broker leads.
#[derive(Clone, Debug)]
pub struct LeaderSample {
    /// Two samples can be compared only if they are of the same partitions.
    pub partitions_hash: u64,
    /// The sum of their end offsets. None unless the broker has told all.
    pub end_offsets: Option<i64>,
}

/// A log directory. Sizes are bytes.
#[derive(Clone, Debug, Default)]
pub struct DiskSample {
    /// The id of its broker.
    pub broker: i32,
    /// Its path on that broker.
    pub path: String,
    /// False after the directory has failed.
    pub is_online: bool,
    /// The size of its replicas.
    pub size: i64,
    /// The size of its file system.
    pub total: Option<i64>,
    /// The free space of its file system.
    pub usable: Option<i64>,
}

/// A topic.
#[derive(Clone, Debug, Default)]
pub struct TopicSample {
    /// Its name.
    pub name: String,
    /// Whether the brokers keep their own data in it.
    pub is_internal: bool,
    /// The sum of its end offsets. None unless all leaders answered.
    pub end_offsets: Option<i64>,
    /// The bytes of all its replicas on the brokers that answered.
    pub size: Option<i64>,
}

/// A tiered topic.
#[derive(Clone, Debug, Default)]
pub struct TieredSample {
    /// The number of its partitions.
    pub partitions: usize,
    /// What the brokers that answered report about it.
    pub status: health::TieredTopic,
}

/// A group.
#[derive(Clone, Debug, Default)]
pub struct GroupSample {
    /// Its id.
    pub id: String,
    /// Its lag in records. None if its coordinator or a leader of its partitions did not answer.
    pub lag: Option<i64>,
    /// Its lag in the partitions for which that is known.
    pub lag_min: i64,
    /// Whether it has been empty for the retention time of offsets.
    pub is_abandoned: bool,
}

/// Reads the cluster once. Fails only if no broker lists the topics.
pub async fn sample(cluster: &Cluster) -> Result<Sample, Error> {
    let layout = Layout::read(cluster).await?;
    let ends = offsets::ends(cluster, &layout.topics).await;
    let starts =
        offsets::starts(cluster, if layout.groups.is_empty() { &[] } else { &layout.topics }, &ends).await;
    let of_topic = |name: &str| {
        let at = layout.topics.binary_search_by(|topic| topic.name.as_str().cmp(name)).ok()?;
        Some((&layout.topics[at], &starts[at], &ends[at]))
    };
    let lags = lag::of_groups(cluster, &layout.groups, &of_topic).await;
    let brokers_online = layout.brokers.online();
    let asked = if layout.brokers.may_describe { brokers_online.as_slice() } else { &[] };
    let disks = Disks::read(cluster, asked, &layout.topics).await;
    let moves = moves(cluster, &layout).await;
    let under_replicated_partitions = layout.count(|topic| topic.under_replicated_partitions(&moves));
    let brokers_offline = layout.offline_brokers();
    let topics = layout.topics.iter().zip(&ends).map(|(topic, ends)| TopicSample {
        name: topic.name.to_string(),
        is_internal: topic.is_internal,
        end_offsets: ends.total(),
        size: disks.of_topics.get(&topic.name).map(|size| size.all_replicas),
    });
    let tiered = disks.tiered.0.iter().filter_map(|(name, status)| {
        let partitions = of_topic(name)?.0.partition_count();
        Some((name.clone(), TieredSample { partitions, status: status.clone() }))
    });
    let has_empty_group = layout.groups.iter().any(|group| group.state == "Empty");
    let abandoned =
        cluster_view::groups::abandoned(cluster, if has_empty_group { &brokers_online } else { &[] }).await;
    let groups = layout.groups.iter().map(|group| GroupSample {
        id: group.id.to_string(),
        lag: lags.get(&group.id).and_then(lag::GroupLag::total),
        lag_min: lags.get(&group.id).map_or(0, |lag| lag.at_least),
        is_abandoned: abandoned.binary_search_by(|other| other.id.cmp(&group.id)).is_ok(),
    });
    Ok(Sample {
        brokers_online,
        brokers_offline,
        brokers_unreachable: layout.unreachable.len(),
        lag: if layout.group_omission.is_none() { lag::of_all(lags.values()) } else { None },
        partitions: layout.count(|topic| topic.partition_count()),
        offline_partitions: layout.count(|topic| topic.offline_partitions()),
        under_replicated_partitions,
        disks: disk_samples(&disks),
        topics: topics.collect(),
        tiered: tiered.collect(),
        groups: groups.collect(),
        leaders: leader_samples(&layout, &ends),
    })
}

fn leader_samples(layout: &Layout, ends: &[Offsets]) -> BTreeMap<i32, LeaderSample> {
    let online = layout.brokers.online().into_iter();
    let mut leaders = BTreeMap::from_iter(online.map(|id| (id, (DefaultHasher::new(), Some(0_i64)))));
    for (topic, ends) in layout.topics.iter().zip(ends).filter(|(topic, _)| !topic.is_internal) {
        for partition in topic.partitions() {
            let Some((hasher, total)) = partition.leader.and_then(|id| leaders.get_mut(&id)) else {
                continue;
            };
            (topic.id, partition.index).hash(hasher);
            *total = total.zip(ends.get(partition.index)).map(|(total, end)| total.saturating_add(end));
        }
    }
    let sample = |(hasher, end_offsets): (DefaultHasher, _)| LeaderSample {
        partitions_hash: hasher.finish(),
        end_offsets,
    };
    leaders.into_iter().map(|(id, sums)| (id, sample(sums))).collect()
}

/// Asks the controller for reassignments only if they could explain a replica that is not in sync.
async fn moves(cluster: &Cluster, layout: &Layout) -> Moves {
    let is_in_sync = layout.count(|topic| topic.under_replicated_partitions(&Moves::new())) == 0;
    if is_in_sync || !layout.brokers.may_describe {
        return Moves::new();
    }
    controller::moves(&cluster.with_own_connections()).await.unwrap_or_default()
}

fn disk_samples(disks: &Disks) -> Vec<DiskSample> {
    let directories =
        disks.of_brokers.iter().flat_map(|(broker, all)| all.iter().map(move |one| (*broker, one)));
    Vec::from_iter(directories.map(|(broker, one)| DiskSample {
        broker,
        path: one.path.clone(),
        is_online: one.online,
        size: one.size,
        total: one.disk_total,
        usable: one.disk_usable,
    }))
}
