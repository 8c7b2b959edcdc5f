//! Checks that the first row of a table is a header. `COPY` and `INTO OUTFILE` write none, and their first record would
//! be lost.

use barnabas_schema_client::Guid;
use jiff::fmt::temporal::Pieces;

use super::Fields;
use super::layout::{is_numeric, is_year};
use super::rows::Row;
use crate::error::excerpt;
use crate::warnings::warn_once;
use crate::{Error, Import};

/// Returns whether the row is certainly a header. Otherwise [`compare`] must follow.
pub fn check(header: &Row, has_titles: bool, fields: &Fields, import: &Import) -> Result<bool, Error> {
    let options = &import.plan.options;
    let is_key_field =
        |name: &str| options.key_field.as_ref().is_some_and(|key| key.eq_ignore_ascii_case(name));
    if options.header_line.is_some()
        || header.texts().any(|name| fields.name_of(name).is_some() || is_key_field(name))
        || has_titles && header.texts().all(is_year)
    {
        return Ok(true);
    }
    if fields.are_several() {
        return Err(refusal(header, "names no field of the schema"));
    }
    match header.texts().position(is_value) {
        Some(index) => Err(refusal(header, &format!("has a value in column {}", index + 1))),
        None => Ok(false),
    }
}

/// Compares a header of words with the row below it.
pub fn compare(header: &Row, next: &Row, import: &Import) -> Result<(), Error> {
    let is_alike = |(name, cell): (&str, &str)| !name.is_empty() && pattern(name) == pattern(cell);
    if let Some(index) = header.texts().zip(next.texts()).position(is_alike) {
        return Err(refusal(header, &format!("looks like line {} in column {}", next.line, index + 1)));
    }
    let names = excerpt(&Vec::from_iter(header.texts()).join(", "));
    if next.texts().any(is_value) {
        // This is what most files with a header look like, so a warning would be a false alarm.
        _ = import.guessed_header.set(names);
    } else {
        warn_once!(
            import.warnings,
            "Line {0} is taken for the names of the columns: {1}. If it is data, name them with --columns. \
             --header-line {0} turns this warning off.",
            header.line,
            names
        );
    }
    Ok(())
}

/// Refuses a first row that repeats the names in `--columns`.
pub fn check_is_data(first: &Row, import: &Import) -> Result<(), Error> {
    let names = import.plan.columns().unwrap_or_default();
    let is_name =
        |(name, cell): (&&str, &str)| name.is_empty() || name.eq_ignore_ascii_case(text::trim(cell));
    if import.plan.options.skip > 0 || !names.iter().zip(first.texts()).all(is_name) {
        return Ok(());
    }
    Err(Error::Input(format!(
        "line {0} has the names in --columns, so it seems to be a header. To leave it out, add --header-line {0}",
        first.line
    )))
}

fn refusal(header: &Row, sign: &str) -> Error {
    Error::Input(format!(
        "line {0} {sign}, so it seems to be data and no header. Name the columns, as in --columns id,name, or add \
         --header-line {0} if it is the header",
        header.line
    ))
}

/// Whether a text is hardly the name of a column.
fn is_value(text: &str) -> bool {
    let text = text.trim_matches(' ');
    let is_address = text.split_once('@').is_some_and(|(user, host)| !user.is_empty() && host.contains('.'));
    is_numeric(text)
        || text.parse::<f64>().is_ok_and(f64::is_finite)
        || is_address
        || text.contains("://")
        || ["true", "false", "\\N"].iter().any(|word| word.eq_ignore_ascii_case(text))
        || text == "NULL"
        || text.parse::<Guid>().is_ok()
        || Pieces::parse(text).is_ok()
}

/// The same for ids such as `A-17` and `A-204`.
fn pattern(text: &str) -> Vec<char> {
    let mut characters =
        Vec::from_iter(text.chars().map(|found| if found.is_ascii_digit() { '0' } else { found }));
    characters.dedup_by(|second, first| [*first, *second] == ['0'; 2]);
    characters
}
