//! What one login has last seen of the whole cluster. The parts are read one after the other, and each is keyed by
//! name, so that new topics can be shown with the older figures until new ones arrive.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use client::messages::DescribeUserScramCredentialsRequest;
use client::{Cluster, Error, Str, Uuid};
use cluster_view::controller::{self, Moves};
use cluster_view::disks::Disks;
pub use cluster_view::layout::Layout;
use cluster_view::offsets::{self, Offsets};
use cluster_view::topics::{self, Topic};
use cluster_view::{Connections, ask_any, known};
use health::{Checks, Quorum};
use tokio::time::Instant;

use super::lags::Lags;
use super::read::balancer::Balancer;
use super::read::copies::Copies;
use super::read::transactions;

/// A rate over a shorter time says little.
const RATE_WINDOW_MIN: Duration = Duration::from_secs(1);
/// The default of `transaction.max.timeout.ms`.
pub const TRANSACTION_SECONDS_MAX: i64 = 15 * 60;

#[derive(Clone)]
pub struct Snapshot {
    pub layout: Arc<Layout>,
    pub traffic: Option<Arc<Traffic>>,
    pub sizes: Option<Arc<Sizes>>,
    pub lags: Option<Arc<Lags>>,
    pub control: Arc<Control>,
}

impl Snapshot {
    /// The active controller. The last known one does not count once it has stopped responding.
    pub fn controller(&self) -> Option<i32> {
        self.control.quorum.leader().filter(|id| !self.layout.unreachable.contains(id))
    }

    /// The lags, unless the offsets of some group are missing from them.
    pub fn complete_lags(&self) -> Option<&Lags> {
        self.lags.as_deref().filter(|lags| lags.is_complete && self.layout.group_omission.is_none())
    }
}

/// The offsets of all topics, and how fast they grow.
pub struct Traffic {
    at: Instant,
    topics: HashMap<Str, TopicTraffic>,
}

pub struct TopicTraffic {
    id: Uuid,
    pub starts: Offsets,
    pub ends: Offsets,
    pub records: Option<i64>,
    pub records_per_second: Option<f64>,
}

impl Traffic {
    pub async fn read(cluster: &Cluster, topics: &[Topic], earlier: Option<&Traffic>) -> Traffic {
        let at = Instant::now();
        let ends = offsets::ends(cluster, topics).await;
        let starts = offsets::starts(cluster, topics, &ends).await;
        let topics = topics.iter().zip(ends).zip(starts).map(|((topic, ends), starts)| {
            let records_per_second = earlier.and_then(|earlier| {
                let then = earlier.of(topic)?;
                rate(ends.beyond(&then.ends)?, at - earlier.at, then.records_per_second)
            });
            let records = ends.beyond(&starts);
            (topic.name.clone(), TopicTraffic { id: topic.id, starts, ends, records, records_per_second })
        });
        Traffic { at, topics: topics.collect() }
    }

    /// None for a topic that has been made since, even under an old name.
    pub fn of(&self, topic: &Topic) -> Option<&TopicTraffic> {
        self.topics.get(&topic.name).filter(|found| found.id == topic.id)
    }
}

fn rate(growth: i64, window: Duration, earlier: Option<f64>) -> Option<f64> {
    if window < RATE_WINDOW_MIN { earlier } else { Some(per_second(growth, window)) }
}

/// A rate with two decimals.
pub fn per_second(growth: i64, window: Duration) -> f64 {
    (growth as f64 / window.as_secs_f64() * 100.0).round() / 100.0
}

/// The disks, and how fast the logs grow.
pub struct Sizes {
    at: Instant,
    pub disks: Disks,
    /// The brokers that have replicas, and have not told their sizes.
    pub unread: Vec<i32>,
    pub bytes_per_second: Option<f64>,
}

impl Sizes {
    pub async fn read(cluster: &Cluster, layout: &Layout, earlier: Option<&Sizes>) -> Sizes {
        let at = Instant::now();
        let disks = Disks::read(cluster, &layout.brokers.online(), &layout.topics).await;
        // A broker that answers again would look like a burst of writes.
        let earlier = earlier.filter(|earlier| earlier.disks.of_brokers.keys().eq(disks.of_brokers.keys()));
        let earlier = if disks.unreachable.is_empty() { earlier } else { None };
        let bytes_per_second = earlier.and_then(|earlier| {
            let growth = layout.topics.iter().filter(|topic| !topic.is_internal).filter_map(|topic| {
                let then = earlier.disks.of_topics.get(&topic.name)?;
                known(disks.of_topics.get(&topic.name)?.leaders - then.leaders)
            });
            rate(growth.sum(), at - earlier.at, earlier.bytes_per_second)
        });
        let unread =
            layout.loads.iter().filter(|(id, load)| load.replicas > 0 && !disks.of_brokers.contains_key(*id));
        let unread = unread.map(|(id, _)| *id).collect();
        Sizes { at, disks, unread, bytes_per_second }
    }

