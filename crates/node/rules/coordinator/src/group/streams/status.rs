//! The statuses in the reply to a heartbeat. A status is not an error: the member stays in the group.

use protocol::Str;
use protocol::messages::streams_group_heartbeat_response::Status;

const TEXT_CHARS_MAX: usize = 2_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatusCode {
    StaleTopology = 0,
    MissingSourceTopics = 1,
    IncorrectlyPartitionedTopics = 2,
    MissingInternalTopics = 3,
    ShutdownApplication = 4,
    AssignmentDelayed = 5,
}

/// Cuts a text for a reply. The text may quote names of any length, and Java's clients cannot read very long strings.
pub(super) fn shortened(text: &str) -> Str {
    text.chars().take(TEXT_CHARS_MAX).collect()
}

impl StatusCode {
    pub(super) fn with(self, detail: String) -> Status {
        Status { status_code: self as i8, status_detail: shortened(&detail) }
    }
}
