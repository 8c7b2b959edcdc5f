//! The settings that apply to single columns: filters, masks, hashes, truncation, type parameters and custom keys.

use aws_lc_rs::digest;
use connect_api::{Config, Error, Loss, Result, SchemaBuilder, Type, Value};
use data_encoding::HEXLOWER;
use md5::{Digest, Md5};

use crate::filter::{Filter, Patterns};
use crate::{Column, Settings, TableDefinition, TableId, listing};

const MASK_LENGTH_MAX: usize = 1 << 20;

/// What happens to each value of a column.
#[derive(Clone, Debug)]
pub(crate) enum Edit {
    /// This text replaces the value, also a null.
    Mask(Value),
    Hash(Hash),
    /// The most characters or bytes.
    Truncate(usize),
}

#[derive(Clone, Debug)]
pub(crate) struct Hash {
    /// `None` is MD5.
    algorithm: Option<&'static digest::Algorithm>,
    salt: String,
    /// Version 1 hashes the string as Java serializes it, version 2 its UTF-8.
    is_version_1: bool,
}

impl Edit {
    pub fn apply(&self, value: Value) -> Value {
        match (self, value) {
            (Edit::Mask(mask), _) => mask.clone(),
            (Edit::Hash(hash), Value::String(text)) => hash.of(&text).into(),
            (Edit::Truncate(length), Value::String(text)) if text.len() > *length => {
                let mut units = 0;
                let fits = |character: &char| {
                    units += character.len_utf16();
                    units <= *length
                };
                Value::String(text.chars().take_while(fits).collect())
            }
            (Edit::Truncate(length), Value::Bytes(bytes)) => bytes.slice(..bytes.len().min(*length)).into(),
            (_, value) => value,
        }
    }

    /// The key that asks for this edit, without the salt of a hash.
    fn key(&self) -> String {
        match self {
            Edit::Mask(mask) => format!("column.mask.with.{}.chars", mask.as_str().map_or(0, str::len)),
            Edit::Hash(_) => "column.mask.hash.*".to_owned(),
            Edit::Truncate(length) => format!("column.truncate.to.{length}.chars"),
        }
    }

    /// The edit that a key such as `column.mask.with.12.chars` asks for. No error shows the key, which may hold a salt.
    fn of_key(key: &str) -> Result<Option<Edit>> {
        let length = |rest: &str| rest.strip_suffix(".chars")?.parse().ok();
        let (edit, form) = if let Some(rest) = key.strip_prefix("column.mask.with.") {
            let mask = length(rest).filter(|length| *length <= MASK_LENGTH_MAX);
            (mask.map(|length| Edit::Mask("*".repeat(length).into())), "column.mask.with.LENGTH.chars")
        } else if let Some(rest) = key.strip_prefix("column.truncate.") {
            (rest.strip_prefix("to.").and_then(length).map(Edit::Truncate), "column.truncate.to.LENGTH.chars")
        } else if let Some(rest) = key.strip_prefix("column.mask.") {
            let form = "column.mask.hash.ALGORITHM.with.salt.SALT, with MD5, SHA-1, SHA-224, SHA-256, SHA-384, SHA-512, \
                SHA-512/256, SHA3-256, SHA3-384 or SHA3-512";
            (rest.strip_prefix("hash.").and_then(Hash::parse).map(Edit::Hash), form)
        } else {
            return Ok(None);
        };
        edit.map(Some)
            .ok_or_else(|| Error::config(format_args!("A key that edits columns must have the form {form}.")))
    }
}

impl Hash {
    fn parse(text: &str) -> Option<Hash> {
        let version_2 = text.strip_prefix("v2.");
        let (name, salt) = version_2.unwrap_or(text).split_once(".with.salt.")?;
        let algorithm = match &*name.to_ascii_uppercase().replace('-', "") {
            "MD5" => None,
            "SHA" | "SHA1" => Some(&digest::SHA1_FOR_LEGACY_USE_ONLY),
            "SHA224" => Some(&digest::SHA224),
            "SHA256" => Some(&digest::SHA256),
            "SHA384" => Some(&digest::SHA384),
            "SHA512" => Some(&digest::SHA512),
            "SHA512/256" => Some(&digest::SHA512_256),
            "SHA3256" => Some(&digest::SHA3_256),
            "SHA3384" => Some(&digest::SHA3_384),
            "SHA3512" => Some(&digest::SHA3_512),
            _ => return None,
        };
        Some(Hash { algorithm, salt: salt.to_owned(), is_version_1: version_2.is_none() })
    }

