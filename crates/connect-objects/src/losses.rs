//! Finds the records that the configured names and formats cannot keep apart, and counts those that the sink drops.

use connect_api::{Error, Health, Names, Result, SinkRecord, Value};

use crate::batch::Entry;
use crate::format::Format;

/// Checks the name of the file that the record starts. `owners` has the names that this task has used.
pub fn check_new_file(entry: &Entry, record: &SinkRecord, owners: &mut Names, health: &Health) -> Result<()> {
    if entry.names.has_offset() && !entry.names.is_ambiguous() {
        return Ok(());
    }
    let name = entry.names.stem(entry.place, entry.offset);
    if entry.names.has_offset() {
        let partition = record.origin.partition.to_string();
        let Some(other) = owners.claim(&name, &partition) else { return Ok(()) };
        let text = format_args!(
            "A file of {partition} would replace one of {other}. Put a separator between topic, partition and offset, \
             with file.delim or file.name.template."
        );
        // A restart would forget the other file.
        return Err(Error::failed(text).permanent());
    }
    let topic = &record.record.topic;
    if record.record.key.value.is_null() {
        let text = format_args!(
            "Records of {topic} have no key, so they replace each other. Change file.name.template."
        );
        health.count_loss(&format!("no key {topic}"), 1, text);
    }
    if let Some(other) = owners.claim(&name, topic) {
        let text = format_args!(
            "{topic} and {other} have a key in common, and replace each other's file. Add the topic to file.name.template."
        );
        health.count_loss(&format!("shared file {topic}"), 1, text);
    }
    Ok(())
}

pub fn count_split_records(entry: &Entry, health: &Health) {
    for (output, row) in entry.outputs.iter().zip(entry.rows) {
        if matches!(&output.format, Format::Text(format) if format.would_split(&row.value)) {
            let text = "A record contains the separator of its file, so it reads as several. Choose another separator, \
                        encoding or format.";
            health.count_loss("separator", 1, text);
        }
    }
}

pub fn count_filed_null(field: &str, health: &Health) {
    let text = format_args!(
        "The sink has filed a null in {field} under the field's default. Remove the default, or use another field."
    );
    health.count_loss(&["filed null ", field].concat(), 1, text);
}

/// Counts the dropped records of a partition, except the tombstones of change events.
#[derive(Default)]
pub struct Drops {
    /// Whether the last value was a change event. `None` until the task has seen one.
    has_change_events: Option<bool>,
    /// The warning for a tombstone that came first. Its delete may have come before a restart, so the next record decides.
    deferred: Option<&'static str>,
}

impl Drops {
    pub fn observe(&mut self, value: &Value, health: &Health) {
        if value.is_null() && self.deferred.is_none() {
            return;
        }
        let is_event = is_change_event(value);
        self.has_change_events = Some(is_event);
        if let Some(text) = self.deferred.take() {
            health.count_loss(text, u64::from(!is_event), text);
        }
    }

    pub fn count(&mut self, record: &SinkRecord, text: &'static str, health: &Health) {
        let is_tombstone = record.record.value.value.is_null();
        match self.has_change_events {
            Some(true) if is_tombstone => {}
            None if is_tombstone && record.origin.offset > 0 => self.deferred = Some(text),
            _ => {
                self.has_change_events.get_or_insert(false);
                health.count_loss(text, 1, text);
            }
        }
    }
}

/// Whether the value is of a kind that records deletes itself, so that the tombstone after one adds nothing.
fn is_change_event(value: &Value) -> bool {
    ["op", "__deleted"].into_iter().any(|name| match value {
        Value::Struct(row) => row.schema().field(name).is_some(),
        Value::Map(map) => map.contains_key(name),
        _ => false,
    })
}
