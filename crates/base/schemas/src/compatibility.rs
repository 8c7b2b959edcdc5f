//! The seven levels of compatibility: which versions must read which.

use crate::schema::Parsed;
use crate::search::{Difference, Search};
use crate::{Schema, avro, json, protobuf};

/// Which earlier versions a new schema must read, and which must read it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Level {
    None,
    /// The new schema reads data of the latest version.
    #[default]
    Backward,
    BackwardTransitive,
    /// The latest version reads data of the new schema.
    Forward,
    ForwardTransitive,
    Full,
    FullTransitive,
}

/// How JSON Schemas are compared. `Lenient` lets optional properties come and go in open and closed objects alike.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Policy {
    #[default]
    Strict,
    Lenient,
}

/// Why a level refuses a new schema.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The position of the earlier version among those given.
    pub earlier: usize,
    pub differences: Vec<Difference>,
}

impl Level {
    /// All levels.
    pub const ALL: [Level; 7] = [
        Level::None,
        Level::Backward,
        Level::BackwardTransitive,
        Level::Forward,
        Level::ForwardTransitive,
        Level::Full,
        Level::FullTransitive,
    ];

    /// The level's name in a registry.
    pub fn name(self) -> &'static str {
        match self {
            Level::None => "NONE",
            Level::Backward => "BACKWARD",
            Level::BackwardTransitive => "BACKWARD_TRANSITIVE",
            Level::Forward => "FORWARD",
            Level::ForwardTransitive => "FORWARD_TRANSITIVE",
            Level::Full => "FULL",
            Level::FullTransitive => "FULL_TRANSITIVE",
        }
    }

    /// The level of a name, in any case.
    pub fn named(name: &str) -> Option<Level> {
        Level::ALL.into_iter().find(|level| level.name().eq_ignore_ascii_case(name))
    }

    /// How many of the latest versions the level looks at.
    pub fn reach(self) -> usize {
        match self {
            Level::None => 0,
            Level::Backward | Level::Forward | Level::Full => 1,
            Level::BackwardTransitive | Level::ForwardTransitive | Level::FullTransitive => usize::MAX,
        }
    }

    /// Checks a new schema against the earlier versions, oldest first. The refusal names the newest one that fails.
    pub fn check(self, policy: Policy, new: &Schema, earlier: &[&Schema]) -> Result<(), Refusal> {
        for (position, old) in earlier.iter().enumerate().rev().take(self.reach()) {
            let mut differences = Vec::new();
            if !matches!(self, Level::Forward | Level::ForwardTransitive) {
                differences.extend(compare(new, old, policy, Search::new("new", "old")));
            }
            if !matches!(self, Level::Backward | Level::BackwardTransitive) {
                differences.extend(compare(old, new, policy, Search::new("old", "new")));
            }
            if !differences.is_empty() {
                return Err(Refusal { earlier: position, differences });
            }
        }
        Ok(())
    }
}

fn compare(reader: &Schema, writer: &Schema, policy: Policy, mut search: Search) -> Vec<Difference> {
    match (&reader.0, &writer.0) {
        (Parsed::Avro(reader), Parsed::Avro(writer)) => avro::compare(reader, writer, &mut search),
        (Parsed::Protobuf(reader), Parsed::Protobuf(writer)) => {
            protobuf::compare(reader, writer, &mut search)
        }
        (Parsed::Json(reader), Parsed::Json(writer)) => json::compare(reader, writer, policy, &mut search),
        _ => search.changed(
            "SCHEMA_TYPE_CHANGED",
            "The format",
            reader.format().name(),
            writer.format().name(),
        ),
    }
    search.finish()
}
