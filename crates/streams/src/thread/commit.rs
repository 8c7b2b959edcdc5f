//! Commits the work of a thread's running tasks, all at once and in this order:
//!
//! 1. The tasks flush their caches and finish their asynchronous calls.
//! 2. The brokers acknowledge every record.
//! 3. The offsets are committed, inside the transaction if there is one.
//! 4. Each store writes its data and its changelog offset to disk in one step.
//!
//! After a crash before step 4, the stores are behind the changelogs and restore the rest.

use client::{Admin, Committed, ErrorCode, GroupMetadata, boxed};

use super::sender::Offsets;
use super::tasks::Slot;
use super::writer::Writer;
use super::{Thread, Trouble};
use crate::error::for_rules;
use crate::rules::commits::{Failed, Remedy, is_fencing, is_outdated_generation};
use crate::rules::handover::Identity;
use crate::signal::{Pending, now_ms, wall_ms};
use crate::{RunError, Status, lookups};

/// How long a commit that was refused for its generation waits for the member to learn the new one.
const NEW_GENERATION_WAIT_MS: i64 = 5000;

impl Thread {
    pub(super) async fn commit_if_due(&mut self) -> Result<bool, Trouble> {
        if self.commits.failure().is_some() && self.slots.values().all(|slot| slot.has_no_work(&self.inputs))
        {
            self.commits.on_committed(now_ms());
        }
        let running = || self.slots.values().filter_map(Slot::running);
        let is_due = self.commits.is_due(now_ms(), running().any(|task| task.wants_commit()));
        if !is_due || !running().any(|task| task.needs_commit()) {
            return Ok(false);
        }
        self.commit().await.map(|()| true)
    }

    /// Afterwards no running task has work that is not committed.
    pub(super) async fn commit_or_start_over(&mut self) -> Result<(), RunError> {
        if !self.slots.values().filter_map(Slot::running).any(|task| task.needs_commit()) {
            return Ok(());
        }
        match self.commit().await {
            Ok(()) => Ok(()),
            Err(Trouble::Commit(_, error)) => self.recover(Trouble::Commit(Failed::Write, error)).await,
            Err(Trouble::Fatal(error)) => Err(error),
        }
    }

    /// The last commit of a thread that stops. If only this thread stops, the others make up for a failure.
    pub(super) async fn finish(&mut self) -> Result<(), RunError> {
        self.commit_or_start_over().await?;
        self.slots.values_mut().try_for_each(|slot| slot.rewind(&mut self.inputs, &mut self.changelogs))?;
        let Some(error) = self.commits.failure().filter(|_| self.shared.status() == Status::Stopping) else {
            return Ok(());
        };
        Err(RunError::Lifecycle(format!(
            "The last commit has failed, so the records since the one before will be processed again: {error}"
        )))
    }

    pub(super) async fn recover(&mut self, trouble: Trouble) -> Result<(), RunError> {
        let (failed, error) = match trouble {
            Trouble::Commit(failed, error) => (failed, error),
            Trouble::Fatal(error) => return Err(error),
        };
        self.metrics.failed_commits += 1;
        let cause = for_rules(error.clone());
        if cause.code().is_some_and(is_fencing) {
            self.link.tell(|handover| handover.wants_heartbeat = true);
        }
        let name = &self.metrics.name;
        match self.commits.on_failure(now_ms(), failed, &cause) {
            Remedy::Fail => return Err(error.into()),
            Remedy::CommitLater => tracing::info!("{name} could not commit and retries: {error}"),
            Remedy::StartOver => {
                tracing::warn!("{name} goes back to its committed offsets: {error}");
                self.start_over().await;
                tokio::time::sleep(self.cluster.config().retry_backoff).await;
            }
        }
        Ok(())
    }

    async fn commit(&mut self) -> Result<(), Trouble> {
        let start_ms = now_ms();
        let offsets = self.prepare().await?;
        let Some(writer) = &mut self.writer else { return Ok(()) };
        writer.flush().await?;
        self.commit_offsets(&offsets).await?;
        let written = self.writer.as_mut().map(|writer| writer.take_next_offsets()).unwrap_or_default();
        for task in self.slots.values_mut().filter_map(Slot::running_mut) {
            task.committed(|changelog| written.get(changelog).copied())?;
        }
        let internal =
            offsets.into_iter().filter(|(partition, _)| self.shared.is_repartition_topic(&partition.topic));
        self.purgeable.extend(internal.map(|(partition, committed)| (partition, committed.offset)));
        self.commits.on_committed(now_ms());
        self.metrics.commits += 1;
        self.metrics.commit_ms += (now_ms() - start_ms).unsigned_abs();
        Ok(())
    }

