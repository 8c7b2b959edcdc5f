//! Reads numbers and dates as spreadsheets write them in different countries. `1.234` and `01/02/2026` have two meanings
//! each, so an option chooses one.

use jiff::civil::Date;
use jiff::fmt::strtime::BrokenDownTime;
use jiff::fmt::temporal::Pieces;

use super::layout::is_numeric;
use crate::options::DateOrder;

const DAY_FIRST: [&str; 3] = ["%d.%m.%Y", "%d/%m/%Y", "%d-%m-%Y"];
const MONTH_FIRST: [&str; 3] = ["%m/%d/%Y", "%m-%d-%Y", "%m.%d.%Y"];
const UNAMBIGUOUS: [&str; 9] = [
    "%Y/%m/%d",
    "%Y-%m-%d",
    "%Y.%m.%d",
    "%Y年%m月%d日",
    "%d %b %Y",
    "%d %B %Y",
    "%d-%b-%Y",
    "%b %d, %Y",
    "%B %d, %Y",
];
const TIMES: [&str; 4] = ["%I:%M:%S%.f %p", "%I:%M %p", "%H:%M:%S%.f", "%H:%M"];

/// The number with a decimal point and without groups of digits. Any other text stays as it is.
pub fn number(cell: &str, decimal_separator: Option<char>) -> Result<String, &'static str> {
    let is_separator = |character: char| ".,'’".contains(character) || character.is_whitespace();
    let cell = cell.replace('−', "-");
    if !is_numeric(&cell.replace(['e', 'E'], "")) {
        return Ok(cell);
    }
    let (whole, fraction) = match cell.split_once(decimal_separator.unwrap_or('.')) {
        Some((whole, fraction)) => (whole, Some(fraction)),
        None => (cell.as_str(), None),
    };
    let groups: Vec<&str> = whole.split(is_separator).collect();
    let is_regular = match groups[..] {
        _ if fraction.is_some_and(|fraction| fraction.contains(is_separator)) => false,
        [first, ref others @ ..] if !others.is_empty() => {
            let first = first.trim_start_matches(['-', '+']);
            decimal_separator.is_some()
                && (1..=3).contains(&first.len())
                && !first.starts_with('0')
                && others.iter().all(|group| group.len() == 3)
        }
        _ => true,
    };
    match (is_regular, decimal_separator) {
        (true, _) => {
            Ok(groups.concat() + &fraction.map(|fraction| format!(".{fraction}")).unwrap_or_default())
        }
        (false, None) => Err(
            "is not a number such as 1234.5. Add --decimal-separator , to read 1.234,5, or --decimal-separator . to read \
             1,234.5",
        ),
        (false, Some(',')) => Err("is not a number such as 1234,5 or 1.234,5"),
        (false, Some(_)) => Err("is not a number such as 1234.5 or 1,234.5"),
    }
}

/// The date, and the time after it, in the form of ISO 8601. Any other text stays as it is.
pub fn date(cell: &str, order: Option<DateOrder>) -> Result<String, &'static str> {
    if cell.parse::<f64>().is_ok() || Pieces::parse(cell).is_ok() {
        return Ok(cell.to_owned());
    }
    // Newer programs put a narrow space before AM and PM.
    let cell = cell.replace(char::is_whitespace, " ");
    let ordered: &[&str] = match order {
        Some(DateOrder::DayFirst) => &DAY_FIRST,
        Some(DateOrder::MonthFirst) => &MONTH_FIRST,
        None => &[],
    };
    let has_century = |(date, _): &(Date, &str)| date.year() >= 1000;
    let Some((date, rest)) = dates(ordered, &cell).chain(dates(&UNAMBIGUOUS, &cell)).find(has_century) else {
        return match dates(&DAY_FIRST, &cell).chain(dates(&MONTH_FIRST, &cell)).next() {
            None => Ok(cell.clone()),
            Some(found) if !has_century(&found) => Err("has no century. Write the year with four digits"),
            Some(_) if order.is_some() => Err("is no date in this --date-order"),
            Some(_) => {
                Err("is a local date. Add --date-order dmy if the day comes first, or --date-order mdy")
            }
        };
    };
    let rest = rest.trim_start_matches([' ', ',', 'T']);
    let time = TIMES.iter().find_map(|format| {
        let (parsed, length) = BrokenDownTime::parse_prefix(format, rest).ok()?;
        Some((parsed.to_time().ok()?, rest.get(length..)?.trim_start()))
    });
    Ok(match time {
        Some((time, offset)) => format!("{date} {time}{offset}"),
        None if rest.is_empty() => date.to_string(),
        None => cell.clone(),
    })
}

/// For each format that fits the start of the cell, the date and the text after it.
fn dates<'a>(formats: &'a [&str], cell: &'a str) -> impl Iterator<Item = (Date, &'a str)> {
    formats.iter().filter_map(move |format| {
        let (parsed, length) = BrokenDownTime::parse_prefix(format, cell).ok()?;
        let rest = cell.get(length..).filter(|rest| !rest.starts_with(|next: char| next.is_ascii_digit()))?;
        Some((parsed.to_date().ok()?, rest))
    })
}
