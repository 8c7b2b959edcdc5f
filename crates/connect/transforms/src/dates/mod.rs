//! Java's `SimpleDateFormat` in UTC and in the locale of the United States: English names, and weeks that start on
//! Sunday. No library has its pattern letters, its lenient parsing or its Julian calendar before 1582.

mod calendar;
mod fields;
mod parse;
mod write;

use connect_api::java::DAY_MS;

/// The letters that stand for a field.
const LETTERS: &str = "GyYMLwWDdFEuaHkKhmsSzZX";
const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];
const WEEKDAYS: [&str; 7] = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];
const UTC_IN_WORDS: &str = "Coordinated Universal Time";

/// The milliseconds of an average year.
const YEAR_MS: i64 = 31_556_952_000;

#[derive(Clone, Copy, Debug)]
enum Piece {
    Literal(char),
    /// A letter, and how often it is repeated.
    Field(char, usize),
}

/// A compiled pattern.
#[derive(Clone, Debug)]
pub struct DateFormat {
    pieces: Vec<Piece>,
    /// A year of two digits lies in the hundred years from this time.
    century_start_ms: i64,
    /// Whether parsing follows `java.time`: `S` is a fraction, and the text must be a real date and nothing more.
    is_strict: bool,
}

impl DateFormat {
    /// Compiles a pattern. The error says what is wrong with it.
    pub fn new(pattern: &str) -> Result<DateFormat, String> {
        DateFormat::at(pattern, jiff::Timestamp::now().as_millisecond())
    }

    /// Like `new`. Years of two digits are read as at most 80 years before `now_ms`.
    pub fn at(pattern: &str, now_ms: i64) -> Result<DateFormat, String> {
        let (mut pieces, mut is_quoted) = (Vec::new(), false);
        let mut rest = pattern.chars().peekable();
        while let Some(next) = rest.next() {
            match next {
                '\'' if rest.next_if_eq(&'\'').is_some() => pieces.push(Piece::Literal('\'')),
                '\'' => is_quoted = !is_quoted,
                other if is_quoted || !other.is_ascii_alphabetic() => pieces.push(Piece::Literal(other)),
                letter if LETTERS.contains(letter) => {
                    let count = 1 + std::iter::from_fn(|| rest.next_if_eq(&letter)).count();
                    if letter == 'X' && count > 3 {
                        return Err(format!("invalid ISO 8601 format: length={count}"));
                    }
                    pieces.push(Piece::Field(letter, count));
                }
                letter => return Err(format!("Illegal pattern character '{letter}'")),
            }
        }
        if is_quoted {
            return Err("Unterminated quote".into());
        }
        Ok(DateFormat { pieces, century_start_ms: now_ms - 80 * YEAR_MS, is_strict: false })
    }

    /// Compiles a pattern of `java.time.format.DateTimeFormatter`, as far as it shares its letters with `SimpleDateFormat`.
    pub fn of_java_time(pattern: &str) -> Result<DateFormat, String> {
        const YEAR_2000_MS: i64 = 946_684_800_000;
        if pattern.split('\'').step_by(2).any(|unquoted| unquoted.contains(['[', ']', 'F'])) {
            return Err("Optional sections and the letter 'F' are not supported".into());
        }
        let mut pieces = DateFormat::at(pattern, 0)?.pieces;
        for piece in &mut pieces {
            if let Piece::Field(letter @ 'u', _) = piece {
                *letter = 'y';
            }
        }
        Ok(DateFormat { pieces, century_start_ms: YEAR_2000_MS, is_strict: true })
    }
}

/// Whether the field is written in digits.
fn is_numeric(letter: char, count: usize) -> bool {
    match letter {
        'M' | 'L' => count <= 2,
        _ => !"GEazZX".contains(letter),
    }
}
