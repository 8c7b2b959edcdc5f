//! Writes a Protobuf file as Confluent's registry does: without comments, and with the parts of each block in a fixed order.
//! The order of messages always stays, because records name a message by its position.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto, ServiceDescriptorProto,
    UninterpretedOption,
};
use prost_reflect::{DescriptorPool, Kind};

use super::option_merge::Definitions;
use super::options::{self, Setting, quote};
use super::serialized::default_json_name;
use super::{is_generated_entry, qualify};

const FIELD_NUMBER_MAX: i32 = (1 << 29) - 1;

#[derive(Clone, Copy)]
pub(super) struct Style<'a> {
    /// With the linked files, the text is normalized.
    pub linked: Option<&'a DescriptorPool>,
    pub has_extensions: bool,
    /// All values of an enum are sorted, as Confluent stores them. A `json_name` that is the default is left out, because
    /// a descriptor does not show whether it was written.
    pub is_for_comparison: bool,
}

impl Style<'_> {
    pub const STORED: Self = Style { linked: None, has_extensions: true, is_for_comparison: false };
}

struct Writer<'a> {
    style: Style<'a>,
    is_proto3: bool,
    /// The lines and columns at which the statements of each path in the descriptor begin.
    starts: BTreeMap<&'a [i32], Vec<&'a [i32]>>,
}

/// The full name of a message or the package, and the messages that are declared directly in it.
struct Scope<'a> {
    name: String,
    path: Vec<i32>,
    messages: BTreeMap<&'a str, &'a DescriptorProto>,
}

impl<'a> Scope<'a> {
    fn new(name: String, path: Vec<i32>, messages: &'a [DescriptorProto]) -> Scope<'a> {
        Scope { name, path, messages: messages.iter().map(|message| (message.name(), message)).collect() }
    }

    fn message_of(&self, field: &FieldDescriptorProto) -> Option<&'a DescriptorProto> {
        self.messages.get(field.type_name().rsplit('.').next()?).copied()
    }
}

macro_rules! options_of {
    ($descriptor:expr) => {
        $descriptor.options.as_ref().map_or(&[][..], |options| &options.uninterpreted_option)
    };
}

pub(super) fn write(file: &FileDescriptorProto, style: Style) -> String {
    let mut writer = Writer { style, is_proto3: file.syntax() == "proto3", starts: BTreeMap::new() };
    for location in file.source_code_info.iter().flat_map(|info| &info.location) {
        writer.starts.entry(&location.path).or_default().extend(location.span.get(..2));
    }
    let mut text = String::new();
    if writer.is_proto3 || (style.linked.is_none() && writer.starts.contains_key([12].as_slice())) {
        text += if writer.is_proto3 { "syntax = \"proto3\";\n" } else { "syntax = \"proto2\";\n" };
    }
    if !file.package().is_empty() {
        text += &format!("package {};\n", file.package());
    }
    let scope = Scope::new(file.package().to_owned(), Vec::new(), &file.message_type);
    let parts = [
        writer.imports(file),
        writer.option_lines(&scope.name, options_of!(file)),
        writer.types(&scope, &file.message_type, &file.enum_type, &mut file.extension.iter()),
        writer.extensions(&scope, &file.extension),
        file.service.iter().map(|service| writer.service(&scope, service)).collect(),
    ];
    parts.iter().filter(|part| !part.is_empty()).fold(text, |text, part| text + "\n" + part)
}

pub(super) fn indent(text: &str) -> String {
    text.lines().flat_map(|line| ["  ", line, "\n"]).collect()
}

/// A block whose parts are separated by empty lines.
fn block(head: &str, parts: &[String]) -> String {
    let parts = parts.iter().filter(|part| !part.is_empty());
    parts.fold(format!("{head} {{"), |text, part| text + "\n" + &indent(part)) + "}\n"
}

fn range(first: i32, last: i32, max: i32) -> String {
    match last {
        _ if last == first => first.to_string(),
        _ if last == max => format!("{first} to max"),
        _ => format!("{first} to {last}"),
    }
}

