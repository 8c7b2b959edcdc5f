//! The balancer on the active controller (decision 0027). Its jobs and its moves are in the metadata
//! (`balancer::state`). Everything else here is a cache, so a new controller continues with a new plan.
//!
//! A round consists of the `BalancerStep`s. The caller replays the records of each before it runs the next one, so no
//! two steps decide on the same state of a partition.

mod changes;
mod driver;
mod growth;
mod handovers;
mod jobs;
mod leaders;
mod moves;
mod planning;
mod requests;
mod settings;

use std::collections::{BTreeMap, BTreeSet};

use balancer::state::{Intent, Key, State};
use protocol::records::metadata::MetadataRecord;
use types::TopicIdPartition;

use super::{Context, Controller, Outcome};
use crate::image::{Broker, ConfigResource, MetadataImage};
use changes::Changes;

pub use changes::new_cluster_record;
pub use planning::Planning;
pub(super) use requests::check_scope;
pub use settings::BalancerSettings;

const BUSY_INTERVAL_MS: i64 = 250;
const IDLE_INTERVAL_MS: i64 = 1000;
/// The shortest time between two rounds.
const WAKE_MS: i64 = 50;
/// A step changes at most this many partitions, and leaves the rest to the next round.
const CHANGES_MAX: usize = 1000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BalancerStep {
    Observe,
    HandOver,
    EndMoves,
    UpdateJobs,
    MoveLeaders,
    StartMoves,
}

impl BalancerStep {
    pub const ALL: [BalancerStep; 6] = [
        BalancerStep::Observe,
        BalancerStep::HandOver,
        BalancerStep::EndMoves,
        BalancerStep::UpdateJobs,
        BalancerStep::MoveLeaders,
        BalancerStep::StartMoves,
    ];
}

/// What a step asks of the node, besides appending its records.
#[derive(Debug)]
pub enum BalancerRequest {
    /// Tell the operator.
    Report(String),
    /// Call `Planning::run` on another thread, and pass the result to `on_planned`.
    Plan(Box<Planning>),
    /// Take this node out of the quorum if that is safe. It is repeated until the node has left.
    RemoveVoter(i32),
}

/// Since when a broker has been active or not, as far as this controller knows.
#[derive(Clone, Copy, Debug)]
struct Presence {
    epoch: i64,
    is_active: bool,
    since_ms: i64,
    /// When this controller first saw the epoch, unless it has seen the broker active since.
    starting_since_ms: Option<i64>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Balancing {
    /// The brokers in maintenance. Every election needs them, so they are not parsed from the state each time.
    pub maintenance: BTreeSet<i32>,
    /// Whether a job waits for a broker to join, to be drained or to restart.
    awaits_broker: bool,
    last_round_ms: i64,
    has_news: bool,
    has_stale_pins: bool,
    /// Whether replicas have been assigned since the removed brokers were last checked for them.
    has_new_replicas: bool,
    presence: BTreeMap<i32, Presence>,
    /// When continuous balancing next starts a job.
    next_job_ms: Option<i64>,
    /// The replication factor that all growing topics are known to have. It saves looking at them in each round.
    grown_to: Option<usize>,
    leaders: leaders::Leaders,
    handovers: handovers::Handovers,
    driver: driver::Driver,
}

impl Balancing {
    pub fn new(image: &MetadataImage) -> Balancing {
        let mut balancing = Balancing {
            last_round_ms: i64::MIN,
            has_news: true,
            has_stale_pins: true,
            has_new_replicas: true,
            ..Balancing::default()
        };
        balancing.read_intents(image);
        for (topic, index, partition) in image.topics.partitions() {
            balancing
                .handovers
                .on_partition(TopicIdPartition { topic_id: topic.id, partition: index }, partition);
        }
        balancing
    }

    /// `image` has the record already.
    pub fn on_record(&mut self, record: &MetadataRecord, image: &MetadataImage) {
        match record {
            MetadataRecord::RegisterController(_) | MetadataRecord::UnregisterBroker(_) => {
                self.has_news = true
            }
            MetadataRecord::Config(config) if config.resource_type == ConfigResource::BROKER => {
                self.has_news = true;
                match Key::of_record(config) {
                    Some(Key::Broker(_)) => self.read_intents(image),
                    Some(Key::Growing(_)) => self.grown_to = None,
                    Some(Key::Handover(id)) => self.handovers.on_announced_or_ended(id),
                    _ => {}
                }
            }
            // The round must see the broker before the next request can create a topic.
            MetadataRecord::RegisterBroker(_) if image.cluster.brokers.len() > 1 => {
                self.last_round_ms = i64::MIN;
                self.has_new_replicas = true;
            }
            MetadataRecord::RegisterBroker(_) => self.has_news = true,
            MetadataRecord::RemoveTopic(topic) => {
                let state = image.balancer_state();
                if state.has(Key::Pinned(topic.topic_id)) || state.has(Key::Growing(topic.topic_id)) {
                    self.has_news = true;
                    self.has_stale_pins = true;
                    self.grown_to = None;
                }
            }
            MetadataRecord::Partition(_) => self.has_new_replicas = true,
            MetadataRecord::PartitionChange(change) => {
                self.has_new_replicas |= change.replicas.is_some();
                let id = TopicIdPartition { topic_id: change.topic_id, partition: change.partition_id };
                if let Some(partition) = image.topics.partition(id.topic_id, id.partition) {
                    self.has_news |= self.handovers.on_partition(id, partition);
                }
            }
            _ => {}
        }
    }

