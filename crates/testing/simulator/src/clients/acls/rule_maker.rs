//! Creates and deletes random ACLs for the `tenant`. After each change it looks for effects of the tenant's refused
//! requests. Its first ACLs keep all other clients allowed, and deny the tenant everything on the sealed topic.

use actor::authorizer::Operation;
use actor::response_error::first_error;
use metadata::acl::{self, ALL, ALLOW, DENY, EVERY_PRINCIPAL, LITERAL, PREFIXED, WILDCARD};
use platform::Random;
use protocol::messages::create_acls_request::AclCreation;
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::messages::delete_acls_request::DeleteAclsFilter;
use protocol::messages::*;
use protocol::{ErrorCode, Request, Response};
use records::Batches;
use types::TopicIdPartition;

use super::probes::{self, NAMES, OWN, SEALED, SEALED_CONFIG, pick};
use super::{SHARE_GROUP, SUPER_USER};
use crate::clients::Program;
use crate::clients::exchange::Exchange;
use crate::clients::token_holder::HOLDER;
use crate::commands::{ClientContext, Reply};
use crate::invariants::access_rules::{Change, OTHER_HOSTS, Rule, Rules, TENANT, TENANT_HOSTS};
use crate::invariants::liveness::Progress;
use crate::model::Model;

const NAME: &str = "the maker of the tenant's ACLs";
const ANONYMOUS: &str = "User:ANONYMOUS";
/// No name of another client begins with one of these.
const PREFIXES: [&str; 5] = ["vault", "vault-", "vault-a", "vault-ab", "vault-n"];
/// With more ACLs than this, the next change deletes most of them.
const RULES_MAX: usize = 16;

#[derive(Clone, Copy, Debug, Default, PartialEq)]
enum Step {
    #[default]
    AllowOthers,
    CreateTopics,
    Change,
    DescribeTopics,
    DescribeConfigs,
    ReadRecords,
    ReadOffset,
}

#[derive(Default)]
pub struct RuleMaker {
    exchange: Exchange<Step>,
    next: Step,
    /// The change that is repeated until it is answered.
    change: Option<Change>,
    /// The ACLs that are never deleted.
    permanent: Rules,
    next_offset: i64,
}

fn on_everything(resource_type: i8, pattern_type: i8, name: &str, principal: &str, permission: i8) -> Rule {
    Rule {
        resource_type,
        pattern_type,
        name: name.into(),
        principal: principal.into(),
        host: "*".into(),
        operation: ALL,
        permission,
    }
}

/// The name that stands for all resources of a type.
fn widest_name(resource_type: i8) -> &'static str {
    if resource_type == acl::CLUSTER { acl::CLUSTER_NAME } else { WILDCARD }
}

/// A type that gets no ACL on `*` keeps resources without any ACL.
fn permanent_rules(random: &mut Random) -> Rules {
    let on_cluster = |principal, permission| {
        on_everything(acl::CLUSTER, LITERAL, acl::CLUSTER_NAME, principal, permission)
    };
    let mut rules = Rules::from([
        on_cluster(ANONYMOUS, ALLOW),
        // Delete on the cluster allows deleting every topic, whatever the topic's ACLs say.
        Rule { operation: Operation::Delete as i8, ..on_cluster(TENANT, DENY) },
        on_everything(acl::TOPIC, PREFIXED, PREFIXES[0], ANONYMOUS, ALLOW),
        on_everything(acl::TOPIC, LITERAL, SEALED, TENANT, DENY),
        on_everything(acl::GROUP, LITERAL, SHARE_GROUP, EVERY_PRINCIPAL, ALLOW),
        // Without any ACL on tokens, every client could describe all of them.
        on_everything(acl::DELEGATION_TOKEN, LITERAL, WILDCARD, ANONYMOUS, ALLOW),
    ]);
    for resource_type in [acl::TOPIC, acl::GROUP, acl::TRANSACTIONAL_ID] {
        if !random.one_in(3) {
            rules.insert(on_everything(resource_type, LITERAL, WILDCARD, ANONYMOUS, ALLOW));
        }
    }
    rules
}

fn draw_operation(random: &mut Random, resource_type: i8) -> i8 {
    use Operation::*;
    let operations: &[Operation] = match resource_type {
        _ if random.one_in(4) => return ALL,
        acl::TOPIC => &[Read, Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs],
        acl::GROUP => &[Read, Read, Delete, Describe, DescribeConfigs, AlterConfigs],
        acl::CLUSTER => {
            &[Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite]
        }
        acl::USER => &[CreateTokens, DescribeTokens],
        _ => &[Write, Describe],
    };
    pick(random, operations) as i8
}

