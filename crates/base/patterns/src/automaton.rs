//! Patterns without look-around and backreferences, which crate `regex` matches in linear time.

use std::sync::OnceLock;

use regex::bytes::{Regex, RegexBuilder};
use regex_syntax::ast::parse::ParserBuilder;

use crate::budget::Account;
use crate::{Backtracker, Error, check_length, cost};

/// How an [`Automaton`] is compiled.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    pub compiled_bytes_max: usize,
    /// The memory of a search, for each thread.
    pub cache_bytes_max: usize,
    /// Without Unicode, classes have only ASCII and are much smaller.
    pub has_unicode: bool,
    /// Whether `\1` is an octal escape, as in RE2.
    pub has_octal: bool,
}

impl Default for Options {
    fn default() -> Options {
        Options { compiled_bytes_max: 1 << 20, cache_bytes_max: 2 << 20, has_unicode: true, has_octal: false }
    }
}

/// A compiled pattern in the syntax of crate `regex`.
#[derive(Clone, Debug)]
pub struct Automaton {
    regex: Regex,
    /// The most steps that one byte of a text can take.
    width: usize,
    backtracker: OnceLock<Result<Box<Backtracker>, Error>>,
}

impl Automaton {
    /// Compiles a pattern that may match any part of a text.
    pub fn new(pattern: &str, options: Options) -> Result<Automaton, Error> {
        check_length(pattern)?;
        let tree = ParserBuilder::new().octal(options.has_octal).build().parse(pattern);
        let tree = tree.map_err(|error| Error::Syntax(error.to_string()))?;
        let mut account = Account::default();
        account.charge(pattern.len() * cost::BYTES_PER_BYTE)?;
        account.charge(cost::of_classes(&tree, options.has_unicode))?;
        let built = RegexBuilder::new(pattern)
            .unicode(options.has_unicode)
            .octal(options.has_octal)
            .size_limit(options.compiled_bytes_max)
            .dfa_size_limit(options.cache_bytes_max)
            .build();
        let regex = built.map_err(|error| match error {
            regex::Error::CompiledTooBig(limit) => Error::TooLarge(limit),
            error => Error::Syntax(error.to_string()),
        })?;
        Ok(Automaton { regex, width: cost::width(&tree), backtracker: OnceLock::new() })
    }

    /// Compiles a pattern that must match a whole text.
    pub fn whole(pattern: &str, options: Options) -> Result<Automaton, Error> {
        // An unbalanced pattern such as `a)|(b` would be valid inside the group, and would escape from the anchors.
        Automaton::new(pattern, options)?;
        Automaton::new(&format!("^(?:{pattern})$"), options)
    }

    /// For short texts, such as names. The worst time is the length of the text times the size of the automaton.
    pub fn is_match(&self, text: impl AsRef<[u8]>) -> bool {
        self.regex.is_match(text.as_ref())
    }

    /// For texts of any length. Fails instead of taking more than `steps_max` steps.
    pub fn is_match_within(&self, text: &[u8], mut steps_max: usize) -> Result<bool, Error> {
        if self.width.saturating_mul(text.len()) <= steps_max {
            return Ok(self.regex.is_match(text));
        }
        // The worst case is rare, but crate `regex` cannot be stopped in it. The backtracker counts its real steps.
        let backtracker =
            self.backtracker.get_or_init(|| Backtracker::new(self.regex.as_str()).map(Box::new));
        let backtracker = backtracker.as_ref().map_err(Error::clone)?;
        backtracker.search(&String::from_utf8_lossy(text), &mut steps_max).is_match()
    }
}
