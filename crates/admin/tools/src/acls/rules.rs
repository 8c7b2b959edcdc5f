//! Turns the options of kafka-acls into resources and rules.

use std::collections::{BTreeMap, BTreeSet};

use client::{Acl, AclOperation, AclPermission, PatternType, ResourcePattern, ResourceType};

use crate::options::{Parsed, cannot_parse};
use crate::{ToolExit, spelling};

/// The rules for each resource. A resource has none if the command line names no principal.
pub type Rules = BTreeMap<ResourcePattern, BTreeSet<Acl>>;

const RESOURCE_OPTIONS: [(&str, ResourceType); 5] = [
    ("topic", ResourceType::Topic),
    ("group", ResourceType::Group),
    ("transactional-id", ResourceType::TransactionalId),
    ("delegation-token", ResourceType::DelegationToken),
    ("user-principal", ResourceType::User),
];

pub fn pattern_type(parsed: &Parsed) -> Result<PatternType, ToolExit> {
    let name = parsed.value("resource-pattern-type")?.unwrap_or_default();
    let found = PatternType::VALUES.iter().find(|known| known.name().eq_ignore_ascii_case(name));
    found.copied().ok_or_else(|| cannot_parse("resource-pattern-type", name))
}

/// The resources that the command line names.
pub fn resources(parsed: &Parsed) -> Result<BTreeSet<ResourcePattern>, ToolExit> {
    let pattern_type = pattern_type(parsed)?;
    let mut found = BTreeSet::new();
    for (option, resource_type) in RESOURCE_OPTIONS {
        for name in parsed.values(option) {
            // A transactional id can start or end with a space.
            let name = if resource_type == ResourceType::TransactionalId { name } else { name.trim() };
            found.insert(ResourcePattern { resource_type, name: name.to_owned(), pattern_type });
        }
    }
    if parsed.has("idempotent") || parsed.has("cluster") && pattern_type != PatternType::Prefixed {
        found.insert(ResourcePattern::cluster());
    }
    Ok(found)
}

pub fn principals(parsed: &Parsed, option: &str) -> Result<BTreeSet<String>, ToolExit> {
    let checked = |text: &str| match text.contains(':') {
        true => Ok(text.to_owned()),
        false => Err(ToolExit::error(format!(
            "expected a string in format principalType:principalName but got {text}"
        ))),
    };
    parsed.values(option).into_iter().map(str::trim).map(checked).collect()
}

/// The rules that --add or --remove is about.
pub fn of_command(parsed: &Parsed) -> Result<Rules, ToolExit> {
    let mut resources = resources(parsed)?;
    // Kafka's tool ignores --cluster with every other pattern type.
    if pattern_type(parsed)? != PatternType::Literal && !parsed.has("idempotent") {
        resources.remove(&ResourcePattern::cluster());
    }
    if resources.is_empty() {
        return Err(ToolExit::usage(
            "You must provide at least one resource: --topic <topic> or --cluster or --group <group> or --delegation-token <Delegation Token ID>",
        ));
    }
    let mut rules = Rules::new();
    for resource in resources {
        let operations = match of_roles(parsed, resource.resource_type) {
            Some(operations) if operations.is_empty() => continue,
            Some(operations) => operations,
            None if !parsed.has("operation") => vec![AclOperation::All],
            None => operations(parsed)?,
        };
        let acls = acls(parsed, &resource, &operations)?;
        check_operations(resource.resource_type, &acls)?;
        rules.insert(resource, acls);
    }
    Ok(rules)
}

/// One rule for each combination of principal, host and operation.
fn acls(
    parsed: &Parsed,
    resource: &ResourcePattern,
    operations: &[AclOperation],
) -> Result<BTreeSet<Acl>, ToolExit> {
    let mut acls = BTreeSet::new();
    for (permission, who, from) in [
        (AclPermission::Allow, "allow-principal", "allow-host"),
        (AclPermission::Deny, "deny-principal", "deny-host"),
    ] {
        let hosts = if parsed.has(from) { parsed.values(from) } else { vec!["*"] };
        for principal in principals(parsed, who)? {
            for host in &hosts {
                acls.extend(operations.iter().map(|&operation| Acl {
                    resource: resource.clone(),
                    principal: principal.clone(),
                    host: host.trim().to_owned(),
                    operation,
                    permission,
                }));
            }
        }
    }
    Ok(acls)
}

