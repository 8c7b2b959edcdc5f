//! What all lists of the console have in common: search, order, pages and the export as CSV.
//!
//! A handler takes `Params<ListQuery>`, builds its rows in their default order, and returns `query.answer(name, rows)`.
//! `columns!` names the fields of a row that can be searched, sorted and exported.

mod cell;
mod export;

use std::collections::HashSet;

use axum::Json;
use axum::response::{IntoResponse, Response};
use gateway::ApiError;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use utoipa::{IntoParams, ToSchema};

pub use cell::{Cell, ToCell};
pub(crate) use export::inert;

const PAGE_SIZE: usize = 50;
const PAGE_SIZE_MAX: usize = 1000;
const SEARCH_BYTES_MAX: usize = 1000;

/// A row of a list. `columns!` implements it.
pub trait Row: Serialize {
    /// The names of the columns, in the order of the CSV file.
    const COLUMNS: &[&str];

    /// The value in one of `COLUMNS`.
    fn cell(&self, column: &str) -> Cell<'_>;
}

/// Rows of any type, so that search, order and export are compiled once.
trait Table {
    fn columns(&self) -> &'static [&'static str];
    fn row_count(&self) -> usize;
    fn cell(&self, row: usize, column: &str) -> Cell<'_>;
}

impl<R: Row> Table for Vec<R> {
    fn columns(&self) -> &'static [&'static str] {
        R::COLUMNS
    }

    fn row_count(&self) -> usize {
        self.len()
    }

    fn cell(&self, row: usize, column: &str) -> Cell<'_> {
        self[row].cell(column)
    }
}

/// Implements `Row` from fields whose types have `ToCell`: `columns!(UserRow: name, mechanisms)`.
#[macro_export]
macro_rules! columns {
    ($row:ty: $($field:ident),+ $(,)?) => {
        impl $crate::list::Row for $row {
            const COLUMNS: &[&str] = &[$(stringify!($field)),+];

            fn cell(&self, column: &str) -> $crate::list::Cell<'_> {
                match column {
                    $(stringify!($field) => $crate::list::ToCell::to_cell(&self.$field),)+
                    _ => $crate::list::Cell::Empty,
                }
            }
        }
    };
}

/// The query string of a list.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ListQuery {
    /// Keeps the rows whose texts contain all these words, in any case.
    pub search: Option<String>,
    /// The column to sort by. `-name` descends.
    pub sort: Option<String>,
    /// The page, from 1.
    pub page: Option<usize>,
    /// The rows on a page: 50 unless given, at most 1000.
    pub page_size: Option<usize>,
    /// `csv` returns all rows that match as a file.
    pub format: Option<String>,
    /// Reads the cluster again before the response.
    #[serde(default)]
    pub fresh: bool,
}

/// One page of a list.
#[derive(Debug, Serialize, ToSchema)]
pub struct List<R> {
    /// The rows of the page.
    pub items: Vec<R>,
    /// The rows that match, on all pages.
    pub total: usize,
    /// True while metrics are still loading.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub loading: bool,
}

/// The response to a `ListQuery`: a page as JSON, or a CSV file.
#[derive(Debug, Serialize)]
pub struct Answer<R> {
    #[serde(flatten)]
    list: List<R>,
    #[serde(flatten)]
    more: Map<String, Value>,
    #[serde(skip)]
    file_name: Option<&'static str>,
}

impl ListQuery {
    /// Whether the caller wants a CSV file.
    pub fn is_export(&self) -> bool {
        self.format.as_deref().is_some_and(|format| format.eq_ignore_ascii_case("csv"))
    }

    /// Searches, sorts and pages the rows. Equal rows keep their order. A CSV file is called `name`.csv.
    pub fn answer<R: Row>(&self, name: &'static str, rows: Vec<R>) -> Result<Answer<R>, ApiError> {
        let (selected, total) = self.select(&rows)?;
        let mut slots = Vec::with_capacity(rows.len());
        for row in rows {
            slots.push(Some(row));
        }
        let mut items = Vec::with_capacity(selected.len());
        for index in selected {
            items.push(slots[index].take().expect("each row is selected once"));
        }
        let list = List { items, total, loading: false };
        Ok(Answer { list, more: Map::new(), file_name: self.is_export().then_some(name) })
    }

    /// The indexes of the rows of the response, in their order, and the number of rows that match.
    fn select(&self, table: &dyn Table) -> Result<(Vec<usize>, usize), ApiError> {
        let (page, page_size) = self.checked_page()?;
        let words = words(self.search.as_deref().unwrap_or_default())?;
        let mut rows: Vec<usize> = (0..table.row_count()).collect();
        if !words.is_empty() {
            rows.retain(|&row| has_words(table, row, &words));
        }
        if let Some(order) = self.sort.as_deref().filter(|order| !order.is_empty()) {
            sort(table, &mut rows, order)?;
        }
        let total = rows.len();
        if !self.is_export() {
            rows = rows.into_iter().skip((page - 1).saturating_mul(page_size)).take(page_size).collect();
        }
        Ok((rows, total))
    }

    /// For a list whose other columns are filled only for the rows of the answer.
    pub fn sorts_only_by(&self, column: &str) -> Result<(), ApiError> {
        match self.sort.as_deref().map(|order| order.trim_start_matches('-')) {
            Some(other) if !other.is_empty() && other != column => {
                Err(ApiError::bad_request(format!("sort must be {column} or -{column}.")))
            }
            _ => Ok(()),
        }
    }

