//! Whether a reader's Protobuf schema reads a writer's data, by Confluent's rules. Messages match by name, fields by number.

use std::collections::BTreeSet;

use prost_reflect::{
    Cardinality, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor, OneofDescriptor, Syntax,
};

use super::{Protobuf, qualify};
use crate::search::Search;

#[derive(Default)]
struct Comparison {
    /// The writer's messages with those that read them: the messages of its file, and the imported ones that fields use.
    waiting: Vec<(Option<MessageDescriptor>, MessageDescriptor)>,
    seen: BTreeSet<(Option<String>, String)>,
}

pub(crate) fn compare(reader: &Protobuf, writer: &Protobuf, search: &mut Search) {
    let (reader, writer) = (&reader.linked, &writer.linked);
    if reader.package_name() != writer.package_name() {
        let read = format!("'{}'", reader.package_name());
        let written = format!("'{}'", writer.package_name());
        search.at("#", |search| search.changed("PACKAGE_CHANGED", "The package", read, written));
    }
    let mut comparison = Comparison::default();
    for written in writer.parent_pool().all_messages().filter(|message| message.parent_file() == *writer) {
        comparison.add(counterpart(reader, &written), written);
    }
    comparison.waiting.reverse();
    while let Some((read, written)) = comparison.waiting.pop() {
        if !search.spend(1 + written.fields().len() + read.as_ref().map_or(0, |read| read.fields().len())) {
            return;
        }
        let is_own = written.parent_file() == *writer;
        let path =
            if is_own { local_name(&written).replace('.', "/") } else { written.full_name().to_owned() };
        search.at(format_args!("#/{path}"), |search| match read {
            Some(read) => comparison.messages(&read, &written, search),
            None => search.only_in_writer("MESSAGE_REMOVED", "The message", ""),
        });
    }
}

/// The message of the file that has the same name within its package. So a changed package is reported only once.
fn counterpart(file: &FileDescriptor, written: &MessageDescriptor) -> Option<MessageDescriptor> {
    let found = file.parent_pool().get_message_by_name(&qualify(file.package_name(), local_name(written)));
    found.filter(|found| found.parent_file() == *file)
}

fn local_name(message: &MessageDescriptor) -> &str {
    message.full_name()[message.package_name().len()..].trim_start_matches('.')
}

impl Comparison {
    fn add(&mut self, read: Option<MessageDescriptor>, written: MessageDescriptor) {
        // A map is compared at its field.
        if written.is_map_entry() {
            return;
        }
        let names = (read.as_ref().map(|read| read.full_name().to_owned()), written.full_name().to_owned());
        if self.seen.insert(names) {
            self.waiting.push((read, written));
        }
    }

    fn messages(&mut self, reader: &MessageDescriptor, writer: &MessageDescriptor, search: &mut Search) {
        for nested in writer.child_messages() {
            self.add(counterpart(&reader.parent_file(), &nested), nested);
        }
        for written in writer.fields() {
            let subject = format_args!("The required field '{}'", written.name());
            search.at(written.number(), |search| match reader.get_field(written.number()) {
                Some(read) => self.fields(&read, &written, search),
                None if written.is_required() => search.only_in_writer("REQUIRED_FIELD_REMOVED", subject, ""),
                None => {}
            });
        }
        for read in
            reader.fields().filter(|read| read.is_required() && writer.get_field(read.number()).is_none())
        {
            let subject = format_args!("The required field '{}'", read.name());
            search.at(read.number(), |search| search.only_in_reader("REQUIRED_FIELD_ADDED", subject, ""));
        }
        let names: BTreeSet<String> =
            reader.oneofs().filter(is_written).map(|oneof| oneof.name().to_owned()).collect();
        // A oneof is deleted only if its name and all its members are gone.
        let stays = |oneof: &OneofDescriptor| {
            names.contains(oneof.name())
                || oneof.fields().any(|field| reader.get_field(field.number()).is_some())
        };
        for oneof in writer.oneofs().filter(|oneof| is_written(oneof) && stays(oneof)) {
            for lost in oneof.fields().filter(|field| reader.get_field(field.number()).is_none()) {
                let (path, subject) = (
                    format_args!("{}/{}", oneof.name(), lost.number()),
                    format_args!("The oneof field '{}'", lost.name()),
                );
                search.at(path, |search| search.only_in_writer("ONEOF_FIELD_REMOVED", subject, ""));
            }
        }
        reader
            .oneofs()
            .filter(is_written)
            .for_each(|oneof| search.at(oneof.name(), |search| moved_fields(&oneof, writer, search)));
    }

