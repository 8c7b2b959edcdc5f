//! What a person wants to send, and the records that it gives. All of it is checked before the first record is sent.

use std::io::Cursor;

use base64::Engine;
use base64::prelude::BASE64_STANDARD_NO_PAD;
use bytes::Bytes;
use client::{ErrorCode, Header, ProducerRecord};
use gateway::ApiError;
use record_files::{Error, Import, Numbered, Options, Plan, Schemas, Target, Warnings};
use serde::Deserialize;
use utoipa::ToSchema;

use super::draft_original::{DraftOriginal, Original};
use super::draft_schemas::DraftSchema;
use super::workers::Caller;

const LINES_MAX: usize = 100_000;
const HEADERS_MAX: usize = 100;
/// All records of a request together. Each line repeats the key and the headers.
const BYTES_MAX: usize = 32 << 20;

/// How a text encodes bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = MessageEncoding)]
pub enum Encoding {
    #[default]
    Text,
    /// Text, which is encoded with the topic's schema if it has one, as by `barnabas produce`. Not for headers.
    Auto,
    Hex,
    Base64,
    /// An edit of the text that the draft's `original` has here. It is encoded in the same way, and what the text does not
    /// show stays. Not for headers.
    Original,
}

/// One message, one for each line of the value, or those of a file.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = MessageDraft)]
pub struct Draft {
    key: Option<String>,
    #[serde(default)]
    key_encoding: Encoding,
    /// Null sends a tombstone. The field must be present, so that no key is deleted by mistake.
    #[serde(deserialize_with = "Option::deserialize")]
    #[schema(required)]
    value: Option<String>,
    #[serde(default)]
    value_encoding: Encoding,
    #[serde(default)]
    headers: Vec<DraftHeader>,
    /// Unless given, the key selects the partition.
    pub partition: Option<i32>,
    /// The value is a text file in UTF-8 or UTF-16, and each line that is not blank becomes a message.
    #[serde(default)]
    each_line: bool,
    /// With `each_line`: each line starts with its key, which ends at this text.
    key_separator: Option<String>,
    /// The value is a file, which is read as `barnabas produce --file` reads it, with the topic's schemas.
    pub file: Option<DraftFile>,
    /// The key is JSON, and is encoded with this schema.
    pub key_schema: Option<DraftSchema>,
    /// The value, or each of its lines, is JSON, and is encoded with this schema.
    pub value_schema: Option<DraftSchema>,
    /// The message that is edited. A preview then gives the new message uncut, and read in the same way.
    pub original: Option<DraftOriginal>,
}

#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct DraftFile {
    /// Its extension is the default format.
    name: String,
    /// Flags of `barnabas produce`, such as `{"format": "csv", "key_field": "id"}`.
    #[schema(value_type = Object)]
    pub options: Options,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct DraftHeader {
    name: String,
    value: Option<String>,
    #[serde(default)]
    encoding: Encoding,
}

impl Encoding {
    fn bytes(self, field: &str, text: Option<String>) -> Result<Option<Bytes>, ApiError> {
        let Some(text) = text else { return Ok(None) };
        let compact = || text.split_whitespace().collect::<String>();
        let (bytes, expected) = match self {
            Encoding::Text | Encoding::Auto => return Ok(Some(text.into())),
            Encoding::Original => {
                return Err(ApiError::bad_request(
                    "The encoding `original` needs an `original`, and is only for a key or a value without a further schema.",
                ));
            }
            Encoding::Hex => {
                (record_view::from_hex(&compact()), "hex: write two digits for each byte, like 0a ff")
            }
            Encoding::Base64 => {
                (BASE64_STANDARD_NO_PAD.decode(compact().trim_end_matches('=')).ok(), "base64")
            }
        };
        let bytes = bytes.ok_or_else(|| ApiError::bad_request(format!("The {field} is not {expected}.")))?;
        Ok(Some(bytes.into()))
    }
}

impl Draft {
    /// Whether the topic's schema applies to the keys, and to the values, unless the draft names one.
    pub fn wants_topic_schemas(&self) -> [bool; 2] {
        let has_key = self.key.is_some() || self.key_separator.is_some();
        match &self.file {
            Some(file) => [!file.options.raw; 2],
            None => [
                has_key && self.key_encoding == Encoding::Auto,
                self.value.is_some() && self.value_encoding == Encoding::Auto,
            ],
        }
    }

    /// Encodes the parts that have the encoding `original`. It blocks.
    pub fn apply_edits(&mut self, original: &Original, warnings: &Warnings) -> Result<(), ApiError> {
        if self.each_line || self.file.is_some() {
            return Err(ApiError::bad_request("An `original` is only for one message."));
        }
        for (is_key, text, encoding, schema) in [
            (true, &mut self.key, &mut self.key_encoding, &self.key_schema),
            (false, &mut self.value, &mut self.value_encoding, &self.value_schema),
        ] {
            if let (Some(text), Encoding::Original, None) = (text, *encoding, schema) {
                *text =
                    BASE64_STANDARD_NO_PAD.encode(original.encode(is_key, text, warnings).map_err(refusal)?);
                *encoding = Encoding::Base64;
            }
        }
        Ok(())
    }

