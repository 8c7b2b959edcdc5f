//! Encodes a file's descriptor with its options in their binary form.
//!
//! The linker does that for all options or for none, and writes maps in a random order. Here each option, and each member
//! of one, stands for itself. What has no definition or does not fit it has no binary form, and is left out.

use prost_reflect::prost::Message;
use prost_reflect::prost::encoding::{
    DecodeContext, WireType, decode_key, decode_varint, encode_key, encode_varint, skip_field,
};
use prost_reflect::prost_types::{FileDescriptorProto, UninterpretedOption};
use prost_reflect::{DescriptorPool, Kind, MessageDescriptor, ReflectMessage};

use super::option_merge::{Definitions, Field, member};
use super::option_value::{Member, Value};
use super::qualify;

/// The number of `uninterpreted_option` in all messages of options.
const UNINTERPRETED: u32 = 999;
/// The number of `name` in `DescriptorProto`.
const NAME: u32 = 1;

/// `pool` has the definitions of the custom options.
pub(super) fn encode(file: &FileDescriptorProto, pool: &DescriptorPool) -> Vec<u8> {
    // The structs of descriptors have no place for custom options, so these are put into the encoded bytes.
    rewrite(&file.encode_to_vec(), &file.descriptor(), Definitions { pool, scope: file.package() })
}

/// A field in bytes that `prost` has just written.
struct Encoded<'a> {
    number: u32,
    whole: &'a [u8],
    /// The bytes behind the length. Empty for other wire types.
    content: &'a [u8],
}

fn fields(mut rest: &[u8]) -> impl Iterator<Item = Encoded<'_>> {
    std::iter::from_fn(move || {
        let start = rest;
        let (number, wire_type) = decode_key(&mut rest).ok()?;
        let mut content = &[][..];
        if wire_type == WireType::LengthDelimited {
            let length = usize::try_from(decode_varint(&mut rest).ok()?).ok()?;
            content = rest.split_off(..length)?;
        } else {
            skip_field(wire_type, number, &mut rest, DecodeContext::default()).ok()?;
        }
        Some(Encoded { number, whole: start.get(..start.len() - rest.len())?, content })
    })
}

fn rewrite(bytes: &[u8], message: &MessageDescriptor, outer: Definitions) -> Vec<u8> {
    let mut own_scope = None;
    if message.name() == "DescriptorProto" {
        let name = fields(bytes).find(|field| field.number == NAME);
        own_scope = name.map(|name| qualify(outer.scope, &String::from_utf8_lossy(name.content)));
    }
    let definitions = Definitions { scope: own_scope.as_deref().unwrap_or(outer.scope), ..outer };
    let mut output = Vec::new();
    let mut members = Vec::new();
    for field in fields(bytes) {
        if field.number == UNINTERPRETED {
            members.extend(UninterpretedOption::decode(field.content).ok().as_ref().map(member));
        } else if let Some(Kind::Message(inner)) = message.get_field(field.number).map(|known| known.kind()) {
            put_bytes(field.number, &rewrite(field.content, &inner, definitions), &mut output);
        } else {
            output.extend(field.whole);
        }
    }
    // The linker would interpret an option that is written into this field.
    members.retain(|(name, _)| name != "uninterpreted_option");
    let kind = Kind::Message(message.clone());
    if let Value::Message(members) = definitions.merged(Value::Message(members), Some(&kind)) {
        output.extend(message_bytes(&members, message, definitions));
    }
    output
}

fn message_bytes(members: &[Member], message: &MessageDescriptor, definitions: Definitions) -> Vec<u8> {
    if let Some(bytes) = any_bytes(members, message, definitions) {
        return bytes;
    }
    let defined = members.iter().filter_map(|(name, value)| Some((definitions.field(message, name)?, value)));
    let mut defined: Vec<_> = defined.collect();
    defined.sort_by_key(|(field, _)| field.number);
    let mut output = Vec::new();
    for (field, value) in defined {
        put(&field, value, definitions, &mut output);
    }
    output
}

