//! How a record names its schema, in Confluent's formats.
//!
//! The prefix is `00` and a big-endian id, or `01` and the 16 bytes of a GUID. For Protobuf, the indexes of the message in
//! its file follow. The prefix stands before the payload, or alone in a header. A reader tries the header first.

use std::fmt;
use std::str::FromStr;

use crate::Error;
use crate::avro::varint;

/// The header with the schema id of a record's key.
pub const KEY_HEADER: &str = "__key_schema_id";
/// The header with the schema id of a record's value.
pub const VALUE_HEADER: &str = "__value_schema_id";

const MESSAGE_INDEXES_MAX: i64 = 100;

/// The fingerprint of a schema, which is equal in all registries. Its text is that of a UUID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Guid(pub [u8; 16]);

impl fmt::Display for Guid {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = [b'-'; 36];
        let places = text.iter_mut().enumerate().filter(|(position, _)| ![8, 13, 18, 23].contains(position));
        for ((_, place), digit) in places.zip(self.0.iter().flat_map(|byte| [byte >> 4, byte & 15])) {
            *place = b"0123456789abcdef"[usize::from(digit)];
        }
        formatter.write_str(str::from_utf8(&text).map_err(|_| fmt::Error)?)
    }
}

impl FromStr for Guid {
    type Err = Error;

    fn from_str(text: &str) -> Result<Guid, Error> {
        let hex = text.replace('-', "");
        match u128::from_str_radix(&hex, 16) {
            Ok(number) if hex.len() == 32 && !hex.starts_with('+') => Ok(Guid(number.to_be_bytes())),
            _ => Err(Error::Value("a GUID has 32 hexadecimal digits".to_owned())),
        }
    }
}

/// A schema's name in a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SchemaId {
    Id(i32),
    Guid(Guid),
}

impl SchemaId {
    /// Appends the prefix. For Protobuf, [`write_message_indexes`] must follow.
    pub fn write(self, bytes: &mut Vec<u8>) {
        match self {
            SchemaId::Id(id) => bytes.extend([0].into_iter().chain(id.to_be_bytes())),
            SchemaId::Guid(guid) => bytes.extend([1].into_iter().chain(guid.0)),
        }
    }

    /// Reads a prefix, and returns the bytes after it.
    pub fn read(bytes: &[u8]) -> Result<(SchemaId, &[u8]), Error> {
        let found = match bytes.split_first() {
            Some((0, rest)) => {
                rest.split_first_chunk().map(|(id, rest)| (SchemaId::Id(i32::from_be_bytes(*id)), rest))
            }
            Some((1, rest)) => {
                rest.split_first_chunk().map(|(guid, rest)| (SchemaId::Guid(Guid(*guid)), rest))
            }
            Some((magic, _)) => {
                return Err(Error::Value(format!("unknown magic byte {magic}: the data has no schema id")));
            }
            None => None,
        };
        found.ok_or_else(|| Error::Value("the data is too short for a schema id".to_owned()))
    }
}

/// A key or a value whose schema id is read. The rest depends on the format, which the id's schema tells.
#[derive(Clone, Copy, Debug)]
pub struct Framed<'a> {
    pub id: SchemaId,
    after_id: &'a [u8],
    /// The payload, if the id came from a header.
    bare: Option<&'a [u8]>,
}

impl<'a> Framed<'a> {
    /// Reads the id from the last header [`KEY_HEADER`] or [`VALUE_HEADER`] if there is one, and otherwise from the data.
    pub fn read(header: Option<&'a [u8]>, data: &'a [u8]) -> Result<Framed<'a>, Error> {
        let (id, after_id) = SchemaId::read(header.unwrap_or(data))?;
        Ok(Framed { id, after_id, bare: header.map(|_| data) })
    }

    /// The message indexes, which only Protobuf has, and the payload.
    pub fn payload(&self, format: crate::Format) -> Result<(Vec<u32>, &'a [u8]), Error> {
        let (indexes, rest) = match format {
            crate::Format::Protobuf if self.bare.is_none() || !self.after_id.is_empty() => {
                read_message_indexes(self.after_id)?
            }
            _ => (Vec::new(), self.after_id),
        };
        Ok((indexes, self.bare.unwrap_or(rest)))
    }
}

/// Appends the indexes of a Protobuf message. The first message of a file is the single byte 0.
pub fn write_message_indexes(indexes: &[u32], bytes: &mut Vec<u8>) {
    let indexes = if indexes == [0] { &[] } else { indexes };
    varint::write(indexes.len() as i64, bytes);
    indexes.iter().for_each(|index| varint::write(i64::from(*index), bytes));
}

fn read_message_indexes(mut bytes: &[u8]) -> Result<(Vec<u32>, &[u8]), Error> {
    let count = varint::read(&mut bytes).filter(|count| (0..=MESSAGE_INDEXES_MAX).contains(count));
    let indexes = count.and_then(|count| match count {
        0 => Some(vec![0]),
        _ => (0..count).map(|_| u32::try_from(varint::read(&mut bytes)?).ok()).collect(),
    });
    let invalid = || Error::Value("the message indexes after the schema id are invalid".to_owned());
    Ok((indexes.ok_or_else(invalid)?, bytes))
}
