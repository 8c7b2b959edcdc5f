//! The end of a program's output, for error messages. CI keeps only what is printed, so naming a log is not enough.

use std::fs;
use std::path::Path;

/// Fewer than CI repeats of a failed stage, which leaves room for the message itself.
const LINES: usize = 25;

pub fn of_text(text: &str) -> String {
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(LINES)..].join("\n")
}

/// "see FILE", and then the last lines of that file.
pub fn see(log: &Path) -> String {
    let content = match fs::read(log) {
        Ok(bytes) if bytes.is_empty() => "is empty".to_owned(),
        Ok(bytes) => format!("ends with:\n{}", of_text(&String::from_utf8_lossy(&bytes))),
        Err(error) => format!("cannot be read: {error}"),
    };
    format!("see {}, which {content}", log.display())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_has_the_end_of_the_log_even_if_that_is_not_utf8() {
        let folder = tempfile::tempdir().unwrap();
        let log = folder.path().join("a.err");
        assert!(see(&log).contains("a.err, which cannot be read: "));
        fs::write(&log, [&b"first \xff\n"[..], &b"line\n".repeat(LINES - 1), b"last\n"].concat()).unwrap();
        let expected = format!("a.err, which ends with:\n{}last", "line\n".repeat(LINES - 1));
        assert!(see(&log).ends_with(&expected));
    }
}
