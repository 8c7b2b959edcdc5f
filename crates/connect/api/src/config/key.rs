//! One key of a plugin: its type, default, allowed values, and how a form shows it. Messages are Kafka's.

use std::sync::Arc;

use settings::definition::{self, Check, Definition, NULL};

use crate::{Config, ConfigError, ConfigType, ConfigValue, Importance};

type Validator = Arc<dyn Fn(&str, Option<&ConfigValue>) -> Result<(), ConfigError> + Send + Sync>;

/// How wide a form shows a key's field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Width {
    /// No preference.
    None,
    /// A number or a switch.
    Short,
    /// A name.
    Medium,
    /// A list, a path or a URL.
    Long,
}

impl Width {
    /// The `width` in the REST API.
    pub fn name(self) -> &'static str {
        match self {
            Width::None => "NONE",
            Width::Short => "SHORT",
            Width::Medium => "MEDIUM",
            Width::Long => "LONG",
        }
    }
}

/// A key. It is required until it gets a default or is made optional:
/// `Key::int("batch.size").default("2000").at_least(1).low().doc("The most records in one poll.")`.
#[derive(Clone)]
pub struct Key {
    /// The name, with any prefix.
    pub name: String,
    /// The type.
    pub kind: ConfigType,
    /// Whether the key must be set.
    pub required: bool,
    /// The default, as a user would write it.
    pub default: Option<String>,
    /// How prominently a form shows the key.
    pub importance: Importance,
    /// What the key does.
    pub doc: String,
    /// The heading under which a form shows the key.
    pub group: Option<String>,
    /// The place in the group, from 1; -1 without a group.
    pub order: i32,
    /// The width of the field.
    pub width: Width,
    /// The label of the field.
    pub display_name: String,
    /// The keys whose recommended values or visibility depend on this one.
    pub dependents: Vec<String>,
    /// The values that a form offers.
    pub recommended: Vec<String>,
    pub(super) visible: Option<fn(&Config) -> bool>,
    /// The name without a prefix. Kafka's validators use it in their messages.
    base_name: &'static str,
    check: Check,
    validators: Vec<Validator>,
}

impl Key {
    /// A required key of this type.
    pub fn new(name: &'static str, kind: ConfigType) -> Key {
        Key {
            name: name.to_owned(),
            kind,
            required: true,
            default: None,
            importance: Importance::Medium,
            doc: String::new(),
            group: None,
            order: -1,
            width: Width::None,
            display_name: name.to_owned(),
            dependents: Vec::new(),
            recommended: Vec::new(),
            visible: None,
            base_name: name,
            check: Check::Any,
            validators: Vec::new(),
        }
    }

    /// `true` or `false`.
    pub fn boolean(name: &'static str) -> Key {
        Key::new(name, ConfigType::Boolean)
    }

    /// Text, without the blanks around it.
    pub fn string(name: &'static str) -> Key {
        Key::new(name, ConfigType::String)
    }

    /// An integer of 16 bits.
    pub fn short(name: &'static str) -> Key {
        Key::new(name, ConfigType::Short)
    }

    /// An integer of 32 bits.
    pub fn int(name: &'static str) -> Key {
        Key::new(name, ConfigType::Int)
    }

    /// An integer of 64 bits.
    pub fn long(name: &'static str) -> Key {
        Key::new(name, ConfigType::Long)
    }

    /// A floating-point number.
    pub fn double(name: &'static str) -> Key {
        Key::new(name, ConfigType::Double)
    }

    /// Items between commas.
    pub fn list(name: &'static str) -> Key {
        Key::new(name, ConfigType::List)
    }

    /// The name of a Java class.
    pub fn class(name: &'static str) -> Key {
        Key::new(name, ConfigType::Class)
    }

    /// A secret. No answer and no log shows it.
    pub fn password(name: &'static str) -> Key {
        Key::new(name, ConfigType::Password)
    }

    /// The value when the key is not set.
    pub fn default(self, text: impl ToString) -> Key {
        Key { required: false, default: Some(text.to_string()), ..self }
    }

    /// The key may be left out, and then has no value.
    pub fn optional(self) -> Key {
        Key { required: false, default: None, ..self }
    }

    /// Most users set this key.
    pub fn high(self) -> Key {
        Key { importance: Importance::High, ..self }
    }

    /// Few users set this key.
    pub fn low(self) -> Key {
        Key { importance: Importance::Low, ..self }
    }

    /// What the key does.
    pub fn doc(self, doc: impl Into<String>) -> Key {
        Key { doc: doc.into(), ..self }
    }

    /// The label and the width of the key's field in a form.
    pub fn display(self, display_name: impl Into<String>, width: Width) -> Key {
        Key { display_name: display_name.into(), width, ..self }
    }

