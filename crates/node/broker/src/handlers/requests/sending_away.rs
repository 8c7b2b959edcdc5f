//! Makes the clients of isolated partitions ask another broker (decision 0038). An error does not do that: the client
//! would refresh its metadata here, and learn nothing. So its connection is closed, and for a moment all its requests
//! get the same treatment. A client that finds no other broker comes back, and can read until it is sent away again.

use std::collections::BTreeMap;

use actor::call::Call;
use actor::event::{ConnectionId, ShardId};
use actor::isolation::ClientKey;
use actor::message::Message;
use protocol::messages::{FetchRequest, ProduceRequest};
use protocol::{ApiKey, Request};
use types::{TopicIdPartition, Uuid};

use crate::handlers::{Broker, fetch};
use crate::runtime::Turn;

/// Long enough for a client's reconnect backoff to exceed the time in which it connects to another broker.
const REFUSAL_MS: i64 = 3000;
/// How long a connection is served that was opened during the isolation.
const GRACE_MS: i64 = 10_000;

/// Times are in monotonic microseconds. Each entry stems from a connection, so the limit of connections bounds both maps.
#[derive(Default)]
pub(crate) struct SendingAway {
    served_until_us: BTreeMap<ConnectionId, u64>,
    refused_until_us: BTreeMap<ClientKey, u64>,
}

impl SendingAway {
    pub fn on_connection_opened(&mut self, turn: &Turn, connection: ConnectionId) {
        self.served_until_us.insert(connection, turn.after_ms(GRACE_MS));
    }

    pub fn on_connection_closed(&mut self, connection: ConnectionId) {
        self.served_until_us.remove(&connection);
    }

    pub fn refuse(&mut self, turn: &Turn, client: ClientKey) {
        self.refused_until_us.insert(client, turn.after_ms(REFUSAL_MS));
    }

    pub fn expire(&mut self, now_us: u64) {
        self.refused_until_us.retain(|_, until_us| now_us < *until_us);
    }
}

impl Broker {
    /// Whether the connection must be closed instead of handling the request.
    #[cold]
    pub(crate) fn turns_away(&mut self, turn: &mut Turn, call: &Call, request: &Request) -> bool {
        let Some(client) = self.client_key(call) else { return false };
        let until_us = self.requests.sending_away.refused_until_us.get(&client);
        if until_us.is_some_and(|until_us| turn.now.monotonic_us < *until_us) {
            return true;
        }
        let uses_isolated = match request {
            Request::Produce(request) => self.writes_isolated(request),
            Request::Fetch(request) => fetch::replica_id(call, request) < 0 && self.reads_isolated(request),
            // A queue stores its state in a topic of its own, so it cannot work even if its partition is not isolated.
            Request::ShareFetch(_) => true,
            // Only a controller can give this broker more ids, so the producer might retry here for ever.
            Request::InitProducerId(request) => request.transactional_id.is_none(),
            _ => false,
        };
        uses_isolated && self.send_away(turn, call)
    }

    /// Like `turns_away`, for a request to the coordinator of this partition. Only members and producers must move.
    #[cold]
    pub(crate) fn turns_away_from_coordinator(
        &mut self,
        turn: &mut Turn,
        call: &Call,
        id: &TopicIdPartition,
    ) -> bool {
        let is_of_member = matches!(
            call.api_key,
            ApiKey::JoinGroup
                | ApiKey::SyncGroup
                | ApiKey::Heartbeat
                | ApiKey::ConsumerGroupHeartbeat
                | ApiKey::ShareGroupHeartbeat
                | ApiKey::StreamsGroupHeartbeat
                | ApiKey::OffsetCommit
                | ApiKey::TxnOffsetCommit
                | ApiKey::InitProducerId
                | ApiKey::AddPartitionsToTxn
                | ApiKey::AddOffsetsToTxn
                | ApiKey::EndTxn
        );
        is_of_member && self.replication.is_isolated(&self.cluster, id) && self.send_away(turn, call)
    }

    /// Returns false while the connection is new.
    fn send_away(&mut self, turn: &mut Turn, call: &Call) -> bool {
        let until_us = self.requests.sending_away.served_until_us.get(&call.connection);
        if until_us.is_some_and(|until_us| turn.now.monotonic_us < *until_us) {
            return false;
        }
        let Some(client) = self.client_key(call) else { return false };
        // The client's other connections may belong to any shard.
        for shard in (0..self.cluster.node.shards).map(ShardId).filter(|shard| *shard != self.cluster.shard) {
            turn.send(shard, Message::ClientSentAway(client.clone()));
        }
        self.requests.sending_away.refuse(turn, client);
        true
    }

    fn client_key(&self, call: &Call) -> Option<ClientKey> {
        let connection = self.requests.connections.get(&call.connection)?;
        Some(ClientKey { address: connection.peer.ip(), client_id: connection.client_id.clone() })
    }

    fn writes_isolated(&self, request: &ProduceRequest) -> bool {
        request.topic_data.iter().any(|topic| {
            topic.partition_data.iter().any(|data| self.is_isolated(topic.topic_id, &topic.name, data.index))
        })
    }

    fn reads_isolated(&self, request: &FetchRequest) -> bool {
        let is_named = request.topics.iter().any(|topic| {
            topic.partitions.iter().any(|item| self.is_isolated(topic.topic_id, &topic.topic, item.partition))
        });
        let mut of_session = self.fetches.session_partitions(request.session_id);
        is_named || of_session.any(|(topic, index)| self.is_isolated(topic.id, &topic.name, *index))
    }

    /// A request has either the id or the name of a topic.
    fn is_isolated(&self, topic_id: Uuid, name: &str, index: i32) -> bool {
        let topic = match topic_id.is_zero() {
            true => self.cluster.topic_by_name(name),
            false => self.cluster.topic_by_id(topic_id),
        };
        topic.is_some_and(|topic| self.replication.is_isolated(&self.cluster, &topic.partition(index)))
    }
}
