//! `/connectors`. Each config leaves with its secrets masked, also one that a leader on the JVM has answered. A mask that
//! comes back stands for the stored secret. The only exception is `rest.show.secrets`, in `info_for_caller`.

use std::collections::BTreeMap;

use client::Properties;
use connect_cluster::{Error, Herder, Signature, TargetState};
use connect_worker::{check_config_size, unmasked_name};
use gateway::ConnectUse;
use serde_json::{Map, Value, json};

use super::call::{Call, Outcome, answer};
use super::peers::signature_of;
use super::routes::Action;
use super::{Api, bodies};

/// What a caller sees of a config without the right to see configs. The console shows these to the same callers.
const STATE_KEYS: [&str; 5] = [
    "name",
    "connector.class",
    "consumer.override.group.id",
    "errors.deadletterqueue.topic.name",
    "errors.deadletterqueue.context.headers.enable",
];

pub async fn list(api: &Api, herder: &Herder, call: &Call) -> Outcome {
    let (names, expansions) = (herder.connectors().await?, call.parameters("expand"));
    if expansions.is_empty() {
        return answer(200, names);
    }
    let sees_configs = api.allows(&call.head, ConnectUse::Configs).await?;
    let mut all = Map::new();
    for name in names {
        match expanded(herder, &name, &expansions, sees_configs).await {
            Ok(parts) => drop(all.insert(name, parts)),
            // The connector has just been created or deleted.
            Err(error) if error.status() == 404 => {}
            Err(error) => return Err(error),
        }
    }
    answer(200, all)
}

async fn expanded(
    herder: &Herder,
    name: &str,
    expansions: &[String],
    sees_configs: bool,
) -> Result<Value, Error> {
    let mut parts = json!({});
    if expansions.iter().any(|it| it == "info") {
        parts["info"] = info(herder, name, sees_configs).await?;
    }
    if expansions.iter().any(|it| it == "status") {
        parts["status"] = json!(herder.connector_status(name).await?);
        mask_traces(herder, name, &mut parts["status"], sees_configs).await?;
    }
    Ok(parts)
}

async fn info(herder: &Herder, name: &str, sees_configs: bool) -> Result<Value, Error> {
    let mut info = herder.connector_info(name).await?;
    info.config = herder.worker().masked(&info.config, &info.config);
    if !sees_configs {
        info.config.retain(|key, _| STATE_KEYS.contains(&key.as_str()));
    }
    Ok(json!(info))
}

/// Terraform's provider waits after each change until it reads the config that it has sent, so it needs the secrets.
async fn info_for_caller(api: &Api, herder: &Herder, call: &Call, name: &str) -> Result<Value, Error> {
    if api.shows_secrets && api.allows(&call.head, ConnectUse::Control).await? {
        return Ok(json!(herder.connector_info(name).await?));
    }
    info(herder, name, api.allows(&call.head, ConnectUse::Configs).await?).await
}

pub async fn create(api: &Api, herder: &Herder, call: &Call) -> Outcome {
    let new = bodies::new_connector(&call.json()?)?;
    check_config_size(&new.config)?;
    check_paths(herder, &new.config, &stored_config(herder, &new.name).await?).await?;
    let mut body = json!({"name": new.name, "config": new.config});
    match new.initial_state {
        Some(TargetState::Paused) => body["initial_state"] = json!("PAUSED"),
        Some(TargetState::Stopped) => body["initial_state"] = json!("STOPPED"),
        Some(TargetState::Started) | None => {}
    }
    let created = herder.create_connector(&new.name, new.config.clone(), new.initial_state).await;
    let change = Change { api, herder, call, config: new.config };
    change.finish(created.and_then(|info| answer(201, info)), &body).await
}

/// The stored config of a connector, or nothing if it does not exist.
pub async fn stored_config(herder: &Herder, name: &str) -> Result<Properties, Error> {
    match herder.connector_info(name).await {
        Err(error) if error.status() == 404 => Ok(Properties::new()),
        found => Ok(found?.config),
    }
}

async fn check_paths(herder: &Herder, config: &Properties, stored: &Properties) -> Result<(), Error> {
    match herder.worker().refused_paths(config, stored).await?.pop() {
        Some(refusal) => Err(Error::new(400, refusal.message)),
        None => Ok(()),
    }
}

