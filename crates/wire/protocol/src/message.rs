//! The traits of all generated messages and of their fields.

use bytes::Bytes;
use types::Uuid;

use crate::{ApiKey, DecodeError, EncodeError, Reader, Str, Versions, Writer};

/// A value that can be encoded as part of a message. `read` and `write` do not return errors: they store them in the
/// reader or writer, and `Message` reports them.
pub trait Part: Sized {
    fn read(reader: &mut Reader, version: i16) -> Self;
    fn write(&self, writer: &mut Writer, version: i16);
}

/// A protocol message. One struct represents all versions of the message.
pub trait Message: Part + Clone + Default + PartialEq + std::fmt::Debug {
    const NAME: &'static str;
    const VERSIONS: Versions;
    /// The first version with compact lengths and tagged fields, or `i16::MAX` if there is none.
    const FLEXIBLE_FROM: i16;

    fn is_flexible(version: i16) -> bool {
        version >= Self::FLEXIBLE_FROM
    }

    /// Decodes a message at the reader's position. Unknown tagged fields are skipped, and any bytes after the message
    /// remain unread.
    fn decode(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        if !Self::VERSIONS.contains(version) {
            return Err(DecodeError::UnsupportedVersion { name: Self::NAME, version });
        }
        reader.set_flexible(Self::is_flexible(version));
        let message = Self::read(reader, version);
        reader.check().map(|()| message)
    }

    /// Encodes the message. In a response, fields that do not exist in this version are silently omitted. In any other
    /// message, such a field may only be omitted if the schema marks it `ignorable`; otherwise setting it is an error.
    fn encode(&self, writer: &mut Writer, version: i16) -> Result<(), EncodeError> {
        if !Self::VERSIONS.contains(version) {
            return Err(EncodeError::UnsupportedVersion { name: Self::NAME, version });
        }
        writer.set_flexible(Self::is_flexible(version));
        self.write(writer, version);
        writer.check()
    }

    fn from_bytes(bytes: Bytes, version: i16) -> Result<Self, DecodeError> {
        Self::decode(&mut Reader::new(bytes), version)
    }

    fn to_bytes(&self, version: i16) -> Result<Bytes, EncodeError> {
        let mut writer = Writer::new();
        self.encode(&mut writer, version)?;
        writer.into_bytes()
    }
}

/// A request, with its API key and the type of its response.
pub trait ApiRequest: Message {
    const KEY: ApiKey;
    type Response: Message;

    /// The response's throttle time: how long the client should stop sending because it has exceeded a quota.
    fn throttle_time_ms(_response: &Self::Response) -> i32 {
        0
    }
}

macro_rules! primitive {
    ($($type:ty, $method:ident;)*) => {
        $(impl Part for $type {
            fn read(reader: &mut Reader, _version: i16) -> Self {
                reader.$method()
            }

            fn write(&self, writer: &mut Writer, _version: i16) {
                writer.$method(*self);
            }
        })*
    };
}

primitive! { bool, bool; i8, i8; i16, i16; u16, u16; i32, i32; u32, u32; i64, i64; f64, f64; Uuid, uuid; }

impl Part for Str {
    fn read(reader: &mut Reader, _version: i16) -> Self {
        reader.string()
    }

    fn write(&self, writer: &mut Writer, _version: i16) {
        writer.string(self);
    }
}

impl Part for Bytes {
    fn read(reader: &mut Reader, _version: i16) -> Self {
        reader.bytes()
    }

    fn write(&self, writer: &mut Writer, _version: i16) {
        writer.bytes(self);
    }
}
