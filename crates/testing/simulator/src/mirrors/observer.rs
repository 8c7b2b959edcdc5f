//! Shows the checks each batch of the topic that a replica counts as committed, before any response can reveal it.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use broker::shard::inspection::ReplicaStatus;
use mirror_rules::state::Phase;
use platform::FileSystem;
use records::Batches;
use types::{TopicIdPartition, Uuid};

use super::sites::MirroredTopic;
use super::{Side, TOPIC};
use crate::audit::segments;
use crate::invariants::mirrors::{Mirrors, Stored};
use crate::tiered::logs::Uploads;
use crate::world::{MachineIndex, World};

pub struct Observer {
    side: Side,
    checks: Rc<RefCell<Mirrors>>,
    topic: Option<Uuid>,
    cursors: BTreeMap<(MachineIndex, i32), Cursor>,
}

/// How far a replica has been read.
#[derive(Default)]
struct Cursor {
    /// The node's life and the log's truncation count. The log is read again when they change.
    version: (u32, u32),
    offset: i64,
    last: Option<Stored>,
}

impl Observer {
    pub fn new(side: Side, checks: Rc<RefCell<Mirrors>>) -> Observer {
        Observer { side, checks, topic: None, cursors: BTreeMap::new() }
    }

    pub fn is_copy(&self, id: &TopicIdPartition) -> bool {
        self.side == Side::Destination && self.topic == Some(id.topic_id)
    }

    /// The offset below which a copy may lack records, because its source has deleted them.
    pub fn deleted_below(&self, id: &TopicIdPartition) -> Option<i64> {
        self.is_copy(id).then(|| self.checks.borrow().deleted_below(id.partition as usize))
    }

    pub fn has_copied_gap(&self, id: &TopicIdPartition) -> bool {
        self.is_copy(id) && self.checks.borrow().has_source_gap(id.partition as usize)
    }

    fn observe(
        &mut self,
        world: &World,
        machine: MachineIndex,
        status: &ReplicaStatus<'_>,
    ) -> Result<(), String> {
        let partition = status.id.partition as usize;
        let mut checks = self.checks.borrow_mut();
        let is_newest = match self.side {
            Side::Source if !status.is_leader => return Ok(()),
            Side::Source => checks.on_source_leader(partition, status)?,
            Side::Destination => checks.check_copy_start(partition, status).map(|()| false)?,
        };
        let version = (world.machines[machine].lives, status.truncation_count);
        let cursor = self.cursors.entry((machine, status.id.partition)).or_default();
        if cursor.version != version {
            *cursor = Cursor { version, ..Cursor::default() };
        }
        let committed = cursor.offset..status.high_watermark.0;
        if committed.is_empty() {
            return Ok(());
        }
        // Without faults of the disk, a log can always be read.
        let Some(batches) = world.stored_batches(machine, &status.id, committed.clone()) else {
            return Ok(());
        };
        if self.side == Side::Destination {
            checks.on_phase(world.furthest_phase());
        }
        for batch in batches {
            match self.side {
                Side::Source => checks.on_source_batch(partition, &batch, cursor.last.as_ref(), is_newest)?,
                Side::Destination => checks.on_copy_batch(partition, &batch)?,
            }
            cursor.offset = batch.offsets.end;
            cursor.last = Some(batch);
        }
        Ok(())
    }
}

impl World {
    pub fn observe_mirrored_logs(&mut self, machine: MachineIndex, actor: usize) {
        if self.mirror.is_none() || actor == 0 || self.files(machine).is_halted() {
            return;
        }
        let Some(node) = &self.machines[machine].node else { return };
        let Some(mut observer) = self.mirror.take() else { return };
        let shard = &node.shards[actor - 1];
        let topic = observer.topic.or_else(|| shard.image().topics.id(TOPIC));
        observer.topic = topic;
        let mut statuses = shard.replica_statuses().filter(|status| Some(status.id.topic_id) == topic);
        let found = statuses.try_for_each(|status| {
            let found = observer.observe(self, machine, &status);
            found.map_err(|text| format!("{TOPIC}-{} on node {machine}: {text}", status.id.partition))
        });
        drop(statuses);
        self.model.violations.extend(found.err());
        self.mirror = Some(observer);
    }

    /// The batches in a replica's files and remote segments that end within these offsets, or at their end.
    pub(super) fn stored_batches(
        &self,
        machine: MachineIndex,
        id: &TopicIdPartition,
        offsets: std::ops::Range<i64>,
    ) -> Option<Vec<Stored>> {
        let files = self.files(machine);
        let log = self.replica_log(machine, id)?;
        let all = segments(files, log.directory())?;
        let first = all.iter().rposition(|segment| segment.base <= offsets.start).unwrap_or(0);
        let mut contents = Vec::new();
        let remote = offsets.start.max(log.start_offset().0)..log.first_segment_base().0;
        if !remote.is_empty() {
            contents.push(self.remote_records(id, log, remote, Uploads::OfCopy).bytes);
        }
        for segment in &all[first..] {
            contents.push(files.read(&segment.path).ok()?);
        }
        let mut found = Vec::new();
        for bytes in contents {
            let batches = Batches::new(&bytes).map_while(Result::ok);
            let wanted = batches.filter(|batch| offsets.contains(&batch.last_offset().0));
            found.extend(wanted.map(|batch| Stored::new(&batch)));
        }
        Some(found)
    }

    /// The latest phase that a shard knows.
    fn furthest_phase(&self) -> Option<Phase> {
        let shards = self.machines.iter().flat_map(|machine| &machine.node).flat_map(|node| &node.shards);
        let newest = self.model.newest_image.iter().map(|(_, image)| &**image);
        let images = shards.map(|shard| shard.image()).chain(newest);
        images.filter_map(MirroredTopic::in_image).map(|topic| topic.entry.phase).max()
    }
}
