//! What an ACL consists of: the protocol's codes with their names, host patterns, and the filters that select ACLs.
//! `image::Acls` stores the ACLs, and `actor::authorizer` decides by them.

mod filter;
mod host;

use protocol::records::metadata::AccessControlEntryRecord;

pub use filter::Filter;
pub use host::HostPattern;

/// In a filter, this code matches every resource type, pattern type, operation or permission.
pub const ANY: i8 = 1;

pub const TOPIC: i8 = 2;
pub const GROUP: i8 = 3;
pub const CLUSTER: i8 = 4;
pub const TRANSACTIONAL_ID: i8 = 5;
pub const DELEGATION_TOKEN: i8 = 6;
pub const USER: i8 = 7;

/// The pattern type of a filter that matches every ACL that applies to a name: literal, wildcard or prefixed.
pub const MATCH: i8 = 2;
pub const LITERAL: i8 = 3;
pub const PREFIXED: i8 = 4;

/// The operation that stands for all others.
pub const ALL: i8 = 2;

pub const DENY: i8 = 2;
pub const ALLOW: i8 = 3;

/// The literal resource name that matches every name.
pub const WILDCARD: &str = "*";
/// The principal of an ACL that matches every client.
pub const EVERY_PRINCIPAL: &str = "User:*";
/// The name of the only resource of type `CLUSTER`.
pub const CLUSTER_NAME: &str = "kafka-cluster";

/// The names of one field's codes, beginning with the code `ANY`.
#[derive(Clone, Copy, Debug)]
pub struct Codes(&'static [&'static str]);

pub const RESOURCE_TYPES: Codes =
    Codes(&["Any", "Topic", "Group", "Cluster", "TransactionalId", "DelegationToken", "User"]);
pub const PATTERN_TYPES: Codes = Codes(&["ANY", "MATCH", "LITERAL", "PREFIXED"]);
pub const PERMISSIONS: Codes = Codes(&["Any", "Deny", "Allow"]);
pub const OPERATIONS: Codes = Codes(&[
    "Any",
    "All",
    "Read",
    "Write",
    "Create",
    "Delete",
    "Alter",
    "Describe",
    "ClusterAction",
    "DescribeConfigs",
    "AlterConfigs",
    "IdempotentWrite",
    "CreateTokens",
    "DescribeTokens",
    "TwoPhaseCommit",
]);

impl Codes {
    pub fn contains(self, code: i8) -> bool {
        self.find(code).is_some()
    }

    pub fn name(self, code: i8) -> &'static str {
        self.find(code).unwrap_or("Unknown")
    }

    fn find(self, code: i8) -> Option<&'static str> {
        self.0.get(usize::try_from(code).ok()?.checked_sub(1)?).copied()
    }
}

/// Describes an ACL without its resource, for example `Allow User:a Read from *`.
pub fn describe_entry(acl: &AccessControlEntryRecord) -> String {
    let (permission, operation) = (PERMISSIONS.name(acl.permission_type), OPERATIONS.name(acl.operation));
    format!("{permission} {} {operation} from {}", acl.principal, acl.host)
}

/// Describes the resources of an ACL, for example `Topic:PREFIXED:orders-`.
pub fn describe_pattern(acl: &AccessControlEntryRecord) -> String {
    let (kind, pattern) = (RESOURCE_TYPES.name(acl.resource_type), PATTERN_TYPES.name(acl.pattern_type));
    format!("{kind}:{pattern}:{}", acl.resource_name)
}
