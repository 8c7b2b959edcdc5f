//! The statuses in the reply to a heartbeat. A status is not an error: the member stays in the group.

use protocol::Str;
use protocol::messages::streams_group_heartbeat_response::Status;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatusCode {
    StaleTopology = 0,
    MissingSourceTopics = 1,
    IncorrectlyPartitionedTopics = 2,
    MissingInternalTopics = 3,
    ShutdownApplication = 4,
    AssignmentDelayed = 5,
}

impl StatusCode {
    pub(super) fn with(self, detail: impl Into<Str>) -> Status {
        Status { status_code: self as i8, status_detail: detail.into() }
    }
}
