//! A group takes as many members as its maximum size, and no more. Its members stay, and a static member of a consumer
//! group may return to it.

use protocol::ErrorCode::GroupMaxSizeReached;

use super::super::GROUP_SIZE_MAX;
use super::super::admin::{POLL_US, POLLS_MAX, Times};
use super::super::drill::{Drill, Outcome};
use super::super::members::{Protocol, STATIC_LEAVE_EPOCH};

/// The last version of JoinGroup with which a new member joins in one request.
pub const WITHOUT_MEMBER_ID_VERSION: i16 = 3;

pub async fn of_classic_group(drill: &mut Drill) -> Outcome {
    let mut leader = drill.new_member(Protocol::Classic);
    let newcomer = leader.clone();
    drill.join(&mut leader).await?;
    for _ in 1..GROUP_SIZE_MAX {
        drill.post(WITHOUT_MEMBER_ID_VERSION, newcomer.join_group(drill.group.clone())).await;
    }
    let mut polls = 0;
    while drill.describe(Protocol::Classic).await?.is_none_or(|group| group.member_count < GROUP_SIZE_MAX) {
        polls += 1;
        if polls == POLLS_MAX {
            // A join may have been lost with its connection.
            drill.give_up().await;
        }
        drill.sleep(POLL_US).await;
    }
    drill.join(&mut leader).await?;
    drill.allow_failover().await;
    drill.send_join(&newcomer).await.refused(GroupMaxSizeReached, "to a full group")?;
    drill.heartbeat(&mut leader).await.map(drop)
}

pub async fn with_member_epochs(drill: &mut Drill, protocol: Protocol) -> Outcome {
    drill.configure(Times::IMMEDIATE).await;
    let mut members: Vec<_> = (0..GROUP_SIZE_MAX).map(|_| drill.new_member(protocol)).collect();
    if protocol == Protocol::Consumer {
        members[0] = members[0].clone().with_instance_id();
    }
    for member in &mut members {
        drill.join(member).await?;
    }
    let mut newcomer = drill.new_member(protocol);
    drill.allow_failover().await;
    drill.send_join(&newcomer).await.refused(GroupMaxSizeReached, "to a full group")?;
    if protocol == Protocol::Consumer && drill.setup.migration_policy != "disabled" {
        let classic = drill.new_member(Protocol::Classic);
        drill.send_join(&classic).await.refused(GroupMaxSizeReached, "to a full consumer group")?;
    }
    drill.forbid_failover();
    drill.heartbeat(&mut members[1]).await?;
    if protocol == Protocol::Consumer {
        drill
            .send_heartbeat(&members[0].in_epoch(STATIC_LEAVE_EPOCH))
            .await
            .accepted("of a member that restarts")?;
        let successor = drill.new_member(protocol).with_instance_id();
        drill.send_join(&successor).await.accepted("of a static member that returns to a full group")?;
    }
    drill.leave(&members[1]).await.accepted("of a member that leaves")?;
    drill.join(&mut newcomer).await
}
