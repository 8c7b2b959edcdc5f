//! Tells whether the program behind a pipe has taken the printed records. A pipe accepts them also if its reader ends
//! after the first one, as `head` does.

use std::io;
use std::time::Duration;

use rustix::fs::{FileType, fstat};
use rustix::io::ioctl_fionread;

use super::printer::check_output;
use crate::ToolExit;

/// A reader takes many lines at once. If it does not want all of them, it ends within this time.
const EXIT_TIME: Duration = Duration::from_millis(250);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

pub fn is_output() -> bool {
    fstat(io::stdout()).is_ok_and(|status| FileType::from_raw_mode(status.st_mode) == FileType::Fifo)
}

/// Waits until the pipe is empty, and fails unless its reader is still there a moment later.
pub async fn wait_until_read() -> Result<(), ToolExit> {
    while ioctl_fionread(io::stdout()).is_ok_and(|unread| unread > 0) {
        check_output()?;
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    tokio::time::sleep(EXIT_TIME).await;
    check_output()
}
