//! Finds the records that the configured names and formats cannot keep apart.

use connect_api::{Error, Health, Loss, Names, Result, SinkRecord};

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
        let what = format_args!("Records of {topic} have no key, so they replace each other's file");
        health.check_loss(
            Loss::MergedKeys,
            what,
            "give them keys, or put the offset into file.name.template",
        )?;
    }
    let Some(other) = owners.claim(&name, topic) else { return Ok(()) };
    let what = format_args!("{topic} and {other} have a key in common, and replace each other's file");
    let outcome = health.check_loss(Loss::MergedKeys, what, "add the topic to file.name.template");
    // A restart would forget the other topic.
    outcome.map_err(|error| Error::failed(error).permanent())
}

pub fn check_separators(entry: &Entry, health: &Health) -> Result<()> {
    for (output, row) in entry.outputs.iter().zip(entry.rows) {
        if matches!(&output.format, Format::Text(format) if format.would_split(&row.value)) {
            let what = "The record contains the separator of its file, so it would read as several";
            let keep =
                "choose another format, format.bytearray.separator or format.output.fields.value.encoding";
            health.check_loss(Loss::Separator, what, keep)?;
        }
    }
    Ok(())
}