impl RuleMaker {
    /// `None` if the ACL would lock other clients out.
    fn draw_rule(&self, random: &mut Random) -> Option<Rule> {
        let types =
            [acl::TOPIC, acl::TOPIC, acl::GROUP, acl::GROUP, acl::TRANSACTIONAL_ID, acl::CLUSTER, acl::USER];
        let resource_type = pick(random, &types);
        let widest = widest_name(resource_type);
        let (pattern_type, name) = match random.below(5) {
            // The holder needs no permission for its own tokens.
            0 | 1 if resource_type == acl::USER => (PREFIXED, &HOLDER[..HOLDER.len() - 2]),
            _ if resource_type == acl::USER => (LITERAL, HOLDER),
            choice if choice == 0 || resource_type == acl::CLUSTER => (LITERAL, widest),
            1 | 2 => (PREFIXED, pick(random, &PREFIXES)),
            _ if random.one_in(6) => (LITERAL, PREFIXES[0]),
            _ => (LITERAL, pick(random, &NAMES)),
        };
        let principal = pick(random, &[TENANT, TENANT, TENANT, TENANT, EVERY_PRINCIPAL, "User:tenant2"]);
        let hosts = if random.one_in(4) { OTHER_HOSTS } else { TENANT_HOSTS };
        let rule = Rule {
            resource_type,
            pattern_type,
            name: name.into(),
            principal: principal.into(),
            host: pick(random, &hosts).into(),
            operation: draw_operation(random, resource_type),
            permission: if random.one_in(4) { DENY } else { ALLOW },
        };
        let allows_others =
            self.permanent.contains(&on_everything(resource_type, LITERAL, widest, ANONYMOUS, ALLOW));
        let is_harmless = match name == widest {
            true => allows_others && principal != EVERY_PRINCIPAL,
            // Other clients list all topics.
            false => {
                !(resource_type == acl::TOPIC && principal == EVERY_PRINCIPAL && rule.permission == DENY)
            }
        };
        is_harmless.then_some(rule)
    }

    fn draw_change(&mut self, api: &mut ClientContext<'_>) -> Change {
        if self.next == Step::AllowOthers {
            self.permanent = permanent_rules(api.random);
            return Change::Create(self.permanent.clone());
        }
        let known = &api.model.permissions.rules;
        let mut removable = &known.current - &self.permanent;
        if removable.len() > RULES_MAX {
            removable.retain(|_| !api.random.one_in(3));
            return Change::Delete(removable);
        }
        let mut new = Rules::new();
        while new.len() < 10 {
            new.extend(self.draw_rule(api.random).filter(|rule| !known.requested.contains(rule)));
        }
        Change::Create(new)
    }

    /// The next request, its version, and the partition whose leader has to get it.
    fn request(&mut self, api: &mut ClientContext<'_>) -> (Request, i16, Option<TopicIdPartition>) {
        match self.next {
            Step::AllowOthers | Step::Change => {
                let change = self.change.take().unwrap_or_else(|| self.draw_change(api));
                api.log_line(|| format!("{NAME} sends {change:?}"));
                api.model.permissions.rules.on_change_sent(&change);
                (change_request(self.change.insert(change)), 1 + api.random.below(3) as i16, None)
            }
            Step::CreateTopics => {
                let topic = |name: &str| CreatableTopic {
                    name: name.into(),
                    num_partitions: 1,
                    replication_factor: api.model.nodes.min(3) as i16,
                    ..Default::default()
                };
                let topics = vec![topic(OWN), topic(SEALED)];
                (CreateTopicsRequest { topics, timeout_ms: 1000, validate_only: false }.into(), 7, None)
            }
            Step::DescribeTopics => (probes::metadata(Some(&[OWN, SEALED])), 12, None),
            Step::DescribeConfigs => (probes::describe_configs(acl::TOPIC, SEALED), 4, None),
            Step::ReadRecords => {
                let topic_id = api.model.permissions.rules.topic_id;
                let partition = topic_id.map(|topic_id| TopicIdPartition { topic_id, partition: 0 });
                (probes::fetch(OWN, self.next_offset), 12, partition)
            }
            Step::ReadOffset => (probes::offset_fetch(OWN, Some(OWN)), 8, api.model.partition_of_group(OWN)),
        }
    }

    fn check_records(&mut self, api: &ClientContext<'_>, response: &FetchResponse) -> Result<(), String> {
        for data in response.responses.iter().flat_map(|topic| &topic.partitions) {
            if data.error_code == ErrorCode::OffsetOutOfRange.code() {
                self.next_offset = 0;
            }
            let bytes = data.records.bytes().unwrap_or_default();
            for batch in Batches::new(&bytes).map_while(Result::ok).take_while(|one| one.verify_crc().is_ok())
            {
                self.next_offset = batch.next_offset().0;
                for value in batch.records(batch.payload()).flatten().filter_map(|record| record.value) {
                    let number = i64::from_be_bytes(value.try_into().expect("the tenant writes numbers"));
                    api.model.permissions.rules.check_number(number, "record")?;
                }
            }
        }
        Ok(())
    }

