//! ACLs for a test node with an authorizer.

use actor::authorizer::{Operation, Resource};
use metadata::acl::{self, ALL, ALLOW, DENY, EVERY_PRINCIPAL, LITERAL, WILDCARD};
use metadata::configs::authorizer::{CLASS_NAME, STANDARD_AUTHORIZER};
use protocol::records::metadata::{AccessControlEntryRecord, MetadataRecord, RemoveAccessControlEntryRecord};
use types::Uuid;

use super::Node;

/// The properties of a node with an authorizer.
pub const AUTHORIZER: &[(&str, &str)] = &[(CLASS_NAME, STANDARD_AUTHORIZER)];

/// An ACL for every client.
pub fn entry(permission_type: i8, operation: i8, resource_type: i8, name: &str) -> AccessControlEntryRecord {
    AccessControlEntryRecord {
        id: Uuid::ZERO,
        resource_type,
        resource_name: name.into(),
        pattern_type: LITERAL,
        principal: EVERY_PRINCIPAL.into(),
        host: "*".into(),
        operation,
        permission_type,
    }
}

/// Replaces all ACLs.
pub fn set(node: &mut Node, entries: impl IntoIterator<Item = AccessControlEntryRecord>) {
    let old = node.loader.head().acls.iter().map(|acl| RemoveAccessControlEntryRecord { id: acl.id });
    let new =
        (1..).zip(entries).map(|(n, acl)| AccessControlEntryRecord { id: Uuid::from_halves(9, n), ..acl });
    let records =
        old.map(MetadataRecord::RemoveAccessControlEntry).chain(new.map(MetadataRecord::AccessControlEntry));
    node.commit(records.collect());
}

pub fn allow_all_except(node: &mut Node, denied: &[(Operation, Resource<'_>)]) {
    let allowing = (acl::TOPIC..=acl::USER).map(|resource_type| entry(ALLOW, ALL, resource_type, WILDCARD));
    let denying = denied
        .iter()
        .map(|(operation, resource)| entry(DENY, *operation as i8, resource.type_code(), resource.name()));
    set(node, allowing.chain(denying));
}
