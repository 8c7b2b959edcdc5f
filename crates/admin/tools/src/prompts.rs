//! Questions to the user: a confirmation, and a new password.

use std::io::{BufRead, IsTerminal, Read};

use crate::ToolExit;
use crate::output::say;

const LINE_BYTES_MAX: u64 = 64 << 10;

/// Asks a question that `y` confirms. The end of the input is an error, so that a script does not take it for success.
pub fn confirm(question: &str) -> Result<bool, ToolExit> {
    say!("{question} (y/n)");
    let answer = read_line(std::io::stdin().lock())?;
    let answer =
        answer.ok_or_else(|| ToolExit::error("The question got no answer. In a script, add --force."))?;
    Ok(answer.trim().eq_ignore_ascii_case("y"))
}

pub fn is_interactive() -> bool {
    std::io::stdin().is_terminal() && std::io::stderr().is_terminal()
}

/// Like `confirm`, on standard error. Without a terminal it asks nothing and returns true, so that scripts go on.
pub fn confirm_on_terminal(question: &str) -> Result<bool, ToolExit> {
    if !is_interactive() {
        return Ok(true);
    }
    eprintln!("{question} (y/n)");
    let answer = read_line(std::io::stdin().lock())?.unwrap_or_default();
    Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}

/// Asks twice on a terminal, without an echo. Otherwise reads the first line of standard input.
pub fn new_password(user: &str) -> Result<String, ToolExit> {
    let ask = |prompt: &str| {
        rpassword::prompt_password(prompt)
            .map_err(|error| ToolExit::error(format!("Cannot read the password: {error}")))
    };
    let password = if std::io::stdin().is_terminal() {
        let password = ask(&format!("Password for {user}: "))?;
        if password != ask("The password again: ")? {
            return Err(ToolExit::error("The passwords differ. Nothing was changed."));
        }
        password
    } else {
        read_line(std::io::stdin().lock())?.unwrap_or_default()
    };
    if password.is_empty() {
        return Err(ToolExit::error("The password is empty. Type one, or write it to standard input."));
    }
    Ok(password)
}

/// One line without its ending and without a byte-order mark. None at the end of the input.
fn read_line(input: impl BufRead) -> Result<Option<String>, ToolExit> {
    let mut line = String::new();
    let read = Read::take(input, LINE_BYTES_MAX).read_line(&mut line);
    match read.map_err(|error| ToolExit::error(format!("Cannot read standard input: {error}")))? as u64 {
        0 => Ok(None),
        LINE_BYTES_MAX => Err(ToolExit::error("The line on standard input is too long.")),
        _ => Ok(Some(line.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']).to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_keeps_its_spaces_and_loses_its_ending() {
        for (input, expected) in [
            ("a\nb", Some("a")),
            ("\u{feff} a \r\n", Some(" a ")),
            ("a", Some("a")),
            ("\n", Some("")),
            ("", None),
        ] {
            assert_eq!(read_line(input.as_bytes()).unwrap().as_deref(), expected, "{input:?}");
        }
        assert!(read_line(&[b'a'; 1 << 17][..]).is_err());
    }
}
