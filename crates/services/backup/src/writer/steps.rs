//! The loop of a writer. It keeps nothing that it cannot read from the bucket again, so it may end at any moment.

use std::sync::Arc;

use futures_util::future::join;
use metadata::configs::Properties;
use metadata::image::MetadataImage;
use platform::Random;
use serde::{Deserialize, Serialize};

use super::copier::Copier;
use super::cut::Cutter;
use super::packer::Packer;
use super::retention;
use super::round::{Opening, Report, Round, Stage, locations};
use super::scrub::scrub;
use super::uploads::upload;
use crate::bucket::WritableBucket;
use crate::error::{Error, Result};
use crate::keys;
use crate::manifest::{Manifest, Summary};
use crate::repository::Repository;
use crate::request::Request;
use crate::sealing::EncryptionKey;
use crate::snapshot::{IDENTITY_TOPIC, Snapshot, SpecialTopics, with_deleted_topics};
use crate::source::{Location, Source};

/// A writer whose clock is late still notices a round after this long, and any writer a request.
const IDLE_POLL_MS: i64 = 30_000;
const HOUR_MS: i64 = 3_600_000;
/// Clocks that differ by less are not reported, however short the interval is.
const CLOCK_TOLERANCE_MS: i64 = 60_000;
const RECENT_BACKUPS_MAX: usize = 20;
const OPENING: &str = "opening";

#[derive(Clone, Debug)]
pub struct Settings {
    pub node_id: i32,
    /// For the defaults of topic configs.
    pub node_properties: Properties,
    pub interval_ms: i64,
    pub retention_ms: i64,
    pub object_bytes: usize,
    pub special: SpecialTopics,
}

impl Settings {
    pub(super) fn small_extent_bytes(&self) -> u64 {
        self.object_bytes as u64 / 8
    }

    /// How long a round waits for a partition that has failed or has no leader.
    pub(super) fn grace_ms(&self) -> i64 {
        self.interval_ms.clamp(2_000, 30_000)
    }

    /// How long after one interval a node still begins to copy partitions.
    pub(super) fn overtime_ms(&self) -> i64 {
        self.interval_ms / 2 + 15_000
    }

    /// How long a round waits for a node, which needs some time for its last uploads.
    pub(super) fn node_timeout_ms(&self) -> i64 {
        self.interval_ms + 2 * self.overtime_ms()
    }

    /// Retention takes a longer time between two backups for an outage or a wrong clock.
    pub(super) fn gap_ms_max(&self) -> i64 {
        self.interval_ms.saturating_mul(3).saturating_add(HOUR_MS)
    }

