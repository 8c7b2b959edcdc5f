//! Neither an administrator nor expiry removes a group that has members, or the offsets of a topic that a member reads.
//! Other offsets are removed, and so is an empty group.

use protocol::ErrorCode::{GroupIdNotFound, GroupSubscribedToTopic, NonEmptyGroup};

use super::super::SWEEP_MS;
use super::super::admin::{POLL_US, Times};
use super::super::drill::{Drill, Outcome, require};
use super::super::members::{Member, Protocol};
use super::capacity::WITHOUT_MEMBER_ID_VERSION;
use super::timeouts::{at_least_us, at_most_us};

const RETENTION_MS: u64 = 1000;

/// Returns a member that reads only the first input.
async fn prepare(drill: &mut Drill, protocol: Protocol) -> Member {
    if protocol != Protocol::Classic {
        drill.configure(Times::IMMEDIATE).await;
    }
    let mut member = drill.new_member(protocol);
    member.topics.truncate(1);
    member
}

pub async fn by_administrator(drill: &mut Drill, protocol: Protocol) -> Outcome {
    let [read, unread] = drill.inputs.clone();
    let all = drill.all_partitions();
    let mut member = prepare(drill, protocol).await;
    drill.commit_as_admin(&all).await.accepted("for a new group")?;
    drill.join(&mut member).await?;
    drill.delete_offsets(&unread).await.accepted("for a topic that no member reads")?;

    drill.allow_failover().await;
    drill.delete_offsets(&read).await.refused(GroupSubscribedToTopic, "for a topic that a member reads")?;
    drill.delete_group().await.refused(NonEmptyGroup, "of a group with a member")?;
    drill.check_offsets("after deletions in a group with a member").await?;
    drill.forbid_failover();

    drill.leave(&member).await.accepted("of the last member")?;
    drill.require_state(protocol, "Empty").await?;
    drill.commit_as_admin(&unread.partitions()).await.accepted("for an empty group")?;
    drill.delete_offsets(&read).await.accepted("for an empty group")?;
    drill.check_offsets("after changes in an empty group").await?;
    drill.delete_group().await.accepted("of an empty group")?;

    drill.allow_failover().await;
    drill.check_offsets("after the deletion of the group").await?;
    drill.delete_offsets(&read).await.refused(GroupIdNotFound, "for a deleted group")?;
    require(drill.describe(protocol).await?.is_none(), || "a deleted group is described".to_owned())
}

/// Offsets expire by the cluster's median, which can fall behind at any time.
async fn await_expiry(drill: &Drill, committed_at: u64) {
    loop {
        let expired_at = committed_at + at_most_us(RETENTION_MS + SWEEP_MS + drill.expiry_lag_ms());
        if drill.now() >= expired_at {
            return;
        }
        drill.sleep_until(expired_at.min(drill.now() + at_most_us(RETENTION_MS))).await;
    }
}

/// The shortest `offsets.retention.minutes` is longer than a run, so the commit brings its own retention time.
pub async fn by_expiry(drill: &mut Drill, protocol: Protocol) -> Outcome {
    let [read, unread] = drill.inputs.clone();
    let mut member = prepare(drill, protocol).await;
    let sent_at = drill.now();
    drill.commit_with_retention(&drill.all_partitions(), RETENTION_MS).await.accepted("for a new group")?;
    let committed_at = drill.now();
    let joined = drill.join(&mut member).await;
    let early = drill.check_offsets("within their retention time").await;
    // If replication was slow, the group may have expired before or during the join.
    if drill.now() > sent_at + at_least_us(RETENTION_MS) {
        drill.give_up().await;
    }
    joined.and(early)?;

    await_expiry(drill, committed_at).await;
    drill.check_default_retention().await?;
    drill.forget_offsets(&unread);
    drill.check_offsets("after the retention time, with a member that reads the first topic").await?;

    drill.leave(&member).await.accepted("of the last member")?;
    drill.sleep(at_most_us(SWEEP_MS)).await;
    await_expiry(drill, committed_at).await;
    drill.forget_offsets(&read);
    drill.check_offsets("after the retention time in an empty group").await?;
    require(drill.describe(protocol).await?.is_none(), || "an empty group without offsets stays".to_owned())
}

/// A member that reads both inputs waits in the join phase, while the last generation has read only the first.
pub async fn during_rebalance(drill: &mut Drill) -> Outcome {
    let mut member = prepare(drill, Protocol::Classic).await;
    let newcomer = drill.new_member(Protocol::Classic);
    let sent_at = drill.now();
    drill.commit_with_retention(&drill.all_partitions(), RETENTION_MS).await.accepted("for a new group")?;
    let committed_at = drill.now();
    let joined = drill.join(&mut member).await;
    drill.post(WITHOUT_MEMBER_ID_VERSION, newcomer.join_group(drill.group.clone())).await;
    loop {
        let group = drill.describe(Protocol::Classic).await?;
        // The offsets may expire until the rebalance begins, and the join may have been lost with its connection.
        if drill.now() > sent_at + at_least_us(RETENTION_MS) {
            drill.give_up().await;
        }
        joined.clone()?;
        if group.is_some_and(|group| group.member_count == 2) {
            break;
        }
        drill.sleep(POLL_US).await;
    }

    await_expiry(drill, committed_at).await;
    drill.require_state(Protocol::Classic, "PreparingRebalance").await?;
    drill.check_offsets("after the retention time, while a member that reads both topics joins").await
}
