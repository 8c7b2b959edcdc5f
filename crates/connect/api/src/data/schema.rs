//! Schemas. A schema is immutable and shared: cloning and comparing clones costs a pointer's work.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::{Arc, LazyLock};

use indexmap::IndexMap;

use crate::{Error, Result, Str, Value};

/// Connect's types. Decimals, dates and times are [`Logical`] types on top of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs)]
pub enum Type {
    Int8,
    Int16,
    Int32,
    Int64,
    Float32,
    Float64,
    Boolean,
    String,
    Bytes,
    Array,
    Map,
    Struct,
}

impl Type {
    /// All types, in Java's order.
    pub const ALL: [Type; 12] = {
        use Type::*;
        [Int8, Int16, Int32, Int64, Float32, Float64, Boolean, String, Bytes, Array, Map, Struct]
    };

    /// Whether the type contains no other.
    pub fn is_primitive(self) -> bool {
        !matches!(self, Type::Array | Type::Map | Type::Struct)
    }
}

impl fmt::Display for Type {
    /// Java's name, such as `INT32`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_uppercase())
    }
}

/// A type that a schema's name selects. Its values are the [`Value`] variants of the same name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Logical {
    /// Bytes with the parameter `scale`.
    Decimal,
    /// An int32 of days since 1970.
    Date,
    /// An int32 of milliseconds since midnight.
    Time,
    /// An int64 of milliseconds since 1970.
    Timestamp,
}

impl Logical {
    /// The schema's name.
    pub fn name(self) -> &'static str {
        match self {
            Logical::Decimal => "org.apache.kafka.connect.data.Decimal",
            Logical::Date => "org.apache.kafka.connect.data.Date",
            Logical::Time => "org.apache.kafka.connect.data.Time",
            Logical::Timestamp => "org.apache.kafka.connect.data.Timestamp",
        }
    }

    fn named(name: &str) -> Option<Logical> {
        [Logical::Decimal, Logical::Date, Logical::Time, Logical::Timestamp]
            .into_iter()
            .find(|one| one.name() == name)
    }
}

/// A field of a struct.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Field {
    /// The name.
    pub name: Str,
    /// The place among the struct's fields, from 0.
    pub index: usize,
    /// The schema of its values.
    pub schema: Schema,
}

/// A schema under construction: `SchemaBuilder::structure().name("Order").field("id", Schema::of(Type::Int64)).build()`.
#[derive(Clone, Debug, PartialEq)]
#[must_use]
pub struct SchemaBuilder {
    kind: Type,
    optional: bool,
    default: Option<Value>,
    name: Option<String>,
    version: Option<i32>,
    doc: Option<String>,
    parameters: IndexMap<String, String>,
    fields: Vec<Field>,
    field_indexes: IndexMap<Str, usize>,
    keys: Option<Schema>,
    values: Option<Schema>,
}

impl SchemaBuilder {
    /// A required schema of this type. An array or map made this way has items without a schema.
    pub fn new(kind: Type) -> SchemaBuilder {
        SchemaBuilder {
            kind,
            optional: false,
            default: None,
            name: None,
            version: None,
            doc: None,
            parameters: IndexMap::new(),
            fields: Vec::new(),
            field_indexes: IndexMap::new(),
            keys: None,
            values: None,
        }
    }

    /// A struct without fields.
    pub fn structure() -> SchemaBuilder {
        SchemaBuilder::new(Type::Struct)
    }

    /// An array of these items.
    pub fn array(items: impl Into<Option<Schema>>) -> SchemaBuilder {
        SchemaBuilder { values: items.into(), ..SchemaBuilder::new(Type::Array) }
    }

    /// A map of these keys and values.
    pub fn map(keys: impl Into<Option<Schema>>, values: impl Into<Option<Schema>>) -> SchemaBuilder {
        SchemaBuilder { keys: keys.into(), values: values.into(), ..SchemaBuilder::new(Type::Map) }
    }

