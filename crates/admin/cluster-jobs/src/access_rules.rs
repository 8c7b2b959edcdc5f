//! Refuses new ACLs, quotas and users that could never apply to a client. A cluster stores them without complaint, and
//! so do Kafka's tools. Rules that exist already can still be listed and deleted.

use client::{Acl, AclOperation, Admin, Error, ErrorCode, PatternType, ResourcePattern, ResourceType};
use metadata::acl::HostPattern;
use metadata::configs::{authorizer, topic};

use crate::users;

/// Fails for the first ACL that cannot apply. A cluster with plugins for principals or authorization has its own rules.
pub async fn check_acls<'a>(admin: &Admin, acls: impl IntoIterator<Item = &'a Acl>) -> Result<(), Error> {
    let Some(flaw) = acls.into_iter().find_map(acl_flaw) else { return Ok(()) };
    if has_plugins(admin).await { Ok(()) } else { Err(refusal(flaw)) }
}

/// `entity` has types with names, where `None` is the default.
pub fn check_quota(entity: &[(&str, Option<&str>)]) -> Result<(), Error> {
    for (kind, name) in entity {
        let Some(name) = name else { continue };
        if matches!(*name, "*" | "<default>") {
            return Err(refusal(format!(
                "A quota for the {kind} '{name}' applies only to that very name. For all, set the default quota."
            )));
        }
        if *kind == "user" {
            check_user(name)?;
        } else if name.contains('*') {
            return Err(refusal(format!("The * in '{name}' is no wildcard. Set a quota for each {kind}.")));
        }
    }
    Ok(())
}

/// Checks a name that is given without the type of its principal.
pub fn check_user(name: &str) -> Result<(), Error> {
    user_flaw(name).map_or(Ok(()), |flaw| Err(refusal(flaw)))
}

/// The operations that Kafka's tool accepts for a type of resource, in its order.
pub fn operations_on(resource_type: ResourceType) -> &'static [AclOperation] {
    use AclOperation::*;
    match resource_type {
        ResourceType::Topic => {
            &[All, Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs]
        }
        ResourceType::Group => &[All, Read, Delete, Describe, DescribeConfigs, AlterConfigs],
        ResourceType::Cluster => {
            &[All, Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite]
        }
        ResourceType::TransactionalId => &[All, Write, Describe, TwoPhaseCommit],
        ResourceType::DelegationToken => &[All, Describe],
        _ => &[All, CreateTokens, DescribeTokens],
    }
}

fn refusal(text: String) -> Error {
    Error::Broker(ErrorCode::InvalidRequest, Some(text))
}

async fn has_plugins(admin: &Admin) -> bool {
    let node = users::configs_of_any_node(admin).await;
    let is_of_kafka = |class: &str| {
        class.is_empty() || class.starts_with("org.apache.kafka.") || class.starts_with("kafka.")
    };
    let keys = [authorizer::CLASS_NAME, "principal.builder.class"];
    keys.iter().filter_map(|key| node.get(*key)).any(|class| !is_of_kafka(class.trim()))
}

fn acl_flaw(acl: &Acl) -> Option<String> {
    let Acl { resource, principal, host, operation, .. } = acl;
    if HostPattern::parse(host) == HostPattern::Nothing {
        return Some(format!(
            "An ACL never matches the host '{host}', because brokers know only the addresses of clients. Give an IP \
             address, a network such as 10.0.0.0/8, or *."
        ));
    }
    let mut operations = operations_on(resource.resource_type).to_vec();
    // Kafka's tool does not offer this, but it allows deleting every topic.
    if resource.resource_type == ResourceType::Cluster {
        operations.push(AclOperation::Delete);
    }
    if !operations.contains(operation) {
        let names = Vec::from_iter(operations.iter().map(|operation| operation.name())).join(", ");
        return Some(format!(
            "{operation} has no effect on a {}. Use one of {names}.",
            resource.resource_type
        ));
    }
    principal_flaw(principal).or_else(|| resource_flaw(resource))
}

fn principal_flaw(principal: &str) -> Option<String> {
    if let Some(name) = principal.strip_prefix("User:") {
        return if name == "*" { None } else { user_flaw(name) };
    }
    let name = without_type(principal).unwrap_or(principal);
    Some(format!(
        "No client has the principal '{principal}', because all have the type User. For the user {name}, write \
         User:{name}."
    ))
}

