//! Keeps the tasks of an earlier config from writing beside the present ones (KIP-618). A task with exactly-once
//! delivery creates its producer only after the leader has fenced the producers of all earlier tasks, and has recorded
//! that. Then it checks that its config is still the latest.

use std::sync::Arc;
use std::time::Duration;

use connect_worker::{ConnectorType, WriteCheck};
use tokio::sync::{Mutex, oneshot};
use tokio::time::sleep;

use crate::Error;
use crate::leader::{Leader, ask_leader};
use crate::rules::config_record::ConfigRecord;
use crate::rules::job::Job;
use crate::shared::{CONFIG_TOPIC_TIME_LIMIT, Shared, backoff};

/// These tries outlast the election of another leader.
const TRIES: u32 = 16;
const BACKOFF_MAX: Duration = Duration::from_secs(2);

/// The leader's part.
pub async fn fence_round(shared: &Arc<Shared>, name: &str) -> Result<(), Error> {
    // A second round beside this one could fence the tasks that this one lets start.
    let turn = shared.update(|local| {
        local.fencing_turns.retain(|_, turn| Arc::strong_count(turn) > 1);
        Arc::<Mutex<()>>::clone(local.fencing_turns.entry(name.to_owned()).or_default())
    });
    let _turn = turn.lock().await;
    let mut leader = Leader::acquire(shared).await?;
    let due = || shared.read(|local| local.configs.fencing(name));
    let connector = shared.read(|local| local.configs.connector(name).cloned());
    let config = connector.ok_or_else(|| Error::connector_not_found(name))?.config;
    if shared.worker.connector_type(&config) == Some(ConnectorType::Sink) {
        return Err(Error::new(400, format!("Connector {name} is not a source connector")));
    }
    let Some(round) = due() else { return Ok(()) };
    if round.fence > 0 {
        // Other connectors need not wait for the brokers.
        drop(leader);
        shared.worker.fence_zombies(name, &config, round.fence).await?;
        leader = Leader::acquire(shared).await?;
    }
    match due() {
        Some(still) if still != round => Err(Error::new(
            409,
            "Fencing failed because new task configurations were generated for the connector",
        )),
        Some(_) => leader.write(vec![ConfigRecord::TaskCount(name.to_owned(), round.record)]).await,
        None => Ok(()),
    }
}

/// Tells a task whether it may go on. `offset` is that of the config with which it runs.
pub async fn answer_task(
    shared: Arc<Shared>,
    job: Job,
    offset: Option<i64>,
    check: WriteCheck,
    mut answer: oneshot::Sender<Result<(), String>>,
) {
    let outcome = tokio::select! {
        outcome = permit(&shared, &job, offset, check) => outcome,
        () = answer.closed() => return,
    };
    let _ = answer.send(outcome);
}

async fn permit(
    shared: &Arc<Shared>,
    job: &Job,
    offset: Option<i64>,
    check: WriteCheck,
) -> Result<(), String> {
    let name = &job.connector;
    let mut failure = Error::Forward(None);
    for tries in 0..TRIES {
        let read = shared.read_to_end(CONFIG_TOPIC_TIME_LIMIT).await;
        let (current, may_start) = shared
            .read(|local| (local.runs.get(job).map(|run| run.offset), local.configs.fencing(name).is_none()));
        if current.is_none() {
            return Err(format!(
                "Cannot start source task {job} as it has already been revoked from this worker"
            ));
        }
        if current != offset || (check == WriteCheck::Verify && !may_start) {
            return Err(format!(
                "Cannot start source task {job} with exactly-once support as the connector has already generated a \
                 new set of task configs"
            ));
        }
        let outcome = match read {
            Ok(()) if may_start => return Ok(()),
            Ok(()) => match fence_round(shared, name).await {
                Err(Error::Forward(Some(url))) => {
                    ask_leader(shared, url, "PUT", [name, "fence"], Vec::new()).await
                }
                outcome => outcome,
            },
            Err(error) => Err(error),
        };
        if let Err(error) = outcome {
            failure = error;
            sleep(backoff(tries, BACKOFF_MAX)).await;
        }
    }
    Err(format!("Failed to perform round of zombie fencing: {failure}"))
}
