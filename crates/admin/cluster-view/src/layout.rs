//! The brokers, topics and groups of a cluster. All other reads of the whole cluster begin with this.

use std::collections::BTreeMap;

use client::{Cluster, Error};

use crate::brokers::Brokers;
use crate::coordinators::GROUPS;
use crate::groups::{self, Listed, Listing};
use crate::now_ms;
use crate::topics::{self, Topic};

/// Brokers, topics and groups, without figures.
pub struct Layout {
    pub read_at: i64,
    pub brokers: Brokers,
    pub topics: Vec<Topic>,
    pub groups: Vec<Listed>,
    /// Why `groups` may lack some.
    pub group_omission: Option<String>,
    /// The brokers that are online but did not list their groups.
    pub unreachable: Vec<i32>,
    /// Has every broker that is registered or has a replica.
    pub loads: BTreeMap<i32, Load>,
}

#[derive(Clone, Copy, Default)]
pub struct Load {
    pub leaders: usize,
    pub replicas: usize,
    pub out_of_sync: usize,
}

impl Layout {
    pub async fn read(cluster: &Cluster) -> Result<Layout, Error> {
        let brokers = Brokers::read(cluster).await?;
        let online = brokers.online();
        let (topics, listing) = tokio::join!(topics::all(cluster), groups::list(cluster, &online));
        let Listing { groups, unreachable, loading } = listing;
        let topics = topics?;
        let group_omission = GROUPS.omission(&topics, &[&unreachable[..], &loading[..]].concat());
        Ok(Layout { groups, group_omission, unreachable, ..Layout::new(brokers, topics) })
    }

    /// Without the groups, so that no other broker is asked, and with all topics of the same moment.
    pub async fn without_groups(cluster: &Cluster) -> Result<Layout, Error> {
        let brokers = Brokers::read(cluster).await?;
        Ok(Layout::new(brokers, topics::all_at_once(cluster).await?))
    }

    pub fn new(brokers: Brokers, topics: Vec<Topic>) -> Layout {
        let mut loads: BTreeMap<i32, Load> =
            brokers.all.iter().map(|one| (one.id, Load::default())).collect();
        for partition in topics.iter().flat_map(Topic::partitions) {
            for replica in partition.replicas {
                let load = loads.entry(replica.broker).or_default();
                load.replicas += 1;
                load.leaders += usize::from(partition.leader == Some(replica.broker));
                load.out_of_sync += usize::from(!replica.is_in_sync);
            }
        }
        Layout {
            read_at: now_ms(),
            brokers,
            topics,
            groups: Vec::new(),
            group_omission: None,
            unreachable: Vec::new(),
            loads,
        }
    }

    /// The brokers that are online and not known to be unreachable.
    pub fn responding_brokers(&self) -> Vec<i32> {
        let mut online = self.brokers.online();
        online.retain(|id| !self.unreachable.contains(id));
        online
    }

    /// The brokers that are fenced, or that have replicas and are not listed. An old broker lists no fenced ones.
    pub fn offline_brokers(&self) -> Vec<i32> {
        let online = self.brokers.online();
        self.loads.keys().copied().filter(|id| !online.contains(id)).collect()
    }

    /// The sum of a count over all topics.
    pub fn count(&self, of_topic: impl Fn(&Topic) -> usize) -> usize {
        self.topics.iter().map(of_topic).sum()
    }
}