    fn checked_page(&self) -> Result<(usize, usize), ApiError> {
        if !self.is_export() && self.format.as_deref().is_some_and(|name| !name.eq_ignore_ascii_case("json"))
        {
            return Err(ApiError::bad_request("format must be json or csv."));
        }
        match (self.page.unwrap_or(1), self.page_size.unwrap_or(PAGE_SIZE)) {
            (0, _) => Err(ApiError::bad_request("page must be 1 or more.")),
            (page, page_size @ 1..=PAGE_SIZE_MAX) => Ok((page, page_size)),
            _ => Err(ApiError::bad_request(format!(
                "page_size must be from 1 to {PAGE_SIZE_MAX}. Use format=csv to get all rows."
            ))),
        }
    }
}

/// The words of a search, in lower case.
pub(crate) fn words(search: &str) -> Result<Vec<String>, ApiError> {
    if search.len() > SEARCH_BYTES_MAX {
        return Err(ApiError::bad_request(format!("A search may have at most {SEARCH_BYTES_MAX} bytes.")));
    }
    let mut words: Vec<String> = search.split_whitespace().map(str::to_lowercase).collect();
    // Each word is looked for in each row.
    let mut seen = HashSet::new();
    words.retain(|word| seen.insert(word.clone()));
    Ok(words)
}

/// The search covers all texts, and the first column even if it is a number, because that column names the row.
fn has_words(table: &dyn Table, row: usize, words: &[String]) -> bool {
    let mut texts = String::new();
    for (index, column) in table.columns().iter().enumerate() {
        match table.cell(row, column) {
            Cell::Text(text) => texts.push_str(&text),
            Cell::Integer(number) if index == 0 => texts.push_str(&number.to_string()),
            _ => continue,
        }
        texts.push('\n');
    }
    let texts = texts.to_lowercase();
    words.iter().all(|word| texts.contains(word))
}

fn sort(table: &dyn Table, rows: &mut Vec<usize>, order: &str) -> Result<(), ApiError> {
    let (column, descends) = order.strip_prefix('-').map_or((order, false), |column| (column, true));
    if !table.columns().contains(&column) {
        let columns = table.columns().join(", ");
        return Err(ApiError::bad_request(format!(
            "sort must be one of {columns}, with - before it to descend."
        )));
    }
    let mut keyed: Vec<_> =
        rows.drain(..).map(|row| (table.cell(row, column).into_sort_key(), row)).collect();
    keyed.sort_by(|(a, _), (b, _)| a.compare(b, descends));
    rows.extend(keyed.into_iter().map(|(_, row)| row));
    Ok(())
}

impl<R> Answer<R> {
    /// The rows of the page, or all rows of a CSV file.
    pub fn rows_mut(&mut self) -> &mut [R] {
        &mut self.list.items
    }

    /// Tells the caller that figures are still loading.
    pub fn loading(mut self, loading: bool) -> Answer<R> {
        self.list.loading = loading;
        self
    }

    /// Tells the caller why rows may be missing. A CSV file has no place for that, so it is refused.
    pub fn omitting(self, omission: Option<&str>) -> Result<Answer<R>, ApiError> {
        match omission {
            None => Ok(self),
            Some(omission) if self.file_name.is_some() => Err(ApiError::new(503, omission)),
            Some(omission) => Ok(self.with("omission", omission).with("is_incomplete", true)),
        }
    }

    /// Adds a field beside `items` and `total`. A CSV file does not have it.
    pub fn with(mut self, name: &str, value: impl Into<Value>) -> Answer<R> {
        self.more.insert(name.to_owned(), value.into());
        self
    }
}

impl<R: Row> IntoResponse for Answer<R> {
    fn into_response(self) -> Response {
        match self.file_name {
            Some(name) => export::response(name, &self.list.items),
            None => Json(self).into_response(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Serialize)]
    struct Fruit {
        name: &'static str,
        weight: Option<i64>,
    }
    columns!(Fruit: name, weight);

    fn names(query: &str) -> Result<(String, usize), String> {
        let uri = format!("/?{query}").parse().unwrap();
        let query = axum::extract::Query::<ListQuery>::try_from_uri(&uri).unwrap();
        let rows = [("pear-10", Some(3)), ("Plum", None), ("apple", Some(20)), ("pear-9", Some(3))];
        let rows = rows.map(|(name, weight)| Fruit { name, weight }).into();
        let list = query.answer("fruit", rows).map_err(|error| error.message)?.list;
        Ok((list.items.iter().map(|row| row.name).collect::<Vec<_>>().join(" "), list.total))
    }

    #[test]
    fn rows_are_searched_sorted_and_paged() {
        for (query, expected, total) in [
            ("", "pear-10 Plum apple pear-9", 4),
            ("sort=name", "apple pear-9 pear-10 Plum", 4),
            ("sort=weight", "pear-10 pear-9 apple Plum", 4),
            ("sort=-weight", "apple pear-10 pear-9 Plum", 4),
            ("search=PL", "Plum apple", 2),
            ("search=9+pear", "pear-9", 1),
            ("sort=name&page=2&page_size=3", "Plum", 4),
            ("page=18446744073709551615", "", 4),
            ("format=CSV&page_size=1&search=pear", "pear-10 pear-9", 2),
        ] {
            assert_eq!(names(query), Ok((expected.to_owned(), total)), "{query}");
        }
    }

    #[test]
    fn a_bad_query_gets_the_allowed_values() {
        for (query, expected) in [
            ("sort=colour", "one of name, weight"),
            ("page=0", "1 or more"),
            ("page_size=0", "1 to 1000"),
            ("page_size=1001", "1 to 1000"),
            ("format=xml", "json or csv"),
        ] {
            assert!(names(query).unwrap_err().contains(expected), "{query}");
        }
    }
}
