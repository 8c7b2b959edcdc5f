//! What a topic accepts and keeps. The broker would refuse a record too, but only after the records before it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, OnceLock, PoisonError};

use barnabas_schema_client::wire::{Framed, KEY_HEADER, VALUE_HEADER};
use barnabas_schema_client::{Registry, SchemaId, Strategy, escape};
use client::{Admin, ConfigResource, ProducerConfig, ProducerRecord, Properties};
use records::RecordHeader;
use serde_json::Value;

use crate::options::Timestamps;
use crate::warnings::warn_once;
use crate::{Error, Warnings};

/// The default of `socket.request.max.bytes`. A broker closes the connection after a larger request, and gives no reason.
const REQUEST_BYTES_MAX: usize = 100 << 20;
/// Room for what a request has besides its one record.
const OVERHEAD_BYTES: usize = 4096;
const RECORD_BYTES_MAX: usize = REQUEST_BYTES_MAX - 2 * OVERHEAD_BYTES;
/// Hardly any topic has a shorter retention.
const RECENT_MS: i64 = 60_000;

/// The topic of an import.
pub struct Target {
    pub partitions: i32,
    /// Empty if the user may not read them. The broker then decides.
    configs: BTreeMap<String, String>,
    pub(crate) record_bytes_max: usize,
    /// The setting that gives `record_bytes_max`.
    limit_name: &'static str,
    /// One time for all passes, so that the second does not refuse a record that the first has accepted.
    now_ms: OnceLock<i64>,
    /// The schema ids that the topic validates and accepts, each with its side.
    valid_ids: Mutex<BTreeSet<(&'static str, i32)>>,
}

impl Target {
    pub async fn describe(admin: &Admin, topic: &str, partitions: usize) -> Target {
        let configs =
            admin.describe_configs(&ConfigResource::Topic(topic.to_owned())).await.unwrap_or_default();
        let values = configs.into_iter().filter_map(|(name, entry)| Some((name, entry.value?)));
        Target::new(partitions, values.collect())
    }

    pub fn new(partitions: usize, configs: BTreeMap<String, String>) -> Target {
        let (record_bytes_max, limit_name) =
            match configs.get("max.message.bytes").and_then(|text| text.parse().ok()) {
                Some(bytes) if bytes < RECORD_BYTES_MAX => (bytes, "the topic's max.message.bytes"),
                _ => (RECORD_BYTES_MAX, "max.request.size"),
            };
        Target {
            partitions: partitions.max(1) as i32,
            configs,
            record_bytes_max,
            limit_name,
            now_ms: OnceLock::new(),
            valid_ids: Mutex::default(),
        }
    }

    /// Raises a producer's defaults to the topic's limit, unless the user's properties set another limit.
    pub fn configure(&mut self, properties: &Properties, config: &mut ProducerConfig) {
        if properties.contains_key("max.request.size") {
            self.record_bytes_max = config.max_request_bytes;
            self.limit_name = "max.request.size";
            return;
        }
        // The topic's limit applies after compression.
        if config.compression.codec() != records::Codec::None {
            self.record_bytes_max = RECORD_BYTES_MAX;
            self.limit_name = "max.request.size";
        }
        config.max_request_bytes = config.max_request_bytes.max(self.record_bytes_max + OVERHEAD_BYTES);
        if !properties.contains_key("buffer.memory") {
            config.buffer_bytes_max = config.buffer_bytes_max.max(config.max_request_bytes);
        }
    }

    /// Refuses a record that the broker would refuse. It blocks.
    pub(crate) fn check(&self, record: &ProducerRecord, registry: Option<&Registry>) -> Result<(), Error> {
        self.check_size(record)?;
        if record.key.is_none() && self.has_cleanup_policy("compact") {
            return Err(Error::input("the record has no key, which a compacted topic needs"));
        }
        for (side, bytes, header, config) in [
            ("key", &record.key, KEY_HEADER, "confluent.key.schema.validation"),
            ("value", &record.value, VALUE_HEADER, "confluent.value.schema.validation"),
        ] {
            if let Some(bytes) = bytes
                && self.configs.get(config).is_some_and(|value| value.eq_ignore_ascii_case("true"))
            {
                let header = record.headers.iter().rfind(|found| found.key == header);
                let id = Framed::read(header.and_then(|header| header.value.as_deref()), bytes)
                    .map(|framed| framed.id);
                self.check_schema_id(side, id.ok(), &record.topic, registry)
                    .map_err(|cause| Error::Schema(format!("the topic has {config}=true, and {cause}")))?;
            }
        }
        Ok(())
    }

