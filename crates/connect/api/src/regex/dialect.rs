//! Rewrites a pattern of Java for the parser of `fancy-regex`. The two differ in what `\d`, `\w`, `\s`, `.` and `$` match, in some
//! escapes, and in the operators inside a class.

use std::str::Chars;

const LINE_ENDS: &str = r"\n\r\x{85}\x{2028}\x{2029}";
const BLANKS: &str = r"\x20\t\x{A0}\x{1680}\x{180E}\x{2000}-\x{200A}\x{202F}\x{205F}\x{3000}";

/// Java's POSIX classes, which hold only ASCII.
const POSIX: [(&str, &str); 13] = [
    ("Lower", "a-z"),
    ("Upper", "A-Z"),
    ("ASCII", r"\x00-\x7F"),
    ("Alpha", "a-zA-Z"),
    ("Digit", "0-9"),
    ("Alnum", "a-zA-Z0-9"),
    ("Punct", r"\x21-\x2F\x3A-\x40\x5B-\x60\x7B-\x7E"),
    ("Graph", r"\x21-\x7E"),
    ("Print", r"\x20-\x7E"),
    ("Blank", r"\x20\t"),
    ("Cntrl", r"\x00-\x1F\x7F"),
    ("XDigit", "0-9a-fA-F"),
    ("Space", r"\x20\t-\r"),
];

struct Translation<'a> {
    rest: Chars<'a>,
    out: String,
    /// The flags in force, and those of the enclosing groups.
    flags: String,
    outer_flags: Vec<String>,
    class_depth: usize,
}

pub(super) fn translate(pattern: &str) -> Result<String, String> {
    let mut translation = Translation {
        rest: pattern.chars(),
        out: String::new(),
        flags: String::new(),
        outer_flags: Vec::new(),
        class_depth: 0,
    };
    while let Some(character) = translation.rest.next() {
        translation.character(character)?;
    }
    Ok(translation.out)
}

