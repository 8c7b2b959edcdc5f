//! Finds the backup that has the records of a deleted topic. It reads only some manifests, because there are thousands.

use std::ops::Range;
use std::sync::Arc;

use mirror::RESTORE_SOURCE;
use mirror_rules::keys::BOOTSTRAP_SERVERS;
use mirror_rules::state::Phase;

use crate::bucket::Bucket;
use crate::error::{Error, Result};
use crate::manifest::{Manifest, PartitionBackup};
use crate::repository::Repository;

impl<B: Bucket> Repository<B> {
    /// The newest backup that is good for a restore of this topic. If none has the topic, it is the newest of all.
    pub async fn backup_of_topic(&self, topic: &str) -> Result<Arc<Manifest>> {
        let mut manifest = self.backup(None).await?;
        while (!manifest.has_topic(topic) || manifest.is_being_restored(topic))
            && let Some(number) = self.last_backup_with(&manifest, topic).await?
        {
            manifest = self.backup(Some(number)).await?;
        }
        if manifest.is_being_restored(topic) {
            return Err(Error::Refused(format!(
                "backup {} has only an unfinished restore of {topic}. Choose an earlier one with --backup",
                manifest.summary.number
            )));
        }
        // A deletion at the start of a round leaves the records of the backup before, without the groups' offsets.
        if manifest.partitions_of(topic).any(|backup| backup.problem.is_some())
            && let Some(summary) = manifest.earlier.last()
            && let Ok(before) = self.manifest(summary).await
        {
            let complete = before.partitions_of(topic).filter(|backup| backup.problem.is_none());
            let copies = manifest.partitions_of(topic).map(|backup| &backup.copy);
            if copies.eq(complete.map(|backup| &backup.copy)) {
                return Ok(Arc::new(before));
            }
        }
        Ok(manifest)
    }

    /// The last backup that has a topic of this name which was deleted before `manifest`.
    ///
    /// It can miss a topic that existed for a shorter time than its name was unused afterwards.
    pub async fn last_backup_with(&self, manifest: &Manifest, topic: &str) -> Result<Option<u64>> {
        let current = manifest.metadata.image.topics.id(topic);
        let kept: Vec<_> = manifest.kept().collect();
        let id_at = async |index: usize| match self.manifest(kept[index]).await {
            Ok(earlier) => Ok(earlier.metadata.image.topics.id(topic)),
            // The oldest may have expired since.
            Err(Error::Damaged { .. }) => Ok(None),
            Err(error) => Err(error),
        };
        let has_deleted = async |index| Ok(id_at(index).await?.is_some_and(|id| Some(id) != current));
        let mut end = manifest.earlier.len();
        if current.is_some() {
            end = partition_point(0..end, async |index| Ok(id_at(index).await? != current)).await?;
        }
        // More reads are worth it if `manifest` is of no use for this topic.
        let is_needed = current.is_none() || manifest.is_being_restored(topic);
        let is_likely = |&index: &usize| {
            let has_fewer_after = kept[index].topics > kept[index + 1].topics;
            index == 0 || (end - index).is_power_of_two() || is_needed && has_fewer_after
        };
        for index in (0..end).rev().filter(is_likely) {
            if has_deleted(index).await? {
                let after = partition_point(index + 1..end, &has_deleted).await?;
                return Ok(Some(kept[after - 1].number));
            }
        }
        Ok(None)
    }
}

/// As that of a slice: the first index for which `is_before` is false, by binary search.
async fn partition_point(
    mut range: Range<usize>,
    is_before: impl AsyncFn(usize) -> Result<bool>,
) -> Result<usize> {
    while !range.is_empty() {
        let middle = range.start.midpoint(range.end);
        if is_before(middle).await? {
            range.start = middle + 1;
        } else {
            range.end = middle;
        }
    }
    Ok(range.start)
}

impl Manifest {
    /// Whether `restore-topic` had not finished this topic when the backup was made.
    pub(super) fn is_being_restored(&self, topic: &str) -> bool {
        let image = &self.metadata.image;
        let mirrors = image.mirrors();
        image.topics.id(topic).and_then(|id| mirrors.topic(id)).is_some_and(|entry| {
            entry.phase < Phase::Stopping
                && mirrors.setting(&entry.mirror, BOOTSTRAP_SERVERS) == Some(RESTORE_SOURCE)
        })
    }

    fn partitions_of(&self, topic: &str) -> impl Iterator<Item = &PartitionBackup> {
        let topic_id = self.metadata.image.topics.id(topic);
        self.partitions
            .iter()
            .filter(move |(id, _)| Some(id.0.topic_id) == topic_id)
            .map(|(_, backup)| backup)
    }
}
