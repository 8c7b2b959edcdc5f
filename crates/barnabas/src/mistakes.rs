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

/// The warnings about the files that a node's settings name, and those about its own file that `given` does not have.
pub fn of_node(file: Option<&Path>, given: &ConfigurationValues) -> Vec<String> {
    let values = given.values();
    let paths = FILE_SETTINGS.iter().filter_map(|key| values.get(*key));
    let own = file.into_iter().flat_map(|path| losses(path, &read(path)));
    own.chain(paths.flat_map(|path| of_file(Path::new(path)))).collect()
}

fn of_file(path: &Path) -> Vec<String> {
    let bytes = read(path);
    let is_json = text::decode(&bytes).is_ok_and(|text| text::trim(&text).starts_with(['{', '[']));
    let warnings = if is_json { Vec::new() } else { text::mistakes::warnings(path, &bytes) };
    [warnings, losses(path, &bytes)].concat()
}

/// The service itself reports a file that it cannot read. A pipe, as from `<(...)`, can be read only once.
fn read(path: &Path) -> Vec<u8> {
    if path.is_file() { std::fs::read(path).unwrap_or_default() } else { Vec::new() }
}

fn losses(path: &Path, bytes: &[u8]) -> Vec<String> {
    tools::properties_losses(bytes).into_iter().map(|loss| format!("{}: {loss}", path.display())).collect()
}
