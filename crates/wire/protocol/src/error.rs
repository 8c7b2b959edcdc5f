//! The errors of decoding and encoding messages.

/// The bytes are not a valid message. The receiver closes the connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    #[error("the message ends too early")]
    Truncated,
    #[error("invalid length or count {0}")]
    InvalidLength(i64),
    #[error("a required value is null")]
    Null,
    #[error("the message announces more array elements than it can contain")]
    TooManyElements,
    #[error("a variable-length number is too long")]
    InvalidVarint,
    #[error("unknown API key {0}")]
    UnknownApiKey(i16),
    #[error("{name} has no version {version}")]
    UnsupportedVersion { name: &'static str, version: i16 },
    #[error("unknown record type {0}")]
    UnknownRecordType(i16),
    #[error("unknown record frame version {0}")]
    UnknownFrameVersion(u32),
}

/// The message cannot be encoded in this version. The bytes written so far must not be sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EncodeError {
    #[error("a value of {0} bytes is too long for this version")]
    TooLong(usize),
    #[error("a value that this version requires is null")]
    Null,
    #[error("{name} has no version {version}")]
    UnsupportedVersion { name: &'static str, version: i16 },
    #[error("version {version} has no field {field}, but it has a value")]
    UnsupportedField { field: &'static str, version: i16 },
    #[error("the message contains a file slice and cannot be turned into bytes")]
    FileSlice,
}