    /// The broker decides whatever the registry does not tell.
    fn check_schema_id(
        &self,
        side: &'static str,
        id: Option<SchemaId>,
        topic: &str,
        registry: Option<&Registry>,
    ) -> Result<(), String> {
        let id = id.ok_or_else(|| format!("the {side} has no schema id"))?;
        let (SchemaId::Id(id), Some(registry)) = (id, registry) else { return Ok(()) };
        let strategy = self.configs.get(&format!("confluent.{side}.subject.name.strategy"));
        let mut valid_ids = self.valid_ids.lock().unwrap_or_else(PoisonError::into_inner);
        if valid_ids.contains(&(side, id))
            || strategy.is_some_and(|name| !matches!(Strategy::named(name), Some(Strategy::Topic)))
        {
            return Ok(());
        }
        let subject = format!("{topic}-{side}");
        let has_id = |version: &Value| {
            let number = version.as_i64().and_then(|number| i32::try_from(number).ok());
            registry.version(&subject, number).ok().is_none_or(|registered| registered.id == id)
        };
        let is_valid = match registry.call("GET", &format!("/subjects/{}/versions", escape(&subject)), None) {
            Ok(versions) => versions.as_array().is_none_or(|all| all.iter().rev().any(has_id)),
            Err(error) => !error.is_not_found(),
        };
        if !is_valid {
            return Err(format!("the schema {id} is no version of {subject}"));
        }
        valid_ids.insert((side, id));
        Ok(())
    }

    fn check_size(&self, record: &ProducerRecord) -> Result<(), Error> {
        let size = batch_size(record);
        if size > self.record_bytes_max {
            let limit = format!("{} is {}", self.limit_name, self.record_bytes_max);
            return Err(Error::TooLarge(format!("the record needs at least {size} bytes, and {limit}")));
        }
        Ok(())
    }

    fn has_cleanup_policy(&self, policy: &str) -> bool {
        self.configs.get("cleanup.policy").is_some_and(|policies| policies.contains(policy))
    }

    /// Checks the timestamp of a dump's record, which is not negative.
    pub(crate) fn check_timestamp(
        &self,
        timestamp: i64,
        choice: Timestamps,
        warnings: &Warnings,
    ) -> Result<(), Error> {
        if self.configs.get("message.timestamp.type").is_some_and(|name| name == "LogAppendTime") {
            return match choice {
                Timestamps::Keep => Err(Error::input(
                    "--timestamps keep needs a topic with message.timestamp.type=CreateTime, and this one has LogAppendTime",
                )),
                // `Progress` warns, also if the configs cannot be read.
                _ => Ok(()),
            };
        }
        let age_ms = self.now_ms.get_or_init(|| jiff::Timestamp::now().as_millisecond()) - timestamp;
        let limit_below = |name: &str, ms: i64| {
            self.configs.get(name)?.parse().ok().filter(|limit: &i64| (0..ms).contains(limit))
        };
        for (name, ms) in
            [("message.timestamp.before.max.ms", age_ms), ("message.timestamp.after.max.ms", -age_ms)]
        {
            if let Some(limit) = limit_below(name, ms) {
                return Err(Error::Input(format!(
                    "the timestamp is {ms} ms away from now, and the topic has {name}={limit}. Raise that, or add --timestamps now"
                )));
            }
        }
        if choice == Timestamps::Keep {
            return Ok(());
        }
        if let Some(limit) = limit_below("retention.ms", age_ms)
            && self.has_cleanup_policy("delete")
        {
            return Err(Error::Input(format!(
                "the record is older than the topic's retention.ms={limit}, so it could be deleted at once. Raise \
                 retention.ms, or add --timestamps now. --timestamps keep writes it anyway"
            )));
        }
        if self.configs.is_empty() && age_ms > RECENT_MS {
            warn_once!(
                warnings,
                "The records keep their old timestamps, and the topic's retention.ms cannot be read, which needs the \
                 permission DescribeConfigs. If they are older than that, they can be deleted at once. --timestamps now or \
                 --timestamps keep turns this warning off."
            );
        }
        Ok(())
    }
}

/// The size of a batch with only this record.
fn batch_size(record: &ProducerRecord) -> usize {
    let headers = record
        .headers
        .iter()
        .map(|header| RecordHeader { key: header.key.as_bytes(), value: header.value.as_deref() });
    let bound =
        records::record_size(record.key.as_deref(), record.value.as_deref(), &headers.collect::<Vec<_>>());
    // The bound has 20 bytes for the length and the two deltas. In a batch's first record, each delta takes one.
    let body = bound - 18;
    let length_bytes = (2 * body).ilog2() as usize / 7 + 1;
    records::HEADER_SIZE + length_bytes + body
}
