//! Share groups at the leaders of their partitions (KIP-932). The rules for records are in crate `share-partition`.
//!
//! The shard of a connection keeps its share sessions (`sessions`) and the requests that wait (`calls`). The shard of a
//! partition keeps one `queue` for each group that reads it, with the fetches and acknowledgements that wait there.
//! Whatever needs a coordinator or another leader is an RPC (`rpcs`), and its result is handled at the end of a
//! turn. Group coordinators use the same RPCs (`lookups`). The rest is empty on a shard without share groups.

mod acknowledge;
mod activity;
mod calls;
mod config;
mod dead_letters;
mod fetch;
mod findings;
mod lookups;
mod offsets;
mod queue;
mod queues;
mod reader;
mod rpcs;
mod search;
mod sessions;
mod tasks;

use std::collections::VecDeque;
use std::sync::Arc;

use actor::call::Call;
use actor::event::Event;
use actor::metrics::ShareMetrics;
use metadata::image::MetadataImage;
use protocol::messages::DescribeShareGroupOffsetsResponse;
use types::TopicIdPartition;

use self::config::warn_of_unused_dead_letter_topics;
use self::rpcs::{Purpose, Rpc};
use crate::cluster::Cluster;
use crate::partitions::Partitions;
use crate::runtime::Turn;
use crate::subsystems::controller::ControllerCalls;
use crate::subsystems::logs::OpenLogs;
use crate::subsystems::remote::Remote;

pub(crate) use calls::{Fetch, ShareCall};
pub(crate) use lookups::RunningLookup;
pub(crate) use sessions::{FINAL_EPOCH, FIRST_EPOCH};
pub(crate) use tasks::RunningTask;

/// What a shard keeps for share groups, apart from their coordinators.
#[derive(Default)]
pub(crate) struct Shares {
    config: config::ShareGroups,
    sessions: sessions::Sessions,
    queues: queues::Queues,
    rpcs: rpcs::Rpcs,
    calls: calls::Calls,
    fetches: fetch::WaitingParts,
    acknowledgements: acknowledge::WaitingParts,
    search: search::Search,
    tasks: tasks::Tasks,
    lookups: lookups::Lookups,
    descriptions: offsets::Descriptions,
    completed: VecDeque<Completed>,
}

/// Work that has ended, and whose result the caller must deliver.
#[allow(clippy::large_enum_variant, reason = "a box would cost an allocation for each request")]
pub(crate) enum Completed {
    /// A ShareFetch or ShareAcknowledge.
    Call(ShareCall),
    /// A ShareFetch that found too many sessions.
    Refused(Call),
    Offsets(Call, DescribeShareGroupOffsetsResponse),
    Task(RunningTask),
    Lookup(RunningLookup),
}

impl Shares {
    /// Call it until it returns `None`, after each method that runs calls, queues, RPCs or timers.
    pub fn poll(&mut self) -> Option<Completed> {
        self.completed.pop_front()
    }

    pub fn is_enabled(&self) -> bool {
        self.config.is_enabled
    }

    pub fn lock_duration_ms(&self, group: &str) -> i32 {
        self.config.of(group).settings.lock_duration_ms
    }

    pub fn is_idle(&self) -> bool {
        !self.queues.has_changed() && self.rpcs.is_idle() && self.completed.is_empty()
    }

    #[inline]
    pub fn on_partition_changed(&mut self, id: &TopicIdPartition) {
        self.queues.on_partition_changed(id);
    }

    /// Handles the event if it concerns a connection of the RPCs. Otherwise returns it to the caller.
    #[inline]
    pub fn on_event(&mut self, turn: &mut Turn, event: Event) -> Option<Event> {
        self.rpcs.channels().try_fold(event, |event, channel| channel.on_event(turn, event))
    }

    pub fn on_shutdown(&mut self, turn: &mut Turn) {
        self.rpcs.close(turn);
    }

    /// When to call `on_tick`, in monotonic microseconds.
    pub fn next_deadline(&self) -> Option<u64> {
        let deadlines = [
            self.queues.next_deadline(),
            self.rpcs.next_deadline(),
            self.fetches.next_deadline(),
            self.search.can_continue().then_some(0),
            self.sessions.refused.next_deadline(),
        ];
        deadlines.into_iter().flatten().min()
    }

    /// Applies a new metadata image. If it switches share groups off, all sessions and queues end.
    pub fn on_image(&mut self, turn: &mut Turn, cluster: &Cluster, old: &MetadataImage) {
        self.rpcs.channels().for_each(|one| one.disconnect(turn, |node| !cluster.is_alive(node.0)));
        if Arc::ptr_eq(&cluster.image.configs, &old.configs) && cluster.image.features == old.features {
            return;
        }
        self.config = config::ShareGroups::read(cluster);
        self.queues.reconfigure(&self.config);
        self.warn_of_share_classes(turn, cluster, old);
        warn_of_unused_dead_letter_topics(turn, cluster, old);
        if !self.config.is_enabled {
            self.forget_sessions();
        }
    }

    pub fn on_rpc_done(&mut self, turn: &mut Turn, logs: &mut OpenLogs, remote: &mut Remote, rpc: Rpc) {
        match rpc.purpose {
            Purpose::Load(queue) => self.on_queue_read(turn, logs, remote, queue, rpc.outcome),
            Purpose::Store(queue) => self.on_queue_written(turn, logs, remote, queue, &rpc.outcome),
            Purpose::DeadLetter(queue, letter) => {
                self.on_dead_letter_sent(turn, logs.partitions, remote, queue, letter, rpc)
            }
            Purpose::Search => self.on_state_searched(turn, logs.cluster, logs.partitions, &rpc),
            Purpose::Task(task) => self.on_task_rpc_done(task, &rpc),
            Purpose::Start(task, state_epoch) => self.on_start_found(turn, task, state_epoch, rpc),
            Purpose::Lookup(lookup, start) => self.on_lookup_rpc_done(turn, lookup, start, rpc),
            Purpose::Describe(description, place) => self.on_offset_described(turn, description, place, rpc),
        }
    }

    pub fn add_gauges(&self, partitions: &Partitions, metrics: &mut ShareMetrics) {
        (metrics.sessions, metrics.session_partitions) = self.sessions.sizes();
        metrics.waiting_fetches = self.fetches.len() as u64;
        let rows = self.queues.iter().filter_map(|queue| queue.metrics(partitions.get(&queue.id)?));
        metrics.partitions = rows.collect();
    }

    pub fn on_tick(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        remote: &mut Remote,
        controller: &mut ControllerCalls,
    ) {
        self.rpcs.on_tick(turn);
        self.queues.on_tick(turn.now.monotonic_us);
        // A fetch that ends now gets the records that have become available by now.
        self.run_queues(turn, logs, remote, controller);
        self.continue_search(turn, logs.cluster, logs.partitions);
        self.expire_fetches(turn, logs, remote);
        self.expire_refused_sessions(turn);
    }
}