    fn of(&self, text: &str) -> String {
        let mut input = self.salt.as_bytes().to_vec();
        input.extend(if self.is_version_1 { serialized(text) } else { text.as_bytes().to_vec() });
        match self.algorithm {
            Some(algorithm) => HEXLOWER.encode(digest::digest(algorithm, &input).as_ref()),
            None => HEXLOWER.encode(&Md5::digest(&input)),
        }
    }
}

/// A string as Java's `ObjectOutputStream` writes it: a header, the length, and modified UTF-8.
fn serialized(text: &str) -> Vec<u8> {
    let mut encoded = Vec::with_capacity(text.len());
    for unit in text.encode_utf16() {
        let tail = |shift: u16| 0x80 | (unit >> shift) as u8 & 0x3f;
        match unit {
            1..0x80 => encoded.push(unit as u8),
            0 | 0x80..0x800 => encoded.extend([0xc0 | (unit >> 6) as u8, tail(0)]),
            _ => encoded.extend([0xe0 | (unit >> 12) as u8, tail(6), tail(0)]),
        }
    }
    match u16::try_from(encoded.len()) {
        Ok(length) => [&[0xac, 0xed, 0, 5, 0x74][..], &length.to_be_bytes(), &encoded].concat(),
        Err(_) => [&[0xac, 0xed, 0, 5, 0x7c][..], &(encoded.len() as u64).to_be_bytes(), &encoded].concat(),
    }
}

/// The column settings of one connector.
pub(crate) struct ColumnRules {
    filter: Filter,
    edits: Vec<(Patterns, Edit)>,
    described_columns: Patterns,
    described_types: Patterns,
    key_columns: Vec<Patterns>,
}

impl ColumnRules {
    pub fn new(config: &Config) -> Result<ColumnRules> {
        let mut edits = Vec::new();
        for (key, columns) in config.originals() {
            if let Some(edit) = Edit::of_key(key)? {
                edits.push((Patterns::parse(columns)?, edit));
            }
        }
        // The first edit that matches wins, so those that hide more come first.
        edits.sort_by_key(|(_, edit)| match edit {
            Edit::Mask(_) => 0,
            Edit::Hash(_) => 1,
            Edit::Truncate(_) => 2,
        });
        Ok(ColumnRules {
            filter: Filter::new(config, "column")?,
            edits,
            described_columns: Patterns::parse(config.string("column.propagate.source.type"))?,
            described_types: Patterns::parse(config.string("datatype.propagate.source.type"))?,
            key_columns: key_columns(config.string("message.key.columns"))?,
        })
    }

    /// The lists of patterns for columns that are not empty, with their keys.
    fn lists(&self) -> impl Iterator<Item = (String, &Patterns)> {
        let plain = [
            ("column.include.list", &self.filter.include),
            ("column.exclude.list", &self.filter.exclude),
            ("column.propagate.source.type", &self.described_columns),
        ];
        let keys = self.key_columns.iter().map(|column| ("message.key.columns", column));
        let edits = self.edits.iter().map(|(columns, edit)| (edit.key(), columns));
        let named = plain.into_iter().chain(keys).map(|(key, list)| (key.to_owned(), list));
        named.chain(edits).filter(|(_, list)| !list.is_empty())
    }

    /// The lists that hide columns, with their keys. The exclusions come first.
    pub fn hiding_lists(&self) -> impl Iterator<Item = (String, &Patterns)> {
        self.lists().filter(|(key, _)| key == "column.exclude.list" || key.starts_with("column.mask."))
    }

    pub fn names_columns(&self) -> bool {
        self.lists().next().is_some()
    }

