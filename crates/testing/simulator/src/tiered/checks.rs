//! Watches the replicas and the calls to the bucket, for the invariants `remote_segments` and `remote_retention`.
//!
//! Also checks that every offset from the log start is local or remote. A local segment goes only after its upload is
//! committed, and a remote one only if the leader does not need it.

use metadata::image::MetadataImage;
use records::{Batch, Batches};
use storage::Log;
use tiering::layout::ObjectKind;
use tiering::store::StoreRequest;
use tiering::{RemoteSegment, SegmentState};
use types::{Offset, TopicIdPartition};

use super::bucket::parsed;
use super::logs::Uploads;
use crate::invariants::remote_retention::Prefix;
use crate::invariants::remote_segments;
use crate::world::{MachineIndex, World};

impl World {
    pub fn update_tiered_topics(&mut self, image: &MetadataImage) {
        self.model.tiered.update_topics(image);
        for id in Vec::from_iter(self.model.tiered.partitions()) {
            self.note_untiered_end(id);
        }
    }

    /// Tiering counts as off until the last shard with a replica has learned that it is on again.
    fn note_untiered_end(&mut self, id: TopicIdPartition) {
        let Some(topic) = self.model.tiered.topics.get(&id.topic_id).filter(|topic| topic.was_disabled)
        else {
            return;
        };
        if topic.is_enabled && self.logs_of(id).all(|(_, log)| log.is_tiered()) {
            return;
        }
        let uploaded = self.model.tiered.segments.of(&id).iter().map(|known| known.segment.end_offset.0 + 1);
        let end = self.logs_of(id).map(|(_, log)| log.end_offset().0).chain(uploaded).max().unwrap_or(0);
        let known = self.model.tiered.untiered_ends.entry(id).or_default();
        *known = end.max(*known);
    }

    /// Checks the replicas that have changed in a turn.
    pub fn check_tiered_turn(&mut self, machine: MachineIndex) {
        if self.model.tiered.is_used {
            let ids = self.replica_changes.changed().map(|status| status.id).collect();
            self.check_tiered_replicas(machine, ids);
        }
    }

    /// A node that goes down in the middle of a turn may have told others of its changes.
    pub fn check_tiered_node(&mut self, machine: MachineIndex) {
        if self.model.tiered.is_used {
            let ids = self.statuses_of(machine).map(|status| status.id).collect();
            self.check_tiered_replicas(machine, ids);
            self.model.tiered.local_starts.retain(|(_, other), _| *other != machine);
            self.model.tiered.deletion_witnesses.retain(|(_, other)| *other != machine);
        }
    }

    fn check_tiered_replicas(&mut self, machine: MachineIndex, ids: Vec<TopicIdPartition>) {
        let wall_ms = self.time(machine).wall_ms;
        self.model.tiered.latest_wall_ms = wall_ms.max(self.model.tiered.latest_wall_ms);
        for id in ids {
            if Some(id.topic_id) == self.model.tiered.metadata_topic {
                self.replay_remote_metadata(machine);
            } else {
                self.check_log_start(machine, id);
                self.check_local_start(machine, id);
                if let Some(epochs) = self.replica_log(machine, &id).map(|log| log.epochs().clone()) {
                    self.model.tiered.epochs.insert((id, machine), epochs);
                }
            }
        }
    }

    pub(super) fn check_store_call(&mut self, request: &StoreRequest) {
        let (keys, needed) = match request {
            StoreRequest::Put { key, .. } => (std::slice::from_ref(key), SegmentState::CopyStarted),
            StoreRequest::Delete { keys } => (keys.as_slice(), SegmentState::DeleteStarted),
            StoreRequest::Get { .. } => return,
        };
        for key in keys {
            let state = |world: &World| world.model.tiered.segments.state(&parsed(key));
            if state(self) < Some(needed) {
                self.replay_all_remote_metadata();
            }
            if state(self) < Some(needed) {
                self.model.violation(format!("{key} is changed before {needed:?} is committed"));
            }
        }
    }

    /// A shard may act on a record before the turn that has committed it ends.
    pub(super) fn replay_all_remote_metadata(&mut self) {
        for machine in 0..self.machines.len() {
            self.replay_remote_metadata(machine);
        }
    }

