//! The ISO text of dates and times. PostgreSQL's years reach from 4713 BC to 5874897, beyond what libraries take.

const MICROS_PER_DAY: i128 = 86_400_000_000;
const DAYS_PER_400_YEARS: i64 = 146_097;
/// From 1 March of the year 0.
const DAYS_BEFORE_1970: i64 = 719_468;

/// A date or a timestamp. The last timestamps do not fit 64 bits when they count from 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    At(i128),
    Infinity,
    MinusInfinity,
}

/// The days since 1970 of `2020-01-02` or `0044-03-15 BC`.
pub fn date(text: &str) -> Option<Moment> {
    infinite(text).or_else(|| {
        let (text, is_bc) = era(text);
        Some(Moment::At(days(text, is_bc)?.into()))
    })
}

/// The microseconds since 1970 of `2020-01-02 03:04:05.6`. With an offset such as `+02`, they are in UTC.
pub fn timestamp(text: &str) -> Option<Moment> {
    infinite(text).or_else(|| {
        let (text, is_bc) = era(text);
        let (day, clock) = text.split_once(' ')?;
        let (micros, offset) = time(clock)?;
        let micros = i128::from(micros - i64::from(offset) * 1_000_000);
        Some(Moment::At(i128::from(days(day, is_bc)?) * MICROS_PER_DAY + micros))
    })
}

/// The microseconds since midnight of `03:04:05.6+02:30`, and the offset's seconds east of UTC.
pub fn time(text: &str) -> Option<(i64, i32)> {
    let (clock, zone) = text.split_at(text.find(['+', '-']).unwrap_or(text.len()));
    let (clock, fraction) = clock.split_once('.').unwrap_or((clock, "0"));
    let scale = 10i64.pow(6usize.checked_sub(fraction.len())? as u32);
    let micros = i64::from(seconds(clock)?) * 1_000_000 + i64::from(fraction.parse::<u32>().ok()?) * scale;
    let offset = match zone.split_at_checked(1) {
        Some(("-", zone)) => -seconds(zone)?,
        Some((_, zone)) => seconds(zone)?,
        None => 0,
    };
    Some((micros, offset))
}

/// The year, the month and the day of a day since 1970. The year 0 is 1 BC.
pub fn civil(days: i64) -> (i64, u8, u8) {
    let days = days.saturating_add(DAYS_BEFORE_1970);
    let (era, day) = (days.div_euclid(DAYS_PER_400_YEARS), days.rem_euclid(DAYS_PER_400_YEARS));
    let year = (day - day / 1460 + day / 36_524 - day / 146_096) / 365;
    let day = day - (365 * year + year / 4 - year / 100);
    let month = (5 * day + 2) / 153;
    (
        era * 400 + year + i64::from(month >= 10),
        ((month + 2) % 12 + 1) as u8,
        (day - (153 * month + 2) / 5 + 1) as u8,
    )
}

fn infinite(text: &str) -> Option<Moment> {
    match text {
        "infinity" => Some(Moment::Infinity),
        "-infinity" => Some(Moment::MinusInfinity),
        _ => None,
    }
}

fn era(text: &str) -> (&str, bool) {
    text.strip_suffix(" BC").map_or((text, false), |text| (text, true))
}

/// The years begin in March here, so that a leap day is the last day of its year.
fn days(text: &str, is_bc: bool) -> Option<i64> {
    let mut parts = text.splitn(3, '-').map(|part| part.parse::<u32>().ok().map(i64::from));
    let (year, month, day) = (parts.next()??, parts.next()??, parts.next()??);
    if !(1..=12).contains(&month) || !(1..=31).contains(&day) {
        return None;
    }
    let year = if is_bc { 1 - year } else { year } - i64::from(month <= 2);
    let (era, year) = (year.div_euclid(400), year.rem_euclid(400));
    let day = (153 * ((month + 9) % 12) + 2) / 5 + day - 1;
    Some(era * DAYS_PER_400_YEARS + year * 365 + year / 4 - year / 100 + day - DAYS_BEFORE_1970)
}

/// Reads `hh`, `hh:mm` or `hh:mm:ss`.
fn seconds(text: &str) -> Option<i32> {
    let parts = text.splitn(3, ':').zip([3600, 60, 1]);
    parts.map(|(part, unit)| Some(i32::from(part.parse::<u8>().ok()?) * unit)).sum()
}
