//! Protobuf schemas. `protox` parses them, and `prost-reflect` links them and converts values.

mod compare;
mod descriptor;
mod editions;
mod example;
mod link;
mod logical;
mod option_bytes;
mod option_merge;
mod option_value;
mod options;
mod repair;
mod rounded;
mod serialized;
mod size;
mod text;
mod to_json;
mod unknown_any;
mod values;
mod well_known;

use std::sync::OnceLock;

use base64::prelude::{BASE64_STANDARD, Engine};
use prost_reflect::prost_types::{DescriptorProto, FileDescriptorProto};
use prost_reflect::{DescriptorPool, FileDescriptor, MessageDescriptor};

pub(crate) use compare::compare;
pub(crate) use size::declarations;

use crate::{Import, excerpt};
use text::Style;

const NO_EDITIONS: &str = "Protobuf editions are not supported in the registry: write the file with syntax = \"proto3\" or \"proto2\"";

#[derive(Debug)]
pub(crate) struct Protobuf {
    /// The file as it is written: type names are not resolved, and options are not interpreted.
    written: FileDescriptorProto,
    linked: FileDescriptor,
    /// The text of a file with an edition. It stays as it is, because `written` has lost its features.
    pub edition_text: Option<String>,
    /// Why the file cannot be a new schema, although a registry may hold it.
    flaw: Option<String>,
    /// A name that `linked` has in another spelling, because the linker takes it for a duplicate.
    renamed: Option<String>,
    is_from_descriptor: bool,
    /// A copy of the types, made for the first `Any` of an unknown type.
    types_with_wrapper: OnceLock<Option<DescriptorPool>>,
}

impl Protobuf {
    pub fn parse(text: &str, imports: &[Import]) -> Result<Protobuf, String> {
        let Some(bytes) = serialized::bytes(text) else { return link::link(text, imports) };
        // Custom options can be read only with the linked file, so the descriptor is turned into text twice.
        let draft = link::link(&serialized::to_text(&bytes, None)?.text, imports)?;
        let source = serialized::to_text(&bytes, Some(draft.linked.parent_pool()))?;
        let mut file = link::link(&source.text, imports)?;
        file.is_from_descriptor = true;
        file.flaw = file.flaw.or(source.undefined.map(|number| {
            format!(
                "the descriptor has an option with the field number {number}, which no reference defines, so it would be \
                 lost: add the file that defines it as a reference, or send the text of the schema"
            )
        }));
        Ok(file)
    }

    pub fn is_well_formed(text: &str) -> bool {
        link::is_well_formed(text)
    }

    pub fn validate(&self) -> Result<(), String> {
        self.flaw.clone().map_or(Ok(()), Err)
    }

    pub fn text(&self, normalize: bool) -> String {
        self.write(
            &self.written,
            Style { linked: normalize.then(|| self.linked.parent_pool()), ..Style::STORED },
        )
    }

    pub fn sorted(&self) -> String {
        let linked = Some(self.linked.parent_pool());
        self.write(&self.written, Style { linked, is_for_comparison: true, ..Style::STORED })
    }

    fn write(&self, file: &FileDescriptorProto, style: Style) -> String {
        self.edition_text.clone().unwrap_or_else(|| text::write(file, style))
    }

    pub fn without_extensions(&self) -> String {
        text::write(&self.written, Style { has_extensions: false, ..Style::STORED })
    }

    pub fn serialized(&self) -> String {
        BASE64_STANDARD.encode(descriptor::encode(&self.written, &self.linked))
    }

    /// The message at the indexes, for the conversion of values.
    pub fn value_type(&self, indexes: &[u32]) -> Result<MessageDescriptor, String> {
        match &self.renamed {
            Some(name) => Err(format!(
                "the values of this schema cannot be converted, because '{}' in it is not valid Protobuf: {}",
                excerpt(name),
                self.flaw.as_deref().unwrap_or_default()
            )),
            None => self.message(indexes),
        }
    }

    /// The message at the indexes. The entries of `map<>` fields come after all messages that are written.
    pub fn message(&self, indexes: &[u32]) -> Result<MessageDescriptor, String> {
        let (first, rest) = indexes.split_first().unwrap_or((&0, &[]));
        let outer = self.linked.messages().nth(*first as usize);
        let found = rest.iter().fold(outer, |message, index| message?.child_messages().nth(*index as usize));
        found.ok_or_else(|| format!("the schema has no message at the indexes {indexes:?}"))
    }

    pub fn indexes(&self, full_name: &str) -> Option<Vec<u32>> {
        let message = self.linked.parent_pool().get_message_by_name(full_name)?;
        let indexes = message.path().iter().skip(1).step_by(2).map(|index| *index as u32);
        (message.parent_file() == self.linked).then(|| indexes.collect())
    }

    pub fn field_names(&self) -> Vec<&str> {
        let mut messages: Vec<&DescriptorProto> = self.written.message_type.iter().collect();
        let mut names = Vec::new();
        while let Some(message) = messages.pop() {
            names.extend(message.field.iter().map(|field| field.name()));
            messages.extend(message.nested_type.iter().filter(|nested| !is_generated_entry(nested)));
        }
        names
    }
}

/// Whether the parser made this message for a `map<>` field. A written `option map_entry` is not interpreted yet.
fn is_generated_entry(message: &DescriptorProto) -> bool {
    message.options.as_ref().is_some_and(|options| options.map_entry())
}

/// The full names that a name can mean in a scope, the innermost first.
fn full_names<'a>(scope: &'a str, name: &'a str) -> impl Iterator<Item = String> {
    let scope = if name.starts_with('.') { "" } else { scope };
    let outer =
        |scope: &&'a str| (!scope.is_empty()).then(|| scope.rsplit_once('.').map_or("", |split| split.0));
    std::iter::successors(Some(scope), outer).map(|scope| qualify(scope, name.trim_start_matches('.')))
}

fn qualify(scope: &str, name: &str) -> String {
    if scope.is_empty() { name.to_owned() } else { format!("{scope}.{name}") }
}
