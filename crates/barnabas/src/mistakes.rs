//! Warns of suspicious lines in the properties files that services read, such as a comment after a value.

use std::path::Path;

use server::configuration::ConfigurationValues;

/// The settings of a node that name further properties files.
const FILE_SETTINGS: [&str; 3] =
    ["barnabas.alerts.file", "barnabas.console.client.file", "barnabas.schema.registry.file"];

/// Prints the warnings about a file.
pub fn warn(path: impl AsRef<Path>) {
    for warning in of_file(path.as_ref()) {
        server::node::warn(&warning);
    }
}

/// The warnings about the files that a node's settings name.
pub fn of_named_files(given: &ConfigurationValues) -> Vec<String> {
    let values = given.values();
    let paths = FILE_SETTINGS.iter().filter_map(|key| values.get(*key));
    paths.flat_map(|path| of_file(Path::new(path))).collect()
}

/// The service itself reports a file that it cannot read.
fn of_file(path: &Path) -> Vec<String> {
    // A pipe, as from `<(...)`, can be read only once.
    if !path.is_file() {
        return Vec::new();
    }
    let bytes = std::fs::read(path).unwrap_or_default();
    let is_json = text::decode(&bytes).is_ok_and(|text| text::trim(&text).starts_with(['{', '[']));
    if is_json {
        return Vec::new();
    }
    let losses =
        tools::properties_losses(&bytes).into_iter().map(|loss| format!("{}: {loss}", path.display()));
    text::mistakes::warnings(path, &bytes).into_iter().chain(losses).collect()
}
