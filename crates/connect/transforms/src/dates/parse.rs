//! Reads a time by a pattern, as leniently as Java: numbers may have any length, spaces before them are skipped, and
//! text after the last field is ignored.

use std::ops::RangeInclusive;

use super::calendar::date_at;
use super::fields::{Field, Fields};
use super::{DateFormat, MONTHS, Piece, UTC_IN_WORDS, WEEKDAYS, is_numeric};

/// Names of time zones, with their hours east of UTC.
const ZONES: [(&str, i64); 24] = [
    (UTC_IN_WORDS, 0),
    ("Greenwich Mean Time", 0),
    ("UTC", 0),
    ("GMT", 0),
    ("EST", -5),
    ("EDT", -4),
    ("CST", -6),
    ("CDT", -5),
    ("MST", -7),
    ("MDT", -6),
    ("PST", -8),
    ("PDT", -7),
    ("HST", -10),
    ("WET", 0),
    ("WEST", 1),
    ("CET", 1),
    ("CEST", 2),
    ("EET", 2),
    ("EEST", 3),
    ("MSK", 3),
    ("JST", 9),
    ("KST", 9),
    ("AEST", 10),
    ("AEDT", 11),
];

impl DateFormat {
    /// Milliseconds since 1970, or `None` if the text does not match.
    pub fn parse(&self, text: &str) -> Option<i64> {
        self.parse_checked(text).map(|(time_ms, ..)| time_ms)
    }

    /// Also gives the nanoseconds beyond the milliseconds, and whether the time is what the text says, as far as the
    /// pattern reads it: no field has carried over, the fraction is unambiguous, and no offset from UTC is ignored.
    pub fn parse_checked(&self, text: &str) -> Option<(i64, i64, bool)> {
        let mut is_exact = true;
        let mut finer_nanos = 0;
        let (mut input, mut fields) = (Input(text), Fields::default());
        let century_start = date_at(self.century_start_ms).0;
        // The year in which the century starts is also the one in which it ends.
        let mut ambiguous_year = None;
        for (index, piece) in self.pieces.iter().enumerate() {
            let abuts = matches!(self.pieces.get(index + 1), Some(Piece::Field(l, c)) if is_numeric(*l, *c));
            let is_fraction = !abuts
                && matches!(self.pieces[..index], [.., Piece::Field('s', _), Piece::Literal('.' | ',')]);
            match *piece {
                Piece::Literal(literal) => input.0 = input.0.strip_prefix(literal)?,
                Piece::Field('S', count) if self.is_strict => {
                    fields.set(Field::Millisecond, input.fraction(count)?)
                }
                // Java reads `.123456` as 123 seconds and 456 milliseconds.
                Piece::Field('S', _)
                    if is_fraction && input.next_digits().trim_start_matches('0').len() > 3 =>
                {
                    let finer = input.next_digits().bytes().chain([b'0'; 9]).take(9).skip(3);
                    finer_nanos = finer.fold(0, |sum, digit| sum * 10 + i64::from(digit - b'0'));
                    fields.set(Field::Millisecond, input.fraction(input.next_digits().len())?);
                }
                Piece::Field(letter, count) if is_numeric(letter, count) => {
                    // Java reads `.5` as 5 milliseconds, and also writes them so.
                    let is_ambiguous = letter == 'S' && is_fraction && input.next_digits().len() != 3;
                    let (number, has_two_digits) = input.number(abuts.then_some(count))?;
                    is_exact &= range_of(letter).contains(&number) && (number == 0 || !is_ambiguous);
                    let (field, mut value) = numeric_field(letter, number);
                    if matches!(letter, 'y' | 'Y') && count <= 2 && has_two_digits {
                        value = century_start + (value - century_start).rem_euclid(100);
                        ambiguous_year = (value == century_start).then_some(field);
                    }
                    fields.set(field, value);
                }
                Piece::Field(letter, count) => {
                    let (field, value) = input.word(letter, count)?;
                    fields.set(field, value);
                }
            }
        }
        if let Some(year) = ambiguous_year.filter(|_| fields.time_ms() < self.century_start_ms) {
            fields.add(year, 100);
        }
        let has_clock = self.pieces.iter().any(|piece| matches!(piece, Piece::Field('m', _)));
        is_exact &= fields.has_real_day() && !(has_clock && has_offset(input.0));
        if self.is_strict && !(is_exact && input.0.is_empty()) {
            return None;
        }
        (input.0.len() < text.len()).then(|| (fields.time_ms(), finer_nanos, is_exact))
    }
}

/// Whether the text after a time of day has an offset that is not zero.
fn has_offset(rest: &str) -> bool {
    let zone = rest.trim_start_matches(|c: char| c.is_ascii_digit() || ":., ".contains(c));
    zone.starts_with(['+', '-']) && zone.contains(|digit| matches!(digit, '1'..='9'))
}

fn range_of(letter: char) -> RangeInclusive<i64> {
    match letter {
        'M' | 'L' | 'h' => 1..=12,
        'd' => 1..=31,
        'D' => 1..=366,
        'w' => 1..=53,
        'W' => 0..=6,
        'H' => 0..=23,
        'k' => 1..=24,
        'K' => 0..=11,
        'm' | 's' => 0..=59,
        'S' => 0..=999,
        _ => 0..=9999,
    }
}