    /// A decimal with `scale` digits after the point.
    pub fn decimal(scale: i32) -> SchemaBuilder {
        SchemaBuilder::new(Type::Bytes)
            .name(Logical::Decimal.name())
            .version(1)
            .parameter("scale", scale.to_string())
    }

    /// A date.
    pub fn date() -> SchemaBuilder {
        SchemaBuilder::new(Type::Int32).name(Logical::Date.name()).version(1)
    }

    /// A time of day.
    pub fn time() -> SchemaBuilder {
        SchemaBuilder::new(Type::Int32).name(Logical::Time.name()).version(1)
    }

    /// An instant.
    pub fn timestamp() -> SchemaBuilder {
        SchemaBuilder::new(Type::Int64).name(Logical::Timestamp.name()).version(1)
    }

    /// Allows null.
    pub fn optional(self) -> SchemaBuilder {
        self.optional_if(true)
    }

    /// Allows or forbids null.
    pub fn optional_if(self, optional: bool) -> SchemaBuilder {
        SchemaBuilder { optional, ..self }
    }

    /// The value that stands in for null. `Value::Null` removes the default.
    pub fn default_value(self, value: impl Into<Value>) -> SchemaBuilder {
        SchemaBuilder { default: Some(value.into()).filter(|value| !value.is_null()), ..self }
    }

    /// The name.
    pub fn name(self, name: impl Into<String>) -> SchemaBuilder {
        SchemaBuilder { name: Some(name.into()), ..self }
    }

    /// The version.
    pub fn version(self, version: i32) -> SchemaBuilder {
        SchemaBuilder { version: Some(version), ..self }
    }

    /// The documentation.
    pub fn doc(self, doc: impl Into<String>) -> SchemaBuilder {
        SchemaBuilder { doc: Some(doc.into()), ..self }
    }

    /// Sets a parameter.
    pub fn parameter(mut self, name: impl Into<String>, value: impl Into<String>) -> SchemaBuilder {
        self.parameters.insert(name.into(), value.into());
        self
    }

    /// Takes the name, version, documentation and parameters of `source`, as Kafka's `copySchemaBasics`.
    pub fn basics_of(mut self, source: &Schema) -> SchemaBuilder {
        let source = &source.0.parts;
        self.parameters.extend(source.parameters.clone());
        SchemaBuilder { name: source.name.clone(), version: source.version, doc: source.doc.clone(), ..self }
    }

    /// Adds a field to a struct, or replaces the schema of the field with this name.
    pub fn field(mut self, name: impl Into<Str>, schema: impl Into<Schema>) -> SchemaBuilder {
        let (name, schema) = (name.into(), schema.into());
        let index = *self.field_indexes.entry(name.clone()).or_insert(self.fields.len());
        match self.fields.get_mut(index) {
            Some(field) => field.schema = schema,
            None => self.fields.push(Field { name, index, schema }),
        }
        self
    }

    /// Adds a field to a struct. A second field of the same name is an error, as in Kafka.
    pub fn try_field(self, name: impl Into<Str>, schema: impl Into<Schema>) -> Result<SchemaBuilder> {
        let name = name.into();
        if self.field_indexes.contains_key(&name) {
            return Err(Error::data(format_args!(
                "Cannot create field because of field name duplication {name}"
            )));
        }
        Ok(self.field(name, schema))
    }

    /// The finished schema.
    pub fn build(self) -> Schema {
        let logical = self.name.as_deref().and_then(Logical::named);
        let mut hasher = std::hash::DefaultHasher::new();
        (self.kind, self.optional, &self.name, self.version, &self.fields, &self.keys, &self.values)
            .hash(&mut hasher);
        Schema(Arc::new(Built { logical, hash: hasher.finish(), parts: self }))
    }
}

struct Built {
    parts: SchemaBuilder,
    logical: Option<Logical>,
    hash: u64,
}

