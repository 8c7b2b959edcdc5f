//! A `FileDescriptorSet`, as `protoc --descriptor_set_out` and `buf build` write it.
//!
//! Only the names are read here. Decoding a whole set would take memory before the limits of a schema are checked.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use prost_reflect::prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};
use schemas::{IMPORTS_MAX, Import};

// The numbers of the fields in `descriptor.proto`.
const FILE: u32 = 1;
const NAME: u32 = 1;
const PACKAGE: u32 = 2;
const DEPENDENCY: u32 = 3;
const MESSAGE_TYPE: u32 = 4;

/// The `FileDescriptorProto` of each path.
pub struct DescriptorSet<'a>(BTreeMap<&'a str, &'a [u8]>);

/// The values of a field of bytes, up to the first malformed field.
fn values(mut rest: &[u8], wanted: u32) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        loop {
            let (number, wire_type) = decode_key(&mut rest).ok()?;
            if number == wanted && wire_type == WireType::LengthDelimited {
                let length = usize::try_from(decode_varint(&mut rest).ok()?).ok()?;
                return rest.split_off(..length);
            }
            skip_field(wire_type, number, &mut rest, DecodeContext::default()).ok()?;
        }
    })
}

fn texts(message: &[u8], number: u32) -> impl Iterator<Item = &str> {
    values(message, number).filter_map(|bytes| str::from_utf8(bytes).ok())
}

/// The names of a file's outer messages, without the package.
fn messages(file: &[u8]) -> impl Iterator<Item = &str> {
    values(file, MESSAGE_TYPE).filter_map(|message| texts(message, NAME).next())
}

/// The package with a dot after it, or nothing.
fn prefix(file: &[u8]) -> String {
    texts(file, PACKAGE).next().map(|package| format!("{package}.")).unwrap_or_default()
}

impl<'a> DescriptorSet<'a> {
    /// `None` if the bytes are something else, such as the text of a schema.
    pub fn read(bytes: &'a [u8]) -> Option<DescriptorSet<'a>> {
        let named = |file| Some((texts(file, NAME).next().filter(|path| path.ends_with(".proto"))?, file));
        let files: BTreeMap<_, _> = values(bytes, FILE).map(named).collect::<Option<_>>()?;
        (bytes.starts_with(b"\n") && !files.is_empty()).then_some(DescriptorSet(files))
    }

    /// The files that have this message, whose name may lack its package. Without a name, those that no other imports.
    pub fn files_with(&self, message: Option<&str>) -> Vec<&'a [u8]> {
        let Some(message) = message else {
            let imported: BTreeSet<_> = self.0.values().flat_map(|file| texts(file, DEPENDENCY)).collect();
            let roots = self.0.iter().filter(|(path, _)| !imported.contains(*path));
            return roots.map(|(_, file)| *file).filter(|file| messages(file).next().is_some()).collect();
        };
        let has = |file, name: &str| {
            let outer = name.split('.').next();
            messages(file).any(|known| Some(known) == outer)
        };
        let files = self.0.values().copied();
        let by_full_name: Vec<_> = files
            .clone()
            .filter(|file| message.strip_prefix(&prefix(file)).is_some_and(|name| has(file, name)))
            .collect();
        if by_full_name.is_empty() { files.filter(|file| has(file, message)).collect() } else { by_full_name }
    }

    /// The full names of the outer messages, except Google's.
    pub fn message_names(&self) -> impl Iterator<Item = String> {
        let own = self.0.iter().filter(|(path, _)| !path.starts_with("google/"));
        own.flat_map(|(_, file)| messages(file).map(|name| prefix(file) + name))
    }

    /// The direct and indirect imports of a file that the set has.
    pub fn imports(&self, file: &'a [u8]) -> Vec<Import> {
        let mut found = BTreeMap::new();
        let mut importers = vec![file];
        while found.len() <= IMPORTS_MAX
            && let Some(importer) = importers.pop()
        {
            for (path, file) in texts(importer, DEPENDENCY).filter_map(|path| self.0.get_key_value(path)) {
                if found.insert(*path, *file).is_none() {
                    importers.push(file);
                }
            }
        }
        let import =
            |(path, file): (&str, _)| Import { name: path.to_owned(), text: BASE64_STANDARD.encode(file) };
        found.into_iter().map(import).collect()
    }
}
