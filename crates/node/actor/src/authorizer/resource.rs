//! The operations and resources that authorization checks refer to.

use std::fmt;

use metadata::acl;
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

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(acl::OPERATIONS.name(*self as i8))
    }
}

/// A set of operations. Bit `n` stands for the operation with the code `n`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Operations(u16);

impl Operations {
    pub const NONE: Operations = Operations(0);
    pub const ALL: Operations = Operations(u16::MAX);

    fn of(operations: &[Operation]) -> Operations {
        Operations(operations.iter().fold(0, |bits, operation| bits | 1 << *operation as u16))
    }

    /// The operations that an ACL with this code names. A code of a later Kafka release names none.
    pub(super) fn of_acl(code: i8) -> Operations {
        match code {
            acl::ALL => Operations::ALL,
            code if acl::OPERATIONS.contains(code) => Operations(1 << code),
            _ => Operations::NONE,
        }
    }

    #[inline]
    pub const fn contains(self, operation: Operation) -> bool {
        self.0 >> operation as u16 & 1 == 1
    }

    pub(super) const fn union(self, other: Operations) -> Operations {
        Operations(self.0 | other.0)
    }

    pub(super) const fn without(self, other: Operations) -> Operations {
        Operations(self.0 & !other.0)
    }

    /// Adds the operations that are allowed together with these.
    pub(super) fn with_implied(self) -> Operations {
        use Operation::*;
        let implied = |by: &[Operation], operation| match self.0 & Operations::of(by).0 {
            0 => Operations::NONE,
            _ => Operations::of(&[operation]),
        };
        self.union(implied(&[Read, Write, Delete, Alter], Describe))
            .union(implied(&[AlterConfigs], DescribeConfigs))
    }

    /// The bit field of responses, which has only the operations that exist for the resource.
    pub fn bit_field_for(self, resource: Resource<'_>) -> i32 {
        i32::from(self.0 & Operations::of(resource.operations()).0)
    }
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

impl<'a> Resource<'a> {
    pub const fn type_code(self) -> i8 {
        match self {
            Resource::Topic(_) => acl::TOPIC,
            Resource::Group(_) => acl::GROUP,
            Resource::Cluster => acl::CLUSTER,
            Resource::TransactionalId(_) => acl::TRANSACTIONAL_ID,
            Resource::DelegationToken(_) => acl::DELEGATION_TOKEN,
            Resource::User(_) => acl::USER,
        }
    }

    pub(super) fn type_name(self) -> &'static str {
        acl::RESOURCE_TYPES.name(self.type_code())
    }

    pub const fn name(self) -> &'a str {
        match self {
            Resource::Cluster => acl::CLUSTER_NAME,
            Resource::Topic(name)
            | Resource::Group(name)
            | Resource::TransactionalId(name)
            | Resource::DelegationToken(name)
            | Resource::User(name) => name,
        }
    }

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
