//! How a consumer ends its membership: it finishes its commits, and then leaves the group.

use std::sync::Arc;

use tokio::time::timeout;

use super::{Consumer, GroupProtocol};
use crate::boxed::boxed;
use crate::{Error, background};

impl Consumer {
    /// Commits if auto-commit is on, leaves the group, and stops all work in progress. If the future is dropped after its
    /// first poll, all this continues in the background.
    ///
    /// Returns the error of the last commit. The records since the commit before it are then delivered again. The
    /// consumer leaves its group either way.
    pub async fn try_close(mut self) -> Result<(), Error> {
        let committed = self.start_last_commit();
        self.leave_after(committed).await
    }

    async fn leave_after(
        mut self,
        committed: Option<impl Future<Output = Result<(), Error>>>,
    ) -> Result<(), Error> {
        if let Some(leaving) = self.leave("the consumer is being closed") {
            let _ = background::spawn(&self.cluster, leaving).await;
        }
        match committed {
            Some(outcome) => outcome.await,
            None => Ok(()),
        }
    }

    /// Does what `try_close` does, and leaves a consumer without partitions, which can subscribe or be assigned again.
    pub async fn unsubscribe(&mut self) -> Result<(), Error> {
        self.set_idle(false);
        let mut fresh = Consumer::new(self.cluster.clone(), self.config.clone());
        fresh.rebalances = std::mem::take(&mut self.rebalances);
        fresh.fetcher.meter = self.fetcher.meter.clone();
        let committed = self.start_last_commit();
        // The application's handles stay valid.
        fresh.tracker = self.tracker.take();
        std::mem::replace(self, fresh).leave_after(committed).await
    }

    /// Takes the group and its tasks out of the consumer. The future waits for the commits, and then leaves the group.
    pub(super) fn leave(&mut self, reason: &'static str) -> Option<impl Future<Output = ()> + Send + use<>> {
        let group = self.group.take()?;
        if let Some(task) = self.preparing.take() {
            task.abort();
        }
        let committing = self.committing.take();
        // A commit may need the heartbeats and the end of the join.
        let joining = self.joining.take();
        let heartbeats = self.heartbeats.take();
        self.topic_watch = None;
        let running = self.membership.take();
        let time_limit = self.cluster.config().request_timeout;
        Some(async move {
            if let Some(mut task) = committing {
                // The last commit may have to wait for one before it.
                let _ = timeout(2 * time_limit, &mut task).await;
                task.abort();
            }
            if let Some(task) = joining {
                task.abort();
                group.abandon_join();
            }
            drop(heartbeats);
            if let Some(membership) = running.map(|running| Arc::clone(&running.shared)) {
                let _ = membership.leave().await;
            } else if group.config.group_protocol == GroupProtocol::Classic {
                let _ = timeout(time_limit, group.leave(reason)).await;
            }
        })
    }
}

impl Drop for Consumer {
    fn drop(&mut self) {
        let runtime = self.runtime.take();
        if let (Some(runtime), Some(leaving)) = (runtime, self.leave("the consumer was dropped")) {
            background::spawn_from(&runtime, &self.cluster, boxed(leaving));
        }
    }
}