    /// The bytes of all replicas, unless one of them is on a broker that has not answered.
    pub fn of(&self, topic: &Topic) -> Option<i64> {
        let mut replicas = topic.partitions().flat_map(|partition| partition.replicas);
        if !self.unread.is_empty() && replicas.any(|replica| self.unread.contains(&replica.broker)) {
            return None;
        }
        Some(self.disks.of_topics.get(&topic.name)?.all_replicas)
    }
}

/// What the health and the search need besides the layout and the figures.
#[derive(Default)]
pub struct Control {
    pub checks: Checks,
    pub balancer: Balancer,
    pub copies: Copies,
    /// While the balancer works: the partitions, by topic, that lacked a replica both before and after `moves` was read.
    /// Its moves are many and short, so the layout may show a new replica that `moves` does not explain.
    pub confirmed_lagging: Option<BTreeMap<Str, BTreeSet<i32>>>,
    /// Transactional ids whose transaction has been open for too long.
    pub long_transactions: BTreeSet<String>,
    pub transactional_ids: Vec<String>,
    /// The users that have SCRAM credentials.
    pub users: Vec<String>,
}

/// The pages read the quorum and the moves from here.
impl Deref for Control {
    type Target = Checks;

    fn deref(&self) -> &Checks {
        &self.checks
    }
}

impl Control {
    /// `forwarding` carries the requests that brokers pass on to the controller.
    pub async fn read(
        cluster: &Cluster,
        forwarding: &Cluster,
        layout: &Layout,
        earlier: &Control,
    ) -> Control {
        let mut control = Control::default();
        if layout.brokers.may_describe_configs {
            control.balancer = Balancer::read(cluster, &earlier.balancer).await;
            control.copies = Copies::read(cluster, &earlier.copies).await;
        }
        if layout.brokers.may_describe {
            let users = ask_any(cluster, &DescribeUserScramCredentialsRequest { users: None }).await;
            control.users =
                users.into_iter().flat_map(|all| all.results).map(|one| one.user.into()).collect();
        }
        control.checks = checks(cluster, forwarding, layout).await;
        if control.balancer.has_work() || earlier.balancer.has_work() {
            control.confirmed_lagging = confirmed_lagging(cluster, layout, &control.moves).await.ok();
        }
        let listed = transactions::list(cluster, &layout.brokers.online(), &Default::default()).await;
        for one in listed.into_iter().flatten().flatten() {
            if one.open_seconds > Some(TRANSACTION_SECONDS_MAX) {
                control.long_transactions.insert(one.transactional_id.clone());
            }
            control.transactional_ids.push(one.transactional_id);
        }
        control
    }
}

async fn checks(cluster: &Cluster, forwarding: &Cluster, layout: &Layout) -> Checks {
    let permitted = layout.brokers.may_describe.then_some(forwarding);
    let mut checks = Checks::read(Connections::Shared, cluster, permitted, layout).await;
    if let Some(Error::Disconnected(_)) = checks.quorum_error {
        // The broker has gone, which says nothing of the controllers.
        checks.quorum = Quorum::Unknown;
        checks.moves = controller::moves(forwarding).await.unwrap_or_default();
    } else if checks.quorum == Quorum::NoController
        && let Some((other, cut_off)) =
            controller::second_opinion(cluster, &layout.responding_brokers()).await
    {
        checks = Checks::read(Connections::Shared, cluster, Some(&other), layout).await;
        checks.brokers_without_controller = cut_off;
    }
    checks
}

async fn confirmed_lagging(
    cluster: &Cluster,
    layout: &Layout,
    moves: &Moves,
) -> Result<BTreeMap<Str, BTreeSet<i32>>, Error> {
    let lagging = |topic: &Topic| {
        let short = topic.partitions().filter(|one| one.in_sync() < topic.settled_replicas(one, moves));
        BTreeSet::from_iter(short.map(|one| one.index))
    };
    let mut found =
        BTreeMap::from_iter(layout.topics.iter().map(|topic| (topic.name.clone(), lagging(topic))));
    found.retain(|_, partitions| !partitions.is_empty());
    for topic in topics::existing(cluster, found.keys().cloned().collect()).await? {
        let still = lagging(&topic);
        found.entry(topic.name).or_default().retain(|index| still.contains(index));
    }
    Ok(found)
}

#[cfg(test)]
impl Sizes {
    pub fn example(disks: Disks) -> Sizes {
        Sizes { at: Instant::now(), disks, unread: Vec::new(), bytes_per_second: None }
    }
}
