//! Applies committed records to the metadata image, and publishes the image to the shards.

use std::sync::Arc;

use actor::event::{ActorId, Effect, ShardId};
use actor::message::Message;
use actor::turn::Turn;

use super::Images;
use crate::log::batches::{self, LogRecord};
use crate::subsystems::events::ClusterEvents;
use crate::subsystems::replica::Replica;

/// How many bytes are read from the log at once.
const READ_BYTES: usize = 1 << 20;

impl Images {
    /// Applies the batches that are committed and durable, stopping after the first batch that deletes topics. That
    /// deletion is published before the next batch is applied, so a single image never both deletes a topic and creates
    /// a new topic with the same name.
    pub fn apply_committed(
        &mut self,
        replica: &mut Replica,
        events: &mut ClusterEvents,
        turn: &mut Turn<'_>,
    ) -> Result<(), String> {
        while self.applied < replica.committed_and_durable() && !self.has_unpublished_deletion() {
            self.apply_next_batches(replica, events)?;
            debug_assert!(self.applied <= replica.committed_and_durable(), "shards act on these records");
        }
        replica.on_applied(&self.loader, self.applied, turn)
    }

    /// Reloads the metadata state after raft has replaced the log with a snapshot.
    pub fn reload(&mut self, replica: &mut Replica) -> Result<(), String> {
        (self.loader, self.applied) = replica.load_snapshot()?;
        // There is no delta from the old state to the snapshot, so the shards get a whole image and compare it with
        // their own state.
        self.published = None;
        Ok(())
    }

    fn has_unpublished_deletion(&self) -> bool {
        self.published.is_some() && self.loader.deletes_topics()
    }

    fn apply_next_batches(
        &mut self,
        replica: &mut Replica,
        events: &mut ClusterEvents,
    ) -> Result<(), String> {
        let bytes = replica.read(self.applied, READ_BYTES)?;
        let before = self.applied;
        let end = replica.committed_and_durable();
        for batch in records::Batches::new(&bytes) {
            let batch = batch.map_err(|error| error.to_string())?;
            if batch.next_offset() > end {
                break;
            }
            let mut refused = None;
            let loader = &mut self.loader;
            let read = batches::read_batch(&batch, &mut |offset, record| {
                let LogRecord::Data(record) = record else { return Ok(()) };
                let subject = events.subject_of(&record, loader.head());
                if let Err(error) = loader.apply(&record, offset.0) {
                    refused.get_or_insert(format!(
                        "cannot apply metadata record {} at offset {offset}: {error}",
                        record.name()
                    ));
                }
                if let Some(subject) = subject {
                    events.on_applied(subject, batch.leader_epoch(), loader.head());
                }
                Ok(())
            });
            read.map_err(|error| error.to_string())?;
            if let Some(reason) = refused {
                return Err(reason);
            }
            self.applied = batch.next_offset();
            replica.on_batch_applied(batch.size() as u64, batch.max_timestamp());
            if self.has_unpublished_deletion() {
                break;
            }
        }
        if self.applied == before {
            return Err(format!("the metadata log has no batch at offset {before}"));
        }
        Ok(())
    }

    /// Publishes a new metadata image to the shards if it contains changes that affect them. Otherwise the image is
    /// only published if `kraft.version` has changed, or if a pending response or the local broker is waiting for the
    /// shards to reach its offset.
    ///
    /// `is_registered` says whether the image has this process's broker. Returns true if the brokers may have changed.
    pub fn publish(
        &mut self,
        replica: &Replica,
        is_registered: bool,
        is_awaited: impl FnOnce(i64) -> bool,
        turn: &mut Turn<'_>,
    ) -> bool {
        let last = self.applied.0 - 1;
        // Publish nothing until this process has learned a high watermark. Until then, there may be committed records
        // that it has not applied yet.
        if replica.high_watermark().0 == 0 || self.published.is_some_and(|published| published >= last) {
            return false;
        }
        // Hold back the first image until it includes all committed records and this process's broker registration. An
        // earlier image might list replicas that this node no longer has.
        if self.published.is_none() && (self.applied < replica.high_watermark() || !is_registered) {
            return false;
        }
        // Hold back the next image until every shard has applied the last topic deletion. A new topic with the same
        // name may be placed on different shards, and the old directories must be gone before those shards create it.
        if self.deletion_published.is_some_and(|offset| self.applied_by_shards() < offset) {
            return false;
        }
        let (image, delta) = self.loader.publish();
        let has_backups = self.config.str("barnabas.backup.url").is_some_and(|url| !url.trim().is_empty());
        if has_backups
            || image.has_mirrors()
            || delta.configs.contains(&metadata::image::ConfigResource::mirrors())
        {
            turn.effects.push(Effect::Metadata(last, Arc::new(image.clone())));
        }
        let kraft_version = replica.raft().quorum().kraft_version();
        let is_awaited = is_awaited(last) || kraft_version != self.published_kraft_version;
        if self.published.is_some() && delta.is_empty() && !is_awaited {
            self.unchanged_through = last;
            return false;
        }
        if self.published.is_none() && image.finalized_metadata_version().is_none() {
            return false;
        }
        let changes_brokers = self.published.is_none() || !delta.brokers.is_empty();
        if !delta.topics_deleted.is_empty() {
            self.deletion_published = Some(last);
        }
        if delta.acls || (self.published.is_none() && self.node.settings.authorizer.is_some()) {
            self.acls_published = last;
        }
        if self.published.is_none() || delta.acls || delta.scram {
            let (scram, acls) = (Arc::clone(&image.scram), Arc::clone(&image.acls));
            turn.effects.push(Effect::Permissions(Arc::new(actor::event::Permissions { scram, acls })));
        }
        debug_assert!(self.published.is_some() || is_registered, "the first image has this process's broker");
        let changes = self.published.map(|_| Arc::new(delta));
        self.published = Some(last);
        self.published_kraft_version = kraft_version;
        let image = Arc::new(image);
        for shard in 0..self.shard_offsets.len() {
            let (image, changes) = (Arc::clone(&image), changes.clone());
            let message = Message::Image { image, changes, offset: last, kraft_version };
            let to = ActorId::Shard(ShardId(u16::try_from(shard).unwrap_or(0)));
            turn.effects.push(Effect::Send { to, message });
        }
        changes_brokers
    }
}
