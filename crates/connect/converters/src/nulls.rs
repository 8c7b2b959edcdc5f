//! Nulls in optional fields that have a default. They stay null unless the converter's key asks for Java's behaviour.

use connect_api::{Config, Data, Key, Result, Role, Schema, Value, refusal};

/// A converter's key for such nulls, with the value that replaces them.
#[derive(Clone, Copy)]
pub(crate) struct NullSetting {
    name: &'static str,
    replacing: bool,
}

/// Of Kafka's `JsonConverter`.
pub(crate) const KAFKA: NullSetting = NullSetting { name: "replace.null.with.default", replacing: true };
/// Of Confluent's converters.
pub(crate) const CONFLUENT: NullSetting =
    NullSetting { name: "ignore.default.for.nullables", replacing: false };

impl NullSetting {
    pub fn key(self) -> Key {
        Key::boolean(self.name).optional().low().doc(format!(
            "With `{}`, as in Java, a null in an optional field becomes the field's default. Otherwise it stays null.",
            self.replacing
        ))
    }

    pub fn replaces_null(self, config: &Config) -> bool {
        config.is_set(self.name) && config.boolean(self.name) == self.replacing
    }

    /// Whether a member that a JSON object lacks gets its default.
    pub fn fills_absent(self, config: &Config) -> bool {
        !config.is_set(self.name) || self.replaces_null(config)
    }

    /// The setting, if the converter must call [`NullSetting::check_key`].
    pub fn undecided(self, config: &Config, role: Role) -> Option<NullSetting> {
        (role == Role::Key && !config.is_set(self.name)).then_some(self)
    }

    /// Java and earlier releases wrote the default. That merges two keys, and a null moves the key to another partition.
    pub fn check_key(self, key: &Data) -> Result<()> {
        let Value::Struct(row) = &key.value else { return Ok(()) };
        for (field, value) in row.iter() {
            if value.is_null() && field.schema.is_optional() && field.schema.default_value().is_some() {
                let NullSetting { name, replacing } = self;
                return Err(refusal(
                    format_args!("A key has a null in the field {}, which has a default", field.name),
                    format_args!(
                        "set key.converter.{name}={}, which gives such keys other bytes than Java does",
                        !replacing
                    ),
                    format_args!("key.converter.{name}={replacing}"),
                ));
            }
        }
        Ok(())
    }
}

/// The value to write. A null that the schema forbids always gets the default.
#[inline]
pub(crate) fn written<'a>(schema: &'a Schema, value: &'a Value, replaces_null: bool) -> &'a Value {
    if replaces_null { schema.or_default(value) } else { schema.or_default_if_required(value) }
}