    fn read_intents(&mut self, image: &MetadataImage) {
        let intents = || image.balancer_state().intents();
        self.maintenance =
            intents().filter(|(_, intent)| intent.is_maintenance()).map(|(id, _)| id).collect();
        self.awaits_broker = intents().any(|(_, intent)| !matches!(intent, Intent::Removed(_)));
    }
}

impl Controller {
    /// When the next round is due. A single broker without a job needs none.
    pub fn balancer_deadline_ms(&self) -> Option<i64> {
        let balancing = &self.balancing;
        let cluster = &self.image().cluster;
        let interval_ms = if balancing.has_news {
            WAKE_MS
        } else if balancing.driver.is_busy() {
            BUSY_INTERVAL_MS
        } else if cluster.brokers.len() > 1
            || cluster.controllers.len() > 1
            || balancing.awaits_broker
            || balancing.driver.has_work()
            || balancing.next_job_ms.is_some()
        {
            IDLE_INTERVAL_MS
        } else {
            return None;
        };
        Some(balancing.last_round_ms.saturating_add(interval_ms))
    }

    /// `removable_voters` are those of a dynamic quorum with more than one voter.
    pub fn run_balancer(
        &mut self,
        step: BalancerStep,
        removable_voters: &[i32],
        context: &Context<'_>,
    ) -> Outcome<Vec<BalancerRequest>> {
        let mut changes = Changes::default();
        let now_ms = context.now_ms;
        match step {
            BalancerStep::Observe => {
                self.observe_brokers(now_ms);
                self.record_unreachable_brokers(&mut changes);
                self.update_safe_defaults(&mut changes);
            }
            BalancerStep::HandOver => self.run_handovers(now_ms, &mut changes),
            BalancerStep::EndMoves => self.end_moves(now_ms, &mut changes),
            BalancerStep::UpdateJobs => self.update_jobs(removable_voters, now_ms, &mut changes),
            BalancerStep::MoveLeaders => self.move_leaders(now_ms, &mut changes),
            BalancerStep::StartMoves => self.drive(context, &mut changes),
        }
        // A move and its mark are committed together, or a new controller would take the move for someone else's.
        Outcome::atomic(changes.records, changes.requests)
    }

    fn observe_brokers(&mut self, now_ms: i64) {
        let brokers = &self.state.head().cluster.brokers;
        let balancing = &mut self.balancing;
        balancing.last_round_ms = now_ms;
        balancing.has_news = false;
        balancing.presence.retain(|id, _| brokers.contains_key(id));
        for broker in brokers.values() {
            let is_active = broker.is_active();
            let starting_since_ms = broker.fenced.then_some(now_ms);
            let now = Presence { epoch: broker.epoch, is_active, since_ms: now_ms, starting_since_ms };
            let known = balancing.presence.entry(broker.id).or_insert(now);
            let has_restarted = known.epoch != now.epoch;
            if known.is_active != is_active || (is_active && has_restarted) {
                known.since_ms = now_ms;
            }
            if has_restarted || !broker.fenced {
                known.starting_since_ms = starting_since_ms;
            }
            known.epoch = now.epoch;
            known.is_active = is_active;
        }
    }

    /// Whether the broker may have registered and not sent its first heartbeat yet, which begins its session.
    fn may_be_starting(&self, broker: &Broker, now_ms: i64) -> bool {
        let presence = self.balancing.presence.get(&broker.id).filter(|one| one.epoch == broker.epoch);
        let is_recent = |since_ms: i64| now_ms - since_ms < self.sessions.timeout_ms();
        presence.is_none_or(|one| one.starting_since_ms.is_some_and(is_recent))
    }

    /// For how long the broker has been active (`is_active`) or down. `None` if it is not.
    fn presence_ms(&self, id: i32, is_active: bool, now_ms: i64) -> Option<i64> {
        let presence = self.balancing.presence.get(&id).filter(|one| one.is_active == is_active)?;
        Some(now_ms - presence.since_ms)
    }

    fn balancer_state(&self) -> State<'_> {
        self.image().balancer_state()
    }

    fn balancer_settings(&self) -> BalancerSettings {
        BalancerSettings::read(self.image(), &self.config.file.given)
    }
}
