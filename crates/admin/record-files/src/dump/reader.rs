//! Turns the lines of a dump into records. An unknown field is an error, because it is usually a misspelled edit.

use std::collections::{BTreeMap, HashMap};

use client::{Header, ProducerRecord};
use serde::Deserialize;
use serde_json::value::RawValue;

use super::fields::{Origin, VERSION, bytes_of};
use super::schemas::{Part, Restorer};
use crate::error::excerpt;
use crate::json_text::{compact, members, reason};
use crate::options::Timestamps;
use crate::warnings::warn_once;
use crate::{Error, Import};

/// The last offset of each partition is kept in memory.
const PARTITIONS_MAX: usize = 1_000_000;

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object")]
pub struct Entry<'a> {
    barnabas_dump: u32,
    topic: Option<String>,
    partition: Option<i32>,
    offset: Option<i64>,
    timestamp: Option<i64>,
    #[serde(borrow)]
    key: Option<&'a RawValue>,
    /// It must be present, so that no key is deleted by mistake.
    #[serde(borrow, deserialize_with = "Option::deserialize")]
    value: Option<&'a RawValue>,
    headers: Option<Vec<EntryHeader>>,
    key_schema: Option<Origin>,
    value_schema: Option<Origin>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a header with a name and a value")]
struct EntryHeader {
    name: String,
    value: Option<String>,
}

pub struct Reader<'a> {
    import: &'a Import,
    restorer: Restorer<'a>,
    /// For each topic, the last offset of each partition.
    offsets: BTreeMap<String, HashMap<i32, i64>>,
}

