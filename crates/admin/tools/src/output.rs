//! Prints to standard output. If the reader has closed the pipe, as `| head` does, the process exits quietly, as if it
//! had been killed by SIGPIPE. The real signal stays ignored, because otherwise a broker that closes its connection
//! would kill the process too.

use std::fmt::Arguments;
use std::io::{ErrorKind, Write};

use serde_json::Value;

/// The exit code that a shell reports for a process killed by SIGPIPE.
pub const SIGPIPE_EXIT_CODE: u8 = 141;

/// Like `println!`, but ends the process if standard output is closed.
macro_rules! say {
    ($($text:tt)*) => { $crate::output::line(format_args!($($text)*)) };
}
pub(crate) use say;

/// Like `eprintln!`, but goes on if standard error is closed. A tool may still have to send records, or to leave its group.
macro_rules! note {
    ($($text:tt)*) => { $crate::output::error_line(format_args!($($text)*)) };
}
pub(crate) use note;

pub fn error_line(text: Arguments<'_>) {
    let _ = writeln!(std::io::stderr(), "{text}");
}

pub fn line(text: Arguments<'_>) {
    let mut out = std::io::stdout().lock();
    if let Err(error) = out.write_fmt(text).and_then(|()| out.write_all(b"\n")) {
        drop(out);
        cannot_print(error.kind() == ErrorKind::BrokenPipe, &format!("failed printing to stdout: {error}"));
    }
}

/// Prints objects as a JSON array, or their fields `columns` as a table.
pub fn table(columns: &[&str], rows: Vec<Value>, as_json: bool) {
    if as_json {
        return say!("{:#}", Value::Array(rows));
    }
    let cell = |value: &Value| match value {
        Value::Null => "-".to_owned(),
        Value::String(text) => text.replace(char::is_control, "?"),
        other => other.to_string(),
    };
    let mut lines = vec![String::new(); rows.len() + 1];
    for column in columns {
        let mut cells = vec![column.to_uppercase().replace('_', "-")];
        cells.extend(rows.iter().map(|row| cell(&row[column])));
        let width = cells.iter().map(|cell| cell.chars().count()).max().unwrap_or(0);
        for (line, cell) in lines.iter_mut().zip(cells) {
            line.push_str(&format!("{cell:width$}  "));
        }
    }
    for line in lines {
        say!("{}", line.trim_end());
    }
}

/// After this call, `print!`, `println!`, `eprint!` and `eprintln!` exit the process without a panic message if they
/// cannot write. This is meant for command-line tools only, since a server should keep running when its output is
/// closed.
pub fn exit_when_output_closes() {
    let default_hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        // The standard library's panic message is the only way to find out why the write failed.
        match panic.payload().downcast_ref::<String>() {
            Some(text) if text.starts_with("failed printing to std") => {
                cannot_print(text.contains("Broken pipe"), text);
            }
            _ => default_hook(panic),
        }
    }));
}

/// A reader that has seen enough is no failure, but a full disk is.
pub fn note_write_failure(error: &std::io::Error) {
    if error.kind() != ErrorKind::BrokenPipe {
        crate::tool_exit::note_failure();
    }
}

fn cannot_print(is_closed: bool, text: &str) -> ! {
    if is_closed {
        std::process::exit(SIGPIPE_EXIT_CODE.into());
    }
    let _ = writeln!(std::io::stderr(), "{text}");
    std::process::exit(1);
}