async fn put(api: &Api, herder: &Herder, call: &Call, name: &str) -> Outcome {
    let config = bodies::named_config(&call.json()?, name)?;
    check_config_size(&config)?;
    let stored = stored_config(herder, name).await?;
    let config = herder.worker().unmasked(&config, &stored);
    check_paths(herder, &config, &stored).await?;
    let (put, body) = (herder.put_connector(name, config.clone()).await, json!(config));
    let outcome = put.and_then(|(is_new, info)| answer(if is_new { 201 } else { 200 }, info));
    Change { api, herder, call, config }.finish(outcome, &body).await
}

async fn patch(api: &Api, herder: &Herder, call: &Call, name: &str) -> Outcome {
    let json = call.json()?;
    let stored = stored_config(herder, name).await?;
    let given = bodies::config(&json)?;
    check_config_size(&given)?;
    given.get("name").map_or(Ok(()), |included| bodies::check_name(included, name))?;
    let unmasked = herder.worker().unmasked(&given, &stored);
    let named = bodies::patch(&json)?.into_iter().map(|(key, value)| (unmasked_name(&key, &stored), value));
    let mut patch: BTreeMap<_, _> = named.collect();
    // The leader keeps the value of a key that the patch lacks.
    patch.retain(|key, value| value.as_ref() == unmasked.get(key));
    let mut config = stored.clone();
    config.extend(unmasked);
    check_paths(herder, &config, &stored).await?;
    let outcome = herder.patch_connector(name, patch.clone()).await.and_then(|info| answer(200, info));
    Change { api, herder, call, config }.finish(outcome, &json!(patch)).await
}

/// A request that changes a config.
struct Change<'a> {
    api: &'a Api,
    herder: &'a Herder,
    call: &'a Call,
    /// The new config, with its secrets.
    config: Properties,
}

impl Change<'_> {
    /// Sends `body` to the leader if `outcome` asks for that, and removes the secrets from the answer.
    async fn finish(&self, outcome: Outcome, body: &Value) -> Outcome {
        let outcome = match outcome {
            Err(Error::Forward(Some(url))) => {
                self.api.peers.forward(self.call, &url, body.to_string().into()).await
            }
            outcome => outcome,
        };
        let mut answer = outcome.map_err(|error| self.without_secrets(&error))?;
        if self.call.needs_kafkas_fields()
            && let Some(members) = answer.body.as_object_mut()
        {
            members.shift_remove("warnings");
        }
        if let Some(config) = answer.body.get_mut("config") {
            let plain = bodies::config(config).unwrap_or_default();
            *config = json!(self.herder.worker().masked(&plain, &plain));
        }
        Ok(answer)
    }

    /// Kafka quotes a config as `{key=value, ...}`, and a wrong value as `Invalid value VALUE for`.
    fn without_secrets(&self, error: &Error) -> Error {
        let mut message = error.to_string();
        for (key, mask) in self.herder.worker().masked(&self.config, &self.config) {
            if let Some(secret) = self.config.get(&key).filter(|secret| **secret != mask) {
                message = message.replace(&format!("{key}={secret}"), &format!("{key}={mask}"));
                message = message.replace(&format!("value {secret} for"), &format!("value {mask} for"));
            }
        }
        Error::new(error.status(), message)
    }
}

pub async fn act(api: &Api, herder: &Herder, call: &Call, name: &str, action: Action) -> Outcome {
    let mut answer = match act_here(api, herder, call, name, action).await {
        Err(Error::Forward(Some(url))) => api.peers.forward(call, &url, call.body.clone()).await?,
        outcome => outcome?,
    };
    if matches!(action, Action::Status | Action::TaskStatus(_) | Action::Restart) {
        // A restart has needed a higher right.
        let sees_configs = action == Action::Restart || api.allows(&call.head, ConnectUse::Configs).await?;
        mask_traces(herder, name, &mut answer.body, sees_configs).await?;
    }
    Ok(answer)
}

/// Masks the connector's secrets in the traces of a status, because a worker on the JVM does not. A trace, a warning
/// or the cause of a retry may quote a config, so it needs the same right.
async fn mask_traces(
    herder: &Herder,
    name: &str,
    status: &mut Value,
    sees_configs: bool,
) -> Result<(), Error> {
    if !sees_configs {
        remove_traces(status);
    }
    let mut found = Vec::new();
    traces(status, &mut found);
    if found.is_empty() {
        return Ok(());
    }
    herder.worker().mask_texts(&stored_config(herder, name).await?, found);
    Ok(())
}

