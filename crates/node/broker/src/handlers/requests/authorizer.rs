//! The checks of permissions that several handlers share. When the ACLs change, the shard withdraws what it has allowed
//! for later: the verdicts of its connections, and the fetches that wait.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::connection::ClientConnection;
use protocol::{ErrorCode, Str};

use crate::handlers::Broker;
use crate::runtime::{Permissions, Turn};

impl Broker {
    #[inline]
    pub(crate) fn permissions(&self) -> Permissions<'_> {
        Permissions { cluster: &self.cluster, connections: &self.requests.connections }
    }

    /// Returns the error for the client, and reports the refusal, if it may not do the operation on the resource.
    #[inline]
    pub(crate) fn authorize(
        &self,
        call: &Call,
        operation: Operation,
        resource: Resource<'_>,
    ) -> Result<(), ErrorCode> {
        self.permissions().authorize(call, operation, resource)
    }

    /// Like `authorize`, but reports no refusal. This is for resources that the client has not asked for by name, and
    /// for a permission that another one can replace.
    #[inline]
    pub(crate) fn is_authorized(&self, call: &Call, operation: Operation, resource: Resource<'_>) -> bool {
        !self.cluster.has_authorizer()
            || self.permissions().access(call).is_some_and(|access| access.allows(operation, resource))
    }

    /// Checks that the client may write with this transactional id. The connection remembers the verdict.
    #[inline]
    pub(crate) fn authorize_transactional_write(&self, call: &Call, id: &Str) -> Result<(), ErrorCode> {
        if !self.cluster.has_authorizer() {
            return Ok(());
        }
        let connection = self.requests.connections.get(&call.connection);
        let ClientConnection { verdicts, principal, .. } =
            connection.ok_or(ErrorCode::TransactionalIdAuthorizationFailed)?;
        if !verdicts.allow_transactional_id(principal, id) {
            self.authorize(call, Operation::Write, Resource::TransactionalId(id))?;
            verdicts.remember_transactional_id(principal, id);
        }
        Ok(())
    }

    /// Checks that the client is allowed to be an idempotent producer. This requires either IdempotentWrite on the
    /// cluster or Write on at least one topic.
    pub(crate) fn authorize_idempotent_write(&self, call: &Call) -> Result<(), ErrorCode> {
        let (operation, cluster) = (Operation::IdempotentWrite, Resource::Cluster);
        match self.permissions().access(call) {
            Some(access)
                if access.allows(operation, cluster) || access.allows_any_topic(Operation::Write) =>
            {
                Ok(())
            }
            _ => self.authorize(call, operation, cluster),
        }
    }

    /// The operations that the client may do on the resource, as a bit field for its response.
    pub(crate) fn authorized_operations(&self, call: &Call, resource: Resource<'_>) -> i32 {
        self.permissions().access(call).map_or(0, |access| access.authorized_operations(resource))
    }

    pub(crate) fn cluster_operations(&self, call: &Call) -> i32 {
        self.permissions().access(call).map_or(0, |access| access.cluster_operations())
    }

    /// Called when a new image has changed the ACLs, before the shard acknowledges that image.
    pub(crate) fn on_acls_changed(&mut self, turn: &mut Turn) {
        if !self.cluster.has_authorizer() {
            return;
        }
        self.requests.connections.values_mut().for_each(|connection| connection.verdicts.forget());
        self.authorize_waiting_fetches(turn);
        self.authorize_waiting_share_fetches(turn);
        self.cluster.note_visibility_change();
    }
}
