//! The records of the next poll, and their offsets.
//!
//! One event may give several records. Each is added with the offset from before the event, and only then the last one
//! gets the new offset. So a crash between them repeats the event and never loses a part of it.

use std::sync::Arc;

use connect_api::{Header, JsonMap, Record, SourceOffset, SourcePartition, SourceRecord};

use crate::Settings;
use crate::envelope::new_id;

/// The starts of the names of the offset's members that this crate adds.
const OWN_MEMBERS: [&str; 4] = ["barnabas.", "transaction_", "incremental_snapshot_", "signal_"];

pub(crate) struct Outbox {
    pub records: Vec<SourceRecord>,
    partition: SourcePartition,
    /// The source's offset after the last whole event.
    source_offset: Option<SourceOffset>,
    /// The same with this crate's members.
    offset: Option<SourceOffset>,
    /// Whether the last record was added after the last call of `advance`.
    is_event_open: bool,
    headers: Vec<Header>,
}

impl Outbox {
    pub fn new(settings: &Settings, connector: &str, stored: Option<&SourceOffset>) -> Outbox {
        let source_offset = stored.map(|stored| {
            let mut members = stored.to_json();
            members.retain(|name, _| !OWN_MEMBERS.iter().any(|start| name.starts_with(start)));
            SourceOffset::from(members)
        });
        let context = [
            ("connectorLogicalName", &*settings.prefix),
            ("taskId", "0"),
            ("connectorName", connector),
            ("runId", &new_id()),
        ];
        let headers = context.map(|(name, value)| Header::new(format!("__debezium.context.{name}"), value));
        Outbox {
            records: Vec::new(),
            partition: settings.partition(),
            source_offset,
            offset: stored.cloned(),
            is_event_open: false,
            headers: if settings.config.boolean("extended.headers.enabled") {
                headers.into()
            } else {
                Vec::new()
            },
        }
    }

    /// Adds a record with the context headers.
    pub fn add(&mut self, mut record: Record) {
        record.headers.extend_from_slice(&self.headers);
        self.add_plain(record);
    }

    pub fn add_plain(&mut self, record: Record) {
        self.is_event_open = true;
        self.records.push(match &self.offset {
            Some(offset) => record.at(&self.partition, offset.clone()),
            None => record.into(),
        });
    }

    /// Ends an event. Without `source_offset`, only the members change. `lasting` ones are shared between offsets.
    pub fn advance(&mut self, source_offset: Option<SourceOffset>, members: JsonMap, lasting: &Arc<JsonMap>) {
        self.source_offset = source_offset.or(self.source_offset.take());
        let Some(mut offset) = self.source_offset.clone() else { return };
        if !members.is_empty() {
            let mut all = offset.to_json();
            all.extend(members);
            offset = all.into();
        }
        if !lasting.is_empty() {
            offset = offset.with_members(lasting.clone());
        }
        self.offset = Some(offset.clone());
        let moved = SourceRecord::offset_only(&self.partition, offset);
        let is_event_open = std::mem::take(&mut self.is_event_open);
        match self.records.last_mut() {
            Some(last) if is_event_open || last.record.is_none() => last.position = moved.position,
            _ => self.records.push(moved),
        }
    }
}
