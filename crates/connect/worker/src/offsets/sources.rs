//! The offsets of one source connector. They are in the worker's store, or in a topic of the connector's own.
//!
//! With an own topic, a read falls back to the worker's store, and the worker's store gets a copy of each write. A
//! deletion goes to the worker's store first, because a crash could otherwise bring the older copy back.

use std::rc::Rc;
use std::sync::Arc;

use client::{Bytes, ClientKind, ProducerRecord, Transaction};
use connect_api::{JsonMap, OffsetStore, SourceOffset, SourceOffsetChanges, SourcePartition};
use futures_util::future::LocalBoxFuture;
use tokio::sync::OnceCell;

use super::ConnectorOffset;
use super::store::Store;
use super::table::{Found, usual_key};
use crate::config::ConnectorConfig;
use crate::topic_log::LogClients;
use crate::topics::NewTopic;
use crate::worker::Shared;
use crate::worker_settings::OffsetStorage;
use crate::{Error, ExactlyOnce, InternalTopic, lock, source};

pub struct SourceOffsets {
    shared: Arc<Shared>,
    connector: String,
    /// The topic to which transactions write offsets. None in a standalone worker, unless the connector names one.
    pub topic: Option<Arc<str>>,
    own: Option<(InternalTopic, LogClients)>,
    opened: OnceCell<Store>,
}

impl SourceOffsets {
    /// Sends no request yet.
    pub fn new(config: &ConnectorConfig) -> Result<SourceOffsets, Error> {
        let settings = &config.shared.settings;
        let of_kind = |kind| config.client(kind, &format!("connector-offsets-{}", config.name));
        let clients = LogClients {
            admin: of_kind(ClientKind::Admin)?,
            consumer: of_kind(ClientKind::Consumer)?,
            producer: of_kind(ClientKind::Producer)?,
        };
        let is_same_cluster =
            clients.producer.get("bootstrap.servers") == settings.properties.get("bootstrap.servers");
        let of_worker =
            if let OffsetStorage::Topic(topic) = &settings.offset_storage { Some(topic) } else { None };
        let named = config.common.optional_string("offsets.storage.topic");
        let name = named.or(of_worker.map(|topic| topic.name.as_str()));
        let is_workers = is_same_cluster && name == of_worker.map(|topic| topic.name.as_str());
        // A transaction cannot span two clusters.
        let needs_own = !is_workers && (named.is_some() || settings.exactly_once == ExactlyOnce::Enabled);
        let own = name.filter(|_| needs_own).map(|name| InternalTopic {
            name: name.to_owned(),
            key: "offsets.storage.topic".to_owned(),
            is_ordered: false,
            creation: of_worker.map_or_else(standalone_topic, |topic| topic.creation.clone()),
        });
        Ok(SourceOffsets {
            shared: Arc::clone(&config.shared),
            connector: config.name.clone(),
            topic: name.map(Arc::from),
            own: own.map(|topic| (topic, clients)),
            opened: OnceCell::new(),
        })
    }

    /// The store that counts, and the worker's store if that is another one.
    pub async fn stores(&self) -> Result<(&Store, Option<&Store>), Error> {
        let of_worker = self.shared.offsets.store(&self.shared).await?;
        let Some((topic, clients)) = &self.own else { return Ok((of_worker, None)) };
        Ok((
            self.opened.get_or_try_init(|| Store::open_topic(clients.clone(), topic)).await?,
            Some(of_worker),
        ))
    }

    /// Both stores, read to their ends. The one that counts is last.
    async fn fresh_stores(&self) -> Result<Vec<&Store>, Error> {
        let (primary, copy) = self.stores().await?;
        let stores: Vec<&Store> = copy.into_iter().chain([primary]).collect();
        for store in &stores {
            store.refresh().await?;
        }
        Ok(stores)
    }

    async fn find(&self, only: Option<&[Bytes]>) -> Result<Found, Error> {
        let damaged = |key| {
            Error::Failed(format!(
                "The stored offset of {key} is not a JSON object. Stop the connector, and alter or reset its offsets."
            ))
        };
        let mut found = Found::new();
        for store in self.fresh_stores().await? {
            found.extend(lock(&store.table).of_connector(&self.connector, only).map_err(damaged)?);
        }
        Ok(found)
    }

    pub async fn list(&self) -> Result<Vec<ConnectorOffset>, Error> {
        let found = self.find(None).await?.into_values();
        Ok(found.map(|(partition, offset)| ConnectorOffset { partition, offset: Some(offset) }).collect())
    }

    pub async fn write(&self, changes: &[ConnectorOffset]) -> Result<(), Error> {
        let primary = self.before_write(changes).await?;
        primary.write(&self.connector, changes).await?;
        self.after_write(changes).await
    }

    /// Adds the offsets to a transaction, and commits it.
    pub async fn commit(
        &self,
        mut transaction: Transaction<'_>,
        changes: &[ConnectorOffset],
    ) -> Result<(), Error> {
        let topic = self.topic.clone().unwrap_or_default();
        for (key, value) in self.before_write(changes).await?.records(&self.connector, changes) {
            let record =
                ProducerRecord { topic: Arc::clone(&topic), key: Some(key), value, ..Default::default() };
            transaction.send(record).await.map_err(|error| source::transaction_error(error.reason()))?;
        }
        transaction.commit().await.map_err(|error| source::transaction_error(error.reason()))?;
        self.after_write(changes).await
    }

