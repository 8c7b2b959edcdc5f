//! `notification.enabled.channels`: reports of a snapshot's progress, in a topic or in the log.

use std::sync::Arc;

use connect_api::{Map, Record, Schema, SchemaBuilder, Str, Struct, Type};

use crate::Settings;
use crate::envelope::now_ns;

/// One step of a snapshot.
pub(crate) struct Notification {
    pub id: String,
    /// `Initial Snapshot` or `Incremental Snapshot`.
    pub subject: &'static str,
    /// For example `STARTED`.
    pub kind: &'static str,
    pub details: Vec<(&'static str, String)>,
}

pub(crate) struct Notifier {
    prefix: Str,
    topic: Option<Arc<str>>,
    logs: bool,
    key: Schema,
    value: Schema,
}

impl Notifier {
    pub fn new(settings: &Settings) -> Notifier {
        let is_enabled = |channel| settings.has_channel("notification", channel);
        let value = settings
            .common_struct("Notification")
            .field("id", Type::String)
            .field("type", Type::String)
            .field("aggregate_type", Type::String)
            .field(
                "additional_data",
                SchemaBuilder::map(Schema::of(Type::String), Schema::of(Type::String)).optional(),
            )
            .field("timestamp", Type::Int64);
        Notifier {
            prefix: settings.prefix.clone(),
            topic: is_enabled("sink").then(|| settings.config.string("notification.sink.topic.name").into()),
            logs: is_enabled("log"),
            key: settings.common_struct("NotificationKey").field("id", Type::String).build(),
            value: value.build(),
        }
    }

    /// Logs the notification and returns its record, as far as the channels are enabled.
    pub fn send(&self, Notification { id, subject, kind, details }: Notification) -> Option<Record> {
        if self.logs {
            tracing::info!("{subject} {id:?}: {kind} {details:?}");
        }
        let topic = self.topic.clone()?;
        let mut data = Map::from_iter(details);
        data.put("connector_name", self.prefix.clone());
        let values =
            vec![id.as_str().into(), kind.into(), subject.into(), data.into(), (now_ns() / 1_000_000).into()];
        let key = Struct::from_values(self.key.clone(), vec![id.into()]);
        Some(Record::new(topic, Struct::from_values(self.value.clone(), values)).with_key(key))
    }
}
