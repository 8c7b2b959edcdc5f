//! The parts of a schema.

/// An inclusive range of versions; `max` is `i16::MAX` for "and later".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Versions {
    pub min: i16,
    pub max: i16,
}

impl Versions {
    pub fn intersect(self, other: Versions) -> Versions {
        Versions { min: self.min.max(other.min), max: self.max.min(other.max) }
    }

    pub fn is_empty(self) -> bool {
        self.max < self.min
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct Message {
    /// One of `request`, `response`, `metadata`, `key`, `value` or `data`.
    pub kind: String,
    pub name: String,
    /// The API key of a request or response, or the type number of a record
    pub key: Option<i16>,
    pub versions: Versions,
    /// The versions that the previous Kafka release supports, if they differ.
    pub before: Option<Versions>,
    /// True if the previous Kafka release does not have this message.
    pub new: bool,
    pub flexible: Option<Versions>,
    pub listeners: Vec<String>,
    /// The latest version is not stable yet
    pub unstable: bool,
    pub fields: Vec<Field>,
    /// Structs that several fields use
    pub structs: Vec<Struct>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Struct {
    pub name: String,
    pub fields: Vec<Field>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Field {
    pub name: String,
    pub kind: FieldType,
    pub versions: Versions,
    pub nullable: Option<Versions>,
    pub tag: Option<(u32, Versions)>,
    pub default: Option<String>,
    /// Whether the value may be dropped silently when encoding a version that lacks the field
    pub ignorable: bool,
    /// If this field's type is a struct that is defined inline, the fields of that struct.
    pub fields: Vec<Field>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum FieldType {
    Bool,
    Int8,
    Int16,
    Uint16,
    Int32,
    Uint32,
    Int64,
    Float64,
    String,
    Bytes,
    Records,
    Uuid,
    Struct(String),
    Array(Box<FieldType>),
}

impl FieldType {
    pub fn parse(text: &str) -> FieldType {
        if let Some(element) = text.strip_prefix("[]") {
            return FieldType::Array(Box::new(FieldType::parse(element)));
        }
        match text {
            "bool" => FieldType::Bool,
            "int8" => FieldType::Int8,
            "int16" => FieldType::Int16,
            "uint16" => FieldType::Uint16,
            "int32" => FieldType::Int32,
            "uint32" => FieldType::Uint32,
            "int64" => FieldType::Int64,
            "float64" => FieldType::Float64,
            "string" => FieldType::String,
            "bytes" => FieldType::Bytes,
            "records" => FieldType::Records,
            "uuid" => FieldType::Uuid,
            name => FieldType::Struct(name.to_owned()),
        }
    }

    pub fn notation(&self) -> String {
        match self {
            FieldType::Array(element) => format!("[]{}", element.notation()),
            FieldType::Struct(name) => name.clone(),
            other => format!("{other:?}").to_lowercase(),
        }
    }

    /// The name of the struct, if this type is a struct or an array of structs.
    pub fn struct_name(&self) -> Option<&str> {
        match self {
            FieldType::Struct(name) => Some(name),
            FieldType::Array(element) => element.struct_name(),
            _ => None,
        }
    }
}

/// Converts `TopicId` to `topic_id`. KRaft counts as one word.
pub fn snake(name: &str) -> String {
    let name = name.replace("KRaft", "Kraft");
    let mut result = String::new();
    for (index, c) in name.char_indices() {
        if c.is_ascii_uppercase() && index > 0 {
            result.push('_');
        }
        result.push(c.to_ascii_lowercase());
    }
    result
}
