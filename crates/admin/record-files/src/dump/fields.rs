//! The fields that the writer and the reader of a dump share.
//!
//! Keys and values are strings even if they hold JSON: jq and Python would round the numbers of embedded JSON and change
//! its spaces, also in records that they only pass on. The hashes are part of the format, and must never change.

use std::borrow::Cow;

use barnabas_schema_client::{Format, Stored};
use base64::prelude::{BASE64_STANDARD, Engine};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::Error;

/// The value of `barnabas_dump`.
pub const VERSION: u32 = 1;
/// The mark is inside the string, so that it goes away when an edit replaces the string.
pub const BINARY_PREFIX: &str = "base64:";

/// The schema of a key or a value, and the bytes from which its text was decoded.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Origin {
    /// None if the record names its schema by a GUID.
    pub id: Option<i32>,
    /// The name of the record or the message, or the title of the JSON Schema.
    pub name: Option<String>,
    pub fingerprint: String,
    /// Encoding the text could give other bytes: it lacks Protobuf's unknown fields, for example.
    pub original: String,
    /// [`Origin::own_checksum`], and then [`text_checksum`].
    pub checksum: String,
}

impl Origin {
    /// Covers what must not be edited. `header` is the one with the schema id.
    pub fn own_checksum(&self, header: Option<&[u8]>) -> String {
        let id = self.id.unwrap_or(0).to_be_bytes();
        let name = self.name.as_deref().unwrap_or_default().as_bytes();
        hash(&[&id, name, self.fingerprint.as_bytes(), self.original.as_bytes(), header.unwrap_or_default()])
    }
}

/// Tells whether a text was edited.
pub fn text_checksum(text: &str) -> String {
    format!(":{:016x}", xxh3_64(text.as_bytes()))
}

/// Equal for the same schema in all registries. A GUID is not: it covers the version numbers of references.
pub fn fingerprint(stored: &Stored) -> String {
    let normalized = stored.schema.normalized();
    let mut texts: Vec<&[u8]> = stored.imports.iter().map(|import| import.text.as_bytes()).collect();
    texts.sort_unstable();
    texts.push(normalized.as_bytes());
    format!("{}:{}", stored.schema.format().name(), hash(&texts))
}

fn hash(parts: &[&[u8]]) -> String {
    format!("{:016x}", parts.iter().fold(0, |seed, part| xxh3_64_with_seed(part, seed)))
}

/// Whether the schema is Avro's `"string"`, as is usual for keys. Its values have no second pair of quotes.
pub fn is_plain_string(stored: &Stored) -> bool {
    stored.schema.format() == Format::Avro && stored.schema.record_name(&[]).as_deref() == Some("string")
}

/// Text as it is, and anything else as base64.
pub fn text_of(bytes: &[u8]) -> Cow<'_, str> {
    // A small binary number is valid UTF-8 too.
    let is_binary = bytes.iter().any(|byte| *byte < b'\t');
    match str::from_utf8(bytes) {
        Ok(text) if !is_binary && !text.starts_with(BINARY_PREFIX) => Cow::Borrowed(text),
        _ => Cow::Owned(format!("{BINARY_PREFIX}{}", BASE64_STANDARD.encode(bytes))),
    }
}

/// The reverse of [`text_of`].
pub fn bytes_of(text: String) -> Result<Vec<u8>, Error> {
    let Some(encoded) = text.strip_prefix(BINARY_PREFIX) else { return Ok(text.into()) };
    BASE64_STANDARD
        .decode(encoded)
        .map_err(|_| Error::Input(format!("the text after {BINARY_PREFIX} is not base64")))
}
