//! Joda-Time's patterns, with English names. They are not those of `SimpleDateFormat`: `Y` is the year and not the year
//! of the week, `x` and `e` exist, and weeks follow ISO 8601.

use jiff::ZonedDateTime;

const LETTERS: &str = "GCYxweEyDMdaKhHkmsSzZ";

#[derive(Clone)]
enum Part {
    Literal(char),
    /// A letter, and how often it is repeated.
    Field(char, usize),
}

#[derive(Clone)]
pub struct Pattern(Vec<Part>);

impl Pattern {
    /// The error is a character that a pattern cannot have outside quotes.
    pub fn new(pattern: &str) -> Result<Pattern, char> {
        let (mut parts, mut is_quoted, mut rest) = (Vec::new(), false, pattern.chars().peekable());
        while let Some(next) = rest.next() {
            match next {
                '\'' if rest.next_if_eq(&'\'').is_some() => parts.push(Part::Literal('\'')),
                '\'' => is_quoted = !is_quoted,
                _ if next.is_control() => return Err(next),
                _ if is_quoted || !next.is_ascii_alphabetic() => parts.push(Part::Literal(next)),
                _ if LETTERS.contains(next) => {
                    let repeats = std::iter::from_fn(|| rest.next_if_eq(&next)).take(100).count();
                    parts.push(Part::Field(next, 1 + repeats));
                }
                _ => return Err(next),
            }
        }
        Ok(Pattern(parts))
    }

    /// Whether the text depends on the language.
    pub fn has_words(&self) -> bool {
        self.0.iter().any(|part| matches!(part, Part::Field('G' | 'E' | 'a', _) | Part::Field('M', 3..)))
    }

    pub fn format(&self, time: &ZonedDateTime) -> String {
        let text = |part: &Part| match *part {
            Part::Literal(literal) => literal.to_string(),
            Part::Field(letter, count) => word(time, letter, count)
                .unwrap_or_else(|| format!("{:0count$}", number(time, letter, count))),
        };
        self.0.iter().map(text).collect()
    }
}

fn word(time: &ZonedDateTime, letter: char, count: usize) -> Option<String> {
    let directive = match (letter, count) {
        ('G', _) => return Some(if time.year() > 0 { "AD" } else { "BC" }.to_owned()),
        ('S', _) => {
            return Some(
                format!("{:03}", time.millisecond()).chars().chain(['0'; 101]).take(count).collect(),
            );
        }
        ('M', 3) => "%b",
        ('M', 4..) => "%B",
        ('E', ..4) => "%a",
        ('E', _) => "%A",
        ('a', _) => "%p",
        ('z', _) => "%Z",
        ('Z', 1) => "%z",
        ('Z', 2) => "%:z",
        ('Z', _) => "%:Q",
        _ => return None,
    };
    jiff::fmt::strtime::format(directive, time).ok()
}

fn number(time: &ZonedDateTime, letter: char, count: usize) -> i16 {
    let year = |year: i16| if count == 2 { year.rem_euclid(100) } else { year };
    let hour = i16::from(time.hour());
    match letter {
        'C' => time.year() / 100,
        'Y' | 'y' => year(time.year()),
        'x' => year(time.date().iso_week_date().year()),
        'w' => time.date().iso_week_date().week().into(),
        'e' => time.weekday().to_monday_one_offset().into(),
        'D' => time.day_of_year(),
        'M' => time.month().into(),
        'd' => time.day().into(),
        'K' => hour % 12,
        'h' => (hour + 11) % 12 + 1,
        'H' => hour,
        'k' => (hour + 23) % 24 + 1,
        'm' => time.minute().into(),
        _ => time.second().into(),
    }
}
