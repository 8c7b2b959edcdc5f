//! Asks the authorizer what the clients of this shard may do. A request is authorized on the shard of its connection,
//! by that shard's metadata image.

use std::collections::BTreeMap;

use actor::authorizer::{Access, Client, Operation, Resource};
use actor::call::Call;
use actor::connection::ClientConnection;
use actor::event::ConnectionId;
use protocol::{ErrorCode, Str};
use types::Uuid;

use crate::cluster::Cluster;

pub(crate) struct Permissions<'a> {
    pub cluster: &'a Cluster,
    pub connections: &'a BTreeMap<ConnectionId, ClientConnection>,
}

impl<'a> Permissions<'a> {
    /// What the client of a call may do. `None` if its connection is closed.
    pub fn access(&self, call: &Call) -> Option<Access<'a>> {
        let connection = self.connections.get(&call.connection)?;
        let client = Client { principal: &connection.principal, address: connection.peer.ip() };
        Some(self.cluster.access_of(client, call.api_key))
    }

    /// Returns the error for the client, and reports the refusal, if it may not do the operation on the resource.
    #[inline]
    pub fn authorize(
        &self,
        call: &Call,
        operation: Operation,
        resource: Resource<'_>,
    ) -> Result<(), ErrorCode> {
        if !self.cluster.has_authorizer() {
            return Ok(());
        }
        self.access(call).ok_or(resource.refusal())?.check(operation, resource)
    }

    /// Like `authorize`, for a topic that is identified by its id, or by its name if the id is zero.
    #[inline]
    pub fn authorize_topic(
        &self,
        call: &Call,
        operation: Operation,
        id: Uuid,
        name: &Str,
    ) -> Result<(), ErrorCode> {
        match self.cluster.has_authorizer() && id.is_zero() {
            true => self.authorize(call, operation, Resource::Topic(name)),
            false => self.authorize_topic_id(call, operation, id),
        }
    }

    /// Like `authorize`, for the topic with this id. The connection remembers the verdict. With an authorizer an
    /// unknown id fails, because another shard may have a newer image that knows the id.
    #[inline]
    pub fn authorize_topic_id(&self, call: &Call, operation: Operation, id: Uuid) -> Result<(), ErrorCode> {
        if !self.cluster.has_authorizer() {
            return Ok(());
        }
        let connection = self.connections.get(&call.connection).ok_or(ErrorCode::TopicAuthorizationFailed)?;
        match connection.verdicts.allow_topic(&connection.principal, id, operation) {
            true => Ok(()),
            false => self.decide_on_topic(call, connection, operation, id),
        }
    }

    #[cold]
    fn decide_on_topic(
        &self,
        call: &Call,
        connection: &ClientConnection,
        operation: Operation,
        id: Uuid,
    ) -> Result<(), ErrorCode> {
        let topic = Resource::Topic(self.cluster.topic_by_id(id).ok_or(ErrorCode::UnknownTopicId)?.name());
        let access = self.access(call).ok_or(topic.refusal())?;
        let permitted = access.permitted(topic);
        if !permitted.contains(operation) {
            return access.check(operation, topic);
        }
        connection.verdicts.remember_topic(&connection.principal, id, permitted);
        Ok(())
    }
}
