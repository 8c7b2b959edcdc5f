//! The life of a task on its thread:
//!
//! Closed -> (open the stores) Asking -> (offsets known) Restoring -> (active tasks only) Running.
//!
//! A task whose role or inputs change goes back to Asking with its stores open.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::task::Waker;

use client::TopicPartition;
use client::raw::PartitionReader;
use streams_topology::{Input, Task};

use super::offsets::{Answer, Question};
use super::restoring::Changelog;
use super::sender::Offsets;
use super::writer::Writer;
use super::{Thread, Trouble};
use crate::instance::Claim;
use crate::metrics::{TaskRole, TaskStatus};
use crate::rules::handover::Assignment;
use crate::rules::portion::Portion;
use crate::signal::{Pending, now_ms, wall_ms};
use crate::{RunError, TaskId};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Phase {
    #[default]
    Asking,
    Restoring,
    Running,
}

/// A task that is assigned to the thread.
#[derive(Default)]
pub struct Slot {
    /// `None` while another thread of this instance still has the task. The claim is dropped after the task.
    pub open: Option<(Task, Claim)>,
    /// The input partitions. A standby has none.
    pub inputs: Vec<TopicPartition>,
    pub phase: Phase,
    pub question: Option<Pending<Result<Answer, client::Error>>>,
    starts: BTreeMap<TopicPartition, (i64, Option<client::Committed>)>,
    /// The offsets of a running task's last commit.
    pub offsets: Offsets,
    pub changelogs: Vec<Changelog>,
    out_of_range: BTreeSet<TopicPartition>,
    portion: Portion,
}

impl Slot {
    pub fn is_standby(&self) -> bool {
        self.inputs.is_empty()
    }

    pub fn running(&self) -> Option<&Task> {
        self.open.as_ref().filter(|_| self.phase == Phase::Running).map(|(task, _)| task)
    }

    pub fn running_mut(&mut self) -> Option<&mut Task> {
        self.open.as_mut().filter(|_| self.phase == Phase::Running).map(|(task, _)| task)
    }

    pub fn is_ready(&self) -> bool {
        self.is_standby() || self.phase == Phase::Running
    }

    /// Whether all that the task's inputs have is processed and committed.
    pub fn has_no_work(&self, reader: &PartitionReader) -> bool {
        let is_done = |task: &Task, input| {
            reader.lag(input) == Some(0) && task.buffered(input) == 0 && !task.needs_commit()
        };
        self.inputs.iter().all(|input| self.running().is_some_and(|task| is_done(task, input)))
    }

    /// Stops all reading, and goes back to `Asking`. A running task must have committed.
    pub fn rewind(
        &mut self,
        inputs: &mut PartitionReader,
        changelogs: &mut PartitionReader,
    ) -> Result<(), RunError> {
        let was_running = self.phase == Phase::Running;
        self.stop_reading(inputs, changelogs);
        let Some((task, claim)) = &mut self.open else { return Ok(()) };
        claim.set_running(false);
        Ok(if was_running { task.stop() } else { task.checkpoint() }?)
    }

    /// Closes the task. Its stores lose the writes since their last checkpoint.
    pub fn discard(&mut self, inputs: &mut PartitionReader, changelogs: &mut PartitionReader) {
        self.stop_reading(inputs, changelogs);
        self.open = None;
    }

    fn stop_reading(&mut self, inputs: &mut PartitionReader, changelogs: &mut PartitionReader) {
        self.inputs.iter().for_each(|input| inputs.remove(input));
        self.changelogs.drain(..).for_each(|changelog| changelogs.remove(&changelog.partition));
        (self.phase, self.question) = (Phase::Asking, None);
    }

    pub fn status(&self, id: TaskId, inputs: &PartitionReader, changelogs: &PartitionReader) -> TaskStatus {
        let task = self.open.as_ref().map(|(task, _)| task);
        let lag = |input: &TopicPartition| Some(inputs.lag(input)? + task?.buffered(input) as i64);
        let role = match self.phase {
            _ if self.is_standby() => TaskRole::Standby,
            Phase::Running => TaskRole::Running,
            _ => TaskRole::Restoring,
        };
        let stores =
            self.changelogs.iter().map(|changelog| (changelog.store.clone(), changelog.lag(changelogs)));
        TaskStatus {
            id,
            role,
            input_lags: self.inputs.iter().map(|input| (input.clone(), lag(input))).collect(),
            store_lags: stores.collect(),
            counts: task.map(Task::metrics).unwrap_or_default(),
        }
    }
}

