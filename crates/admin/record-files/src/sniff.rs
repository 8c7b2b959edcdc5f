//! Recognizes input of another format than the one in which it is being read.

use crate::csv::{self, Fields};
use crate::json_text::members;
use crate::warnings::warn_once;
use crate::{Error, Warnings};

/// Whether input with this start is a dump, even if jq has indented it or made it an array. None if more bytes are needed.
pub fn begins_dump(start: &[u8]) -> Option<bool> {
    let mut rest = start.strip_prefix("\u{feff}".as_bytes()).unwrap_or(start).trim_ascii_start();
    rest = rest.strip_prefix(b"[").unwrap_or(rest);
    for token in [&b"{"[..], b"\"barnabas_dump\""] {
        rest = rest.trim_ascii_start();
        match rest.strip_prefix(token) {
            Some(after) => rest = after,
            None if token.starts_with(rest) => return None,
            None => return Some(false),
        }
    }
    Some(true)
}

/// Refuses a first line that clearly begins another format. Its lines would be records that no program can read.
pub fn check_first_line(line: &[u8], fields: &Fields) -> Result<(), Error> {
    check_complete(line)?;
    let line = line.trim_ascii();
    if matches!(line, b"{" | b"[" | b"[{") {
        return Err(Error::input(
            "this is JSON that spans lines. Add --format json, or --format lines for one record per line",
        ));
    }
    let has_fields =
        |cells: Vec<String>| cells.iter().filter(|cell| fields.name_of(cell).is_some()).count() > 1;
    if !matches!(line.first(), Some(b'{' | b'[')) && csv::splits(line).any(has_fields) {
        return Err(Error::input("line 1 is a header of CSV. Add --format csv"));
    }
    Ok(())
}

/// Refuses the line with which the console ends a download that has failed.
pub fn check_complete(start: &[u8]) -> Result<(), Error> {
    if start.starts_with(b"ERROR: This file is incomplete") {
        return Err(Error::input("the download of this file has failed here. Download it again"));
    }
    Ok(())
}

/// Warns if two lines look like a header of plain names and a row of the same width.
pub fn warn_of_table(first: &[u8], second: &[u8], warnings: &Warnings) {
    let is_name = |cell: &String| {
        cell.starts_with(char::is_alphabetic)
            && cell.chars().all(|letter| letter.is_alphanumeric() || " _-".contains(letter))
    };
    let mut pairs = csv::splits(first).zip(csv::splits(second));
    if pairs.any(|(names, row)| names.len() > 1 && names.iter().all(is_name) && row.len() == names.len()) {
        warn_once!(
            warnings,
            "The input looks like CSV, but each line is written as it is, including the header. For JSON \
             objects, add --format csv. --format lines turns this warning off."
        );
    }
}

/// Warns if the value is a record with its position, as `consume`, the console, rpk and kcat export it.
pub fn warn_of_export(value: &[u8], warnings: &Warnings) {
    let Some(fields) = members(value) else { return };
    let has = |name: &str| fields.keys().any(|field| field.eq_ignore_ascii_case(name));
    let remedy = if has("barnabas_dump") {
        "use --format dump"
    } else if (has("partition") || has("partitionId"))
        && has("offset")
        && ["topic", "timestamp", "time", "key"].into_iter().any(has)
    {
        "export them as a dump, with the console's Download or with barnabas consume TOPIC --format dump"
    } else {
        return;
    };
    warn_once!(
        warnings,
        "The input looks like an export of records. Each whole object or row becomes a value: its key and headers \
         are not restored. To restore records, {remedy}"
    );
}
