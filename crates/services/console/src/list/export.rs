//! Lists as CSV files. Names come from any user of the cluster, so no cell may act as a formula in a spreadsheet or
//! as a command in a terminal.

use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};

use super::{Cell, Table};

/// Without this mark, Excel reads the file in the encoding of the system's language.
const BYTE_ORDER_MARK: &str = "\u{feff}";
const FORMULA_STARTS: [char; 8] = ['=', '+', '-', '@', '＝', '＋', '－', '＠'];

pub(super) fn response(name: &str, table: &dyn Table) -> Response {
    let headers = [
        (header::CONTENT_TYPE, "text/csv; charset=utf-8".to_owned()),
        (header::CONTENT_DISPOSITION, format!("attachment; filename=\"{name}.csv\"")),
    ];
    match file(table) {
        Ok(bytes) => (headers, bytes).into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response(),
    }
}

fn file(table: &dyn Table) -> csv::Result<Vec<u8>> {
    let mut bytes = Vec::from(BYTE_ORDER_MARK);
    let mut writer = csv::WriterBuilder::new().terminator(csv::Terminator::CRLF).from_writer(&mut bytes);
    writer.write_record(table.columns())?;
    for row in 0..table.row_count() {
        writer.write_record(table.columns().iter().map(|column| match table.cell(row, column) {
            Cell::Text(text) => inert(&text),
            other => other.text().into_owned(),
        }))?;
    }
    writer.flush()?;
    drop(writer);
    Ok(bytes)
}

/// Writes control characters as escapes, and puts an apostrophe before the start of a formula. A formula may also start
/// after a semicolon, at which spreadsheets split cells in many countries.
pub(crate) fn inert(text: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    let mut starts_cell = true;
    for c in text.chars() {
        if c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{feff}') {
            safe.extend(c.escape_default());
            starts_cell = false;
            continue;
        }
        if starts_cell && FORMULA_STARTS.contains(&c) {
            safe.push('\'');
        }
        safe.push(c);
        starts_cell = c == ';' || (starts_cell && (c.is_whitespace() || c == '"'));
    }
    safe
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formulas_and_control_characters_stay_text() {
        for (text, expected) in [
            ("orders-eu", "orders-eu"),
            ("订单", "订单"),
            ("=1+1", "'=1+1"),
            ("-2", "'-2"),
            ("  @SUM(A1)", "  '@SUM(A1)"),
            ("＝1", "'＝1"),
            ("a;\"+1", "a;\"'+1"),
            ("\t=1\r\n", "\\t=1\\r\\n"),
            ("\u{1b}[2J\u{9b}\u{202e}", "\\u{1b}[2J\\u{9b}\\u{202e}"),
        ] {
            assert_eq!(inert(text), expected);
        }
    }

    #[test]
    fn numbers_stay_numbers_and_commas_are_quoted() {
        #[derive(serde::Serialize)]
        struct Line {
            name: &'static str,
            lag: Option<i64>,
            replicas: Vec<i32>,
        }
        crate::columns!(Line: name, lag, replicas);
        let rows = [
            Line { name: "a,\"b\"", lag: Some(-1), replicas: vec![1, 2] },
            Line { name: "=c", lag: None, replicas: vec![] },
        ];
        let expected = "\u{feff}name,lag,replicas\r\n\"a,\"\"b\"\"\",-1,1 2\r\n'=c,,\r\n";
        assert_eq!(String::from_utf8(file(&Vec::from(rows)).unwrap()).unwrap(), expected);
    }
}
