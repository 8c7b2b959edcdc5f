//! A group with members changes its protocol only as the migration policy allows, and an empty one always can. The
//! offsets stay. A protocol is served exactly while its feature has a level above 0, and its groups outlast level 0.

use bytes::Bytes;
use protocol::ErrorCode::{
    GroupIdNotFound, IllegalGeneration, InconsistentGroupProtocol, MemberIdRequired, NonEmptyGroup,
    UnknownMemberId, UnsupportedVersion,
};
use protocol::Response;
use protocol::messages::{ApiVersionsRequest, ApiVersionsResponse};

use super::super::admin::{POLL_US, POLLS_MAX, Times};
use super::super::drill::{Drill, Outcome, require};
use super::super::members::{LEAVE_EPOCH, Member, Protocol};
use super::rebalances::refuse_other_protocol;
use super::zombies::refuse_classic;
use crate::invariants::handovers::Partitions;

pub async fn to_consumer(drill: &mut Drill) -> Outcome {
    drill.configure(Times::IMMEDIATE).await;
    let policy = drill.setup.migration_policy;
    let mut classic = drill.new_member(Protocol::Classic);
    let obstacle = match drill.random.below(6) {
        0 => {
            classic.assignment_data = Some(Bytes::from_static(b"custom"));
            Some("to a group whose assignor has its own data")
        }
        1 => {
            classic.protocol_type = "connect";
            Some("to a group that does not consume")
        }
        _ if matches!(policy, "downgrade" | "disabled") => Some("against the migration policy"),
        _ => None,
    };
    drill.join(&mut classic).await?;
    drill.commit(&classic, &classic.owned).await.accepted("of a member")?;
    let mut consumer = drill.new_member(Protocol::Consumer);
    match obstacle {
        None => upgrade_and_downgrade(drill, &classic).await?,
        Some(obstacle) => {
            drill.send_join(&consumer).await.refused(GroupIdNotFound, obstacle)?;
            drill.heartbeat(&mut classic).await?;
        }
    }
    if classic.protocol_type == "connect" {
        let reader = drill.new_member(Protocol::Classic);
        drill.send_join(&reader).await.refused(InconsistentGroupProtocol, "with another protocol type")?;
        let input = drill.inputs[0].clone();
        drill.delete_offsets(&input).await.refused(NonEmptyGroup, "while the members' topics are unknown")?;
    }
    drill.leave(&classic).await.accepted("of the last member")?;

    drill.join(&mut consumer).await?;
    consumer.require_owned(&drill.all_partitions(), "the first member after an empty group")?;
    let mut classic = drill.new_member(Protocol::Classic);
    let code = if policy == "disabled" { InconsistentGroupProtocol } else { MemberIdRequired };
    drill
        .send_join(&classic)
        .await
        .refused(code, &format!("to a consumer group under the policy {policy}"))?;
    drill.leave(&consumer).await.accepted("of the last member")?;
    drill.join(&mut classic).await?;
    drill.allow_failover().await;
    drill.require_state(Protocol::Classic, "Stable").await?;
    drill.check_offsets("after changes of the protocol").await
}

/// A member of the consumer protocol joins the group of `classic`, and leaves again.
async fn upgrade_and_downgrade(drill: &mut Drill, classic: &Member) -> Outcome {
    let mut consumer = drill.new_member(Protocol::Consumer);
    drill.join(&mut consumer).await?;
    consumer.require_owned(&Partitions::new(), "a member beside a classic one that has everything")?;
    drill.commit(classic, &classic.owned).await.accepted("of a classic member of a consumer group")?;

    drill.allow_failover().await;
    let stale = classic.in_epoch(classic.epoch - 1);
    refuse_classic(drill, &stale, IllegalGeneration, "with an old generation in a consumer group").await?;
    refuse_other_protocol(drill, classic).await?;
    let worker = Member { protocol_type: "connect", ..drill.new_member(Protocol::Classic) };
    drill.send_join(&worker).await.refused(InconsistentGroupProtocol, "with another protocol type")?;
    let stranger = Member { id: "stranger".into(), ..classic.clone() };
    refuse_classic(drill, &stranger, UnknownMemberId, "of an unknown member of a consumer group").await?;
    drill.forbid_failover();

    drill.leave(&consumer).await.accepted("of a member that leaves")?;
    match drill.setup.migration_policy {
        "bidirectional" => drill.require_state(Protocol::Classic, "PreparingRebalance").await,
        _ => drill.require_state(Protocol::Consumer, "Assigning").await,
    }
}

