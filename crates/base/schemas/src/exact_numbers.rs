//! Keeps the numbers of a JSON text that a 64-bit number would change, such as `1.10` or the maximum of a `DECIMAL(38)`.
//!
//! `serde_json` can keep all digits only with a feature that would change every user in the binary. So such a number is
//! replaced by an integer that the text does not have, and is put back after the schema is written.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use crate::json_text::{Fractions, number_text};

/// Every integer of so many digits fits 64 bits.
const SAFE_DIGITS: usize = 18;

/// The placeholders in some texts, and the numbers for which they stand.
#[derive(Debug)]
pub(crate) struct Placeholders {
    fractions: Fractions,
    numbers: BTreeMap<u64, String>,
    /// The integers that the texts have themselves.
    taken: BTreeSet<u64>,
    last: u64,
}

impl Placeholders {
    /// Gives `None` if no number of the texts would be changed.
    pub fn for_texts<'a>(texts: impl Iterator<Item = &'a str> + Clone, fractions: Fractions) -> Option<Self> {
        let mut literals = texts.flat_map(|text| numbers(text).map(move |range| &text[range]));
        literals.clone().find(|literal| is_changed(literal, fractions))?;
        let taken = literals.by_ref().filter_map(|literal| literal.parse().ok()).collect();
        Some(Placeholders { fractions, numbers: BTreeMap::new(), taken, last: u64::MAX })
    }

    pub fn insert(&mut self, text: &str) -> String {
        replace_numbers(text, |literal| {
            if !is_changed(literal, self.fractions) {
                return None;
            }
            self.last = (0..self.last).rev().find(|number| !self.taken.contains(number))?;
            self.numbers.insert(self.last, literal.to_owned());
            Some(self.last.to_string())
        })
    }

    pub fn restore(&self, text: &str, spelling: Spelling) -> String {
        replace_numbers(text, |placeholder| {
            let literal = self.numbers.get(&placeholder.parse().ok()?)?;
            Some(spelling(literal).unwrap_or_else(|| literal.clone()))
        })
    }
}

/// A way to write a number. `None` leaves it as it is.
pub(crate) type Spelling = fn(&str) -> Option<String>;

/// The text of Java's `BigDecimal`, which Confluent's registry stores. It keeps trailing zeros.
pub(crate) fn as_big_decimal(literal: &str) -> Option<String> {
    let (mantissa, exponent) = literal.split_once(['e', 'E']).unwrap_or((literal, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let all = format!("{whole}{fraction}");
    let (sign, digits) = match all.trim_start_matches(['-', '0']) {
        "" => ("", "0"),
        digits => (if all.starts_with('-') { "-" } else { "" }, digits),
    };
    let scale = fraction.len() as i64 - i64::from(exponent.parse::<i32>().ok()?);
    let power = digits.len() as i64 - 1 - scale;
    let with_point = |position: usize| match digits.split_at(position) {
        (before, "") => format!("{sign}{before}"),
        (before, after) => format!("{sign}{before}.{after}"),
    };
    Some(if scale < 0 || power < -6 {
        format!("{}E{power:+}", with_point(1))
    } else if power < 0 {
        format!("{sign}0.{}{digits}", "0".repeat((-power - 1) as usize))
    } else {
        with_point(power as usize + 1)
    })
}

/// The text of the 64-bit number, if that has the same value.
pub(crate) fn as_shortest(literal: &str) -> Option<String> {
    if is_rounded(literal, Fractions::Decimal) {
        return None;
    }
    Some(number_text(&literal.parse().ok()?, Fractions::Decimal))
}

fn is_changed(literal: &str, fractions: Fractions) -> bool {
    let may_be_respelled = fractions == Fractions::Decimal && literal.parse::<u64>().is_err();
    is_rounded(literal, fractions) || (may_be_respelled && as_big_decimal(literal) != as_shortest(literal))
}

/// The nearest doubles of those numbers in a text that no double holds exactly enough to print them again.
pub(crate) fn rounded(text: &str) -> impl Iterator<Item = f64> {
    let literals = numbers(text).map(|range| &text[range]);
    literals
        .filter(|literal| is_rounded(literal, Fractions::Decimal))
        .filter_map(|literal| literal.parse().ok())
}

fn replace_numbers(text: &str, mut replacement: impl FnMut(&str) -> Option<String>) -> String {
    let mut result = String::with_capacity(text.len());
    let mut copied = 0;
    for range in numbers(text) {
        if let Some(other) = replacement(&text[range.clone()]) {
            result += &text[copied..range.start];
            result += &other;
            copied = range.end;
        }
    }
    result + &text[copied..]
}

/// The places of the numbers in valid JSON, which may have comments.
fn numbers(text: &str) -> impl Iterator<Item = Range<usize>> + Clone {
    let mut position = 0;
    std::iter::from_fn(move || {
        loop {
            let start = position;
            let rest = text.as_bytes().get(start..)?;
            let length = match rest {
                [] => return None,
                [b'"', inner @ ..] => string_length(inner).map(|length| length + 2),
                [b'/', b'/', ..] => rest.iter().position(|byte| *byte == b'\n'),
                [b'/', b'*', inner @ ..] => {
                    inner.windows(2).position(|pair| pair == b"*/").map(|length| length + 4)
                }
                [b'-' | b'0'..=b'9', ..] => {
                    position += rest.iter().take_while(|byte| b"0123456789+-.eE".contains(byte)).count();
                    return Some(start..position);
                }
                _ => Some(1),
            };
            position += length?;
        }
    })
}

fn string_length(inner: &[u8]) -> Option<usize> {
    let mut is_escaped = false;
    inner.iter().position(|byte| {
        let is_end = *byte == b'"' && !is_escaped;
        is_escaped = *byte == b'\\' && !is_escaped;
        is_end
    })
}

fn is_rounded(literal: &str, fractions: Fractions) -> bool {
    if literal.contains(['.', 'e', 'E']) {
        // In Avro a fraction is a double, so its further digits say nothing.
        if fractions == Fractions::Double {
            return false;
        }
    } else if literal.len() <= SAFE_DIGITS || literal.parse::<i64>().is_ok() || literal.parse::<u64>().is_ok()
    {
        return false;
    }
    literal.parse::<f64>().is_ok_and(|nearest| decimal(literal) != decimal(&format!("{nearest:e}")))
}

/// The significant digits and the power of ten of the last one. `None` if the exponent is beyond all bounds.
fn decimal(literal: &str) -> Option<(String, i64)> {
    let (mantissa, exponent) = literal.split_once(['e', 'E']).unwrap_or((literal, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let all = format!("{whole}{fraction}");
    let digits = all.trim_start_matches(['-', '0']);
    let significant = digits.trim_end_matches('0');
    if significant.is_empty() {
        return Some((String::new(), 0));
    }
    let shift = (digits.len() - significant.len()) as i64 - fraction.len() as i64;
    Some((significant.to_owned(), exponent.parse::<i64>().ok()?.checked_add(shift)?))
}
