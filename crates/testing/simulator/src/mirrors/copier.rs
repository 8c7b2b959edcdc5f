//! A model of the service's `copier`, for one partition: it aligns the copy with the source, and then fetches and
//! appends until anything goes wrong. `align` and `plan_append` make its decisions.

use metadata::image::MetadataImage;
use mirror_rules::command::ACKS;
use mirror_rules::copying::{Cursor, plan_append};
use mirror_rules::state::Change;
use mirror_rules::{Alignment, align};
use types::Uuid;

use super::requests::{FetchOptions, Replica, VERSION_WITH_NAMES, produce};
use super::sites::{Leader, MirroredTopic, leader_in};
use super::task::Task;
use super::{Side, TOPIC};
use crate::world::{MachineIndex, SECOND};

const EPOCH_MARGIN: i32 = 10;
const METADATA_AGE_MAX: u64 = 3 * SECOND;

/// A partition that is to be copied.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Assignment {
    topic: Uuid,
    leader: Leader,
}

impl Assignment {
    fn in_image(image: &MetadataImage, partition: usize) -> Option<Assignment> {
        let topic = MirroredTopic::in_image(image)?;
        let leader = leader_in(image, TOPIC, partition)?;
        let is_copied =
            topic.entry.phase.is_copying() && !image.mirrors().has_diverged(topic.id, partition as i32);
        is_copied.then_some(Assignment { topic: topic.id, leader })
    }
}

struct Copier<'a> {
    task: &'a Task,
    partition: usize,
    /// It stands still between a fetch and its append, and its commands overtake each other.
    is_stale: bool,
    source_epoch: i32,
    copy_start: i64,
    has_diverged: bool,
}

/// The copier in the service of one broker.
pub async fn run(task: &Task, machine: MachineIndex, partition: usize) {
    let assignment = || {
        let found = task.image_of(Side::Destination, machine, |image| Assignment::in_image(image, partition));
        found.filter(|assignment| assignment.leader.machine == machine)
    };
    Copier::new(task, partition, false).run(assignment).await;
}

/// A second copier, as in a process that should have ended. It keeps an old assignment for seconds.
pub async fn run_stale(task: &Task, partition: usize) {
    while task.has_faults() {
        task.sleep_about_ms(700).await;
        let assignment = task.newest_image(Side::Destination, |image| Assignment::in_image(image, partition));
        let ends_at = task.now() + task.below(4 * SECOND);
        let copier = Copier::new(task, partition, true);
        super::task::until(|| task.now() > ends_at, copier.run(|| assignment)).await;
    }
}

/// Sends earlier requests of the service again, in any order.
pub async fn repeat_requests(task: &Task) {
    loop {
        task.sleep_about_ms(80).await;
        let count = task.repeats.borrow().len() as u64;
        if count == 0 {
            continue;
        }
        let (partition, request) = task.repeats.borrow_mut().swap_remove(task.below(count) as usize);
        let leader = partition.and_then(|partition| task.leader(Side::Destination, partition));
        let machine = leader.map_or_else(|| task.any_machine(Side::Destination), |leader| leader.machine);
        let version = if partition.is_some() { VERSION_WITH_NAMES } else { 1 };
        task.count("request repeated");
        task.call(Side::Destination, machine, version, request).await;
    }
}

impl Copier<'_> {
    fn new(task: &Task, partition: usize, is_stale: bool) -> Copier<'_> {
        Copier { task, partition, is_stale, source_epoch: -1, copy_start: 0, has_diverged: false }
    }

    async fn run(mut self, assignment: impl Fn() -> Option<Assignment>) {
        loop {
            self.task.sleep_about_ms(50).await;
            let Some(current) = assignment() else { continue };
            if self.has_diverged {
                self.task.change(Change::diverged(current.topic, self.partition as i32, true)).await;
            } else {
                self.copy(current, || assignment() == Some(current)).await;
            }
        }
    }

    /// Returns when the copy has to be aligned again.
    async fn copy(&mut self, assignment: Assignment, is_current: impl Fn() -> bool) -> Option<()> {
        let task = self.task;
        let partition = self.partition;
        let copy = Replica { side: Side::Destination, partition, leader: assignment.leader };
        let source = task.replica(Side::Source, partition)?;
        self.source_epoch = self.source_epoch.max(source.leader.epoch);
        if copy.leader.epoch < self.source_epoch {
            task.count("epoch raised");
            let change = Change::epoch(assignment.topic, partition as i32, self.source_epoch + EPOCH_MARGIN);
            return task.change(change).await;
        }
        self.wait_for_link().await;
        let (written, log) = task.compare(copy, source, None).await?;
        if !is_current() {
            return None;
        }
        let Alignment::From(fetch_offset) = align(written.position, &log) else {
            task.count("divergence found");
            self.has_diverged = true;
            return None;
        };
        let mut cursor = Cursor { position: written.position, fetch_offset };
        let mut looked_up_at = task.now();
        while is_current() {
            if task.now() > looked_up_at + METADATA_AGE_MAX {
                looked_up_at = task.now();
                if task.leader(Side::Source, partition).is_some_and(|new| new.epoch > source.leader.epoch) {
                    break;
                }
            }
            cursor = self.advance(copy, source, cursor).await?;
        }
        None
    }

    async fn wait_for_link(&self) {
        let down = &self.task.schedule.link_down;
        if down.contains(&self.task.now()) {
            self.task.sleep_until(down.end).await;
        }
    }

    async fn advance(&mut self, copy: Replica, source: Replica, cursor: Cursor) -> Option<Cursor> {
        let task = self.task;
        self.wait_for_link().await;
        // A small limit cuts the last batch, and lets the copy lag.
        let bytes_max = [100, 500, 1 << 20][task.below(3) as usize];
        let options = FetchOptions { bytes_max, wait_ms: 500, reads_committed: false };
        let fetched = task.fetch(source, cursor.fetch_offset, options).await??;
        let planned = plan_append(cursor, self.copy_start, &fetched);
        task.check(|_| planned.as_ref().map_err(|error| format!("the source has sent a bad batch: {error}")));
        let Some(append) = planned.ok()? else { return Some(cursor) };
        self.source_epoch = self.source_epoch.max(append.expected.epoch);
        if copy.leader.epoch < self.source_epoch {
            return None;
        }
        if self.is_stale && task.one_in(3) {
            let request = produce(self.partition, ACKS, append.command.clone());
            task.repeats.borrow_mut().push((Some(self.partition), request.into()));
            return Some(append.next_cursor());
        }
        if self.is_stale && task.one_in(3) || task.has_faults() && task.one_in(100) {
            task.sleep(task.below(3 * SECOND / 2)).await;
        }
        let written = task.run_command(copy, append.command.clone()).await?;
        task.log_line(|| format!("appends to {TOPIC}-{} at {cursor:?}: {written:?}", self.partition));
        if written.position != append.expected {
            task.count("append at another position");
            return None;
        }
        if !append.skipped.is_empty() {
            task.count("deleted records skipped");
        }
        self.copy_start = append.log_start_offset.min(written.high_watermark);
        Some(append.next_cursor())
    }
}