    async fn before_write(&self, changes: &[ConnectorOffset]) -> Result<&Store, Error> {
        changes.iter().flat_map(|one| [&one.partition, &one.offset]).flatten().try_for_each(check_flat)?;
        let (primary, copy) = self.stores().await?;
        if let Some(copy) = copy {
            let deleted: Vec<_> = changes.iter().filter(|one| one.offset.is_none()).cloned().collect();
            copy.write(&self.connector, &deleted).await?;
        }
        Ok(primary)
    }

    /// The copy only matters if the connector loses its own topic, so no task waits for it. A topic of the worker's
    /// name gets no copy: other addresses may lead to the same cluster, where a late copy would undo a newer offset.
    async fn after_write(&self, changes: &[ConnectorOffset]) -> Result<(), Error> {
        let may_be_same = matches!(&self.shared.settings.offset_storage, OffsetStorage::Topic(topic) if Some(&*topic.name) == self.topic.as_deref());
        if let (_, Some(copy)) = self.stores().await?
            && !may_be_same
        {
            let kept: Vec<_> = changes.iter().filter(|one| one.offset.is_some()).cloned().collect();
            drop(copy.write(&self.connector, &kept));
        }
        Ok(())
    }
}

fn standalone_topic() -> NewTopic {
    NewTopic {
        partitions: -1,
        replication_factor: -1,
        replication_key: "the broker's default.replication.factor".to_owned(),
        configs: [("cleanup.policy".to_owned(), "compact".to_owned())].into(),
    }
}

fn check_flat(members: &JsonMap) -> Result<(), Error> {
    match members.iter().find(|(_, value)| value.is_array() || value.is_object()) {
        Some((name, _)) => Err(Error::Invalid(format!(
            "Offsets may only contain primitive types as values, but field {name} contains an array or an object"
        ))),
        None => Ok(()),
    }
}

/// Returns whether the connector has handled the change too.
pub async fn change(config: &ConnectorConfig, wanted: Option<Vec<ConnectorOffset>>) -> Result<bool, Error> {
    let offsets = SourceOffsets::new(config)?;
    let stores = offsets.fresh_stores().await?;
    let is_reset = wanted.is_none();
    let mut changes = wanted.unwrap_or_else(|| {
        let partitions = stores.iter().flat_map(|store| lock(&store.table).partitions(&config.name));
        partitions.map(|partition| ConnectorOffset { partition, offset: None }).collect()
    });
    if !is_reset && changes.iter().any(|one| one.partition.is_none() && one.offset.is_some()) {
        return Err(Error::Invalid(
            "The partition for a source connector offset cannot be null or missing".to_owned(),
        ));
    }
    let typed =
        |one: &ConnectorOffset| Some((one.partition.clone()?.into(), one.offset.clone().map(Into::into)));
    let typed: SourceOffsetChanges = changes.iter().filter_map(typed).collect();
    let (own, Some(class)) = (config.of_plugin()?, config.plugin.source()) else { return Ok(false) };
    let is_complete =
        class.alter_offsets(&own, &typed).await.map_err(|error| Error::Failed(error.to_string()))?;
    // These notes are about the topics, and not about the place in the log. Users do not see them, so cannot repeat them.
    if !is_reset && crate::change_events::is_cdc_source(&config.plugin) {
        for change in &mut changes {
            let Some(offset) = &mut change.offset else { continue };
            let key = usual_key(&config.name, change.partition.as_ref());
            // A damaged offset has no notes, and must stay replaceable.
            let stored = offsets.find(Some(&[key])).await.unwrap_or_default();
            for (name, note) in stored.into_values().flat_map(|(_, stored)| stored) {
                if name.starts_with(super::NOTE_PREFIX) {
                    offset.entry(name).or_insert(note);
                }
            }
        }
    }
    if config.shared.settings.exactly_once == ExactlyOnce::Enabled {
        let mut producer = source::transactional_producer(config, 0).await?;
        let transaction = producer.begin().await.map_err(|error| source::transaction_error(&error.0))?;
        offsets.commit(transaction, &changes).await?;
    } else {
        offsets.write(&changes).await?;
    }
    Ok(is_complete)
}

/// The offsets as a connector's code reads them.
pub struct Reader(pub Rc<SourceOffsets>);

impl OffsetStore for Reader {
    fn read<'a>(
        &'a self,
        partitions: &'a [SourcePartition],
    ) -> LocalBoxFuture<'a, connect_api::Result<Vec<Option<SourceOffset>>>> {
        Box::pin(async {
            let keys: Vec<Bytes> =
                partitions.iter().map(|one| usual_key(&self.0.connector, Some(one.json()))).collect();
            let found = self.0.find(Some(&keys)).await?;
            Ok(keys.iter().map(|key| found.get(key).map(|(_, offset)| offset.clone().into())).collect())
        })
    }
}
