//! Finds the delimiter and the header in the first rows of a table.
//!
//! Rows of one cell at the top are either titles, or the start of a table of one column whose later cells contain a
//! delimiter. A wrong guess would drop rows, so it needs evidence, and otherwise the user decides.

use std::io::Cursor;

use super::Fields;
use super::rows::{Dialect, Row};
use crate::text_reader::TextReader;
use crate::{Error, Format, Plan};

const DELIMITERS: [u8; 4] = *b",;\t|";
const SAMPLE_ROWS: usize = 200;
const SAMPLE_BYTES: usize = 4 << 20;

/// The cells of a line, for each usual delimiter.
pub fn splits(line: &[u8]) -> impl Iterator<Item = Vec<String>> {
    DELIMITERS.into_iter().map(move |delimiter| {
        let mut input = Cursor::new(String::from_utf8_lossy(line).into_owned());
        let row = Dialect { delimiter, is_mysql: false }.next_row(&mut TextReader::new(
            &mut input,
            None,
            SAMPLE_BYTES,
        ));
        row.into_iter().flatten().flat_map(|row| row.cells).map(|cell| cell.text).collect()
    })
}

pub struct Layout {
    pub dialect: Dialect,
    /// The header is the first row from this line on that is not empty.
    pub header_line: usize,
    /// Whether rows were taken for titles.
    pub has_titles: bool,
}

impl Layout {
    pub fn find(text: &mut TextReader<'_>, plan: &Plan, fields: &Fields) -> Result<Layout, Error> {
        // Excel reads a first line such as `sep=;`.
        let announced = match text.ahead()? {
            [b's', b'e', b'p', b'=', byte, b'\r' | b'\n', ..] => Some(*byte),
            _ => None,
        };
        let is_mysql = plan.format == Format::Mysql;
        let named = plan.delimiter.or(announced).or(is_mysql.then_some(b'\t'));
        let header_line = plan.options.header_line.unwrap_or(if announced.is_some() { 2 } else { 1 });
        let layout =
            |delimiter| Layout { dialect: Dialect { delimiter, is_mysql }, header_line, has_titles: false };
        let columns = plan.columns();
        let may_have_titles = plan.options.header_line.is_none() && columns.is_none();
        let mut samples = Vec::new();
        for delimiter in named.map_or(DELIMITERS.to_vec(), |delimiter| vec![delimiter]) {
            let sample = Sample::read(text, layout(delimiter))?;
            if sample.score() > 0 && (sample.titles.is_empty() || may_have_titles) {
                samples.push(sample);
            }
        }
        samples.retain(|sample| !sample.is_one_column(fields));
        if let Some(columns) = columns {
            let fits = |sample: &Sample| sample.rows[0].cells.len() == columns.len();
            // Otherwise the best delimiter gives the clearest error.
            if samples.iter().any(fits) {
                samples.retain(fits);
            }
        }
        samples.sort_by_key(Sample::score);
        let Some(best) = samples.pop() else { return Ok(layout(named.unwrap_or(b','))) };
        if let Some(second) = samples.pop().filter(|second| second.score() == best.score()) {
            let [first, second] = [second, best].map(|sample| char::from(sample.layout.dialect.delimiter));
            return Err(Error::Input(format!(
                "the delimiter may be {first:?} or {second:?}. Name it with --delimiter"
            )));
        }
        let (Some(title), Some(header)) = (best.titles.first(), best.rows.first()) else {
            return Ok(best.layout);
        };
        let is_named_table = named.is_some() && best.has_wide_records();
        if !is_named_table && !best.has_evident_titles(fields) {
            return Err(Error::Input(format!(
                "line {0} may be a title, or the header of the only column. Add --header-line {1} if it is a title, \
                 and otherwise --header-line {0}",
                title.line, header.line
            )));
        }
        Ok(Layout { header_line: header.line, has_titles: true, ..best.layout })
    }

    /// Goes to the line of the header.
    pub fn seek(&self, text: &mut TextReader<'_>) -> Result<(), Error> {
        text.rewind();
        while text.line < self.header_line && text.next_line()?.is_some() {}
        Ok(())
    }
}

/// The first rows that are not empty, as one delimiter splits them.
struct Sample {
    layout: Layout,
    /// The rows of one cell at the top.
    titles: Vec<Row>,
    rows: Vec<Row>,
}

