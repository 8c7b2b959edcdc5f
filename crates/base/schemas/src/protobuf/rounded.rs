//! A file without the parts that the first releases left out of its stored text. A look-up finds those versions by it.

use prost_reflect::prost_types::UninterpretedOption;

use super::option_value::Value;
use super::text::Style;
use super::{Protobuf, link, options};

impl Protobuf {
    pub fn rounded(&self) -> String {
        let mut file = self.written.clone();
        file.weak_dependency.clear();
        let mut messages: Vec<_> = file.message_type.iter_mut().collect();
        while let Some(message) = messages.pop() {
            for range in &mut message.extension_range {
                range.options = None;
            }
            messages.extend(&mut message.nested_type);
        }
        if self.is_from_descriptor {
            link::each_option_list(&mut file, &mut |list| list.iter_mut().for_each(remove_rules));
        }
        self.write(&file, Style::STORED)
    }
}

/// The built-in `confluent/meta.proto` had no `rules`.
fn remove_rules(option: &mut UninterpretedOption) {
    if options::is_confluents(&options::name(option))
        && let Value::Message(mut members) = Value::of(option)
    {
        members.retain(|(name, _)| name != "rules");
        // The writer copies an identifier as it is.
        option.identifier_value = Some(Value::Message(members).text());
    }
}
