//! The filters with which DescribeAcls and DeleteAcls select ACLs.

use protocol::Str;
use protocol::messages::DescribeAclsRequest;
use protocol::messages::delete_acls_request::DeleteAclsFilter;
use protocol::records::metadata::AccessControlEntryRecord;

use super::{ANY, MATCH, OPERATIONS, PATTERN_TYPES, PERMISSIONS, PREFIXED, RESOURCE_TYPES, WILDCARD};

/// Selects ACLs. The code `ANY` and the text `None` match every value. Principals and hosts are compared as texts.
#[derive(Clone, Copy, Debug)]
pub struct Filter<'a> {
    resource_type: i8,
    name: Option<&'a Str>,
    pattern_type: i8,
    principal: Option<&'a Str>,
    host: Option<&'a Str>,
    operation: i8,
    permission: i8,
}

/// This is a macro because the two requests have the same fields but different types.
macro_rules! filter_from {
    ($request:ty) => {
        impl<'a> From<&'a $request> for Filter<'a> {
            fn from(asked: &'a $request) -> Filter<'a> {
                Filter {
                    resource_type: asked.resource_type_filter,
                    name: asked.resource_name_filter.as_ref(),
                    pattern_type: asked.pattern_type_filter,
                    principal: asked.principal_filter.as_ref(),
                    host: asked.host_filter.as_ref(),
                    operation: asked.operation,
                    permission: asked.permission_type,
                }
            }
        }
    };
}

filter_from!(DescribeAclsRequest);
filter_from!(DeleteAclsFilter);

impl Filter<'_> {
    /// Fails with Kafka's message if the filter has an unknown code.
    pub fn check(&self) -> Result<(), &'static str> {
        if !RESOURCE_TYPES.contains(self.resource_type) || !PATTERN_TYPES.contains(self.pattern_type) {
            return Err("Unknown patternFilter.");
        }
        if !OPERATIONS.contains(self.operation) || !PERMISSIONS.contains(self.permission) {
            return Err("Unknown entryFilter.");
        }
        Ok(())
    }

    pub fn matches(&self, acl: &AccessControlEntryRecord) -> bool {
        let code = |wanted: i8, value: i8| wanted == ANY || wanted == value;
        let text = |wanted: Option<&Str>, value: &Str| wanted.is_none_or(|wanted| wanted == value);
        code(self.resource_type, acl.resource_type)
            && code(self.operation, acl.operation)
            && code(self.permission, acl.permission_type)
            && text(self.principal, &acl.principal)
            && text(self.host, &acl.host)
            && match (self.pattern_type, self.name) {
                (MATCH, None) => true,
                (MATCH, Some(name)) if acl.pattern_type == PREFIXED => name.starts_with(&*acl.resource_name),
                (MATCH, Some(name)) => *name == acl.resource_name || acl.resource_name == WILDCARD,
                (pattern_type, name) => {
                    code(pattern_type, acl.pattern_type) && text(name, &acl.resource_name)
                }
            }
    }
}