    fn poll_ms(&self) -> i64 {
        (self.interval_ms / 10).clamp(50, 5_000)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Status {
    /// `None` until the writer has read the bucket.
    pub newest: Option<Newest>,
    /// This and the following describe the time since the previous status.
    pub uploaded_bytes: u64,
    pub failures: Vec<String>,
    /// The step has failed because of the cluster, not the store.
    pub is_cluster_unavailable: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Newest {
    /// The time of the newest complete backup.
    pub complete_ms: Option<i64>,
    /// Of the newest backup.
    pub partitions_behind: usize,
    /// The newest first.
    pub recent: Vec<Summary>,
}

pub struct Writer<S, B> {
    source: S,
    repository: Repository<B>,
    settings: Settings,
    random: Random,
    /// `Owner::id`, once the prefix is known to belong to this cluster.
    owner: Option<String>,
    round: Round,
    status: Status,
}

impl<S: Source, B: WritableBucket> Writer<S, B> {
    pub fn new(source: S, bucket: B, key: Option<EncryptionKey>, settings: Settings, random: Random) -> Self {
        let repository = Repository { bucket, key };
        Writer {
            source,
            repository,
            settings,
            random,
            owner: None,
            round: Round::after(None),
            status: Status::default(),
        }
    }

    /// Takes one step, and then waits until the next one is due.
    pub async fn turn(&mut self, on_status: impl Fn(Status)) {
        let wait_ms = self.step().await.unwrap_or_else(|error| {
            self.status.failures.push(error.to_string());
            self.status.is_cluster_unavailable = matches!(error, Error::Cluster(_));
            self.settings.poll_ms().max(1_000)
        });
        let next = Status { newest: self.status.newest.clone(), ..Status::default() };
        on_status(std::mem::replace(&mut self.status, next));
        self.source.sleep(wait_ms).await;
    }

    /// Gives the writer a source with other credentials.
    pub fn set_source(&mut self, source: S) {
        self.source = source;
        self.round.waiting_since_ms = None;
    }

    /// Returns the time until the next step.
    async fn step(&mut self) -> Result<i64> {
        if self.owner.is_none() {
            self.claim().await?;
        }
        self.read_newest().await?;
        if self.round.opening.is_none() {
            self.round.opening = self.repository.read(&self.round.key(OPENING)).await?.map(Arc::new);
            if self.round.opening.is_some() {
                self.round.waiting_since_ms = None;
            }
        }
        match self.round.opening.clone() {
            Some(opening) => self.take_part(&opening).await,
            None => self.open_if_due().await,
        }
    }

    async fn claim(&mut self) -> Result<()> {
        let mut image = self.source.metadata().await?;
        if image.topics.id(IDENTITY_TOPIC).is_none() {
            self.source.create_identity_topic().await?;
            image = self.source.metadata().await?;
        }
        let deleted = || Error::Cluster(format!("the topic {IDENTITY_TOPIC} was deleted"));
        let mut id = image.topics.id(IDENTITY_TOPIC).ok_or_else(deleted)?.to_string();
        let cluster_id = self.source.cluster_id().await?;
        match self.repository.claim(&cluster_id, &id).await {
            // A controller that does not know of the backups lets the topic be deleted, and the new one has another id.
            Err(refusal @ Error::Refused(_)) => {
                id = match self.repository.newest(self.round.base.clone()).await {
                    Ok(Some(newest)) if newest.is_made_by(&image) => newest.owner.clone(),
                    Err(error @ Error::Store(_)) => return Err(error),
                    _ => return Err(refusal),
                };
                self.repository.claim(&cluster_id, &id).await?;
            }
            outcome => outcome?,
        }
        self.owner = Some(id);
        Ok(())
    }

    async fn read_newest(&mut self) -> Result<()> {
        let newest = self.repository.newest(self.round.base.clone()).await?;
        if let Some(foreign) = newest.as_ref().filter(|newest| Some(&newest.owner) != self.owner.as_ref()) {
            self.owner = None;
            self.status.newest = Some(Newest::default());
            return Err(Error::damaged(
                &keys::manifest(foreign.summary.number),
                "belongs to another cluster",
            ));
        }
        if newest.as_ref().map(|newest| newest.summary) == self.round.base_summary() {
            return Ok(());
        }
        let complete = newest.iter().flat_map(|newest| newest.kept()).rfind(|summary| summary.is_complete());
        let partitions_behind = newest.as_ref().map_or(0, |newest| newest.summary.partitions_behind);
        let recent =
            newest.iter().flat_map(|newest| newest.kept().rev()).take(RECENT_BACKUPS_MAX).copied().collect();
        self.status.newest =
            Some(Newest { complete_ms: complete.map(|summary| summary.time_ms), partitions_behind, recent });
        if let Some(problem) = newest.as_ref().and_then(|newest| newest.problems().next()) {
            let count = text::plural(partitions_behind, "partition");
            self.status.failures.push(format!("the newest backup is behind in {count}. {problem}"));
        }
        let ahead_ms =
            newest.as_ref().map_or(0, |newest| newest.summary.time_ms.saturating_sub(self.source.wall_ms()));
        if ahead_ms > self.settings.interval_ms.max(CLOCK_TOLERANCE_MS) {
            self.status.failures.push(format!(
                "the newest backup is {} s ahead of this node's clock. Synchronize the clocks of the brokers",
                ahead_ms / 1000
            ));
        }
        // A cause that lasts, such as a mirror, is logged once. It is no failure: the records are safe.
        if self.round.base_summary().is_none_or(|base| base.is_consistent)
            && let Some(warning) = newest.as_ref().and_then(|newest| newest.consistency_warning())
        {
            tracing::warn!("{warning}");
        }
        self.round = Round::after(newest);
        Ok(())
    }

    fn waited_ms(&mut self) -> i64 {
        let now_ms = self.source.monotonic_ms();
        now_ms - *self.round.waiting_since_ms.get_or_insert(now_ms)
    }

    async fn open_if_due(&mut self) -> Result<i64> {
        let interval_ms = self.settings.interval_ms;
        let age_ms = self.round.base_summary().map(|base| self.source.wall_ms().saturating_sub(base.time_ms));
        let request = self.repository.pending_request(self.round.number()).await?;
        // A backup from the far future shows that a clock was wrong, and must not delay the next one.
        if request.is_none()
            && let Some(age_ms) = age_ms.filter(|age_ms| (-interval_ms..interval_ms).contains(age_ms))
        {
            return Ok((interval_ms - age_ms).min(IDLE_POLL_MS));
        }
        // Brokers take turns only to save work: a second opening would be refused.
        let image = self.source.metadata().await?;
        let before =
            image.cluster.brokers.range(..self.settings.node_id).filter(|(_, broker)| broker.is_active());
        if self.waited_ms() < before.count() as i64 * self.settings.grace_ms() {
            return Ok(self.settings.poll_ms());
        }
        self.open(request.unwrap_or_default()).await?;
        Ok(0)
    }

    async fn open(&mut self, request: Request) -> Result<()> {
        // Somebody may have emptied the prefix, or given it to another cluster.
        self.claim().await?;
        let mut opening = Opening { special: self.settings.special.clone(), ..Opening::default() };
        if let Some(base) = &self.round.base {
            opening.special.add_services(&base.special);
        }
        match self.round.base.clone() {
            None => self.check_that_no_manifest_is_lost().await?,
            Some(base) if retention::is_sweep_due(&base, self.settings.retention_ms) => {
                self.maintain(&base, &mut opening).await?;
            }
            Some(_) => {}
        }
        opening.missing.extend(request.damaged);
        opening.expiry_ms = Some(self.source.expiry_ms(self.settings.node_id).await?);
        // No read gives the metadata of an exact time, so one comes before it and one after.
        let before = self.source.metadata().await?;
        opening.time_ms = self.source.wall_ms();
        let image = with_deleted_topics(&self.source.metadata().await?, &before);
        opening.metadata = Some(Snapshot { image });
        self.find_cut(&mut opening).await;
        for stage in Stage::OFFSETS {
            let (report, image) = self.copy_stage(stage, &opening).await?;
            opening.report.add(report);
            let mut copied = locations(&image, &self.settings, &opening.special);
            copied.retain(|location| Stage::of(location, &opening.special) == stage);
            if let Some(cut) = &opening.cut
                && let Some(reason) = self.round.missed_cut(cut, &opening.report.copied, &copied)
            {
                // Offsets from beyond the cut need the output from beyond it.
                opening.cut = None;
                opening.inconsistency = Some(reason);
            }
            // The last metadata counts. With an earlier one, a topic whose config changes could fall between two stages.
            let mut others = locations(&image, &self.settings, &opening.special);
            others.retain(|one| !Stage::OFFSETS.contains(&Stage::of(one, &opening.special)));
            others.retain(|location| !opening.is_after_cut(location));
            opening.due = others.iter().map(|location| location.id).collect();
        }
        self.repository.create(&self.round.key(OPENING), &opening).await
    }

    async fn find_cut(&mut self, opening: &mut Opening) {
        let cutter = Cutter { source: &self.source, settings: &self.settings, special: &opening.special };
        match cutter.cut(&mut self.random).await {
            Ok((cut, mirrored)) => {
                opening.cut = Some(cut);
                // Its markers come from the coordinators of another cluster.
                opening.inconsistency =
                    mirrored.map(|copy| format!("{} is the copy of a mirror", copy.topic));
            }
            Err(error) => opening.inconsistency = Some(error.to_string()),
        }
    }

    /// Looks for damage that the round has to repair, and deletes what has expired.
    async fn maintain(&mut self, base: &Manifest, opening: &mut Opening) -> Result<()> {
        let data = self.repository.bucket.list(keys::DATA, "").await?;
        opening.missing = retention::missing(base, &data);
        if let Some(object) = opening.missing.first() {
            self.status.failures.push(format!(
                        "{} of the backups vanished, such as {}. The next backup copies their partitions again. Remove \
                         any lifecycle rule that deletes objects of this prefix",
                        text::plural(opening.missing.len(), "object"),
                        keys::data(*object)
                    ));
        }
        let mut damaged = scrub(&self.repository, base, &mut self.random).await;
        damaged.retain(|object, _| opening.missing.insert(*object));
        if let Some(error) = damaged.values().next() {
            self.status.failures.push(format!(
                "{error}. The next backup copies its records again. To look for more damage, run: barnabas backup \
                 verify --repair"
    ));
        }
        // A store that refuses deletions can still take backups.
        if let Err(error) = retention::sweep(&self.repository, base, data).await {
            self.status.failures.push(format!("expired backups cannot be deleted: {error}"));
        }
        Ok(())
    }

    /// A new chain of manifests would sweep the data of the old one, which may be the only copy.
    async fn check_that_no_manifest_is_lost(&self) -> Result<()> {
        let later = self.repository.bucket.list(keys::DATA, &keys::numbered(keys::DATA, 2)).await?;
        if later.iter().any(|key| keys::number_of(key).is_some())
            && self.repository.newest(None).await?.is_none()
        {
            return Err(Error::Refused(format!(
                "{} has the data of backups, but none of their manifests. Put those back, or choose a new \
                 barnabas.backup.url",
                self.repository.bucket.url()
            )));
        }
        Ok(())
    }

    async fn take_part(&mut self, opening: &Opening) -> Result<i64> {
        let waited_ms = self.waited_ms();
        if let Some(report) = &self.round.unsent {
            let key = self.round.key(&format!("{:016x}", self.random.next_u64()));
            self.repository.create(&key, report).await?;
            self.round.unsent = None;
        }
        self.read_reports().await?;
        let mut pending = locations(&self.source.metadata().await?, &self.settings, &opening.special);
        let reported = &self.round.reported;
        pending.retain(|one| {
            Stage::of(one, &opening.special) != Stage::Schemas
                && opening.due.contains(&one.id)
                && !reported.copied.contains_key(&one.id)
        });
        let own = pending.iter().filter(|one| one.leader == self.settings.node_id).cloned().collect();
        let mut report = self.copy(own, opening).await;
        let known = &self.round.reported.failed;
        report.failed.retain(|id, _| !known.contains_key(id));
        if !report.copied.is_empty() || !report.failed.is_empty() {
            self.round.unsent = Some(report);
            return Ok(0);
        }
        let timeout_ms = |one: &Location| match one.leader < 0 || known.contains_key(&one.id) {
            true => self.settings.grace_ms(),
            false => self.settings.node_timeout_ms(),
        };
        if pending.iter().any(|one| waited_ms < timeout_ms(one)) {
            return Ok(self.settings.poll_ms());
        }
        let (last, image) = self.copy_stage(Stage::Schemas, opening).await?;
        let ids = (self.owner.clone().unwrap_or_default(), self.random.next_u64());
        let manifest = self.round.manifest(ids, opening, image, last, &self.settings);
        self.repository.create(&keys::manifest(manifest.summary.number), &manifest).await?;
        Ok(0)
    }

    async fn read_reports(&mut self) -> Result<()> {
        let prefix = self.round.key("");
        for key in self.repository.bucket.list(keys::ROUNDS, &prefix).await? {
            let is_report =
                key.starts_with(&prefix) && !key.ends_with(OPENING) && keys::number_of(&key).is_some();
            if !is_report || self.round.reports_read.contains(&key) {
                continue;
            }
            match self.repository.read(&key).await {
                Ok(Some(report)) => self.round.reported.add(report),
                Ok(None) => continue,
                // Its partitions stay pending, so their leaders copy them again.
                Err(error @ Error::Damaged { .. }) => self.status.failures.push(error.to_string()),
                Err(error) => return Err(error),
            }
            self.round.reports_read.insert(key);
        }
        Ok(())
    }

    /// Copies the partitions of a stage from whichever broker leads them. Returns the metadata that it has used last.
    async fn copy_stage(&mut self, stage: Stage, opening: &Opening) -> Result<(Report, MetadataImage)> {
        let deadline_ms = self.source.monotonic_ms() + self.settings.grace_ms();
        let mut all = Report::default();
        loop {
            let image = self.source.metadata().await?;
            let mut pending = locations(&image, &self.settings, &opening.special);
            pending
                .retain(|one| Stage::of(one, &opening.special) == stage && !all.copied.contains_key(&one.id));
            pending.retain(|location| !opening.is_after_cut(location));
            let report = self.copy(pending, opening).await;
            let is_done = report.failed.is_empty() || self.source.monotonic_ms() >= deadline_ms;
            all.add(report);
            if is_done {
                return Ok((all, image));
            }
            self.source.sleep(self.settings.poll_ms()).await;
        }
    }

    /// Copies partitions while earlier objects are uploaded. All objects of the report are durable.
    async fn copy(&mut self, mut partitions: Vec<Location>, opening: &Opening) -> Report {
        for location in &mut partitions {
            location.is_pinned = opening.cut.is_some();
        }
        let mut work: Vec<_> =
            partitions.iter().map(|one| (self.round.base_of(one.id, opening), one)).collect();
        // A partition with a large backlog would use up the time of the others.
        work.sort_by_key(|(base, _)| base.as_of_ms.is_none() || base.problem.is_some());
        let key = self.repository.key.as_ref();
        let (packer, objects) =
            Packer::new(self.round.number(), key, self.settings.object_bytes, self.random.fork());
        let deadline_ms = self.source.monotonic_ms().saturating_add(self.settings.interval_ms);
        let mut copier = Copier {
            repository: &self.repository,
            source: &self.source,
            settings: &self.settings,
            packer,
            time_ms: opening.time_ms,
            deadline_ms,
            cut: opening.cut.as_ref(),
        };
        let copying = async move {
            let mut report = Report::default();
            for topic in work.chunk_by(|(_, one), (_, next)| one.topic == next.topic) {
                for (base, location) in topic {
                    match copier.copy(location, base).await {
                        Ok(backup) => drop(report.copied.insert(location.id, backup)),
                        Err(error) => drop(report.failed.insert(location.id, error.to_string())),
                    }
                }
                copier.packer.end_object().await;
            }
            report
        };
        let uploading = upload(&self.source, &self.repository.bucket, objects, self.settings.grace_ms());
        let (mut report, uploaded) = join(copying, uploading).await;
        for (id, backup) in &report.copied {
            if let Some(error) = backup.objects().find_map(|object| uploaded.failed.get(&object)) {
                report.failed.insert(*id, error.to_string());
            }
        }
        report.copied.retain(|id, _| !report.failed.contains_key(id));
        partitions.retain(|location| report.copied.contains_key(&location.id));
        // A cut that has failed leaves pins too. If this request fails, they expire.
        let _ = self.source.pin(&partitions, 0).await;
        report.special.add_services(&self.settings.special);
        self.status.uploaded_bytes += uploaded.bytes;
        self.status.failures.extend(uploaded.failed.values().next().map(Error::to_string));
        report
    }
}
