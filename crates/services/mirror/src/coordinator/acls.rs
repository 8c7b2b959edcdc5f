//! Copies the ACLs of topics, groups and transactional ids. The mirror notes each one before it creates it, and deletes
//! only those that it has noted.

use std::collections::BTreeSet;

use client::{
    Acl, AclFilter, AclOperation, AclPermission, Admin, ErrorCode, PatternType, ResourcePattern, ResourceType,
};
use mirror_rules::keys::ACLS_FROZEN;
use mirror_rules::state::{Change, Key, Phase};

use crate::service::Mirror;
use crate::settings::AclFreeze;
use crate::{Destination, Error, Result, Settings, Source};

/// Each is a record of the metadata log, and a request's records are one batch.
const ACLS_PER_REQUEST_MAX: usize = 1000;

pub(super) async fn copy(mirror: &Mirror) -> Result<Vec<String>> {
    if mirror.settings.acl_freeze != AclFreeze::Frozen {
        copy_changes(mirror).await?;
    }
    if mirror.settings.acl_freeze == AclFreeze::Requested {
        mirror.destination.change(vec![Change::setting(&mirror.name, ACLS_FROZEN, Some("true"))]).await?;
    }
    Ok(Vec::new())
}

async fn copy_changes(mirror: &Mirror) -> Result<()> {
    let topics = mirror.plan().topics_of(&mirror.name);
    // A pause turns the discovery off, but a freeze still needs its last copy.
    let is_last_copy = mirror.settings.acl_freeze == AclFreeze::Requested
        && topics.iter().any(|topic| topic.entry.phase < Phase::Stopping);
    if !(mirror.settings.discovers || is_last_copy) || mirror.settings.acls.is_empty() {
        return Ok(());
    }
    let own = &mirror.destination.admin;
    // The preflight check names a cluster without an authorizer.
    let Some(present) = read(own).await? else { return Ok(()) };
    let Some(mut wanted) = read(&mirror.source()?.admin).await.map_err(Error::Source)? else {
        return Ok(());
    };
    // The ACLs of another cluster at the source's address must not replace the copied ones.
    mirror.source()?.topics(Some(&[])).await?;
    // A topic whose mirror has ended no longer follows the source.
    let ended: BTreeSet<&str> = topics
        .iter()
        .filter(|topic| topic.entry.phase >= Phase::Stopping)
        .map(|topic| &*topic.name)
        .collect();
    let has_ended = |acl: &Acl| {
        let ResourcePattern { resource_type, name, pattern_type } = &acl.resource;
        *resource_type == ResourceType::Topic
            && *pattern_type == PatternType::Literal
            && ended.contains(name.as_str())
    };
    wanted.retain(|acl| is_copied(acl, &mirror.settings));
    let (of_ended, mut new): (Vec<Acl>, Vec<Acl>) = wanted.difference(&present).cloned().partition(has_ended);
    // A pattern also reaches the ended topics, so it must not arrive without its exceptions.
    let is_exception = |acl: &Acl| {
        acl.permission == AclPermission::Deny
            && new.iter().any(|other| allows_topic(other, &acl.resource.name))
    };
    let exceptions: Vec<Acl> = of_ended.into_iter().filter(is_exception).collect();
    new.extend(exceptions);
    // In between, a client must not get a permission that a later ACL denies.
    new.sort_by_key(|acl| acl.permission != AclPermission::Deny);
    for acls in new.chunks(ACLS_PER_REQUEST_MAX) {
        note(&mirror.destination, &mirror.name, acls, true).await?;
        own.create_acls(acls).await?;
    }
    let plan = mirror.plan();
    let noted = plan.state().entries().filter_map(|(key, _)| match key {
        Key::Acl { mirror: owner, acl } if owner == mirror.name => decode(acl),
        _ => None,
    });
    let mut gone: Vec<Acl> = noted.filter(|acl| !wanted.contains(acl) && !has_ended(acl)).collect();
    gone.sort_by_key(|acl| acl.permission == AclPermission::Deny);
    for acls in gone.chunks(ACLS_PER_REQUEST_MAX) {
        own.delete_acls(&Vec::from_iter(acls.iter().cloned().map(AclFilter::from))).await?;
        note(&mirror.destination, &mirror.name, acls, false).await?;
    }
    Ok(())
}