impl Writer<'_> {
    fn sorted<T, Key: Ord>(&self, items: impl IntoIterator<Item = T>, key: impl FnMut(&T) -> Key) -> Vec<T> {
        let mut items: Vec<T> = items.into_iter().collect();
        if self.style.linked.is_some() {
            items.sort_by_cached_key(key);
        }
        items
    }

    fn imports(&self, file: &FileDescriptorProto) -> String {
        let public = BTreeSet::from_iter(&file.public_dependency);
        let weak = BTreeSet::from_iter(&file.weak_dependency);
        let modifier = |index: i32| match index {
            _ if public.contains(&index) => "public ",
            _ if weak.contains(&index) => "weak ",
            _ => "",
        };
        let imports = (0..).zip(&file.dependency).map(|(index, name)| (name, modifier(index)));
        let mut imports = self.sorted(imports, |import| *import);
        imports.sort_by_key(|(_, modifier)| *modifier == "public ");
        if self.style.linked.is_some() {
            imports.dedup();
        }
        imports
            .iter()
            .map(|(name, modifier)| format!("import {modifier}{};\n", quote(name.as_bytes())))
            .collect()
    }

    fn settings(&self, scope: &str, options: &[UninterpretedOption], more: Vec<Setting>) -> Vec<String> {
        let mut all = match self.style.linked {
            Some(pool) => Definitions { pool, scope }.settings(options),
            None => options.iter().map(options::setting).collect(),
        };
        all.retain(|(name, _)| {
            self.style.has_extensions || !name.starts_with('(') || options::is_confluents(name)
        });
        all.extend(more);
        let all = self.sorted(all, |(name, _)| name.replace(['(', ')'], ""));
        all.into_iter().map(|(name, value)| format!("{name} = {value}")).collect()
    }

    fn option_lines(&self, scope: &str, options: &[UninterpretedOption]) -> String {
        self.settings(scope, options, Vec::new())
            .iter()
            .map(|setting| format!("option {setting};\n"))
            .collect()
    }

    fn brackets(&self, scope: &str, options: &[UninterpretedOption], more: Vec<Setting>) -> String {
        match self.settings(scope, options, more).as_slice() {
            [] => String::new(),
            [only] => format!(" [{only}]"),
            all => format!(" {}", options::lines('[', all.iter().cloned(), ']')),
        }
    }

    /// The messages and enums of a scope, except those that one of `fields` writes as a map or a group.
    fn types(
        &self,
        scope: &Scope,
        messages: &[DescriptorProto],
        enums: &[EnumDescriptorProto],
        fields: &mut dyn Iterator<Item = &FieldDescriptorProto>,
    ) -> String {
        let inline =
            fields.filter(|field| field.r#type() == Type::Group || self.map_entry(scope, field).is_some());
        let inline: BTreeMap<&str, ()> =
            inline.filter_map(|field| Some((scope.message_of(field)?.name(), ()))).collect();
        let (message_tag, enum_tag) = if scope.path.is_empty() { (4, 5) } else { (3, 4) };
        let path = |tag, index: usize| [scope.path.as_slice(), &[tag, index as i32]].concat();
        let messages =
            messages.iter().enumerate().filter(|(_, message)| !inline.contains_key(message.name()));
        let messages = messages.map(|(index, message)| {
            self.message(&format!("message {}", message.name()), scope, message, path(message_tag, index))
        });
        messages
            .chain(
                enums
                    .iter()
                    .enumerate()
                    .map(|(index, each)| self.enumeration(&scope.name, each, &path(enum_tag, index))),
            )
            .collect()
    }

    fn message(&self, head: &str, outer: &Scope, message: &DescriptorProto, path: Vec<i32>) -> String {
        let scope = Scope::new(qualify(&outer.name, message.name()), path, &message.nested_type);
        let mut by_oneof: BTreeMap<Option<i32>, Vec<&FieldDescriptorProto>> = BTreeMap::new();
        for field in self.sorted(&message.field, |field| field.number()) {
            by_oneof.entry(field.oneof_index.filter(|_| !field.proto3_optional())).or_default().push(field);
        }
        let lines =
            |fields: &[&FieldDescriptorProto]| fields.iter().map(|field| self.field(&scope, field)).collect();
        let oneofs = by_oneof
            .iter()
            .filter_map(|(index, fields)| Some((message.oneof_decl.get((*index)? as usize)?, fields)));
        let oneofs =
            self.sorted(oneofs, |(_, fields)| fields[0].number()).into_iter().map(|(oneof, fields)| {
                block(
                    &format!("oneof {}", oneof.name()),
                    &[self.option_lines(&scope.name, options_of!(oneof)), lines(fields)],
                )
            });
        let reserved = message.reserved_range.iter().map(|each| (each.start(), each.end().saturating_sub(1)));
        // In a message set, `max` is a higher number.
        let is_set = options_of!(message).iter().any(|option| {
            options::name(option) == "message_set_wire_format" && option.identifier_value() == "true"
        });
        let max = if is_set { i32::MAX } else { FIELD_NUMBER_MAX };
        let ranges = message.extension_range.iter().filter(|_| self.style.has_extensions);
        let ranges = self.sorted(ranges, |each| each.start()).into_iter().map(|each| {
            let options = self.brackets(&scope.name, options_of!(each), Vec::new());
            let last = each.end().saturating_sub(1);
            // The parser takes no options after a single number.
            if last == each.start() && !options.is_empty() {
                return format!("extensions {last} to {last}{options};\n");
            }
            format!("extensions {}{options};\n", range(each.start(), last, max))
        });
        let mut fields = message.field.iter().chain(&message.extension);
        let parts = [
            self.reserved(&scope.path, [9, 10], reserved.collect(), &message.reserved_name, max),
            self.option_lines(&scope.name, options_of!(message)),
            by_oneof.get(&None).map(|fields| lines(fields)).unwrap_or_default(),
            oneofs.collect(),
            ranges.collect(),
            self.extensions(&scope, &message.extension),
            self.types(&scope, &message.nested_type, &message.enum_type, &mut fields),
        ];
        block(head, &parts)
    }

    /// The `reserved` statements as they are written. Normalized, or without a source, each has one value.
    fn reserved(
        &self,
        path: &[i32],
        tags: [i32; 2],
        ranges: Vec<(i32, i32)>,
        names: &[String],
        max: i32,
    ) -> String {
        let ranges = self
            .sorted(ranges, |each| each.0)
            .into_iter()
            .map(|(first, last)| range(first, last, max))
            .collect();
        let names = self.sorted(names, |name| *name).into_iter().map(|name| quote(name.as_bytes())).collect();
        let mut statements: BTreeMap<_, Vec<String>> = BTreeMap::new();
        for (tag, values) in tags.into_iter().zip::<[Vec<String>; 2]>([ranges, names]) {
            let starts = |suffix: &[i32]| {
                self.starts.get([path, suffix].concat().as_slice()).filter(|_| self.style.linked.is_none())
            };
            for (index, value) in values.into_iter().enumerate() {
                let statement = starts(&[tag]).zip(starts(&[tag, index as i32])).and_then(|(all, own)| {
                    all.get(all.partition_point(|start| Some(start) < own.first()).checked_sub(1)?).copied()
                });
                statements.entry((statement, tag, statement.map_or(index, |_| 0))).or_default().push(value);
            }
        }
        statements.values().map(|values| format!("reserved {};\n", values.join(", "))).collect()
    }

    /// The entry of a field that is written as `map<>`. Normalized, also an entry that is written as a message counts.
    fn map_entry<'a>(&self, scope: &Scope<'a>, field: &FieldDescriptorProto) -> Option<&'a DescriptorProto> {
        let entry = scope
            .message_of(field)
            .filter(|_| field.label() == Label::Repeated && field.extendee.is_none())?;
        let linked = self.style.linked.and_then(|pool| {
            pool.get_message_by_name(&scope.name)?.get_field(field.number().cast_unsigned())
        });
        let is_own_map = linked.is_some_and(|linked| {
            linked.is_map()
                && linked.kind().as_message().and_then(|each| each.parent_message()).as_ref()
                    == Some(linked.parent_message())
        });
        (is_own_map || (is_generated_entry(entry) && field.r#type() == Type::Message)).then_some(entry)
    }

    fn type_name(&self, scope: &str, field: &FieldDescriptorProto) -> String {
        let linked = self.style.linked.and_then(|pool| match field.extendee {
            Some(_) => pool.get_extension_by_name(&qualify(scope, field.name())).map(|found| found.kind()),
            None => pool
                .get_message_by_name(scope)?
                .get_field(field.number().cast_unsigned())
                .map(|found| found.kind()),
        });
        match (linked, &field.type_name) {
            (Some(Kind::Message(message)), _) => format!(".{}", message.full_name()),
            (Some(Kind::Enum(each)), _) => format!(".{}", each.full_name()),
            (_, Some(name)) => name.clone(),
            (_, None) => field.r#type().as_str_name().trim_start_matches("TYPE_").to_ascii_lowercase(),
        }
    }

    fn field(&self, scope: &Scope, field: &FieldDescriptorProto) -> String {
        let label = match field.label() {
            Label::Repeated => "repeated ",
            Label::Required => "required ",
            Label::Optional
                if field.proto3_optional() || (!self.is_proto3 && field.oneof_index.is_none()) =>
            {
                "optional "
            }
            Label::Optional => "",
        };
        let default = field.default_value.as_ref().map(|value| match field.r#type() {
            Type::String => quote(value.as_bytes()),
            Type::Bytes => format!("\"{value}\""),
            _ => value.clone(),
        });
        let is_shown =
            |name: &&String| !self.style.is_for_comparison || **name != default_json_name(field.name());
        let json_name = field.json_name.as_ref().filter(is_shown).map(|name| quote(name.as_bytes()));
        let special = [("default", default), ("json_name", json_name)].into_iter();
        let special = special.filter_map(|(name, value)| Some((name.to_owned(), value?))).collect();
        let tail = format!("= {}{}", field.number(), self.brackets(&scope.name, options_of!(field), special));
        if let Some(group) = scope.message_of(field).filter(|_| field.r#type() == Type::Group) {
            return self.message(&format!("{label}group {} {tail}", group.name()), scope, group, vec![-1]);
        }
        let Some(entry) = self.map_entry(scope, field) else {
            return format!("{label}{} {} {tail};\n", self.type_name(&scope.name, field), field.name());
        };
        let entry_name = qualify(&scope.name, entry.name());
        let types = self
            .sorted(&entry.field, |each| each.number())
            .into_iter()
            .map(|each| self.type_name(&entry_name, each));
        format!("map<{}> {} {tail};\n", types.collect::<Vec<_>>().join(", "), field.name())
    }

    fn extensions(&self, scope: &Scope, fields: &[FieldDescriptorProto]) -> String {
        if !self.style.has_extensions {
            return String::new();
        }
        let mut blocks: Vec<(String, Vec<&FieldDescriptorProto>)> = Vec::new();
        let mut positions = BTreeMap::new();
        for field in fields {
            let linked = self
                .style
                .linked
                .and_then(|pool| pool.get_extension_by_name(&qualify(&scope.name, field.name())));
            let extendee = match linked {
                Some(linked) => format!(".{}", linked.containing_message().full_name()),
                None => field.extendee().to_owned(),
            };
            // Normalized, a message has one block. Otherwise only neighbours share a block.
            if self.style.linked.is_none() && !positions.contains_key(&extendee) {
                positions.clear();
            }
            let position = *positions.entry(extendee.clone()).or_insert(blocks.len());
            match blocks.get_mut(position) {
                Some((_, fields)) => fields.push(field),
                None => blocks.push((extendee, vec![field])),
            }
        }
        let extend = |(extendee, fields): (String, Vec<&FieldDescriptorProto>)| {
            let lines =
                self.sorted(fields, |field| field.number()).into_iter().map(|field| self.field(scope, field));
            block(&format!("extend {extendee}"), &[lines.collect()])
        };
        blocks.into_iter().map(extend).collect()
    }

    fn enumeration(&self, scope: &str, each: &EnumDescriptorProto, path: &[i32]) -> String {
        let reserved = each.reserved_range.iter().map(|range| (range.start(), range.end())).collect();
        let mut text = self.reserved(path, [4, 5], reserved, &each.reserved_name, i32::MAX);
        text += &self.option_lines(scope, options_of!(each));
        // The first value is the default, and the first name of a number is the one in JSON.
        let values =
            self.sorted(each.value.iter().enumerate(), |(index, value)| match self.style.is_for_comparison {
                true => (true, value.number(), value.name()),
                false => (*index > 0, value.number(), ""),
            });
        for (_, value) in values {
            let options = self.brackets(scope, options_of!(value), Vec::new());
            text += &format!("{} = {}{options};\n", value.name(), value.number());
        }
        block(&format!("enum {}", each.name()), &[text])
    }

    fn service(&self, scope: &Scope, service: &ServiceDescriptorProto) -> String {
        let linked = self
            .style
            .linked
            .and_then(|pool| pool.get_service_by_name(&qualify(&scope.name, service.name())));
        let mut linked = linked.iter().flat_map(|service| service.methods());
        let methods = service.method.iter().map(|method| {
            let linked = linked.next();
            let method = linked.as_ref().map_or(method.clone(), |linked| {
                prost_reflect::prost_types::MethodDescriptorProto {
                    input_type: Some(format!(".{}", linked.input().full_name())),
                    output_type: Some(format!(".{}", linked.output().full_name())),
                    ..method.clone()
                }
            });
            let stream = |is_stream| if is_stream { "stream " } else { "" };
            let (input, output) = (stream(method.client_streaming()), stream(method.server_streaming()));
            let options = indent(&self.option_lines(&scope.name, options_of!(method)));
            let body = if options.is_empty() { options } else { format!(" {{\n{options}}}") };
            format!(
                "rpc {} ({input}{}) returns ({output}{}){body};\n",
                method.name(),
                method.input_type(),
                method.output_type()
            )
        });
        block(
            &format!("service {}", service.name()),
            &[self.option_lines(&scope.name, options_of!(service)), methods.collect()],
        )
    }
}
