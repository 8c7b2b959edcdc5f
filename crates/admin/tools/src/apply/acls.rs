//! ACLs. An item of a file has one for each of its operations. They have no fields, so they never change.

use std::collections::BTreeMap;

use client::{
    Acl, AclFilter, AclOperation, AclPermission, Admin, Error, ErrorCode, PatternType, ResourcePattern,
    ResourceType,
};
use cluster_jobs::{access_rules, permissions};
use serde_json::{Value, json};
use text::Fault;

use super::plan::{Action, Change};
use super::resource::{Id, Resource, Resources};
use super::yaml::Node;
use crate::ToolExit;
use crate::admin::capitalized;

const TYPES: [(&str, ResourceType); 6] = [
    ("topic", ResourceType::Topic),
    ("group", ResourceType::Group),
    ("cluster", ResourceType::Cluster),
    ("transactionalId", ResourceType::TransactionalId),
    ("delegationToken", ResourceType::DelegationToken),
    ("userPrincipal", ResourceType::User),
];

pub fn parse(item: &Node) -> Result<Resources, Fault> {
    let keys = ["principal", "operations", "patternType", "permission", "host"];
    item.check_keys(&[&keys[..], &TYPES.map(|(key, _)| key)].concat())?;
    let principal = item.required("principal")?.name()?;
    // Brokers accept `user:alice` and `User: alice`, which match nobody.
    let is_valid = |(kind, name): (&str, &str)| {
        !matches!(kind, "" | "user" | "USER") && !name.is_empty() && !name.starts_with(' ')
    };
    if !principal.split_once(':').is_some_and(is_valid) {
        return Err(item.fault("a principal has the form User:NAME"));
    }
    let mut acl = Acl::allow(principal, AclOperation::All, pattern(item)?);
    if let Some(node) = item.get("permission") {
        acl.permission = node.choice(&[AclPermission::Allow, AclPermission::Deny], AclPermission::name)?;
    }
    if let Some(node) = item.get("host") {
        node.name()?.clone_into(&mut acl.host);
    }
    let mut acls = Resources::new();
    for node in item.required("operations")?.items() {
        // The first value is `Any`, which only filters have.
        acl.operation = node.choice(&AclOperation::VALUES[1..], AclOperation::name)?;
        acls.insert(Id::Acl(acl.clone()), Resource::default());
    }
    if acls.is_empty() { Err(item.fault("the list of operations is empty")) } else { Ok(acls) }
}

fn pattern(item: &Node) -> Result<ResourcePattern, Fault> {
    let given: Vec<_> = TYPES.iter().filter_map(|(key, kind)| Some((*kind, item.get(key)?))).collect();
    let mut pattern = match given[..] {
        [(ResourceType::Cluster, node)] => {
            node.choice(&["true"], |word| word).map(|_| ResourcePattern::cluster())?
        }
        [(kind, node)] => ResourcePattern::literal(kind, node.name()?),
        _ => {
            return Err(
                item.fault(format!("an ACL needs exactly one of {}", TYPES.map(|(key, _)| key).join(", ")))
            );
        }
    };
    if let Some(node) = item.get("patternType") {
        pattern.pattern_type =
            node.choice(&[PatternType::Literal, PatternType::Prefixed], PatternType::name)?;
    } else if looks_like_glob(&pattern.name) {
        return Err(item.fault(
            "* is a wildcard only by itself. Write the prefix without it, and add patternType: prefixed",
        ));
    }
    Ok(pattern)
}

fn looks_like_glob(name: &str) -> bool {
    name != "*" && name.ends_with('*')
}

fn key_of(resource: &ResourcePattern) -> &'static str {
    TYPES.iter().find(|(_, kind)| *kind == resource.resource_type).map_or("unknown", |(key, _)| key)
}

fn operation_name(acl: &Acl) -> String {
    acl.operation.name().split('_').map(capitalized).collect()
}

pub fn name(acl: &Acl) -> String {
    let Acl { resource, principal, host, .. } = acl;
    let permission = acl.permission.name().to_lowercase();
    let prefix = if resource.pattern_type == PatternType::Prefixed { " prefix" } else { "" };
    let host = if host == "*" { String::new() } else { format!(" from {host}") };
    format!(
        "{permission} {principal} {} on {}{prefix} {}{host}",
        operation_name(acl),
        key_of(resource),
        resource.name
    )
}

pub fn export<'a>(acls: impl Iterator<Item = &'a Acl>) -> Vec<Value> {
    let mut groups: BTreeMap<_, Vec<String>> = BTreeMap::new();
    for acl in acls {
        groups
            .entry((&acl.principal, &acl.resource, &acl.host, acl.permission))
            .or_default()
            .push(operation_name(acl));
    }
    let mut items = Vec::new();
    for ((principal, resource, host, permission), operations) in groups {
        let name =
            if resource.resource_type == ResourceType::Cluster { json!(true) } else { json!(resource.name) };
        let mut item = json!({ "principal": principal, key_of(resource): name, "operations": operations });
        if resource.pattern_type != PatternType::Literal || looks_like_glob(&resource.name) {
            item["patternType"] = resource.pattern_type.name().to_lowercase().into();
        }
        if permission == AclPermission::Deny {
            item["permission"] = "deny".into();
        }
        if host != "*" {
            item["host"] = json!(host);
        }
        items.push(item);
    }
    items
}

pub async fn read(admin: &Admin, needs_authorizer: bool) -> Result<Resources, ToolExit> {
    match admin.acls(&AclFilter::default()).await {
        Err(Error::Broker(ErrorCode::SecurityDisabled, _)) if needs_authorizer => {
            Err(ToolExit::error("the cluster has no authorizer. Set authorizer.class.name on its nodes"))
        }
        Err(Error::Broker(ErrorCode::SecurityDisabled, _)) => Ok(Resources::new()),
        Err(error @ Error::Broker(ErrorCode::ClusterAuthorizationFailed, _)) => {
            Err(ToolExit::error(format!(
                "{}\nAs in Kafka, the right to read or change ACLs cannot be limited to a prefix. Without it, keep the ACLs \
             in a file of their own, which an administrator applies.",
                crate::own_command::explained(error, "acls", "--list", None)
            )))
        }
        acls => Ok(acls?.into_iter().map(|acl| (Id::Acl(acl), Resource::default())).collect()),
    }
}

/// Refuses the new ACLs that could never apply. Those that exist stay valid in a file, because an export has them.
pub async fn check_new(admin: &Admin, changes: &mut [Change]) {
    let mut new = Vec::from_iter(changes.iter_mut().filter(|change| change.action == Action::Create));
    // One call for all tells whether any is refused, with at most one look at the nodes' plugins.
    if access_rules::check_acls(admin, new.iter().filter_map(|change| change.id.acl())).await.is_ok() {
        return;
    }
    for change in &mut new {
        if let Err(error) = access_rules::check_acls(admin, change.id.acl()).await {
            change.fail(error.to_string());
        }
    }
}

/// Requests that change ACLs and users have no `validate_only`, so this asks for the right that they need.
pub async fn check_right(admin: &Admin) -> Result<(), ToolExit> {
    if permissions::may(admin, AclOperation::Alter).await? == Some(false) {
        return Err(ToolExit::error(crate::own_command::for_caller(
            &permissions::Resource::Cluster.needs(&["Alter"], None),
        )));
    }
    Ok(())
}
