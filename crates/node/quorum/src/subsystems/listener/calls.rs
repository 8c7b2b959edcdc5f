//! Decodes the frames of a connection into requests, and sends the responses in request order.

use actor::call::{self, Call, NextCall};
use actor::connection::Departure;
use actor::event::{ConnectionId, Effect, Level};
use actor::peers::HeaderTags;
use actor::served_apis::ServedApis;
use actor::turn::Turn;
use bytes::Bytes;
use metadata::features::Release;
use metadata::image::MetadataImage;
use platform::Time;
use protocol::{ApiKey, Response, Versions};

use super::Listener;

/// The APIs served on controller listeners.
const SERVED: ServedApis = ServedApis::new(
    protocol::Listener::Controller,
    &[
        ApiKey::Fetch,
        ApiKey::SaslHandshake,
        ApiKey::ApiVersions,
        ApiKey::CreateTopics,
        ApiKey::DeleteTopics,
        ApiKey::DescribeAcls,
        ApiKey::CreateAcls,
        ApiKey::DeleteAcls,
        ApiKey::DescribeConfigs,
        ApiKey::AlterConfigs,
        ApiKey::SaslAuthenticate,
        ApiKey::CreatePartitions,
        ApiKey::CreateDelegationToken,
        ApiKey::RenewDelegationToken,
        ApiKey::ExpireDelegationToken,
        ApiKey::DescribeDelegationToken,
        ApiKey::ElectLeaders,
        ApiKey::IncrementalAlterConfigs,
        ApiKey::AlterPartitionReassignments,
        ApiKey::ListPartitionReassignments,
        ApiKey::AlterClientQuotas,
        ApiKey::DescribeUserScramCredentials,
        ApiKey::AlterUserScramCredentials,
        ApiKey::Vote,
        ApiKey::BeginQuorumEpoch,
        ApiKey::EndQuorumEpoch,
        ApiKey::DescribeQuorum,
        ApiKey::AlterPartition,
        ApiKey::UpdateFeatures,
        ApiKey::Envelope,
        ApiKey::FetchSnapshot,
        ApiKey::DescribeCluster,
        ApiKey::BrokerRegistration,
        ApiKey::BrokerHeartbeat,
        ApiKey::UnregisterBroker,
        ApiKey::AllocateProducerIds,
        ApiKey::ControllerRegistration,
        ApiKey::AssignReplicasToDirs,
        ApiKey::AddRaftVoter,
        ApiKey::RemoveRaftVoter,
        ApiKey::UpdateRaftVoter,
        ApiKey::UnregisterController,
    ],
);

/// The APIs served on controller listeners and their version ranges, ordered by API key.
pub fn served() -> impl Iterator<Item = (ApiKey, Versions)> {
    SERVED.versions()
}

/// What `Listener::depart` has done on a connection.
pub(crate) enum Departed {
    Nothing,
    /// The requests that were queued behind the responses can start.
    Responses,
    /// The server sends no event for a connection that this actor closes.
    Closed,
}

impl Listener {
    pub fn served(&self, image: &MetadataImage) -> ServedApis {
        SERVED.in_release(Release::of(image, self.node.settings.unstable_feature_versions_enable))
    }

    pub fn on_frame(&mut self, id: ConnectionId, frame: Bytes) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        let is = |api_key: ApiKey| frame.starts_with(&api_key.code().to_be_bytes());
        if is(ApiKey::BrokerHeartbeat) || is(ApiKey::Fetch) {
            self.received_tags.insert(id, HeaderTags::from_frame(frame.clone()));
        }
        connection.push_frame(frame);
    }

    /// The tags of the connection's last fetch. A node has one in flight.
    pub fn tags(&self, id: ConnectionId) -> Option<&HeaderTags> {
        self.received_tags.get(&id)
    }

    /// The tags of a heartbeat that has been authorized. A broker has one heartbeat in flight on a connection.
    pub fn take_heartbeat_tags(&mut self, id: ConnectionId) -> HeaderTags {
        debug_assert!(self.received_tags.len() <= self.connections.len(), "tags end with their connection");
        self.received_tags.remove(&id).unwrap_or_default()
    }

    /// The next request that may start on a connection, and the name of the connection's listener.
    pub fn next_call(
        &mut self,
        id: ConnectionId,
        image: &MetadataImage,
        turn: &mut Turn<'_>,
    ) -> Option<(NextCall, String)> {
        let served = self.served(image);
        let connection = self.connections.get_mut(&id)?;
        let credentials = self.early_credentials.as_ref().unwrap_or(image);
        let next = self.authenticator.next_call(turn, (id, connection), served, credentials)?;
        let listener = self.node.listener(connection.listener);
        Some((next, listener.map_or(String::new(), |listener| listener.name.to_string())))
    }

    /// Answers a failed login that has waited long enough, and returns its connection.
    pub fn end_failed_login(&mut self, now: Time) -> Option<ConnectionId> {
        self.authenticator.end_failed_login(now.monotonic_us, &mut self.connections)
    }

    /// The connections of users and delegation tokens that were removed.
    pub fn take_revoked(&mut self, image: &MetadataImage, now: Time) -> Vec<ConnectionId> {
        self.authenticator.watch_credentials(image, now.monotonic_us);
        self.authenticator.take_revoked(now.monotonic_us, &mut self.connections)
    }

    pub fn relay_findings(&mut self, encoded: Bytes) {
        self.relayed_findings = encoded;
    }

    /// Queues a response for `depart`.
    pub fn answer_call(&mut self, call: &Call, response: &Response, tags: &HeaderTags, turn: &mut Turn<'_>) {
        self.metrics.count_error(call.api_key, response);
        let Some(connection) = self.connections.get_mut(&call.connection) else { return };
        let mut tags = tags.clone();
        // Only an authorized heartbeat succeeds.
        let is_heartbeat = matches!(response, Response::BrokerHeartbeat(reply) if reply.error_code == 0);
        if is_heartbeat && !self.relayed_findings.is_empty() {
            tags.insert(protocol::extensions::heartbeat::findings::TAG, self.relayed_findings.clone());
        }
        match call::encode_with_tags(call, response, &tags) {
            Ok(chunks) => connection.reply(call.sequence, chunks),
            Err(error) => {
                connection.close(call.sequence);
                let text = format!(
                    "cannot encode the response to {:?} version {}: {error}",
                    call.api_key, call.api_version
                );
                turn.log(Level::Error, text);
            }
        }
    }

    /// Lets `depart` close the connection in place of a response.
    pub fn close_call(&mut self, call: &Call) {
        if let Some(connection) = self.connections.get_mut(&call.connection) {
            connection.close(call.sequence);
        }
    }

    /// Sends a connection's finished responses.
    pub fn depart(&mut self, id: ConnectionId, turn: &mut Turn<'_>) -> Departed {
        let Some(connection) = self.connections.get_mut(&id) else { return Departed::Nothing };
        let mut departed = Departed::Nothing;
        while let Some(departure) = connection.depart() {
            departed = Departed::Responses;
            match departure {
                Departure::Reply(chunks) => turn.effects.push(Effect::Reply { connection: id, chunks }),
                Departure::Silence => turn.effects.push(Effect::NoReply { connection: id }),
                Departure::Close => {
                    turn.effects.push(Effect::Close { connection: id });
                    self.on_closed(id);
                    return Departed::Closed;
                }
            }
        }
        departed
    }
}
