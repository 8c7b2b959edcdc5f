//! A shard's questions to the schema registry, and their answers.

use std::fmt;

use metadata::configs::SubjectStrategy;
use protocol::Str;

/// How a record names its schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SchemaId {
    Number(i32),
    Guid([u8; 16]),
}

impl fmt::Display for SchemaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SchemaId::Number(number) => number.fmt(f),
            SchemaId::Guid(bytes) => {
                let hex = format!("{:032x}", u128::from_be_bytes(*bytes));
                write!(f, "{}-{}-{}-{}-{}", &hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..])
            }
        }
    }
}

/// The key or the value of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Field {
    Key,
    Value,
}

impl Field {
    /// `key` or `value`.
    pub fn name(self) -> &'static str {
        match self {
            Field::Key => "key",
            Field::Value => "value",
        }
    }
}

/// Asks whether the subject that the strategy names has this schema.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SchemaQuestion {
    pub id: SchemaId,
    pub field: Field,
    pub strategy: SubjectStrategy,
    pub topic: Str,
}

/// The answer to a question. It must reflect every registration that was complete when the question was asked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SchemaAnswer {
    Registered,
    /// Records with this id are invalid, for this reason.
    Refused(String),
    /// The registry has given no answer, for this reason. A later question may get one.
    Unavailable(String),
}