/// An `Any` in the form `{ [type.googleapis.com/Name] { ... } }`.
fn any_bytes(members: &[Member], message: &MessageDescriptor, definitions: Definitions) -> Option<Vec<u8>> {
    let ("google.protobuf.Any", [(name, Value::Message(inner))]) = (message.full_name(), members) else {
        return None;
    };
    let url = name.strip_prefix('[')?.strip_suffix(']')?;
    let packed = definitions.pool.get_message_by_name(url.rsplit_once('/')?.1)?;
    let mut output = Vec::new();
    put_bytes(1, url.as_bytes(), &mut output);
    put_bytes(2, &message_bytes(inner, &packed, definitions), &mut output);
    Some(output)
}

fn put(field: &Field, value: &Value, definitions: Definitions, output: &mut Vec<u8>) {
    match (value, &field.kind) {
        // Every decoder reads a list that is not packed.
        (Value::List(items), _) => {
            for item in items {
                put(field, item, definitions, output);
            }
        }
        (Value::Message(members), Kind::Message(message)) if field.is_group => {
            encode_key(field.number, WireType::StartGroup, output);
            output.extend(message_bytes(members, message, definitions));
            encode_key(field.number, WireType::EndGroup, output);
        }
        (Value::Message(members), Kind::Message(message)) => {
            put_bytes(field.number, &message_bytes(members, message, definitions), output);
        }
        (Value::Bytes(bytes), Kind::Bytes) => put_bytes(field.number, bytes, output),
        (Value::Bytes(bytes), Kind::String) if str::from_utf8(bytes).is_ok() => {
            put_bytes(field.number, bytes, output);
        }
        (Value::Word(word), kind) => {
            let Some(bits) = bits(word, kind) else { return };
            encode_key(field.number, kind.wire_type(), output);
            match kind.wire_type() {
                WireType::ThirtyTwoBit => output.extend((bits as u32).to_le_bytes()),
                WireType::SixtyFourBit => output.extend(bits.to_le_bytes()),
                _ => encode_varint(bits, output),
            }
        }
        _ => {}
    }
}

fn put_bytes(number: u32, bytes: &[u8], output: &mut Vec<u8>) {
    encode_key(number, WireType::LengthDelimited, output);
    encode_varint(bytes.len() as u64, output);
    output.extend(bytes);
}

/// The number that stands for a scalar on the wire. The parser has written all integers in decimal.
fn bits(word: &str, kind: &Kind) -> Option<u64> {
    let int32 = || word.parse::<i32>().ok().map(i64::from);
    let int64 = || word.parse::<i64>().ok();
    let zigzag = |number: i64| ((number << 1) ^ (number >> 63)).cast_unsigned();
    match kind {
        Kind::Int32 | Kind::Sfixed32 => int32().map(i64::cast_unsigned),
        Kind::Int64 | Kind::Sfixed64 => int64().map(i64::cast_unsigned),
        Kind::Sint32 => int32().map(zigzag),
        Kind::Sint64 => int64().map(zigzag),
        Kind::Uint32 | Kind::Fixed32 => word.parse::<u32>().ok().map(u64::from),
        Kind::Uint64 | Kind::Fixed64 => word.parse().ok(),
        Kind::Float => word.parse::<f32>().ok().map(|number| number.to_bits().into()),
        Kind::Double => word.parse().ok().map(f64::to_bits),
        Kind::Bool if ["true", "True", "t", "1"].contains(&word) => Some(1),
        Kind::Bool if ["false", "False", "f", "0"].contains(&word) => Some(0),
        Kind::Enum(values) => {
            let named = values.get_value_by_name(word).map(|value| i64::from(value.number()));
            named.or_else(int32).map(i64::cast_unsigned)
        }
        Kind::Bool | Kind::String | Kind::Bytes | Kind::Message(_) => None,
    }
}
