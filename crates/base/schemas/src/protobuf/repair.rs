//! Makes files linkable that Confluent's registry accepts and the linker refuses. That registry only checks that each
//! type name can be found. The repairs change the copies for the linker, never the text, and keep the order of all parts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, EnumValueDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
};

use super::link::{Files, each_option_list};
use super::serialized::default_json_name;
use super::{full_names, qualify, well_known};

/// The file that defines each message and enum.
type Types = BTreeMap<String, String>;

static WELL_KNOWN_TYPES: LazyLock<Types> = LazyLock::new(|| types_of(well_known::all().iter()));

/// The standard options that decide what a field's bytes are.
const ENCODING_OPTIONS: [&str; 2] = ["map_entry", "packed"];

/// Returns a name that had to change, if there is one. With such a name, values would be shown wrongly.
pub(super) fn repair(files: &mut Files) -> Option<String> {
    let types = types_of(files.values());
    let present: BTreeSet<String> = files.keys().cloned().collect();
    let mut renamed = None;
    for file in files.values_mut() {
        let is_proto3 = file.syntax() == "proto3";
        let mut repair = Repair { types: &types, is_proto3, needed: BTreeSet::new(), renamed: None };
        repair.file(file);
        let is_present = |name: &str| present.contains(name) || well_known::exists(name);
        // Type names are full now, so public imports have no effect left.
        repair.needed.extend(file.dependency.drain(..).filter(|name| is_present(name)));
        repair.needed.remove(file.name());
        file.dependency = repair.needed.into_iter().collect();
        file.public_dependency.clear();
        file.weak_dependency.clear();
        renamed = renamed.or(repair.renamed);
    }
    renamed
}

/// Removes the standard options that the linker can do without, so that it does not refuse an unknown one.
pub(super) fn remove_options(file: &mut FileDescriptorProto) {
    each_option_list(file, &mut |list| {
        list.retain(|option| {
            option.name.iter().all(|part| ENCODING_OPTIONS.contains(&part.name_part.as_str()))
        });
    });
}

fn types_of<'a>(files: impl Iterator<Item = &'a FileDescriptorProto>) -> Types {
    let mut types = Types::new();
    for file in files {
        let mut scopes = vec![(file.package().to_owned(), &file.message_type, &file.enum_type)];
        while let Some((scope, messages, enums)) = scopes.pop() {
            for name in messages.iter().map(DescriptorProto::name).chain(enums.iter().map(|each| each.name()))
            {
                types.insert(qualify(&scope, name), file.name().to_owned());
            }
            for message in messages {
                scopes.push((qualify(&scope, message.name()), &message.nested_type, &message.enum_type));
            }
        }
    }
    types
}

struct Repair<'a> {
    types: &'a Types,
    is_proto3: bool,
    /// The files whose types this file uses.
    needed: BTreeSet<String>,
    renamed: Option<String>,
}

impl Repair<'_> {
    fn file(&mut self, file: &mut FileDescriptorProto) {
        let package = file.package().to_owned();
        self.fields(&package, &mut file.extension);
        for method in file.service.iter_mut().flat_map(|service| &mut service.method) {
            self.resolve(&package, &mut method.input_type);
            self.resolve(&package, &mut method.output_type);
        }
        self.scope(&package, &mut file.message_type, &mut file.enum_type, BTreeSet::new());
    }

    /// `taken` has the names of the scope's fields.
    fn scope(
        &mut self,
        scope: &str,
        messages: &mut [DescriptorProto],
        enums: &mut [EnumDescriptorProto],
        mut taken: BTreeSet<String>,
    ) {
        taken.extend(messages.iter().map(|message| message.name().to_owned()));
        taken.extend(enums.iter().map(|each| each.name().to_owned()));
        for each in enums {
            self.enumeration(each, &mut taken);
        }
        for message in messages {
            let name = qualify(scope, message.name());
            message.reserved_range.clear();
            self.fields(&name, &mut message.field);
            self.fields(&name, &mut message.extension);
            self.separate_names(&mut message.field);
            let fields = message.field.iter().map(|field| field.name().to_owned()).collect();
            self.scope(&name, &mut message.nested_type, &mut message.enum_type, fields);
        }
    }

    fn fields(&mut self, scope: &str, fields: &mut [FieldDescriptorProto]) {
        for field in fields {
            self.resolve(scope, &mut field.type_name);
            self.resolve(scope, &mut field.extendee);
        }
    }

    /// Takes the innermost type that has the whole name, also from a file that is not imported. A compiler stops at the
    /// innermost match of the name's first part, and so does not find `confluent.type.Decimal` from `io.confluent`.
    fn resolve(&mut self, scope: &str, name: &mut Option<String>) {
        let Some(name) = name else { return };
        let found = full_names(scope, name).find_map(|full_name| {
            let file = self.types.get(&full_name).or_else(|| WELL_KNOWN_TYPES.get(&full_name))?;
            Some((full_name, file))
        });
        if let Some((full_name, file)) = found {
            *name = format!(".{full_name}");
            self.needed.insert(file.clone());
        }
    }

    /// The linker refuses fields with the same JSON name, and in proto3 also `id` beside `ID`.
    fn separate_names(&mut self, fields: &mut [FieldDescriptorProto]) {
        let mut json_names = BTreeSet::new();
        let mut folded_names = BTreeSet::new();
        for field in fields {
            let json_name = field.json_name.clone().unwrap_or_else(|| default_json_name(field.name()));
            let is_new_in_json = json_names.insert(json_name);
            let is_new_when_folded = folded_names.insert(field.name().replace('_', "").to_ascii_lowercase());
            if !is_new_in_json || (self.is_proto3 && !is_new_when_folded) {
                let name = self.rename(field.name(), field.number().into());
                field.json_name = Some(name.clone());
                field.name = Some(name);
            }
        }
    }

    fn enumeration(&mut self, each: &mut EnumDescriptorProto, taken: &mut BTreeSet<String>) {
        each.reserved_range.clear();
        each.options.get_or_insert_default().allow_alias = Some(true);
        let zero = each.value.iter().position(|value| value.number() == 0);
        if self.is_proto3
            && let Some(zero) = zero
        {
            each.value[..=zero].rotate_right(1);
        } else if self.is_proto3 || each.value.is_empty() {
            let name = Some(self.rename(each.name(), 0));
            each.value.insert(0, EnumValueDescriptorProto { name, number: Some(0), options: None });
        }
        // The values of an enum share the scope around it.
        for value in &mut each.value {
            if taken.contains(value.name()) {
                value.name = Some(self.rename(value.name(), taken.len() as i64));
            }
            taken.insert(value.name().to_owned());
        }
    }

    /// No written name has a `#`.
    fn rename(&mut self, name: &str, number: i64) -> String {
        self.renamed.get_or_insert_with(|| name.to_owned());
        format!("{name}#{number}")
    }
}