impl Thread {
    /// Commits and closes the tasks that leave, and prepares those that come. Tasks that stay are not touched.
    pub(super) async fn assign(&mut self, assignment: Assignment) -> Result<(), RunError> {
        let stays = |id: &TaskId, slot: &Slot| match assignment.active.get(id) {
            Some(inputs) => *inputs == slot.inputs,
            None => slot.is_standby() && assignment.standby.contains(id),
        };
        if self.slots.iter().any(|(id, slot)| slot.phase == Phase::Running && !stays(id, slot)) {
            self.commit_or_start_over().await?;
        }
        for (id, slot) in self.slots.iter_mut().filter(|(id, slot)| !stays(id, slot)) {
            slot.rewind(&mut self.inputs, &mut self.changelogs)?;
            slot.inputs = assignment.active.get(id).cloned().unwrap_or_default();
        }
        self.slots.retain(|id, _| assignment.active.contains_key(id) || assignment.standby.contains(id));
        for id in assignment.active.keys().chain(&assignment.standby) {
            let inputs = assignment.active.get(id).cloned().unwrap_or_default();
            self.slots.entry(*id).or_insert_with(|| Slot { inputs, ..Slot::default() });
        }
        let active = Vec::from_iter(assignment.active.keys().map(TaskId::to_string));
        let standby = Vec::from_iter(assignment.standby.iter().map(TaskId::to_string));
        tracing::info!(
            "{} has the active tasks {active:?} and the standby tasks {standby:?}",
            self.metrics.name
        );
        self.has_assignment = true;
        Ok(())
    }

    /// Aborts the transaction, and drops the running tasks with all their work since the last commit. They are opened
    /// again at the committed offsets.
    pub(super) async fn start_over(&mut self) {
        for slot in self.slots.values_mut().filter(|slot| slot.phase == Phase::Running) {
            slot.discard(&mut self.inputs, &mut self.changelogs);
        }
        if let Some(writer) = self.writer.take() {
            writer.close().await;
        }
    }

    /// Moves each task that is not running one phase on, if it can. Returns whether any has moved.
    pub(super) fn advance_tasks(&mut self) -> Result<bool, RunError> {
        if self.writer.is_none() && self.slots.values().any(|slot| !slot.is_standby()) {
            self.writer = Some(Box::new(Writer::new(&self.shared, self.number, &self.link.thread)?));
        }
        let mut has_moved = false;
        let waiting = Vec::from_iter(
            self.slots.iter().filter(|(_, slot)| slot.phase != Phase::Running).map(|(id, _)| *id),
        );
        for id in waiting {
            let Some(mut slot) = self.slots.remove(&id) else { continue };
            let outcome = self.advance(id, &mut slot);
            self.slots.insert(id, slot);
            has_moved |= outcome?;
        }
        Ok(has_moved)
    }

    fn advance(&mut self, id: TaskId, slot: &mut Slot) -> Result<bool, RunError> {
        if slot.open.is_none() {
            let Some(claim) = self.shared.claim(id) else { return Ok(false) };
            slot.open = Some((self.shared.open_task(id)?, claim));
        }
        if let Some(answer) = Pending::take(&mut slot.question) {
            let Answer { inputs, logs } = answer?;
            slot.starts = inputs;
            self.begin_restoring(id, slot, &logs)?;
        } else if slot.phase == Phase::Asking && slot.question.is_none() {
            self.ask(slot);
        } else if slot.phase == Phase::Restoring && slot.changelogs.iter().all(Changelog::is_done) {
            if slot.is_standby() {
                slot.open.iter().for_each(|(_, claim)| claim.set_caught_up());
                return Ok(false);
            }
            self.start(slot)?;
        } else {
            return Ok(false);
        }
        Ok(true)
    }

    pub(super) fn ask(&self, slot: &mut Slot) {
        let changelogs = slot.open.iter().flat_map(|(task, _)| task.changelogs());
        let question = Question {
            shared: Arc::clone(&self.shared),
            cluster: self.cluster.clone(),
            of_restore: self.of_restore.clone(),
            link: Arc::clone(&self.link),
            group: Arc::clone(&self.offsets),
            inputs: slot.inputs.clone(),
            out_of_range: slot.out_of_range.clone(),
            changelogs: changelogs.map(|changelog| (changelog.partition, changelog.is_source)).collect(),
        };
        slot.question = Some(Pending::spawn(&self.link.thread, question.ask()));
    }

