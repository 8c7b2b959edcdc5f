//! What the tasks of a run share: both clusters, the schedule that the seed has chosen, and the checks.

use std::cell::{Cell, Ref, RefCell, RefMut};
use std::ops::Range;
use std::rc::Rc;

use metadata::image::MetadataImage;
use mirror_rules::state::{Phase, TopicEntry};
use protocol::Request;
use types::Uuid;

use super::{Side, TOPIC};
use crate::invariants::mirrors::Mirrors;
use crate::model::partition_of_key;
use crate::world::{MachineIndex, World};

/// The times are those of the simulation.
#[derive(Debug)]
pub struct Schedule {
    pub ends_by_failover: bool,
    pub ending_at: u64,
    /// The source's producers and consumers may still run when the ending begins.
    pub producers_stop_at: u64,
    pub consumers_stop_at: u64,
    pub faults_end_at: u64,
    /// When all nodes of the source lose power, and with it committed records.
    pub source_outage_at: Option<u64>,
    pub deletes_records: bool,
    /// No request of a copier reaches the source.
    pub link_down: Range<u64>,
    /// When a producer that had stopped writes once more.
    pub late_write_at: Option<u64>,
}

pub struct Sites {
    pub worlds: [RefCell<World>; 2],
    pub checks: Rc<RefCell<Mirrors>>,
    pub schedule: Schedule,
    /// Requests of the service that will arrive once more. A command has the index of its partition.
    pub repeats: RefCell<Vec<(Option<usize>, Request)>>,
    /// The destination's producers that have not finished.
    pub new_producers: Cell<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Leader {
    pub machine: MachineIndex,
    pub epoch: i32,
}

/// The state of the copy in one image.
#[derive(Clone, Debug)]
pub struct MirroredTopic {
    pub id: Uuid,
    pub entry: TopicEntry,
}

impl MirroredTopic {
    pub fn in_image(image: &MetadataImage) -> Option<MirroredTopic> {
        let id = image.topics.id(TOPIC)?;
        Some(MirroredTopic { id, entry: image.mirrors().topic(id)? })
    }
}

pub fn leader_in(image: &MetadataImage, topic: &str, partition: usize) -> Option<Leader> {
    let partition = image.topics.partition(image.topics.id(topic)?, partition as i32)?;
    Some(Leader { machine: usize::try_from(partition.leader - 1).ok()?, epoch: partition.leader_epoch })
}

impl Sites {
    pub fn world(&self, side: Side) -> Ref<'_, World> {
        self.worlds[side as usize].borrow()
    }

    pub fn world_mut(&self, side: Side) -> RefMut<'_, World> {
        self.worlds[side as usize].borrow_mut()
    }

    pub fn now(&self) -> u64 {
        self.world(Side::Source).now
    }

    pub fn has_faults(&self) -> bool {
        self.now() < self.schedule.faults_end_at
    }

    pub fn count(&self, event: &str) {
        let mut world = self.world_mut(Side::Destination);
        world.coverage.count("mirror", event);
        world.log_line(|| format!("mirror: {event}"));
    }

    pub fn check<T>(&self, check: impl FnOnce(&mut Mirrors) -> Result<T, String>) {
        let found = check(&mut self.checks.borrow_mut());
        self.world_mut(Side::Destination).model.violations.extend(found.err());
    }

    /// Reads the image of one node, which may be out of date. `None` if the node is down.
    pub fn image_of<T>(
        &self,
        side: Side,
        machine: MachineIndex,
        read: impl FnOnce(&MetadataImage) -> Option<T>,
    ) -> Option<T> {
        let world = self.world(side);
        let node = world.machines[machine].node.as_ref().filter(|node| node.is_ready)?;
        read(node.shards[0].image())
    }

    pub fn newest_image<T>(&self, side: Side, read: impl FnOnce(&MetadataImage) -> Option<T>) -> Option<T> {
        match &self.world(side).model.newest_image {
            Some((_, image)) => read(image),
            None => self.image_of(side, 0, read),
        }
    }

    pub fn leader(&self, side: Side, partition: usize) -> Option<Leader> {
        self.newest_image(side, |image| leader_in(image, TOPIC, partition))
    }

    /// The coordinator of a group or a transactional id, which `topic` stores.
    pub fn coordinator(&self, side: Side, topic: &str, key: &str) -> Option<MachineIndex> {
        self.newest_image(side, |image| {
            let found = image.topics.by_name(topic)?;
            let id = partition_of_key((found.id, found.partitions.len() as i32), key)?;
            Some(leader_in(image, topic, id.partition as usize)?.machine)
        })
    }

    pub fn copy(&self) -> Option<MirroredTopic> {
        self.newest_image(Side::Destination, MirroredTopic::in_image)
    }

    /// Whether all nodes of the destination run, and all their shards know that the copying has ended.
    pub fn knows_ending_everywhere(&self) -> bool {
        let knows = |shard: &broker::Shard| {
            MirroredTopic::in_image(shard.image()).is_some_and(|copy| copy.entry.phase >= Phase::Stopping)
        };
        let world = self.world(Side::Destination);
        world
            .machines
            .iter()
            .all(|machine| machine.node.as_ref().is_some_and(|node| node.shards.iter().all(knows)))
    }

    /// Whether a partition of a topic that is still copied counts as diverged. Checks that there is a reason.
    pub fn check_divergence(&self) -> bool {
        let Some(copy) = self.copy().filter(|copy| copy.entry.phase.is_copying()) else { return false };
        let mut has_diverged = false;
        for partition in 0..super::PARTITIONS {
            let is_stored =
                |image: &MetadataImage| image.mirrors().has_diverged(copy.id, partition as i32).then_some(());
            if self.newest_image(Side::Destination, is_stored).is_some() {
                self.check(|checks| checks.on_divergence(partition));
                has_diverged = true;
            }
        }
        has_diverged
    }

    pub fn is_stopped(&self) -> bool {
        self.copy().is_some_and(|copy| copy.entry.phase == Phase::Stopped)
    }
}
