//! Copies the records of the partitions that this broker leads. It finds their leaders in the source, and runs a few
//! `Fetcher`s for each of those brokers, so that a long link carries one response while the next is requested.

mod alignment;
mod fetcher;
mod track;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use client::{ErrorCode, NodeId, TopicPartition};
use mirror_rules::state::Change;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::error::refuse;
use crate::service::Mirror;
use crate::source::SourceTopics;
use crate::{Error, ReportLine, Result};
use fetcher::Fetcher;
use track::{FetcherId, SourceLeader, Track};

const CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// A source's broker that hangs causes no error, so its partitions are looked up without one.
const METADATA_AGE_MAX: Duration = Duration::from_secs(3);
const CONFIRMATION_INTERVAL: Duration = Duration::from_secs(15);
const CONFIRMATION_BACKOFF: Duration = Duration::from_secs(1);
/// A broker that has died fails the confirmation until its cluster has fenced it, which takes up to 18 s by default.
const CONFIRMATION_GRACE: Duration = Duration::from_secs(20);
/// How far a partition's epoch is raised above the source's, so that not every election there needs a change here.
const EPOCH_MARGIN: i32 = 10;
const EPOCH_REQUEST_INTERVAL: Duration = Duration::from_millis(500);

pub struct Copier {
    mirror: Rc<Mirror>,
    tracks: RefCell<BTreeMap<TopicPartition, Track>>,
    /// Keeps the generations of a partition's tracks apart.
    tracks_made: Cell<u64>,
    /// The next fetch waits for this time if the mirror is throttled.
    throttled_until: Cell<Instant>,
    /// Why the source's leaders may be former ones, whose end offsets say nothing about the lag.
    unconfirmed: RefCell<Option<String>>,
}

impl Copier {
    pub fn new(mirror: Rc<Mirror>) -> Copier {
        Copier {
            mirror,
            tracks: RefCell::default(),
            tracks_made: Cell::new(0),
            throttled_until: Cell::new(Instant::now()),
            unconfirmed: RefCell::default(),
        }
    }

    pub fn follow_plan(&self) {
        if self.mirror.settings.is_restore() {
            return;
        }
        let plan = self.mirror.plan();
        let mut before = self.tracks.take();
        let mut tracks = self.tracks.borrow_mut();
        for topic in
            plan.topics_of(&self.mirror.name).into_iter().filter(|topic| topic.entry.phase.is_copying())
        {
            let topic = Rc::new(topic);
            for &(partition, leader_epoch) in plan.led(&topic.name) {
                let name = TopicPartition { topic: topic.name.clone(), partition };
                let mut track =
                    before.remove(&name).filter(|track| track.topic.id == topic.id).unwrap_or_else(|| {
                        self.tracks_made.set(self.tracks_made.get() + 1);
                        let lane =
                            (self.tracks_made.get() % u64::from(self.mirror.settings.fetcher_count)) as u8;
                        Track::new(Rc::clone(&topic), leader_epoch, lane, self.tracks_made.get() << 32)
                    });
                if std::mem::replace(&mut track.leader_epoch, leader_epoch) != leader_epoch {
                    track.restart();
                }
                if plan.state().has_diverged(topic.id, partition) {
                    track.has_diverged = true;
                    self.fail(&name, &mut track, self.divergence(&name));
                } else if track.is_divergence_stored {
                    // The operator has discarded the difference.
                    track.has_diverged = false;
                }
                track.is_divergence_stored = plan.state().has_diverged(topic.id, partition);
                track.stored_missed = plan.state().missed(topic.id, partition);
                track.missed = track.missed.merge(track.stored_missed);
                if self.mirror.settings.topic_properties.matches("delete.retention.ms") {
                    track.delete_retention = plan.delete_retention(&topic.name);
                }
                tracks.insert(name, track);
            }
        }
    }

    pub fn report(&self) -> Vec<ReportLine> {
        let mut lines: Vec<ReportLine> = Vec::new();
        for (name, track) in self.tracks.borrow().iter() {
            if lines.last().is_none_or(|line| line.topic.as_deref() != Some(&name.topic)) {
                let topic = Some(name.topic.to_string());
                lines.push(ReportLine { mirror: self.mirror.name.clone(), topic, ..ReportLine::default() });
            }
            if let Some(line) = lines.last_mut() {
                track.report(name.partition, line);
            }
        }
        lines
    }

    pub fn report_unconfirmed_leaders(&self, total: &mut ReportLine) {
        if let Some(problem) = &*self.unconfirmed.borrow() {
            total.add_problem(problem);
        }
    }

    pub async fn run(self: Rc<Self>) {
        // Dropping the set ends its task.
        let mut background = JoinSet::new();
        background.spawn_local(Rc::clone(&self).confirm_leaders_forever());
        let mut fetchers = JoinSet::new();
        let mut running: BTreeSet<FetcherId> = BTreeSet::new();
        let mut looked_up_at = Instant::now();
        let mut raised_at = None;
        loop {
            let now = Instant::now();
            let is_old = now - looked_up_at > METADATA_AGE_MAX;
            if is_old {
                looked_up_at = now;
            }
            self.find_leaders(|track| {
                !track.has_diverged && track.not_before <= now && (is_old || track.leader.is_none())
            })
            .await;
            if raised_at.is_none_or(|at| now - at > EPOCH_REQUEST_INTERVAL) && self.ask_controller().await {
                raised_at = Some(now);
            }
            while let Some(ended) = fetchers.try_join_next() {
                running.remove(&ended.expect("a fetcher has panicked"));
            }
            for id in self.tracks.borrow().values().filter_map(Track::fetcher) {
                if !running.contains(&id)
                    && let Ok(source) = self.mirror.source()
                {
                    running.insert(id);
                    fetchers.spawn_local(Fetcher::new(Rc::clone(&self), &source, id).run());
                }
            }
            sleep(CHECK_INTERVAL).await;
        }
    }

