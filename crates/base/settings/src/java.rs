//! Parses and prints numbers as Java does, so that values and error messages look the same as Kafka's.

/// Like Java's `Integer.parseInt`: decimal digits with an optional sign and nothing else.
pub fn parse_integer(text: &str) -> Option<i64> {
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    if digits.is_empty() || !digits.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }
    text.parse().ok()
}

/// Like Java's `Double.parseDouble`, without hexadecimal numbers.
pub fn parse_double(text: &str) -> Option<f64> {
    let body = text.strip_prefix(['+', '-']).unwrap_or(text);
    match body {
        "NaN" => return Some(f64::NAN),
        "Infinity" if text.starts_with('-') => return Some(f64::NEG_INFINITY),
        "Infinity" => return Some(f64::INFINITY),
        _ => {}
    }
    let number = text.strip_suffix(['d', 'D', 'f', 'F']).unwrap_or(text);
    let plain = number.bytes().all(|b| b.is_ascii_digit() || matches!(b, b'+' | b'-' | b'.' | b'e' | b'E'));
    if plain { number.parse().ok() } else { None }
}

/// Like Java's `Duration.parse`, in milliseconds: ISO 8601 with days, hours, minutes and seconds, each with its own
/// sign.
pub fn parse_duration_ms(text: &str) -> Option<i64> {
    let upper = text.to_ascii_uppercase();
    let is_negative = upper.starts_with('-');
    let body = upper.strip_prefix(['+', '-']).unwrap_or(&upper).strip_prefix('P')?;
    let (days, time) = match body.split_once('T') {
        Some((_, "")) => return None,
        Some((days, time)) => (days, time),
        None if body.is_empty() => return None,
        None => (body, ""),
    };
    let mut total = match days {
        "" => 0,
        _ => parse_integer(days.strip_suffix('D')?)?.checked_mul(86_400_000)?,
    };
    let mut rest = time;
    for (unit, scale) in [('H', 3_600_000), ('M', 60_000), ('S', 1000)] {
        let Some((number, after)) = rest.split_once(unit) else { continue };
        let ms = if unit == 'S' { seconds_ms(number)? } else { parse_integer(number)?.checked_mul(scale)? };
        total = total.checked_add(ms)?;
        rest = after;
    }
    let total = if is_negative { total.checked_neg()? } else { total };
    rest.is_empty().then_some(total)
}

/// Parses seconds with up to nine decimal places, after a point or a comma. Returns milliseconds.
fn seconds_ms(text: &str) -> Option<i64> {
    let (whole, fraction) = text.split_once(['.', ',']).unwrap_or((text, ""));
    if fraction.len() > 9 || !fraction.bytes().all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    let ms: i64 = format!("{fraction:0<3}").get(..3)?.parse().ok()?;
    let ms = if whole.starts_with('-') { -ms } else { ms };
    parse_integer(whole)?.checked_mul(1000)?.checked_add(ms)
}

/// Like Java's `Double.toString`.
pub fn double_text(value: f64) -> String {
    if value.is_nan() {
        return "NaN".to_owned();
    }
    if value.is_infinite() {
        return if value > 0.0 { "Infinity" } else { "-Infinity" }.to_owned();
    }
    let size = value.abs();
    if size == 0.0 || (1e-3..1e7).contains(&size) {
        let text = format!("{value}");
        return if text.contains('.') { text } else { text + ".0" };
    }
    let text = format!("{value:E}");
    match text.split_once('E') {
        Some((mantissa, exponent)) if !mantissa.contains('.') => format!("{mantissa}.0E{exponent}"),
        _ => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_parsed_like_javas() {
        for (text, expected) in [
            ("P1D", Some(86_400_000)),
            ("PT1H30M", Some(5_400_000)),
            ("PT0S", Some(0)),
            ("P1DT2H3M4.5S", Some(93_784_500)),
            ("p1dt0,5s", Some(86_400_500)),
            ("-PT1M", Some(-60_000)),
            ("PT-1.5S", Some(-1500)),
            ("P106751991168D", None),
            ("PT1M1H", None),
            ("PT", None),
            ("P", None),
            ("P1DT", None),
            ("PT1", None),
            ("1H", None),
            ("xx", None),
        ] {
            assert_eq!(parse_duration_ms(text), expected, "{text}");
        }
    }

    #[test]
    fn doubles_are_printed_like_javas() {
        for (value, text) in [
            (0.0, "0.0"),
            (0.5, "0.5"),
            (5.0, "5.0"),
            (1e20, "1.0E20"),
            (99_999_999_999.0, "9.9999999999E10"),
            (f64::MAX, "1.7976931348623157E308"),
            (0.0001, "1.0E-4"),
            (1048576.0, "1048576.0"),
        ] {
            assert_eq!(double_text(value), text);
        }
    }
}
