//! Asks the authorizer what the clients of this shard may do.

#[cfg(not(test))]
use actor::authorizer::authorize_any_topic;
use actor::authorizer::{Operation, Resource, authorized_operations};
use actor::call::Call;
use protocol::ErrorCode;
use types::Uuid;

use crate::shard::Shard;

#[cfg(not(test))]
pub(crate) use actor::authorizer::{authorize, is_configured};
#[cfg(test)]
use tests::authorize_any_topic;
#[cfg(test)]
pub(crate) use tests::{authorize, is_configured};

impl Shard {
    /// Returns the error for the client if it may not do the operation on the resource.
    #[inline]
    pub(crate) fn authorize(
        &self,
        call: &Call,
        operation: Operation,
        resource: Resource<'_>,
    ) -> Result<(), ErrorCode> {
        if !is_configured() || authorize(self.principal(call), operation, resource) {
            Ok(())
        } else {
            Err(resource.refusal())
        }
    }

    /// Like `authorize`, but for a topic. The topic is identified by its name, or by its id if the name is empty. An
    /// unknown id passes this check, because the handler reports its own error for that case.
    #[inline]
    pub(crate) fn authorize_topic(
        &self,
        call: &Call,
        operation: Operation,
        id: Uuid,
        name: &str,
    ) -> Result<(), ErrorCode> {
        if !is_configured() {
            return Ok(());
        }
        if !name.is_empty() {
            return self.authorize(call, operation, Resource::Topic(name));
        }
        match self.cluster.topic_by_id(id) {
            Some(topic) => self.authorize(call, operation, Resource::Topic(topic.name())),
            None => Ok(()),
        }
    }

    /// Checks that the client is allowed to be an idempotent producer. This requires either IdempotentWrite on the
    /// cluster or Write on at least one topic.
    pub(crate) fn authorize_idempotent_write(&self, call: &Call) -> Result<(), ErrorCode> {
        self.authorize(call, Operation::IdempotentWrite, Resource::Cluster).or_else(|error| {
            if authorize_any_topic(self.principal(call), Operation::Write) { Ok(()) } else { Err(error) }
        })
    }

    /// The operations that the client may do on the resource, as a bit field for its response.
    pub(crate) fn authorized_operations(&self, call: &Call, resource: Resource<'_>) -> i32 {
        authorized_operations(self.principal(call), resource)
    }

    fn principal(&self, call: &Call) -> &str {
        self.requests.connections.get(&call.connection).map_or("", |connection| &connection.principal)
    }
}

#[cfg(test)]
mod tests;
