//! Joins the lines of one log entry, such as those of a stack trace.

use std::time::{Duration, Instant};

use connect_api::{Health, Regex, Result};

use crate::encoding::Decoder;
use crate::lines::Line;

/// What makes an entry.
pub struct Rules {
    /// Without a pattern, each line is an entry.
    pub start: Option<Regex>,
    pub timeout: Duration,
    pub bytes_max: usize,
    pub decoder: Decoder,
    pub health: Health,
}

impl Rules {
    fn warn_of_pieces(&self) {
        let text = "A line or an entry was longer than record.max.bytes, and became several records. Raise that key to keep them whole.";
        self.health.count_loss("pieces", 1, text);
    }
}

/// The entry that may get more lines.
#[derive(Default)]
pub struct Entries(Option<Unfinished>);

struct Unfinished {
    text: String,
    end: u64,
    last_line_at: Instant,
}

impl Entries {
    /// Takes a line, and returns the entry that is now whole.
    pub fn push(&mut self, line: Line, rules: &Rules, now: Instant) -> Result<Option<Line>> {
        // A writer that keeps its position after a truncation leaves a hole, which reads as NULs.
        let line = match line.text.strip_prefix('\0').map(|rest| rest.trim_start_matches('\0')) {
            Some("") => return Ok(None),
            Some(rest) => Line { text: rest.into(), ..line },
            None => line,
        };
        if line.is_cut {
            rules.warn_of_pieces();
        }
        let Some(start) = &rules.start else { return Ok(Some(line)) };
        if let Some(entry) = &mut self.0
            && !start.find(&line.text)?
        {
            if entry.text.len() + line.text.len() < rules.bytes_max {
                entry.text.extend(["\n", &line.text]);
                (entry.end, entry.last_line_at) = (line.end, now);
                return Ok(None);
            }
            rules.warn_of_pieces();
        }
        let whole = self.finish();
        self.0 = Some(Unfinished { text: line.text.into(), end: line.end, last_line_at: now });
        Ok(whole)
    }

    /// The unfinished entry, if it has waited long enough.
    pub fn expire(&mut self, rules: &Rules, now: Instant) -> Option<Line> {
        (now >= self.0.as_ref()?.last_line_at + rules.timeout).then(|| self.finish())?
    }

    pub fn finish(&mut self) -> Option<Line> {
        self.0.take().map(|entry| Line { text: entry.text.into(), end: entry.end, is_cut: false })
    }
}