/// Only an empty group changes between the classic and the streams protocol.
pub async fn to_streams(drill: &mut Drill) -> Outcome {
    drill.configure(Times::IMMEDIATE).await;
    let mut classic = drill.new_member(Protocol::Classic);
    let mut returning = classic.clone();
    let mut streams = drill.new_member(Protocol::Streams);
    let consumer = drill.new_member(Protocol::Consumer);
    drill.join(&mut classic).await?;
    drill.commit(&classic, &classic.owned).await.accepted("of a member")?;
    drill.send_join(&streams).await.refused(GroupIdNotFound, "to a classic group with a member")?;
    drill.leave(&classic).await.accepted("of the last member")?;
    drill.join(&mut streams).await?;

    drill.allow_failover().await;
    drill
        .send_join(&returning)
        .await
        .refused(InconsistentGroupProtocol, "to a streams group with a member")?;
    drill.send_join(&consumer).await.refused(GroupIdNotFound, "to a streams group with a member")?;
    refuse_classic(drill, &classic, UnknownMemberId, "of a classic member that has left").await?;
    drill.forbid_failover();

    drill.leave(&streams).await.accepted("of the last member")?;
    drill.join(&mut returning).await?;
    drill.allow_failover().await;
    drill.require_state(Protocol::Classic, "Stable").await?;
    drill.check_offsets("after changes of the protocol").await
}

async fn features(drill: &Drill) -> ApiVersionsResponse {
    let request = ApiVersionsRequest {
        client_software_name: "drill".into(),
        client_software_version: "1".into(),
        ..Default::default()
    };
    match drill.ask(3, request).await.response {
        Response::ApiVersions(response) => response,
        _ => unreachable!("it answers an ApiVersions request"),
    }
}

pub async fn feature_levels(drill: &mut Drill) -> Outcome {
    for (protocol, feature) in [(Protocol::Consumer, "group.version"), (Protocol::Streams, "streams.version")]
    {
        let (version, request) =
            drill.new_member(protocol).in_epoch(LEAVE_EPOCH).heartbeat(drill.group.clone());
        let before = features(drill).await;
        let answer = drill.ask_even_if_disabled(version, request).await;
        if features(drill).await.finalized_features_epoch != before.finalized_features_epoch {
            drill.give_up().await;
        }
        let found = before.finalized_features.iter().find(|one| one.name == feature);
        let level = found.map_or(0, |one| one.max_version_level);
        require((answer.code == UnsupportedVersion) == (level == 0), || {
            format!("a heartbeat got {} at level {level} of {feature}", answer.code)
        })?;
    }
    Ok(())
}

/// Sends heartbeats until they show that the coordinator has switched the member's protocol on or off.
async fn await_switch(drill: &Drill, member: &Member, is_on: bool) {
    for _ in 0..POLLS_MAX {
        let (version, request) = member.heartbeat(drill.group.clone());
        let is_served = drill.ask_even_if_disabled(version, request).await.code != UnsupportedVersion;
        if is_served == is_on {
            return;
        }
        drill.sleep(POLL_US).await;
    }
    drill.give_up().await;
}

/// A consumer group keeps its offsets and its member while `group.version` is 0.
pub async fn disabled_feature(drill: &mut Drill) -> Outcome {
    drill.configure(Times::IMMEDIATE).await;
    let all = drill.all_partitions();
    let mut member = drill.new_member(Protocol::Consumer);
    drill.join(&mut member).await?;
    drill.commit(&member, &all).await.accepted("of a member")?;

    drill.switch_feature("group.version", false).await;
    await_switch(drill, &member, false).await;
    drill.check_offsets("at level 0 of group.version").await?;

    drill.switch_feature("group.version", true).await;
    await_switch(drill, &member, true).await;
    drill.heartbeat(&mut member).await?;
    member.require_owned(&all, "a member from before level 0")?;
    drill.check_offsets("after level 0 of group.version").await
}
