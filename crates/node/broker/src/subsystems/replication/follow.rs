//! The follower side of replication. The shard runs one fetcher per leader broker, covering all partitions that it
//! replicates from that broker. `replication::fetcher` decides what to request, and this module sends the requests.
//! `deliveries` applies the responses. A replica that can be elected truncates by leader epochs, never to the high watermark.

use std::collections::{BTreeMap, BTreeSet};

use actor::config::NodeConfig;
use actor::event::{Address, Event, ShardId};
use actor::peers::{Done, PeerConnections, PeerSettings};
use platform::Random;
use protocol::{Request, Response};
use replication::fetcher::{Asked, Fetcher, FetcherSettings, Position};
use types::{NodeId, TopicIdPartition};

use super::Replication;
use crate::cluster::{Cluster, follower_client_id};
use crate::partitions::{Partitions, Slot};
use crate::runtime::Turn;
use crate::subsystems::logs::{FetchChange, LogDirectories};
use crate::subsystems::remote::Remote;

/// The lane (range of connection ids) for fetching from leaders. It distinguishes these connections from others that
/// the shard opens.
const LANE: u8 = 1;
/// Minimum time between two restarts of the connection to a leader.
const RESTART_INTERVAL_MS: i64 = 250;

/// The connections to other brokers and the fetchers that use them.
pub(crate) struct Following {
    peers: PeerConnections<()>,
    fetchers: BTreeMap<NodeId, Fetcher>,
    settings: FetcherSettings,
    request_timeout_ms: u64,
    /// Leaders to reconnect to, because their pending request lacks partitions that are new or have a new epoch.
    to_restart: BTreeSet<NodeId>,
    /// For each leader, the earliest time at which its connection may be restarted again, in monotonic microseconds.
    next_restart_us: BTreeMap<NodeId, u64>,
}

impl Following {
    pub fn new(shard: ShardId, node: &NodeConfig, random: Random) -> Following {
        let settings = &node.settings;
        let client_id = follower_client_id(&format!("broker-{}-fetcher", node.node_id), shard, node.shards);
        let ms = |ms: i32| u64::try_from(ms).unwrap_or(0);
        Following {
            peers: PeerConnections::new(PeerSettings::new(client_id, LANE), random),
            fetchers: BTreeMap::new(),
            settings: FetcherSettings {
                node: node.node_id,
                partition_bytes_max: settings.replica_fetch_max_bytes,
                response_bytes_max: settings.replica_fetch_response_max_bytes,
                bytes_min: settings.replica_fetch_min_bytes,
                wait_ms_max: settings.replica_fetch_wait_max_ms,
                backoff_us: ms(settings.replica_fetch_backoff_ms).saturating_mul(1000),
            },
            request_timeout_ms: ms(settings.replica_socket_timeout_ms),
            to_restart: BTreeSet::new(),
            next_restart_us: BTreeMap::new(),
        }
    }

    /// The longest pause after an error.
    pub fn backoff_us(&self) -> u64 {
        self.settings.backoff_us
    }

    pub fn next_deadline(&self, now: platform::Time) -> Option<u64> {
        let of = |fetcher: &Fetcher| {
            // A fetcher has no deadline while its leader's address is unknown. It waits for the next metadata image
            // instead.
            self.peers.address(fetcher.leader)?;
            let wanted = fetcher.next_deadline_us()?;
            Some(wanted.max(self.peers.backoff_until(now, fetcher.leader).unwrap_or(0)))
        };
        let fetchers = self.fetchers.values().filter_map(of);
        let next_restart = |leader: &NodeId| self.next_restart_us.get(leader).copied().unwrap_or(0);
        let restarts = self.to_restart.iter().map(next_restart);
        fetchers.chain(self.peers.deadline()).chain(restarts).min()
    }
}

impl Replication {
    /// Handles the event if it concerns a connection to another broker. Otherwise returns it to the caller.
    pub fn on_peer_event(&mut self, turn: &mut Turn, cluster: &Cluster, event: Event) -> Option<Event> {
        if self.is_probe_event(&event) {
            self.on_probe_event(turn, cluster, event);
            return None;
        }
        self.following.peers.on_event(turn.now, event, turn.effects)
    }

    /// Updates the addresses of the other brokers from the metadata.
    pub fn update_peer_addresses(&mut self, turn: &mut Turn, cluster: &Cluster) {
        let listener = cluster.node.inter_broker_listener();
        let own = cluster.node.node_id;
        let mut endpoints = cluster.all_endpoints(listener);
        endpoints.retain(|endpoint| endpoint.node != own);
        let known: Vec<NodeId> = self.following.peers.known().collect();
        for node in known.into_iter().filter(|node| endpoints.iter().all(|at| at.node != *node)) {
            self.following.peers.forget(node, turn.effects);
        }
        for endpoint in endpoints {
            let address = Address::new(&endpoint.host, endpoint.port);
            self.following.peers.set_address(endpoint.node, address, turn.effects);
        }
    }