    /// Replays the records that the machine has committed as a leader of `__remote_log_metadata`.
    fn replay_remote_metadata(&mut self, machine: MachineIndex) {
        let topic_id = self.model.tiered.metadata_topic;
        let led = self
            .statuses_of(machine)
            .filter(|status| status.is_leader && Some(status.id.topic_id) == topic_id);
        let led: Vec<_> = led.map(|status| (status.id, status.leader_epoch, status.high_watermark)).collect();
        for (id, epoch, high_watermark) in led {
            let key = (id.partition, epoch);
            let from = self.model.tiered.segments.replayed.get(&key).copied().unwrap_or(Offset::ZERO);
            let Some(log) = self.replica_log(machine, &id).filter(|_| from < high_watermark) else {
                continue;
            };
            let local = self.local_segments(machine, log);
            let bytes = local.into_iter().map(|(_, bytes)| bytes).collect::<Vec<_>>().concat();
            if bytes.is_empty() {
                continue;
            }
            self.model.tiered.segments.replayed.insert(key, high_watermark);
            let records =
                match self.model.tiered.segments.new_records(id.partition, &bytes, from..high_watermark) {
                    Ok(records) => records,
                    Err(text) => {
                        return self.model.violation(format!(
                            "{}-{}: {text}",
                            tiering::METADATA_TOPIC,
                            id.partition
                        ));
                    }
                };
            for record in records {
                let (partition, broker) = (record.partition, record.broker);
                let Some(segment) = self.model.tiered.segments.replay(record) else { continue };
                self.log_line(|| format!("node {} commits for {partition}: {segment:?}", broker.0 - 1));
                if segment.state == SegmentState::CopyFinished {
                    self.model.tiered.finished_at.insert(segment.id, self.now);
                }
                let is_deleted = self.model.tiered.segments.deleted_partitions.contains(&partition);
                if segment.state == SegmentState::CopyStarted && is_deleted {
                    self.model.tiered.late_uploads.insert(segment.id, broker.0 as MachineIndex - 1);
                }
                self.coverage.count("remote segment", format!("{:?}", segment.state));
                if let Err(text) = self.check_remote_segment(partition, &segment) {
                    self.model.violation(format!("{partition} has {segment:?}, but {text}"));
                }
            }
        }
    }

    /// Checks a segment whose state has just changed.
    fn check_remote_segment(&mut self, id: TopicIdPartition, segment: &RemoteSegment) -> Result<(), String> {
        let name = segment.id.to_string();
        let keys: Vec<&String> = self.bucket.objects.keys().filter(|key| key.contains(&name)).collect();
        match segment.state {
            SegmentState::CopyStarted => Ok(()),
            SegmentState::CopyFinished if keys.len() < ObjectKind::ALL.len() => {
                Err(format!("the bucket has only {keys:?}"))
            }
            SegmentState::CopyFinished if !self.is_tiered_and_intact(&id) => Ok(()),
            SegmentState::CopyFinished => {
                remote_segments::check_contents(segment, &self.bucket.history[&segment.id])
            }
            SegmentState::DeleteStarted => self.check_unneeded(id, segment),
            SegmentState::DeleteFinished => {
                match keys.iter().find(|key| !self.bucket.deleted.contains(**key)) {
                    Some(key) => Err(format!("{key} was not deleted")),
                    None => Ok(()),
                }
            }
        }
    }

