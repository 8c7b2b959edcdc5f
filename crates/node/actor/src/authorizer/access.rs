//! The questions that a handler asks about the client of one request. As in Kafka, a refusal is reported only if the
//! client has asked for the resource, and not if a response merely leaves the resource out.

use metadata::image::Acls;
use protocol::{ApiKey, ErrorCode};

use super::{Authorizer, Client, Operation, Operations, Refusals, Resource};

/// What the client of one request may do.
#[derive(Clone, Copy, Debug)]
pub struct Access<'a> {
    /// `None` allows everything.
    pub authorizer: Option<&'a Authorizer>,
    pub acls: &'a Acls,
    pub client: Client<'a>,
    pub api_key: ApiKey,
    pub refusals: &'a Refusals,
}

impl Access<'_> {
    /// Fails with the error for the client, and reports the refusal, if the client may not do the operation.
    pub fn check(&self, operation: Operation, resource: Resource<'_>) -> Result<(), ErrorCode> {
        let Some(authorizer) = self.authorizer else { return Ok(()) };
        let ruling = authorizer.rule(self.acls, self.client, resource);
        if ruling.permitted().contains(operation) {
            return Ok(());
        }
        let reason = if ruling.denied.contains(operation) { "an ACL denies it" } else { "no ACL allows it" };
        self.refusals.add(self.client, self.api_key, operation, resource, reason);
        Err(resource.refusal())
    }

    /// Whether the client may do the operation. Reports no refusal.
    pub fn allows(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.permitted(resource).contains(operation)
    }

    /// Whether the client may do the operation on any topic at all.
    pub fn allows_any_topic(&self, operation: Operation) -> bool {
        self.authorizer
            .is_none_or(|authorizer| authorizer.allows_any_topic(self.acls, self.client, operation))
    }

    pub fn permitted(&self, resource: Resource<'_>) -> Operations {
        let ruling = self.authorizer.map(|authorizer| authorizer.rule(self.acls, self.client, resource));
        ruling.map_or(Operations::ALL, |ruling| ruling.permitted())
    }

    /// The operations that the client may do on the resource, as the bit field of responses.
    pub fn authorized_operations(&self, resource: Resource<'_>) -> i32 {
        self.permitted(resource).bit_field_for(resource)
    }

    /// The authorized operations on the cluster. A client that may not describe the cluster is told of none.
    pub fn cluster_operations(&self) -> i32 {
        // Kafka reports a refusal here. But the request succeeds, and clients ask in order to avoid refusals.
        let may_describe = self.allows(Operation::Describe, Resource::Cluster);
        if may_describe { self.authorized_operations(Resource::Cluster) } else { 0 }
    }
}
