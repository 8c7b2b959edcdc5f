//! Schema resolution: turns a decoded value of a writer's schema into one of a reader's schema.

use serde_json::{Map, Value};

use super::compare::names_match;
use super::{Avro, Field, Id, Kind, Unions};
use crate::{VALUE_BYTES, decoded_bytes_max};

struct Resolution<'a> {
    reader: &'a Avro,
    writer: &'a Avro,
    /// For the defaults, which take no bytes in the data.
    memory_left: usize,
}

impl Avro {
    /// Decodes bytes of this schema as `reader` sees them, with bare unions.
    pub fn decode_as(&self, reader: &Avro, bytes: &[u8]) -> Result<Value, String> {
        let value = self.decode(bytes, Unions::Wrapped)?;
        Resolution { reader, writer: self, memory_left: decoded_bytes_max(bytes) }.value(
            reader.root,
            self.root,
            value,
        )
    }
}

impl Resolution<'_> {
    /// The decoder has limited the depth of `value`, and a union cannot contain a union.
    fn value(&mut self, read: Id, written: Id, value: Value) -> Result<Value, String> {
        let (reader, writer) = (self.reader, self.writer);
        let mismatch = || {
            format!("the reader's {} cannot read the {}", reader.type_name(read), writer.type_name(written))
        };
        Ok(match (&reader.nodes[read].kind, &writer.nodes[written].kind, value) {
            (_, Kind::Union(branches), value) => {
                let (name, inner) = match value {
                    Value::Object(members) => members.into_iter().next().ok_or_else(mismatch)?,
                    _ => ("null".to_owned(), Value::Null),
                };
                let branch = branches.iter().find(|branch| writer.type_name(**branch) == name);
                self.value(read, *branch.ok_or_else(mismatch)?, inner)?
            }
            (Kind::Union(branches), _, value) => {
                let same =
                    branches.iter().find(|branch| reader.type_name(**branch) == writer.type_name(written));
                let branch = same.or_else(|| branches.iter().find(|branch| self.fits(**branch, written)));
                self.value(*branch.ok_or_else(mismatch)?, written, value)?
            }
            _ if !self.fits(read, written) => return Err(mismatch()),
            (Kind::Array(read), Kind::Array(written), Value::Array(items)) => {
                items.into_iter().map(|item| self.value(*read, *written, item)).collect::<Result<_, _>>()?
            }
            (Kind::Map(read), Kind::Map(written), Value::Object(members)) => members
                .into_iter()
                .map(|(name, member)| Ok((name, self.value(*read, *written, member)?)))
                .collect::<Result<_, String>>()?,
            (
                Kind::Record { fields: read, .. },
                Kind::Record { fields: written, .. },
                Value::Object(members),
            ) => self.record(read, written, members)?,
            (Kind::Enum { symbols, default }, _, value) if symbols.iter().all(|symbol| value != *symbol) => {
                default.clone().ok_or_else(|| format!("the reader's enum lacks the symbol {value}"))?.into()
            }
            (Kind::Float | Kind::Double, Kind::Int | Kind::Long, value) => value.as_f64().into(),
            (Kind::Bytes, Kind::String, Value::String(text)) => {
                text.bytes().map(char::from).collect::<String>().into()
            }
            (Kind::String, Kind::Bytes, Value::String(text)) => {
                String::from_utf8_lossy(&text.chars().map(|byte| byte as u8).collect::<Vec<_>>()).into()
            }
            (_, _, value) => value,
        })
    }

    /// Whether the kinds and the names match, or the written type can be promoted.
    fn fits(&self, read: Id, written: Id) -> bool {
        let (reader, writer) = (&self.reader.nodes[read], &self.writer.nodes[written]);
        match (&reader.kind, &writer.kind) {
            (Kind::Long, Kind::Int)
            | (Kind::Float, Kind::Int | Kind::Long)
            | (Kind::Double, Kind::Int | Kind::Long | Kind::Float)
            | (Kind::String, Kind::Bytes)
            | (Kind::Bytes, Kind::String) => true,
            (Kind::Fixed(read), Kind::Fixed(written)) if read != written => false,
            (read, written) => read.name() == written.name() && names_match(reader, writer),
        }
    }

    fn record(
        &mut self,
        read: &[Field],
        written: &[Field],
        mut members: Map<String, Value>,
    ) -> Result<Value, String> {
        let mut resolved = Map::new();
        for field in read {
            let mut names = [&field.name].into_iter().chain(&field.aliases);
            let source = names.find_map(|name| written.iter().find(|source| source.name == *name));
            let value =
                match source.and_then(|source| Some((source.node, members.swap_remove(&source.name)?))) {
                    Some((node, value)) => self.value(field.node, node, value),
                    None => self.default(field),
                };
            resolved.insert(field.name.clone(), value.map_err(|why| format!("{}: {why}", field.name))?);
        }
        Ok(resolved.into())
    }

    fn default(&mut self, field: &Field) -> Result<Value, String> {
        let default = field.default.as_ref().ok_or("the data lacks this field, which has no default")?;
        let bytes = 2 * VALUE_BYTES + field.name.len() + default.to_string().len();
        self.memory_left = self.memory_left.checked_sub(bytes).ok_or("the value is too large as JSON")?;
        Ok(default.clone())
    }
}
