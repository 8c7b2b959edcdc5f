//! Converts between dates and days since 1970-01-01, for what `jiff` does not have: years beyond ±9999, which
//! databases and Java's timestamps reach, and the Julian calendar, which Java uses before 1582.
//!
//! The year 0 is 1 BC. Months and days count from 1. No input overflows.
//! The algorithms are Howard Hinnant's `days_from_civil` and `civil_from_days`.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]
#![deny(missing_docs)]

#[cfg(test)]
mod tests;

/// 15 October 1582, in days since 1970.
pub const FIRST_GREGORIAN_DAY: i64 = -141_427;

/// The days since 1970 of a Gregorian date. See [`Calendar::days`].
pub fn days_from_civil(year: i64, month: u32, day: u32) -> i64 {
    Calendar::Gregorian.days(year, month.into(), day.into())
}

/// The Gregorian year, month and day of a day since 1970.
pub fn civil_from_days(days: i64) -> (i64, u32, u32) {
    Calendar::Gregorian.date(days)
}

/// A rule for leap years. Both calendars are proleptic: they also apply before their introduction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Calendar {
    /// Every fourth year is a leap year, except for three in 400 years.
    Gregorian,
    /// Every fourth year is a leap year.
    Julian,
}

impl Calendar {
    /// The calendar that Java's `GregorianCalendar` uses on a day since 1970.
    pub fn in_force_on(days: i128) -> Calendar {
        if days >= FIRST_GREGORIAN_DAY.into() { Calendar::Gregorian } else { Calendar::Julian }
    }

    /// The days since 1970 of a date, saturating at the limits of `i64`. A month or a day beyond its range carries
    /// over: month 13 is January of the next year, and day 0 is the last day of the previous month.
    pub fn days(self, year: i64, month: i64, day: i64) -> i64 {
        self.exact_days(year, month, day).clamp(i64::MIN.into(), i64::MAX.into()) as i64
    }

    /// Like [`Calendar::days`], in a type that holds every result.
    pub fn exact_days(self, year: i64, month: i64, day: i64) -> i128 {
        // Years start in March here, so that the leap day is the last day of its year. Whole years and whole cycles
        // are split off first, which keeps the slow divisions of 128 bits out of the path of each record.
        let months = month.rem_euclid(12) + 9;
        let years = year.rem_euclid(400) + month.div_euclid(12) + months / 12 - 1;
        let cycles = year.div_euclid(400) + years.div_euclid(400);
        let day_of_cycle = self.days_before_year(years.rem_euclid(400)) + days_before_month(months % 12);
        i128::from(cycles) * i128::from(self.cycle_days())
            + i128::from(day_of_cycle - self.days_before_1970() - 1)
            + i128::from(day)
    }

    /// The year, the month and the day of a day since 1970.
    pub fn date(self, days: i64) -> (i64, u32, u32) {
        let shifted = days.rem_euclid(self.cycle_days()) + self.days_before_1970();
        let cycles = days.div_euclid(self.cycle_days()) + shifted / self.cycle_days();
        let day_of_cycle = shifted % self.cycle_days();
        let year_of_cycle = match self {
            Calendar::Gregorian => {
                (day_of_cycle - day_of_cycle / 1460 + day_of_cycle / 36_524 - day_of_cycle / 146_096) / 365
            }
            Calendar::Julian => (4 * day_of_cycle + 3) / 1461,
        };
        let day_of_year = day_of_cycle - self.days_before_year(year_of_cycle);
        let months_since_march = (5 * day_of_year + 2) / 153;
        let year = cycles * 400 + year_of_cycle + months_since_march / 10;
        let month = (months_since_march + 2) % 12 + 1;
        let day = day_of_year - days_before_month(months_since_march) + 1;
        (year, month as u32, day as u32)
    }

    /// The days of a cycle of 400 years, after which the calendar repeats.
    fn cycle_days(self) -> i64 {
        match self {
            Calendar::Gregorian => 146_097,
            Calendar::Julian => 146_100,
        }
    }

    /// The days from this calendar's 1 March of the year 0 to the Gregorian 1970-01-01.
    fn days_before_1970(self) -> i64 {
        match self {
            Calendar::Gregorian => 719_468,
            Calendar::Julian => 719_470,
        }
    }

    /// The days from the start of a cycle to 1 March of one of its years, 0 to 399.
    fn days_before_year(self, year: i64) -> i64 {
        match self {
            Calendar::Gregorian => 365 * year + year / 4 - year / 100,
            Calendar::Julian => 365 * year + year / 4,
        }
    }
}

/// The days from 1 March to the start of a later month. From March on, each five months have 153 days.
fn days_before_month(months_since_march: i64) -> i64 {
    (153 * months_since_march + 2) / 5
}
