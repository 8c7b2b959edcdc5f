//! `${var.NAME}` in a file. It is replaced after parsing, so a value cannot change the file's structure. Any other `${…}`
//! stays as it is, because it belongs to Connect's config providers or to a connector.

use std::collections::{BTreeMap, BTreeSet};

use text::Fault;

use super::resource::Kind;
use super::yaml::{self, Content, Node};

pub const START: &str = "${var.";
/// Stands for `START` itself.
pub const ESCAPED_START: &str = "$${var.";
/// Limits what the values add to one file.
const ADDED_BYTES_MAX: usize = 64 << 20;

#[derive(Default)]
pub struct Variables {
    values: BTreeMap<String, String>,
    /// The names in `--var` that no file has used so far. A `--var-file` often serves other files too.
    pub unused: BTreeSet<String>,
}

impl Variables {
    /// Takes the text of a `--var-file`. Its values replace earlier ones.
    pub fn add_file(&mut self, text: &str) -> Result<(), Fault> {
        for (name, node) in yaml::parse(text)?.entries()? {
            self.set(name, node.text()?).map_err(|reason| node.fault(reason))?;
        }
        Ok(())
    }

    /// Takes the value of a `--var`.
    pub fn add_argument(&mut self, argument: &str) -> Result<(), String> {
        match argument.split_once('=') {
            None => Err("expected NAME=VALUE".to_owned()),
            // A shell's unset variable would shorten a prefix or a name.
            Some((name, "")) => {
                Err(format!("{name} is empty. If you mean that, write {name}: '' in a --var-file"))
            }
            Some((name, value)) => {
                self.unused.insert(name.to_owned());
                self.set(name, value)
            }
        }
    }

    fn set(&mut self, name: &str, value: &str) -> Result<(), String> {
        if !is_name(name) {
            return Err(
                "the name of a variable has only letters, digits, dots, dashes and underscores".to_owned()
            );
        }
        if value.contains(START) {
            return Err(format!("{name} cannot use another variable"));
        }
        self.values.insert(name.to_owned(), value.to_owned());
        Ok(())
    }

    /// Replaces the variables in the keys and values of a file.
    pub fn fill(&mut self, root: &mut Node) -> Result<(), Fault> {
        let Content::Map(lists) = &mut root.content else { return Ok(()) };
        let mut filler =
            Filler { values: &self.values, unused: &mut self.unused, added_bytes: 0, has_own_syntax: false };
        for (key, list) in lists {
            filler.has_own_syntax = [Kind::Connectors, Kind::Schemas].iter().any(|kind| kind.key() == key);
            filler.fill(list)?;
        }
        Ok(())
    }
}

fn is_name(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_alphanumeric() || "._-".contains(c))
}

struct Filler<'a> {
    values: &'a BTreeMap<String, String>,
    unused: &'a mut BTreeSet<String>,
    added_bytes: usize,
    /// Whether `${NAME}` can have a meaning in the current list.
    has_own_syntax: bool,
}

impl Filler<'_> {
    fn fill(&mut self, node: &mut Node) -> Result<(), Fault> {
        let line = node.line;
        match &mut node.content {
            Content::Null => {}
            Content::Text(text) => {
                *text = self.replace(text).map_err(|reason| Fault { line, column: 0, reason })?
            }
            Content::List(items) => items.iter_mut().try_for_each(|item| self.fill(item))?,
            Content::Map(entries) => {
                for (key, mut value) in std::mem::take(entries) {
                    let key = self.replace(&key).map_err(|reason| value.fault(reason))?;
                    if entries.contains_key(&key) {
                        return Err(value.fault(format!("the key {key:?} appears twice")));
                    }
                    self.fill(&mut value)?;
                    entries.insert(key, value);
                }
            }
        }
        Ok(())
    }

    fn replace(&mut self, text: &str) -> Result<String, String> {
        let mut parts = text.split("${");
        let mut previous = parts.next().unwrap_or_default();
        let mut filled = previous.to_owned();
        for part in parts {
            let is_escaped = std::mem::replace(&mut previous, part).ends_with('$');
            let Some(reference) = part.strip_prefix("var.") else {
                let name = part.split_once('}').map_or("", |(name, _)| name);
                if !self.has_own_syntax && self.values.contains_key(name) {
                    return Err(format!("write the variable as {START}{name}}}"));
                }
                filled.extend(["${", part]);
                continue;
            };
            if is_escaped {
                filled.extend(["{", part]);
                continue;
            }
            let Some((name, rest)) = reference.split_once('}').filter(|(name, _)| is_name(name)) else {
                return Err(format!("expected {START}NAME}}. For this text itself, write {ESCAPED_START}"));
            };
            let value = self.values.get(name).ok_or_else(|| self.undefined(name))?;
            self.unused.remove(name);
            self.added_bytes += value.len();
            if self.added_bytes > ADDED_BYTES_MAX {
                return Err("the file is too large with the values of its variables".to_owned());
            }
            filled.extend([value.as_str(), rest]);
        }
        Ok(filled)
    }

    fn undefined(&self, name: &str) -> String {
        let near_miss = crate::commands::missing::near_miss(name, self.values.keys().map(String::as_str));
        format!(
            "the variable {name} is not defined. {near_miss}Set it with --var-file FILE or --var {name}=VALUE"
        )
    }
}
