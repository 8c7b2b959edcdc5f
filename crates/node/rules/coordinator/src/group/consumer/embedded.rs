//! The subscriptions and assignments that classic consumers embed as bytes in JoinGroup and SyncGroup. A classic group
//! passes these bytes on, but a consumer group must understand them.

use bytes::Bytes;
use protocol::data::consumer_protocol_assignment::TopicPartition;
use protocol::data::{ConsumerProtocolAssignment, ConsumerProtocolSubscription};
use protocol::records::group::consumer_group_member_metadata_value::{
    ClassicMemberMetadata, ClassicProtocol,
};
use protocol::{Message, Reader, Str};

use super::membership::new_member;
use super::state::*;
use crate::group::classic;
use crate::group::records::{STRING_MAX, prefixed};
use crate::runtime::Topics;

/// The highest known version of the embedded subscription and assignment formats. Later versions can only add fields,
/// so they are decoded as this version.
const VERSION_MAX: i16 = 3;

fn version(bytes: &[u8]) -> Option<i16> {
    let version = i16::from_be_bytes(*bytes.first_chunk()?);
    (version >= 0).then_some(version.min(VERSION_MAX))
}

pub(super) fn decode<M: Message>(bytes: &Bytes) -> Option<M> {
    let version = version(bytes)?;
    M::decode(&mut Reader::new(bytes.slice(2..)), version).ok()
}

/// Converts a classic member into a consumer group member. Also returns the partitions that it claims to own. Returns
/// `None` if its subscription cannot be decoded.
pub(super) fn convert_member(member: &classic::Member, topics: &dyn Topics) -> Option<(Member, Partitions)> {
    let subscription: ConsumerProtocolSubscription = decode(&member.protocols.first()?.1)?;
    if subscription.topics.iter().chain(&subscription.rack_id).any(|text| text.len() > STRING_MAX) {
        return None;
    }
    let protocols =
        member.protocols.iter().cloned().map(|(name, metadata)| ClassicProtocol { name, metadata });
    let converted = Member {
        instance_id: member.instance_id.clone(),
        rack_id: subscription.rack_id.filter(|rack| !rack.is_empty()),
        client_id: member.client_id.clone(),
        client_host: member.client_host.clone(),
        subscribed_topic_names: sorted_names(&subscription.topics),
        rebalance_timeout_ms: member.rebalance_timeout_ms,
        classic_member_metadata: Some(ClassicMemberMetadata {
            session_timeout_ms: member.session_timeout_ms,
            supported_protocols: protocols.collect(),
        }),
        ..new_member()
    };
    let owned = subscription.owned_partitions.iter().map(|owned| (&owned.topic, &owned.partitions));
    Some((converted, with_topic_ids(owned, topics)))
}

/// Replaces the names of topics by their ids. Topics that do not exist are left out.
pub(super) fn with_topic_ids<'a>(
    named: impl Iterator<Item = (&'a Str, &'a Vec<i32>)>,
    topics: &dyn Topics,
) -> Partitions {
    named.filter_map(|(name, indexes)| Some(of_topic(topics.id(name)?, indexes))).flatten().collect()
}

/// The protocols of a classic member, the preferred one first. Other members have none.
pub(super) fn protocols(member: &Member) -> &[ClassicProtocol] {
    member.classic_member_metadata.as_ref().map_or(&[], |classic| &classic.supported_protocols)
}

/// Encodes an assignment in the version in which the member has sent its subscription.
pub(super) fn encode_assignment(partitions: &Partitions, member: &Member, topics: &dyn Topics) -> Bytes {
    let named = by_topic(partitions).filter_map(|(topic_id, partitions)| {
        Some(TopicPartition { topic: topics.name(topic_id)?, partitions })
    });
    let assignment = ConsumerProtocolAssignment { assigned_partitions: named.collect(), user_data: None };
    let version = protocols(member).first().and_then(|protocol| version(&protocol.metadata)).unwrap_or(0);
    prefixed(version, &assignment, version)
}
