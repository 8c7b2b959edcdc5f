//! Parses points in time and durations as users write them for `--to-datetime` and `--by-duration` (ISO
//! 8601). Results are in milliseconds.

use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::TimeZone;

/// Parses a time such as `2017-09-01T12:30:45.123`, optionally followed by `Z` or a time zone offset. The default time
/// zone is UTC.
pub fn datetime(text: &str) -> Result<i64, String> {
    let wrong = |why: &str| format!("java.text.ParseException: {why}");
    let Some((date, time)) = text.split_once('T') else {
        return Err(wrong("Error parsing timestamp. It does not contain a 'T' according to ISO8601 format"));
    };
    let unparseable = || wrong(&format!("Unparseable date: \"{text}\""));
    let zone_at = time.find(['Z', '+', '-']).unwrap_or(time.len());
    let (time, zone) = time.split_at_checked(zone_at).ok_or_else(unparseable)?;
    let offset = zone_minutes(zone).ok_or_else(unparseable)?;
    let mut date = date.splitn(3, '-').map(|part| part.parse::<i64>().ok());
    let (Some(Some(year)), Some(Some(month)), Some(Some(day))) = (date.next(), date.next(), date.next())
    else {
        return Err(unparseable());
    };
    let (clock, fraction) = time.split_once('.').unwrap_or((time, "0"));
    let clock: Option<Vec<i64>> = clock.split(':').map(|part| part.parse::<i64>().ok()).collect();
    let (hours, minutes, seconds) = match clock.as_deref() {
        Some([hours, minutes]) => (*hours, *minutes, 0),
        Some([hours, minutes, seconds]) => (*hours, *minutes, *seconds),
        _ => return Err(unparseable()),
    };
    let millis: i64 =
        format!("{fraction:0<3}").get(..3).and_then(|text| text.parse().ok()).ok_or_else(unparseable)?;
    let fits = (1..=12).contains(&month)
        && (1..=31).contains(&day)
        && (1970..=9999).contains(&year)
        && (0..24).contains(&hours)
        && (0..60).contains(&minutes)
        && (0..61).contains(&seconds);
    if !fits {
        return Err(unparseable());
    }
    let days = days(year, month, day).ok_or_else(unparseable)?;
    let minutes = (days * 24 + hours) * 60 + minutes - offset;
    Ok((minutes * 60 + seconds) * 1000 + millis)
}

/// Names the instant of a time without a zone, because `consume` and the console would take it for a local time.
pub fn assumed_zone(text: &str, local: &TimeZone) -> Option<String> {
    if text.split_once('T')?.1.contains(['Z', '+', '-']) {
        return None;
    }
    let instant = Timestamp::from_millisecond(datetime(text).ok()?).ok()?;
    let offset = local.to_offset(instant);
    let mut warning = format!("--to-datetime has no time zone, so it is UTC: {instant}");
    if !offset.is_zero() {
        warning += &format!(", which is {} here", instant.display_with_offset(offset));
    }
    Some(warning + ". To name a zone, add Z or an offset such as +01:00.")
}

fn zone_minutes(zone: &str) -> Option<i64> {
    if zone.is_empty() || zone == "Z" {
        return Some(0);
    }
    let sign = if zone.starts_with('-') { -1 } else { 1 };
    let digits: String = zone.chars().filter(char::is_ascii_digit).collect();
    let (hours, minutes): (i64, i64) = match digits.len() {
        2 => (digits.parse().ok()?, 0),
        4 => (digits.get(..2)?.parse().ok()?, digits.get(2..)?.parse().ok()?),
        _ => return None,
    };
    Some(sign * (hours * 60 + minutes))
}

/// Days from 1970-01-01 to a date. A day beyond the end of its month carries over, as in Java.
fn days(year: i64, month: i64, day: i64) -> Option<i64> {
    let first = Date::new(year.try_into().ok()?, month.try_into().ok()?, 1).ok()?;
    Some(first.duration_since(Date::constant(1970, 1, 1)).as_hours() / 24 + day - 1)
}

/// Parses `P1DT2H30M5.5S`. Every part may be negative.
pub fn duration(text: &str) -> Result<i64, String> {
    settings::java::parse_duration_ms(text).ok_or_else(|| "Text cannot be parsed to a Duration".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_time_without_a_zone_is_explained() {
        let zone = TimeZone::fixed(jiff::tz::offset(8));
        let warning = assumed_zone("2026-01-31T09:30", &zone).unwrap();
        assert!(
            warning.contains("2026-01-31T09:30:00Z, which is 2026-01-31T17:30:00+08:00 here"),
            "{warning}"
        );
        for text in ["2026-01-31T09:30Z", "2026-01-31T09:30-05:00", "2026-01-31"] {
            assert_eq!(assumed_zone(text, &zone), None);
        }
    }

    #[test]
    fn datetimes_are_parsed_as_iso_8601() {
        for (text, expected) in [
            ("1970-01-01T00:00:00.000", Some(0)),
            ("2020-02-29T12:30:45.678", Some(1_582_979_445_678)),
            ("2020-02-29T12:30:45Z", Some(1_582_979_445_000)),
            ("2020-02-29T14:30:45.000+02:00", Some(1_582_979_445_000)),
            ("2020-02-29T12:30", Some(1_582_979_400_000)),
            ("2020-02-30T00:00", Some(1_583_020_800_000)),
            ("9999-12-31T23:59:59.999", Some(253_402_300_799_999)),
            ("2020-02-29", None),
            ("2020-13-01T00:00:00.000", None),
            ("xT", None),
        ] {
            assert_eq!(datetime(text).ok(), expected, "{text}");
        }
    }
}
