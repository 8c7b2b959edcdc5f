//! This node's own health: the delays of its shards and disks, and which disks are full (decision 0020). The result goes
//! to the active controller with each heartbeat. A node without another broker does none of this.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use actor::cluster_event::EventKind;
use actor::event::{DirectoryIndex, Effect, ShardId, Watch};
use actor::peers::HeaderTags;
use actor::turn::Turn;
use metadata::controller::{HealthReport, LossReport};
use metadata::image::{MetadataImage, Partition};
use protocol::extensions::features::HEALTH_REPORTS;
use protocol::extensions::heartbeat::health::{TAG, encode};
use raft::Raft;

use super::NodeHealth;
use crate::clock::monotonic_ms;
use crate::log::metadata_log::{CHANGE_BYTES, MetadataLog};
use crate::subsystems::replica::Replica;

/// A shard that uses the processor may be creating thousands of logs. It counts as stalled after this many timeouts.
const BUSY_TIMEOUTS: i64 = 30;
/// A full disk has room again with this much free space, or with a twentieth of its size if that is less.
const ROOM_BYTES: u64 = 64 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Subject {
    Shard(ShardId),
    Flush(ShardId, DirectoryIndex),
    MetadataFlush,
}

/// How long work has waited, and for how much of that time nothing has moved.
#[derive(Clone, Copy, Debug)]
struct Delay {
    waited_ms: i64,
    blocked_ms: i64,
}

#[derive(Debug, Default)]
pub(super) struct OwnHealth {
    delays: BTreeMap<Subject, Delay>,
    /// When a write last failed, for each full disk.
    full: BTreeMap<PathBuf, i64>,
    next_space_check_ms: i64,
    losses: LossReport,
    stall: Option<Stall>,
    watch: Watch,
}

#[derive(Debug)]
struct Stall {
    began_ms: i64,
    /// The controller has fenced or demoted the broker, so its clients would find other leaders. Closing their
    /// connections earlier would only bring them back.
    is_demoted: bool,
}

impl NodeHealth {
    pub fn on_shard_delay(&mut self, shard: ShardId, waited_ms: i64, blocked_ms: i64) {
        let blocked_ms = if waited_ms >= BUSY_TIMEOUTS * self.timeout_ms { waited_ms } else { blocked_ms };
        self.set(Subject::Shard(shard), Delay { waited_ms, blocked_ms });
    }

    pub fn on_flush_delay(&mut self, shard: ShardId, directory: DirectoryIndex, waited_ms: i64) {
        self.set(Subject::Flush(shard, directory), Delay { waited_ms, blocked_ms: waited_ms });
    }

    fn set(&mut self, subject: Subject, delay: Delay) {
        if delay.waited_ms == 0 {
            self.own.delays.remove(&subject);
        } else {
            self.own.delays.insert(subject, delay);
        }
    }

    pub fn on_losses(&mut self, losses: LossReport) {
        self.own.losses = losses;
    }

    pub fn on_demoted(&mut self) {
        if let Some(stall) = &mut self.own.stall {
            stall.is_demoted = true;
        }
    }

    pub fn on_directory_failed(&mut self, path: &Path) {
        self.own.full.remove(path);
    }

    fn is_watched(&self) -> bool {
        self.own.watch != Watch::Off
    }

    /// The controller expects five reports per timeout.
    pub fn report_interval_us(&self) -> Option<u64> {
        self.is_watched().then(|| self.timeout_ms.unsigned_abs() * 200)
    }

    pub fn is_stalled(&self) -> bool {
        self.own.stall.is_some()
    }

    pub fn has_full_disk(&self) -> bool {
        !self.own.full.is_empty()
    }

    /// Short enough that a voter reports a hung metadata disk before its fetch timeout makes it write its quorum state,
    /// which would block its heartbeats.
    fn stall_limit_ms(&self) -> i64 {
        self.timeout_ms * 3 / 2
    }

    /// The subject with the longest stall, or else with the longest delay.
    fn worst_delay(&self, replica: &Replica, turn: &Turn<'_>) -> (Subject, Delay) {
        let (running_ms, last_ms) = replica.flush_durations_ms(turn.now);
        let flush = Delay { waited_ms: running_ms.max(last_ms), blocked_ms: running_ms };
        let limit_ms = self.stall_limit_ms();
        let rank = |delay: Delay| (delay.blocked_ms >= limit_ms, delay.waited_ms);
        let mut worst = (Subject::MetadataFlush, flush);
        for (subject, delay) in &self.own.delays {
            if rank(*delay) > rank(worst.1) {
                worst = (*subject, *delay);
            }
        }
        worst
    }

    pub(super) fn health_report(&self, replica: &Replica, turn: &Turn<'_>) -> HealthReport {
        let (subject, delay) = self.worst_delay(replica, turn);
        let subject = match subject {
            Subject::Shard(shard) => format!("shard {}", shard.0),
            Subject::Flush(_, directory) => {
                let directory = self.node.log_directories.get(usize::from(directory.0));
                format!(
                    "a sync in {}",
                    directory.map(|one| one.path.display().to_string()).unwrap_or_default()
                )
            }
            Subject::MetadataFlush => "a sync of the metadata log".to_owned(),
        };
        let full = self.node.log_directories.iter().filter(|one| self.own.full.contains_key(&one.path));
        HealthReport {
            delay_ms: delay.waited_ms,
            stall_ms: if delay.blocked_ms >= self.stall_limit_ms() { delay.blocked_ms } else { 0 },
            subject,
            full_directories: full.map(|one| one.id).collect(),
            losses: Some(self.own.losses.clone()),
        }
    }

