//! A request with an old generation or member epoch, a removed member id or a fenced instance id gets Kafka's error,
//! also from the next coordinator. Its offsets never become visible, and the members keep what they have.

use protocol::ErrorCode::{
    FencedInstanceId, FencedMemberEpoch, GroupIdNotFound, IllegalGeneration, RebalanceInProgress,
    StaleMemberEpoch, UnknownMemberId, UnreleasedInstanceId, UnsupportedVersion,
};
use protocol::{ErrorCode, Str};

use super::super::admin::Times;
use super::super::drill::{Drill, Outcome, require};
use super::super::members::{Member, Protocol, STATIC_LEAVE_EPOCH};
use crate::clients::application::of_topic;
use crate::invariants::handovers::Partitions;

/// Sends the commit, the heartbeat and the SyncGroup of a classic zombie.
pub async fn refuse_classic(drill: &mut Drill, zombie: &Member, code: ErrorCode, role: &str) -> Outcome {
    drill.commit(zombie, &drill.all_partitions()).await.refused(code, role)?;
    drill.send_heartbeat(zombie).await.refused(code, role)?;
    drill.send_sync(zombie, true).await.refused(code, role)
}

pub async fn of_classic_group(drill: &mut Drill) -> Outcome {
    let all = drill.all_partitions();
    let is_static = drill.random.one_in(2);
    let mut old = drill.new_member(Protocol::Classic);
    if is_static {
        old = old.with_instance_id();
    }
    let mut new = old.clone();
    drill.join(&mut old).await?;
    drill.commit(&old, &all).await.accepted("of a member")?;
    let first_generation = old.epoch;
    drill.join_generation(&mut old).await?;
    drill.commit(&old, &all).await.refused(RebalanceInProgress, "before the member has its assignment")?;
    drill.send_sync(&old, true).await.accepted("of the leader")?;
    if !is_static {
        drill.leave(&old).await.accepted("of a member")?;
    }
    drill.join(&mut new).await?;
    require(!is_static || new.epoch == old.epoch, || "a static member returned with a rebalance".to_owned())?;

    drill.allow_failover().await;
    let (code, role) = match is_static {
        true => (FencedInstanceId, "of a replaced static member"),
        false => (UnknownMemberId, "of a member that has left"),
    };
    // The current generation does not help a member that is gone.
    let zombie = old.in_epoch(if drill.random.one_in(2) { old.epoch } else { new.epoch });
    refuse_classic(drill, &zombie, code, role).await?;
    drill.send_join(&zombie).await.refused(code, role)?;
    drill.leave(&zombie).await.refused(code, role)?;
    refuse_classic(drill, &new.in_epoch(first_generation), IllegalGeneration, "with an old generation")
        .await?;
    refuse_classic(drill, &new.in_epoch(new.epoch + 1), IllegalGeneration, "with a future generation")
        .await?;
    drill.commit_as_admin(&all).await.refused(UnknownMemberId, "without a member")?;
    drill.check_offsets("after the commits of zombies").await?;
    drill.forbid_failover();

    drill.commit(&new, &all).await.accepted("of the member that has stayed")?;
    // An administrator knows a static member only by its instance id.
    let member_id = if is_static { Str::default() } else { new.id.clone() };
    drill.leave_group(member_id, new.instance_id.clone()).await.accepted("of the last member")?;
    refuse_classic(drill, &new, UnknownMemberId, "of the last member of an empty group").await?;
    drill.delete_group().await.accepted("of an empty group")?;
    drill.commit_in_version(8, &new, &all).await.refused(IllegalGeneration, "for a deleted group")?;
    drill.commit_in_version(9, &new, &all).await.refused(GroupIdNotFound, "for a deleted group")?;
    drill.send_join(&new).await.refused(UnknownMemberId, "for a deleted group")?;
    drill.leave(&new).await.refused(UnknownMemberId, "for a deleted group")?;
    drill.check_offsets("after the commits for a deleted group").await
}

