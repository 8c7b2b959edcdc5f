//! Tells whether the program behind a pipe has taken the printed records. A pipe accepts them also if its reader ends
//! after the first one, as `head` does. Some programs start their children with a socket in place of a pipe.

use std::io;
use std::time::Duration;

use rustix::event::PollFlags;
use rustix::fs::{FileType, fstat};
use rustix::io::ioctl_fionread;

use super::printer::{check_output, output_events};
use crate::ToolExit;
use crate::output::SIGPIPE_EXIT_CODE;

/// A reader takes many lines at once. If it does not want all of them, it ends within this time.
const EXIT_TIME: Duration = Duration::from_millis(250);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

fn output_type() -> Option<FileType> {
    fstat(io::stdout()).ok().map(|status| FileType::from_raw_mode(status.st_mode))
}

pub fn is_output() -> bool {
    matches!(output_type(), Some(FileType::Fifo | FileType::Socket))
}

/// Waits until the pipe is empty, and fails unless its reader is still there a moment later. A reader `may_end` if it
/// was given a single record, because an empty pipe then shows that it has taken that record.
pub async fn wait_until_read(may_end: bool) -> Result<(), ToolExit> {
    while has_unread_bytes()? {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    tokio::time::sleep(EXIT_TIME).await;
    if may_end { has_unread_bytes().map(drop) } else { check_output() }
}

/// Fails if the reader has ended and left some. A socket tells of them only then, by an error.
fn has_unread_bytes() -> Result<bool, ToolExit> {
    // This comes first, because the reader may take the rest and end between the two calls.
    let has_error = output_events().contains(PollFlags::ERR);
    let has_bytes = match output_type() {
        Some(FileType::Fifo) => ioctl_fionread(io::stdout()).is_ok_and(|unread| unread > 0),
        _ => has_error,
    };
    if has_bytes && has_error { Err(ToolExit::Code(SIGPIPE_EXIT_CODE)) } else { Ok(has_bytes) }
}
