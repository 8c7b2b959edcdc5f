//! Compiles and matches the regular expressions that requests bring. The memory and the time of both have limits.
//!
//! [`Automaton`] is for the syntax of RE2: subscriptions and searches. [`Backtracker`] is for Java and ECMAScript, which
//! have look-around and backreferences. Both pay for a pattern before they build it, from the [`Budget`] of the request.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

mod automaton;
mod backtracking;
mod budget;
mod cost;
mod ecma;

pub use automaton::{Automaton, Options};
pub use backtracking::{Backtracker, Groups, Search};
pub use budget::Budget;
pub use cost::parse;

/// The longest pattern.
pub const TEXT_BYTES_MAX: usize = 250_000;

/// Why a pattern is refused, or a search has no result.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("{0}")]
    Syntax(String),
    #[error("the pattern is longer than {TEXT_BYTES_MAX} bytes")]
    TooLong,
    /// The pattern alone needs more than this number of bytes.
    #[error("the compiled pattern exceeds the limit of {0} bytes")]
    TooLarge(usize),
    /// The patterns of a request together need more than this number of bytes.
    #[error("all patterns together exceed the limit of {0} compiled bytes")]
    OverBudget(usize),
    #[error("the pattern needs too many steps for this text")]
    TooManySteps,
}

fn check_length(pattern: &str) -> Result<(), Error> {
    if pattern.len() > TEXT_BYTES_MAX { Err(Error::TooLong) } else { Ok(()) }
}
