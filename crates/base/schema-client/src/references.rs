//! Fetches all that a schema imports, and parses it.

use std::collections::HashSet;

use schemas::{IMPORTS_MAX, Import, TEXT_BYTES_MAX};

use crate::{Definition, Error, Reference, Registry, Schema, Stored, escape};

/// The prefix `:.name:` of a subject in a context, or nothing for the default context.
pub(crate) fn context(subject: &str) -> &str {
    let end = subject.strip_prefix(":.").and_then(|rest| rest.find(':'));
    end.map_or("", |end| &subject[..end + 3])
}

struct Imports<'a> {
    registry: &'a Registry,
    /// The first version that is met of a name wins. This also ends cycles.
    names: HashSet<String>,
    found: Vec<Import>,
    bytes: usize,
}

/// A reference without a context belongs to that of `subject`.
pub(crate) fn parse(registry: &Registry, subject: &str, definition: Definition) -> Result<Stored, Error> {
    let bytes = definition.text.len();
    let mut imports = Imports { registry, names: HashSet::new(), found: Vec::new(), bytes };
    imports.add(subject, &definition.references)?;
    let schema = Schema::parse(definition.format, &definition.text, &imports.found)?;
    Ok(Stored { definition, schema, imports: imports.found, bytes: imports.bytes })
}

impl Imports<'_> {
    fn add(&mut self, parent: &str, references: &[Reference]) -> Result<(), Error> {
        for Reference { name, subject, version } in references {
            if !self.names.insert(name.clone()) {
                continue;
            }
            if self.names.len() > IMPORTS_MAX || self.bytes > TEXT_BYTES_MAX {
                return Err(Error::Schema(format!(
                    "the schema refers to more than {IMPORTS_MAX} others, or to more than {TEXT_BYTES_MAX} bytes"
                )));
            }
            let prefix = if context(subject).is_empty() { context(parent) } else { "" };
            let subject = format!("{prefix}{subject}");
            let deleted = if *version > 0 { "?deleted=true" } else { "" };
            let path = format!("/subjects/{}/versions/{version}{deleted}", escape(&subject));
            let answer =
                self.registry.call("GET", &path, None).map_err(|error| match error.is_not_found() {
                    true => Error::Schema(format!("the reference {name} is missing: {error}")),
                    false => error,
                })?;
            let imported = Definition::of_answer(&answer)?;
            self.bytes += imported.text.len();
            self.add(&subject, &imported.references)?;
            self.found.push(Import { name: name.clone(), text: imported.text });
        }
        Ok(())
    }
}
