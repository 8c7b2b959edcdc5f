//! A backtracking matcher that counts its steps. `fancy-regex` only parses for it: that crate's matcher builds an automaton
//! for each part between look-arounds, writes counted repetitions out, and counts neither the size nor the work of those.
//!
//! Here a program is proportional to its pattern, so `.{0,4000}` is one instruction. `memo` keeps most searches linear.

mod assertions;
mod compile;
mod memo;
mod program;
mod search;
mod set;

use std::collections::BTreeMap;
use std::ops::Range;

use fancy_regex::Expr;

pub use search::Search;

use crate::budget::Account;
use crate::{Error, check_length, cost, ecma};
use program::Program;

/// The bytes of the text that each group has matched. Group 0 is the whole match.
pub type Groups = Vec<Option<Range<usize>>>;

/// A compiled pattern that may have look-around, backreferences and atomic groups.
#[derive(Clone, Debug)]
pub struct Backtracker {
    program: Program,
    names: BTreeMap<String, usize>,
}

impl Backtracker {
    /// Compiles a pattern in the syntax of `fancy-regex`, into which callers rewrite their dialect. That makes it longer,
    /// so the length is limited only through its price.
    pub fn new(pattern: &str) -> Result<Backtracker, Error> {
        let mut account = Account::default();
        account.charge(pattern.len().saturating_mul(cost::BYTES_PER_BYTE))?;
        let tree = Expr::parse_tree(pattern).map_err(|error| Error::Syntax(error.to_string()))?;
        let program = compile::compile(&tree.expr, account)?;
        // A name that several groups have means the last one, as in a backreference.
        let names = tree.named_groups.into_iter().filter_map(|(name, groups)| Some((name, *groups.last()?)));
        Ok(Backtracker { program, names: names.collect() })
    }

    /// Compiles a pattern of JSON Schema.
    pub fn ecma(pattern: &str) -> Result<Backtracker, Error> {
        check_length(pattern)?;
        Backtracker::new(&ecma::translate(pattern).map_err(Error::Syntax)?)
    }

    /// The number of groups, with group 0.
    pub fn group_count(&self) -> usize {
        self.program.group_count
    }

    /// The number of the group with this name.
    pub fn group_named(&self, name: &str) -> Option<usize> {
        self.names.get(name).copied()
    }

    /// Prepares searches in a text. They subtract their work from `steps_left`, and fail when it is used up.
    pub fn search<'a>(&'a self, text: &'a str, steps_left: &'a mut usize) -> Search<'a> {
        Search::new(&self.program, text, steps_left)
    }
}
