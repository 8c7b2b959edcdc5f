//! Durations and sizes with units, such as `3d` and `2GiB`.

use jiff::{Span, SpanRelativeTo, Unit};

const SIZE_UNITS: [(&str, u64); 9] = [
    ("B", 1),
    ("KB", 1000),
    ("MB", 1_000_000),
    ("GB", 1_000_000_000),
    ("TB", 1_000_000_000_000),
    ("KiB", 1 << 10),
    ("MiB", 1 << 20),
    ("GiB", 1 << 30),
    ("TiB", 1 << 40),
];

/// Parses `90s`, `1h30m`, `1.5h`, `3 days` or `PT1H` into milliseconds. Months and years have no fixed length.
pub fn duration_ms(text: &str) -> Result<i64, String> {
    let total = |span: Span| span.total((Unit::Millisecond, SpanRelativeTo::days_are_24_hours())).ok();
    // In `1,500ms`, the comma would count as a decimal point. `09:30:00` is a time of day to most readers.
    let span = text.trim().parse::<Span>().ok().filter(|_| !text.contains([',', ':']));
    match span.and_then(total) {
        Some(ms) if ms >= 0.0 && ms.fract() == 0.0 => Ok(ms as i64),
        _ => Err(format!("'{text}' is not a duration such as 500ms, 90s, 1h30m, 3d or 2w")),
    }
}

/// Parses `500MB` or `1.5GiB` into bytes. `1G` is refused, because programs disagree on it.
pub fn size_bytes(text: &str) -> Result<i64, String> {
    let bytes = || {
        let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit() && c != '.')?);
        let (_, factor) = SIZE_UNITS.iter().find(|(name, _)| name.eq_ignore_ascii_case(unit.trim()))?;
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        let scaled = format!("{whole}{fraction}").parse::<u128>().ok()?.checked_mul(u128::from(*factor))?;
        i64::try_from(scaled / 10u128.checked_pow(fraction.len().try_into().ok()?)?).ok()
    };
    bytes().ok_or_else(|| format!("'{text}' is not a size such as 500MB or 2GiB"))
}

/// Replaces a duration or a size in a topic's `key=value` by the number that brokers take.
pub fn in_config(config: &str) -> Result<String, String> {
    let Some((key, value)) = config.split_once('=') else { return Ok(config.to_owned()) };
    let value = value.trim();
    let has_unit = value.starts_with(|c: char| c.is_ascii_digit()) && value.ends_with(char::is_alphabetic);
    let number = match key.trim().rsplit('.').next() {
        Some("ms") if has_unit => duration_ms(value),
        Some("bytes") if has_unit => size_bytes(value),
        _ => return Ok(config.to_owned()),
    };
    number.map(|number| format!("{key}={number}")).map_err(|reason| format!("{key}: {reason}"))
}

/// Parses the limit of a quota. A rate of bytes may have a unit.
pub fn quota(key: &str, text: &str) -> Result<f64, String> {
    let limit = match text.parse::<f64>() {
        Ok(limit) => limit,
        Err(_) if key.ends_with("byte_rate") => size_bytes(text)? as f64,
        Err(_) => f64::NAN,
    };
    if limit.is_finite() && limit >= 0.0 { Ok(limit) } else { Err("expected a positive number".to_owned()) }
}

/// A config's value, followed by the same value with a unit if it is a large duration or size.
pub fn explained(key: &str, value: &str) -> String {
    const DURATIONS: [(&str, i64); 4] = [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1000)];
    // The largest number stands for no limit.
    let number = value.parse::<i64>().ok().filter(|number| (1000..i64::MAX).contains(number));
    let Some(number) = number else { return value.to_owned() };
    let with_unit = if key.ends_with(".ms") {
        let unit = DURATIONS.iter().find(|(_, ms)| number % ms == 0);
        unit.map(|(unit, ms)| format!("{}{unit}", number / ms))
    } else {
        (key.ends_with(".bytes") || key.ends_with("byte_rate")).then(|| crate::live::size(number))
    };
    with_unit.map_or_else(|| value.to_owned(), |with_unit| format!("{value} ({with_unit})"))
}

/// A warning for `retention.ms=3`, which was probably meant as days or hours, and deletes all records.
pub fn short_retention(config: &str) -> Option<String> {
    let ms: u16 =
        config.strip_prefix("retention.ms=")?.trim().parse().ok().filter(|ms| (1..1000).contains(ms))?;
    Some(format!("retention.ms={ms} keeps records for only {ms} ms. For days, write retention.ms={ms}d."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn units_become_numbers() {
        for (config, expected) in [
            ("retention.ms=3d", Some("259200000")),
            ("retention.ms=1h30m", Some("5400000")),
            ("retention.ms= 2 weeks", Some("1209600000")),
            ("retention.ms=1.5s", Some("1500")),
            ("retention.ms=-1", Some("-1")),
            ("retention.ms=1mo", None),
            ("retention.ms=1,500s", None),
            ("retention.ms=1GB", None),
            ("retention.bytes=2GB", Some("2000000000")),
            ("retention.bytes=1.5 kib", Some("1536")),
            ("retention.bytes=1G", None),
            ("retention.bytes=1.2.3MB", None),
            ("retention.bytes=99999999999TB", None),
            ("compression.type=4d", Some("4d")),
        ] {
            let converted = in_config(config).ok();
            assert_eq!(converted.as_deref().and_then(|text| text.split('=').nth(1)), expected, "{config}");
        }
    }
}
