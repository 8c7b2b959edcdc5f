//! Turns the rows of a table into JSON objects, whose fields have the names in the header.

use std::collections::BTreeSet;

use serde_json::Value;

use super::fields::{Column, Fields};
use super::header;
use super::layout::Layout;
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
    let mut header = None;
    let mut checks_first_record = true;
    if import.plan.options.columns.is_none() || import.plan.options.header_line.is_some() {
        let Some(row) = read_header(text, &layout, import)? else { return Ok(()) };
        checks_first_record = !header::check(&row, layout.has_titles, &fields, import)?;
        header = Some(row);
    }
    let mut table = Table::new(header.as_ref(), &fields, layout.dialect, import)?;
    while let Some(row) = layout.dialect.next_row(text)? {
        if let [only] = row.cells.as_slice() {
            crate::sniff::check_complete(only.text.as_bytes()).map_err(|error| error.at(row.line))?;
        }
        if !table.is_record(&row) {
            continue;
        }
        if std::mem::take(&mut checks_first_record) {
            match &header {
                Some(header) => header::compare(header, &row, import)?,
                None => header::check_is_data(&row, import)?,
            }
        }
        each(row.line, table.object(&row).map_err(|reason| Error::Input(reason).at(row.line))?)?;
    }
    if table.last_index.is_some() {
        warn_once!(
            import.warnings,
            "The first column has no name and counts the rows, so it is left out as the index of pandas or R. To keep \
             it, name it in the header."
        );
    }
    Ok(())
}

/// None if the file is empty.
fn read_header(text: &mut TextReader<'_>, layout: &Layout, import: &Import) -> Result<Option<Row>, Error> {
    while let Some(row) = layout.dialect.next_row(text)? {
        if row.width() == 0 {
            continue;
        }
        if layout.has_titles {
            warn_once!(
                import.warnings,
                "Line {} is taken for the header, and the lines above it are left out. --header-line names another line.",
                row.line
            );
        }
        return Ok(Some(row));
    }
    match import.plan.options.header_line {
        Some(_) => Err(Error::input("the file ends before --header-line")),
        None => Ok(None),
    }
}

struct Table<'a> {
    import: &'a Import,
    dialect: Dialect,
    /// None for a column without a name.
    columns: Vec<Option<Column<'a>>>,
    /// The text that stands for null unless it has quotes.
    null: Option<&'a str>,
    /// Whether the header has a space after each delimiter. The spaces around the cells are then no data either.
    is_padded: bool,
    /// The last number in a first column without a name.
    last_index: Option<u64>,
}

impl<'a> Table<'a> {
    fn new(
        header: Option<&'a Row>,
        fields: &'a Fields,
        dialect: Dialect,
        import: &'a Import,
    ) -> Result<Table<'a>, Error> {
        let options = &import.plan.options;
        let names =
            import.plan.columns().unwrap_or_else(|| header.into_iter().flat_map(Row::texts).collect());
        let columns: Vec<_> = names.into_iter().map(|name| fields.column(name)).collect();
        let mut seen = BTreeSet::new();
        if let Some(column) = columns.iter().flatten().find(|column| !seen.insert(column.name)) {
            let place = header.map_or("--columns".to_owned(), |header| format!("line {}", header.line));
            return Err(Error::Input(format!("{place}: two columns have the name {}", excerpt(column.name))));
        }
        if (options.decimal_separator.is_some() || options.date_order.is_some())
            && import.schemas.value.is_none()
        {
            return Err(Error::input(
                "--decimal-separator and --date-order need a schema, because without one all cells stay text",
            ));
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
        let is_padded = header.is_some_and(|header| {
            header.width() > 1 && header.cells[1..header.width()].iter().all(|cell| cell.is_padded)
        });
        Ok(Table { import, dialect, columns, null, is_padded, last_index: None })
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
            let names = if self.import.plan.options.columns.is_some() { "--columns" } else { "the header" };
            return Err(format!("the row has {found}, and {names} has {width}{remedy}"));
        }
        let mut members = Vec::new();
        for (index, cell) in row.cells[..width].iter().enumerate() {
            let Some(column) = &mut self.columns[index] else {
                self.check_unnamed(index, cell)?;
                continue;
            };
            let name = column.name;
            let text =
                if self.is_padded && !cell.is_quoted { cell.text.trim_matches(' ') } else { &cell.text };
            // PostgreSQL and DuckDB write null as nothing, and the empty text with quotes.
            let null = self.null.or(column.is_nullable_text.then_some(""));
            let in_column = |reason| format!("column {name}: {reason}");
            let value = if !cell.is_quoted && null == Some(text) {
                None
            } else {
                column.json(text, self.import).map_err(in_column)?
            };
            match value {
                Some(json) => {
                    members.push(format!("{}:{json}", Value::from(name)));
                    self.check_dialect(text, cell.is_quoted).map_err(in_column)?;
                }
                None if column.needs_null => members.push(format!("{}:null", Value::from(name))),
                None => {}
            }
        }
        Ok(format!("{{{}}}", members.join(",")))
    }

    fn check_unnamed(&mut self, index: usize, cell: &Cell) -> Result<(), String> {
        let text = text::trim(&cell.text);
        if text.is_empty() || self.import.plan.options.columns.is_some() {
            return Ok(());
        }
        let counts_rows = |number: &u64| self.last_index.map_or(*number <= 1, |last| *number == last + 1);
        if index == 0
            && let Some(number) = text.parse().ok().filter(counts_rows)
        {
            self.last_index = Some(number);
            return Ok(());
        }
        Err(format!(
            "column {} has a value, but no name in the header. Name it there, or give all names with --columns and \
             --header-line. An empty name in --columns leaves its column out",
            index + 1
        ))
    }

    /// Refuses a text that means something else in the exports of databases.
    fn check_dialect(&self, text: &str, is_quoted: bool) -> Result<(), String> {
        if self.null.is_some() {
            return Ok(());
        }
        if !is_quoted && matches!(text, "NULL" | "\\N") {
            return Err(format!(
                "{text} may be null or text. If it is null, add --null '{text}'. If it is text, put it in quotes, or \
                 name what stands for null, as in --null ''"
            ));
        }
        let has_escapes = || !is_quoted && ["\\n", "\\t", "\\\\"].iter().any(|escape| text.contains(escape));
        let has_swallowed_rows = || text.contains('\n') && text.contains('\t');
        let has_guessed_tabs = self.dialect.delimiter == b'\t' && self.import.plan.delimiter.is_none();
        if has_guessed_tabs && (has_escapes() || has_swallowed_rows()) {
            return Err("the cell has backslashes or quotes that MySQL and MariaDB mean differently. For their output, \
                        add --format mysql. To keep the text as it is, add --delimiter '\\t'"
                .to_owned());
        }
        Ok(())
    }
}
