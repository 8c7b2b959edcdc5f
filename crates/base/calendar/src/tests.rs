//! Compares the Gregorian calendar with jiff where jiff has the year, and checks round trips beyond that.

use jiff::civil::date;
use platform::Random;

use super::Calendar::{Gregorian, Julian};
use super::*;

#[test]
fn gregorian_dates_agree_with_jiff() {
    let mut random = Random::new(1582);
    for _ in 0..20_000 {
        let year = random.below(19_999) as i16 - 9999;
        let month = random.below(12) as i8 + 1;
        let last = date(year, month, 1).days_in_month();
        for day in [1, random.below(last as u64) as i8 + 1, last] {
            let expected = date(year, month, day);
            let days = expected.duration_since(date(1970, 1, 1)).as_hours() / 24;
            let civil = (i64::from(year), month as u32, day as u32);
            assert_eq!(days_from_civil(civil.0, civil.1, civil.2), days, "{expected}");
            assert_eq!(civil_from_days(days), civil, "{expected}");
        }
    }
}

#[test]
fn every_day_makes_a_round_trip() {
    let mut random = Random::new(1970);
    // Each range is a whole cycle.
    let extremes = (i64::MIN..=i64::MIN + 146_100).chain(i64::MAX - 146_100..=i64::MAX);
    let others = (0..20_000).map(|_| random.next_u64() as i64 >> random.below(64));
    for days in extremes.chain(others) {
        for calendar in [Gregorian, Julian] {
            let (year, month, day) = calendar.date(days);
            assert!((1..=12).contains(&month) && (1..=31).contains(&day), "{calendar:?} {days}");
            assert_eq!(calendar.exact_days(year, month.into(), day.into()), days.into(), "{calendar:?}");
        }
    }
}

#[test]
fn the_gregorian_calendar_follows_the_julian_in_october_1582() {
    assert_eq!(Gregorian.date(FIRST_GREGORIAN_DAY), (1582, 10, 15));
    assert_eq!(Julian.date(FIRST_GREGORIAN_DAY - 1), (1582, 10, 4));
    assert_eq!(Calendar::in_force_on(FIRST_GREGORIAN_DAY.into()), Gregorian);
    assert_eq!(Calendar::in_force_on((FIRST_GREGORIAN_DAY - 1).into()), Julian);
}

#[test]
fn only_the_julian_calendar_has_a_leap_day_in_1500() {
    assert_eq!(Julian.date(Julian.days(1500, 2, 29)), (1500, 2, 29));
    assert_eq!(Gregorian.date(Gregorian.days(1500, 2, 29)), (1500, 3, 1));
}

#[test]
fn months_and_days_carry_over() {
    for ((year, month, day), expected) in [
        ((2019, 13, 1), (2020, 1, 1)),
        ((2020, 0, 1), (2019, 12, 1)),
        ((2020, -12, 1), (2018, 12, 1)),
        ((2020, 3, 0), (2020, 2, 29)),
        ((2021, 2, 31), (2021, 3, 3)),
    ] {
        assert_eq!(Gregorian.date(Gregorian.days(year, month, day)), expected);
    }
}

#[test]
fn days_saturate() {
    for calendar in [Gregorian, Julian] {
        assert_eq!(calendar.days(i64::MAX, i64::MAX, i64::MAX), i64::MAX);
        assert_eq!(calendar.days(i64::MIN, i64::MIN, i64::MIN), i64::MIN);
    }
}
