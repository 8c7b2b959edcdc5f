//! Checks that `docs/reference/protocol-apis.md` matches the tables of served APIs.
//! `REWRITE=1 cargo test -p broker --test integration api_table::` rewrites it.

use std::fmt::Write;
use std::path::PathBuf;
use std::sync::Arc;

use platform::{FileSystem, OsFileSystem};
use protocol::{ApiKey, Versions};

fn table(served: impl Iterator<Item = (ApiKey, Versions)>) -> String {
    let mut text =
        String::from("| Key | API | Versions | With the levels of Kafka 4.4 |\n|---|---|---|---|\n");
    for (api_key, versions) in served {
        let before = Versions { min: versions.min, ..api_key.previous_stable_versions() };
        let usual = if before.max < 0 { "none".to_owned() } else { before.to_string() };
        let newer = if versions == before { String::new() } else { versions.to_string() };
        let _ = writeln!(text, "| {} | {} | {usual} | {newer} |", api_key.code(), api_key.name());
    }
    text
}

#[test]
fn document_lists_all_served_apis() {
    let text = format!(
        "# Protocol APIs\n\n\
         The listeners serve these APIs of Kafka 4.3, and [at higher feature levels](differences-from-kafka.md#kafka-44) those of 4.4.\n\
         They also serve the versions that [old clients](../guides/old-clients.md) need. Any other request closes the connection.\n\n\
         ## Listeners of brokers\n\n{}\n## Listeners of controllers\n\n{}",
        table(broker::served()),
        table(quorum::served())
    );
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../../docs/reference/protocol-apis.md");
    let files: Arc<dyn FileSystem> = Arc::new(OsFileSystem);
    if std::env::var_os("REWRITE").is_some() {
        files.write_atomically(&path, text.as_bytes()).unwrap();
    }
    let found = String::from_utf8(files.read(&path).unwrap_or_default()).unwrap();
    assert_eq!(found, text, "docs/reference/protocol-apis.md is not what is served");
}
