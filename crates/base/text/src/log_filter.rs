//! The directives of `BARNABAS_LOG`. Their targets are names of crates, and a former name still works.

/// The former and the current names of renamed crates.
const RENAMED: [(&str, &str); 3] = [
    ("connectors", "connect_local"),
    ("connect_changes", "connect_cdc"),
    ("connect_databases", "connect_db_connections"),
];

/// Replaces former crate names in a comma-separated list of directives of the form `crate::module[span]=level`.
pub fn with_current_targets(directives: &str) -> String {
    directives.split(',').map(with_current_target).collect::<Vec<_>>().join(",")
}

fn with_current_target(directive: &str) -> String {
    let trimmed = directive.trim();
    let (name, rest) = trimmed.split_at(trimmed.find([':', '[', '=']).unwrap_or(trimmed.len()));
    match RENAMED.iter().find(|(former, _)| *former == name) {
        Some((_, current)) => format!("{current}{rest}"),
        None => directive.to_owned(),
    }
}