/// The type of a value, with its name, default and other facts. Build it once and clone it for each record. Hashing
/// costs one word, so a schema is a good key for a cache.
#[derive(Clone)]
pub struct Schema(Arc<Built>);

static PLAIN: LazyLock<[[Schema; 2]; 12]> = LazyLock::new(|| {
    Type::ALL.map(|kind| [SchemaBuilder::new(kind).build(), SchemaBuilder::new(kind).optional().build()])
});

impl Schema {
    /// The required schema of a primitive type, without an allocation.
    pub fn of(kind: Type) -> Schema {
        PLAIN[kind as usize][0].clone()
    }

    /// The optional schema of a primitive type, without an allocation.
    pub fn optional(kind: Type) -> Schema {
        PLAIN[kind as usize][1].clone()
    }

    /// A builder that starts with everything of this schema.
    pub fn to_builder(&self) -> SchemaBuilder {
        self.0.parts.clone()
    }

    /// The type.
    #[inline]
    pub fn kind(&self) -> Type {
        self.0.parts.kind
    }

    /// The logical type that the name selects.
    #[inline]
    pub fn logical(&self) -> Option<Logical> {
        self.0.logical
    }

    /// Whether null is allowed.
    #[inline]
    pub fn is_optional(&self) -> bool {
        self.0.parts.optional
    }

    /// The value that stands in for null.
    #[inline]
    pub fn default_value(&self) -> Option<&Value> {
        self.0.parts.default.as_ref()
    }

    /// The name.
    pub fn name(&self) -> Option<&str> {
        self.0.parts.name.as_deref()
    }

    /// The version.
    pub fn version(&self) -> Option<i32> {
        self.0.parts.version
    }

    /// The documentation.
    pub fn doc(&self) -> Option<&str> {
        self.0.parts.doc.as_deref()
    }

    /// The parameters, in the order in which they were set.
    pub fn parameters(&self) -> impl ExactSizeIterator<Item = (&str, &str)> {
        self.0.parts.parameters.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// The parameter with this name.
    pub fn parameter(&self, name: &str) -> Option<&str> {
        self.0.parts.parameters.get(name).map(String::as_str)
    }

    /// A decimal's digits after the point.
    pub fn scale(&self) -> Result<i32> {
        let text = self.parameter("scale");
        let text = text.ok_or_else(|| Error::data("Invalid Decimal schema: scale parameter not found."))?;
        text.parse()
            .map_err(|_| Error::data(format_args!("Invalid scale parameter found in Decimal schema: {text}")))
    }

    /// A struct's fields. Other types have none.
    #[inline]
    pub fn fields(&self) -> &[Field] {
        &self.0.parts.fields
    }

    /// The field with this name.
    pub fn field(&self, name: &str) -> Option<&Field> {
        self.fields().get(*self.0.parts.field_indexes.get(name)?)
    }

    /// The schema of a map's keys.
    pub fn key_schema(&self) -> Option<&Schema> {
        self.0.parts.keys.as_ref()
    }

    /// The schema of a map's values or an array's items.
    pub fn value_schema(&self) -> Option<&Schema> {
        self.0.parts.values.as_ref()
    }
}

impl From<SchemaBuilder> for Schema {
    fn from(builder: SchemaBuilder) -> Schema {
        builder.build()
    }
}

impl From<Type> for Schema {
    fn from(kind: Type) -> Schema {
        Schema::of(kind)
    }
}

impl PartialEq for Schema {
    #[inline]
    fn eq(&self, other: &Schema) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || (self.0.hash == other.0.hash && self.0.parts == other.0.parts)
    }
}

impl Eq for Schema {}

impl Hash for Schema {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.0.hash);
    }
}

impl fmt::Debug for Schema {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.parts.fmt(f)
    }
}

impl fmt::Display for Schema {
    /// Java's text, such as `Schema{Order:STRUCT}`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.name() {
            Some(name) => write!(f, "Schema{{{name}:{}}}", self.kind()),
            None => write!(f, "Schema{{{}}}", self.kind()),
        }
    }
}
