//! Compares an answer to the tenant with the ACLs. A request is refused if and only if a permission is missing, and an
//! answer shows only what the tenant may describe.

use actor::authorizer::{Operation, Resource};
use actor::response_error::first_error;
use protocol::messages::{DescribeAclsResponse, DescribeDelegationTokenResponse, MetadataResponse};
use protocol::{ErrorCode, Response};

use super::probes::{OWN, Permission};
use crate::invariants::access_rules::{Rule, Rules, permits};
use crate::invariants::queues;

pub fn is_refusal(error: ErrorCode) -> bool {
    use ErrorCode::*;
    matches!(
        error,
        TopicAuthorizationFailed
            | GroupAuthorizationFailed
            | ClusterAuthorizationFailed
            | TransactionalIdAuthorizationFailed
            | DelegationTokenAuthorizationFailed
    )
}

pub fn check(rules: &Rules, needs: &[Vec<Permission>], response: &Response) -> Result<(), String> {
    let error = first_error(response);
    let is_missing =
        |any: &Vec<Permission>| !any.iter().any(|(operation, on)| permits(rules, *operation, *on));
    if is_refusal(error) {
        // The described groups use topics of other clients. Only wildcards apply to those, so one stands for all.
        let hides_group = error == ErrorCode::TopicAuthorizationFailed
            && !permits(rules, Operation::Describe, Resource::Topic(queues::TOPIC))
            && matches!(
                response,
                Response::ConsumerGroupDescribe(_)
                    | Response::StreamsGroupDescribe(_)
                    | Response::ShareGroupDescribe(_)
            );
        return match hides_group || needs.iter().any(|any| is_missing(any) && any[0].1.refusal() == error) {
            true => Ok(()),
            false => Err(format!("the ACLs give no reason for that among {needs:?}")),
        };
    }
    match needs.iter().position(is_missing) {
        Some(index) if may_come_first(error, index) => Ok(()),
        Some(index) => Err(format!("the ACLs do not allow {:?}", needs[index][0])),
        None if error.is_error() => Ok(()),
        None => check_content(rules, needs.is_empty(), response),
    }
}

/// Whether the error can take the place of the refusal of the permission with this index.
fn may_come_first(error: ErrorCode, index: usize) -> bool {
    use ErrorCode::*;
    match error {
        // The feature is switched off, or the request has not reached the controller.
        UnsupportedVersion | RequestTimedOut | NotController | UnknownServerError => true,
        // An error of the whole group replaces those of its topics.
        NotCoordinator | CoordinatorLoadInProgress | CoordinatorNotAvailable | GroupIdNotFound => index > 0,
        // A drill has filled the cache of share sessions, so the topics are not looked at.
        ShareSessionLimitReached => index > 0,
        _ => false,
    }
}

/// Checks the answer to a request that is allowed.
fn check_content(rules: &Rules, is_list: bool, response: &Response) -> Result<(), String> {
    let check_topic = |name: &str| check_visible(rules, Resource::Topic(name));
    match response {
        Response::Metadata(answer) => check_metadata(rules, is_list, answer),
        Response::DescribeAcls(answer) => check_acls(rules, answer),
        Response::DescribeDelegationToken(answer) => check_tokens(rules, answer),
        Response::DescribeCluster(answer) if permits(rules, Operation::Describe, Resource::Cluster) => {
            check_operations(rules, Resource::Cluster, answer.cluster_authorized_operations)
        }
        Response::DescribeGroups(answer) => answer.groups.iter().try_for_each(|group| {
            check_operations(rules, Resource::Group(&group.group_id), group.authorized_operations)
        }),
        Response::ListGroups(answer) if !permits(rules, Operation::Describe, Resource::Cluster) => {
            answer.groups.iter().try_for_each(|group| check_visible(rules, Resource::Group(&group.group_id)))
        }
        Response::OffsetFetch(answer) => answer
            .groups
            .iter()
            .flat_map(|group| &group.topics)
            .try_for_each(|topic| check_topic(&topic.name)),
        Response::ConsumerGroupDescribe(answer) => {
            let members = answer.groups.iter().flat_map(|group| &group.members);
            let mut topics = members.flat_map(|member| &member.assignment.topic_partitions);
            topics.try_for_each(|topic| check_topic(&topic.topic_name))
        }
        Response::StreamsGroupDescribe(answer) => {
            let topologies = answer.groups.iter().filter_map(|group| group.topology.as_ref());
            let parts = topologies.flat_map(|topology| topology.subtopologies.iter().flatten());
            parts.flat_map(|part| &part.source_topics).try_for_each(|name| check_topic(name))
        }
        Response::ShareGroupDescribe(answer) => {
            let members = answer.groups.iter().flat_map(|group| &group.members);
            let mut topics = members.flat_map(|member| &member.assignment.topic_partitions);
            topics.try_for_each(|topic| check_topic(&topic.topic_name))
        }
        _ => Ok(()),
    }
}

