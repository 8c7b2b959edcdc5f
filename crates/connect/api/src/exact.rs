//! Tells whether a decimal number survives as a float: whether the float's shortest text is the same number.

/// Whether the number, such as `-1.50e3`, comes back from a 64-bit float. False if the text is no finite number.
pub fn is_f64(text: &str) -> bool {
    text.parse::<f64>().is_ok_and(|float| {
        let is_short = float.is_normal() && text.len() <= f64::DIGITS as usize;
        is_short || (float.is_finite() && has_same_digits(text, &format!("{float:e}")))
    })
}

/// The same for a 32-bit float.
pub fn is_f32(text: &str) -> bool {
    text.parse::<f32>().is_ok_and(|float| float.is_finite() && has_same_digits(text, &format!("{float:e}")))
}

/// The exponents need no comparison, because the nearest float is never ten times too large or small unless it is 0.
fn has_same_digits(text: &str, shortest: &str) -> bool {
    significant_digits(text).eq(significant_digits(shortest))
}

fn significant_digits(text: &str) -> impl Iterator<Item = u8> {
    let mantissa = text.split_once(['e', 'E']).map_or(text, |(mantissa, _)| mantissa);
    mantissa.trim_matches(['+', '-', '0', '.']).bytes().filter(u8::is_ascii_digit)
}

#[cfg(test)]
mod tests {
    use testkit::fuzzing::each_seed;

    use super::*;
    use crate::BigDecimal;

    #[test]
    fn the_answer_is_that_of_decimal_arithmetic() {
        each_seed(3000, |random| {
            let mut digits =
                |most| (0..=random.below(most)).map(|_| random.below(10).to_string()).collect::<String>();
            let mantissa = format!("{}.{}", digits(9), digits(12));
            let limit = if random.one_in(2) { 50 } else { 340 };
            let text = format!("-{mantissa}e{}", random.below(2 * limit) as i64 - limit as i64);
            let is_same = |float: String| float.parse::<BigDecimal>().ok() == text.parse().ok();
            assert_eq!(is_f64(&text), is_same(text.parse::<f64>().unwrap().to_string()), "{text}");
            assert_eq!(is_f32(&text), is_same(text.parse::<f32>().unwrap().to_string()), "{text}");
        });
        assert_eq!(["0.00", "NaN", "inf", ""].map(is_f64), [true, false, false, false]);
    }
}
