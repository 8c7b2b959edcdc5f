//! Parses a schema with the versions that it refers to.

use std::collections::BTreeSet;

use gateway::ApiError;
use schemas::{Format, IMPORTS_MAX, Import, Schema, TEXT_BYTES_MAX};

use super::errors::invalid_schema;
use crate::content::{Content, Reference};
use crate::record::Version;
use crate::state::State;
use crate::subject;

pub fn format(schema_type: &str) -> Result<Format, ApiError> {
    Format::named(schema_type).ok_or_else(|| {
        invalid_schema(format_args!("the schemaType {schema_type:.40} is none of AVRO, PROTOBUF and JSON"))
    })
}

pub fn parse(state: &State, context: &str, content: &Content) -> Result<Schema, ApiError> {
    let mut imports = Imports { state, names: BTreeSet::new(), found: Vec::new(), bytes: 0 };
    imports.add(context, &content.references)?;
    let format = format(&content.schema_type)?;
    let lacks_type = format == Format::Avro && content.schema.trim_start().starts_with("syntax");
    let advice = if lacks_type { r#". For Protobuf, add "schemaType": "PROTOBUF""# } else { "" };
    Schema::parse(format, &content.schema, &imports.found)
        .map_err(|error| invalid_schema(format_args!("{error}{advice}")))
}

pub fn stored_text(schema: &Schema, is_normalized: bool) -> String {
    if is_normalized { schema.normalized() } else { schema.canonical() }
}

/// The version that a reference names. The version -1 is the latest.
pub fn target<'a>(state: &'a State, context: &str, reference: &Reference) -> Result<&'a Version, ApiError> {
    let (subject, number) = (subject::resolve(context, &reference.subject), reference.version);
    let found = if number == -1 {
        state.live(&subject).next_back()
    } else {
        state.version(&(subject.as_str().into(), number))
    };
    found.ok_or_else(|| {
        invalid_schema(format_args!(
            "the reference to version {number} of the subject '{subject}' leads nowhere"
        ))
    })
}

struct Imports<'a> {
    state: &'a State,
    /// The first reference of a name wins.
    names: BTreeSet<&'a str>,
    found: Vec<Import>,
    bytes: usize,
}

impl<'a> Imports<'a> {
    fn add(&mut self, context: &str, references: &'a [Reference]) -> Result<(), ApiError> {
        for reference in references {
            let version = target(self.state, context, reference)?;
            if !self.names.insert(&reference.name) {
                continue;
            }
            self.bytes += version.content.schema.len();
            if self.names.len() > IMPORTS_MAX || self.bytes > TEXT_BYTES_MAX {
                return Err(invalid_schema(format_args!(
                    "the references exceed {IMPORTS_MAX} schemas or {TEXT_BYTES_MAX} bytes"
                )));
            }
            self.add(subject::context(&version.subject), &version.content.references)?;
            self.found.push(Import { name: reference.name.clone(), text: version.content.schema.clone() });
        }
        Ok(())
    }
}
