//! Writes a time by a pattern.

use super::calendar::{date_at, week_since, week_year, weekday, year_start};
use super::{DAY_MS, DateFormat, MONTHS, Piece, UTC_IN_WORDS, WEEKDAYS, is_numeric};

impl DateFormat {
    /// Whether the text has a fraction of a second that only Java reads correctly, such as `.5` for 5 ms.
    pub fn distorts_fraction(&self, time_ms: i64) -> bool {
        (1..100).contains(&time_ms.rem_euclid(1000))
            && (0..self.pieces.len()).any(|index| matches!(self.fraction_digits(index), Some(..3)))
    }

    /// The number of letters, if this piece is the fraction after the seconds.
    fn fraction_digits(&self, index: usize) -> Option<usize> {
        match self.pieces[..=index] {
            [.., Piece::Field('s', _), Piece::Literal('.' | ','), Piece::Field('S', count)] => Some(count),
            _ => None,
        }
    }

    /// The text for milliseconds since 1970.
    pub fn format(&self, time_ms: i64) -> String {
        self.format_with(time_ms, None)
    }

    /// With the nanoseconds beyond `time_ms`, `ss.SSSSSS` is a true fraction. Java writes `.000123` for 123 ms.
    pub fn format_with(&self, time_ms: i64, finer_nanos: Option<i64>) -> String {
        let day = time_ms.div_euclid(DAY_MS);
        let (year, month, day_of_month) = date_at(time_ms);
        let moment = Moment { day, year, month, day_of_month, ms: time_ms.rem_euclid(DAY_MS) };
        let mut text = String::new();
        for (index, piece) in self.pieces.iter().enumerate() {
            if let (Some(finer), Some(count @ 4..)) = (finer_nanos, self.fraction_digits(index)) {
                let digits = format!("{:03}{finer:06}", moment.ms % 1000);
                text.extend(digits.chars().chain(std::iter::repeat('0')).take(count));
                continue;
            }
            match *piece {
                Piece::Literal(literal) => text.push(literal),
                Piece::Field(letter, count) if is_numeric(letter, count) => {
                    let number = moment.number(letter, count);
                    let digits = number.unsigned_abs().to_string();
                    text.extend((number < 0).then_some('-'));
                    text.extend(std::iter::repeat_n('0', count.saturating_sub(digits.len())));
                    text.push_str(&digits);
                }
                Piece::Field(letter, count) => text.push_str(moment.word(letter, count)),
            }
        }
        text
    }
}

struct Moment {
    day: i64,
    year: i64,
    month: i64,
    day_of_month: i64,
    /// Since midnight.
    ms: i64,
}

impl Moment {
    fn number(&self, letter: char, count: usize) -> i64 {
        let hour = self.ms / 3_600_000;
        match letter {
            'y' | 'Y' => {
                let of_era = if self.year > 0 { self.year } else { 1 - self.year };
                let year = if letter == 'y' { of_era } else { week_year(self.day) };
                if count == 2 { year % 100 } else { year }
            }
            'M' | 'L' => self.month + 1,
            'w' => week_since(year_start(week_year(self.day)), self.day),
            'W' => week_since(self.day - self.day_of_month + 1, self.day),
            'D' => self.day - year_start(self.year) + 1,
            'd' => self.day_of_month,
            'F' => (self.day_of_month - 1) / 7 + 1,
            'u' => (weekday(self.day) + 6) % 7 + 1,
            'H' => hour,
            'k' => (hour + 23) % 24 + 1,
            'K' => hour % 12,
            'h' => (hour + 11) % 12 + 1,
            'm' => self.ms / 60_000 % 60,
            's' => self.ms / 1000 % 60,
            _ => self.ms % 1000,
        }
    }

    fn word(&self, letter: char, count: usize) -> &'static str {
        let shortened = |name: &'static str| if count >= 4 { name } else { &name[..3] };
        match letter {
            'G' if self.year > 0 => "AD",
            'G' => "BC",
            'M' | 'L' => shortened(MONTHS[self.month as usize]),
            'E' => shortened(WEEKDAYS[weekday(self.day) as usize]),
            'a' if self.ms < DAY_MS / 2 => "AM",
            'a' => "PM",
            'z' if count >= 4 => UTC_IN_WORDS,
            'z' => "UTC",
            'Z' => "+0000",
            _ => "Z",
        }
    }
}