    fn check_effects(&mut self, api: &mut ClientContext<'_>, reply: &Reply) -> Result<(), String> {
        match &reply.response {
            Response::Metadata(response) => check_topics(api, reply.sent_at, response),
            Response::DescribeConfigs(response) => {
                let mut configs = response.results.iter().flat_map(|result| &result.configs);
                match configs.any(|config| config.value.as_deref() == Some(SEALED_CONFIG.1)) {
                    true => Err("the sealed topic has the config that the tenant was refused".to_owned()),
                    false => Ok(()),
                }
            }
            Response::Fetch(response) => self.check_records(api, response),
            Response::OffsetFetch(response) => {
                let topics = response.groups.iter().flat_map(|group| &group.topics);
                let mut offsets = topics.flat_map(|topic| &topic.partitions).map(|one| one.committed_offset);
                offsets.try_for_each(|offset| api.model.permissions.rules.check_number(offset, "offset"))
            }
            _ => Ok(()),
        }
    }
}

/// A broker that has the settled ACLs also has the topics, because they were created earlier.
fn check_topics(
    api: &mut ClientContext<'_>,
    sent_at: u64,
    response: &MetadataResponse,
) -> Result<(), String> {
    if api.machine.and_then(|machine| api.model.permissions.promised_rules(machine, sent_at)).is_none() {
        return Ok(());
    }
    for topic in &response.topics {
        if topic.partitions.len() != 1 {
            return Err(format!("a request that the tenant was refused has changed a topic: {topic:?}"));
        }
        if topic.name.as_deref() == Some(OWN) {
            api.model.permissions.rules.topic_id = Some(topic.topic_id);
        }
    }
    Ok(())
}

fn change_request(change: &Change) -> Request {
    let creation = |rule: &Rule| AclCreation {
        resource_type: rule.resource_type,
        resource_name: rule.name.clone(),
        resource_pattern_type: rule.pattern_type,
        principal: rule.principal.clone(),
        host: rule.host.clone(),
        operation: rule.operation,
        permission_type: rule.permission,
    };
    let filter = |rule: &Rule| DeleteAclsFilter {
        resource_type_filter: rule.resource_type,
        resource_name_filter: Some(rule.name.clone()),
        pattern_type_filter: rule.pattern_type,
        principal_filter: Some(rule.principal.clone()),
        host_filter: Some(rule.host.clone()),
        operation: rule.operation,
        permission_type: rule.permission,
    };
    match change {
        Change::Create(rules) => CreateAclsRequest { creations: rules.iter().map(creation).collect() }.into(),
        Change::Delete(rules) => DeleteAclsRequest { filters: rules.iter().map(filter).collect() }.into(),
    }
}

impl Program for RuleMaker {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.exchange.is_waiting() || api.model.producing_ended {
            return;
        }
        let (request, version, partition) = self.request(api);
        self.exchange.begin_connection();
        api.connect_to_leader(partition.as_slice());
        self.exchange.send(api, version, request, self.next);
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some(step) = self.exchange.answered(api, &reply, NAME) else { return };
        let found = self.check_effects(api, &reply);
        api.model.violations.extend(found.err());
        let error = first_error(&reply.response);
        if let Some(change) = self.change.take_if(|_| !error.is_error()) {
            api.model.permissions.rules.on_change_answered(api.now, &change);
            api.coverage.count("transition", "ACLs of the tenant changed");
        }
        self.next = match (step, error) {
            (Step::AllowOthers, ErrorCode::None) => Step::CreateTopics,
            (Step::CreateTopics, _) if has_both_topics(&reply.response) => Step::Change,
            (Step::Change, ErrorCode::None) => Step::DescribeTopics,
            (Step::DescribeTopics, _) => Step::DescribeConfigs,
            (Step::DescribeConfigs, _) => Step::ReadRecords,
            (Step::ReadRecords, _) => Step::ReadOffset,
            (Step::ReadOffset, _) => Step::Change,
            (step, _) => step,
        };
        api.close();
        self.exchange.on_closed();
        api.wake_in_about(if self.next == Step::ReadRecords { 400_000 } else { 30_000 });
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.exchange.on_closed();
        api.wake_in_about(50_000);
    }

    /// The operator checks that ACLs can be changed.
    fn progress(&self, _: &Model) -> Progress {
        Progress::Good
    }

    fn principal(&self) -> Option<&'static str> {
        Some(SUPER_USER)
    }

    fn name(&self) -> &'static str {
        NAME
    }
}

fn has_both_topics(response: &Response) -> bool {
    let exists = |code| matches!(ErrorCode::from(code), ErrorCode::None | ErrorCode::TopicAlreadyExists);
    matches!(response, Response::CreateTopics(response) if response.topics.iter().all(|one| exists(one.error_code)))
}
