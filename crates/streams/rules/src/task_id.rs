//! The id of a task.

use std::fmt;
use std::str::FromStr;

/// One partition of one subtopology, written as `1_7`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TaskId {
    /// The number of the subtopology.
    pub subtopology: i32,
    /// The partition of its topics, or -1 for the task of a global store.
    pub partition: i32,
}

impl TaskId {
    /// The task that fills a global store from all partitions of its topic.
    pub fn global(subtopology: i32) -> TaskId {
        TaskId { subtopology, partition: -1 }
    }

    /// Whether the task fills a global store.
    pub fn is_global(self) -> bool {
        self.partition < 0
    }
}

impl fmt::Display for TaskId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}_{}", self.subtopology, self.partition)
    }
}

impl FromStr for TaskId {
    type Err = String;

    fn from_str(text: &str) -> Result<TaskId, String> {
        let parse = |(subtopology, partition): (&str, &str)| {
            Some(TaskId { subtopology: subtopology.parse().ok()?, partition: partition.parse().ok()? })
        };
        text.split_once('_').and_then(parse).ok_or_else(|| format!("{text:?} is not a task id such as 0_1"))
    }
}
