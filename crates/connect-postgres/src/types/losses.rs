//! Finds the values that their fields cannot hold exactly.

use connect_cdc::{DecimalMode, Loss, TimeMode};
use connect_db_connections::postgres::array::{self, Element};

use super::{Kind, Mapping};

const FLAT_ARRAY: Loss = Loss {
    effect: "has an array with several dimensions or its own bounds. The record has only its items, row by row.",
    remedy: None,
};
const LEADING_ZEROS: Loss = Loss {
    effect: "has a bit string of varying length. The record does not tell how many zeros it begins with.",
    remedy: None,
};
const MONTHS: Loss = Loss {
    effect: "has an interval with months, which the record counts as 30.4375 days each.",
    remedy: Some("Set interval.handling.mode=string to keep them."),
};
const ROUNDED_MONEY: Loss = Loss {
    effect: "has more digits than money.fraction.digits, so its amounts are rounded.",
    remedy: Some("Raise that key."),
};
const TIME_ZONE: Loss =
    Loss { effect: "has a time with an offset. The record has the same time in UTC.", remedy: None };

impl Mapping {
    /// What [`Mapping::value`] loses of this text.
    pub fn loss(&self, kind: &Kind, bytes: &[u8]) -> Option<Loss> {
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
            Kind::TimeTz if !text.ends_with("+00") => Some(TIME_ZONE),
            Kind::Numeric(_) => self.modes.decimal_loss(text),
            Kind::Money(scale) => {
                let digits: String = text.chars().filter(char::is_ascii_digit).collect();
                let cut = usize::try_from(scale - i64::from(self.money_digits)).unwrap_or(0);
                if digits.chars().rev().take(cut).any(|digit| digit != '0') {
                    return Some(ROUNDED_MONEY);
                }
                self.modes.decimal_loss(&format!("{digits}e-{scale}"))
            }
            Kind::Time(_) | Kind::Timestamp(_) => {
                let fraction = text.split_once('.')?.1.trim_end_matches(" BC");
                self.modes.time_loss(format!("{fraction:0<6}").parse().ok()?)
            }
            _ => None,
        }
    }

    /// Spares most values a second reading.
    fn may_lose(&self, kind: &Kind) -> bool {
        match kind {
            Kind::Array(item, _) => self.may_lose(item),
            Kind::Bits(_) | Kind::Money(_) | Kind::TimeTz => true,
            Kind::Interval => !self.interval_as_text,
            Kind::Numeric(_) => self.modes.decimal_mode == DecimalMode::Double,
            Kind::Time(_) | Kind::Timestamp(_) => self.modes.time_mode == TimeMode::Connect,
            _ => false,
        }
    }
}
