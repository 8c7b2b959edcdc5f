//! The events that say who has changed the cluster's metadata: one for each resource that a response confirms. The value
//! of a config is shown only if its definition rules out a secret.

use std::collections::BTreeMap;

use actor::cluster_event::{EventKind, Quoted, Subject, examples, list_examples};
use actor::response_error::first_error;
use actor::turn::Turn;
use metadata::acl::{describe_entry, describe_pattern};
use metadata::configs::{Kind, Scope, lookup};
use metadata::controller::acl_record;
use metadata::image::ConfigResource;
use protocol::extensions::pseudo_brokers::{BALANCER, MIRRORS};
use protocol::messages::create_acls_request::AclCreation;
use protocol::{ErrorCode, Request, Response, Str};
use text::plural;
use types::Uuid;

use super::audit::as_creation;

/// The operations of IncrementalAlterConfigs.
const SET: i8 = 0;
const DELETE: i8 = 1;
const APPEND: i8 = 2;
const KEYS_MAX: usize = 30;

/// A config in a request: its name, its operation and its value.
type Alteration<'a> = (&'a Str, i8, Option<&'a Str>);

struct Reporter<'a, 'b> {
    sender: &'a str,
    turn: &'a mut Turn<'b>,
}

pub(super) fn report(sender: &str, request: &Request, response: &Response, turn: &mut Turn<'_>) {
    let mut reporter = Reporter { sender, turn };
    reporter.topics(request, response);
    reporter.configs(request, response);
    reporter.quotas(request, response);
    reporter.security(request, response);
    reporter.partitions(request, response);
    reporter.nodes(request, response);
}

/// Whether a request with this result may have changed something. The records of a controller that has lost its
/// leadership can still be committed.
fn may_have_effect(error_code: i16) -> bool {
    matches!(
        ErrorCode::from(error_code),
        ErrorCode::None | ErrorCode::NotController | ErrorCode::RequestTimedOut
    )
}

impl Reporter<'_, '_> {
    /// `action` begins with a past participle.
    fn add(&mut self, kind: EventKind, subject: Option<Subject>, error_code: i16, action: &str) {
        let text = match ErrorCode::from(error_code) {
            ErrorCode::None => format!("{} {action}", self.sender),
            error if may_have_effect(error_code) => {
                format!("{} may have {action}. The response was {}", self.sender, error.name())
            }
            _ => return,
        };
        self.turn.report_about(subject.into_iter().collect(), kind, text);
    }

    fn topics(&mut self, request: &Request, response: &Response) {
        match (request, response) {
            (Request::CreateTopics(request), Response::CreateTopics(reply)) => {
                // The sizes are those of the request, because not every version of the response has them.
                let asked: BTreeMap<_, _> = request.topics.iter().map(|topic| (&topic.name, topic)).collect();
                for topic in &reply.topics {
                    let Some(wanted) = asked.get(&topic.name) else { continue };
                    let mut action = format!("created topic {}", Quoted(&topic.name));
                    if wanted.num_partitions > 0 {
                        action += &format!(" with {}", plural(wanted.num_partitions, "partition"));
                    }
                    if wanted.replication_factor > 0 {
                        action += &format!(", replication factor {}", wanted.replication_factor);
                    }
                    self.add(
                        EventKind::TopicCreated,
                        Some(Subject::topic(&topic.name)),
                        topic.error_code,
                        &action,
                    );
                }
            }
            (_, Response::DeleteTopics(reply)) => {
                for topic in &reply.responses {
                    let name = topic.name.clone().unwrap_or_else(|| topic.topic_id.to_string().into());
                    let action = format!("deleted topic {}", Quoted(&name));
                    self.add(EventKind::TopicDeleted, Some(Subject::topic(&name)), topic.error_code, &action);
                }
            }
            (Request::CreatePartitions(request), Response::CreatePartitions(reply)) => {
                let counts: BTreeMap<_, _> =
                    request.topics.iter().map(|topic| (&topic.name, topic.count)).collect();
                for topic in &reply.results {
                    let Some(count) = counts.get(&topic.name) else { continue };
                    let action = format!("raised the partitions of topic {} to {count}", Quoted(&topic.name));
                    let subject = Some(Subject::topic(&topic.name));
                    self.add(EventKind::PartitionsAdded, subject, topic.error_code, &action);
                }
            }
            _ => {}
        }
    }

    fn configs(&mut self, request: &Request, response: &Response) {
        // This is a macro because the two APIs have the same fields but different types.
        macro_rules! add_each {
            ($request:expr, $reply:expr, $verb:literal, $operation:expr) => {{
                let resources = $request.resources.iter();
                let asked: BTreeMap<_, _> =
                    resources.map(|one| ((one.resource_type, &one.resource_name), &one.configs)).collect();
                for result in &$reply.responses {
                    let resource = (result.resource_type, &result.resource_name);
                    let Some(configs) = asked.get(&resource) else { continue };
                    let configs = configs
                        .iter()
                        .map(|config| (&config.name, $operation(config), config.value.as_ref()));
                    self.add_configs($verb, resource, &configs.collect::<Vec<_>>(), result.error_code);
                }
            }};
        }
        match (request, response) {
            (Request::AlterConfigs(request), Response::AlterConfigs(reply)) => {
                add_each!(request, reply, "replaced all", |_| SET)
            }
            (Request::IncrementalAlterConfigs(request), Response::IncrementalAlterConfigs(reply)) => {
                use protocol::messages::incremental_alter_configs_request::AlterableConfig;
                add_each!(request, reply, "changed the", |config: &AlterableConfig| config.config_operation)
            }
            _ => {}
        }
    }

