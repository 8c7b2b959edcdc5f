//! The regular expressions of one schema and its imports. They are compiled together at the first use, within one budget.

use std::sync::OnceLock;

use patterns::{Backtracker, Budget, Error};
use serde_json::Value;

use crate::excerpt;

const COMPILED_BYTES_MAX: usize = 16 << 20;

#[derive(Debug)]
pub(super) struct PatternList {
    /// Strings.
    texts: Vec<Value>,
    compiled: OnceLock<Vec<Result<Backtracker, Error>>>,
}

impl PatternList {
    pub fn new(texts: Vec<Value>) -> PatternList {
        PatternList { texts, compiled: OnceLock::new() }
    }

    pub fn text(&self, position: usize) -> &Value {
        &self.texts[position]
    }

    fn compiled(&self) -> &[Result<Backtracker, Error>] {
        let compile = |text: &Value| Backtracker::ecma(text.as_str().unwrap_or_default());
        self.compiled
            .get_or_init(|| Budget::new(COMPILED_BYTES_MAX).run(|| self.texts.iter().map(compile).collect()))
    }

    pub fn validate(&self) -> Result<(), String> {
        for (position, compiled) in self.compiled().iter().enumerate() {
            compiled.as_ref().map_err(|error| self.describe(position, error))?;
        }
        Ok(())
    }

    pub fn describe(&self, position: usize, error: &Error) -> String {
        format!("the pattern {} is invalid: {}", excerpt(self.text(position)), excerpt(error))
    }

    /// Whether a part of the text matches.
    pub fn finds(&self, position: usize, text: &str, steps_left: &mut usize) -> Result<bool, Error> {
        self.compiled()[position].as_ref().map_err(Error::clone)?.search(text, steps_left).is_match()
    }
}
