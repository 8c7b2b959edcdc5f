//! Only its mirror changes the partitions and the copied configs of a copy, and only until the mirror ends. The mirror
//! would undo another client's change, but a shorter retention has deleted records by then, and a partition stays.

use actor::authorizer::{Operation, Resource};
use actor::requests::alter_configs::{LocallyAnsweredResource, add_local_answers};
use metadata::configs::Properties;
use metadata::image::{ConfigResource, MetadataImage};
use mirror_rules::keys::TOPIC_PROPERTIES_EXCLUDE;
use mirror_rules::state::Phase;
use mirror_rules::topic_configs::{EXCLUDED_BY_DEFAULT, TIERING_ENABLE, is_local};
use protocol::messages::CreatePartitionsResponse;
use protocol::messages::create_partitions_response::CreatePartitionsTopicResult;
use protocol::{ErrorCode, Request, Response, Str};

use super::authorization::Principal;

/// The operations of IncrementalAlterConfigs.
const SET: i8 = 0;
const DELETE: i8 = 1;

/// The name of a config that a request changes, and its new value if the request sets one.
type ConfigChange<'a> = (&'a str, Option<&'a str>);

struct Guard<'a> {
    image: &'a MetadataImage,
    principal: &'a Principal,
}

/// Removes the topics that this client must not change from the request, and returns their errors.
pub(crate) fn take_refused(
    request: &mut Request,
    principal: &Principal,
    image: &MetadataImage,
) -> Option<Response> {
    let guard = Guard { image, principal };
    let mut refused = Vec::new();
    let mut keep = |name: &Str, outcome: Result<(), String>| {
        outcome.map_err(|text| refused.push((name.clone(), text))).is_ok()
    };
    let response = match request {
        Request::CreatePartitions(request) => {
            request.topics.retain(|topic| keep(&topic.name, guard.check_partitions(&topic.name)));
            return partition_errors(refused);
        }
        Request::AlterConfigs(request) => {
            request.resources.retain(|resource| {
                let topic = &resource.resource_name;
                let current = guard.configs_of(topic);
                let given = resource.configs.iter().map(|config| (&*config.name, config.value.as_deref()));
                let omitted = current.keys().filter(|name| given.clone().all(|(other, _)| other != *name));
                let all = given.clone().chain(omitted.map(|name| (name.as_str(), None)));
                let changes = all.filter(|change| differs(current, *change));
                resource.resource_type != ConfigResource::TOPIC
                    || keep(topic, guard.check_configs(topic, changes))
            });
            Response::AlterConfigs(Default::default())
        }
        Request::IncrementalAlterConfigs(request) => {
            request.resources.retain(|resource| {
                let topic = &resource.resource_name;
                let current = guard.configs_of(topic);
                let changes = resource.configs.iter().filter_map(|config| {
                    let change = match config.config_operation {
                        SET => (&*config.name, config.value.as_deref()),
                        DELETE => (&*config.name, None),
                        _ => return Some((&*config.name, None)),
                    };
                    differs(current, change).then_some(change)
                });
                resource.resource_type != ConfigResource::TOPIC
                    || keep(topic, guard.check_configs(topic, changes))
            });
            Response::IncrementalAlterConfigs(Default::default())
        }
        _ => return None,
    };
    let result = |(name, text)| LocallyAnsweredResource {
        resource_type: ConfigResource::TOPIC,
        name,
        error: Some((ErrorCode::PolicyViolation, text)),
    };
    (!refused.is_empty()).then(|| add_local_answers(response, refused.into_iter().map(result).collect()))
}

/// Tools that manage topics send all configs again, which does no harm.
fn differs(current: &Properties, (name, value): ConfigChange<'_>) -> bool {
    current.get(name).map(String::as_str) != value
}

fn partition_errors(refused: Vec<(Str, String)>) -> Option<Response> {
    let result = |(name, text): (Str, String)| CreatePartitionsTopicResult {
        name,
        error_code: ErrorCode::PolicyViolation.code(),
        error_message: Some(text.into()),
    };
    let results: Vec<_> = refused.into_iter().map(result).collect();
    (!results.is_empty()).then(|| CreatePartitionsResponse { results, ..Default::default() }.into())
}

impl Guard<'_> {
    fn configs_of(&self, topic: &str) -> &Properties {
        self.image.properties(&ConfigResource::topic(topic))
    }

    /// The mirror whose copy this client must leave alone. Fails for a service that has not learned of the mirror's end.
    fn protecting_mirror(&self, topic: &str) -> Result<Option<String>, String> {
        let Some(entry) = self.image.topics.id(topic).and_then(|id| self.image.mirrors().topic(id)) else {
            return Ok(None);
        };
        let is_service = self.principal.client_id.as_deref() == Some(mirror_rules::CLIENT_ID)
            && self.principal.access().allows(Operation::Alter, Resource::Cluster);
        let has_ended = entry.phase >= Phase::Stopping;
        if is_service && has_ended {
            return Err(format!("The mirror of {topic} has ended."));
        }
        Ok((!is_service && !has_ended).then_some(entry.mirror))
    }

    fn check_partitions(&self, topic: &str) -> Result<(), String> {
        let Some(mirror) = self.protecting_mirror(topic)? else { return Ok(()) };
        Err(format!("The topic {topic} is a copy of the mirror {mirror}. Add the partitions in the source."))
    }

    fn check_configs<'a>(
        &self,
        topic: &str,
        changes: impl Iterator<Item = ConfigChange<'a>>,
    ) -> Result<(), String> {
        let Some(mirror) = self.protecting_mirror(topic)? else { return Ok(()) };
        let list =
            self.image.mirrors().setting(&mirror, TOPIC_PROPERTIES_EXCLUDE).unwrap_or(EXCLUDED_BY_DEFAULT);
        // The service reports an invalid pattern.
        let excluded: Vec<_> =
            list.split(',').flat_map(|pattern| text::pattern::whole(pattern.trim())).collect();
        for (name, value) in changes {
            let remedy = match name {
                _ if excluded.iter().any(|pattern| pattern.is_match(name)) => continue,
                TIERING_ENABLE if !value.is_some_and(|value| value.trim().eq_ignore_ascii_case("true")) => {
                    "Turning tiering off would delete its remote records. To do it anyway,"
                }
                _ if is_local(name) => continue,
                _ => "Change the config in the source, or",
            };
            return Err(format!(
                "The topic {topic} is a copy of the mirror {mirror}. {remedy} first run: \
                 barnabas mirror alter {mirror} --config '{TOPIC_PROPERTIES_EXCLUDE}={list},{name}'"
            ));
        }
        Ok(())
    }
}
