//! Resources of type BROKER_LOGGER (8) in IncrementalAlterConfigs: the log levels of this node. A change lasts until
//! the node stops. The error messages are those of Kafka's `RuntimeLoggerManager`.

use std::sync::Arc;

use metadata::image::ConfigResource;
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::{ErrorCode, Request};

use super::alter_configs::{LocallyAnsweredResource, malformed};
use crate::config::NodeConfig;
use crate::event::{ActorId, Effect, Level, ShardId};
use crate::loggers::{LEVELS, Levels, Loggers, ROOT};
use crate::message::Message;

type Refusal = (ErrorCode, String);

const SET: i8 = 0;
const DELETE: i8 = 1;

/// Applies the requested log level changes and returns their results. The logger resources are removed from the
/// request, because they must not be forwarded to the controller. `own` is the actor that received the request, and
/// `loggers` are that actor's loggers.
pub fn alter_loggers(
    loggers: &mut Loggers,
    request: &mut Request,
    (own, node): (ActorId, &NodeConfig),
    effects: &mut Vec<Effect>,
) -> Vec<LocallyAnsweredResource> {
    let Request::IncrementalAlterConfigs(request) = request else { return Vec::new() };
    let (of_loggers, others) = std::mem::take(&mut request.resources)
        .into_iter()
        .partition::<Vec<_>, _>(|one| one.resource_type == ConfigResource::BROKER_LOGGER);
    request.resources = others;
    let mut answered = Vec::new();
    for resource in of_loggers {
        let changed = changed(loggers, (own, node), &resource);
        let (changed, error) = match changed {
            Ok(changed) => (Some(changed), None),
            Err(refusal) => (None, Some(refusal)),
        };
        if let Some(changed) = changed.filter(|_| !request.validate_only) {
            send_levels(&changed, &resource.configs, (own, node), effects);
            *loggers = changed;
        }
        let AlterConfigsResource { resource_type, resource_name: name, .. } = resource;
        answered.push(LocallyAnsweredResource { resource_type, name, error });
    }
    answered
}

/// Sends the new levels to the other actors and to the server, and logs them. This happens before the response is sent,
/// so the client sees the change even if its next request is handled by another thread.
fn send_levels(
    loggers: &Loggers,
    changes: &[AlterableConfig],
    (own, node): (ActorId, &NodeConfig),
    effects: &mut Vec<Effect>,
) {
    let levels = Arc::new(loggers.chosen().clone());
    let all = (0..node.shards).map(|id| ActorId::Shard(ShardId(id))).chain([ActorId::Quorum]);
    let message = |to| Effect::Send { to, message: Message::LogLevels(Arc::clone(&levels)) };
    effects.extend(all.filter(|to| *to != own).map(message));
    effects.push(Effect::LogLevels(Arc::clone(&levels)));
    for change in changes {
        let level = loggers.all().get(&*change.name).copied().unwrap_or_default();
        let text = format!("the log level of {} is now {level}", change.name);
        effects.push(Effect::Log { level: Level::Warning, text });
    }
}

/// Merges log levels that another actor has changed, and passes the result to the server. If two actors change levels
/// concurrently, each first sends the server only its own change. Both then merge the other's change and send again, so
/// the server ends up with both.
pub fn on_levels(loggers: &mut Loggers, levels: &Levels, effects: &mut Vec<Effect>) {
    if loggers.merge(levels) {
        effects.push(Effect::LogLevels(Arc::new(loggers.chosen().clone())));
    }
}

/// Returns the loggers as they are after applying the level changes in this resource.
fn changed(
    loggers: &Loggers,
    (own, node): (ActorId, &NodeConfig),
    resource: &AlterConfigsResource,
) -> Result<Loggers, Refusal> {
    let (name, node) = (&resource.resource_name, node.node_id.0);
    let refuse = |message: String| Err((ErrorCode::InvalidRequest, message));
    match name.parse::<i32>() {
        Ok(id) if id == node => {}
        Ok(id) => return refuse(format!("Unexpected node id. Expected {node}, but received {id}")),
        Err(_) => return refuse(format!("Node id must be an integer, but it is: {name}")),
    }
    let given = resource.configs.iter();
    let with_value =
        given.map(|config| (&config.name, config.value.is_some() || config.config_operation == DELETE));
    if let Some(message) = malformed(with_value) {
        return refuse(message);
    }
    let mut changed = loggers.clone();
    for config in &resource.configs {
        changed.set(&config.name, wanted(loggers, config)?, own);
    }
    Ok(changed)
}