    /// A former leader that is cut off from the source cluster names itself in its metadata, and reports no lag. After a
    /// confirmation, `find_leaders` asks another broker.
    async fn confirm_leaders_forever(self: Rc<Self>) {
        let mut failing_since: Option<Instant> = None;
        loop {
            sleep(if failing_since.is_some() { CONFIRMATION_BACKOFF } else { CONFIRMATION_INTERVAL }).await;
            // One partition for each leader is enough to learn that it is fenced.
            let led = |(name, track): (&TopicPartition, &Track)| Some((track.leader?.node, name.clone()));
            let by_leader: BTreeMap<_, _> = self.tracks.borrow().iter().filter_map(led).collect();
            let partitions: Vec<_> = by_leader.into_values().collect();
            // `find_leaders` reports a client that cannot be made.
            let Ok(source) = self.mirror.source() else { continue };
            let Err(error) = source.cluster().confirm_leaders(&partitions).await else {
                failing_since = None;
                self.unconfirmed.take();
                continue;
            };
            if failing_since.get_or_insert_with(Instant::now).elapsed() >= CONFIRMATION_GRACE {
                let problem = format!("the lag may be higher than shown: {}", Error::Source(error));
                if self.unconfirmed.replace(Some(problem.clone())).is_none() {
                    tracing::warn!("mirror {}: {problem}", self.mirror.name);
                }
            }
        }
    }

    async fn find_leaders(&self, is_due: impl Fn(&Track) -> bool) {
        let due: Vec<TopicPartition> = self
            .tracks
            .borrow()
            .iter()
            .filter(|(_, track)| is_due(track))
            .map(|(name, _)| name.clone())
            .collect();
        let mut topics: Vec<&str> = due.iter().map(|name| &*name.topic).collect();
        topics.dedup();
        if topics.is_empty() {
            return;
        }
        let found = async { self.mirror.source()?.topics(Some(&topics)).await }.await;
        for name in &due {
            let mut tracks = self.tracks.borrow_mut();
            let Some(track) = tracks.get_mut(name).filter(|track| !track.has_diverged) else { continue };
            match found
                .as_ref()
                .map_err(Error::clone)
                .and_then(|found| leader_in(found, track, name.partition))
            {
                // Another broker of the source may have newer metadata.
                Ok(leader) if track.leader.is_some_and(|known| known.epoch >= leader.epoch) => {}
                Ok(leader) => {
                    track.leader = Some(leader);
                    track.source_epoch = track.source_epoch.max(leader.epoch);
                    track.restart();
                }
                Err(error) if error.is_retriable() && track.leader.is_some() => {}
                Err(error) => self.fail(name, track, error),
            }
        }
    }

    /// Has leader epochs raised, and divergences and missed offsets stored. Returns false if there was nothing to ask for.
    async fn ask_controller(&self) -> bool {
        let change = |(name, track): (&TopicPartition, &Track)| {
            let topic = track.topic.id;
            let partition = name.partition;
            let change = if track.has_diverged && !track.is_divergence_stored {
                Change::diverged(topic, partition, true)
            } else if track.missed != track.stored_missed {
                Change::missed(topic, partition, track.missed)
            } else if !track.has_epoch() {
                Change::epoch(topic, partition, track.source_epoch.saturating_add(EPOCH_MARGIN))
            } else {
                return None;
            };
            Some((name.clone(), change))
        };
        let (names, changes): (Vec<_>, Vec<_>) = self.tracks.borrow().iter().filter_map(change).unzip();
        if let Err(error) = self.mirror.destination.change(changes).await {
            for name in &names {
                if let Some(track) = self.tracks.borrow_mut().get_mut(name) {
                    self.fail(name, track, error.clone());
                }
            }
        }
        !names.is_empty()
    }

    /// Calls `update` unless the track has been restarted since it had this generation.
    fn update(&self, name: &TopicPartition, generation: u64, update: impl FnOnce(&mut Track) -> Result<()>) {
        let mut tracks = self.tracks.borrow_mut();
        let Some(track) = tracks.get_mut(name).filter(|track| track.generation == generation) else { return };
        if let Err(error) = update(track) {
            self.fail(name, track, error);
        }
    }

    fn divergence(&self, name: &TopicPartition) -> Error {
        Error::Refused(format!(
            "the source has lost records that are copied, as after an unclean election or a restore. To discard them and go on: \
             barnabas mirror follow {} --topic {}. To keep them, fail the topic over",
            self.mirror.name, name.topic
        ))
    }

    fn fail(&self, name: &TopicPartition, track: &mut Track, error: Error) {
        let text = error.to_string();
        if track.fail(error) {
            tracing::warn!("mirror {}: {name} is not copied: {text}", self.mirror.name);
        }
    }
}

fn leader_in(found: &SourceTopics, track: &Track, index: i32) -> Result<SourceLeader> {
    let partitions = &found.original(&track.topic)?.partitions;
    let at_index = partitions.get(index as usize).filter(|partition| partition.partition_index == index);
    let Some(partition) =
        at_index.or_else(|| partitions.iter().find(|partition| partition.partition_index == index))
    else {
        refuse!(
            "the source's topic has only {}. Add partitions there, or delete the copy",
            text::plural(partitions.len(), "partition")
        );
    };
    if partition.leader_id < 0 {
        return Err(Error::Source(client::Error::Broker(ErrorCode::LeaderNotAvailable, None)));
    }
    Ok(SourceLeader { node: NodeId(partition.leader_id), epoch: partition.leader_epoch })
}
