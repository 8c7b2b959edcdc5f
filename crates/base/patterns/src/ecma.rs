//! Rewrites a pattern of JSON Schema for the parser of `fancy-regex`. The standard names ECMAScript's syntax, and Java's
//! validators accept a little more, such as `[\w-.]`. Both write characters above U+FFFF as pairs of surrogates.

use std::fmt::Write;
use std::ops::RangeInclusive;
use std::str::Chars;

const SPACES: &str =
    r"\t-\r\x20\xA0\x{1680}\x{2000}-\x{200A}\x{2028}\x{2029}\x{202F}\x{205F}\x{3000}\x{FEFF}";
const BLANKS: &str = r"\t\x20\xA0\x{1680}\x{180E}\x{2000}-\x{200A}\x{202F}\x{205F}\x{3000}";
/// A class without members.
const NOTHING: &str = r"[^\x00-\x{10FFFF}]";
const HIGH_SURROGATES: RangeInclusive<u32> = 0xD800..=0xDBFF;
const LOW_SURROGATES: RangeInclusive<u32> = 0xDC00..=0xDFFF;

/// One character or escape of the pattern.
enum Atom {
    /// A code point, which may be a lone surrogate.
    Code(u32),
    /// A class or an assertion, already rewritten.
    Text(String),
}

struct Translation<'a> {
    rest: Chars<'a>,
    out: String,
}

pub(crate) fn translate(pattern: &str) -> Result<String, String> {
    let mut translation = Translation { rest: pattern.chars(), out: String::new() };
    while let Some(character) = translation.rest.next() {
        match character {
            '[' => translation.class()?,
            '\\' if translation.skip("Q") => translation.quotation(),
            '\\' => match translation.escape()? {
                Atom::Code(code) if char::from_u32(code).is_none() => translation.out += NOTHING,
                Atom::Code(code) => translation.code(code),
                Atom::Text(text) => translation.out += &text,
            },
            _ => translation.out.push(character),
        }
    }
    Ok(translation.out)
}