/// The operations that --producer and --consumer stand for. None without these options.
pub fn of_roles(parsed: &Parsed, resource_type: ResourceType) -> Option<Vec<AclOperation>> {
    use AclOperation::{Create, Describe, IdempotentWrite, Read, Write};
    let roles: [(&str, ResourceType, &[AclOperation]); 5] = [
        ("producer", ResourceType::Topic, &[Write, Describe, Create]),
        ("producer", ResourceType::TransactionalId, &[Write, Describe]),
        ("idempotent", ResourceType::Cluster, &[IdempotentWrite]),
        ("consumer", ResourceType::Topic, &[Read, Describe]),
        ("consumer", ResourceType::Group, &[Read]),
    ];
    let chosen = roles.iter().filter(|(role, of, _)| parsed.has(role) && *of == resource_type);
    (parsed.has("producer") || parsed.has("consumer"))
        .then(|| chosen.flat_map(|row| row.2).copied().collect())
}

/// The values of --operation. `DescribeConfigs` may also be written as the list shows it, `DESCRIBE_CONFIGS`.
pub fn operations(parsed: &Parsed) -> Result<Vec<AclOperation>, ToolExit> {
    let known = || AclOperation::VALUES.iter().copied().filter(|one| *one != AclOperation::Any);
    let read = |name: &str| {
        let found = known().find(|one| spelled(*one).eq_ignore_ascii_case(&name.trim().replace('_', "")));
        found.ok_or_else(|| {
            let names: Vec<String> = known().map(spelled).collect();
            let hint = spelling::hint(name, names.iter().map(String::as_str));
            ToolExit::error(format!("unknown operation '{name}' {hint}"))
        })
    };
    parsed.values("operation").into_iter().map(read).collect()
}

/// An operation as --operation takes it, such as `DescribeConfigs`.
pub fn spelled(operation: AclOperation) -> String {
    operation.name().split('_').map(crate::admin::capitalized).collect()
}

fn check_operations(resource_type: ResourceType, acls: &BTreeSet<Acl>) -> Result<(), ToolExit> {
    let supported = cluster_jobs::access_rules::operations_on(resource_type);
    if acls.iter().all(|acl| supported.contains(&acl.operation)) {
        return Ok(());
    }
    let names = supported.iter().map(|operation| operation.name()).collect::<Vec<_>>().join(", ");
    Err(ToolExit::usage(format!("ResourceType {resource_type} only supports operations [{names}]")))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each rule as `RESOURCE:name:PATTERN PERMISSION principal@host OPERATION`, or the error.
    fn rules_of(line: &str) -> String {
        let words: Vec<String> = line.split(' ').map(String::from).collect();
        let parsed = Parsed::parse(crate::acls::COMMAND_LINE.options, &words).unwrap();
        let text = |Acl { resource, principal, host, operation, permission }: &Acl| {
            let ResourcePattern { resource_type, name, pattern_type } = resource;
            format!("{resource_type}:{name}:{pattern_type} {permission} {principal}@{host} {operation}")
        };
        match of_command(&parsed) {
            Ok(rules) => rules.values().flatten().map(text).collect::<Vec<_>>().join("\n"),
            Err(stop) => format!("{stop:?}"),
        }
    }

    #[test]
    fn options_give_the_rules_of_kafkas_tool() {
        for (line, expected) in [
            ("--allow-principal User:a --cluster", "CLUSTER:kafka-cluster:LITERAL ALLOW User:a@* ALL"),
            (
                "--deny-principal User:a --deny-host h --group g --operation describeconfigs",
                "GROUP:g:LITERAL DENY User:a@h DESCRIBE_CONFIGS",
            ),
            (
                "--allow-principal User:a --consumer --topic t --group g",
                "TOPIC:t:LITERAL ALLOW User:a@* READ\nTOPIC:t:LITERAL ALLOW User:a@* DESCRIBE\n\
                 GROUP:g:LITERAL ALLOW User:a@* READ",
            ),
            (
                "--allow-principal User:a --producer --idempotent --topic t --group g --resource-pattern-type prefixed",
                "TOPIC:t:PREFIXED ALLOW User:a@* WRITE\nTOPIC:t:PREFIXED ALLOW User:a@* CREATE\n\
                 TOPIC:t:PREFIXED ALLOW User:a@* DESCRIBE\n\
                 CLUSTER:kafka-cluster:LITERAL ALLOW User:a@* IDEMPOTENT_WRITE",
            ),
        ] {
            assert_eq!(rules_of(line), expected, "{line}");
        }
    }

    #[test]
    fn wrong_options_are_refused() {
        for (line, part) in [
            ("--allow-principal a --topic t", "principalType:principalName but got a"),
            ("--allow-principal User:a --group g --operation Write", "GROUP only supports operations"),
            ("--allow-principal User:a --topic t --operation Wirte", "did you mean Write?"),
            ("--allow-principal User:a --cluster --resource-pattern-type prefixed", "at least one resource"),
            ("--topic t --resource-pattern-type glob", "Cannot parse argument 'glob'"),
        ] {
            assert!(rules_of(line).contains(part), "{line}: {}", rules_of(line));
        }
    }
}
