//! CreateAcls and DeleteAcls. The caller has already authorized the request.

use std::collections::BTreeSet;

use protocol::ErrorCode;
use protocol::messages::create_acls_request::AclCreation;
use protocol::messages::create_acls_response::AclCreationResult;
use protocol::messages::delete_acls_response::{DeleteAclsFilterResult, DeleteAclsMatchingAcl};
use protocol::messages::{CreateAclsRequest, CreateAclsResponse, DeleteAclsRequest, DeleteAclsResponse};
use protocol::records::metadata::*;
use types::Uuid;

use super::{ApiError, Context, Controller, Outcome, RECORDS_MAX};
use crate::acl::{self, ANY, Filter, HostPattern, MATCH};
use crate::image::Acls;

/// The most ACLs that the response to DeleteAcls may list. It lists an ACL once for each filter that matches it.
const MATCHES_MAX: usize = 10 * RECORDS_MAX;

impl Controller {
    /// Creates ACLs. Existing ones are not written again.
    pub fn create_acls(
        &self,
        request: &CreateAclsRequest,
        context: &mut Context<'_>,
    ) -> Outcome<CreateAclsResponse> {
        let mut results = Vec::new();
        let (mut created, mut records) = (Acls::default(), Vec::new());
        for creation in &request.creations {
            let checked = check_creation(creation);
            if checked.is_ok() {
                let record = acl_record(creation, context.random.uuid());
                if !self.image().acls.contains_equal(&record) && !created.contains_equal(&record) {
                    created.insert(&record);
                    records.push(MetadataRecord::AccessControlEntry(record));
                }
            }
            results.push(creation_result(checked.err().as_ref()));
            if records.len() > RECORDS_MAX {
                let message = format!("Cannot create more than {RECORDS_MAX} acls in a single operation.");
                let error = ApiError::new(ErrorCode::PolicyViolation, message);
                results = vec![creation_result(Some(&error)); request.creations.len()];
                records.clear();
                break;
            }
        }
        Outcome::atomic(records, CreateAclsResponse { results, ..Default::default() })
    }

    /// Deletes the ACLs that match a filter. If they are too many, none is deleted.
    pub fn delete_acls(&self, request: &DeleteAclsRequest) -> Outcome<DeleteAclsResponse> {
        let mut filter_results = Vec::new();
        let (mut removed, mut matches) = (BTreeSet::new(), 0);
        for filter in request.filters.iter().map(Filter::from) {
            if let Err(message) = filter.check() {
                filter_results.push(refused_filter(message));
                continue;
            }
            let mut matching_acls = Vec::new();
            for acl in self.image().acls.iter().filter(|acl| filter.matches(acl)) {
                removed.insert(acl.id);
                matching_acls.push(matching_acl(acl));
            }
            matches += matching_acls.len();
            filter_results.push(DeleteAclsFilterResult { error_code: 0, error_message: None, matching_acls });
            if removed.len() > RECORDS_MAX || matches > MATCHES_MAX {
                let message =
                    format!("Cannot remove more than {RECORDS_MAX} acls in a single delete operation.");
                filter_results = vec![refused_filter(&message); request.filters.len()];
                removed.clear();
                break;
            }
        }
        let record = |id| MetadataRecord::RemoveAccessControlEntry(RemoveAccessControlEntryRecord { id });
        let reply = DeleteAclsResponse { filter_results, ..Default::default() };
        Outcome::atomic(removed.into_iter().map(record).collect(), reply)
    }
}

/// Checks a new ACL. The messages are Kafka's, except for the one about a malformed network.
fn check_creation(creation: &AclCreation) -> Result<(), ApiError> {
    let refuse = |message: &str| Err(ApiError::new(ErrorCode::InvalidRequest, message));
    // The last column has the highest code that only filters may use.
    for (field, codes, code, filters_max) in [
        ("resourceType", acl::RESOURCE_TYPES, creation.resource_type, ANY),
        ("patternType", acl::PATTERN_TYPES, creation.resource_pattern_type, MATCH),
        ("operation", acl::OPERATIONS, creation.operation, ANY),
        ("permissionType", acl::PERMISSIONS, creation.permission_type, ANY),
    ] {
        if code <= filters_max || !codes.contains(code) {
            return refuse(&format!("Invalid {field} {}", codes.name(code).to_uppercase()));
        }
    }
    let AclCreation { resource_name, principal, host, .. } = creation;
    if creation.resource_type == acl::CLUSTER && *resource_name != acl::CLUSTER_NAME {
        return refuse(&format!("The only valid name for the CLUSTER resource is {}", acl::CLUSTER_NAME));
    }
    if resource_name.is_empty() {
        return refuse("Invalid empty resource name");
    }
    if !principal.contains(':') {
        return refuse(&format!(
            "Could not parse principal from `{principal:.1000}` (no colon is present separating the principal type \
             from the principal name)"
        ));
    }
    if host.is_empty() {
        return refuse("Host pattern cannot be null or empty");
    }
    if host.contains('/') && HostPattern::parse(host) == HostPattern::Nothing {
        return refuse(&format!(
            "Invalid CIDR notation '{host:.100}': write an IP address and the length of its prefix, such as \
             10.0.0.0/8 or 2001:db8::/32"
        ));
    }
    Ok(())
}

fn creation_result(error: Option<&ApiError>) -> AclCreationResult {
    AclCreationResult {
        error_code: error.map_or(0, |error| error.code.code()),
        error_message: error.and_then(ApiError::text),
    }
}

/// The record of a requested ACL.
pub fn acl_record(creation: &AclCreation, id: Uuid) -> AccessControlEntryRecord {
    AccessControlEntryRecord {
        id,
        resource_type: creation.resource_type,
        resource_name: creation.resource_name.clone(),
        pattern_type: creation.resource_pattern_type,
        principal: creation.principal.clone(),
        host: creation.host.clone(),
        operation: creation.operation,
        permission_type: creation.permission_type,
    }
}

fn refused_filter(message: &str) -> DeleteAclsFilterResult {
    DeleteAclsFilterResult {
        error_code: ErrorCode::InvalidRequest.code(),
        error_message: Some(message.into()),
        matching_acls: Vec::new(),
    }
}

fn matching_acl(acl: &AccessControlEntryRecord) -> DeleteAclsMatchingAcl {
    DeleteAclsMatchingAcl {
        error_code: 0,
        error_message: None,
        resource_type: acl.resource_type,
        resource_name: acl.resource_name.clone(),
        pattern_type: acl.pattern_type,
        principal: acl.principal.clone(),
        host: acl.host.clone(),
        operation: acl.operation,
        permission_type: acl.permission_type,
    }
}