    fn add_configs(
        &mut self,
        verb: &str,
        (resource_type, name): (i8, &Str),
        configs: &[Alteration<'_>],
        error_code: i16,
    ) {
        let (owner, subject) = match (resource_type, name.as_str()) {
            (ConfigResource::TOPIC, _) => {
                (format!("topic {}", Quoted(name)), Some(Subject::TopicConfigs(name.to_string())))
            }
            (ConfigResource::GROUP, _) => {
                (format!("group {}", Quoted(name)), Some(Subject::GroupConfigs(name.to_string())))
            }
            (ConfigResource::BROKER, "") => ("all brokers".to_owned(), None),
            (ConfigResource::BROKER, BALANCER) => ("the balancer".to_owned(), None),
            (ConfigResource::BROKER, MIRRORS) => ("the mirrors".to_owned(), None),
            (ConfigResource::BROKER, _) => (format!("broker {}", Quoted(name)), None),
            _ => (format!("the client metrics {}", Quoted(name)), None),
        };
        let shown = configs.iter().take(KEYS_MAX).map(|config| describe_alteration(resource_type, *config));
        let list = if configs.is_empty() { "none".to_owned() } else { list_examples(shown, configs.len()) };
        self.add(
            EventKind::ConfigChanged,
            subject,
            error_code,
            &format!("{verb} configs of {owner}: {list}"),
        );
    }

    fn quotas(&mut self, request: &Request, response: &Response) {
        let (Request::AlterClientQuotas(request), Response::AlterClientQuotas(reply)) = (request, response)
        else {
            return;
        };
        // The response may have the parts of an entity in another order.
        macro_rules! entity {
            ($entry:expr) => {
                BTreeMap::from_iter($entry.entity.iter().map(|part| (&part.entity_type, &part.entity_name)))
            };
        }
        let asked: BTreeMap<_, _> =
            request.entries.iter().map(|entry| (entity!(entry), &entry.ops)).collect();
        for result in &reply.entries {
            let entity = entity!(result);
            let Some(operations) = asked.get(&entity) else { continue };
            let parts = entity.iter().map(|(kind, name)| match name {
                Some(name) => format!("{} {}", Key(kind), Quoted(name)),
                None => format!("the default {}", Key(kind)),
            });
            let changes = operations.iter().take(KEYS_MAX).map(|operation| match operation.remove {
                true => format!("{} removed", Key(&operation.key)),
                false => format!("{}={}", Key(&operation.key), operation.value),
            });
            let action = format!(
                "changed the quotas of {}: {}",
                parts.collect::<Vec<_>>().join(" with "),
                list_examples(changes, operations.len())
            );
            self.add(EventKind::ConfigChanged, None, result.error_code, &action);
        }
    }

    fn security(&mut self, request: &Request, response: &Response) {
        match (request, response) {
            (Request::CreateAcls(request), Response::CreateAcls(reply)) => {
                for (acl, result) in request.creations.iter().zip(&reply.results) {
                    self.add_acl("created", acl, result.error_code);
                }
            }
            (_, Response::DeleteAcls(reply)) => {
                for filter in &reply.filter_results {
                    for acl in &filter.matching_acls {
                        self.add_acl("deleted", &as_creation(acl), filter.error_code);
                    }
                }
            }
            (Request::AlterUserScramCredentials(request), Response::AlterUserScramCredentials(reply)) => {
                let mut verbs: BTreeMap<_, _> =
                    request.deletions.iter().map(|one| (&one.name, "deleted")).collect();
                verbs.extend(request.upsertions.iter().map(|one| (&one.name, "set")));
                for result in &reply.results {
                    let Some(verb) = verbs.get(&result.user) else { continue };
                    let action = format!("{verb} a SCRAM credential of user {}", Quoted(&result.user));
                    self.add(EventKind::UserChanged, None, result.error_code, &action);
                }
            }
            _ => {}
        }
    }

    fn add_acl(&mut self, verb: &str, acl: &AclCreation, error_code: i16) {
        let acl = acl_record(acl, Uuid::ZERO);
        let action = format!(
            "{verb} the ACL {} on {}",
            Quoted(&describe_entry(&acl)),
            Quoted(&describe_pattern(&acl))
        );
        self.add(EventKind::AclChanged, None, error_code, &action);
    }

    fn partitions(&mut self, request: &Request, response: &Response) {
        match (request, response) {
            (Request::ElectLeaders(request), Response::ElectLeaders(reply)) => {
                let kind = if request.election_type == 0 { "preferred" } else { "unclean" };
                for topic in &reply.replica_election_results {
                    let results = topic.partition_result.iter().map(|one| (one.partition_id, one.error_code));
                    self.add_partitions(
                        &format!("elected {kind} leaders for"),
                        &topic.topic,
                        results.collect(),
                    );
                }
            }
            (_, Response::AlterPartitionReassignments(reply)) => {
                for topic in &reply.responses {
                    let results = topic.partitions.iter().map(|one| (one.partition_index, one.error_code));
                    self.add_partitions(
                        "started or cancelled the reassignment of",
                        &topic.name,
                        results.collect(),
                    );
                }
            }
            _ => {}
        }
    }

    /// `results` has the index and the error code of each partition.
    fn add_partitions(&mut self, action: &str, topic: &Str, mut results: Vec<(i32, i16)>) {
        results.retain(|(_, error_code)| may_have_effect(*error_code));
        let Some(&(_, error_code)) = results.first() else { return };
        let indexes =
            list_examples(examples(&results).iter().map(|(index, _)| index.to_string()), results.len());
        let action =
            format!("{action} {} of topic {}: {indexes}", plural(results.len(), "partition"), Quoted(topic));
        self.add(EventKind::ClusterChanged, Some(Subject::topic(topic)), error_code, &action);
    }

    fn nodes(&mut self, request: &Request, response: &Response) {
        let action = match request {
            Request::UnregisterBroker(request) => format!("unregistered broker {}", request.broker_id),
            Request::UnregisterController(request) => {
                format!("unregistered controller {}", request.controller_id)
            }
            Request::AddRaftVoter(request) => format!("added node {} to the quorum", request.voter_id),
            Request::RemoveRaftVoter(request) => format!("removed node {} from the quorum", request.voter_id),
            Request::UpdateFeatures(request) => {
                let updates = request.feature_updates.iter().take(KEYS_MAX);
                let levels =
                    updates.map(|update| format!("{}={}", Key(&update.feature), update.max_version_level));
                format!("changed features: {}", list_examples(levels, request.feature_updates.len()))
            }
            _ => return,
        };
        self.add(EventKind::ClusterChanged, None, first_error(response).code(), &action);
    }
}

/// The name of a config. It is quoted only if it does not look like one.
struct Key<'a>(&'a str);

