//! Decimals: a text such as `-12.50`, and a scale with an unscaled integer in two's complement.

use bigdecimal::BigDecimal;
use bigdecimal::num_bigint::{BigInt, Sign};
use serde_json::Value;

use super::{Rounded, expected};
use crate::excerpt;

/// The work of a conversion grows with the square of the digits.
const DIGITS_MAX: usize = 5000;
const BYTES_MAX: usize = 2100;
/// A larger scale is written as an exponent, so that a few bytes cannot stand for a long text.
const PLAIN_SCALE_MAX: usize = 200;

/// What a schema demands of a decimal.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Shape {
    /// Without it, each value has its own scale.
    pub scale: Option<i32>,
    pub precision: Option<u64>,
}

pub(crate) struct Decimal {
    pub unscaled: Vec<u8>,
    pub scale: i32,
    pub digits: u64,
}

/// The text of an unscaled integer in two's complement, which is also a JSON number.
pub fn show(unscaled: &[u8], scale: i32) -> Result<String, String> {
    if unscaled.len() > BYTES_MAX {
        return Err(format!("a decimal has more than {BYTES_MAX} bytes"));
    }
    let number = BigInt::from_signed_bytes_be(unscaled);
    let sign = if number.sign() == Sign::Minus { "-" } else { "" };
    let digits = number.magnitude().to_string();
    Ok(match usize::try_from(scale) {
        Ok(0) => format!("{sign}{digits}"),
        Ok(places @ ..=PLAIN_SCALE_MAX) => {
            let padded = format!("{digits:0>width$}", width = places + 1);
            let (whole, fraction) = padded.split_at(padded.len() - places);
            format!("{sign}{whole}.{fraction}")
        }
        _ => format!("{sign}{digits}E{}", -i64::from(scale)),
    })
}

pub(crate) fn parse(text: &str) -> Option<BigDecimal> {
    // The library also takes underscores, and a sign after the point.
    let mantissa = text.split(['e', 'E']).next()?;
    let unsigned = mantissa.strip_prefix(['+', '-']).unwrap_or(mantissa);
    let is_plain = unsigned.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    if !is_plain || text.len() > DIGITS_MAX {
        return None;
    }
    text.parse().ok()
}

/// The digits of a string or a number, if it is a decimal.
pub(crate) fn text_of(value: &Value, rounded: &Rounded) -> Result<String, String> {
    match value {
        Value::String(text) if parse(text).is_some() => Ok(text.clone()),
        Value::Number(number) if rounded.contains(number) => {
            Err("the decimal has more digits than a JSON number keeps: write it in quotes".to_owned())
        }
        Value::Number(number) => Ok(number.to_string()),
        _ => Err(expected("a decimal like \"12.50\"", value)),
    }
}

impl Shape {
    pub fn read(self, value: &Value, rounded: &Rounded) -> Result<Decimal, String> {
        let text = text_of(value, rounded)?;
        let too_long = || format!("{} has more than {DIGITS_MAX} digits", excerpt(&text));
        let written = parse(&text).ok_or_else(too_long)?;
        let written_scale = i32::try_from(written.fractional_digit_count()).map_err(|_| too_long())?;
        let scale = self.scale.unwrap_or(written_scale);
        if scale.abs_diff(written_scale) as usize > DIGITS_MAX {
            return Err(too_long());
        }
        let scaled = written.with_scale(scale.into());
        if scaled != written {
            return Err(format!("{} has more than the {scale} decimal places of its type", excerpt(&text)));
        }
        let digits = scaled.digits();
        if let Some(precision) = self.precision.filter(|precision| digits > *precision) {
            return Err(format!(
                "{} is too large for a decimal of {precision} digits, {scale} of them after the point",
                excerpt(&text)
            ));
        }
        if digits > DIGITS_MAX as u64 {
            return Err(too_long());
        }
        Ok(Decimal { unscaled: scaled.into_bigint_and_exponent().0.to_signed_bytes_be(), scale, digits })
    }

    /// Whether the bytes are the characters of a number, and too many for an unscaled integer of this type.
    pub fn is_mistaken_text(self, bytes: &[u8]) -> bool {
        let Some(precision) = self.precision else { return false };
        str::from_utf8(bytes).ok().and_then(parse).is_some()
            && BigDecimal::from(BigInt::from_signed_bytes_be(bytes)).digits() > precision
    }

    pub fn example(self) -> Value {
        show(&[0], self.scale.unwrap_or(2)).unwrap_or_default().into()
    }
}