    /// A warning of the patterns that match none of these names.
    pub fn unmatched(&self, names: &[String], accepts_leaks: bool) -> Option<String> {
        let mut entries = Vec::new();
        for (key, list) in self.lists() {
            if accepts_leaks && self.hiding_lists().any(|(hiding, _)| hiding == key) {
                continue;
            }
            entries.extend(list.unmatched(names).into_iter().map(|pattern| format!("{pattern} in {key}")));
        }
        if entries.is_empty() {
            return None;
        }
        Some(format!(
            "No column of a captured table matches {}. Correct or remove the entry: a pattern must match the whole \
             name, with the table's schema or database. The records that are written stay as they are, also if they \
             show a column that should be hidden.",
            listing(&entries)
        ))
    }

    pub fn includes(&self, table: &TableId, column: &Column) -> bool {
        self.filter.allows(&format!("{table}.{}", column.name))
    }

    pub fn is_custom_key(&self, table: &TableId, column: &str) -> bool {
        self.key_columns.iter().any(|pattern| pattern.matches(&format!("{table}.{column}")))
    }

    /// The indexes of the columns that `message.key.columns` names, in its order.
    pub fn custom_key(&self, table: &TableDefinition) -> Vec<usize> {
        let mut key = Vec::new();
        for pattern in &self.key_columns {
            for (index, column) in table.columns.iter().enumerate() {
                if pattern.matches(&format!("{}.{}", table.id, column.name)) && !key.contains(&index) {
                    key.push(index);
                }
            }
        }
        key
    }

    /// The column's schema with the parameters that the settings add, and the edits of its values.
    pub fn apply(&self, table: &TableId, column: &Column, settings: &Settings) -> (SchemaBuilder, Vec<Edit>) {
        let name = format!("{table}.{}", column.name);
        let mut schema = column.schema.to_builder();
        if self.described_columns.matches(&name)
            || self.described_types.matches(&format!("{table}.{}", column.type_name))
        {
            schema = describe(schema, column);
        }
        let length = column.length.filter(|length| *length > 0).map(|length| length as usize);
        match self.edits.iter().find(|(columns, _)| columns.may_match(&name)).map(|(_, edit)| edit.clone()) {
            None => (schema, Vec::new()),
            Some(Edit::Truncate(most)) if length.is_some_and(|length| length <= most) => (schema, Vec::new()),
            Some(Edit::Truncate(most)) => {
                (schema.parameter("truncateLength", most.to_string()), vec![Edit::Truncate(most)])
            }
            Some(_) if column.schema.kind() != Type::String => {
                let message = format!(
                    "The column {name} is not text, so it is not masked. column.exclude.list can leave it out."
                );
                if !settings.accepts(Loss::UnmatchedMask) {
                    settings.warn("unmasked column", message);
                }
                (schema, Vec::new())
            }
            Some(edit) => {
                let shorten = length.filter(|_| matches!(edit, Edit::Hash(_))).map(Edit::Truncate);
                (schema.parameter("masked", "true"), [edit].into_iter().chain(shorten).collect())
            }
        }
    }
}

fn describe(schema: SchemaBuilder, column: &Column) -> SchemaBuilder {
    let parameters = [
        ("type", Some(column.type_name.to_uppercase())),
        ("length", column.length.map(|length| length.to_string())),
        ("scale", column.scale.map(|scale| scale.to_string())),
        ("comment", column.comment.clone().filter(|comment| !comment.is_empty())),
        ("name", Some(column.name.clone())),
    ];
    parameters.into_iter().fold(schema, |schema, (name, value)| match value {
        Some(value) => schema.parameter(format!("__debezium.source.column.{name}"), value),
        None => schema,
    })
}

/// Reads `table:column,column;table:column` into one pattern for each column.
fn key_columns(text: &str) -> Result<Vec<Patterns>> {
    let mut patterns = Vec::new();
    for entry in text.split(';').map(str::trim).filter(|entry| !entry.is_empty()) {
        let (table, columns) = entry.split_once(':').ok_or_else(|| {
            Error::config(format_args!(
                "message.key.columns has the entry {entry}. Write it as table:column,column."
            ))
        })?;
        for column in columns.split(',') {
            patterns.push(Patterns::of([format!("{table}.{}", column.trim())])?);
        }
    }
    Ok(patterns)
}