    /// Starts to fetch the partition from its leader, at the end of the log. Stops fetching if there is no
    /// leader or this node is the leader.
    pub fn follow(&mut self, cluster: &Cluster, partitions: &mut Partitions, slot: Slot) {
        let Some(partition) = partitions.at(slot) else { return };
        let id = partition.id;
        let replica = &partition.replica;
        let leader = (!replica.is_leader() && replica.leader != NodeId::NONE && !partition.offline)
            .then_some(replica.leader);
        if partition.following != leader {
            self.unfollow(partitions, slot);
        }
        let Some(leader) = leader else { return };
        let settings = self.following.settings;
        let fetcher = self.following.fetchers.entry(leader).or_insert_with(|| Fetcher::new(leader, settings));
        let Some(partition) = partitions.at_mut(slot) else { return };
        let is_added = partition.following.replace(leader).is_none() && fetcher.has_pending_request();
        if is_added || fetcher.pending_fetch_misses(&id, partition.replica.leader_epoch) {
            self.following.to_restart.insert(leader);
        }
        let log = &partition.log;
        let position = Position {
            fetch_offset: partition.fetch_offset(),
            log_start_offset: partition.reported_start_offset(),
            leader_epoch: partition.replica.leader_epoch,
            last_fetched_epoch: partition.last_fetched_epoch(),
            has_uncertain_records: log.stored.first_uncertain_offset().is_some(),
            asks_for_uploaded: partition.asks_for_uploaded() && cluster.always_skips_uploaded(),
        };
        fetcher.set(id, &partition.topic, position);
        if partition.must_wait_to_fetch() {
            fetcher.hold(&id);
        }
    }

    /// Resumes fetching a partition if this node follows it. Called when the condition that was blocking its fetches
    /// may have cleared. A pause of the replication throttle continues.
    fn resume_following(&mut self, turn: &Turn, cluster: &Cluster, partitions: &mut Partitions, slot: Slot) {
        let Some(partition) = partitions.at(slot).filter(|at| at.following.is_some()) else { return };
        let is_throttled = self.throttles.held.contains(&partition.id);
        self.follow(cluster, partitions, slot);
        if is_throttled {
            self.pause_throttled(turn, cluster, partitions);
        }
    }

    pub fn unfollow(&mut self, partitions: &mut Partitions, slot: Slot) {
        let Some(partition) = partitions.at_mut(slot) else { return };
        let (id, Some(leader)) = (partition.id, partition.following.take()) else { return };
        self.stop_fetching(&id, leader);
    }

    /// Handles fetch responses and sends new requests until no fetcher can make progress.
    pub fn run_fetchers(&mut self, turn: &mut Turn, logs: &mut LogDirectories, remote: &mut Remote) {
        self.restart_fetchers(turn, logs, remote);
        loop {
            let done = self.following.peers.take_done();
            if done.is_empty() && !self.poll_fetchers(turn, logs.cluster) {
                return;
            }
            done.into_iter().for_each(|done| self.on_fetcher_answer(turn, logs, remote, done));
        }
    }

    /// Restarts the fetchers whose request in flight lacks new or formerly fenced partitions. The leader may hold that
    /// request for up to `replica.fetch.wait.max.ms`, which would stall producers that are waiting for these
    /// partitions to be replicated. The request is therefore sent again on a new connection, at most once per
    /// `RESTART_INTERVAL_MS`.
    fn restart_fetchers(&mut self, turn: &mut Turn, logs: &mut LogDirectories, remote: &mut Remote) {
        let Following { peers, fetchers, to_restart, next_restart_us, .. } = &mut self.following;
        if to_restart.is_empty() {
            return;
        }
        next_restart_us.retain(|_, until| *until > turn.now.monotonic_us);
        let (postponed, leaders) =
            std::mem::take(to_restart).into_iter().partition(|leader| next_restart_us.contains_key(leader));
        *to_restart = postponed;
        let leaders: BTreeSet<NodeId> = leaders;
        let mut done = Vec::new();
        for leader in leaders {
            next_restart_us.insert(leader, turn.after_ms(RESTART_INTERVAL_MS));
            let Some(address) = peers.address(leader).cloned() else { continue };
            done.append(&mut peers.take_done());
            peers.forget(leader, turn.effects);
            peers.set_address(leader, address, turn.effects);
            peers.take_done();
            if let Some(fetcher) = fetchers.get_mut(&leader) {
                fetcher.restart();
            }
        }
        done.into_iter().for_each(|done| self.on_fetcher_answer(turn, logs, remote, done));
    }

