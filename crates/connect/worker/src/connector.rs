//! One run of a connector on its thread. A paused or stopped connector has no object; resuming makes a new one.

use std::rc::Rc;
use std::sync::Arc;

use client::Properties;
use connect_api::erased::AnyConnector;
use connect_api::{Config, ConnectorContext, OffsetReader, Result};
use tokio::sync::{mpsc, oneshot};

use crate::config::ConnectorConfig;
use crate::instance::Instance;
use crate::offsets::SourceOffsets;
use crate::worker::Shared;
use crate::{ConnectorType, Error, Event, State, TargetState, change_events};

const NO_TASKS: &str = "The connector has no tasks, so it moves no records. Check that its configuration selects something that exists, such as a table or a topic.";

pub type TaskConfigsRequest = oneshot::Sender<Result<Vec<Properties>, Error>>;
type Requests = mpsc::UnboundedReceiver<TaskConfigsRequest>;

pub async fn run(
    shared: &Arc<Shared>,
    instance: &Arc<Instance>,
    raw: &Properties,
    requests: &mut Requests,
) -> Result<()> {
    loop {
        let wish = instance.wish();
        if wish.stop.is_none() {
            warn_of_slot(shared, instance, raw, wish.target);
        }
        match wish.target {
            _ if wish.stop.is_some() => return Ok(()),
            TargetState::Paused => instance.report(State::Paused),
            TargetState::Stopped => instance.report(State::Stopped),
            TargetState::Started => {
                let config = ConnectorConfig::load(shared, instance.subject.connector(), raw)?;
                instance.hide(&config.secrets);
                let health = instance.health.of_run();
                health.accept_losses(config.accepted_losses());
                let findings = config.findings()?;
                for note in findings.notes {
                    health.note(note);
                }
                for risk in findings.risks {
                    health.warn(&risk, &risk);
                }
                let mut connector = config.plugin.new_connector()?;
                connector.report_to(health);
                // The local tasks that the connector spawns end with it.
                let outcome = tokio::task::LocalSet::new()
                    .run_until(async {
                        let outcome = serve(instance, &config, &mut *connector, requests).await;
                        let _ =
                            tokio::time::timeout(shared.settings.graceful_timeout, connector.stop()).await;
                        outcome
                    })
                    .await;
                outcome?;
                continue;
            }
        }
        instance.wished(|new| new.stop.is_some() || new.target != wish.target).await;
    }
}

/// A paused or stopped connector runs no code that could warn of this.
fn warn_of_slot(shared: &Shared, instance: &Instance, raw: &Properties, target: TargetState) {
    const KEY: &str = "worker.slot";
    let health = instance.health.of_run();
    let plugin = raw.get("connector.class").and_then(|class| shared.plugins.connector(class).ok());
    match plugin.and_then(|plugin| change_events::slot_hazard(plugin, raw, target == TargetState::Paused)) {
        Some(hazard) if target != TargetState::Started => {
            health.warn(KEY, format_args!("{hazard} Resume the connector, or drop the slot."));
        }
        _ => health.clear_warning(KEY),
    }
}

/// Returns when the connector must stop or pause.
async fn serve(
    instance: &Arc<Instance>,
    config: &ConnectorConfig,
    connector: &mut dyn AnyConnector,
    requests: &mut Requests,
) -> Result<()> {
    let own = config.of_plugin()?;
    let (fail, mut failures) = mpsc::channel(1);
    // A permanent error has a channel of its own, so that an earlier error cannot displace it.
    let (fail_permanently, mut permanent_failures) = mpsc::channel(1);
    let (reconfigure, mut wishes) = mpsc::channel(1);
    let is_source = config.connector_type() == ConnectorType::Source;
    let offsets = is_source.then(|| SourceOffsets::new(config)).transpose()?;
    let context = ConnectorContext {
        connector: config.name.as_str().into(),
        offsets: offsets.map(|offsets| OffsetReader::new(crate::offsets::Reader(Rc::new(offsets)))),
        on_reconfiguration: Arc::new(move || _ = reconfigure.try_send(())),
        on_failure: Arc::new(move |error| {
            let channel = if error.is_permanent() { &fail_permanently } else { &fail };
            let _ = channel.try_send(error);
        }),
    };
    let work = async {
        connector.start(&own, context).await?;
        instance.report(State::Running);
        instance.send(Event::Reconfigure { connector: config.name.clone() });
        loop {
            tokio::select! {
                Some(error) = failures.recv() => return Err(error),
                Some(()) = wishes.recv() => instance.send(Event::Reconfigure { connector: config.name.clone() }),
                Some(answer) = requests.recv() => answer_request(instance, config, &own, connector, answer).await?,
                else => std::future::pending().await,
            }
        }
    };
    let outcome = tokio::select! {
        outcome = work => outcome,
        Some(error) = permanent_failures.recv() => Err(error),
        _ = instance.wished(|wish| wish.stop.is_some() || wish.target != TargetState::Started) => Ok(()),
    };
    permanent_failures.try_recv().map_or(outcome, Err)
}

/// Fails the connector if it makes too many tasks, or if its error is permanent.
async fn answer_request(
    instance: &Instance,
    config: &ConnectorConfig,
    own: &Config,
    connector: &mut dyn AnyConnector,
    answer: TaskConfigsRequest,
) -> Result<()> {
    let tasks_max = config.common.integer("tasks.max") as usize;
    let health = instance.health.of_run();
    let tasks = match connector.task_configs(own, tasks_max).await {
        Ok(tasks) => tasks,
        Err(error) if error.is_permanent() => {
            let _ = answer.send(Err(Error::Invalid(config.secrets.scrub(error.message()))));
            return Err(error);
        }
        Err(error) => {
            health.retrying(format_args!("The connector could not configure its tasks: {error}"));
            let _ = answer.send(Err(Error::Failed(config.secrets.scrub(error.message()))));
            return Ok(());
        }
    };
    if let Err(error) = config.check_task_count(tasks.len()) {
        let _ = answer.send(Err(Error::Invalid(error.to_string())));
        return Err(error);
    }
    health.recovered();
    if tasks.is_empty() {
        health.warn("worker.tasks", NO_TASKS);
    } else {
        health.clear_warning("worker.tasks");
    }
    let _ = answer.send(Ok(tasks.into_iter().map(|task| config.stored_task_config(task)).collect()));
    Ok(())
}
