//! The value of a row in one column, and the order of such values.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::sync::Arc;

/// The value of a row in one column.
#[derive(Clone, Debug, PartialEq)]
pub enum Cell<'a> {
    /// The value is unknown.
    Empty,
    /// Yes or no.
    Flag(bool),
    /// A whole number.
    Integer(i64),
    /// A number with a fraction.
    Number(f64),
    /// A text, which may come from any user of the cluster.
    Text(Cow<'a, str>),
}

/// A field that can be a column.
pub trait ToCell {
    /// The value as a cell.
    fn to_cell(&self) -> Cell<'_>;
}

impl Cell<'_> {
    /// The cell in a form that `compare` orders as people expect: case does not count, and `t-9` precedes `t-10`.
    pub(super) fn into_sort_key(self) -> Cell<'static> {
        match self {
            Cell::Empty => Cell::Empty,
            Cell::Flag(flag) => Cell::Integer(flag.into()),
            Cell::Integer(number) => Cell::Integer(number),
            Cell::Number(number) => Cell::Number(number),
            Cell::Text(text) => Cell::Text(natural_key(&text).into()),
        }
    }

    /// Orders two sort keys. Unknown values come last in both directions.
    pub(super) fn compare(&self, other: &Cell<'_>, descends: bool) -> Ordering {
        let ascending = match (self, other) {
            (Cell::Integer(a), Cell::Integer(b)) => a.cmp(b),
            (Cell::Number(a), Cell::Number(b)) => a.total_cmp(b),
            (Cell::Text(a), Cell::Text(b)) => a.cmp(b),
            _ => return self.rank().cmp(&other.rank()),
        };
        if descends { ascending.reverse() } else { ascending }
    }

    fn rank(&self) -> u8 {
        match self {
            Cell::Flag(_) => 0,
            Cell::Integer(_) => 1,
            Cell::Number(_) => 2,
            Cell::Text(_) => 3,
            Cell::Empty => 4,
        }
    }

    /// The value as it is, without any escapes.
    pub(super) fn text(&self) -> Cow<'_, str> {
        match self {
            Cell::Empty => "".into(),
            Cell::Flag(flag) => flag.to_string().into(),
            Cell::Integer(number) => number.to_string().into(),
            Cell::Number(number) => number.to_string().into(),
            Cell::Text(text) => Cow::Borrowed(text),
        }
    }
}

/// The text in lower case, with the length of each run of digits before that run.
fn natural_key(text: &str) -> String {
    let mut key = String::with_capacity(text.len() + 4);
    let mut rest = text;
    while let Some(start) = rest.find(|c: char| c.is_ascii_digit()) {
        let (before, from_digits) = rest.split_at(start);
        let length = from_digits.bytes().take_while(u8::is_ascii_digit).count();
        let (digits, after) = from_digits.split_at(length);
        let digits = digits.trim_start_matches('0');
        key.push_str(before);
        key.extend(['0', char::from(digits.len().min(31) as u8)]);
        key.push_str(digits);
        rest = after;
    }
    key.push_str(rest);
    key.to_lowercase()
}

macro_rules! integers {
    ($($integer:ty),+) => {$(
        impl ToCell for $integer {
            fn to_cell(&self) -> Cell<'_> {
                Cell::Integer((*self as i128).min(i64::MAX.into()) as i64)
            }
        }
    )+};
}
integers!(i16, i32, i64, u16, u32, u64, usize);

macro_rules! texts {
    ($($text:ty),+) => {$(
        impl ToCell for $text {
            fn to_cell(&self) -> Cell<'_> {
                Cell::Text(Cow::Borrowed(self))
            }
        }
    )+};
}
texts!(&str, String, Arc<str>);

impl ToCell for bool {
    fn to_cell(&self) -> Cell<'_> {
        Cell::Flag(*self)
    }
}

impl ToCell for f64 {
    fn to_cell(&self) -> Cell<'_> {
        Cell::Number(*self)
    }
}

impl<T: ToCell> ToCell for Option<T> {
    fn to_cell(&self) -> Cell<'_> {
        self.as_ref().map_or(Cell::Empty, T::to_cell)
    }
}

/// The values with spaces between them.
impl<T: ToCell> ToCell for Vec<T> {
    fn to_cell(&self) -> Cell<'_> {
        let texts: Vec<String> = self.iter().map(|value| value.to_cell().text().into_owned()).collect();
        Cell::Text(texts.join(" ").into())
    }
}
