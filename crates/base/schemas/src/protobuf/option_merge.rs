//! Gives all spellings of the same options one form. `(a).b = 1, (a).c = 2` and `(a) = { c: 2, b: 1 }` are one message,
//! and a repeated member is a list. A definition is used where there is one, and nothing is dropped where there is none.

use std::collections::BTreeMap;

use prost_reflect::prost_types::UninterpretedOption;
use prost_reflect::prost_types::uninterpreted_option::NamePart;
use prost_reflect::{DescriptorPool, ExtensionDescriptor, Kind, MessageDescriptor};

use super::option_value::{Member, Value};
use super::options::{self, Setting};
use super::{full_names, well_known};

/// The extensions that the options in a package or a message can name.
#[derive(Clone, Copy)]
pub(super) struct Definitions<'a> {
    pub pool: &'a DescriptorPool,
    pub scope: &'a str,
}

/// A field or an extension.
pub(super) struct Field {
    /// Its name in the text format.
    name: String,
    pub number: u32,
    pub kind: Kind,
    pub is_group: bool,
    is_repeated: bool,
}

impl Definitions<'_> {
    /// The options for the normalized text.
    pub fn settings(self, written: &[UninterpretedOption]) -> Vec<Setting> {
        let mut settings = Vec::new();
        let mut defined: BTreeMap<String, (Field, Vec<Value>)> = BTreeMap::new();
        for option in written {
            let first = option.name.first().filter(|first| first.is_extension);
            let Some(extension) = first.and_then(|first| self.extension(&first.name_part)) else {
                settings.push((options::name(option), self.merged(Value::of(option), None).text()));
                continue;
            };
            let entry = defined.entry(self.name_of(&extension));
            entry.or_insert_with(|| (self.field_of(&extension), Vec::new())).1.push(member(option).1);
        }
        for (name, (field, values)) in defined {
            let values = self.merged_values(values, Some(&field));
            settings.extend(values.iter().map(|value| (format!("({name})"), value.text())));
        }
        settings
    }

    /// The field that a member of the message names.
    pub fn field(self, message: &MessageDescriptor, name: &str) -> Option<Field> {
        if let Some(name) = name.strip_prefix('[').and_then(|name| name.strip_suffix(']')) {
            let extension = self.extension(name)?;
            let is_its_own = extension.containing_message().full_name() == message.full_name();
            return is_its_own.then(|| self.field_of(&extension));
        }
        // The text format calls a group by the name of its type.
        let group = || message.get_field_by_name(&name.to_ascii_lowercase()).filter(|field| field.is_group());
        let field = message.get_field_by_name(name).or_else(group)?;
        let kind = field.kind();
        let name = match &kind {
            Kind::Message(group) if field.is_group() => group.name(),
            _ => field.name(),
        };
        Some(Field {
            name: name.to_owned(),
            number: field.number(),
            kind,
            is_group: field.is_group(),
            is_repeated: field.is_list() || field.is_map(),
        })
    }

    /// Confluent's own options need no import.
    fn extension(self, name: &str) -> Option<ExtensionDescriptor> {
        full_names(self.scope, name).find_map(|full_name| {
            self.pool.get_extension_by_name(&full_name).or_else(|| well_known::meta_extension(&full_name))
        })
    }

    /// The full name. It begins with a point only if it would otherwise name another extension.
    fn name_of(self, extension: &ExtensionDescriptor) -> String {
        let name = extension.full_name();
        let is_hidden = self.extension(name).is_some_and(|found| found.full_name() != name);
        if is_hidden { format!(".{name}") } else { name.to_owned() }
    }

    fn field_of(self, extension: &ExtensionDescriptor) -> Field {
        Field {
            name: format!("[{}]", extension.full_name()),
            number: extension.number(),
            kind: extension.kind(),
            is_group: extension.is_group(),
            is_repeated: extension.is_list() || extension.is_map(),
        }
    }

    /// The value with each member once, sorted by name. Only a member with several values is a list.
    pub fn merged(self, value: Value, kind: Option<&Kind>) -> Value {
        let members = match value {
            Value::Message(members) => members,
            Value::Word(word) => return Value::Word(plain_number(&word, kind).unwrap_or(word)),
            other => return other,
        };
        let mut by_name: BTreeMap<String, (Option<Field>, Vec<Value>)> = BTreeMap::new();
        for (name, value) in members {
            let field = kind.and_then(Kind::as_message).and_then(|message| self.field(message, &name));
            let name = field.as_ref().map_or(name, |field| field.name.clone());
            flatten(value, &mut by_name.entry(name).or_insert((field, Vec::new())).1);
        }
        let mut members = Vec::new();
        for (name, (field, values)) in by_name {
            let mut values = self.merged_values(values, field.as_ref());
            let value = if values.len() > 1 { Some(Value::List(values)) } else { values.pop() };
            members.extend(value.map(|value| (name, value)));
        }
        Value::Message(members)
    }

    fn merged_values(self, mut values: Vec<Value>, field: Option<&Field>) -> Vec<Value> {
        let is_single = field.is_some_and(|field| !field.is_repeated);
        if is_single && values.len() > 1 && values.iter().all(|value| matches!(value, Value::Message(_))) {
            values = vec![Value::Message(values.into_iter().flat_map(into_members).collect())];
        }
        let kind = field.map(|field| &field.kind);
        let mut values: Vec<Value> = values.into_iter().map(|value| self.merged(value, kind)).collect();
        // Compilers write a map in any order. The sort is stable, because the last entry of a key counts.
        if kind.and_then(Kind::as_message).is_some_and(MessageDescriptor::is_map_entry) {
            values.sort_by(|left, right| key(left).cmp(&key(right)));
        }
        values
    }
}

/// The option as a member of its message of options. The further parts of its name become nested messages.
pub(super) fn member(option: &UninterpretedOption) -> Member {
    let name = |part: &NamePart| match part.is_extension {
        true => format!("[{}]", part.name_part),
        false => part.name_part.clone(),
    };
    let mut value = Value::of(option);
    for part in option.name.iter().skip(1).rev() {
        value = Value::Message(vec![(name(part), value)]);
    }
    (option.name.first().map(name).unwrap_or_default(), value)
}

fn flatten(value: Value, values: &mut Vec<Value>) {
    let Value::List(items) = value else { return values.push(value) };
    for item in items {
        flatten(item, values);
    }
}

fn into_members(value: Value) -> Vec<Member> {
    match value {
        Value::Message(members) => members,
        _ => Vec::new(),
    }
}

fn key(entry: &Value) -> Option<&Value> {
    let Value::Message(members) = entry else { return None };
    members.iter().find(|(name, _)| name == "key").map(|(_, key)| key)
}

/// One spelling for a floating-point number: `1.0` and `1e0` are `1`.
fn plain_number(word: &str, kind: Option<&Kind>) -> Option<String> {
    let number: f64 = match kind {
        // A descriptor has only the digits that fit the type.
        Some(Kind::Float) => word.parse::<f32>().ok()?.to_string().parse().ok()?,
        Some(Kind::Double) => word.parse().ok()?,
        _ if word.contains(['.', 'e']) => word.parse().ok()?,
        _ => return None,
    };
    if !number.is_finite() {
        return None;
    }
    let text = format!("{number:?}");
    // The integer -0 would lose its sign.
    let integer = text.strip_suffix(".0").filter(|integer| *integer != "-0");
    Some(integer.unwrap_or(&text).to_owned())
}
