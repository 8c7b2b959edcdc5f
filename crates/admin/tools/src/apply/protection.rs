//! What `--delete` must leave alone: whatever the nodes, the services, mirrors and the caller depend on.

use std::collections::{BTreeMap, BTreeSet};

use client::{Acl, AclOperation, AclPermission, Admin, PatternType, Properties, ResourceType};
use cluster_jobs::{permissions, users};
use metadata::configs::group::DEAD_LETTER_TOPIC_ENABLE;
use metadata::configs::{authorizer, topic};
use regex::Regex;

use super::plan::Scope;
use super::prefixes::Prefixes;
use super::resource::{Id, Kind, Lists, Resource, Resources};
use super::{acls, groups, schemas};
use crate::ToolExit;
use crate::streams_groups::has_generated_ending;

const EVERYONE: &str = "User:*";

#[derive(Default)]
pub struct Protection {
    /// The configs of each broker that are not secret.
    nodes: Vec<Properties>,
    /// The topics that mirrors write.
    copies: BTreeSet<String>,
    /// Each with the reason to keep it.
    principals: BTreeMap<String, &'static str>,
    /// The topics and subjects that connectors, schemas and share groups name.
    named: BTreeSet<Id>,
    /// The `topics.regex` of connectors. `None` is a Java pattern that is not understood here, and may match any topic.
    patterns: Vec<Option<Regex>>,
    /// Whether the caller may not read the configs of all groups, which name the topics for dead letters.
    groups_are_unknown: bool,
    /// The existing topics in which Kafka Connect seems to keep its state.
    pub connect_topics: Vec<String>,
}

impl Protection {
    /// Only `with_nodes` needs a right on the cluster.
    pub async fn read(admin: &Admin, with_nodes: bool) -> Result<Protection, ToolExit> {
        let mut protection = Protection::default();
        let metadata = admin.metadata(None).await?;
        let names = metadata.topics.iter().filter_map(|topic| Some(topic.name.as_ref()?.to_string()));
        protection.connect_topics = names.filter(|name| is_of_connect(name)).collect();
        if !with_nodes {
            return Ok(protection);
        }
        for broker in &metadata.brokers {
            protection.nodes.push(users::node_configs(admin, broker.node_id).await?);
        }
        let copies = match (mirror::Destination { admin: admin.clone() }).copies().await {
            // Apache Kafka has no mirrors.
            Err(mirror::Error::Refused(_)) => BTreeMap::new(),
            outcome => outcome?,
        };
        let topics = metadata.topics.iter().filter(|topic| copies.contains_key(&topic.topic_id));
        protection.copies = topics.filter_map(|topic| Some(topic.name.as_ref()?.to_string())).collect();
        Ok(protection)
    }

    /// Fails if the cluster does not tell enough to delete these kinds safely.
    pub async fn for_deletion(
        admin: &Admin,
        caller: Option<&str>,
        wanted: &Lists,
        scope: &Scope,
    ) -> Result<Protection, ToolExit> {
        let kinds = &scope.deletes;
        let has_prefix = !scope.prefixes.is_empty();
        // A prefix says that its names are the team's, so the nodes' configs are only a further check. That does not hold
        // for users, because the nodes stop without theirs.
        let with_nodes = !has_prefix
            || kinds.contains(&Kind::Users)
            || permissions::may(admin, AclOperation::DescribeConfigs).await? != Some(false);
        let mut protection = Protection::read(admin, with_nodes).await.map_err(|stop| {
            let need = "To see what the nodes use, --delete needs DescribeConfigs on the cluster, or a prefix in the \
                        file (except for users)";
            ToolExit::error(format!("{need}: {}", stop.into_message()))
        })?;
        if kinds.contains(&Kind::Users) && protection.nodes.iter().any(users::hides_its_user) {
            return Err(ToolExit::error(
                "The nodes authenticate with SCRAM, and their configs do not tell as which user. Leave users out of \
                 --delete, and use: barnabas users remove",
            ));
        }
        let owns_copy = protection.copies.iter().any(|name| scope.prefixes.has_name(name));
        if kinds.contains(&Kind::Acls) && owns_copy {
            return Err(ToolExit::error(
                "A mirror copies into this cluster, and may own some ACLs. Leave acls out of --delete, and use: barnabas \
                 acls remove",
            ));
        }
        if kinds.contains(&Kind::Users) || kinds.contains(&Kind::Acls) {
            protection.add_principals(acls::read(admin, false).await?.keys().filter_map(Id::acl), caller);
        }
        if kinds.contains(&Kind::Topics) {
            match groups::read_all(admin, &Prefixes::default()).await {
                Ok(mut existing) => {
                    let is_listed =
                        |id: &Id| wanted.get(&Kind::Groups).is_some_and(|list| list.contains_key(id));
                    existing.retain(|id, _| is_listed(id) || !scope.may_delete(id));
                    protection.add_named_by(&existing);
                }
                Err(error)
                    if has_prefix && error.code().and_then(permissions::Resource::denied_by).is_some() =>
                {
                    protection.groups_are_unknown = true;
                }
                Err(error) => {
                    return Err(ToolExit::error(format!(
                        "To find the dead letter queues, --delete topics reads the configs of groups: {error}"
                    )));
                }
            }
        }
        for resources in wanted.values() {
            protection.add_named_by(resources);
        }
        Ok(protection)
    }

    pub fn add_named_by(&mut self, resources: &Resources) {
        for (id, resource) in resources {
            self.named.extend(schemas::imports(id, resource));
            self.named
                .extend(groups::dead_letter_topic(&resource.fields).map(|topic| Id::Topic(topic.to_owned())));
            if id.kind() == Kind::Connectors {
                let lists = resource.fields.iter().filter(|(key, _)| key.contains("topic"));
                let names = lists.flat_map(|(_, list)| list.split(','));
                self.named.extend(names.map(|name| Id::Topic(name.trim().to_owned())));
                if let Some(pattern) = resource.fields.get("topics.regex") {
                    self.patterns.push(Regex::new(&text::pattern::anchored(pattern)).ok());
                }
            }
        }
    }