    fn fields(&mut self, reader: &FieldDescriptor, writer: &FieldDescriptor, search: &mut Search) {
        let subject = format_args!("The type of the field '{}'", reader.name());
        match (reader.kind(), writer.kind()) {
            (Kind::Message(read), Kind::Message(written)) if reader.is_map() && writer.is_map() => {
                read.fields()
                    .zip(written.fields())
                    .for_each(|(read, written)| self.fields(&read, &written, search));
            }
            (Kind::Message(read), Kind::Message(written)) if !reader.is_map() && !writer.is_map() => {
                // A type may move to another package.
                if local_name(&read) == local_name(&written) {
                    self.add(Some(read), written);
                } else {
                    search.changed(
                        "FIELD_NAMED_TYPE_CHANGED",
                        subject,
                        read.full_name(),
                        written.full_name(),
                    );
                }
            }
            (Kind::Message(_), _) | (_, Kind::Message(_)) => {
                search.changed("FIELD_KIND_CHANGED", subject, type_name(reader), type_name(writer));
            }
            (read, written) if group(&read) != group(&written) => {
                search.changed("FIELD_SCALAR_KIND_CHANGED", subject, type_name(reader), type_name(writer));
            }
            (Kind::String | Kind::Bytes, _) => {}
            _ => {
                if let Some((read, written)) =
                    label(reader).zip(label(writer)).filter(|(read, written)| read != written)
                {
                    let subject = format_args!("The label of the field '{}'", reader.name());
                    search.changed("FIELD_NUMERIC_LABEL_CHANGED", subject, read, written);
                }
            }
        }
    }
}

/// Reports fields that the writer may set together, and of which the reader's oneof keeps only one.
fn moved_fields(oneof: &OneofDescriptor, writer: &MessageDescriptor, search: &mut Search) {
    let written: Vec<FieldDescriptor> =
        oneof.fields().filter_map(|field| writer.get_field(field.number())).collect();
    let Some((first, others)) = written.split_first() else { return };
    let excludes_first = |field: &&FieldDescriptor| {
        field.containing_oneof().is_some_and(|own| first.containing_oneof() == Some(own))
    };
    if let Some(other) = others.iter().find(|field| !excludes_first(field)) {
        let is_outside =
            |field: &&FieldDescriptor| !field.containing_oneof().is_some_and(|own| is_written(&own));
        let kind = match written.iter().filter(is_outside).count() {
            0 | 1 => "FIELD_MOVED_TO_EXISTING_ONEOF",
            _ => "MULTIPLE_FIELDS_MOVED_TO_ONEOF",
        };
        let (reader, writer, first, other) = (search.reader, search.writer, first.name(), other.name());
        let predicate = format_args!(
            "of the {reader} schema has '{first}' and '{other}', which the {writer} schema may set together"
        );
        search.report(kind, "The oneof", predicate);
    }
}

/// False for the oneof that the compiler makes for an `optional` field of proto3.
fn is_written(oneof: &OneofDescriptor) -> bool {
    !oneof.fields().any(|field| field.field_descriptor_proto().proto3_optional())
}

/// The label that the text of the field has.
fn label(field: &FieldDescriptor) -> Option<&'static str> {
    let is_proto2 = field.parent_file().syntax() == Syntax::Proto2 && !field.parent_message().is_map_entry();
    let says_optional =
        field.field_descriptor_proto().proto3_optional() || (is_proto2 && field.containing_oneof().is_none());
    match field.cardinality() {
        Cardinality::Repeated => Some("repeated"),
        Cardinality::Required => Some("required"),
        Cardinality::Optional => says_optional.then_some("optional"),
    }
}

/// Types of one group have the same encoding.
fn group(kind: &Kind) -> u8 {
    match kind {
        Kind::Int32 | Kind::Int64 | Kind::Uint32 | Kind::Uint64 | Kind::Bool | Kind::Enum(_) => 0,
        Kind::Sint32 | Kind::Sint64 => 1,
        Kind::String | Kind::Bytes => 2,
        Kind::Fixed32 | Kind::Sfixed32 => 3,
        Kind::Fixed64 | Kind::Sfixed64 => 4,
        Kind::Float => 5,
        Kind::Double => 6,
        Kind::Message(_) => 7,
    }
}

fn type_name(field: &FieldDescriptor) -> String {
    if field.is_map() { "a map".to_owned() } else { format!("{:?}", field.kind()) }
}