impl std::fmt::Display for Key<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        const PLAIN_BYTES_MAX: usize = 200;
        let is_plain = self.0.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
        if is_plain && self.0.len() <= PLAIN_BYTES_MAX { f.write_str(self.0) } else { Quoted(self.0).fmt(f) }
    }
}

fn describe_alteration(resource_type: i8, (name, operation, value): Alteration<'_>) -> String {
    let key = Key(name);
    match (operation, value) {
        (DELETE, _) => format!("{key} removed"),
        (_, Some(value)) if is_public(resource_type, name) => match operation {
            SET => format!("{key}={}", Key(value)),
            APPEND => format!("{key}+={}", Key(value)),
            _ => format!("{key}-={}", Key(value)),
        },
        _ => key.to_string(),
    }
}

/// A broker's texts can hold a secret without being declared as a password, for example in a URL.
fn is_public(resource_type: i8, name: &str) -> bool {
    let Some(scope) = Scope::from_wire(resource_type) else { return false };
    lookup(scope, name).is_some_and(|definition| match definition.kind {
        Kind::Password => false,
        Kind::String | Kind::List | Kind::Class => matches!(scope, Scope::Topic | Scope::Group),
        Kind::Boolean | Kind::Int | Kind::Short | Kind::Long | Kind::Double => true,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_shown_only_if_it_cannot_be_a_secret() {
        let (topic, broker) = (ConfigResource::TOPIC, ConfigResource::BROKER);
        for (resource_type, name, operation, value, expected) in [
            (topic, "retention.ms", SET, "1000", "retention.ms=1000"),
            (topic, "retention.ms", DELETE, "", "retention.ms removed"),
            (topic, "cleanup.policy", APPEND, "compact", "cleanup.policy+=compact"),
            (topic, "cleanup.policy", 3, "a\nb", r#"cleanup.policy-="a\nb""#),
            (topic, "un\nknown", SET, "secret", r#""un\nknown""#),
            (broker, "log.retention.ms", SET, "-1", "log.retention.ms=-1"),
            (broker, "ssl.key.password", SET, "123456", "ssl.key.password"),
            (
                broker,
                "listener.name.a.plain.sasl.jaas.config",
                SET,
                "secret",
                "listener.name.a.plain.sasl.jaas.config",
            ),
            (
                broker,
                "sasl.oauthbearer.jwks.endpoint.url",
                SET,
                "https://a:secret@b",
                "sasl.oauthbearer.jwks.endpoint.url",
            ),
        ] {
            let alteration = (&Str::from(name), operation, Some(&Str::from(value)));
            assert_eq!(describe_alteration(resource_type, alteration), expected);
        }
    }
}
