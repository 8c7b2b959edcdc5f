//! The position of a stream: the offset of the next record in each partition, written as `0:17,1:4`.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use gateway::ApiError;

use crate::errors::{BAD_REQUEST, GONE};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Position(pub BTreeMap<i32, i64>);

impl Position {
    /// Takes the offset from `other` where a lookup by time has found no record.
    pub fn or(mut self, other: &Position) -> Position {
        for (partition, offset) in self.0.iter_mut().filter(|(_, offset)| **offset < 0) {
            *offset = other.0.get(partition).copied().unwrap_or(0);
        }
        self
    }

    /// The position in the partitions of `first`, which has their first offsets. A partition that this position does not
    /// name is newer than it, and is read from its start.
    pub fn within(self, first: &Position, partition_count: usize) -> Result<Position, ApiError> {
        if let Some(unknown) = self.0.keys().find(|partition| **partition as usize >= partition_count) {
            return Err(ApiError::new(BAD_REQUEST, format!("The topic has no partition {unknown}.")));
        }
        let offset = |(&partition, &first): (&i32, &i64)| match self.0.get(&partition) {
            Some(&offset) if offset < first => {
                let text = format!(
                    "Partition {partition} starts at offset {first}: its records from {offset} on are deleted."
                );
                Err(ApiError::new(GONE, text))
            }
            offset => Ok((partition, offset.copied().unwrap_or(first))),
        };
        first.0.iter().map(offset).collect::<Result<_, _>>().map(Position)
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (partition, offset)) in self.0.iter().enumerate() {
            write!(f, "{}{partition}:{offset}", if index == 0 { "" } else { "," })?;
        }
        Ok(())
    }
}

impl FromStr for Position {
    type Err = ApiError;

    fn from_str(text: &str) -> Result<Position, ApiError> {
        let pair = |pair: &str| {
            let (partition, offset) = pair.split_once(':')?;
            let (partition, offset): (i32, i64) =
                (partition.trim().parse().ok()?, offset.trim().parse().ok()?);
            (partition >= 0 && offset >= 0).then_some((partition, offset))
        };
        text.split(',').map(pair).collect::<Option<_>>().map(Position).ok_or_else(|| {
            let text = "from must be earliest, latest, a time such as 2026-01-31T12:00:00Z, or a position such as 0:17,1:4.";
            ApiError::new(BAD_REQUEST, text)
        })
    }
}
