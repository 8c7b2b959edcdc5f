//! Keeps the generated tables of the manual equal to the code. With `REWRITE=1`, a test writes its table.

use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

/// Tests on several threads may rewrite tables of the same page.
static PAGES: Mutex<()> = Mutex::new(());

/// The key, default and meaning of a setting. Commas separate several keys, and an empty default is none.
pub type Setting<'a> = [&'a str; 3];

/// Asserts that the table with these columns in `docs/{page}` has exactly these rows.
pub fn assert_table<const N: usize>(page: &str, columns: [&str; N], rows: &[[String; N]]) {
    assert_table_after(page, "", columns, rows);
}

/// Asserts that the table below this heading has exactly these settings.
pub fn assert_settings(page: &str, heading: &str, settings: &[Setting]) {
    let mut rows = Vec::new();
    for [keys, default, meaning] in settings {
        let keys = format!("`{}`", keys.replace(", ", "`, `"));
        let is_pattern = default.contains(['*', '\\', '_']);
        let default = if is_pattern { format!("`{default}`") } else { (*default).to_owned() };
        rows.push([keys, default, (*meaning).to_owned()]);
    }
    assert_table_after(page, &format!("# {heading}\n"), ["Key", "Default", "Meaning"], &rows);
}

/// Asserts that the page has exactly this text after its introduction.
pub fn assert_sections(page: &str, expected: &str) {
    assert_part(page, expected, |text| text.find("\n## ").unwrap_or(text.len())..text.len());
}

/// Asserts that the settings mention each key that a source file quotes before its tests. This ties a table to code
/// that reads its keys one by one.
pub fn assert_mentions_keys(settings: &[Setting], source: &str) {
    let table = settings.as_flattened().join(" ");
    let code = source.split("#[cfg(test)]").next().unwrap_or_default();
    for literal in code.split('"') {
        let is_word = literal.starts_with(char::is_lowercase)
            && literal.chars().all(|it| it.is_ascii_alphanumeric() || it == '.');
        let is_key = is_word && literal.contains(|it: char| it == '.' || it.is_uppercase());
        assert!(!is_key || table.contains(literal), "the table of settings lacks {literal}");
    }
}

/// The properties that set each key to its default.
pub fn defaults(settings: &[Setting]) -> BTreeMap<String, String> {
    let mut properties = BTreeMap::new();
    for [keys, default, _] in settings.iter().filter(|[_, default, _]| !default.is_empty()) {
        properties.extend(keys.split(", ").map(|key| (key.to_owned(), (*default).to_owned())));
    }
    properties
}

/// A table in Markdown.
pub fn table<const N: usize>(columns: [&str; N], rows: &[[String; N]]) -> String {
    let mut text = format!("| {} |\n|{}\n", columns.join(" | "), "---|".repeat(N));
    for row in rows {
        text += &format!("| {} |\n", row.each_ref().map(|cell| escape(cell)).join(" | "));
    }
    text
}

fn escape(cell: &str) -> String {
    let mut parts: Vec<String> = cell.split('`').map(str::to_owned).collect();
    // The other parts are code spans, which would show the backslash.
    for part in parts.iter_mut().step_by(2) {
        *part = part.replace('*', "\\*").replace('<', "\\<");
    }
    parts.join("`").replace('|', "\\|")
}

fn assert_table_after<const N: usize>(page: &str, mark: &str, columns: [&str; N], rows: &[[String; N]]) {
    assert_part(page, &table(columns, rows), |text| {
        let section = text.find(mark).unwrap_or_else(|| panic!("docs/{page} lacks {mark}"));
        let head = text[section..].find(&table(columns, &[]));
        let start = section + head.expect("the page has a table with these columns");
        let lines = text[start..].split_inclusive('\n').take_while(|line| line.starts_with('|'));
        start..start + lines.map(str::len).sum::<usize>()
    });
}

fn assert_part(page: &str, expected: &str, find: impl Fn(&str) -> Range<usize>) {
    let _guard = PAGES.lock().unwrap_or_else(PoisonError::into_inner);
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs").join(page);
    let mut text = fs::read_to_string(&path).expect(page);
    let part = find(&text);
    if std::env::var_os("REWRITE").is_some() {
        text.replace_range(part, expected);
        fs::write(&path, text).expect(page);
    } else {
        assert_eq!(&text[part], expected, "docs/{page} is out of date: run this test with REWRITE=1");
    }
}
