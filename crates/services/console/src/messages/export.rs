//! What a reader makes of a selected record: a message, a row of chosen columns, a line of a dump, or a count.

use std::sync::{Mutex, PoisonError};

use gateway::ApiError;
use record_files::dump;
use record_view::{Buckets, Counts, Decoder, DumpedKeys, Field, Fields, Outline, Record, unquoted};
use serde_json::json;

use super::events::{Group, Output, csv_row, csv_text};
use super::message::Message;
use super::scan::{Selection, WHOLE_RECORD_BYTES_MAX};
use super::single;
use super::walk::Found;
use crate::list::inert;

/// Each column is one pass over the message.
const COLUMNS_MAX: usize = 100;
/// The keys that a filtered dump remembers, in about 70 MiB.
const DUMPED_KEYS_MAX: usize = 5_000_000;
/// The outline of a MessagePack value is made of this much JSON.
const OUTLINED_BYTES_MAX: usize = 4 << 20;
const PLACE_COLUMNS: [&str; 3] = ["partition", "offset", "timestamp"];

pub enum Export {
    Messages,
    Columns(Columns),
    Dump(Mutex<dump::Writer>, Mutex<DumpedKeys>),
    Counts(Mutex<Counts>),
}

impl Export {
    /// `columns` and `group_by` have one field in each line.
    pub fn new(
        output: Output,
        columns: &str,
        group_by: &str,
        buckets: Option<Buckets>,
    ) -> Result<Export, String> {
        if !columns.is_empty() && !matches!(output, Output::Csv | Output::Ndjson) {
            return Err("`columns` needs format=csv or format=ndjson.".to_owned());
        }
        Ok(match output {
            Output::Count => Export::Counts(Counts::new(&Vec::from_iter(group_by.lines()), buckets)?.into()),
            _ if !group_by.is_empty() => return Err("`group_by` needs format=count.".to_owned()),
            _ if buckets.is_some() => return Err("`bucket_ms` needs format=count.".to_owned()),
            Output::Dump => Export::Dump(Mutex::default(), Mutex::default()),
            _ if columns.is_empty() => Export::Messages,
            _ => Export::Columns(Columns::parse(columns)?),
        })
    }

    /// The start of the response.
    pub fn head(&self, output: Output) -> Vec<u8> {
        let labels = match self {
            _ if output != Output::Csv => return Vec::new(),
            Export::Columns(columns) => csv_row(columns.labels.iter().map(|label| inert(label))),
            _ => csv_row(Message::CSV_COLUMNS),
        };
        [Vec::from("\u{feff}"), labels].concat()
    }

    /// Whether the export gets a record: the selected ones, and for a dump also the tombstones of their keys.
    pub fn takes(
        &self,
        record: &Record<'_>,
        is_selected: bool,
        selection: &Selection,
    ) -> Result<bool, ApiError> {
        let (Export::Dump(_, keys), true) = (self, selection.filter.can_miss_tombstones()) else {
            return Ok(is_selected);
        };
        let mut keys = keys.lock().unwrap_or_else(PoisonError::into_inner);
        if keys.count() > DUMPED_KEYS_MAX {
            let text = format!("A filtered dump has more than {DUMPED_KEYS_MAX} keys. Use barnabas consume.");
            return Err(ApiError::new(422, text));
        }
        Ok(keys.keeps(selection.decoder.topic(), record, is_selected))
    }