impl Translation<'_> {
    fn character(&mut self, character: char) -> Result<(), String> {
        let in_class = self.class_depth > 0;
        match character {
            '\\' => return self.escape(),
            '#' if self.flags.contains('x') => drop(self.rest.find(|next| *next == '\n')),
            _ if character.is_ascii_whitespace() && self.flags.contains('x') => {}
            '[' => self.open_class(),
            ']' if in_class => {
                self.class_depth -= 1;
                self.out.push(']');
            }
            // `--`, `~~` and `[:name:]` mean nothing special to Java.
            '~' | ':' if in_class => self.literal(character),
            '-' if in_class && self.out.ends_with(['-', '[', ']']) => self.literal('-'),
            _ if in_class => self.out.push(character),
            '(' => self.open_group(),
            ')' => {
                self.flags = self.outer_flags.pop().ok_or("Unmatched closing ')'")?;
                self.out.push(')');
            }
            '{' if !self.rest.as_str().starts_with(|next: char| next.is_ascii_digit()) => {
                return Err("Illegal repetition".to_owned());
            }
            '.' if !self.flags.contains(['s', 'd']) => self.class(LINE_ENDS, true),
            '$' if !self.flags.contains('m') => self.end_of_last_line(),
            _ => self.out.push(character),
        }
        Ok(())
    }

    fn open_class(&mut self) {
        self.class_depth += 1;
        self.out.push('[');
        if self.skip("^") {
            self.out.push('^');
        }
        if self.skip("]") {
            self.literal(']');
        }
    }

    /// Opens a group, or sets flags as `(?i)` does. Only `i`, `m` and `s` are passed on.
    fn open_group(&mut self) {
        let is_flag = |letter: &char| "idmsuxU-".contains(*letter);
        let letters: String =
            self.rest.as_str().strip_prefix('?').unwrap_or("").chars().take_while(is_flag).collect();
        let is_scoped = !letters.is_empty() && self.skip(&format!("?{letters}:"));
        if is_scoped || letters.is_empty() || !self.skip(&format!("?{letters})")) {
            self.outer_flags.push(self.flags.clone());
            self.out += if is_scoped { "(?:" } else { "(" };
        }
        let (on, off) = letters.split_once('-').unwrap_or((&letters, ""));
        self.flags.retain(|flag| !letters.contains(flag));
        self.flags += on;
        for (sign, flags) in [("", on), ("-", off)] {
            self.out.extend(
                flags.chars().filter(|flag| "ims".contains(*flag)).map(|flag| format!("(?{sign}{flag})")),
            );
        }
    }

    fn escape(&mut self) -> Result<(), String> {
        let letter = self.rest.next().ok_or("Unexpected end after a backslash")?;
        let (is_negated, is_ascii) = (letter.is_ascii_uppercase(), !self.flags.contains('U'));
        match letter {
            'd' | 'D' if is_ascii => self.class("0-9", is_negated),
            'w' | 'W' if is_ascii => self.class("a-zA-Z0-9_", is_negated),
            's' | 'S' if is_ascii => self.class(r"\x20\t-\r", is_negated),
            'h' | 'H' => self.class(BLANKS, is_negated),
            'v' | 'V' => self.class(&format!(r"\x0B\x0C{LINE_ENDS}"), is_negated),
            'R' => self.out += &format!(r"(?:\r\n|[\x0B\x0C{LINE_ENDS}])"),
            'Z' => self.end_of_last_line(),
            'p' | 'P' => self.property(letter),
            'Q' => {
                let (quoted, rest) = self.rest.as_str().split_once(r"\E").unwrap_or((self.rest.as_str(), ""));
                self.rest = rest.chars();
                quoted.chars().for_each(|character| self.literal(character));
            }
            'c' => {
                let control =
                    self.rest.next().filter(char::is_ascii).ok_or("Illegal control escape sequence")?;
                self.literal(char::from(control as u8 ^ 64));
            }
            '0' => {
                let text = self.rest.as_str();
                let octal =
                    |length| Some((u8::from_str_radix(text.get(..length)?, 8).ok()?, &text[length..]));
                let (code, rest) = (1..=3).rev().find_map(octal).ok_or("Illegal octal escape sequence")?;
                self.rest = rest.chars();
                self.literal(code.into());
            }
            'x' if self.skip("{") => self.out += r"\x{",
            '1'..='9' | 'd' | 'D' | 'w' | 'W' | 's' | 'S' | 'a' | 'e' | 'f' | 'n' | 'r' | 't' | 'u' | 'x' => {
                self.out.extend(['\\', letter]);
            }
            'A' | 'b' | 'B' | 'G' | 'k' | 'z' => self.out.extend(['\\', letter]),
            _ if letter.is_ascii_alphabetic() => {
                return Err(format!("Illegal/unsupported escape sequence \\{letter}"));
            }
            _ => self.literal(letter),
        }
        Ok(())
    }

    fn property(&mut self, letter: char) {
        let Some((name, rest)) = self.rest.as_str().strip_prefix('{').and_then(|text| text.split_once('}'))
        else {
            return self.out.extend(['\\', letter]);
        };
        self.rest = rest.chars();
        match POSIX.iter().find(|(known, _)| *known == name && !self.flags.contains('U')) {
            Some((_, members)) => self.class(members, letter == 'P'),
            None => self.out += &format!(r"\{letter}{{{}}}", name.strip_prefix("Is").unwrap_or(name)),
        }
    }

    /// The end of the text, or the place before its last line break.
    fn end_of_last_line(&mut self) {
        self.out += &format!(r"(?=(?:\r\n|[{LINE_ENDS}])?\z)");
    }

    fn class(&mut self, members: &str, is_negated: bool) {
        self.out += &format!("[{}{members}]", if is_negated { "^" } else { "" });
    }

    fn literal(&mut self, character: char) {
        self.out += &format!(r"\x{{{:X}}}", u32::from(character));
    }

    fn skip(&mut self, text: &str) -> bool {
        self.rest.as_str().strip_prefix(text).map(|rest| self.rest = rest.chars()).is_some()
    }
}
