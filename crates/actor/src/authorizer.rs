//! The operations and resources that authorization checks refer to. There is no authorizer yet, so every operation is
//! allowed, as in Kafka when none is configured.

use metadata::image::ConfigResource;
use protocol::ErrorCode;

/// An ACL operation. The discriminants are the protocol's codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    Read = 3,
    Write = 4,
    Create = 5,
    Delete = 6,
    Alter = 7,
    Describe = 8,
    ClusterAction = 9,
    DescribeConfigs = 10,
    AlterConfigs = 11,
    IdempotentWrite = 12,
    CreateTokens = 13,
    DescribeTokens = 14,
    TwoPhaseCommit = 15,
}

/// A resource: its type and its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource<'a> {
    Topic(&'a str),
    Group(&'a str),
    Cluster,
    TransactionalId(&'a str),
    DelegationToken(&'a str),
    User(&'a str),
}

impl Resource<'_> {
    /// The error that a client gets if it may not do an operation on this resource.
    pub const fn refusal(self) -> ErrorCode {
        match self {
            Resource::Topic(_) => ErrorCode::TopicAuthorizationFailed,
            Resource::Group(_) => ErrorCode::GroupAuthorizationFailed,
            Resource::Cluster => ErrorCode::ClusterAuthorizationFailed,
            Resource::TransactionalId(_) => ErrorCode::TransactionalIdAuthorizationFailed,
            Resource::DelegationToken(_) | Resource::User(_) => ErrorCode::DelegationTokenAuthorizationFailed,
        }
    }

    /// The operations that exist for this type of resource.
    const fn operations(self) -> &'static [Operation] {
        use Operation::*;
        match self {
            Resource::Topic(_) => {
                &[Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs]
            }
            Resource::Group(_) => &[Read, Delete, Describe, DescribeConfigs, AlterConfigs],
            Resource::Cluster => {
                &[Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite]
            }
            Resource::TransactionalId(_) => &[Write, Describe, TwoPhaseCommit],
            Resource::DelegationToken(_) => &[Describe],
            Resource::User(_) => &[CreateTokens, DescribeTokens],
        }
    }
}

/// Returns the resource on which a client needs permission to describe or alter the configs of `name`. For topic and
/// group configs, this is the topic or group itself. For all other config types, it is the cluster.
pub fn owner_of_configs(resource_type: i8, name: &str) -> Resource<'_> {
    match resource_type {
        ConfigResource::TOPIC => Resource::Topic(name),
        ConfigResource::GROUP => Resource::Group(name),
        _ => Resource::Cluster,
    }
}

/// Whether an authorizer is configured. Callers check this first: without an authorizer, they need not look up
/// principals and topic names.
#[inline]
pub const fn is_configured() -> bool {
    false
}

/// Whether the principal may do the operation on the resource.
#[inline]
pub const fn authorize(_principal: &str, _operation: Operation, _resource: Resource<'_>) -> bool {
    true
}

/// Whether the principal may do the operation on any topic at all.
#[inline]
pub const fn authorize_any_topic(_principal: &str, _operation: Operation) -> bool {
    true
}

/// Returns the operations that the principal may perform on the resource, as the bit field used in responses. Bit `n`
/// is set if the operation with code `n` is allowed.
pub fn authorized_operations(principal: &str, resource: Resource<'_>) -> i32 {
    let authorized = resource.operations().iter().filter(|&&one| authorize(principal, one, resource));
    authorized.fold(0, |bits, &operation| bits | 1 << operation as i32)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected values are the bit fields that a Kafka broker returns when it has no authorizer.
    #[test]
    fn all_operations_are_authorized_without_an_authorizer() {
        for (resource, operations) in
            [(Resource::Topic("t"), 3576), (Resource::Group("g"), 3400), (Resource::Cluster, 8096)]
        {
            assert_eq!(authorized_operations("User:ANONYMOUS", resource), operations, "{resource:?}");
        }
    }
}
