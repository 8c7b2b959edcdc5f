//! Turns the rows of a table into JSON objects, whose fields have the names in the header.

use std::collections::BTreeSet;

use serde_json::{Number, Value};

use super::fields::{Column, Fields};
use super::layout::{Layout, is_numeric, is_year};
use super::rows::{Cell, Dialect, Row};
use crate::error::excerpt;
use crate::text_reader::TextReader;
use crate::warnings::warn_once;
use crate::{Error, Import};

/// Calls `each` with the line on which a row begins, and its JSON.
pub fn read(
    text: &mut TextReader<'_>,
    import: &Import,
    each: &mut dyn FnMut(usize, String) -> Result<(), Error>,
) -> Result<(), Error> {
    let fields = Fields::of(import);
    let layout = Layout::find(text, &import.plan, &fields)?;
    layout.seek(text)?;
    let header = loop {
        match layout.dialect.next_row(text)? {
            Some(row) if row.width() > 0 => break row,
            Some(_) => {}
            None if import.plan.options.header_line.is_some() => {
                return Err(Error::input("the file ends before --header-line"));
            }
            None => return Ok(()),
        }
    };
    if layout.has_titles {
        warn_once!(
            import.warnings,
            "Line {} is taken for the header, and the lines above it are left out. --header-line names another line.",
            header.line
        );
    }
    let mut table =
        Table::new(&header, &fields, layout.dialect, import).map_err(|error| error.at(header.line))?;
    while let Some(row) = layout.dialect.next_row(text)? {
        if let [only] = row.cells.as_slice() {
            crate::sniff::check_complete(only.text.as_bytes()).map_err(|error| error.at(row.line))?;
        }
        if row.line == header.line + 1 && import.plan.options.header_line.is_none() {
            check_is_header(&header, &row)?;
        }
        if table.is_record(&row) {
            each(row.line, table.object(&row).map_err(|reason| Error::Input(reason).at(row.line))?)?;
        }
    }
    Ok(())
}

struct Table<'a> {
    import: &'a Import,
    dialect: Dialect,
    /// None for a column without a name.
    columns: Vec<Option<Column<'a>>>,
    /// The text that stands for null unless it has quotes.
    null: Option<&'a str>,
    /// Whether the first column has been taken for an index. Years are data, but an index can count up to them.
    has_index: bool,
}

impl<'a> Table<'a> {
    fn new(
        header: &'a Row,
        fields: &'a Fields,
        dialect: Dialect,
        import: &'a Import,
    ) -> Result<Table<'a>, Error> {
        let options = &import.plan.options;
        if options.header_line.is_none()
            && header.texts().any(|name| is_numeric(name) || name.parse::<Number>().is_ok())
        {
            warn_once!(
                import.warnings,
                "Line {} is taken for the names of the columns, although it has a number.",
                header.line
            );
        }
        let columns: Vec<_> = header.texts().map(|name| fields.column(name)).collect();
        let mut seen = BTreeSet::new();
        if let Some(column) = columns.iter().flatten().find(|column| !seen.insert(column.name)) {
            return Err(Error::Input(format!("two columns have the name {}", excerpt(column.name))));
        }
        if (options.time_zone.is_some() || options.epoch_unit.is_some())
            && !columns.iter().flatten().any(Column::is_timestamp)
        {
            warn_once!(
                import.warnings,
                "--time-zone and --epoch-unit have no effect, because no column is a timestamp of a schema."
            );
        }
        let null = options.null.as_deref().or(dialect.is_mysql.then_some("NULL"));
        Ok(Table { import, dialect, columns, null, has_index: false })
    }

    /// Spreadsheets write empty rows that mean nothing, and databases write the same for a row of nulls.
    fn is_record(&self, row: &Row) -> bool {
        if row.width() > 0 {
            return true;
        }
        if row.cells.len() < self.columns.len() {
            return false;
        }
        let is_meant = self.null.is_some() || self.columns.len() == 1 && row.cells[0].is_quoted;
        if !is_meant {
            warn_once!(
                self.import.warnings,
                "Rows with only empty cells, such as line {}, are left out. With --null '' they are records.",
                row.line
            );
        }
        is_meant
    }

    fn object(&mut self, row: &Row) -> Result<String, String> {
        let width = self.columns.len();
        if row.cells.len() < width || row.width() > width {
            let found = text::plural(row.cells.len(), "cell");
            let remedy = if row.width() > width {
                ". Put quotes around a cell that contains the delimiter, or name the --delimiter or the --header-line"
            } else {
                ""
            };
            return Err(format!("the row has {found}, and the header has {width}{remedy}"));
        }
        let mut members = Vec::new();
        for (index, cell) in row.cells[..width].iter().enumerate() {
            let Some(column) = &mut self.columns[index] else {
                self.check_unnamed(index, cell)?;
                continue;
            };
            let name = column.name;
            let value = if !cell.is_quoted && self.null == Some(cell.text.as_str()) {
                None
            } else {
                column.json(&cell.text, self.import).map_err(|reason| format!("column {name}: {reason}"))?
            };
            match value {
                Some(json) => {
                    members.push(format!("{}:{json}", Value::from(name)));
                    self.warn_of_other_dialect(cell, row.line);
                }
                None if column.needs_null => members.push(format!("{}:null", Value::from(name))),
                None => {}
            }
        }
        Ok(format!("{{{}}}", members.join(",")))
    }

    fn check_unnamed(&mut self, index: usize, cell: &Cell) -> Result<(), String> {
        let text = text::trim(&cell.text);
        if index == 0 && text.parse::<u64>().is_ok() && (self.has_index || !is_year(text)) {
            self.has_index = true;
            warn_once!(
                self.import.warnings,
                "The first column has no name, and is left out as the index of pandas or R. To keep it, name it in the header."
            );
        } else if !text.is_empty() {
            return Err(format!("column {} has a value, but no name in the header", index + 1));
        }
        Ok(())
    }

    fn warn_of_other_dialect(&self, cell: &Cell, line: usize) {
        let text = cell.text.as_str();
        if self.null.is_some() {
            return;
        }
        if !cell.is_quoted && matches!(text, "NULL" | "\\N") {
            warn_once!(
                self.import.warnings,
                "Line {line}: {text} is written as text. If it stands for null, add --null '{text}'."
            );
        }
        let has_escapes =
            || !cell.is_quoted && ["\\n", "\\t", "\\\\"].iter().any(|escape| text.contains(escape));
        let has_swallowed_rows = || text.contains('\n') && text.contains('\t');
        if self.dialect.delimiter == b'\t' && (has_escapes() || has_swallowed_rows()) {
            warn_once!(
                self.import.warnings,
                "Line {line} has backslashes or quotes that MySQL and MariaDB mean differently. For their output, add --format mysql."
            );
        }
    }
}

/// A file without a header would lose its first row. Numbers can be names too, so the evidence is an id that counts on in
/// the next row. pandas names a column 0.
fn check_is_header(header: &Row, next: &Row) -> Result<(), Error> {
    let id = |row: &Row| row.texts().next()?.parse::<u64>().ok();
    let counts_on = id(header)
        .zip(id(next))
        .is_some_and(|(first, second)| first > 0 && second.checked_sub(first) == Some(1));
    if counts_on && header.texts().nth(1).is_some_and(|name| !is_numeric(name)) {
        return Err(Error::Input(format!(
            "line {0} begins with an id, so it seems to be data. Add a header above it, or --header-line {0} if it is the header",
            header.line
        )));
    }
    Ok(())
}
