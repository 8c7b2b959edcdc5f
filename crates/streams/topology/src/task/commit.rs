//! The two steps of a commit, and the flushing of caches.
//!
//! `prepare_commit` brings every effect of the processed records into the output. The runtime sends that and commits the
//! offsets. Only then `committed` lets the stores write to disk, so no store is ever ahead of the committed offsets.

use super::{Task, offset_metadata};
use crate::{Error, Result, Stage, TopicPartition};

/// Flushing a cache can fill one upstream, if their processors share a store.
const FLUSH_ROUNDS_MAX: usize = 1000;

/// An offset to commit.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct Commit {
    /// The input partition.
    pub partition: TopicPartition,
    /// The offset of the first record that is not processed.
    pub offset: i64,
    /// The leader epoch of that record, or of the one before it.
    pub leader_epoch: Option<i32>,
    /// The partition's time and the processors' saved times, in the JVM's format.
    pub metadata: String,
}

impl Task {
    /// Whether a commit would save anything.
    pub fn needs_commit(&self) -> bool {
        let has_moved = |queue: &super::Queue| {
            queue.next_offset().map(|(offset, _)| offset)
                != queue.committed.as_ref().map(|(offset, _)| *offset)
        };
        self.cx.has_new_work || self.has_prepared_work || self.queues.iter().any(has_moved)
    }

    /// Whether the task should commit now: a processor has asked, or the uncommitted writes of the process take too much
    /// memory and this task has some of them.
    pub fn wants_commit(&self) -> bool {
        self.cx.asks_for_commit
            || self.is_active
                && self.state.needs_early_commit()
                && self.own_stores().any(|store| store.lock().unsaved_bytes() > 0)
    }

    /// Flushes the caches and returns the offsets that have changed. Send the output before you commit them.
    ///
    /// None means that asynchronous calls are still open. The task then takes no new record; call again when it wakes you.
    pub fn prepare_commit(&mut self, now: i64) -> Result<Option<Vec<Commit>>> {
        self.cx.check_alive()?;
        self.cx.now = now;
        self.is_draining = true;
        if !self.flush()? {
            return Ok(None);
        }
        self.is_draining = false;
        self.has_prepared_work |= std::mem::take(&mut self.cx.has_new_work);
        let mut commits = Vec::new();
        for queue in &mut self.queues {
            let Some((offset, leader_epoch)) = queue.next_offset() else { continue };
            let metadata = offset_metadata::encode(queue.head.partition_time, &self.cx.saved_times);
            queue.prepared = Some((offset, metadata.clone()));
            if queue.prepared != queue.committed {
                commits.push(Commit { partition: queue.partition.clone(), offset, leader_epoch, metadata });
            }
        }
        Ok(Some(commits))
    }

    /// Says that Kafka has committed the output and the offsets of the last `prepare_commit`. Each store then writes its
    /// changes and its checkpoint to disk at once.
    ///
    /// `next_offset` gives the offset after the last acknowledged record of a changelog, if there is one.
    pub fn committed(&mut self, mut next_offset: impl FnMut(&TopicPartition) -> Option<i64>) -> Result<()> {
        self.cx.check_alive()?;
        if self.cx.has_new_work || !self.cx.outbox.is_empty() {
            return Err(Error::Usage(format!(
                "task {} has work that is not a part of the commit",
                self.cx.id
            )));
        }
        for queue in &mut self.queues {
            queue.committed.clone_from(&queue.prepared);
        }
        for own in &self.own {
            let topic = &self.cx.stores[own.index].attached.topic;
            let logged = own
                .is_logged
                .then(|| TopicPartition { topic: topic.clone(), partition: self.cx.id.partition });
            let logged = logged.and_then(|changelog| Some((changelog.partition, next_offset(&changelog)?)));
            let inputs = self.queues.iter().filter(|queue| own.is_source && queue.partition.topic == *topic);
            let read =
                inputs.filter_map(|queue| Some((queue.partition.partition, queue.committed.as_ref()?.0)));
            let mut store = self.cx.stores[own.index].attached.store.lock();
            read.chain(logged).for_each(|(partition, offset)| store.advance_offset(partition, offset));
            store.save()?;
        }
        (self.has_prepared_work, self.cx.asks_for_commit) = (false, false);
        Ok(())
    }

    /// Returns false if asynchronous calls are open.
    fn flush(&mut self) -> Result<bool> {
        for _ in 0..FLUSH_ROUNDS_MAX {
            self.poll_calls()?;
            if self.has_open_calls() {
                return Ok(false);
            }
            for slot in 0..self.cx.slots.len() {
                self.cx.leave_record(self.cx.stream_time.max(0));
                self.cx.run(slot, |node, cx| node.flush(cx))?;
                self.flush_caches_of(slot)?;
            }
            if self.largest_cache().is_none() && !self.has_open_calls() {
                return Ok(true);
            }
        }
        Err(self.cx.fail(Stage::Processing, "flushing the caches fills them again without end".into()))
    }

    /// Flushes the caches that forward from this slot. Those that do not forward belong to the last slot.
    fn flush_caches_of(&mut self, slot: usize) -> Result<()> {
        let last = self.cx.slots.len() - 1;
        for own in &self.own {
            let store = &self.cx.stores[own.index];
            let is_due = store.listener.as_ref().map_or(last, |listener| listener.slot) == slot;
            if is_due && store.attached.store.lock().cached_bytes() > 0 {
                self.cx.flush_cache(own.index)?;
            }
        }
        Ok(())
    }

    /// Flushes this task's largest caches while the caches of the process are over their budget.
    pub(super) fn evict(&mut self) -> Result<()> {
        for _ in 0..FLUSH_ROUNDS_MAX {
            let Some(index) = self.state.are_caches_full().then(|| self.largest_cache()).flatten() else {
                break;
            };
            self.cx.flush_cache(index)?;
        }
        Ok(())
    }

    /// Flushes the caches that take the capacity of others. Otherwise an idle task could keep the budget until its commit.
    pub(super) fn yield_cache_capacity(&mut self) -> Result<()> {
        for own in &self.own {
            if self.cx.stores[own.index].attached.store.lock().crowds_other_caches() {
                self.cx.flush_cache(own.index)?;
            }
        }
        Ok(())
    }

    fn largest_cache(&self) -> Option<usize> {
        let sizes = self
            .own
            .iter()
            .zip(self.own_stores())
            .map(|(own, store)| (store.lock().cached_bytes(), own.index));
        sizes.filter(|(bytes, _)| *bytes > 0).max().map(|(_, index)| index)
    }
}
