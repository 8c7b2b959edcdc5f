//! Encodes the edited JSON of a key or a value, so that its bytes change only where the JSON has changed.

mod protobuf;

use barnabas_schema_client::{Format, Schema};

use crate::encoder::{Rounding, encode_readable};
use crate::warnings::warn_once;
use crate::{Error, Warnings};

/// The edit of a key or a value that has a schema.
pub struct Edit<'a> {
    pub schema: &'a Schema,
    /// The indexes of the Protobuf message.
    pub message: &'a [u32],
    /// The format's bytes, without a schema id.
    pub original: &'a [u8],
    /// The new JSON, with logical types in their readable form.
    pub json: &'a str,
}

impl Edit<'_> {
    /// The bytes that replace `original`. A rounded number gives a warning.
    pub fn encode(&self, warnings: &Warnings) -> Result<Vec<u8>, Error> {
        self.encode_with(Rounding::Reported { line: 1, warnings, is_strict: false }, warnings)
    }

    pub(crate) fn encode_with(&self, rounding: Rounding<'_>, warnings: &Warnings) -> Result<Vec<u8>, Error> {
        let edited = encode_readable(self.schema, self.message, self.json, rounding)?;
        match self.schema.format() {
            // The text keeps its layout.
            Format::Json if self.json.trim_start().starts_with(['{', '[']) => Ok(self.json.into()),
            Format::Json => Ok(edited),
            Format::Avro => self.check_strings(&edited).map(|()| edited),
            Format::Protobuf => self.keep_hidden_fields(&edited, warnings),
        }
    }

    fn shown(&self) -> Result<String, Error> {
        Ok(self.schema.decode_readable(self.original, self.message).map_err(Error::input)?.to_string())
    }

    /// Avro's decoder shows bytes that are not UTF-8 as U+FFFD.
    fn check_strings(&self, edited: &[u8]) -> Result<(), Error> {
        let marks = |bytes: &[u8]| memchr::memmem::find_iter(bytes, "\u{fffd}").count();
        if marks(edited) > 0 && marks(self.shown()?.as_bytes()) > marks(self.original) {
            return Err(Error::input(
                "a string of the original is not UTF-8, and would be changed. Replace each \u{fffd} in it",
            ));
        }
        Ok(())
    }

    fn keep_hidden_fields(&self, edited: &[u8], warnings: &Warnings) -> Result<Vec<u8>, Error> {
        let Edit { schema, message, original, .. } = *self;
        let descriptor = schema.message_descriptor(message).map_err(Error::input)?;
        // The edit may repair a value that cannot be encoded, such as one without a required field.
        let unedited = schema.encode_readable(&self.shown()?, message).unwrap_or_else(|_| original.to_vec());
        let merged = protobuf::merge(&descriptor, original, &unedited, edited)?;
        // For example, the last value of a `oneof` hides earlier ones, which an edit could bring back.
        if schema.decode_plain(&merged, message).ok() != schema.decode_plain(edited, message).ok() {
            return Err(Error::input(
                "the original has unusual bytes that this edit cannot keep. Choose a subject to encode it again",
            ));
        }
        if let hidden @ 1.. = protobuf::unknown_bytes(&descriptor, &merged) {
            warn_once!(
                warnings,
                "The edit keeps {} of unknown fields, which the schema lacks and the JSON does not show. To drop \
                 them, choose a subject.",
                text::plural(hidden, "byte")
            );
        }
        Ok(merged)
    }
}
