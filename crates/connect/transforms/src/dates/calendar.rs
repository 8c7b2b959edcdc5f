//! Days since 1970 in Java's calendar, which is Julian before 15 October 1582 and Gregorian from then on.
//! The year 0 is 1 BC. Months count from 0, and weekdays from Sunday as 0.

use calendar::{Calendar, FIRST_GREGORIAN_DAY};
use connect_api::java::{Civil, DAY_MS};

/// The day that `find` gives in the calendar that is valid on that day. `find` gets the first day of the month and
/// that of the next. A month outside 0 to 11 moves the year.
pub fn day_in_month(year: i64, month: i64, find: impl Fn(i64, i64) -> i64) -> i64 {
    let day = |calendar: Calendar| find(calendar.days(year, month + 1, 1), calendar.days(year, month + 2, 1));
    let gregorian = day(Calendar::Gregorian);
    if gregorian >= FIRST_GREGORIAN_DAY { gregorian } else { day(Calendar::Julian) }
}

pub fn year_start(year: i64) -> i64 {
    day_in_month(year, 0, |first, _| first)
}

/// The year, the month and the day of the month at these milliseconds since 1970.
pub fn date_at(time_ms: i64) -> (i64, i64, i64) {
    let civil = Civil::at(time_ms);
    (civil.year, civil.month - 1, civil.day)
}

pub fn weekday(day: i64) -> i64 {
    (day + 4).rem_euclid(7)
}

/// The last day up to `day` that has this weekday.
pub fn on_or_before(day: i64, wanted_weekday: i64) -> i64 {
    day - (weekday(day) - wanted_weekday).rem_euclid(7)
}

/// The number of the week of `day`, if week 1 contains `first`.
pub fn week_since(first: i64, day: i64) -> i64 {
    (day - on_or_before(first, 0)).div_euclid(7) + 1
}

/// The year that the week of this day belongs to, which is that of its Saturday.
pub fn week_year(day: i64) -> i64 {
    date_at((on_or_before(day, 0) + 6).saturating_mul(DAY_MS)).0
}