pub async fn with_member_epochs(drill: &mut Drill, protocol: Protocol) -> Outcome {
    drill.configure(Times::IMMEDIATE).await;
    let all = drill.all_partitions();
    let mut first = drill.new_member(protocol);
    let mut second = drill.new_member(protocol);
    drill.join(&mut first).await?;
    first.require_owned(&all, "the only member")?;
    drill.commit(&first, &all).await.accepted("of a member")?;
    let former = first.clone();
    drill.share(&mut first, &mut second).await?;
    drill.commit(&former, &first.owned).await.accepted("with an old epoch for partitions held ever since")?;

    drill.allow_failover().await;
    let future = first.in_epoch(first.epoch + 1);
    let stale_commits = [
        (&former, &second.owned, "with an old epoch for lost partitions"),
        (&former, &all, "with an old epoch for kept and lost partitions"),
        (
            &second.in_epoch(former.epoch),
            &second.owned,
            "with an epoch from before the member had the partitions",
        ),
        (&future, &first.owned, "with a future epoch"),
    ];
    for (zombie, partitions, role) in stale_commits {
        drill.commit(zombie, partitions).await.refused(StaleMemberEpoch, role)?;
    }
    for (zombie, role) in
        [(&former, "with an old epoch and lost partitions"), (&future, "with a future epoch")]
    {
        drill.fetch_offsets(zombie).await.refused(StaleMemberEpoch, role)?;
        drill.send_heartbeat(zombie).await.refused(FencedMemberEpoch, role)?;
    }
    drill
        .commit_in_version(8, &first, &all)
        .await
        .refused(UnsupportedVersion, "in a version without epochs")?;
    drill.commit_as_admin(&all).await.refused(UnknownMemberId, "without a member")?;
    if protocol == Protocol::Streams {
        let mut confused = first.clone();
        confused.owned.extend(of_topic(drill.inputs[0].id, [drill.inputs[0].partition_count]));
        drill
            .send_heartbeat(&confused)
            .await
            .refused(ErrorCode::InvalidRequest, "with a task that does not exist")?;
        confused.topics[0].name = "unknown".into();
        drill
            .send_heartbeat(&confused)
            .await
            .refused(ErrorCode::InvalidRequest, "with an unknown subtopology")?;
    }
    let classic = Member { protocol: Protocol::Classic, ..first.clone() };
    drill.send_heartbeat(&classic).await.refused(UnknownMemberId, "of a member of another protocol")?;
    drill.check_offsets("after the commits with wrong epochs").await?;
    drill.forbid_failover();

    drill.leave(&second).await.accepted("of a member that leaves")?;
    drill.heartbeat(&mut first).await?;
    first.require_owned(&all, "the member that has stayed")?;
    drill.allow_failover().await;
    refuse_removed(drill, &second.in_epoch(first.epoch), UnknownMemberId).await
}

/// Sends the requests of a former member of a consumer or streams group. Only its heartbeats tell a fenced instance id.
pub async fn refuse_removed(drill: &mut Drill, zombie: &Member, heartbeat_code: ErrorCode) -> Outcome {
    let role = "of a removed member";
    drill.commit(zombie, &zombie.owned).await.refused(UnknownMemberId, role)?;
    drill.fetch_offsets(zombie).await.refused(UnknownMemberId, role)?;
    drill.send_heartbeat(zombie).await.refused(heartbeat_code, role)?;
    drill.leave(zombie).await.refused(heartbeat_code, role)?;
    drill.check_offsets("after the commit of a removed member").await
}

/// A static member of a consumer group keeps its partitions while it restarts, and only then may be replaced.
pub async fn static_member(drill: &mut Drill) -> Outcome {
    drill.configure(Times::IMMEDIATE).await;
    let mut other = drill.new_member(Protocol::Consumer);
    let mut old = drill.new_member(Protocol::Consumer).with_instance_id();
    let mut new = drill.new_member(Protocol::Consumer).with_instance_id();
    drill.join(&mut other).await?;
    drill.share(&mut other, &mut old).await?;
    drill.commit(&old, &old.owned).await.accepted("of a member")?;
    let mut repeating = Member { epoch: 0, owned: Partitions::new(), ..old.clone() };
    drill.join(&mut repeating).await?;
    repeating.require_owned(&old.owned, "a static member that repeats its join")?;
    drill.send_join(&new).await.refused(UnreleasedInstanceId, "with the instance id of a live member")?;
    drill.send_heartbeat(&old.in_epoch(STATIC_LEAVE_EPOCH)).await.accepted("of a member that restarts")?;

    drill.allow_failover().await;
    drill.heartbeat(&mut other).await?;
    other.require_owned(&(&drill.all_partitions() - &old.owned), "a member beside one that restarts")?;
    drill.commit(&old, &old.owned).await.refused(StaleMemberEpoch, "of a static member that has left")?;
    drill.forbid_failover();

    drill.join(&mut new).await?;
    new.require_owned(&old.owned, "the successor of a static member")?;
    require(new.epoch == old.epoch, || "a static member returned with a rebalance".to_owned())?;
    drill.allow_failover().await;
    refuse_removed(drill, &old, FencedInstanceId).await?;
    drill.forbid_failover();

    drill.leave_group(Str::default(), new.instance_id.clone()).await.accepted("of an administrator")?;
    drill.heartbeat(&mut other).await?;
    other.require_owned(&drill.all_partitions(), "the member that has stayed")?;
    refuse_removed(drill, &new, UnknownMemberId).await
}
