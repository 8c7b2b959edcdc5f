//! Finds the values that their fields cannot hold exactly.

use connect_api::Loss;
use connect_cdc::{Caveat, Consent};
use connect_db_connections::postgres::array::{self, Element};

use super::{Kind, Mapping};

const AS_TEXT: &str = "name the column in barnabas.text.columns, which makes its field a string";
const FLAT_ARRAY: Caveat = Caveat {
    effect: "has an array with several dimensions or its own bounds, of which the record would have only the items",
    remedy: AS_TEXT,
    consent: Consent::Listed(Loss::WrongType),
};
const LEADING_ZEROS: Caveat = Caveat {
    effect: "has a bit string of varying length, and the record would not tell how many zeros it begins with",
    remedy: AS_TEXT,
    consent: Consent::Listed(Loss::WrongType),
};
const MONTHS: Caveat = Caveat {
    effect: "has an interval with months, which the record would count as 30.4375 days each",
    remedy: "set interval.handling.mode=string",
    consent: Consent::Setting("interval.handling.mode=numeric"),
};
const ROUNDED_MONEY: Caveat = Caveat {
    effect: "has an amount with more than two digits after the point, which the record would round",
    remedy: "raise money.fraction.digits",
    consent: Consent::Setting("money.fraction.digits=2"),
};

impl Mapping {
    /// What [`Mapping::value`] loses of this text.
    pub fn loss(&self, kind: &Kind, bytes: &[u8]) -> Option<Caveat> {
        if matches!(kind, Kind::Array(..)) && (bytes.starts_with(b"{{") || bytes.starts_with(b"[")) {
            return Some(FLAT_ARRAY);
        }
        if !self.may_lose(kind) {
            return None;
        }
        let text = str::from_utf8(bytes).ok()?;
        match kind {
            Kind::Array(item, delimiter) => {
                array::parse(text, *delimiter).ok()?.iter().find_map(|element| match element {
                    Element::Text(text) => self.loss(item, text.as_bytes()),
                    _ => None,
                })
            }
            Kind::Bits(length) if text.len() != *length as usize && !text.starts_with('1') && text != "0" => {
                Some(LEADING_ZEROS)
            }
            Kind::Interval if text.split('T').next()?.contains(['Y', 'M']) => Some(MONTHS),
            Kind::Money(scale) => {
                let digits: String = text.chars().filter(char::is_ascii_digit).collect();
                let cut = usize::try_from(scale - i64::from(self.money_digits)).unwrap_or(0);
                digits.chars().rev().take(cut).any(|digit| digit != '0').then_some(ROUNDED_MONEY)
            }
            _ => None,
        }
    }

    /// Spares most values a second reading.
    fn may_lose(&self, kind: &Kind) -> bool {
        match kind {
            Kind::Array(item, _) => self.may_lose(item),
            Kind::Bits(_) | Kind::Money(_) => true,
            Kind::Interval => !self.interval_as_text,
            _ => false,
        }
    }
}
