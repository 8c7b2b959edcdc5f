//! The `FileDescriptorProto` of a file, as `format=serialized` gives it out: all that is written, with the full type
//! names that the linker has found. The linker's own copy may be repaired, so nothing else is taken from it.

use std::collections::BTreeSet;

use prost_reflect::FileDescriptor;
use prost_reflect::prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorProto};

use super::link::prepare;
use super::option_bytes;
use super::serialized::default_json_name;

pub(super) fn encode(written: &FileDescriptorProto, linked: &FileDescriptor) -> Vec<u8> {
    let resolved = linked.file_descriptor_proto();
    let mut file = written.clone();
    prepare(&mut file);
    // A client can link a type only if its file is imported.
    let imported: BTreeSet<&String> = written.dependency.iter().collect();
    file.dependency.extend(resolved.dependency.iter().filter(|name| !imported.contains(name)).cloned());
    complete_messages(&mut file.message_type, &resolved.message_type);
    complete_fields(&mut file.extension, &resolved.extension);
    let methods = file.service.iter_mut().flat_map(|service| &mut service.method);
    for (method, resolved) in methods.zip(resolved.service.iter().flat_map(|service| &service.method)) {
        method.input_type.clone_from(&resolved.input_type);
        method.output_type.clone_from(&resolved.output_type);
    }
    option_bytes::encode(&file, linked.parent_pool())
}

fn complete_messages(messages: &mut [DescriptorProto], resolved: &[DescriptorProto]) {
    for (message, resolved) in messages.iter_mut().zip(resolved) {
        complete_fields(&mut message.field, &resolved.field);
        complete_fields(&mut message.extension, &resolved.extension);
        complete_messages(&mut message.nested_type, &resolved.nested_type);
    }
}

fn complete_fields(fields: &mut [FieldDescriptorProto], resolved: &[FieldDescriptorProto]) {
    for (field, resolved) in fields.iter_mut().zip(resolved) {
        field.r#type = resolved.r#type;
        field.type_name.clone_from(&resolved.type_name);
        field.extendee.clone_from(&resolved.extendee);
        if field.json_name.is_none() {
            field.json_name = Some(default_json_name(field.name()));
        }
    }
}