impl Translation<'_> {
    fn quotation(&mut self) {
        let text = self.rest.as_str();
        let (quoted, rest) = text.split_once(r"\E").unwrap_or((text, ""));
        self.rest = rest.chars();
        for character in quoted.chars() {
            self.code(character.into());
        }
    }

    fn class(&mut self) -> Result<(), String> {
        let opening = if self.skip("^") { "[^" } else { "[" };
        self.out += opening;
        // A bracket at the start is a member in Java. If no other one follows, this is ECMAScript's `[]` or `[^]`.
        if self.rest.as_str().strip_prefix(']').is_some_and(|rest| rest.contains(']')) {
            self.skip("]");
            self.code(']'.into());
        }
        let mut is_empty = self.out.ends_with(opening);
        while !self.skip("]") {
            let length = self.out.len();
            self.member()?;
            is_empty &= self.out.len() == length;
        }
        if is_empty {
            self.out += NOTHING;
        }
        self.out.push(']');
        Ok(())
    }

    fn member(&mut self) -> Result<(), String> {
        let first = match self.class_atom()? {
            Atom::Code(code) => code,
            Atom::Text(text) => {
                self.out += &text;
                return Ok(());
            }
        };
        if self.rest.as_str().starts_with("-]") || !self.skip("-") {
            self.range(first, first);
            return Ok(());
        }
        match self.class_atom()? {
            Atom::Code(last) if last < first => return Err("a range of a class is out of order".to_owned()),
            Atom::Code(last) => self.range(first, last),
            // A dash beside a class such as `\w` is a member itself.
            Atom::Text(text) => {
                self.range(first, first);
                self.code('-'.into());
                self.out += &text;
            }
        }
        Ok(())
    }

    fn class_atom(&mut self) -> Result<Atom, String> {
        match self.rest.next().ok_or("a class is not closed")? {
            '\\' if self.skip("b") => Ok(Atom::Code(8)),
            '\\' => self.escape(),
            character => Ok(Atom::Code(character.into())),
        }
    }

    /// A text has no lone surrogates, so they are left out.
    fn range(&mut self, first: u32, last: u32) {
        let first = if char::from_u32(first).is_some() { first } else { LOW_SURROGATES.end() + 1 };
        let last = if char::from_u32(last).is_some() { last } else { HIGH_SURROGATES.start() - 1 };
        if first <= last {
            self.code(first);
        }
        if first < last {
            self.out.push('-');
            self.code(last);
        }
    }

    fn escape(&mut self) -> Result<Atom, String> {
        let letter = self.rest.next().ok_or("the pattern ends with a backslash")?;
        let negation = if letter.is_ascii_uppercase() { "^" } else { "" };
        let class = |members: &str| Atom::Text(format!("[{negation}{members}]"));
        Ok(match letter {
            'd' | 'D' => class("0-9"),
            'w' | 'W' => class("0-9A-Z_a-z"),
            's' | 'S' => class(SPACES),
            'h' | 'H' => class(BLANKS),
            'p' | 'P' => Atom::Text(format!(r"\{letter}{{{}}}", self.property()?)),
            'x' => Atom::Code(self.hexadecimal(2)?),
            'u' => Atom::Code(self.utf_16()?),
            'U' => Atom::Code(self.hexadecimal(8)?),
            'c' => {
                let control = self.rest.next().filter(char::is_ascii_alphabetic);
                Atom::Code(u32::from(control.ok_or(r"\c needs a letter")?) % 32)
            }
            '0' => Atom::Code(self.octal()),
            't' => Atom::Code(9),
            'n' => Atom::Code(10),
            'v' => Atom::Code(11),
            'f' => Atom::Code(12),
            'r' => Atom::Code(13),
            _ if letter.is_ascii_alphanumeric() => Atom::Text(format!(r"\{letter}")),
            _ => Atom::Code(letter.into()),
        })
    }

    fn property(&mut self) -> Result<String, String> {
        let name = if self.skip("{") { self.until_brace() } else { self.rest.next().map(String::from) };
        name.ok_or_else(|| r"\p needs a name".to_owned())
    }

    fn utf_16(&mut self) -> Result<u32, String> {
        let high = self.hexadecimal(4)?;
        let after_high = self.rest.clone();
        if HIGH_SURROGATES.contains(&high) && self.skip(r"\u") {
            let low = self.hexadecimal(4)?;
            if LOW_SURROGATES.contains(&low) {
                return Ok(0x1_0000 + ((high & 0x3FF) << 10) + (low & 0x3FF));
            }
        }
        self.rest = after_high;
        Ok(high)
    }

    /// Reads `count` digits, or any number of them in braces.
    fn hexadecimal(&mut self, count: usize) -> Result<u32, String> {
        let digits = if self.skip("{") {
            self.until_brace()
        } else {
            Some(self.rest.by_ref().take(count).collect::<String>()).filter(|digits| digits.len() == count)
        };
        let code = digits.and_then(|digits| u32::from_str_radix(&digits, 16).ok());
        let code = code.filter(|code| *code <= char::MAX.into());
        code.ok_or_else(|| "an escape has no valid hexadecimal number".to_owned())
    }

    fn octal(&mut self) -> u32 {
        let mut code = 0;
        for _ in 0..3 {
            let Some(digit) = self.rest.clone().next().and_then(|digit| digit.to_digit(8)) else { break };
            self.rest.next();
            code = code * 8 + digit;
        }
        code
    }

    fn until_brace(&mut self) -> Option<String> {
        let (inner, rest) = self.rest.as_str().split_once('}')?;
        self.rest = rest.chars();
        Some(inner.to_owned())
    }

    fn code(&mut self, code: u32) {
        let _ = write!(self.out, r"\x{{{code:X}}}");
    }

    fn skip(&mut self, text: &str) -> bool {
        self.rest.as_str().strip_prefix(text).map(|rest| self.rest = rest.chars()).is_some()
    }
}
