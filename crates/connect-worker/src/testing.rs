//! What the unit tests share.

use client::Properties;

pub fn properties(text: &str) -> Properties {
    client::parse_properties(text.as_bytes()).unwrap()
}
