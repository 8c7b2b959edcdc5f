//! How `poll` follows the coordinator's assignment in the consumer protocol (KIP-848). Nothing here waits, so the
//! consumer continues to read the partitions that it keeps, and a cancelled poll loses no step.

use std::sync::Arc;

use protocol::ApiKey;
use tokio::runtime::Handle;

use super::group::Group;
use super::membership::Membership;
use super::ownership::Step;
use super::subscription::Subscription;
use super::{Consumer, GroupProtocol, committable};
use crate::background::{self, Task};
use crate::boxed::boxed;
use crate::{Cluster, Error};

/// A group membership with its background tasks. Dropping this aborts the tasks.
pub struct RunningMembership {
    pub shared: Arc<Membership>,
    heartbeats: Task<()>,
    lookups: Task<()>,
}

impl RunningMembership {
    fn start(cluster: &Cluster, group: &Arc<Group>, subscription: Subscription) -> RunningMembership {
        let shared = Arc::new(Membership::new(Arc::clone(group)));
        let heartbeats = Task(background::spawn(cluster, Arc::clone(&shared).run()));
        let lookups = follow_topics(&shared, cluster, subscription);
        RunningMembership { shared, heartbeats, lookups }
    }

    fn subscribe(&mut self, cluster: &Cluster, subscription: Subscription) {
        // Abort first, so that the old lookup cannot end after the new one.
        self.lookups.0.abort();
        self.lookups = follow_topics(&self.shared, cluster, subscription);
        self.shared.state().ownership.on_subscription();
    }
}

fn follow_topics(membership: &Arc<Membership>, cluster: &Cluster, subscription: Subscription) -> Task<()> {
    Task(tokio::spawn(boxed(Arc::clone(membership).follow_topics(cluster.clone(), subscription))))
}

impl Consumer {
    /// Joins the group if necessary, then revokes and adds partitions to match the coordinator's assignment.
    pub(super) fn reconcile(&mut self, group: &Arc<Group>) -> Result<(), Error> {
        self.membership.take_if(|running| running.heartbeats.is_finished());
        if group.take_lost() || self.membership.is_none() {
            self.lose_partitions();
        }
        if let Some(failure) = group.take_failure() {
            return self.on_failure(failure);
        }
        if self.rebalances.end_poll() {
            // Let `poll` report the latest assignment change first, so that the application can commit or discard its
            // work.
            return Ok(());
        }
        let membership = self.current_membership(group);
        loop {
            let mut state = membership.state();
            if state.ownership.is_revoking() {
                if self.rebalances.end_poll() || self.is_committing() {
                    return Ok(());
                }
                self.release_revoked();
                state.ownership.release();
                group.heartbeat_is_due.notify_one();
            }
            let step = state.ownership.next_step(|topic| self.subscription.may_include(topic));
            // A step may log or warn, and the heartbeats must not wait for that.
            drop(state);
            match step {
                Some(Step::Revoke(partitions)) => {
                    self.revoke(partitions);
                    self.commit_released(group, committable(&self.revoked));
                }
                Some(Step::Add(partitions)) => self.on_assigned(partitions),
                None => return Ok(()),
            }
        }
    }

    /// Whether revoked partitions wait for their release, which comes when the commit in progress has ended.
    pub(super) fn is_revoking(&self) -> bool {
        self.membership.as_ref().is_some_and(|running| running.shared.state().ownership.is_revoking())
    }

    /// Starts a membership if none is running, and passes a new subscription on to it.
    fn current_membership(&mut self, group: &Arc<Group>) -> Arc<Membership> {
        if std::mem::take(&mut self.subscription_is_new)
            && let Some(running) = &mut self.membership
        {
            running.subscribe(&self.cluster, self.subscription.clone());
        }
        let running = self.membership.get_or_insert_with(|| {
            self.runtime = Some(Handle::current());
            RunningMembership::start(&self.cluster, group, self.subscription.clone())
        });
        Arc::clone(&running.shared)
    }

    fn lose_partitions(&mut self) {
        self.revoke_all(true);
        self.positions.clear();
        self.release_revoked();
    }

    /// Falls back to the classic protocol if the cluster does not support the consumer protocol, unless the
    /// subscription is a broker-side regex. In all other cases, returns `failure`.
    fn on_failure(&mut self, failure: Error) -> Result<(), Error> {
        let is_unsupported = matches!(failure, Error::Unsupported(ApiKey::ConsumerGroupHeartbeat));
        if !is_unsupported || matches!(self.subscription, Subscription::Regex(_)) {
            return Err(failure);
        }
        (self.cluster.config().warn)(
            "The cluster does not support group.protocol=consumer, so the consumer uses the classic protocol.",
        );
        self.lose_partitions();
        self.membership = None;
        self.config.group_protocol = GroupProtocol::Classic;
        self.group = Group::of_consumer(&self.cluster, self.config.clone());
        Ok(())
    }
}
