//! Rebalances of a classic group that do not go as planned. A waiting JoinGroup or SyncGroup gets an error when its
//! member is removed or replaced. A static member that misses a rebalance stays, but does not lead.

use protocol::ErrorCode::{
    FencedInstanceId, InconsistentGroupProtocol, RebalanceInProgress, UnknownMemberId, UnknownServerError,
    UnknownTopicOrPartition,
};
use protocol::messages::SyncGroupRequest;
use protocol::{Response, Str};

use super::super::admin::{POLL_US, POLLS_MAX};
use super::super::drill::{Drill, Input, Outcome, require};
use super::super::members::{Member, Protocol};

const SHORT_TIMEOUT_MS: i32 = 100;
/// The first version of SyncGroup that names the protocol (KIP-559).
const NAMES_PROTOCOL_SINCE: i16 = 5;

/// A static member is removed or replaced while it waits, in the join phase or for its assignment.
pub async fn interrupted_member(drill: &mut Drill) -> Outcome {
    let mut leader = drill.new_member(Protocol::Classic);
    let follower = drill.new_member(Protocol::Classic).with_instance_id();
    drill.join(&mut leader).await?;
    let version = drill.version(5, 9);
    drill.park(version, follower.join_group(drill.group.clone())).await;
    await_second_member(drill).await?;
    if drill.random.one_in(2) {
        drill.join_generation(&mut leader).await?;
        let answer = drill.parked_answer().await;
        answer.accepted("of a follower")?;
        let Response::JoinGroup(joined) = answer.response else { unreachable!("it answers a JoinGroup") };
        let joined = Member { id: joined.member_id, epoch: joined.generation_id, ..follower.clone() };
        // If this request is late and finds its member gone, it gets the same error.
        drill.park(4, joined.sync_group(drill.group.clone())).await;
    }

    let is_replaced = drill.random.one_in(2);
    if is_replaced {
        drill.post(version, follower.join_group(drill.group.clone())).await;
        drill
            .parked_answer()
            .await
            .refused(FencedInstanceId, "of a member that was replaced while it waited")?;
    } else {
        drill.leave_group(Str::default(), follower.instance_id).await.accepted("of an administrator")?;
        drill
            .parked_answer()
            .await
            .refused(UnknownMemberId, "of a member that was removed while it waited")?;
    }
    drill.send_heartbeat(&leader).await.refused(RebalanceInProgress, "after a change of the members")?;
    let count = drill.join_generation(&mut leader).await?.members.len();
    require(count == 1 + usize::from(is_replaced), || format!("the next generation has {count} members"))
}

async fn await_second_member(drill: &Drill) -> Outcome {
    for _ in 0..POLLS_MAX {
        if drill.describe(Protocol::Classic).await?.is_some_and(|group| group.member_count == 2) {
            return Ok(());
        }
        drill.sleep(POLL_US).await;
    }
    // The join may have been lost with its connection.
    drill.give_up().await;
    Ok(())
}

/// One member leaves before it has joined, and a static member does not take part in the rebalance that follows. No
/// answer depends on how fast the coordinator's clock runs.
pub async fn absent_members(drill: &mut Drill) -> Outcome {
    let mut first = drill.new_member(Protocol::Classic).with_instance_id();
    let mut absent = Member { rebalance_timeout_ms: SHORT_TIMEOUT_MS, ..first.clone() };
    drill.join(&mut first).await?;
    refuse_other_protocol(drill, &first).await?;
    let unknown = Input { name: "never-created".into(), id: Default::default(), partition_count: 1 };
    drill.delete_offsets(&unknown).await.refused(UnknownTopicOrPartition, "for an unknown topic")?;
    // A replacement shortens the rebalance timeout without a rebalance, whose SyncGroup could miss that timeout.
    drill.join_generation(&mut absent).await?;

    let mut pending = Member { instance_id: None, id: Str::default(), ..absent.clone() };
    let mut newcomer = pending.clone();
    drill.get_member_id(&mut pending).await?;
    // Kafka treats this as an illegal state.
    let as_static = Member { instance_id: Some("other".into()), ..pending.clone() };
    drill.send_join(&as_static).await.refused(UnknownServerError, "with the id of a dynamic member")?;
    drill.leave(&pending).await.accepted("of a member that has not joined yet")?;
    drill.send_join(&pending).await.refused(UnknownMemberId, "of a member that left before it joined")?;

    drill.sleep(2 * SHORT_TIMEOUT_MS as u64 * 1000).await;
    drill
        .send_heartbeat(&absent)
        .await
        .refused(RebalanceInProgress, "of a static member that has not joined again")?;
    let joined = drill.join_generation(&mut newcomer).await?;
    require(joined.leader == newcomer.id && joined.members.len() == 2, || {
        format!("a member that joins beside an absent static leader gets {joined:?}")
    })
}

/// Sends the SyncGroup of a member with another protocol type, and with another protocol name.
pub async fn refuse_other_protocol(drill: &Drill, member: &Member) -> Outcome {
    for (protocol_type, name) in [("connect", "range"), ("consumer", "roundrobin")] {
        let request = SyncGroupRequest {
            protocol_type: Some(protocol_type.into()),
            protocol_name: Some(name.into()),
            ..member.sync_group(drill.group.clone())
        };
        let answer = drill.ask(NAMES_PROTOCOL_SINCE, request).await;
        answer.refused(InconsistentGroupProtocol, &format!("with the protocol {protocol_type}/{name}"))?;
    }
    Ok(())
}