    /// Lets each fetcher send its next request if it is ready. Returns true if any request was sent.
    fn poll_fetchers(&mut self, turn: &mut Turn, cluster: &Cluster) -> bool {
        if cluster.is_stopping {
            return false;
        }
        let broker_epoch = cluster.broker_epoch();
        let Following { peers, fetchers, request_timeout_ms, .. } = &mut self.following;
        fetchers.retain(|_, fetcher| !fetcher.is_empty() || fetcher.has_pending_request());
        let mut any = false;
        for (leader, fetcher) in fetchers {
            if !peers.may_send(turn.now, *leader) {
                continue;
            }
            let Some(asked) = fetcher.poll(turn.now.monotonic_us, broker_epoch) else { continue };
            let request = match asked {
                Asked::Fetch(request) => Request::Fetch(request),
                Asked::ListOffsets(request) => Request::ListOffsets(request),
            };
            peers.send(turn, *leader, request, (), *request_timeout_ms);
            any = true;
        }
        any
    }

    fn on_fetcher_answer(
        &mut self,
        turn: &mut Turn,
        logs: &mut LogDirectories,
        remote: &mut Remote,
        done: Done<()>,
    ) {
        // Partitions that were added while this request was pending go into the next request, so `restart_fetchers` no
        // longer needs to reconnect for them.
        self.following.to_restart.remove(&done.peer);
        let Some(fetcher) = self.following.fetchers.get_mut(&done.peer) else { return };
        let now_us = turn.now.monotonic_us;
        let deliveries = match done.result {
            Ok((_, Response::Fetch(response))) => fetcher.on_fetched(now_us, response),
            Ok((_, Response::ListOffsets(response))) => fetcher.on_offsets(now_us, &response),
            Ok(_) | Err(_) => return fetcher.on_failed(now_us),
        };
        for delivery in deliveries {
            self.on_delivery(turn, logs, remote, delivery);
            self.apply_fetch_changes(turn, logs);
        }
    }

    /// Pauses the fetching of throttled, out-of-sync partitions until the replication rate drops below the limit again.
    pub(super) fn pause_throttled(&mut self, turn: &Turn, cluster: &Cluster, partitions: &Partitions) {
        let Some(until) = self.throttles.follower.exceeded_until(turn.now.monotonic_us) else {
            return;
        };
        let node = cluster.node.node_id;
        for partition in partitions.iter() {
            if partition.throttled_as_follower
                && !partition.is_in_sync(node)
                && let Some(leader) = partition.following
                && let Some(fetcher) = self.following.fetchers.get_mut(&leader)
            {
                fetcher.pause_until(&partition.id, until);
                self.throttles.held.insert(partition.id);
            }
        }
    }

    /// Resumes all partitions that the replication throttle has paused, then pauses those that are still throttled.
    /// Called when a metadata image may have raised the rate, removed the throttle or restarted a partition.
    pub fn recheck_throttled(&mut self, turn: &Turn, cluster: &Cluster, partitions: &mut Partitions) {
        let held = std::mem::take(&mut self.throttles.held);
        if held.is_empty() {
            return;
        }
        for slot in held.iter().filter_map(|id| partitions.slot(id)).collect::<Vec<_>>() {
            self.resume_following(turn, cluster, partitions, slot);
        }
        self.pause_throttled(turn, cluster, partitions);
    }

    pub(super) fn retry_later(&mut self, turn: &Turn, partitions: &Partitions, slot: Slot) {
        let Some(partition) = partitions.at(slot) else { return };
        let fetcher = partition.following.and_then(|leader| self.following.fetchers.get_mut(&leader));
        if let Some(fetcher) = fetcher {
            fetcher.retry_later(&partition.id, turn.now.monotonic_us);
        }
    }

    pub(super) fn pause_following(&mut self, partitions: &Partitions, slot: Slot, until_us: u64) {
        let Some(partition) = partitions.at(slot) else { return };
        let fetcher = partition.following.and_then(|leader| self.following.fetchers.get_mut(&leader));
        if let Some(fetcher) = fetcher {
            fetcher.pause_until(&partition.id, until_us);
        }
    }

    pub fn stop_fetchers(&mut self, turn: &mut Turn) {
        let known: Vec<NodeId> = self.following.peers.known().collect();
        known.into_iter().for_each(|node| self.following.peers.forget(node, turn.effects));
        self.following.fetchers.clear();
        self.stop_probes(turn);
    }

    pub fn tick_fetchers(&mut self, turn: &mut Turn) {
        self.following.peers.on_tick(turn.now, turn.effects);
    }

    /// Brings the fetchers up to date with what has happened to the logs. It must run before a fetcher is polled.
    pub fn apply_fetch_changes(&mut self, turn: &Turn, logs: &mut LogDirectories) {
        for change in logs.take_fetch_changes() {
            match change {
                FetchChange::Resume(id) => {
                    if let Some(slot) = logs.partitions.slot(&id) {
                        self.resume_following(turn, logs.cluster, logs.partitions, slot);
                    }
                }
                FetchChange::Stop { id, leader } => self.stop_fetching(&id, leader),
            }
        }
    }

    fn stop_fetching(&mut self, id: &TopicIdPartition, leader: NodeId) {
        if let Some(fetcher) = self.following.fetchers.get_mut(&leader) {
            fetcher.remove(id);
        }
    }
}
