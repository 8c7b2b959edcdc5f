//! Shows progress on standard error. A terminal gets one line that is rewritten, and a log a new line now and then.

use std::io::{IsTerminal, Write};
use std::time::{Duration, Instant};

const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Failed writes are ignored, because a command must still clean up after its terminal has closed.
pub struct ProgressLine {
    is_terminal: bool,
    progress: String,
    shown: Option<Instant>,
    waiting: Option<String>,
}

impl Default for ProgressLine {
    fn default() -> ProgressLine {
        ProgressLine::new()
    }
}

impl ProgressLine {
    pub fn new() -> ProgressLine {
        let is_terminal = std::io::stderr().is_terminal();
        ProgressLine { is_terminal, progress: String::new(), shown: None, waiting: None }
    }

    /// Each new reason for waiting gets a line that stays.
    pub fn show(&mut self, progress: &str, waiting: Option<&str>) {
        if waiting != self.waiting.as_deref() {
            self.waiting = waiting.map(str::to_owned);
            if let Some(reason) = waiting {
                self.note(&format!("Waiting: {reason}"));
            }
        }
        let is_due = self.is_terminal || self.shown.is_none_or(|shown| shown.elapsed() >= LOG_INTERVAL);
        if progress.is_empty() || progress == self.progress || !is_due {
            return;
        }
        self.clear();
        let _ = write!(std::io::stderr(), "{progress}{}", if self.is_terminal { "" } else { "\n" });
        self.progress = progress.to_owned();
        self.shown = Some(Instant::now());
    }

    /// Prints a line that stays.
    pub fn note(&mut self, text: &str) {
        self.clear();
        let _ = writeln!(std::io::stderr(), "{}", text.replace(char::is_control, " "));
    }

    pub fn clear(&mut self) {
        if self.is_terminal && !std::mem::take(&mut self.progress).is_empty() {
            let _ = write!(std::io::stderr(), "\r\x1b[K");
        }
    }
}
