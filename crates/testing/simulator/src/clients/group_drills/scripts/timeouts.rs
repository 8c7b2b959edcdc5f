//! A member that holds up a rebalance is removed after its rebalance timeout, and not before. The instance id of a
//! killed member is free when its session ends. A session lasts as long as the group's configs say.

use protocol::ErrorCode::{UnknownMemberId, UnreleasedInstanceId};

use super::super::admin::Times;
use super::super::drill::{Drill, Outcome, require};
use super::super::members::{Member, Protocol};
use super::zombies::{refuse_classic, refuse_removed};
use crate::clients::member::SESSION_MS;

const TIMEOUT_MS: u64 = 1000;
/// The allowance for the delays of the network, the actors and their timers.
const SLACK_US: u64 = 300_000;

/// The shortest time that passes for a client while a healthy coordinator measures `ms`.
pub fn at_least_us(ms: u64) -> u64 {
    ms * 1000 / 8 * 7
}

/// The time after which the timer of a healthy coordinator has fired, if it was set to `ms`.
pub fn at_most_us(ms: u64) -> u64 {
    ms * 1000 / 8 * 9 + SLACK_US
}

fn hasty_member(drill: &mut Drill, protocol: Protocol) -> Member {
    Member { rebalance_timeout_ms: TIMEOUT_MS as i32, ..drill.new_member(protocol) }
}

/// One member does not join again, one never sends its SyncGroup, and one never uses its member id.
pub async fn of_classic_group(drill: &mut Drill) -> Outcome {
    let mut absent = hasty_member(drill, Protocol::Classic);
    let mut unsynced = absent.clone();
    let mut pending = Member { session_timeout_ms: TIMEOUT_MS as i32, ..absent.clone() };
    drill.join(&mut absent).await?;
    drill.commit(&absent, &absent.owned).await.accepted("of a member")?;
    drill.get_member_id(&mut pending).await?;
    drill.get_member_id(&mut unsynced).await?;

    let sent_at = drill.now();
    let joined = drill.join_generation(&mut unsynced).await?;
    let joined_at = drill.now();
    let took_us = joined_at - sent_at;
    require((at_least_us(TIMEOUT_MS)..at_most_us(TIMEOUT_MS)).contains(&took_us), || {
        format!("a join phase with a timeout of {TIMEOUT_MS} ms took {} ms", took_us / 1000)
    })?;
    require(joined.members.len() == 1, || {
        "a member that did not join again is in the generation".to_owned()
    })?;
    let role = "of a member that did not join again";
    refuse_classic(drill, &absent.in_epoch(unsynced.epoch), UnknownMemberId, role).await?;

    drill.sleep_until(joined_at + at_most_us(TIMEOUT_MS)).await;
    refuse_classic(drill, &unsynced, UnknownMemberId, "of a member that did not sync in time").await?;
    drill.send_join(&pending).await.refused(UnknownMemberId, "with a member id that has expired")?;
    drill.check_offsets("after the commits of removed members").await
}

/// A member of a consumer or streams group sends heartbeats, but does not give up its partitions.
pub async fn revocation(drill: &mut Drill, protocol: Protocol) -> Outcome {
    drill.configure(Times::IMMEDIATE).await;
    let mut slow = hasty_member(drill, protocol);
    let mut silent = drill.new_member(protocol);
    drill.join(&mut slow).await?;
    drill.join(&mut silent).await?;
    let sent_at = drill.now();
    drill.send_heartbeat(&slow).await.accepted("of a member")?;
    let told_at = drill.now();

    drill.sleep(TIMEOUT_MS * 1000 / 2).await;
    let heartbeat = drill.send_heartbeat(&slow).await;
    let commit = drill.commit(&slow, &slow.owned).await;
    if drill.now() < sent_at + at_least_us(TIMEOUT_MS) {
        heartbeat.accepted("within the rebalance timeout")?;
        commit.accepted("for partitions that the member is giving up")?;
    }
    drill.sleep_until(told_at + at_most_us(TIMEOUT_MS)).await;
    drill.send_heartbeat(&slow).await.refused(UnknownMemberId, "after the rebalance timeout")?;
    refuse_removed(drill, &slow, UnknownMemberId).await?;

    // The group's own session timeout is much longer than the broker's.
    drill.sleep_until(sent_at + at_most_us(SESSION_MS as u64)).await;
    drill.send_heartbeat(&silent).await.accepted("within the session timeout of the group's configs")?;
    drill.require_state(protocol, "Stable").await
}

pub async fn static_session(drill: &mut Drill) -> Outcome {
    drill.configure(Times { session_ms: SESSION_MS, ..Times::IMMEDIATE }).await;
    let mut killed = drill.new_member(Protocol::Consumer).with_instance_id();
    let mut successor = drill.new_member(Protocol::Consumer).with_instance_id();
    let sent_at = drill.now();
    drill.join(&mut killed).await?;
    let joined_at = drill.now();

    drill.sleep(SESSION_MS as u64 * 1000 / 4 * 3).await;
    let early = drill.send_join(&successor).await;
    if drill.now() > sent_at + at_least_us(SESSION_MS as u64) {
        drill.give_up().await;
    }
    early.refused(UnreleasedInstanceId, "within the session of a killed static member")?;
    drill.sleep_until(joined_at + at_most_us(SESSION_MS as u64)).await;
    drill.join(&mut successor).await?;
    successor.require_owned(&drill.all_partitions(), "the successor of a killed static member")
}
