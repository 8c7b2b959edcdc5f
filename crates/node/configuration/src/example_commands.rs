//! Builds the example commands shown in messages to the user. They can be pasted into a shell, wherever the binary is
//! installed.

use std::path::Path;

/// A line for the announcement of a node or a cluster. An optimized build has none.
pub const BUILD_NOTE: &str = if cfg!(debug_assertions) {
    "  build     unoptimized, for trying; the fast one: cargo install --locked --path crates/barnabas\n"
} else {
    ""
};

/// The command that runs this program: `barnabas` if `PATH` resolves that name to this binary, otherwise the binary's
/// path.
pub fn program() -> String {
    const NAME: &str = "barnabas";
    let Ok(own) = std::env::current_exe() else { return NAME.to_owned() };
    let folders = std::env::var_os("PATH").unwrap_or_default();
    let found = std::env::split_paths(&folders).map(|folder| folder.join(NAME)).find(|path| path.is_file());
    let is_own = found.is_some_and(|path| path.canonicalize().is_ok_and(|path| path == own));
    if is_own { NAME.to_owned() } else { quoted(&own) }
}

/// Quotes a path if necessary, so that a shell treats it as a single argument.
pub fn quoted(path: &Path) -> String {
    client::protocol::extensions::findings::shell_word(&path.to_string_lossy()).into_owned()
}

/// Three lines that create a topic, write a record and read it. `server` is the `host:port` of a broker. With `is_raw`,
/// they do not look for a schema.
pub fn first_steps(server: &str, is_raw: bool) -> String {
    let raw = if is_raw { " --raw" } else { "" };
    let program = program();
    // Quote an IPv6 address, or the shell would treat its brackets as a glob pattern.
    let quote = if server.contains('[') { "'" } else { "" };
    let server = format!("--bootstrap-server {quote}{server}{quote}");
    format!(
        "  try       {program} topics create quickstart-events --if-not-exists {server}\n\
         \x20           echo hello | {program} produce quickstart-events{raw} {server}\n\
         \x20           {program} consume quickstart-events {server}\n"
    )
}
