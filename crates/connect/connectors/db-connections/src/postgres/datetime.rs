//! The ISO text of dates and times. PostgreSQL's years reach from 4713 BC to 5874897, beyond what libraries take.

const MICROS_PER_DAY: i128 = 86_400_000_000;
/// The last day whose distance from 1 March of the year 0 fits 64 bits. `civil` saturates there.
const DAYS_MAX: i64 = i64::MAX - 719_468;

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
    let (year, month, day) = calendar::civil_from_days(days.min(DAYS_MAX));
    (year, month as u8, day as u8)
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

fn days(text: &str, is_bc: bool) -> Option<i64> {
    let mut parts = text.splitn(3, '-').map(|part| part.parse::<u32>().ok());
    let (year, month, day) = (i64::from(parts.next()??), parts.next()??, parts.next()??);
    if !(1..=12).contains(&month) || !(1..=31).contains(&day) {
        return None;
    }
    Some(calendar::days_from_civil(if is_bc { 1 - year } else { year }, month, day))
}

/// Reads `hh`, `hh:mm` or `hh:mm:ss`.
fn seconds(text: &str) -> Option<i32> {
    let parts = text.splitn(3, ':').zip([3600, 60, 1]);
    parts.map(|(part, unit)| Some(i32::from(part.parse::<u8>().ok()?) * unit)).sum()
}