/// Returns the new level for a logger, or `None` if the logger should inherit its parent's level.
fn wanted(loggers: &Loggers, config: &AlterableConfig) -> Result<Option<&'static str>, Refusal> {
    let name = &config.name;
    let exists = || match loggers.exists(name) {
        true => Ok(()),
        false => {
            let names: Vec<&str> = loggers.all().into_keys().collect();
            let message = format!("Logger {name} does not exist! Loggers are {}", names.join(", "));
            Err((ErrorCode::InvalidConfig, message))
        }
    };
    let invalid = |message: String| Err((ErrorCode::InvalidRequest, message));
    match config.config_operation {
        SET => {
            exists()?;
            let level = config.value.as_deref().unwrap_or_default();
            let known = LEVELS.iter().copied().find(|known| *known == level);
            known.map(Some).ok_or_else(|| {
                let levels = LEVELS.join(", ");
                let message = format!(
                    "Cannot set the log level of {name} to {level} as it is not a supported log level. Valid log levels \
                     are {levels}"
                );
                (ErrorCode::InvalidConfig, message)
            })
        }
        DELETE => {
            exists()?;
            if **name == *ROOT {
                return invalid(format!("Removing the log level of the {ROOT} logger is not allowed"));
            }
            Ok(None)
        }
        2 => invalid("APPEND operation is not allowed for the BROKER_LOGGER resource".to_owned()),
        3 => invalid("SUBTRACT operation is not allowed for the BROKER_LOGGER resource".to_owned()),
        other => {
            invalid(format!("Unknown operation type {other} is not allowed for the BROKER_LOGGER resource"))
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use protocol::Str;
    use protocol::messages::IncrementalAlterConfigsRequest;
    use types::NodeId;

    use super::*;
    use crate::config::{Limits, Settings};

    const ACTORS: [ActorId; 3] = [ActorId::Shard(ShardId(0)), ActorId::Shard(ShardId(1)), ActorId::Quorum];

    fn node() -> NodeConfig {
        NodeConfig {
            node_id: NodeId(1),
            cluster_id: "AAAAAAAAAAAAAAAAAAAAAw".into(),
            is_broker: true,
            is_controller: true,
            rack: None,
            listeners: Vec::new(),
            log_directories: Vec::new(),
            unusable_log_directories: Vec::new(),
            metadata_log_directory: PathBuf::new(),
            shards: 2,
            properties: Arc::default(),
            settings: Settings::default(),
            limits: Limits::default(),
        }
    }

    fn request(changes: &[(&str, &str)]) -> Request {
        let configs = changes.iter().map(|(name, level)| AlterableConfig {
            name: Str::from(*name),
            config_operation: SET,
            value: Some(Str::from(*level)),
        });
        let resource = AlterConfigsResource {
            resource_type: ConfigResource::BROKER_LOGGER,
            resource_name: "1".into(),
            configs: configs.collect(),
        };
        IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false }.into()
    }

    #[test]
    fn simultaneous_changes_by_two_actors_are_merged() {
        let node = node();
        let mut loggers = ACTORS.map(|_| Loggers::default());
        let mut messages = Vec::new();
        let mut told = None;
        for (asked, changes) in [
            (0, [("kafka.server", "DEBUG"), ("root", "INFO")]),
            (1, [("kafka.network", "TRACE"), ("root", "ERROR")]),
        ] {
            let mut effects = Vec::new();
            let own = (ACTORS[asked], &node);
            let answered = alter_loggers(&mut loggers[asked], &mut request(&changes), own, &mut effects);
            assert!(answered[0].error.is_none(), "{answered:?}");
            messages.extend(effects);
        }
        for effect in messages {
            let Effect::Send { to, message: Message::LogLevels(levels) } = effect else { continue };
            let index = ACTORS.iter().position(|actor| *actor == to).unwrap();
            let mut effects = Vec::new();
            on_levels(&mut loggers[index], &levels, &mut effects);
            told = effects.pop().or(told);
        }
        let Some(Effect::LogLevels(told)) = told else { panic!("{told:?}") };
        for loggers in &loggers {
            assert_eq!(loggers.chosen(), &*told);
            let all = loggers.all();
            assert_eq!((all["kafka.server"], all["kafka.network"], all["root"]), ("DEBUG", "TRACE", "ERROR"));
        }
    }
}
