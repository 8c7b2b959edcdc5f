//! Each connector in the test kit, on real files and sockets.

mod datagen;
mod file;
mod rules;
mod syslog;
mod tail;

use std::io::Write;
use std::path::Path;

use connect_api::{Record, testing};

fn append(path: &Path, bytes: impl AsRef<[u8]>) {
    std::fs::File::options().append(true).create(true).open(path).unwrap().write_all(bytes.as_ref()).unwrap();
}

fn values(records: &[Record]) -> Vec<String> {
    records.iter().map(|record| record.value.value.to_string()).collect()
}

/// Checks that the status has one warning for each of the `parts`, and no others.
#[track_caller]
fn assert_warnings(source: &testing::SourceTest, parts: &[&str]) {
    let warnings = source.warnings();
    let has_all = parts.iter().all(|part| warnings.iter().any(|warning| warning.contains(part)));
    assert!(has_all && warnings.len() == parts.len(), "{warnings:?}");
}