    fn start(&mut self, slot: &mut Slot) -> Result<(), RunError> {
        let Some((task, claim)) = &mut slot.open else { return Ok(()) };
        task.set_waker(Waker::from(Arc::clone(&self.link.thread)));
        let input =
            |(partition, (_, committed)): (&TopicPartition, &(i64, Option<client::Committed>))| Input {
                partition: partition.clone(),
                committed: committed.clone().map(|committed| (committed.offset, committed.metadata)),
            };
        task.start(slot.starts.iter().map(input).collect(), wall_ms())?;
        slot.offsets.clear();
        for (partition, (offset, committed)) in std::mem::take(&mut slot.starts) {
            let leader_epoch = committed.as_ref().and_then(|committed| committed.leader_epoch);
            slot.offsets.extend(committed.map(|committed| (partition.clone(), committed)));
            self.inputs.read_from_with_epoch(&partition, offset, leader_epoch);
            task.set_position(&partition, offset, None);
        }
        claim.set_running(true);
        slot.changelogs.clear();
        slot.out_of_range.clear();
        slot.phase = Phase::Running;
        Ok(())
    }

    /// Whether the tasks must not process now: the application is paused, the brokers lag behind, or a commit that
    /// would free memory keeps failing.
    pub(super) fn is_held_up(&self) -> bool {
        self.shared.is_paused()
            || self.writer.as_deref().is_none_or(Writer::is_congested)
            || (self.commits.failure().is_some()
                && self.slots.values().filter_map(Slot::running).any(Task::wants_commit))
    }

    /// Lets each running task process one portion of records. Returns whether any task had work.
    pub(super) async fn process(&mut self) -> Result<bool, Trouble> {
        let out_of_range = self.inputs.poll()?;
        if !out_of_range.is_empty() {
            return self.reset_offsets(&out_of_range).await.map(|()| true).map_err(Trouble::Fatal);
        }
        let is_held_up = self.is_held_up();
        for input in self.slots.values().flat_map(|slot| &slot.inputs) {
            self.inputs.pause(input, self.shared.is_paused());
        }
        if is_held_up {
            return Ok(false);
        }
        let (records_max, mut had_work) = (self.shared.settings.main.config.max_poll_records, false);
        for slot in self.slots.values_mut().filter(|slot| slot.phase == Phase::Running) {
            let Some((task, _)) = &mut slot.open else { continue };
            for input in &slot.inputs {
                had_work |= feed(task, input, &mut self.inputs)?;
            }
            let (now, start_ms) = (wall_ms(), now_ms());
            self.link.handover().alive_at_ms = start_ms;
            let count = Writer::serve(&mut self.writer, task, |task| {
                let count = task.process(now, slot.portion.records(records_max))?;
                task.punctuate(now).map(|_| count)
            })?;
            slot.portion.on_processed(count, now_ms() - start_ms);
            self.metrics.processed += count as u64;
            had_work |= count > 0;
        }
        Ok(had_work)
    }

    async fn reset_offsets(&mut self, out_of_range: &[TopicPartition]) -> Result<(), RunError> {
        self.commit_or_start_over().await?;
        for partition in out_of_range {
            tracing::warn!(
                "The offset of {partition} is out of range. The task continues as its offset reset policy says."
            );
            let Some(slot) = self.slots.values_mut().find(|slot| slot.inputs.contains(partition)) else {
                continue;
            };
            slot.rewind(&mut self.inputs, &mut self.changelogs)?;
            slot.out_of_range.insert(partition.clone());
        }
        Ok(())
    }
}

/// Gives the task the next records of an input once it has none left. Returns whether there were any.
pub fn feed(task: &mut Task, input: &TopicPartition, reader: &mut PartitionReader) -> Result<bool, RunError> {
    let records = if task.buffered(input) == 0 { reader.next_records(input)? } else { Vec::new() };
    let has_records = !records.is_empty();
    if has_records {
        task.add_records(input, records);
    }
    if let Some(position) = reader.position(input) {
        task.set_position(input, position, reader.lag(input));
    }
    Ok(has_records)
}
