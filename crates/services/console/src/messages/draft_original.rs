//! The message from which a draft starts. Its edited key and value are encoded as the original ones are.

use client::ProducerRecord;
use gateway::{Access, ApiError};
use record_files::{Error, Warnings};
use record_view::{Decoder, Record};
use serde::Deserialize;
use utoipa::ToSchema;

use super::chosen_schemas::SchemaFiles;
use super::single::{self, Address, MessageQuery};

/// A message of the same topic, and how it was read.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DraftOriginal {
    partition: i32,
    offset: u64,
    /// The parameters with which the message was read, such as `{"value_format": "msgpack"}`. `readable` is always true.
    #[serde(default)]
    #[schema(value_type = Object)]
    query: MessageQuery,
    #[serde(default)]
    files: SchemaFiles,
}

pub struct Original {
    record: ProducerRecord,
    pub decoder: Decoder,
}

impl DraftOriginal {
    pub async fn load(mut self, access: &Access, topic: &str) -> Result<Original, ApiError> {
        self.query.readable = true;
        let decoder = self.query.decoder(access, topic, self.files).await?;
        let offset = i64::try_from(self.offset).unwrap_or(i64::MAX);
        let address = Address { topic: topic.to_owned(), partition: self.partition, offset };
        let record = address.load(access, |found| single::copy(&single::record(found)?)).await?;
        Ok(Original { record, decoder })
    }
}

impl Original {
    /// The bytes of an edited key or value. It blocks.
    pub fn encode(&self, is_key: bool, text: &str, warnings: &Warnings) -> Result<Vec<u8>, Error> {
        let record = Record::of_producer(&self.record);
        let [of_key, of_value] = record.places();
        let (side, bytes, place) =
            if is_key { ("key", record.key, of_key) } else { ("value", record.value, of_value) };
        let bytes = bytes.ok_or_else(|| Error::Input(format!("the original has no {side}")))?;
        self.decoder
            .encode_edit(bytes, place, text, warnings)
            .map_err(|error| error.within(&format!("the {side}")))
    }
}
