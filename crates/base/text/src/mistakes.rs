//! Finds habits from shells, YAML and word processors in properties files, where they become part of a key or a value.
//! Such a line is valid, so it gets a warning. No warning quotes a value, which may be a secret.

use std::fmt;
use std::path::Path;

use crate::properties::{self, Entry};

const QUOTES: [char; 9] = ['"', '\'', '`', '“', '”', '‘', '’', '„', '＂'];
/// What an input method for Chinese or Japanese types in place of the second character.
const FULL_WIDTH: [(char, char); 8] =
    [('＝', '='), ('：', ':'), ('，', ','), ('、', ','), ('；', ','), ('．', '.'), ('。', '.'), ('／', '/')];
/// The last parts of the keys whose values are lists of addresses, names or directories.
const LIST_KEYS: [&str; 8] =
    ["servers", "listeners", "voters", "roles", "dirs", "topics", "names", "mechanisms"];
const PATH_KEYS: [&str; 7] = ["dir", "dirs", "location", "file", "filename", "path", "paths"];

/// A part of a line that its author has probably not meant literally.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Mistake {
    /// `a=1 # comment`
    Comment,
    /// `a="1"`
    Quotes,
    /// `a=~/data`
    Tilde,
    /// `a=$HOME/data`
    ShellVariable,
    /// A full-width character, and the one that was meant.
    FullWidth(char, char),
    /// `a==1`, `a := 1` or `a => 1`
    Assignment,
    /// `a.servers=b:1;c:2`
    ListSeparator,
    /// `a.dir=C:\data`
    WindowsPath,
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Mistake::Comment => "a comment after a value is part of the value. Put it on a line of its own",
            Mistake::Quotes => "the quotes are part of the value. Remove them",
            Mistake::Tilde => "~ does not stand for the home directory here. Write the full path",
            Mistake::ShellVariable => "a variable of the shell is not replaced here. Write its value",
            Mistake::FullWidth(found, meant) => {
                return write!(f, "the full-width {found} is not a separator. Write {meant}");
            }
            Mistake::Assignment => "a part of the separator belongs to the value. Write key=value",
            Mistake::ListSeparator => "only commas separate the items of a list",
            Mistake::WindowsPath => "this is a path for Windows. Write one that begins with /",
        })
    }
}

/// A warning for each suspicious line of a file, as `path:line: text`. A file that cannot be parsed has none.
pub fn warnings(path: &Path, bytes: &[u8]) -> Vec<String> {
    let entries = properties::parse(bytes).unwrap_or_default();
    entries.iter().filter_map(|entry| placed_warning(path, entry)).collect()
}

pub(crate) fn placed_warning(path: &Path, entry: &Entry) -> Option<String> {
    Some(format!("{}:{}: {}", path.display(), entry.line, warning(entry)?))
}

/// The warning about an entry, without its place.
pub fn warning(entry: &Entry) -> Option<String> {
    // After a full-width separator, the key has swallowed the value.
    let swallowed = FULL_WIDTH.iter().find(|(found, _)| entry.key.contains(*found));
    let mistake = match swallowed {
        Some(&(found, meant)) => Mistake::FullWidth(found, meant),
        None => in_value(&entry.key, &entry.value)?,
    };
    // A line without a dotted name may be the rest of a secret.
    let name = entry.key.split(|c: char| !c.is_ascii_alphanumeric() && !"._-".contains(c)).next()?;
    Some(if name.contains('.') { format!("{name}: {mistake}") } else { mistake.to_string() })
}

/// The first mistake in the value of a key.
pub fn in_value(key: &str, value: &str) -> Option<Mistake> {
    let value = value.trim();
    let kind = key.rsplit('.').next().unwrap_or(key);
    let items = || value.split(',').map(str::trim);
    if ["= ", "> ", "-> "].iter().any(|rest| value.starts_with(rest))
        || value.strip_prefix('=').is_some_and(|rest| !rest.is_empty())
    {
        return Some(Mistake::Assignment);
    }
    // A login's options have a syntax of their own, with quotes, semicolons and comments.
    if key.ends_with("jaas.config") {
        return value.starts_with(QUOTES).then_some(Mistake::Quotes);
    }
    if has_comment(value) {
        return Some(Mistake::Comment);
    }
    if value.chars().nth(1).is_some() && value.starts_with(QUOTES) && value.ends_with(QUOTES) {
        return Some(Mistake::Quotes);
    }
    let is_path = PATH_KEYS.contains(&kind);
    if items().any(|item| item.starts_with("~/") || is_path && item.starts_with('~')) {
        return Some(Mistake::Tilde);
    }
    if has_shell_variable(value) {
        return Some(Mistake::ShellVariable);
    }
    if is_path && items().any(has_drive_letter) {
        return Some(Mistake::WindowsPath);
    }
    if LIST_KEYS.contains(&kind) && items().any(|item| is_several_items(item, is_path)) {
        return Some(Mistake::ListSeparator);
    }
    full_width(value)
}