fn remove_traces(status: &mut Value) {
    match status {
        Value::Object(members) => {
            members.shift_remove("trace");
            members.shift_remove("cause");
            // An id is a digest of the text.
            members.shift_remove("warning_ids");
            for name in ["warnings", "acknowledged_warnings"] {
                if let Some(Value::Array(warnings)) = members.get_mut(name) {
                    warnings.fill(json!("[hidden]"));
                }
            }
            members.values_mut().for_each(remove_traces);
        }
        Value::Array(tasks) => tasks.iter_mut().for_each(remove_traces),
        _ => {}
    }
}

fn traces<'a>(status: &'a mut Value, found: &mut Vec<&'a mut String>) {
    for (key, value) in status.as_object_mut().into_iter().flatten() {
        match value {
            Value::String(text) => found.extend((key == "trace").then_some(text)),
            Value::Array(tasks) => tasks.iter_mut().for_each(|task| traces(task, found)),
            connector => traces(connector, found),
        }
    }
}

async fn act_here(api: &Api, herder: &Herder, call: &Call, name: &str, action: Action) -> Outcome {
    match action {
        Action::Info => answer(200, info_for_caller(api, herder, call, name).await?),
        Action::Config => answer(200, &info_for_caller(api, herder, call, name).await?["config"]),
        Action::Put => put(api, herder, call, name).await,
        Action::Patch => patch(api, herder, call, name).await,
        Action::Delete => answer(204, herder.delete_connector(name).await?),
        Action::Status => answer(200, herder.connector_status(name).await?),
        Action::Topics | Action::ResetTopics => topics(herder, name, action == Action::ResetTopics).await,
        Action::SetState(state) => answer(
            if state == TargetState::Stopped { 204 } else { 202 },
            herder.set_target_state(name, state).await?,
        ),
        Action::Restart => {
            match ["includeTasks", "onlyFailed"].map(|flag| call.flag(flag).unwrap_or(false)) {
                [false, false] => answer(204, herder.restart_connector(name).await?),
                [tasks, only_failed] => {
                    answer(202, herder.restart_connector_and_tasks(name, tasks, only_failed).await?)
                }
            }
        }
        Action::Acknowledge => acknowledge(herder, call, name).await,
        Action::Tasks => tasks(herder, name).await,
        Action::TaskStatus(task) => answer(200, herder.task_status(name, task).await?),
        Action::RestartTask(task) => answer(204, herder.restart_task(name, task).await?),
        Action::Offsets => answer(200, json!({"offsets": herder.offsets(name).await?})),
        Action::AlterOffsets => {
            let offsets = bodies::offsets(&call.json()?)?;
            answer(200, json!({"message": herder.alter_offsets(name, offsets).await?}))
        }
        Action::ResetOffsets => answer(200, json!({"message": herder.reset_offsets(name).await?})),
        Action::PutTasks => {
            answer(204, herder.put_task_configs(name, &call.body, signature(api, call)?).await?)
        }
        Action::Fence => answer(204, herder.fence_zombies(name, &call.body, signature(api, call)?).await?),
    }
}

async fn acknowledge(herder: &Herder, call: &Call, name: &str) -> Outcome {
    let body = if call.body.is_empty() { json!({}) } else { call.json()? };
    let (ids, is_ongoing) = bodies::acknowledgement(&body)?;
    answer(200, json!({"acknowledged": herder.acknowledge_warnings(name, ids.as_deref(), is_ongoing).await?}))
}

async fn tasks(herder: &Herder, name: &str) -> Outcome {
    let (config, mut tasks) = (herder.connector_info(name).await?.config, herder.task_configs(name).await?);
    tasks.iter_mut().for_each(|task| task.config = herder.worker().masked(&config, &task.config));
    answer(200, tasks)
}

async fn topics(herder: &Herder, name: &str, resets: bool) -> Outcome {
    let settings = herder.worker().settings();
    match (settings.tracks_topics, resets) {
        (false, _) => Err(Error::new(403, "Topic tracking is disabled.")),
        (true, false) => answer(200, json!({name: {"topics": herder.active_topics(name).await?}})),
        (true, true) if settings.allows_topic_reset => answer(202, herder.reset_active_topics(name).await?),
        (true, true) => Err(Error::new(403, "Topic tracking reset is disabled.")),
    }
}

/// Where callers need a login, a request of a worker always needs a signature.
fn signature(api: &Api, call: &Call) -> Result<Option<Signature>, Error> {
    match signature_of(&call.head.headers) {
        None if api.logins.are_needed() => {
            Err(Error::new(400, "Internal request missing required signature"))
        }
        found => Ok(found),
    }
}
