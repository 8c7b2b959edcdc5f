//! Writes records whose keys and values say their format, as v3 takes them. Streams and queues answer in this form.

use std::sync::Arc;
use std::time::Duration;

use barnabas_schema_client::Lookups;
use client::ConsumerRecord;
use gateway::{Access, ApiError};
use record_view::Schemas;

use crate::formats::{Format, write_data, write_json};
use crate::v3::format_time;
use crate::with_schema::{self, Parts};

/// How long a response waits for a schema.
const LOOKUP_TIME: Duration = Duration::from_secs(5);

/// The formats that are tried for each key and value.
pub struct Formats {
    formats: Vec<Format>,
    /// Set if one of the formats has a schema, and there is a registry.
    lookups: Option<Arc<Lookups>>,
    /// Whether the caller has named the formats. A registry that fails is then an error.
    needs_registry: bool,
    /// Tells numbers from schema ids, unless the caller has named the formats.
    detection: Option<Arc<Schemas>>,
}

impl Formats {
    /// `list` has commas between its names. The default is all formats.
    pub fn named(access: &Access, list: Option<&str>) -> Result<Formats, ApiError> {
        let (formats, registry) = match list {
            None => ([&Format::WITH_SCHEMA[..], &[Format::Json, Format::String]].concat(), access.registry()),
            Some(list) => {
                let mut formats = Vec::new();
                for format in list.split(',').map(|name| Format::named(name.trim())) {
                    let format = format?;
                    formats.extend((!formats.contains(&format)).then_some(format));
                }
                let has_schema = formats.iter().any(|format| format.of_schema().is_some());
                (formats, has_schema.then(|| with_schema::registry(access)).transpose()?)
            }
        };
        let registry = registry.map(|registry| registry.with_time(LOOKUP_TIME));
        let detection = list.is_none().then(|| Schemas::new(registry.clone(), false));
        let lookups = registry.map(|registry| Arc::new(Lookups::new(registry)));
        Ok(Formats { formats, lookups, detection, needs_registry: list.is_some() })
    }

    /// Whether `decode` can find anything.
    pub fn has_schemas(&self) -> bool {
        self.lookups.is_some()
    }

    /// What schemas make of the first records, and of at least one.
    pub async fn decode(&self, records: Vec<ConsumerRecord>) -> Result<Vec<Parts>, ApiError> {
        let count = records.len();
        if let Some(lookups) = self.lookups.as_ref().filter(|_| records.iter().any(with_schema::names_schema))
        {
            match with_schema::decode(lookups, self.detection.clone(), records).await {
                Err(_) if !self.needs_registry => {}
                outcome => return outcome,
            }
        }
        Ok(std::iter::repeat_with(Parts::default).take(count).collect())
    }

    /// Fails if the record needs a registry that has failed.
    pub fn check(&self, parts: &Parts) -> Result<(), ApiError> {
        let mut errors = parts.iter().flatten().filter_map(|part| part.as_ref().err());
        let error = errors.find(|error| self.needs_registry && with_schema::is_of_registry(error));
        error.map_or(Ok(()), |error| Err(error.clone().into()))
    }

    /// Writes the fields from `partition_id` to `headers`, without braces around them.
    pub fn write_fields(&self, record: &ConsumerRecord, parts: &Parts, out: &mut Vec<u8>) {
        out.extend_from_slice(br#""partition_id":"#);
        write_json(&record.partition, out);
        out.extend_from_slice(br#","offset":"#);
        write_json(&record.offset, out);
        out.extend_from_slice(br#","timestamp":"#);
        write_json(&format_time(record.timestamp), out);
        let fields = [(&br#","key":"#[..], &record.key), (br#","value":"#, &record.value)];
        for ((field, data), part) in fields.into_iter().zip(parts) {
            out.extend_from_slice(field);
            write_data(data.as_deref(), part.iter().flatten().next(), &self.formats, out);
        }
        out.extend_from_slice(br#","headers":["#);
        for (index, header) in record.headers.iter().enumerate() {
            out.extend_from_slice(if index == 0 { br#"{"name":"# } else { br#",{"name":"# });
            write_json(&header.key, out);
            out.extend_from_slice(br#","value":"#);
            match &header.value {
                Some(value) => drop(Format::Binary.write(value, out)),
                None => out.extend_from_slice(b"null"),
            }
            out.push(b'}');
        }
        out.push(b']');
    }
}