impl<'a> Reader<'a> {
    pub fn new(import: &'a Import) -> Reader<'a> {
        Reader { import, restorer: Restorer::new(import), offsets: BTreeMap::new() }
    }

    /// Parses a line, and checks its order. None if `--from-topic` leaves it out.
    pub fn select<'j>(&mut self, json: &'j str) -> Result<Option<Entry<'j>>, Error> {
        let entry = parse(json)?;
        let wanted = &self.import.plan.options.from_topic;
        match (&entry.topic, self.offsets.keys().next()) {
            (None, _) if wanted.is_empty() => return Ok(Some(entry)),
            (None, _) => return Err(Error::input("--from-topic needs the field topic")),
            (Some(topic), _) if !wanted.is_empty() && !wanted.contains(topic) => return Ok(None),
            (Some(topic), Some(first)) if wanted.is_empty() && topic != first => {
                return Err(Error::Input(format!(
                    "the dump has several topics, such as {} and {}. Choose one with --from-topic, or repeat that to merge them",
                    excerpt(first),
                    excerpt(topic)
                )));
            }
            (Some(topic), _) => self.check_order(topic, &entry)?,
        }
        Ok(Some(entry))
    }

    fn check_order(&mut self, topic: &str, entry: &Entry<'_>) -> Result<(), Error> {
        let offsets = self.offsets.entry(topic.to_owned()).or_default();
        let (Some(partition), Some(offset)) = (entry.partition, entry.offset) else { return Ok(()) };
        match offsets.insert(partition, offset) {
            Some(last) if last > offset => Err(Error::Input(format!(
                "offset {offset} of partition {partition} comes after offset {last}, so an older value of a key could \
                 replace a newer one. Sort the dump by offset, or remove the field offset to keep this order"
            ))),
            _ if offsets.len() > PARTITIONS_MAX => {
                Err(Error::TooLarge(format!("the dump has more than {PARTITIONS_MAX} partitions")))
            }
            _ => Ok(()),
        }
    }

    pub fn record(&mut self, line: usize, entry: Entry<'_>) -> Result<ProducerRecord, Error> {
        let template = &self.import.template;
        let mut headers = Vec::new();
        for header in entry.headers.unwrap_or_default() {
            let value = header.value.map(bytes_of).transpose().map_err(|error| error.within("a header"))?;
            headers.push(Header { key: header.name, value: value.map(Into::into) });
        }
        let source_topic = entry.topic.as_deref().unwrap_or(&template.topic);
        let mut restore = |is_key, json: Option<&RawValue>, origin| {
            let Some(json) = json else { return Ok(None) };
            let part = Part { line, is_key, source_topic, text: text(json)?, origin };
            self.restorer.restore(part, &mut headers).map(Some)
        };
        let key = restore(true, entry.key, entry.key_schema).map_err(|error| error.within("the key"))?;
        let value =
            restore(false, entry.value, entry.value_schema).map_err(|error| error.within("the value"))?;
        headers.extend_from_slice(&template.headers);
        Ok(ProducerRecord {
            topic: template.topic.clone(),
            partition: self.partition(line, entry.topic.as_deref(), entry.partition, key.as_deref())?,
            timestamp: self.timestamp(entry.timestamp)?,
            key: key.map(Into::into),
            value: value.map(Into::into),
            headers,
        })
    }

    fn partition(
        &self,
        line: usize,
        topic: Option<&str>,
        dumped: Option<i32>,
        key: Option<&[u8]>,
    ) -> Result<Option<i32>, Error> {
        let import = self.import;
        let count = import.target.partitions;
        if import.plan.options.keep_partitions {
            return match dumped {
                Some(partition) if (0..count).contains(&partition) => Ok(dumped),
                Some(partition) => Err(Error::Input(format!(
                    "the topic has no partition {partition}. Add partitions, or leave out --keep-partitions"
                ))),
                None => Err(Error::input("--keep-partitions needs the field partition")),
            };
        }
        // librdkafka hashes keys differently. A corrected record would then not follow the one that it corrects.
        let moves = |partition| key.is_none_or(|key| client::partition_of_key(key, count) != partition);
        if import.template.partition.is_none() && count > 1 && dumped.is_some_and(moves) {
            // Keeping the partition unasked would be wrong for an edited key, or a topic of the same name in another cluster.
            if key.is_some() && topic == Some(&*import.template.topic) {
                return Err(Error::input(
                    "the key would go to another partition than it had in this topic, and would not replace its older \
                     records. Add --keep-partitions, or remove the field partition to let the keys choose",
                ));
            }
            warn_once!(
                import.warnings,
                "Records such as that of line {line} may get another partition than the dump names, because their key \
                 chooses it. --keep-partitions keeps them in theirs."
            );
        }
        Ok(import.template.partition)
    }

    fn timestamp(&self, dumped: Option<i64>) -> Result<Option<i64>, Error> {
        let import = self.import;
        match dumped {
            _ if import.plan.timestamps == Timestamps::Now => Ok(None),
            // Message format 0 has no timestamps.
            None | Some(records::NO_TIMESTAMP) => Ok(None),
            Some(..0) => Err(Error::input("the timestamp is negative. Correct it, or add --timestamps now")),
            Some(timestamp) => {
                import.target.check_timestamp(timestamp, import.plan.timestamps, &import.warnings)?;
                Ok(dumped)
            }
        }
    }

    pub fn finish(self) -> Result<(), Error> {
        match self.import.plan.options.from_topic.iter().find(|topic| !self.offsets.contains_key(*topic)) {
            Some(topic) => Err(Error::Input(format!("the dump has no record of the topic {topic}"))),
            None => Ok(()),
        }
    }
}

fn parse(json: &str) -> Result<Entry<'_>, Error> {
    let error = match serde_json::from_str::<Entry<'_>>(json) {
        Ok(entry) if entry.barnabas_dump == VERSION => return Ok(entry),
        other => other.err(),
    };
    let version = members(json.as_bytes()).and_then(|fields| fields.get("barnabas_dump")?.get().parse().ok());
    Err(match (version, error) {
        (Some(VERSION), Some(error)) => Error::Input(reason(&error)),
        (Some(version), _) => {
            Error::Input(format!("the dump has version {version}, which needs a newer Barnabas"))
        }
        (None, _) => Error::input(
            "this is no record of a dump, which has \"barnabas_dump\":1. barnabas consume --format dump writes one",
        ),
    })
}

/// An edit may leave JSON where the dump had a string with JSON.
fn text(json: &RawValue) -> Result<String, Error> {
    if !json.get().starts_with('"') {
        return Ok(compact(json.get()));
    }
    serde_json::from_str(json.get()).map_err(|error| Error::Input(reason(&error)))
}
