//! DescribeAcls: the ACLs that match a filter, grouped by resource pattern.

use std::collections::BTreeMap;

use metadata::acl::Filter;
use metadata::image::Acls;
use protocol::messages::describe_acls_response::{AclDescription, DescribeAclsResource};
use protocol::messages::{DescribeAclsRequest, DescribeAclsResponse};
use protocol::{ErrorCode, Response, Str};

use crate::config::Settings;

/// Answers a request that the caller has authorized.
pub fn describe(settings: &Settings, acls: &Acls, request: &DescribeAclsRequest) -> Response {
    if settings.authorizer.is_none() {
        return refuse(ErrorCode::SecurityDisabled, "No Authorizer is configured on the broker");
    }
    let filter = Filter::from(request);
    if let Err(message) = filter.check() {
        return refuse(ErrorCode::InvalidRequest, message);
    }
    let mut patterns: BTreeMap<(i8, &Str, i8), Vec<AclDescription>> = BTreeMap::new();
    for acl in acls.iter().filter(|acl| filter.matches(acl)) {
        patterns.entry((acl.resource_type, &acl.resource_name, acl.pattern_type)).or_default().push(
            AclDescription {
                principal: acl.principal.clone(),
                host: acl.host.clone(),
                operation: acl.operation,
                permission_type: acl.permission_type,
            },
        );
    }
    let resources = patterns.into_iter().map(|((resource_type, name, pattern_type), acls)| {
        DescribeAclsResource { resource_type, resource_name: name.clone(), pattern_type, acls }
    });
    Response::DescribeAcls(DescribeAclsResponse { resources: resources.collect(), ..Default::default() })
}

pub fn refuse(error: ErrorCode, message: &'static str) -> Response {
    Response::DescribeAcls(DescribeAclsResponse {
        error_code: error.code(),
        error_message: Some(Str::from_static(message)),
        ..Default::default()
    })
}
