//! A herder from its start to its end: it reads the internal topics, takes part in the group until it is stopped, stops
//! its jobs, and only then leaves the group.

use std::sync::{Arc, Weak};
use std::time::Duration;

use client::ConsumerRecord;
use connect_worker::{Events, TopicLog};
use tokio::time::timeout;

use crate::Error;
use crate::config::{CONFIG_STORAGE, STATUS_STORAGE};
use crate::events::on_event;
use crate::group::Group;
use crate::health::publish_health;
use crate::leader::perform_duties;
use crate::local::Phase;
use crate::rules::config_record::{ConfigRecord, Unreadable};
use crate::rules::status::StatusRecord;
use crate::shared::{Distributed, Shared};

/// Kafka's default of `status.storage.partitions`.
pub(crate) const STATUS_PARTITIONS: i32 = 5;
/// How long the last statuses and the farewell to the group may each delay the end.
const FAREWELL_TIME_LIMIT: Duration = Duration::from_secs(3);

pub async fn run(shared: Arc<Shared>, mut events: Events) {
    let group = shared.distributed.as_ref().map(|distributed| Group::new(&shared, &distributed.config));
    let work = async {
        tokio::select! {
            biased;
            () = shared.until(|local| local.phase == Phase::Stopping) => {}
            Err(error) = serve(&shared, group.as_ref()) => shared.update(|local| local.phase = Phase::Failed(error)),
        }
        shared.update(|local| local.reconcile_all());
        shared.until(|local| local.stopping.is_empty()).await;
        shared.worker.stop_all().await;
    };
    let handle_events = async {
        while let Some(event) = events.recv().await {
            on_event(&shared, event);
        }
        std::future::pending().await
    };
    let keep_session = async {
        match &group {
            Some(Ok(group)) => group.keep_session().await,
            _ => std::future::pending().await,
        }
    };
    tokio::select! {
        biased;
        () = keep_session => {}
        () = work => {}
        () = handle_events => {}
    }
    while let Ok(event) = events.try_recv() {
        on_event(&shared, event);
    }
    shared.update(|local| local.save_topics());
    if let Some(log) = shared.read(|local| local.status_log.clone()) {
        let _ = timeout(FAREWELL_TIME_LIMIT, log.flush()).await;
    }
    if let Some(Ok(group)) = &group {
        let _ = timeout(FAREWELL_TIME_LIMIT, group.leave("the worker is shutting down")).await;
    }
    shared.update(|local| local.has_ended = true);
}

/// Returns only with an error.
async fn serve(shared: &Arc<Shared>, group: Option<&Result<Group, Error>>) -> Result<(), Error> {
    let (Some(distributed), Some(group)) = (&shared.distributed, group) else {
        shared.worker.wait_until_ready().await?;
        shared.update(|local| local.load_files())?;
        shared.update(|local| local.become_ready());
        publish_health(shared).await;
        return Ok(());
    };
    let group = group.as_ref().map_err(Error::clone)?;
    open_topics(shared, distributed).await?;
    tokio::select! {
        error = group.take_part() => Err(error),
        () = perform_duties(shared, &distributed.config.keys) => Ok(()),
        () = publish_health(shared) => Ok(()),
    }
}

async fn open_topics(shared: &Arc<Shared>, distributed: &Distributed) -> Result<(), Error> {
    let settings = shared.worker.settings();
    let configs = settings.internal_topic(CONFIG_STORAGE, 1)?;
    let statuses = settings.internal_topic(STATUS_STORAGE, STATUS_PARTITIONS)?;
    let offsets = settings.properties.get("offset.storage.topic").map(|name| name.trim());
    if configs.name == statuses.name
        || offsets.is_some_and(|name| name == configs.name || name == statuses.name)
    {
        return Err(Error::internal(
            "config.storage.topic, status.storage.topic and offset.storage.topic must name three different topics",
        ));
    }
    let reader = |on_record: fn(&Shared, &ConsumerRecord) -> Result<(), Unreadable>| {
        let shared: Weak<Shared> = Arc::downgrade(shared);
        move |record: ConsumerRecord| {
            if let Some(Err(why)) = shared.upgrade().map(|shared| on_record(&shared, &record)) {
                let ConsumerRecord { topic, partition, offset, .. } = record;
                tracing::warn!(
                    "Skipping the record at offset {offset} of {topic}-{partition}, because {why}"
                );
            }
        }
    };
    let (config_log, status_log, ()) = tokio::try_join!(
        TopicLog::open(settings, &configs, reader(on_config_record)),
        TopicLog::open(settings, &statuses, reader(on_status_record)),
        shared.worker.wait_until_ready(),
    )?;
    let _ = distributed.config_log.set(config_log);
    shared.update(|local| local.status_log = Some(status_log));
    Ok(())
}

fn on_config_record(shared: &Shared, record: &ConsumerRecord) -> Result<(), Unreadable> {
    let read = ConfigRecord::decode(record.key.as_deref().unwrap_or_default(), record.value.as_deref());
    // Kafka's workers count every record whose value is JSON, and all workers must arrive at the same offset.
    if matches!(read, Err(Unreadable::Format)) {
        shared.update(|local| local.configs.skip(record.offset));
    }
    let read = read?;
    // A log level is for the workers that run when it is set.
    if let ConfigRecord::LogLevel { logger, level } = &read
        && let Some(distributed) = shared.distributed.as_ref().filter(|_| shared.config_log().is_some())
    {
        distributed.surroundings.set_log_level(logger, level);
    }
    shared.update(|local| local.on_config_record(record.offset, read));
    Ok(())
}

fn on_status_record(shared: &Shared, record: &ConsumerRecord) -> Result<(), Unreadable> {
    let read = StatusRecord::decode(record.key.as_deref().unwrap_or_default(), record.value.as_deref())?;
    shared.update(|local| local.on_status_record(read));
    Ok(())
}