fn allows_topic(acl: &Acl, topic: &str) -> bool {
    let ResourcePattern { resource_type, name, pattern_type } = &acl.resource;
    let matches =
        if *pattern_type == PatternType::Prefixed { topic.starts_with(name.as_str()) } else { name == "*" };
    acl.permission == AclPermission::Allow && *resource_type == ResourceType::Topic && matches
}

/// Gives the mirror the ACLs that both clusters have, so that revocations reach an old primary too. Returns the ACLs
/// that the source lacks.
pub async fn adopt(
    destination: &Destination,
    source: &Source,
    mirror: &str,
    settings: &Settings,
) -> Result<Vec<Acl>> {
    let mut present = read(&destination.admin).await?.unwrap_or_default();
    present.retain(|acl| is_copied(acl, settings));
    if present.is_empty() {
        return Ok(Vec::new());
    }
    let Some(wanted) = read(&source.admin).await.map_err(Error::Source)? else { return Ok(Vec::new()) };
    let (common, own): (Vec<Acl>, Vec<Acl>) = present.into_iter().partition(|acl| wanted.contains(acl));
    for acls in common.chunks(ACLS_PER_REQUEST_MAX) {
        note(destination, mirror, acls, true).await?;
    }
    Ok(own)
}

async fn note(destination: &Destination, mirror: &str, acls: &[Acl], is_noted: bool) -> Result<()> {
    let texts: Vec<String> = acls.iter().map(encode).collect();
    destination.change(texts.iter().map(|acl| Change::acl(mirror, acl, is_noted)).collect()).await
}

/// `None` if the cluster has no authorizer.
pub async fn read(admin: &Admin) -> std::result::Result<Option<BTreeSet<Acl>>, client::Error> {
    match admin.acls(&AclFilter::default()).await {
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => Ok(None),
        outcome => Ok(Some(outcome?.into_iter().collect())),
    }
}

/// The source's administrators do not become this cluster's.
pub fn is_copied(acl: &Acl, settings: &Settings) -> bool {
    matches!(
        acl.resource.resource_type,
        ResourceType::Topic | ResourceType::Group | ResourceType::TransactionalId
    ) && settings.acls.matches(&acl.resource.name)
}

fn encode(acl: &Acl) -> String {
    let ResourcePattern { resource_type, name, pattern_type } = &acl.resource;
    let codes = [*resource_type as i8, *pattern_type as i8, acl.operation as i8, acl.permission as i8];
    serde_json::json!([codes, name, acl.principal, acl.host]).to_string()
}

fn decode(text: &str) -> Option<Acl> {
    let ([resource_type, pattern_type, operation, permission], name, principal, host) =
        serde_json::from_str(text).ok()?;
    Some(Acl {
        resource: ResourcePattern {
            resource_type: ResourceType::from_code(resource_type),
            name,
            pattern_type: PatternType::from_code(pattern_type),
        },
        principal,
        host,
        operation: AclOperation::from_code(operation),
        permission: AclPermission::from_code(permission),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_released_note_of_an_acl_stays() {
        let text = r#"[[2,4,5,3],"orders","User:ann","*"]"#;
        let resource = ResourcePattern {
            resource_type: ResourceType::Topic,
            name: "orders".into(),
            pattern_type: PatternType::Prefixed,
        };
        let acl = Acl {
            resource,
            principal: "User:ann".into(),
            host: "*".into(),
            operation: AclOperation::Create,
            permission: AclPermission::Allow,
        };
        assert_eq!(encode(&acl), text);
        assert_eq!(decode(text), Some(acl));
    }
}
