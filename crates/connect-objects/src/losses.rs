//! Finds the records that the configured names and formats cannot keep apart.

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

/// Whether the value is of a kind that records deletes itself, so that the tombstone after one adds nothing.
pub fn is_change_event(value: &Value) -> bool {
    ["op", "__deleted"].into_iter().any(|name| match value {
        Value::Struct(row) => row.schema().field(name).is_some(),
        Value::Map(map) => map.contains_key(name),
        _ => false,
    })
}
