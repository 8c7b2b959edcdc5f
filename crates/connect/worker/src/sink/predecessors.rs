//! Removes the consumer of a killed task from its group. The group would wait for it until its session ends, and no task
//! of the connector would get a record meanwhile.
//!
//! A member with this task's client id may also be alive, in another standalone worker that has the same connector.
//! Such a member joins again after its next heartbeat. So a member is removed only if the rebalance lasts longer than that.

use std::time::Duration;

use client::messages::describe_groups_response::DescribedGroup;
use client::messages::leave_group_request::MemberIdentity;
use client::messages::{DescribeGroupsRequest, LeaveGroupRequest};
use client::raw::CoordinatorKind;
use client::{Cluster, Error};
use tokio::time::{sleep, timeout};

/// The time limit of the first request, which holds up the task's start.
const ANSWER_TIME: Duration = Duration::from_secs(10);
/// The time in which a live member joins after its heartbeat.
const JOIN_TIME: Duration = Duration::from_secs(1);

/// The members of a group that have one client id.
pub struct Predecessors {
    /// Not the consumer's client, because a request on its connection would wait behind its JoinGroup.
    pub cluster: Cluster,
    pub group: String,
    pub client_id: String,
    pub heartbeat_interval: Duration,
}

impl Predecessors {
    /// Call it right before the consumer's first poll. After an error the members stay until their sessions end.
    pub async fn remove_in_background(self) {
        let Ok(Ok(Some(group))) = timeout(ANSWER_TIME, self.describe()).await else { return };
        let own = group.members.into_iter().filter(|member| member.client_id.as_str() == self.client_id);
        let members: Vec<_> =
            own.map(|member| MemberIdentity { member_id: member.member_id, ..Default::default() }).collect();
        if !members.is_empty() {
            tokio::task::spawn_local(async move {
                if let Err(error) = self.remove_if_silent(members).await {
                    tracing::debug!("An old consumer stays in its group until its session ends: {error}");
                }
            });
        }
    }

    async fn remove_if_silent(&self, members: Vec<MemberIdentity>) -> Result<(), Error> {
        sleep(self.heartbeat_interval + JOIN_TIME).await;
        if self.describe().await?.is_some_and(|group| group.group_state.as_str() == "PreparingRebalance") {
            let request =
                LeaveGroupRequest { group_id: self.group.as_str().into(), members, ..Default::default() };
            self.cluster.coordinator(CoordinatorKind::Group, &self.group).await?.call(&request).await?;
        }
        Ok(())
    }

    async fn describe(&self) -> Result<Option<DescribedGroup>, Error> {
        let request =
            DescribeGroupsRequest { groups: vec![self.group.as_str().into()], ..Default::default() };
        let coordinator = self.cluster.coordinator(CoordinatorKind::Group, &self.group).await?;
        Ok(coordinator.call(&request).await?.groups.pop())
    }
}