    pub fn add_principals<'a>(&mut self, acls: impl Iterator<Item = &'a Acl>, caller: Option<&str>) {
        use AclOperation::{All, Alter, ClusterAction, Write};
        for acl in acls.filter(|acl| acl.permission == AclPermission::Allow) {
            let name = &acl.resource.name;
            let is_prefix = acl.resource.pattern_type == PatternType::Prefixed;
            // A worker inside the nodes has no user of its own.
            let mut of_workers = self.connect_topics.iter().filter(|topic| !self.is_of_service(topic));
            let is_of_service = self.is_of_service(name)
                || is_of_connect(name)
                || of_workers.any(|topic| name == "*" || is_prefix && topic.starts_with(name.as_str()));
            let reason = match (acl.resource.resource_type, acl.operation) {
                (ResourceType::Cluster, All | ClusterAction) => "the principal has the rights of a node",
                // Only a super user can delete ACLs without this right.
                (ResourceType::Cluster, Alter) if caller.is_none() || acl.principal == EVERYONE => {
                    "it may be your own access"
                }
                (ResourceType::Topic, All | Write) if is_of_service => {
                    "the principal writes a topic of a service"
                }
                _ => continue,
            };
            self.principals.insert(acl.principal.clone(), reason);
        }
        for principal in self.nodes.iter().flat_map(authorizer::super_users) {
            self.principals.insert(principal.to_owned(), "the principal is a super user");
        }
        self.principals.extend(caller.map(|name| (format!("User:{name}"), "it is your own access")));
    }

    fn is_of_service(&self, name: &str) -> bool {
        self.nodes.iter().chain([&Properties::new()]).any(|node| topic::is_of_service(name, node))
    }

    /// Whether the cluster itself certainly owns a resource. It is neither exported nor deleted.
    pub fn is_internal(&self, id: &Id) -> bool {
        match id {
            Id::Topic(name) => {
                name.starts_with("__") || self.is_of_service(name) || self.copies.contains(name)
            }
            Id::User(name) => name == users::NODE_USER,
            _ => false,
        }
    }

    pub fn reason_to_keep(&self, id: &Id, resource: &Resource) -> Option<&'static str> {
        let is_compacted = resource.fields.get("cleanup.policy").is_some_and(|policy| policy == "compact");
        let takes_letters =
            resource.fields.get(DEAD_LETTER_TOPIC_ENABLE).is_some_and(|value| value == "true");
        match id {
            _ if self.named.contains(id) => Some("a connector, schema or share group names it"),
            Id::Topic(_) if takes_letters && self.groups_are_unknown => {
                Some("it takes dead letters, and you may not see of which groups")
            }
            Id::Topic(name) if self.is_subscribed(name) => Some("the topics.regex of a connector matches it"),
            Id::Topic(name) if is_compacted && is_named_as_state(name) => {
                Some("Kafka Connect may keep its state there")
            }
            Id::Topic(name) => self.reason_for_topic(name),
            Id::Schema(subject) => {
                self.reason_for_topic(subject.strip_suffix("-value").or(subject.strip_suffix("-key"))?)
            }
            Id::User(name) => self.principals.get(&format!("User:{name}")).copied(),
            Id::Acl(acl) => self.principals.get(&acl.principal).copied(),
            Id::Quota(_) | Id::Group(_) | Id::Connector(_) => None,
        }
    }

    fn is_subscribed(&self, topic: &str) -> bool {
        self.patterns.iter().any(|pattern| pattern.as_ref().is_none_or(|pattern| pattern.is_match(topic)))
    }

    fn reason_for_topic(&self, name: &str) -> Option<&'static str> {
        if name.starts_with('_') {
            Some("names with a leading underscore belong to services")
        } else if has_generated_ending(name) {
            Some("it has a name that Kafka Streams generates")
        } else if self.copies.contains(name)
            || matches!(name.rsplit('.').next(), Some("internal" | "heartbeats"))
        {
            Some("a mirror or MirrorMaker may use it")
        } else {
            None
        }
    }
}

/// Whether an ACL is a Deny that takes something from an Allow among `others`, for all names or for a shorter prefix.
pub fn limits(deny: &Acl, others: &[&Acl]) -> bool {
    use AclOperation::{All, Describe, DescribeConfigs};
    let is_limited = |allow: &&Acl| {
        let covers_name = match allow.resource.pattern_type {
            PatternType::Prefixed => deny.resource.name.starts_with(&allow.resource.name),
            _ => allow.resource.name == "*",
        };
        let principals = [allow.principal.as_str(), deny.principal.as_str()];
        allow.permission == AclPermission::Allow
            && allow.resource.resource_type == deny.resource.resource_type
            && covers_name
            && (allow.principal == deny.principal || principals.contains(&EVERYONE))
            // Other operations imply the two that describe.
            && (matches!(deny.operation, All | Describe | DescribeConfigs) || [All, deny.operation].contains(&allow.operation))
    };
    deny.permission == AclPermission::Deny && others.iter().any(is_limited)
}

/// Workers do not tell the names of their topics, but nearly everyone follows Kafka's examples.
fn is_named_as_state(topic: &str) -> bool {
    ["config", "offset", "status"].iter().any(|word| topic.to_ascii_lowercase().contains(word))
}

fn is_of_connect(topic: &str) -> bool {
    topic.split(['-', '_', '.']).any(|word| word == "connect") && is_named_as_state(topic)
}
