//! Detects that two things get one name, as when a topic is named after a table without its special characters.

use std::collections::HashMap;

/// Further names are compared with the remembered ones, but are not remembered themselves.
const NAMES_MAX: usize = 100_000;

/// The first owner of each derived name.
#[derive(Clone, Debug, Default)]
pub struct Names(HashMap<Box<str>, Box<str>>);

impl Names {
    /// Notes that `owner` uses `name`. Returns the other owner if the name already has one.
    pub fn claim(&mut self, name: &str, owner: &str) -> Option<&str> {
        if !self.0.contains_key(name) && self.0.len() < NAMES_MAX {
            self.0.insert(name.into(), owner.into());
        }
        self.0.get(name).map(|first| &**first).filter(|first| *first != owner)
    }
}