    async fn prepare(&mut self) -> Result<Offsets, Trouble> {
        let mut offsets = Offsets::new();
        for slot in
            self.slots.values_mut().filter(|slot| slot.running().is_some_and(|task| task.needs_commit()))
        {
            let Some((task, _)) = &mut slot.open else { continue };
            let commits = loop {
                match Writer::serve(&mut self.writer, task, |task| task.prepare_commit(wall_ms()))? {
                    Some(commits) => break commits,
                    None => {
                        self.link
                            .thread
                            .wait_until(now_ms().saturating_add(self.shared.settings.poll_ms.max(1)))
                            .await
                    }
                }
            };
            slot.offsets.extend(commits.into_iter().map(|one| {
                (
                    one.partition,
                    Committed { offset: one.offset, leader_epoch: one.leader_epoch, metadata: one.metadata },
                )
            }));
            for (partition, committed) in &mut slot.offsets {
                // The task sees only records. After a new leader's transaction marker, the epoch of the last record
                // would look like a truncation to the task's next owner.
                if self.inputs.position(partition) == Some(committed.offset) {
                    committed.leader_epoch = self.inputs.leader_epoch(partition);
                }
            }
            // Offsets that have not changed are committed too. Only a commit of offsets makes the coordinator check
            // that the task is still ours, and a punctuator can write without reading.
            offsets.extend(slot.offsets.clone());
        }
        Ok(offsets)
    }

    /// A rebalance can give the member a new generation while the commit is on its way. The member still has its tasks
    /// then, so the commit is repeated, and the transaction is not lost.
    async fn commit_offsets(&mut self, offsets: &Offsets) -> Result<(), Trouble> {
        let failed = if self.shared.settings.is_exactly_once() { Failed::Write } else { Failed::Offsets };
        let deadline_ms = now_ms() + NEW_GENERATION_WAIT_MS;
        loop {
            // A member that is not in the group must not commit: the coordinator of an empty group would accept that.
            let Some(identity) = self.link.handover().identity.clone() else {
                return Err(Trouble::Commit(failed, client::Error::Broker(ErrorCode::UnknownMemberId, None)));
            };
            let error = match self.commit_as(&identity, offsets).await {
                // The members of a classic group are receiving their assignments.
                Err(Trouble::Commit(_, error))
                    if error.code() == Some(ErrorCode::RebalanceInProgress) && now_ms() < deadline_ms =>
                {
                    tokio::time::sleep(self.cluster.config().retry_backoff).await;
                    continue;
                }
                Err(Trouble::Commit(_, error)) if error.code().is_some_and(is_outdated_generation) => error,
                outcome => return outcome,
            };
            self.link.tell(|handover| handover.wants_heartbeat = true);
            while self.link.handover().identity.as_ref() == Some(&identity) {
                if now_ms() >= deadline_ms {
                    return Err(Trouble::Commit(failed, error));
                }
                self.link.thread.wait_until(deadline_ms).await;
            }
        }
    }

    async fn commit_as(&mut self, identity: &Identity, offsets: &Offsets) -> Result<(), Trouble> {
        let (settings, instance_id) = (&self.shared.settings, self.shared.instance_id_of(self.number));
        let member = GroupMetadata::new(
            &settings.application_id,
            &identity.member_id,
            identity.generation,
            instance_id.as_deref(),
        );
        match &mut self.writer {
            Some(writer) if settings.is_exactly_once() => writer.commit(offsets.clone(), member).await,
            _ if offsets.is_empty() => Ok(()),
            _ => {
                let attempts = lookups::retrying(self.cluster.config().request_timeout, || {
                    self.offsets.commit(offsets, &member)
                });
                attempts.await.map_err(|error| Trouble::Commit(Failed::Offsets, error))
            }
        }
    }

    /// Deletes the records of repartition topics whose processing is committed. A failure only delays that.
    pub(super) fn purge(&mut self) {
        Pending::take(&mut self.purging);
        if now_ms() < self.purge_at_ms || self.purgeable.is_empty() || self.purging.is_some() {
            return;
        }
        self.purge_at_ms = now_ms().saturating_add(self.shared.settings.purge_interval_ms);
        let (shared, offsets) = (self.shared.clone(), std::mem::take(&mut self.purgeable));
        let purging = self.shared.background.spawn(boxed(async move {
            let admin = Admin::new(shared.admin.clone());
            for (partition, offset) in offsets {
                let Err(error) = admin.delete_records(&partition, offset).await else { continue };
                shared.admin.forget(&partition.topic);
                if !error.is_retriable() {
                    tracing::warn!("Cannot delete the processed records of {partition}: {error}");
                }
            }
        }));
        self.purging = Some(Pending::spawn(&self.link.thread, async move { drop(purging.await) }));
    }
}
