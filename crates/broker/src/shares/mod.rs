//! Share groups at the leaders of their partitions (KIP-932). The rules for records are in crate `share-partition`.
//!
//! The shard of a connection keeps its share sessions (`sessions`) and the requests that wait (`calls`). The shard of a
//! partition keeps one `queue` for each group that reads it, with the fetches and acknowledgements that wait there.
//! Whatever needs a coordinator or another leader is an RPC (`rpcs`), and its result is handled at the end of a
//! turn. All of this is empty on a shard without share groups.

mod acknowledge;
pub(crate) mod activity;
pub(crate) mod calls;
pub(crate) mod config;
mod dead_letters;
mod fetch;
mod offsets;
mod queue;
mod queues;
mod reader;
mod responses;
mod rpcs;
mod search;
pub(crate) mod sessions;
mod tasks;

use std::sync::Arc;

use actor::event::Event;
use actor::metrics::ShareMetrics;
use metadata::image::MetadataImage;

use crate::shard::{Shard, Turn};
use rpcs::{Purpose, Rpc};

/// What a shard keeps for share groups, apart from their coordinators.
#[derive(Default)]
pub(crate) struct Shares {
    pub config: config::ShareGroups,
    pub sessions: sessions::Sessions,
    pub queues: queues::Queues,
    pub rpcs: rpcs::Rpcs,
    calls: calls::Calls,
    fetches: fetch::WaitingParts,
    acknowledgements: acknowledge::WaitingParts,
    search: search::Search,
    tasks: tasks::Tasks,
    descriptions: offsets::Descriptions,
}

impl Shares {
    /// Handles the event if it concerns a connection of the RPCs. Otherwise returns it to the caller.
    #[inline]
    pub fn on_event(&mut self, turn: &mut Turn, event: Event) -> Option<Event> {
        self.rpcs.channels().try_fold(event, |event, channel| channel.on_event(turn, event))
    }

    pub fn on_shutdown(&mut self, turn: &mut Turn) {
        self.rpcs.close(turn);
    }

    /// When to call `run_share_timers`, in monotonic microseconds.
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
}

impl Shard {
    /// Applies a new metadata image. If it switches share groups off, all sessions and queues end.
    pub(crate) fn configure_shares(&mut self, turn: &mut Turn, old: &MetadataImage) {
        let cluster = &self.cluster;
        self.shares.rpcs.channels().for_each(|one| one.disconnect(turn, |node| !cluster.is_alive(node.0)));
        if Arc::ptr_eq(&cluster.image.configs, &old.configs) && cluster.image.features == old.features {
            return;
        }
        self.shares.config = config::ShareGroups::read(cluster);
        self.shares.queues.reconfigure(&self.shares.config);
        self.warn_of_share_classes(turn, old);
        self.warn_of_unused_dead_letter_topics(turn, old);
        if !self.shares.config.is_enabled {
            self.forget_share_sessions(turn);
        }
    }

    /// Handles the results of RPCs, serves the queues that have changed, and sends new RPCs. Returns true if
    /// this may have changed partitions or completed requests.
    pub(crate) fn run_shares(&mut self, turn: &mut Turn) -> bool {
        if !self.shares.queues.has_changed() && self.shares.rpcs.is_idle() {
            return false;
        }
        let finished = self.shares.rpcs.take_finished(turn, &self.cluster);
        let has_results = !finished.is_empty();
        finished.into_iter().for_each(|rpc| self.on_rpc_done(turn, rpc));
        has_results | self.run_queues(turn) | self.send_rpcs(turn)
    }

    fn on_rpc_done(&mut self, turn: &mut Turn, rpc: Rpc) {
        match rpc.purpose {
            Purpose::Load(queue) => self.on_queue_read(turn, queue, rpc.outcome),
            Purpose::Store(queue) => self.on_queue_written(turn, queue, &rpc.outcome),
            Purpose::DeadLetter(queue, letter) => self.on_dead_letter_sent(turn, queue, letter, rpc),
            Purpose::Search => self.on_state_searched(turn, &rpc),
            Purpose::Task(task) => self.on_task_rpc_done(turn, task, &rpc),
            Purpose::Describe(description, place) => self.on_offset_described(turn, description, place, rpc),
        }
    }

    pub(crate) fn run_share_timers(&mut self, turn: &mut Turn) {
        self.shares.rpcs.on_tick(turn);
        self.shares.queues.on_tick(turn.now.monotonic_us);
        // A fetch that ends now gets the records that have become available by now.
        self.run_queues(turn);
        self.continue_search(turn);
        self.expire_share_fetches(turn);
        self.answer_refused_sessions(turn);
    }

    pub(crate) fn add_share_gauges(&self, metrics: &mut ShareMetrics) {
        (metrics.sessions, metrics.session_partitions) = self.shares.sessions.sizes();
        metrics.waiting_fetches = self.shares.fetches.len() as u64;
        metrics.stored_states = self.coordinators.shares.loaded().map(|one| one.state_count() as u64).sum();
        let rows =
            self.shares.queues.iter().filter_map(|queue| queue.metrics(self.partitions.get(&queue.id)?));
        metrics.partitions = rows.collect();
    }
}