    /// The records, and the name of their values' schema. It blocks.
    pub fn records(
        mut self,
        topic: &str,
        target: Target,
        schemas: Schemas,
        warnings: Warnings,
        caller: &Caller,
    ) -> Result<(Vec<Numbered>, Option<String>), ApiError> {
        let import = Import {
            plan: self.plan()?,
            template: self.take_template(topic)?,
            schemas,
            target,
            warnings,
            guessed_header: Default::default(),
        };
        let value = self.value_encoding.bytes("value", self.value)?;
        let mut records = Vec::new();
        let mut bytes = 0;
        let mut keep = |(line, record): Numbered| {
            bytes += record_files::memory_of(&record);
            if records.len() == LINES_MAX || bytes > BYTES_MAX {
                return Err(Error::TooLarge(format!(
                    "the limit is {LINES_MAX} lines, and {} MiB with their keys and headers. Split the file, or use barnabas produce",
                    BYTES_MAX >> 20
                )));
            }
            records.push((line, record));
            if caller.has_gone() { Err(Error::Input("the request has ended".to_owned())) } else { Ok(()) }
        };
        let outcome = if self.file.is_some() {
            import.read_file(&mut Cursor::new(value.unwrap_or_default()), &mut keep)
        } else if self.each_line {
            let text = text::decode(&value.unwrap_or_default())
                .map_err(|fault| refusal(Error::Input(fault.to_string())))?;
            import.read_values(&mut lines(&text), &mut keep)
        } else {
            import.read_values(&mut [(1, value.map(Vec::from))].into_iter(), &mut keep)
        };
        let format = outcome.map_err(refusal)?;
        if records.is_empty() {
            return Err(ApiError::bad_request("Nothing was sent: the input is empty, or has no records."));
        }
        let has_values = records.iter().any(|(_, record)| record.value.is_some());
        Ok((records, if has_values { import.schema_name(format) } else { None }))
    }

    fn plan(&self) -> Result<Plan, ApiError> {
        if self.key_separator.is_some() && !self.each_line {
            return Err(ApiError::bad_request(
                "`key_separator` needs `each_line`. A `file` has it in its `options`.",
            ));
        }
        let plan = match &self.file {
            Some(_) if self.each_line => {
                return Err(ApiError::bad_request("Give either `file` or `each_line`."));
            }
            Some(file) => Plan::new(file.options.clone(), &file.name),
            None => {
                Plan::new(Options { key_separator: self.key_separator.clone(), ..Options::default() }, "")
            }
        };
        let mut plan = plan.map_err(refusal)?;
        plan.refuses_rounding = self.file.is_some();
        Ok(plan)
    }

    /// What all records share.
    fn take_template(&mut self, topic: &str) -> Result<ProducerRecord, ApiError> {
        if self.headers.len() > HEADERS_MAX {
            return Err(ApiError::bad_request(format!("A message may have {HEADERS_MAX} headers at most.")));
        }
        if self.headers.iter().any(|header| header.encoding == Encoding::Auto) {
            return Err(ApiError::bad_request("A header has no schema, so its encoding cannot be `auto`."));
        }
        let header = |header: DraftHeader| {
            Ok(Header { key: header.name, value: header.encoding.bytes("value of a header", header.value)? })
        };
        Ok(ProducerRecord {
            key: self.key_encoding.bytes("key", self.key.take())?,
            partition: self.partition,
            headers: self.headers.drain(..).map(header).collect::<Result<_, ApiError>>()?,
            ..ProducerRecord::to(topic)
        })
    }
}

/// The values of `each_line`. Unlike in a `file`, a line of spaces is none.
fn lines(text: &str) -> impl Iterator<Item = (usize, Option<Vec<u8>>)> {
    // Old Mac programs end lines with a carriage return alone.
    let all = (1..).zip(text.split(if text.contains('\n') { '\n' } else { '\r' }));
    all.filter(|(_, line)| !text::trim(line).is_empty())
        .map(|(number, line)| (number, Some(line.trim_end_matches('\r').into())))
}

fn refusal(error: Error) -> ApiError {
    let text = format!("Nothing was sent: {error}.");
    match error {
        Error::Input(_) => ApiError::bad_request(text),
        Error::Schema(_) => ApiError::new(422, text),
        Error::TooLarge(_) => ApiError::of_code(ErrorCode::MessageTooLarge, text),
        Error::Registry(error) => error.into(),
    }
}
