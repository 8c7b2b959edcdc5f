//! After the faults every client makes progress: producers get acknowledgements, readers reach the end, groups become
//! stable.

/// Whether a client has made progress since the faults ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Progress {
    /// The client has made the progress that is expected of it.
    Good,
    /// The client is stuck. The text describes what it is waiting for.
    Stuck(String),
}