    /// Checks that the leader's log is complete without a segment whose deletion has begun.
    fn check_unneeded(&mut self, id: TopicIdPartition, segment: &RemoteSegment) -> Result<(), String> {
        for machine in 0..self.machines.len() {
            self.check_log_start(machine, id);
        }
        let Some((leader, _)) = self.acting_leader(id) else { return Ok(()) };
        let needed = segment.start_offset.0..=segment.end_offset.0;
        // A leader that is slow to learn that tiering is off has not moved its log start offset yet.
        let is_given_up = self.model.tiered.was_untiered(&id, segment.end_offset.0 + 1);
        match self.missing_offset(leader, id, Uploads::Readable) {
            Some(offset) if needed.contains(&offset) && !is_given_up => {
                // A crash can undo a move of the log start offset whose deletion is already in the metadata's log.
                let end = segment.end_offset.plus(1);
                let is_expired = |log: &Log| {
                    offset == log.start_offset().0.max(self.model.tiered.expired_end(&id))
                        && self.has_expired(leader, id, log, end)
                };
                if !self.replica_log(leader, &id).is_some_and(is_expired) {
                    return Err(format!("node {leader} needs it for offset {offset}"));
                }
                self.model.tiered.expire(id, end.0);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// The first offset that the replica must have, but has neither locally nor in the bucket.
    fn missing_offset(&self, machine: MachineIndex, id: TopicIdPartition, uploads: Uploads) -> Option<i64> {
        let log = self.replica_log(machine, &id).filter(|_| self.is_tiered_and_intact(&id))?;
        let start = log.start_offset().0.max(self.model.tiered.expired_end(&id));
        self.remote_records(&id, log, start..log.first_segment_base().0, uploads).missing
    }

    fn check_local_start(&mut self, machine: MachineIndex, id: TopicIdPartition) {
        let Some(log) = self.replica_log(machine, &id) else { return };
        if !self.model.tiered.topics.contains_key(&id.topic_id) || self.files(machine).is_halted() {
            return;
        }
        let local_start = log.first_segment_base().0;
        let start = log.start_offset().0;
        // A log whose epoch file was lost gets its older epochs from the remote segments, and is checked then.
        let lacks_epochs = log.epochs().entries().first().map_or(local_start, |first| first.1.0) > start;
        if lacks_epochs && !self.model.tiered.local_starts.contains_key(&(id, machine)) {
            return;
        }
        let is_empty = log.size() == 0;
        let before = self.model.tiered.local_starts.insert((id, machine), local_start);
        if before == Some(local_start) || local_start <= start {
            return;
        }
        self.log_line(|| format!("{id} on node {machine} starts at {start}, and locally at {local_start}"));
        let event = match before {
            None => "start with remote records",
            Some(_) if is_empty => "log without local records",
            Some(_) => "local segments deleted",
        };
        self.coverage.count("tiered log", event);
        self.replay_all_remote_metadata();
        if let Some(offset) = self.missing_offset(machine, id, Uploads::EverFinished) {
            // Retention may have been deleting from the untiered log when the node was killed. The failed call took
            // the log offline, so no check has seen its new start.
            if before.is_none() && self.model.tiered.was_untiered(&id, local_start) {
                return self.model.tiered.expire(id, local_start);
            }
            let epochs = self.replica_log(machine, &id).map(|log| log.epochs().entries().to_vec());
            self.model.violation(format!(
                "{id} on node {machine} starts at {start} and locally at {local_start}, but no finished upload has \
                 offset {offset} of its epochs {epochs:?}"
            ));
        }
    }

    fn check_log_start(&mut self, machine: MachineIndex, id: TopicIdPartition) {
        let Some(start) = self.replica_log(machine, &id).map(|log| log.start_offset().0) else { return };
        if let Some(offset) = self.mirror.as_ref().and_then(|observer| observer.deleted_below(&id)) {
            self.model.tiered.expire(id, offset);
        }
        self.model.tiered.log_starts.insert((id, machine), start);
        self.model.tiered.recent_starts.update(machine, id, self.now, start);
        self.note_untiered_end(id);
        if start <= self.model.tiered.expired_end(&id) {
            return;
        }
        if self.is_tiered_and_intact(&id) {
            // A follower takes the offset from its leader, whose turn may not have ended yet.
            let has_expired = |(mover, log): (MachineIndex, &Log)| {
                log.start_offset().0 >= start && self.has_expired(mover, id, log, log.start_offset())
            };
            if !self.logs_of(id).any(has_expired) {
                let topic = &self.model.tiered.topics[&id.topic_id];
                let prefix = self
                    .replica_log(machine, &id)
                    .map(|log| self.deleted_prefix(machine, id, log, Offset(start)));
                let text = format!(
                    "{id} on node {machine} starts at {start}, within its retention: {prefix:?} of {topic:?}"
                );
                return self.model.violation(text);
            }
            self.coverage.count("tiered log", "log start moved by retention");
        }
        self.model.tiered.expire(id, start);
    }

    fn has_expired(&self, machine: MachineIndex, id: TopicIdPartition, log: &Log, start: Offset) -> bool {
        let topic = &self.model.tiered.topics[&id.topic_id];
        self.model.tiered.was_untiered(&id, start.0)
            || topic.retention.expires(self.deleted_prefix(machine, id, log, start))
            || self.had_no_records_before(machine, id, start)
    }

    /// A power loss can take the first records of a log and leave later ones. The log may then start with those.
    fn had_no_records_before(&self, machine: MachineIndex, id: TopicIdPartition, start: Offset) -> bool {
        let epochs = self.model.tiered.epochs.get(&(id, machine));
        let first = epochs.and_then(|epochs| epochs.entries().first());
        first.is_some_and(|(_, offset)| *offset >= start)
            && self.uploaded_batches(id).all(|batch| batch.base_offset() >= start)
    }

    fn uploaded_batches(&self, id: TopicIdPartition) -> impl Iterator<Item = Batch<'_>> {
        let segments = self.model.tiered.segments.of(&id).iter();
        let uploaded = segments.filter_map(|known| self.bucket.history.get(&known.segment.id));
        uploaded.flat_map(|bytes| Batches::new(bytes).flatten())
    }

    /// Describes the records before `start`. Their age is known only if the last one was uploaded.
    fn deleted_prefix(
        &self,
        machine: MachineIndex,
        id: TopicIdPartition,
        log: &Log,
        start: Offset,
    ) -> Prefix {
        let batches = self.uploaded_batches(id);
        // After an unclean election, another leader may have uploaded other records with the same offsets.
        let epochs = self.model.tiered.epochs.get(&(id, machine));
        let epoch = epochs.and_then(|epochs| epochs.epoch_of(start.plus(-1)));
        let own = batches.filter(|batch| epoch.is_none_or(|epoch| batch.leader_epoch() == epoch));
        let last = own.filter(|batch| batch.next_offset() == start);
        let timestamp_ms = last.map(|batch| batch.max_timestamp()).min().unwrap_or(0);
        Prefix {
            age_ms: self.model.tiered.latest_wall_ms - timestamp_ms,
            bytes_after: self.bytes_from(machine, &id, log, start.0),
        }
    }
}