    /// `None` for a count.
    pub fn line(
        &self,
        partition: i32,
        found: &Found<'_>,
        selection: &Selection,
    ) -> Result<Option<Vec<u8>>, ApiError> {
        let &Selection { ref filter, ref decoder, output, .. } = selection;
        // Only a message can say that its record is unreadable. The other forms fail.
        let record = || match single::record(found) {
            Ok(record) => Ok(Record::of_batch(partition, &record)),
            Err(error) => Err(ApiError::new(
                422,
                format!("Partition {partition}, offset {}: {}", found.offset, error.message),
            )),
        };
        match self {
            Export::Messages => {
                let mut message = Message::new(partition, found, decoder, output.extent());
                if output == Output::Events
                    && let Ok(record) = record()
                {
                    message.matches = filter.excerpts(&record, decoder);
                    if selection.has_outlines && message.value.as_ref().is_some_and(|value| value.is_cut) {
                        let [_, place] = record.places();
                        let value =
                            decoder.decode(record.value.unwrap_or_default(), place, OUTLINED_BYTES_MAX);
                        message.outline = Outline::of(&value.text);
                    }
                }
                Ok(Some(output.message(message)))
            }
            Export::Columns(columns) => columns.row(record()?, decoder, output).map(Some),
            Export::Dump(writer, _) => {
                let mut line = Vec::new();
                let mut writer = writer.lock().unwrap_or_else(PoisonError::into_inner);
                writer.write(&decoder.for_dump(&record()?), &mut line);
                Ok(Some(line))
            }
            Export::Counts(counts) => {
                let mut counts = counts.lock().unwrap_or_else(PoisonError::into_inner);
                counts.add(record()?, decoder).map_err(|text| ApiError::new(422, text))?;
                Ok(None)
            }
        }
    }

    /// The total and the groups of a count.
    pub fn counted(&self) -> Option<(u64, Vec<Group>)> {
        let Export::Counts(counts) = self else { return None };
        let counts = counts.lock().unwrap_or_else(PoisonError::into_inner);
        let groups = counts.groups().unwrap_or_default().into_iter();
        let groups = groups.map(|(group, count)| Group { timestamp: group.time, value: group.json(), count });
        Some((counts.total(), groups.collect()))
    }
}

pub struct Columns {
    /// `PLACE_COLUMNS`, then one for each field. No two are equal.
    labels: Vec<String>,
    fields: Vec<Field>,
}

impl Columns {
    fn parse(names: &str) -> Result<Columns, String> {
        if names.lines().count() > COLUMNS_MAX {
            return Err(format!(
                "`columns` has more than {COLUMNS_MAX} fields. Without it, you get whole messages."
            ));
        }
        let mut labels = Vec::from(PLACE_COLUMNS.map(String::from));
        let mut fields = Vec::new();
        for name in ["_key"].into_iter().chain(names.lines()) {
            let field = Field::parse(name)?;
            if fields.contains(&field) {
                continue;
            }
            let mut label = field.label();
            while labels.contains(&label) {
                label.insert_str(0, "value.");
            }
            labels.push(label);
            fields.push(field);
        }
        Ok(Columns { labels, fields })
    }

    fn row(&self, record: Record<'_>, decoder: &Decoder, output: Output) -> Result<Vec<u8>, ApiError> {
        let mut cells =
            vec![record.partition.to_string(), record.offset.to_string(), record.timestamp.to_string()];
        let fields = Fields::new(record, decoder);
        let mut bytes = 0;
        for field in &self.fields {
            let json = fields.json(field);
            // Columns that lie inside each other repeat their content.
            bytes += json.len();
            if bytes > WHOLE_RECORD_BYTES_MAX {
                let text =
                    format!("A row exceeds {} MiB. Choose fewer columns.", WHOLE_RECORD_BYTES_MAX >> 20);
                return Err(ApiError::new(422, text));
            }
            cells.push(json);
        }
        if output == Output::Csv {
            return Ok(csv_row(cells.iter().map(|json| csv_cell(json))));
        }
        let members = self.labels.iter().zip(cells).map(|(label, cell)| format!("{}:{cell}", json!(label)));
        Ok(format!("{{{}}}\n", members.collect::<Vec<_>>().join(",")).into_bytes())
    }
}

fn csv_cell(json: &str) -> String {
    if json == "null" {
        return String::new();
    }
    csv_text(&unquoted(json))
}
