//! An `Any` whose type the schema does not have. Its JSON is `{"@type": URL, "@bytes": BASE64}`.
//!
//! The library encodes an `Any` only if it knows the type. So the bytes pass through it inside a wrapper message, whose
//! name is appended to the URL meanwhile.

use prost_reflect::MessageDescriptor;
use prost_reflect::prost::Message;
use prost_reflect::prost_types::Any;
use serde_json::{Map, Value};

use super::Protobuf;
use super::logical::item_kind;
use crate::excerpt;

pub(super) const ANY: &str = "google.protobuf.Any";
/// It has the encoding of `BytesValue`, which is that of a `Vec<u8>` as a message.
const WRAPPER: &str = "syntax = 'proto3'; message BarnabasUnknownAny { bytes value = 1; }";
const SUFFIX: &str = "/BarnabasUnknownAny";

impl Protobuf {
    /// The same message, among types that include the wrapper.
    pub(super) fn with_wrapper(&self, message: &MessageDescriptor) -> Result<MessageDescriptor, String> {
        let types = self.types_with_wrapper.get_or_init(|| {
            let file = protox::file::File::from_source("barnabas/unknown_any.proto", WRAPPER).ok()?;
            let mut types = self.linked.parent_pool().clone();
            types.add_file_descriptor_proto(file.file_descriptor_proto().clone()).ok()?;
            Some(types)
        });
        let found = types.as_ref().and_then(|types| types.get_message_by_name(message.full_name()));
        found.ok_or_else(|| "an Any has a type that the schema does not import".to_owned())
    }
}

/// The type that the URL of an `Any` names.
pub(super) fn content_type(any: &MessageDescriptor, url: &str) -> Option<MessageDescriptor> {
    any.parent_pool().get_message_by_name(url.rsplit_once('/')?.1)
}

/// Returns whether there was a wrapper.
pub(super) fn unwrap(any: &mut Any) -> Result<bool, String> {
    let Some(url) = any.type_url.strip_suffix(SUFFIX) else { return Ok(false) };
    any.type_url = url.to_owned();
    any.value = Vec::<u8>::decode(any.value.as_slice()).map_err(excerpt)?;
    Ok(true)
}

/// Returns whether the value has such an `Any`.
pub(super) fn wrap_json(value: &mut Value, message: &MessageDescriptor) -> bool {
    let mut is_found = false;
    each_any(value, message, &mut |url, members| {
        if members.len() == 2
            && let Some(bytes) = members.remove("@bytes")
        {
            members.insert("@type".to_owned(), format!("{url}{SUFFIX}").into());
            members.insert("value".to_owned(), bytes);
            is_found = true;
        }
    });
    is_found
}

/// Takes the URL and the members of an `Any`.
type Visitor<'a> = dyn FnMut(&str, &mut Map<String, Value>) + 'a;

/// Follows the schema, because a map or a `Struct` may have the key `@type` too.
fn each_any(value: &mut Value, message: &MessageDescriptor, visit: &mut Visitor<'_>) {
    let members = match value {
        Value::Object(members) => members,
        Value::Array(items) => {
            for item in items {
                each_any(item, message, visit);
            }
            return;
        }
        _ => return,
    };
    if message.full_name() == ANY {
        let Some(url) = members.get("@type").and_then(Value::as_str).map(str::to_owned) else { return };
        visit(&url, members);
        let Some(inner) = content_type(message, &url) else { return };
        if let Some(content) = if inner.full_name() == ANY { value.get_mut("value") } else { Some(value) } {
            each_any(content, &inner, visit);
        }
        return;
    }
    for (name, member) in members {
        let field = message.get_field_by_json_name(name).or_else(|| message.get_field_by_name(name));
        let kind = field.as_ref().map(item_kind);
        let kind = kind.or_else(|| Some(message.get_extension_by_json_name(name)?.kind()));
        let Some(prost_reflect::Kind::Message(inner)) = kind else { continue };
        if field.is_some_and(|field| field.is_map()) {
            for item in member.as_object_mut().into_iter().flat_map(Map::values_mut) {
                each_any(item, &inner, visit);
            }
        } else {
            each_any(member, &inner, visit);
        }
    }
}