fn check_visible(rules: &Rules, resource: Resource<'_>) -> Result<(), String> {
    match permits(rules, Operation::Describe, resource) {
        true => Ok(()),
        false => Err(format!("it shows {resource:?}, which the tenant may not describe")),
    }
}

/// The tenant has a part in no token, and may describe none by its id.
fn check_tokens(rules: &Rules, response: &DescribeDelegationTokenResponse) -> Result<(), String> {
    for token in &response.tokens {
        let owner = format!("{}:{}", token.principal_type, token.principal_name);
        if !permits(rules, Operation::DescribeTokens, Resource::User(&owner)) {
            return Err(format!("it shows a token of {owner}, which the tenant may not describe"));
        }
    }
    Ok(())
}

fn check_metadata(rules: &Rules, is_list: bool, response: &MetadataResponse) -> Result<(), String> {
    for topic in &response.topics {
        // The rules lack the ACLs of the guests' topic.
        let Some(name) = topic.name.as_deref().filter(|name| *name != super::TOPIC) else { continue };
        check_visible(rules, Resource::Topic(name))?;
        check_operations(rules, Resource::Topic(name), topic.topic_authorized_operations)?;
    }
    let has_own = response.topics.iter().any(|topic| topic.name.as_deref() == Some(OWN));
    match is_list && !has_own && permits(rules, Operation::Describe, Resource::Topic(OWN)) {
        true => Err("it leaves out a topic that the tenant may describe".to_owned()),
        false => Ok(()),
    }
}

/// Checks the bit field of authorized operations.
fn check_operations(rules: &Rules, resource: Resource<'_>, bits: i32) -> Result<(), String> {
    use Operation::*;
    let operations: &[Operation] = match resource {
        Resource::Topic(_) => &[Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs],
        Resource::Group(_) => &[Read, Delete, Describe, DescribeConfigs, AlterConfigs],
        _ => &[Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite],
    };
    let is_wrong = |one: &&Operation| permits(rules, **one, resource) != (bits >> **one as i32 & 1 == 1);
    match operations.iter().find(is_wrong) {
        Some(operation) => {
            Err(format!("its authorized operations are wrong about {operation} on {resource:?}"))
        }
        None => Ok(()),
    }
}

/// The tenant asks for all ACLs that apply to its topic.
fn check_acls(rules: &Rules, response: &DescribeAclsResponse) -> Result<(), String> {
    let mut listed = Rules::new();
    for pattern in &response.resources {
        listed.extend(pattern.acls.iter().map(|acl| Rule {
            resource_type: pattern.resource_type,
            pattern_type: pattern.pattern_type,
            name: pattern.resource_name.clone(),
            principal: acl.principal.clone(),
            host: acl.host.clone(),
            operation: acl.operation,
            permission: acl.permission_type,
        }));
    }
    let applying: Rules =
        rules.iter().filter(|rule| rule.applies_to(Resource::Topic(OWN))).cloned().collect();
    match listed.symmetric_difference(&applying).next() {
        Some(rule) => Err(format!("the list of ACLs is wrong about {rule:?}")),
        None => Ok(()),
    }
}
