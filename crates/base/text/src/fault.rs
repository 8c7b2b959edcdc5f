//! An error in a file, with its position.

use std::fmt;

/// An error in a file. Lines and columns count from 1; column 0 stands for the whole line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    pub line: usize,
    /// The column, counted in characters rather than bytes.
    pub column: usize,
    pub reason: String,
}

impl Fault {
    pub(crate) fn line(line: usize, reason: impl Into<String>) -> Fault {
        Fault { line, column: 0, reason: reason.into() }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.column {
            0 => write!(f, "line {}: {}", self.line, self.reason),
            column => write!(f, "line {}, column {column}: {}", self.line, self.reason),
        }
    }
}

impl std::error::Error for Fault {}