    /// The keys whose recommended values or visibility depend on this one.
    pub fn dependents(self, names: &[&str]) -> Key {
        Key { dependents: names.iter().map(ToString::to_string).collect(), ..self }
    }

    /// The values that a form offers. Others are allowed too.
    pub fn recommend<S: ToString>(self, values: impl IntoIterator<Item = S>) -> Key {
        Key { recommended: values.into_iter().map(|value| value.to_string()).collect(), ..self }
    }

    /// A form shows the key only if `visible` returns true. Invalid keys have no value in its argument.
    pub fn visible_if(self, visible: fn(&Config) -> bool) -> Key {
        Key { visible: Some(visible), ..self }
    }

    /// The least number.
    pub fn at_least(self, least: i64) -> Key {
        Key { check: Check::AtLeast(least), ..self }
    }

    /// The least and the greatest number.
    pub fn between(self, least: i64, most: i64) -> Key {
        Key { check: Check::Between(least, most), ..self }
    }

    /// The allowed strings. A form offers them.
    pub fn one_of(self, allowed: &'static [&'static str]) -> Key {
        Key { check: Check::OneOf(allowed), ..self.recommend(allowed) }
    }

    /// The allowed strings, in any case. A form offers them.
    pub fn one_of_ignoring_case(self, allowed: &'static [&'static str]) -> Key {
        Key { check: Check::OneOfIgnoringCase(allowed), ..self.recommend(allowed) }
    }

    /// Kafka's `ValidList`: no item is empty, and repeated items count once. An empty `allowed` allows every item.
    pub fn items(self, allowed: &'static [&'static str], may_be_empty: bool) -> Key {
        Key { check: Check::Items(allowed, may_be_empty), ..self }
    }

    /// The string must not be empty.
    pub fn non_empty(self) -> Key {
        Key { check: Check::NonEmpty, ..self }
    }

    /// A rule of the plugin's own. It gets the key's name and its value, which is `None` if the key is unset or has the
    /// wrong type. [`ConfigError::invalid`] makes the error.
    pub fn validator(
        mut self,
        rule: impl Fn(&str, Option<&ConfigValue>) -> Result<(), ConfigError> + Send + Sync + 'static,
    ) -> Key {
        self.validators.push(Arc::new(rule));
        self
    }

    /// The `importance` in the REST API.
    pub fn importance_name(&self) -> &'static str {
        match self.importance {
            Importance::High => "HIGH",
            Importance::Medium => "MEDIUM",
            Importance::Low => "LOW",
        }
    }

    /// The value for what the user wrote, and all errors in Kafka's order. A value that breaks a rule is returned too.
    pub(super) fn read(&self, text: Option<&str>) -> (Option<ConfigValue>, Vec<String>) {
        let parsed = match text.or(self.default.as_deref()) {
            Some(text) => self.parse(text).map(Some),
            None if self.required => {
                Err(format!("Missing required configuration \"{}\" which has no default value.", self.name))
            }
            None => Ok(None),
        };
        let (value, mut errors) = match parsed {
            Ok(value) => (value, Vec::new()),
            Err(error) => (None, [error].into_iter().chain(self.error_for_null()).collect()),
        };
        let built_in = value.as_ref().and_then(|value| self.definition().validate(value).err());
        let own = self.validators.iter().filter_map(|rule| rule(self.base_name, value.as_ref()).err());
        errors.extend(built_in.into_iter().chain(own).map(|error| error.message));
        (value, errors)
    }

    fn definition(&self) -> Definition {
        Definition { kind: self.kind, check: self.check, ..definition::string(self.base_name, NULL) }
    }

    fn parse(&self, text: &str) -> Result<ConfigValue, String> {
        let mut value =
            Definition { check: Check::Any, ..self.definition() }.parse(text).map_err(|error| {
                let named = |name: &str| format!(" for configuration {name}: ");
                error.message.replace(&named(self.base_name), &named(&self.name))
            })?;
        if let (Check::Items(..), ConfigValue::List(items)) = (self.check, &mut value) {
            *items =
                std::mem::take(items).into_iter().collect::<indexmap::IndexSet<_>>().into_iter().collect();
        }
        Ok(value)
    }

    /// Kafka applies a key's rule also to the null that a missing or unreadable value leaves.
    fn error_for_null(&self) -> Option<String> {
        let invalid = |why: String| Some(ConfigError::invalid(self.base_name, "null", why).message);
        match self.check {
            Check::AtLeast(_) | Check::Between(..) => invalid("Value must be non-null".to_owned()),
            Check::OneOf(allowed) => invalid(format!("String must be one of: {}", allowed.join(", "))),
            Check::Items(..) => Some(format!("Configuration '{}' values must not be null.", self.base_name)),
            _ => None,
        }
    }
}