impl Sample {
    fn read(text: &mut TextReader<'_>, layout: Layout) -> Result<Sample, Error> {
        layout.seek(text)?;
        let mut titles = Vec::new();
        let mut bytes = 0;
        // An error may come from the wrong delimiter. With the right one, it comes again when the table is read.
        while titles.len() < SAMPLE_ROWS
            && bytes < SAMPLE_BYTES
            && let Ok(Some(row)) = layout.dialect.next_row(text)
        {
            if row.width() > 0 {
                bytes += row.cells.iter().map(|cell| size_of_val(cell) + cell.text.len()).sum::<usize>();
                titles.push(row);
            }
        }
        let first_wide = titles.iter().position(|row| row.width() > 1);
        // A spreadsheet can end each row of a single column with delimiters.
        let is_padded = titles.first().is_some_and(|row| row.cells.len() > 1);
        let rows = titles.split_off(first_wide.unwrap_or(if is_padded { 0 } else { titles.len() }));
        Ok(Sample { layout, titles, rows })
    }

    /// The number of rows with as many cells as the header.
    fn score(&self) -> usize {
        let Some(header) = self.rows.first() else { return 0 };
        self.titles.iter().chain(&self.rows).filter(|row| row.cells.len() == header.cells.len()).count()
    }

    fn header(&self) -> impl Iterator<Item = &str> {
        self.rows.iter().take(1).flat_map(Row::texts)
    }

    fn names_fields(&self, fields: &Fields) -> bool {
        self.header().filter(|name| fields.name_of(name).is_some()).count() > 1
    }

    fn has_wide_records(&self) -> bool {
        self.rows.iter().skip(1).any(|row| row.width() > 1)
    }

    fn is_one_column(&self, fields: &Fields) -> bool {
        let Some((first, others)) = self.titles.split_first() else { return false };
        if first.cells.len() > 1 || self.names_fields(fields) {
            return false;
        }
        let is_in_header = |text: &str| self.header().any(|name| name == text);
        let is_data = others.iter().flat_map(Row::texts).any(is_in_header) || self.header().all(is_numeric);
        let is_irregular =
            self.titles.len() >= self.rows.len() || self.rows.iter().any(|row| row.cells.len() == 1);
        first.texts().any(|name| fields.name_of(name).is_some())
            || !self.has_wide_records()
            || is_data && is_irregular && !self.has_evident_titles(fields)
    }

    /// Whether the header reads as one cell, such as `Smith, John`, `1,5` or `1,234,567`.
    fn may_be_one_cell(&self, header: &Row) -> bool {
        let is_digit_group = |text: &str| header.width() == 2 && text.len() < 3 || text.len() == 3;
        header.cells.iter().any(|cell| cell.text.starts_with(' '))
            || self.layout.dialect.delimiter == b','
                && header.texts().all(is_numeric)
                && header.texts().any(is_digit_group)
    }

    fn has_evident_titles(&self, fields: &Fields) -> bool {
        let (Some(title), Some((header, rows))) = (self.titles.last(), self.rows.split_first()) else {
            return false;
        };
        let names_numbers = |(index, name): (usize, &str)| {
            let mut cells = rows
                .iter()
                .filter_map(|row| row.cells.get(index))
                .filter(|cell| !cell.text.is_empty())
                .peekable();
            !is_numeric(name) && cells.peek().is_some() && cells.all(|cell| is_numeric(&cell.text))
        };
        let first = &self.titles[0].cells[0].text;
        let is_padded = title.cells.len() > 1;
        let is_set_apart = (is_padded || header.line > title.line + 1) && first.contains(' ');
        // Programs put quotes around a cell with a comma or a tab.
        let is_usual =
            self.titles.len() == 1 && (is_padded || b",\t".contains(&self.layout.dialect.delimiter));
        // Headings are few, and begin with a capital. Several single words are rather a name and its values.
        let words =
            self.titles.iter().flat_map(Row::texts).filter(|text| text.chars().all(char::is_alphabetic));
        let is_heading =
            !first.starts_with(char::is_lowercase) && words.count() < 2 && self.titles.len() <= rows.len();
        let is_evident = is_set_apart
            || self.header().all(is_year)
            || self.header().enumerate().any(names_numbers)
            || (is_usual || is_heading) && !self.may_be_one_cell(header);
        self.names_fields(fields) || self.has_wide_records() && is_evident
    }
}

pub fn is_year(text: &str) -> bool {
    matches!(text.parse::<u16>(), Ok(1900..2100))
}

/// Whether the text is a number, a date or a time.
pub fn is_numeric(text: &str) -> bool {
    text.contains(|character: char| character.is_ascii_digit()) && !text.contains(char::is_alphabetic)
}