    pub fn add_health_report(&self, tags: &mut HeaderTags, replica: &Replica, turn: &Turn<'_>) {
        if self.is_watched() {
            tags.insert(TAG, encode(&self.health_report(replica, turn)));
        }
    }

    /// Returns true if the disk was not known to be full.
    pub fn on_disk_full(&mut self, path: PathBuf, turn: &mut Turn<'_>) -> bool {
        let text = format!("the disk of {} is full: other nodes take over where they can", path.display());
        let is_new = self.own.full.insert(path, monotonic_ms(turn.now)).is_none();
        if is_new {
            turn.report(EventKind::DiskFull, text);
        }
        is_new
    }

    /// Needs no timer: a node with peers wakes up for its heartbeats or for those of others.
    /// Returns true if the controller should get a report soon.
    pub fn poll_own_health(
        &mut self,
        replica: &Replica,
        has_peers: bool,
        is_active: bool,
        turn: &mut Turn<'_>,
    ) -> bool {
        let mut has_news = false;
        let mut watch = Watch::Off;
        if has_peers {
            has_news |= self.poll_stall(replica, turn);
            has_news |= self.poll_full_disks(replica.log(), is_active, turn);
            if self.node.is_broker {
                let is_demoted = self.own.stall.as_ref().is_some_and(|stall| stall.is_demoted);
                watch = if is_demoted { Watch::ReleaseClients } else { Watch::On };
            }
        } else {
            self.own.delays.clear();
            self.own.stall = None;
        }
        if std::mem::replace(&mut self.own.watch, watch) != watch {
            turn.effects.push(Effect::Watch(watch));
            has_news = true;
        }
        has_news
    }

    fn poll_stall(&mut self, replica: &Replica, turn: &mut Turn<'_>) -> bool {
        let now_ms = monotonic_ms(turn.now);
        let (_, delay) = self.worst_delay(replica, turn);
        self.peak.add(delay.waited_ms, now_ms, self.timeout_ms);
        let is_stalled = delay.blocked_ms >= self.stall_limit_ms();
        if is_stalled == self.is_stalled() {
            return false;
        }
        if let Some(stall) = self.own.stall.take() {
            let text = format!("this node works again after a stall of {} ms", now_ms - stall.began_ms);
            turn.report(EventKind::NodeResumed, text);
            return true;
        }
        self.own.stall = Some(Stall { began_ms: now_ms - delay.blocked_ms, is_demoted: false });
        let HealthReport { subject, stall_ms, .. } = self.health_report(replica, turn);
        let text = format!(
            "this node is stalled: {subject} has made no progress for {stall_ms} ms. Check its disks"
        );
        turn.report(EventKind::NodeStalled, text);
        true
    }

    fn poll_full_disks(&mut self, log: &MetadataLog, is_active: bool, turn: &mut Turn<'_>) -> bool {
        let now_ms = monotonic_ms(turn.now);
        let timeout_ms = self.timeout_ms;
        if now_ms < self.own.next_space_check_ms {
            return false;
        }
        self.own.next_space_check_ms = now_ms + timeout_ms / 2;
        let is_full = is_active && !log.has_free_space(CHANGE_BYTES);
        let has_filled = is_full && self.on_disk_full(self.node.metadata_log_directory.clone(), turn);
        // A disk quota does not show in the free space, so the writes must have stopped failing too.
        let is_freed = |(path, failed_ms): &(&PathBuf, &i64)| {
            let has_room = |(total, usable): (u64, u64)| usable >= ROOM_BYTES.min(total / 20);
            now_ms - **failed_ms >= 2 * timeout_ms && log.space(path).is_ok_and(has_room)
        };
        let freed = self.own.full.iter().filter(is_freed);
        let freed: Vec<PathBuf> = freed.map(|(path, _)| path.clone()).collect();
        for path in freed {
            self.own.full.remove(&path);
            turn.report(EventKind::DiskFreed, format!("the disk of {} has free space again", path.display()));
        }
        has_filled
    }

    fn has_stalled_for_a_session(&self, stall: &Stall, turn: &Turn<'_>) -> bool {
        monotonic_ms(turn.now) - stall.began_ms >= self.config.i64("broker.session.timeout.ms")
    }

    /// Whether this broker asks to be fenced. That is all it can do under a controller that does not read its reports,
    /// such as Apache Kafka's, and it does so only if every partition has another in-sync replica.
    pub fn wants_fencing(&self, raft: &Raft, image: &MetadataImage, turn: &Turn<'_>) -> bool {
        let stall = self.own.stall.as_ref();
        // Fencing would also take the replicas on the disks that have room.
        let is_full =
            self.node.log_directories.iter().all(|directory| self.own.full.contains_key(&directory.path));
        let is_sick = is_full || stall.is_some_and(|stall| self.has_stalled_for_a_session(stall, turn));
        if !is_sick || raft.leader().is_none_or(|leader| reads_health_reports(image, leader.0)) {
            return false;
        }
        let own = self.node.node_id.0;
        let is_needed = |partition: &Partition| {
            let is_candidate = partition.in_sync_replicas.contains(&own)
                || partition.eligible_leader_replicas.contains(&own);
            is_candidate && partition.in_sync_replicas.iter().all(|id| *id == own)
        };
        !image.topics.partitions().any(|(_, _, partition)| is_needed(partition))
    }
}

/// Whether a controller has said in its registration that it reads health reports.
pub(super) fn reads_health_reports(image: &MetadataImage, controller: i32) -> bool {
    let registration = image.cluster.controllers.get(&controller);
    registration.is_some_and(|one| one.features.iter().any(|feature| feature.name == *HEALTH_REPORTS))
}
