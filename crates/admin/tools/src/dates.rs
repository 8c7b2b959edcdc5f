//! Dates as Java prints them, in UTC.

use std::time::{SystemTime, UNIX_EPOCH};

/// Milliseconds since 1970.
pub fn now_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}

/// Formats a time using a Java SimpleDateFormat pattern. The pattern letters `yMdHhmsSa` are supported. Quoted text and
/// all other characters are copied unchanged. Two consecutive single quotes produce an apostrophe, both inside and
/// outside quoted text.
pub fn format(ms: i64, pattern: &str) -> String {
    let (year, month, day) = calendar::civil_from_days(ms.div_euclid(86_400_000));
    let of_day = ms.rem_euclid(86_400_000);
    let hour = of_day / 3_600_000;
    let mut out = String::new();
    let mut rest = pattern.chars().peekable();
    let mut is_quoted = false;
    while let Some(letter) = rest.next() {
        if letter == '\'' {
            match rest.next_if_eq(&'\'') {
                Some(apostrophe) => out.push(apostrophe),
                None => is_quoted = !is_quoted,
            }
            continue;
        }
        if is_quoted {
            out.push(letter);
            continue;
        }
        let mut width = 1;
        while rest.next_if_eq(&letter).is_some() {
            width += 1;
        }
        let value = match letter {
            'y' if width == 2 => year.rem_euclid(100),
            'y' => year,
            'M' => month.into(),
            'd' => day.into(),
            'H' => hour,
            'h' => (hour + 11) % 12 + 1,
            'm' => of_day / 60_000 % 60,
            's' => of_day / 1000 % 60,
            'S' => of_day % 1000,
            'a' => {
                out.push_str(if hour < 12 { "AM" } else { "PM" });
                continue;
            }
            other => {
                out.extend(std::iter::repeat_n(other, width));
                continue;
            }
        };
        out.push_str(&format!("{value:0width$}"));
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_have_the_format_of_java() {
        for (ms, pattern, text) in [
            (0, "yyyy-MM-dd HH:mm:ss:SSS", "1970-01-01 00:00:00:000"),
            (1_795_266_386_948, "yyyy-MM-dd HH:mm:ss:SSS", "2026-11-21 13:06:26:948"),
            (951_782_400_000, "dd.MM.yy", "29.02.00"),
            (1_795_266_386_948, "h 'o''clock' a", "1 o'clock PM"),
            (0, "''a'' '''h''' ''''", "'AM' 'h' ''"),
        ] {
            assert_eq!(format(ms, pattern), text);
        }
    }
}
