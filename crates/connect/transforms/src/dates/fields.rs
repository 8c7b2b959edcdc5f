//! The fields that a text has given, and the time that they stand for. A field outside its range carries over into the
//! next larger one. If fields contradict each other, the combination that was completed last counts.

use super::DAY_MS;
use super::calendar::{date_at, day_in_month, on_or_before};

#[derive(Clone, Copy, PartialEq)]
pub enum Field {
    /// 0 is BC, and 1 is AD.
    Era,
    Year,
    WeekYear,
    Month,
    WeekOfYear,
    WeekOfMonth,
    DayOfYear,
    DayOfMonth,
    /// The how-manyth of its weekday in the month.
    WeekdayInMonth,
    Weekday,
    /// 0 is AM, and 1 is PM.
    HalfOfDay,
    HourOfHalf,
    Hour,
    Minute,
    Second,
    Millisecond,
    ZoneMinutes,
}
use Field::*;

#[derive(Default)]
pub struct Fields {
    /// For each field its place in the text, which is 0 if it is missing, and its value.
    given: [(usize, i64); ZoneMinutes as usize + 1],
    count: usize,
}

impl Fields {
    pub fn set(&mut self, field: Field, value: i64) {
        self.count += 1;
        self.given[field as usize] = (self.count, value);
    }

    pub fn add(&mut self, field: Field, amount: i64) {
        self.given[field as usize].1 += amount;
    }

    fn place(&self, field: Field) -> usize {
        self.given[field as usize].0
    }

    fn or(&self, field: Field, default: i64) -> i64 {
        if self.place(field) == 0 { default } else { self.given[field as usize].1 }
    }

    /// The place at which both fields are known, or 0.
    fn completed(&self, one: Field, other: Field) -> usize {
        let places = (self.place(one), self.place(other));
        if places.0 == 0 || places.1 == 0 { 0 } else { places.0.max(places.1) }
    }

    /// Milliseconds since 1970. They wrap around, as in Java.
    pub fn time_ms(&self) -> i64 {
        let by_half = match self.completed(HourOfHalf, HalfOfDay) {
            0 if self.place(Hour) > 0 => 0,
            _ => self.place(HourOfHalf).max(self.place(HalfOfDay)),
        };
        let hour = match by_half > self.place(Hour) {
            true => self.or(HourOfHalf, 0) + 12 * self.or(HalfOfDay, 0),
            false => self.or(Hour, 0),
        };
        let minutes = hour * 60 + self.or(Minute, 0) - self.or(ZoneMinutes, 0);
        let ms = (minutes * 60 + self.or(Second, 0)) * 1000 + self.or(Millisecond, 0);
        self.day(ms.div_euclid(DAY_MS)).wrapping_mul(DAY_MS).wrapping_add(ms.rem_euclid(DAY_MS))
    }

    /// Whether the month has the day that the text names.
    pub fn has_real_day(&self) -> bool {
        self.place(DayOfMonth) == 0 || date_at(self.day(0).wrapping_mul(DAY_MS)).2 == self.or(DayOfMonth, 1)
    }

    /// The field that selects the day.
    fn leading(&self) -> Field {
        let with_weekday = |field| (field, self.completed(field, Weekday));
        let alone = |field| (field, self.place(field));
        let last = |candidates: &[(Field, usize)]| {
            let known = candidates.iter().filter(|(_, place)| *place > 0);
            known.max_by_key(|(field, place)| (*place, self.place(*field))).map(|(field, _)| *field)
        };
        let weeks = [WeekOfMonth, WeekdayInMonth, WeekOfYear];
        last(&[&weeks.map(with_weekday)[..], &[alone(DayOfMonth), alone(DayOfYear)]].concat())
            .or_else(|| last(&weeks.map(alone)))
            .unwrap_or(if self.place(Weekday) > 0 { WeekdayInMonth } else { DayOfMonth })
    }

    fn day(&self, carried: i64) -> i64 {
        let (year, leading) = match self.place(WeekYear) > self.place(Year) {
            true => (self.or(WeekYear, 1970), WeekOfYear),
            false if self.or(Era, 1) == 0 => (1 - self.or(Year, 1970), self.leading()),
            false => (self.or(Year, 1970), self.leading()),
        };
        let month = if matches!(leading, WeekOfYear | DayOfYear) { 0 } else { self.or(Month, 0) };
        let (number, weekday) = (self.or(leading, 1), self.or(Weekday, 0));
        day_in_month(year, month, |first, next_month| {
            carried
                + match leading {
                    WeekOfYear | WeekOfMonth => {
                        on_or_before(first, 0) + weekday.rem_euclid(7) + 7 * (number - 1)
                    }
                    WeekdayInMonth if number >= 0 => on_or_before(first + 7 * number - 1, weekday),
                    WeekdayInMonth => on_or_before(next_month + 7 * (number + 1) - 1, weekday),
                    _ => first + number - 1,
                }
        })
    }
}