fn has_comment(value: &str) -> bool {
    let mut later_words = value.split_whitespace().skip(1);
    value.starts_with("# ")
        || later_words.any(|word| word.starts_with(['#', '＃']) || word.starts_with("//") || word == "!")
}

/// `$NAME`, `${NAME}` or `%NAME%` at the start of an item or of a part of a path or an address. Connectors have
/// placeholders in lower case, and a config provider's variable has a colon.
fn has_shell_variable(value: &str) -> bool {
    let is_name = |name: &str| {
        name.len() > 1
            && name.starts_with(|c: char| c.is_ascii_uppercase())
            && name.chars().all(|c| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_')
    };
    value.split([',', '/', ':']).map(str::trim).any(|part| {
        let braced = part.strip_prefix("${").and_then(|rest| rest.split_once('}'));
        let of_windows = part.strip_prefix('%').and_then(|rest| rest.split_once('%'));
        // The topics of an MQTT broker itself begin with $SYS.
        let bare = part.strip_prefix('$').filter(|name| *name != "SYS");
        let windows_name = of_windows.map(|(name, _)| name).filter(|name| name.len() > 2);
        braced.map(|(name, _)| name).or(windows_name).or(bare).is_some_and(is_name)
    })
}

fn has_drive_letter(path: &str) -> bool {
    matches!(path.as_bytes(), [letter, b':', ..] if letter.is_ascii_alphabetic())
}

/// A directory's name can have spaces, but hardly one at its end.
fn is_several_items(item: &str, is_path: bool) -> bool {
    let has_other_separator = match is_path {
        true => item.contains(" /") || item.contains(":/"),
        false => item.contains(char::is_whitespace),
    };
    has_other_separator || item.contains(';')
}

/// In a sentence, such characters are right. So only one counts that stands before ASCII.
fn full_width(value: &str) -> Option<Mistake> {
    value.char_indices().find_map(|(at, c)| {
        let &(found, meant) = FULL_WIDTH.iter().find(|(found, _)| *found == c)?;
        let rest = value.get(at + c.len_utf8()..)?.trim_start();
        rest.starts_with(|next: char| next.is_ascii()).then_some(Mistake::FullWidth(found, meant))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(line: &str, expected: Option<Mistake>) {
        let entry = properties::parse(line.as_bytes()).unwrap().remove(0);
        assert_eq!(in_value(&entry.key, &entry.value), expected, "{line}");
    }

    #[test]
    fn habits_from_other_formats_are_found() {
        for (mistake, lines) in [
            (Mistake::Comment, &["log.dirs=/data # my disk", "a=1\t#x", "a=1 // x", "a= # none"][..]),
            (Mistake::Quotes, &["a=\"b\"", "a='b c' ", "a=“b”", "a=\"\"", "sasl.jaas.config='a.B c;'"]),
            (Mistake::Tilde, &["a=~/b", "log.dirs=/a, ~/b", "log.dir=~", "log.dirs=~kafka/b"]),
            (Mistake::ShellVariable, &["a=$HOME/b", "a=${HOME}/b", "a=B://$HOST:1", "a=%TEMP%/b"]),
            (Mistake::Assignment, &["a==1", "a := 1", "a => 1", "a -> 1"]),
            (Mistake::ListSeparator, &["a.servers=b:1;c:2", "topics=a b", "log.dirs=/a /b", "a.dirs=/a:/b"]),
            (Mistake::WindowsPath, &["log.dirs=C:\\kafka\\logs", "log.dirs=d:/logs"]),
            (Mistake::FullWidth('，', ','), &["log.dirs=/数据，/b"]),
            (Mistake::FullWidth('：', ':'), &["bootstrap.servers=localhost：9092"]),
        ] {
            for line in lines {
                check(line, Some(mistake));
            }
        }
    }

    #[test]
    fn ordinary_values_pass() {
        for line in [
            "log.dirs=/my disk/a, /b#1",
            "listeners=A://:1, B://[::1]:2",
            "password=a#b$CD~",
            "sasl.jaas.config=a.B required password=\"a #b\" ;",
            "a=${env:HOME}/${topic}/$1",
            "mqtt.topics=$SYS/#,#",
            "separator==",
            "quote=\"",
            "url=http://a/%C3%A9",
            "subject=警告：磁盘已满。",
            "a=",
        ] {
            check(line, None);
        }
    }

    #[test]
    fn a_warning_names_the_line_and_no_value() {
        let file = "a=1\r\nssl.key.password＝canary\r\ncanary #2\r\nb.c='canary'";
        assert_eq!(
            warnings(Path::new("f"), file.as_bytes()),
            [
                "f:2: ssl.key.password: the full-width ＝ is not a separator. Write =",
                "f:4: b.c: the quotes are part of the value. Remove them",
            ]
        );
    }
}