fn numeric_field(letter: char, number: i64) -> (Field, i64) {
    match letter {
        'y' => (Field::Year, number),
        'Y' => (Field::WeekYear, number),
        'M' | 'L' => (Field::Month, number - 1),
        'w' => (Field::WeekOfYear, number),
        'W' => (Field::WeekOfMonth, number),
        'D' => (Field::DayOfYear, number),
        'd' => (Field::DayOfMonth, number),
        'F' => (Field::WeekdayInMonth, number),
        // Java numbers Sunday as 1, and converts only the numbers of real weekdays.
        'u' => (Field::Weekday, if (1..=7).contains(&number) { number % 7 } else { number - 1 }),
        'k' if number == 24 => (Field::Hour, 0),
        'H' | 'k' => (Field::Hour, number),
        'h' if number == 12 => (Field::HourOfHalf, 0),
        'K' | 'h' => (Field::HourOfHalf, number),
        'm' => (Field::Minute, number),
        's' => (Field::Second, number),
        _ => (Field::Millisecond, number),
    }
}

/// The text that has not been read.
struct Input<'a>(&'a str);

impl<'a> Input<'a> {
    fn next_digits(&self) -> &'a str {
        &self.0[..self.0.bytes().take_while(u8::is_ascii_digit).count()]
    }

    fn take(&mut self, word: &str) -> bool {
        let is_next = self.0.get(..word.len()).is_some_and(|start| start.eq_ignore_ascii_case(word));
        if is_next {
            self.0 = &self.0[word.len()..];
        }
        is_next
    }

    /// Reads a number within `width` characters. Also tells whether it consists of exactly two digits.
    fn number(&mut self, width: Option<usize>) -> Option<(i64, bool)> {
        let window = match width {
            Some(width) => {
                let (at, last) = self.0.char_indices().nth(width - 1)?;
                &self.0[..at + last.len_utf8()]
            }
            None => self.0,
        };
        let signed = window.trim_start_matches([' ', '\t']);
        let unsigned = signed.strip_prefix('-').unwrap_or(signed);
        let rest = unsigned.trim_start_matches(|c: char| c.is_ascii_digit());
        let text = &signed[..signed.len() - rest.len()];
        // Java narrows the number to 32 bits: a long loses its upper half, and a larger number saturates.
        let number =
            text.parse::<i64>().map(|n| n as i32).or_else(|_| text.parse::<f64>().map(|n| n as i32)).ok()?;
        self.0 = &self.0[window.len() - rest.len()..];
        Some((number.into(), text.len() == 2 && unsigned.len() == signed.len()))
    }

    /// Reads exactly `count` digits of a second. Returns milliseconds.
    fn fraction(&mut self, count: usize) -> Option<i64> {
        let (digits, rest) = self.0.split_at_checked(count)?;
        if !digits.bytes().all(|digit| digit.is_ascii_digit()) {
            return None;
        }
        self.0 = rest;
        format!("{digits:0<3.3}").parse().ok()
    }

    fn word(&mut self, letter: char, count: usize) -> Option<(Field, i64)> {
        if "zZX".contains(letter) {
            self.0 = self.0.trim_start_matches([' ', '\t']);
        }
        Some(match letter {
            'G' => (Field::Era, self.name(&["BC", "AD"])?),
            'M' | 'L' => (Field::Month, self.name(&MONTHS)?),
            'E' => (Field::Weekday, self.name(&WEEKDAYS)?),
            'a' => (Field::HalfOfDay, self.name(&["AM", "PM"])?),
            'X' if self.0.starts_with('Z') && self.take("Z") => (Field::ZoneMinutes, 0),
            'X' => (Field::ZoneMinutes, self.offset(2, [None, Some(""), Some(":")][count - 1])?),
            _ => (Field::ZoneMinutes, self.zone()?),
        })
    }

    /// The index of the name that comes next, in full or as its first three letters.
    fn name(&mut self, names: &[&str]) -> Option<i64> {
        let full = names.iter().position(|name| self.take(name));
        let index = full
            .or_else(|| names.iter().position(|name| name.get(..3).is_some_and(|short| self.take(short))));
        index.map(|index| index as i64)
    }

    fn zone(&mut self) -> Option<i64> {
        if self.0.starts_with(['+', '-']) {
            return self.offset(2, Some(""));
        }
        let (name, hours) = ZONES.iter().find(|(name, _)| self.take(name))?;
        if *name == "GMT" && self.0.starts_with(['+', '-']) {
            self.offset(1, Some(":"))
        } else {
            Some(hours * 60)
        }
    }

    /// Reads a sign, hours, and minutes if there is a `separator` before them. Returns minutes.
    fn offset(&mut self, hour_digits_min: usize, separator: Option<&str>) -> Option<i64> {
        let sign = if self.take("-") { -1 } else { self.take("+").then_some(1)? };
        let hours = self.digits(hour_digits_min).filter(|hours| *hours < 24)?;
        let minutes = match separator {
            Some(separator) => {
                self.take(separator).then(|| self.digits(2))?.filter(|minutes| *minutes < 60)?
            }
            None => 0,
        };
        Some(sign * (hours * 60 + minutes))
    }

    /// Reads at most two digits.
    fn digits(&mut self, count_min: usize) -> Option<i64> {
        let (digits, rest) = self.0.split_at(self.0.bytes().take(2).take_while(u8::is_ascii_digit).count());
        self.0 = rest;
        digits.parse().ok().filter(|_| digits.len() >= count_min)
    }
}