/// The name after `User:`, in any case.
fn without_type(text: &str) -> Option<&str> {
    let (kind, name) = text.split_once(':')?;
    kind.eq_ignore_ascii_case("User").then_some(name.trim())
}

fn user_flaw(name: &str) -> Option<String> {
    if let Some(bare) = without_type(name) {
        return Some(format!("'{name}' is a principal, but the name of the user belongs here: {bare}"));
    }
    if name.is_empty() || name.trim() != name {
        return Some(format!("The name of the user, '{name}', is empty or has a space at an end."));
    }
    // The subject of a wildcard certificate has a real `*.`.
    let has_wildcard = name.replace("*.", "").contains('*');
    has_wildcard.then(|| format!("The * in '{name}' is no wildcard. Name each user."))
}

fn resource_flaw(ResourcePattern { resource_type, name, pattern_type }: &ResourcePattern) -> Option<String> {
    let is_prefix = *pattern_type == PatternType::Prefixed;
    if (name == "*" && !is_prefix) || *resource_type == ResourceType::User {
        return None;
    }
    if name.contains('*') {
        return Some(format!(
            "The * in '{name}' is no wildcard. An ACL has a whole name, the pattern type prefixed with the beginning \
             of names, or the pattern type literal with * alone."
        ));
    }
    // No topic is called `.` or `..`, but a name can begin so.
    let is_possible =
        topic::validate_name(name).is_ok() || (is_prefix && matches!(name.as_str(), "." | ".."));
    (*resource_type == ResourceType::Topic && !is_possible).then(|| {
        format!(
            "No topic can match '{name}'. The name of a topic has up to 249 ASCII letters, digits, '.', '_' and '-'."
        )
    })
}

#[cfg(test)]
mod tests {
    use ResourceType::{Group, Topic};

    use super::*;

    #[track_caller]
    fn check(flaw: Option<String>, expected: &str) {
        let flaw = flaw.unwrap_or_default();
        assert!(
            flaw.contains(expected) && flaw.is_empty() == expected.is_empty(),
            "'{flaw}' lacks '{expected}'"
        );
    }

    #[test]
    fn an_acl_needs_a_possible_principal_and_host() {
        for (principal, host, expected) in [
            ("User:*", "*", ""),
            ("User:svc:billing", "10.0.0.0/8", ""),
            ("User:CN=*.example.com,O=Shop", "::1", ""),
            ("User:ann", "localhost", "Give an IP address"),
            ("User:ann", "10.0.0.*", "Give an IP address"),
            ("svc:billing", "*", "write User:svc:billing."),
            ("user:ann", "*", "write User:ann."),
            ("User:User:ann", "*", "belongs here: ann"),
            ("User: ann", "*", "a space"),
            ("User:team-*", "*", "no wildcard"),
        ] {
            let acl = Acl::allow(principal, AclOperation::Describe, ResourcePattern::cluster());
            check(acl_flaw(&Acl { host: host.to_owned(), ..acl }), expected);
        }
    }

    #[test]
    fn an_acl_needs_a_possible_resource_and_operation() {
        for (resource, expected) in [
            (ResourcePattern::literal(Topic, "*"), ""),
            (ResourcePattern::prefixed(Topic, "."), ""),
            (ResourcePattern::literal(Group, "a b/c"), ""),
            (ResourcePattern::literal(Topic, "*-logs"), "no wildcard"),
            (ResourcePattern::prefixed(Topic, "*"), "no wildcard"),
            (ResourcePattern::literal(Group, "billing*"), "no wildcard"),
            (ResourcePattern::literal(Topic, "a,b"), "No topic can match"),
            (ResourcePattern::cluster(), "READ has no effect on a CLUSTER"),
        ] {
            check(acl_flaw(&Acl::allow("User:ann", AclOperation::Read, resource)), expected);
        }
        check(acl_flaw(&Acl::allow("User:ann", AclOperation::Delete, ResourcePattern::cluster())), "");
    }

    #[test]
    fn a_quota_needs_possible_names() {
        for (kind, name, expected) in [
            ("user", None, ""),
            ("user", Some("svc:billing"), ""),
            ("client-id", Some("User:1"), ""),
            ("user", Some("User:alice"), "belongs here: alice"),
            ("user", Some("*"), "the default quota"),
            ("client-id", Some("billing-*"), "no wildcard"),
        ] {
            check(check_quota(&[(kind, name)]).err().map(|error| error.to_string()), expected);
        }
    }
}
