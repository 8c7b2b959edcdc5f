//! The unit of work that the group assigns: a connector instance or one task.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::RangeInclusive;

/// The group protocol gives a name a length of 16 bits.
pub const NAME_BYTES_MAX: usize = i16::MAX as usize;

/// A connector instance, which computes the task configs, or one of its tasks.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Job {
    pub connector: String,
    /// `None` for the connector instance.
    pub task: Option<u32>,
}

pub type Jobs = BTreeSet<Job>;

pub fn has_task(jobs: &Jobs, connector: &str) -> bool {
    jobs.range(Job::all_of(connector)).any(|job| job.task.is_some())
}

impl Job {
    pub fn instance(connector: &str) -> Job {
        Job { connector: connector.to_owned(), task: None }
    }

    pub fn task(connector: &str, task: u32) -> Job {
        Job { connector: connector.to_owned(), task: Some(task) }
    }

    /// All jobs that the connector can have.
    pub fn all_of(connector: &str) -> RangeInclusive<Job> {
        Job::instance(connector)..=Job::task(connector, u32::MAX)
    }

    /// Reads `<connector>-<task>` from the key of a record. The name may itself contain `-`.
    pub fn parse_task(text: &str) -> Option<Job> {
        let (connector, number) = text.rsplit_once('-')?;
        Some(Job::task(connector, u32::try_from(number.parse::<i32>().ok()?).ok()?))
    }
}

impl fmt::Display for Job {
    fn fmt(&self, out: &mut fmt::Formatter) -> fmt::Result {
        match self.task {
            Some(task) => write!(out, "{}-{task}", self.connector),
            None => out.write_str(&self.connector),
        }
    }
}
