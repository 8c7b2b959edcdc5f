//! The outcome of a change to many partitions, some of which may fail.

use client::{Error, ErrorCode, Str};
use gateway::ApiError;
use serde::Serialize;
use utoipa::ToSchema;

/// A partition that was not changed.
#[derive(Debug, Serialize, ToSchema)]
pub struct PartitionFailure {
    topic: String,
    partition: i32,
    message: String,
}

#[derive(Default)]
pub struct Outcomes {
    pub changed: usize,
    failed: Vec<PartitionFailure>,
    first_error: Option<Error>,
}

impl Outcomes {
    pub fn add(&mut self, topic: &str, partition: i32, outcome: Result<(), Error>) {
        match outcome {
            Ok(()) => self.changed += 1,
            Err(error) => {
                self.failed.push(PartitionFailure {
                    topic: topic.to_owned(),
                    partition,
                    message: error.to_string(),
                });
                self.first_error.get_or_insert(error);
            }
        }
    }

    /// Adds a broker's answer. `needless` is the code that says that there was nothing to change.
    pub fn add_code(
        &mut self,
        topic: &str,
        partition: i32,
        (code, text): (i16, Option<&Str>),
        needless: ErrorCode,
    ) {
        if ErrorCode::from(code) != needless {
            self.add(topic, partition, Error::check(code, text));
        }
    }

    /// The failures. If nothing was changed, the first of them fails the whole request.
    pub fn failures(self) -> Result<Vec<PartitionFailure>, ApiError> {
        match self.first_error {
            Some(error) if self.changed == 0 => Err(error.into()),
            _ => Ok(self.failed),
        }
    }
}

/// The error for a partition that a request names but the topic lacks.
pub fn no_partition(topic: &str, partition: i32) -> ApiError {
    ApiError::not_found(format!("The topic '{topic}' has no partition {partition}."))
}
