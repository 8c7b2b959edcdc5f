//! Finds the *cut* of a backup: an end for each partition, so that every transaction has all of its commit markers
//! before the ends, or none. The coordinators hold new commits and finish the others, and then the ends are read.
//!
//! A commit that comes after the cut was decided after all ends were read, so nothing in the cut depends on it.

use std::collections::{BTreeMap, BTreeSet};

use metadata::image::MetadataImage;
use platform::Random;
use protocol::extensions::cut::Commits;
use serde::{Deserialize, Serialize};

use super::Settings;
use super::round::{Stage, locations, locations_of};
use crate::error::{Error, Result};
use crate::manifest::{LogCopy, PartitionId};
use crate::snapshot::{SpecialTopics, TRANSACTIONS_TOPIC};
use crate::source::{End, Location, Source};

/// The longest pause of commits in each attempt. Only a slow cluster, or a failure within the hold, uses a lease up.
const LEASES_MS: [i64; 3] = [100, 300, 900];
const REHEARSAL_TIMEOUT_MS: i64 = 2000;
const RETRY_BACKOFF_MS: i64 = 200;

pub type Cut = BTreeMap<PartitionId, PartitionCut>;

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct PartitionCut {
    /// Both as of the pin, shortly before the cut.
    pub start_offset: i64,
    pub last_stable_offset: i64,
    pub end: End,
    pub leader_epoch: i32,
}

impl PartitionCut {
    /// Why a finished copy is not the log as it was at the cut. `base` is from the last backup, and `location` is
    /// from after the copy. It trusts no writer, because that of an older release ignores the cut.
    pub fn difference(
        &self,
        copy: &LogCopy,
        base: Option<&LogCopy>,
        location: &Location,
    ) -> Option<&'static str> {
        // After an unclean election, other records can have the same offsets.
        let is_same_log = location.leader_epoch == self.leader_epoch
            || copy.extents.last().is_none_or(|last| last.last_epoch == self.end.last_epoch);
        // A new leader can have records that its predecessor had deleted.
        if copy.start_offset > self.start_offset.max(base.map_or(0, |base| base.start_offset)) {
            Some("had records deleted before they were copied")
        } else if copy.end_offset() > self.end.offset {
            Some("was copied beyond the cut, because of a new leader, compaction or an older release")
        } else if copy.end_offset() < self.end.offset || !is_same_log {
            Some("may have lost records in an election")
        } else {
            None
        }
    }
}

pub struct Cutter<'a, S> {
    pub source: &'a S,
    pub settings: &'a Settings,
    pub special: &'a SpecialTopics,
}

/// The partitions that a cut involves.
#[derive(PartialEq)]
struct Leaders {
    coordinators: Vec<Location>,
    /// In the order of their stages.
    partitions: Vec<Location>,
}

impl<S: Source> Cutter<'_, S> {
    /// Tries for so long that a dead node can be fenced, but ends before the next broker would open the round.
    /// Also returns a partition that a mirror writes, if there is one.
    pub async fn cut(&self, random: &mut Random) -> Result<(Cut, Option<Location>)> {
        let deadline_ms = self.source.monotonic_ms() + self.settings.grace_ms() / 2;
        let mut leases = LEASES_MS.iter();
        loop {
            match self.attempt(random.next_u64().cast_signed(), &mut leases).await {
                Err(Error::Cluster(_))
                    if !leases.as_slice().is_empty() && self.source.monotonic_ms() < deadline_ms =>
                {
                    self.source.sleep(RETRY_BACKOFF_MS).await;
                }
                outcome => return outcome,
            }
        }
    }

    async fn attempt(
        &self,
        token: i64,
        leases: &mut std::slice::Iter<'_, i64>,
    ) -> Result<(Cut, Option<Location>)> {
        let leaders = self.leaders(&self.source.metadata().await?)?;
        let coordinators = &leaders.coordinators;
        // A rehearsal comes first, so that no commit waits for a node that is dead or older, or for a stuck marker.
        // Its first request also proves that each coordinator knows its current leader epoch.
        self.source.ends(coordinators).await?;
        let pins = self.source.pin(&leaders.partitions, self.settings.node_timeout_ms()).await?;
        self.await_markers(coordinators, Commits::List, REHEARSAL_TIMEOUT_MS).await?;

        let lease_ms = *leases.next().expect("the attempts end with the last lease");
        let started_ms = self.source.monotonic_ms();
        let ends = self.read_ends(&leaders, token, lease_ms).await;
        let released = self.source.commits(coordinators, Commits::Release { token }).await;
        tracing::debug!("the backup has held commits for {} ms", self.source.monotonic_ms() - started_ms);
        let ends = ends?;
        released?;
        // A new coordinator has held nothing, a deposed leader has an old end, and a new partition has none.
        if self.leaders(&self.source.metadata().await?)? != leaders {
            return Err(Error::Cluster("topics or their leaders kept changing".to_owned()));
        }
        let cuts = leaders.partitions.iter().map(|location| {
            let pin = &pins[&location.id];
            let cut = PartitionCut {
                start_offset: pin.start,
                last_stable_offset: pin.end,
                end: ends[&location.id],
                leader_epoch: location.leader_epoch,
            };
            (location.id, cut)
        });
        Ok((cuts.collect(), leaders.partitions.iter().find(|location| location.is_mirrored).cloned()))
    }

    fn leaders(&self, image: &MetadataImage) -> Result<Leaders> {
        let coordinators = locations_of(image, self.settings, |topic| topic == TRANSACTIONS_TOPIC);
        let mut partitions = locations(image, self.settings, self.special);
        // A copy that has to go beyond its cut needs its schemas too.
        partitions.retain(|location| self.stage(location) != Stage::Schemas);
        partitions.sort_by_key(|location| self.stage(location));
        match partitions.iter().chain(&coordinators).find(|location| location.leader < 0) {
            Some(location) => Err(Error::Refused(format!("{location} has no leader"))),
            None => Ok(Leaders { coordinators, partitions }),
        }
    }

    fn stage(&self, location: &Location) -> Stage {
        Stage::of(location, self.special)
    }

    async fn read_ends(
        &self,
        leaders: &Leaders,
        token: i64,
        lease_ms: i64,
    ) -> Result<BTreeMap<PartitionId, End>> {
        self.await_markers(&leaders.coordinators, Commits::Hold { token, lease_ms }, lease_ms).await?;
        let mut ends = BTreeMap::new();
        // Programs without transactions go on, so their offsets must still end before their output.
        for stage in leaders.partitions.chunk_by(|left, right| self.stage(left) == self.stage(right)) {
            ends.extend(self.source.ends(stage).await?);
        }
        Ok(ends)
    }

    /// Sends `first`, and waits until the commits that are under way at that moment have all their markers.
    async fn await_markers(&self, coordinators: &[Location], first: Commits, timeout_ms: i64) -> Result<()> {
        let deadline_ms = self.source.monotonic_ms() + timeout_ms;
        let mut committing: BTreeSet<i64> = self.source.commits(coordinators, first).await?;
        while let Some(producer) = committing.first() {
            if self.source.monotonic_ms() >= deadline_ms {
                return Err(Error::Cluster(format!(
                    "the commit of producer {producer} took more than {timeout_ms} ms"
                )));
            }
            self.source.sleep(1).await;
            committing = &committing & &self.source.commits(coordinators, Commits::List).await?;
        }
        Ok(())
    }
}
