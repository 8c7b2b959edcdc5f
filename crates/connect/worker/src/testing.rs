//! What the unit tests share.

use client::Properties;

pub fn properties(text: &str) -> Properties {
    client::parse_properties(text.as_bytes()).unwrap()
}

/// A row for [`assert_reference`].
pub fn reference_row(name: &str, default: Option<&str>, is_required: bool, doc: &str) -> [String; 3] {
    let default = match default {
        None if is_required => "required".to_owned(),
        None => String::new(),
        Some("") => "empty".to_owned(),
        Some(text) => format!("`{text}`"),
    };
    [format!("`{name}`"), default, doc.to_owned()]
}

/// Checks or rewrites the table of the worker's reference page whose first column has this heading.
pub fn assert_reference(heading: &str, rows: &[[String; 3]]) {
    testkit::manual::assert_table("reference/connect-worker.md", [heading, "Default", "Meaning"], rows);
}
