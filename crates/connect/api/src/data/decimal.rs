//! Decimals as Java's `BigDecimal` has them: an integer and a scale. `1.0` and `1.00` differ.
//! Digits and scale are limited, so that no record can make arithmetic slow.

use std::fmt;
use std::str::FromStr;

use bigdecimal::num_bigint::{BigInt, Sign};
use bigdecimal::{BigDecimal, RoundingMode};

use crate::{Error, Result, Schema};

/// An exact number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decimal {
    unscaled: Box<BigInt>,
    scale: i32,
}

impl Decimal {
    /// The most digits, and the greatest size of the scale. PostgreSQL's greatest scale fits.
    pub const DIGITS_MAX: usize = 16_384;

    /// `unscaled` × 10^-`scale`. A number beyond [`Decimal::DIGITS_MAX`] is an error.
    pub fn new(unscaled: impl Into<BigInt>, scale: i32) -> Result<Decimal> {
        let unscaled = unscaled.into();
        let bits_max = Decimal::DIGITS_MAX as u64 * 10 / 3;
        if unscaled.bits() > bits_max || scale.unsigned_abs() as usize > Decimal::DIGITS_MAX {
            return Err(too_large());
        }
        Ok(Decimal { unscaled: Box::new(unscaled), scale })
    }

    /// Reads the unscaled value in two's complement, the most significant byte first.
    pub fn from_bytes(bytes: &[u8], scale: i32) -> Result<Decimal> {
        if bytes.is_empty() {
            return Err(Error::data("A decimal needs at least one byte"));
        }
        Decimal::new(BigInt::from_signed_bytes_be(bytes), scale)
    }

    /// The unscaled value in two's complement, the most significant byte first.
    pub fn to_bytes(&self) -> Vec<u8> {
        self.unscaled.to_signed_bytes_be()
    }

    /// The same, but it is an error if the schema has another scale.
    pub fn to_bytes_for(&self, schema: &Schema) -> Result<Vec<u8>> {
        let (wanted, scale) = (schema.scale()?, self.scale);
        if wanted != scale {
            return Err(Error::data(format_args!(
                "Decimal value has mismatching scale for given Decimal schema. Schema has scale {wanted}, value has scale {scale}."
            )));
        }
        Ok(self.to_bytes())
    }

    /// The digits as an integer.
    pub fn unscaled(&self) -> &BigInt {
        &self.unscaled
    }

    /// The number of digits after the point.
    pub fn scale(&self) -> i32 {
        self.scale
    }

    /// The same number with another scale. It is an error if digits would be lost.
    pub fn with_scale(&self, scale: i32) -> Result<Decimal> {
        // The limit is checked before the arithmetic.
        Decimal::new(0, scale)?;
        let exact = self.to_big();
        let scaled = exact.with_scale_round(scale.into(), RoundingMode::Down);
        if scaled != exact {
            return Err(Error::data(format_args!("A decimal has more than {scale} digits after the point")));
        }
        Decimal::new(scaled.into_bigint_and_exponent().0, scale)
    }

    /// The number for arithmetic.
    pub fn to_big(&self) -> BigDecimal {
        BigDecimal::new((*self.unscaled).clone(), self.scale.into())
    }

    /// Java's `longValue`: the low 64 bits of the whole part.
    pub fn to_i64(&self) -> i64 {
        // A power of ten is slow to compute, and `1e16000` is short. 10^64 is a multiple of 2^64.
        if self.scale <= -64 || i64::from(self.scale) > self.unscaled.bits() as i64 {
            return 0;
        }
        let whole = self.to_big().with_scale_round(0, RoundingMode::Down).into_bigint_and_exponent().0;
        let low = whole.iter_u64_digits().next().unwrap_or(0) as i64;
        if whole.sign() == Sign::Minus { low.wrapping_neg() } else { low }
    }

    /// The nearest double.
    pub fn to_f64(&self) -> f64 {
        self.to_string().parse().unwrap_or(f64::NAN)
    }

    /// The nearest float.
    pub fn to_f32(&self) -> f32 {
        self.to_string().parse().unwrap_or(f32::NAN)
    }
}

fn too_large() -> Error {
    Error::data(format_args!(
        "A decimal may have at most {0} digits and a scale of at most {0}",
        Decimal::DIGITS_MAX
    ))
}

impl FromStr for Decimal {
    type Err = Error;

    /// Java's `new BigDecimal(text)`.
    fn from_str(text: &str) -> Result<Decimal> {
        if text.len() > 2 * Decimal::DIGITS_MAX {
            return Err(too_large());
        }
        let invalid = || Error::data("The text is not a decimal number");
        let (number, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let exponent: i32 = exponent.parse().map_err(|_| invalid())?;
        let unsigned = number.strip_prefix(['+', '-']).unwrap_or(number);
        let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
        let digits = [whole, fraction].concat();
        if !digits.bytes().all(|digit| digit.is_ascii_digit()) {
            return Err(invalid());
        }
        let size: BigInt = digits.parse().map_err(|_| invalid())?;
        let scale = (fraction.len() as i32).saturating_sub(exponent);
        Decimal::new(if number.starts_with('-') { -size } else { size }, scale)
    }
}

impl fmt::Display for Decimal {
    /// Java's `toString`: with an exponent if the scale is negative or the number is below 10^-6.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.unscaled.sign() == Sign::Minus { "-" } else { "" };
        let digits = self.unscaled.magnitude().to_string();
        let exponent = digits.len() as i32 - 1 - self.scale;
        if self.scale < 0 || exponent < -6 {
            let (first, rest) = digits.split_at(1);
            let point = if rest.is_empty() { "" } else { "." };
            return write!(f, "{sign}{first}{point}{rest}E{exponent:+}");
        }
        let scale = self.scale as usize;
        let padded = format!("{digits:0>width$}", width = scale + 1);
        let (whole, fraction) = padded.split_at(padded.len() - scale);
        write!(f, "{sign}{whole}{}{fraction}", if scale == 0 { "" } else { "." })
    }
}
