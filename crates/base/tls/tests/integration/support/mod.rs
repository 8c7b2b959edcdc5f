//! What the tests of this crate share: settings, handshakes, and the stores that `openssl` has made.

pub mod cases;
pub mod certificates;
pub mod extensions;
pub mod paths;

use std::fs;
use std::path::Path;

use tempfile::TempDir;
use tls::{ClientTls, Properties, ServerTls, trial_handshake};

pub fn properties(entries: &[(&str, &str)]) -> Properties {
    with(&Properties::new(), entries)
}

pub fn with(base: &Properties, entries: &[(&str, &str)]) -> Properties {
    let mut all = base.clone();
    all.extend(entries.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())));
    all
}

pub fn joined(first: &Properties, second: &Properties) -> Properties {
    first.clone().into_iter().chain(second.clone()).collect()
}

/// The settings of a store in `folder`. `settings` has words such as `keystore.location=a.p12 key.password=secret`.
pub fn store(folder: &Path, settings: &str) -> Properties {
    let entry = |word: &str| {
        let (key, value) = word.split_once('=').unwrap();
        let value =
            if key.ends_with("location") { folder.join(value).display().to_string() } else { value.into() };
        (format!("ssl.{key}"), value)
    };
    settings.split_whitespace().map(entry).collect()
}

/// The principal of the client, or the first error of loading and of the handshake.
pub fn connect(client: &Properties, server: &Properties, host: &str) -> Result<String, String> {
    let run = || {
        let server = ServerTls::load(server)?;
        let leaf = trial_handshake(&ClientTls::load(client)?, &server, host)?;
        leaf.map_or(Ok("User:ANONYMOUS".into()), |leaf| server.principal(&leaf))
    };
    run().map_err(|error| error.to_string())
}

#[track_caller]
pub fn assert_refused<T: std::fmt::Debug>(outcome: Result<T, impl ToString>, expected: &str) {
    let error = outcome.map_err(|error| error.to_string()).expect_err(expected);
    assert!(error.contains(expected), "expected '{expected}' in: {error}");
}

/// A copy of the files that `testdata/make-openssl.sh` has written.
pub fn openssl_files() -> TempDir {
    let folder = TempDir::new().unwrap();
    for entry in fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/testdata/openssl")).unwrap() {
        let entry = entry.unwrap();
        fs::copy(entry.path(), folder.path().join(entry.file_name())).unwrap();
    }
    folder
}
