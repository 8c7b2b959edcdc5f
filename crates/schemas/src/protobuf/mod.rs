//! Protobuf schemas. `protox` parses them, and `prost-reflect` links them and converts values.

mod compare;
mod link;
mod options;
mod serialized;
mod text;
mod values;
mod well_known;

use base64::prelude::{BASE64_STANDARD, Engine};
use prost_reflect::prost_types::{DescriptorProto, FileDescriptorProto};
use prost_reflect::{FileDescriptor, MessageDescriptor};

pub(crate) use compare::compare;

use crate::Import;
use text::Style;

const NO_EDITIONS: &str =
    "Protobuf editions are not supported: write the file with syntax = \"proto3\" or \"proto2\"";

#[derive(Debug)]
pub(crate) struct Protobuf {
    /// The file as it is written: type names are not resolved, and options are not interpreted.
    written: FileDescriptorProto,
    linked: FileDescriptor,
}

impl Protobuf {
    pub fn parse(text: &str, imports: &[Import]) -> Result<Protobuf, String> {
        let Some(bytes) = serialized::bytes(text) else { return link::link(text, imports) };
        // Custom options can be read only with the linked file, so the descriptor is turned into text twice.
        let draft = link::link(&serialized::to_text(&bytes, None)?, imports)?;
        link::link(&serialized::to_text(&bytes, Some(draft.linked.parent_pool()))?, imports)
    }

    pub fn text(&self, normalize: bool) -> String {
        text::write(
            &self.written,
            Style { linked: normalize.then(|| self.linked.parent_pool()), has_extensions: true },
        )
    }

    pub fn without_extensions(&self) -> String {
        text::write(&self.written, Style { linked: None, has_extensions: false })
    }

    pub fn serialized(&self) -> String {
        BASE64_STANDARD.encode(self.linked.encode_to_vec())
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

fn qualify(scope: &str, name: &str) -> String {
    if scope.is_empty() { name.to_owned() } else { format!("{scope}.{name}") }
}
