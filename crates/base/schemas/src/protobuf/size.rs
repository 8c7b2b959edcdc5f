//! Counts the declarations of a Protobuf file without parsing it. The libraries take about 3 KB for each.

use prost_reflect::prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};
use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{Kind, MessageDescriptor, ReflectMessage};

use super::serialized;

/// So many bytes of a list of numbers or of a custom option take about the memory of one declaration.
const BYTES_PER_DECLARATION: usize = 16;
/// The decoder refuses what is nested deeper.
const DEPTH_MAX: usize = 100;

/// The number of messages, fields, values, options and ranges, in a text or in a descriptor in base64.
pub(crate) fn declarations(text: &str) -> usize {
    match serialized::bytes(text) {
        Some(bytes) => {
            weight(&FileDescriptorProto::default().descriptor(), &bytes, 0) / BYTES_PER_DECLARATION
        }
        None => in_text(text.as_bytes()),
    }
}

fn in_text(mut rest: &[u8]) -> usize {
    let mut count = 0;
    while let Some(byte) = rest.split_off_first() {
        let length = match (byte, rest) {
            (b'/', [b'/', ..]) => rest.iter().position(|byte| *byte == b'\n'),
            (b'/', [b'*', inner @ ..]) => inner.windows(2).position(|pair| pair == b"*/").map(|at| at + 3),
            (b'"' | b'\'', _) => Some(string_length(rest, *byte)),
            // The lexer skips such a comment in the value of an option, and a quote in it opens no string.
            (b'#', _) => rest.iter().position(|byte| *byte == b'\n'),
            _ => {
                count += usize::from(b";{<,:".contains(byte));
                Some(0)
            }
        };
        rest = length.and_then(|length| rest.get(length..)).unwrap_or_default();
    }
    count
}

/// The bytes up to and with the closing quote. No string goes beyond its line.
pub(super) fn string_length(rest: &[u8], quote: u8) -> usize {
    let mut length = 0;
    while let Some(byte) = rest.get(length) {
        length += if *byte == b'\\' { 2 } else { 1 };
        if *byte == quote || *byte == b'\n' {
            break;
        }
    }
    length
}

/// Ends at the first malformed field, as the decoder does.
fn weight(message: &MessageDescriptor, mut rest: &[u8], depth: usize) -> usize {
    let mut sum = 0;
    while let Ok((number, wire_type)) = decode_key(&mut rest) {
        let start = rest;
        if depth == DEPTH_MAX || skip_field(wire_type, number, &mut rest, DecodeContext::default()).is_err() {
            break;
        }
        let mut value = &start[..start.len() - rest.len()];
        let field = message.get_field(number);
        sum += match field.as_ref().map(|field| (field.kind(), field.is_list())) {
            Some((Kind::Message(inner), _)) if wire_type == WireType::LengthDelimited => {
                let _length = decode_varint(&mut value);
                // Positions in the source are dropped before the linker runs.
                let own = if inner.name() == "Location" { 2 } else { BYTES_PER_DECLARATION };
                own + weight(&inner, value, depth + 1)
            }
            Some((Kind::String, is_list)) => 4 * usize::from(is_list),
            Some((_, false)) => 0,
            _ => value.len(),
        };
    }
    sum
}
