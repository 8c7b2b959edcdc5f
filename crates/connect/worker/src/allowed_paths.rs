//! Keeps callers of the REST API from reading and writing any file of the worker's user, through a connector's path or a
//! config provider's. Only a change is checked, so stored connectors keep their paths.

use std::path::{Component, Path, PathBuf};

use client::Properties;
use connect_api::ConfigError;
use url::Url;

use crate::Error;
use crate::secrets::pieces;
use crate::worker::Shared;

pub const KEY: &str = "rest.allowed.paths";
/// The keys that can name files.
const PATH_KEYS: [(&str, Form); 7] = [
    ("file", Form::File),
    ("paths", Form::Patterns),
    ("schema.filename", Form::File),
    ("store.url", Form::FolderUrl),
    ("aws.s3.endpoint", Form::FolderUrl),
    ("aws_s3_endpoint", Form::FolderUrl),
    ("connection.url", Form::SqliteUrl),
];
/// The log file source fails with more matches than these.
const MATCHES_MAX: usize = 100_000;

#[derive(Clone, Copy)]
enum Form {
    File,
    Patterns,
    FolderUrl,
    SqliteUrl,
}

/// `rest.allowed.paths`, and what its default depends on.
#[derive(Clone, Debug, Default)]
pub struct AllowedPaths {
    listed: Vec<PathBuf>,
    /// Whether only authenticated callers may change connectors.
    pub has_authentication: bool,
    /// The directories that are never allowed, because they have the node's data.
    pub denied: Vec<PathBuf>,
}

impl AllowedPaths {
    pub(crate) fn new(listed: &[String]) -> AllowedPaths {
        AllowedPaths { listed: listed.iter().map(PathBuf::from).collect(), ..Default::default() }
    }

    /// With `is_tree`, all that is below the path must be allowed too.
    fn allows(&self, path: &Path, is_tree: bool, working_directory: &Path) -> bool {
        let resolve = |path: &Path| resolve(&working_directory.join(path));
        let Some(path) = resolve(path) else { return false };
        let mut denied = self.denied.iter().filter_map(|directory| resolve(directory));
        if denied.any(|directory| path.starts_with(&directory) || is_tree && directory.starts_with(&path)) {
            return false;
        }
        if !self.listed.is_empty() {
            return self
                .listed
                .iter()
                .filter_map(|listed| resolve(listed))
                .any(|listed| path.starts_with(listed));
        }
        // A service manager starts a worker in `/`, and a user in a home directory, whose secrets are in hidden files.
        let is_hidden = |part: Component<'_>| part.as_os_str().as_encoded_bytes().starts_with(b".");
        let directory = resolve(Path::new("")).filter(|directory| directory.parent().is_some());
        let inside = directory.and_then(|directory| path.strip_prefix(directory).ok());
        let inside = inside.filter(|inside| !(is_tree && inside.as_os_str().is_empty()));
        self.has_authentication || inside.is_some_and(|inside| !inside.components().any(is_hidden))
    }

    /// A value that names no file, such as the URL of a server, is allowed.
    fn allows_value(&self, form: Form, value: &str, working_directory: &Path) -> bool {
        match form {
            Form::File => self.allows(Path::new(value), false, working_directory),
            Form::Patterns => {
                value.split(',').all(|pattern| self.allows_pattern(pattern.trim(), working_directory))
            }
            // The sink uses the same parser, which also takes `FILE:`, backslashes and escapes.
            Form::FolderUrl => {
                Url::parse(value).ok().filter(|url| url.scheme() == "file").is_none_or(|url| {
                    url.to_file_path().is_ok_and(|path| self.allows(&path, true, working_directory))
                })
            }
            Form::SqliteUrl => value.strip_prefix("jdbc:sqlite:").is_none_or(|rest| {
                path_of_url(rest).is_some_and(|path| self.allows(path, false, working_directory))
            }),
        }
    }

    /// The pattern of a log file source reaches all that is below its last directory without a wildcard.
    fn allows_pattern(&self, pattern: &str, working_directory: &Path) -> bool {
        let (start, rest) = pattern.split_at(pattern.find(['*', '?', '[']).unwrap_or(pattern.len()));
        let is_place_allowed = if rest.contains('/') || rest.contains("**") {
            let directory = &start[..start.rfind('/').map_or(0, |at| at + 1)];
            !rest.contains("..") && self.allows(Path::new(directory), true, working_directory)
        } else {
            self.allows(Path::new(pattern), false, working_directory)
        };
        // A wildcard also matches hidden files and links.
        let base = glob::Pattern::escape(&working_directory.to_string_lossy());
        let matches = glob::glob(&Path::new(&base).join(pattern).to_string_lossy()).into_iter().flatten();
        let mut files = matches.take(MATCHES_MAX).flatten().filter(|path| path.is_file());
        is_place_allowed && files.all(|file| self.allows(&file, false, working_directory))
    }
}

/// Follows the links in the part of an absolute path that exists. `None` if it is unclear where the path leads.
fn resolve(path: &Path) -> Option<PathBuf> {
    let existing = path.ancestors().find(|ancestor| ancestor.symlink_metadata().is_ok())?;
    let rest = path.strip_prefix(existing).ok()?;
    if rest.components().any(|part| part == Component::ParentDir) {
        return None;
    }
    let mut resolved = existing.canonicalize().ok()?;
    resolved.extend(rest.components());
    Some(resolved)
}

/// An error for each key of `new` that names a path which is not allowed, and which `stored` does not have. It may block.
pub fn refusals(shared: &Shared, new: &Properties, stored: &Properties) -> Result<Vec<ConfigError>, Error> {
    let settings = &shared.settings;
    let allowed = &settings.allowed_paths;
    let directory = std::env::current_dir().unwrap_or_else(|_| PathBuf::from("/"));
    let refusal = |name: &str, remedy: &str| {
        let text = format!(
            "The configuration {name} names a path that the REST API may not use. Add its directory to the worker's \
             {KEY}{remedy}. A node's data is never allowed."
        );
        ConfigError::about(name, text)
    };
    let mut refusals = Vec::new();
    let mut resolvable = new.clone();
    for (name, value) in new {
        let is_new = |variable: &str| !stored.values().any(|value| value.contains(variable));
        let variables = pieces(value).filter(|(piece, is_variable)| *is_variable && is_new(piece));
        let mut paths = variables.filter_map(|(variable, _)| settings.providers.unrestricted_path(variable));
        if paths.any(|path| !allowed.allows(&path, false, &directory)) {
            refusals.push(refusal(name, ", or to the allowed.paths of the config provider"));
            resolvable.remove(name);
        }
    }
    let values = settings.providers.resolve(&resolvable)?.values;
    let plugin_of = |config: &Properties| shared.plugins.connector(config.get("connector.class")?).ok();
    let Some(plugin) = plugin_of(&values) else { return Ok(refusals) };
    // A sink must not inherit the path of a source.
    let is_same_class = plugin_of(stored).is_some_and(|earlier| earlier.class == plugin.class);
    for (name, form) in PATH_KEYS {
        let value = values.get(name).map_or("", |value| value.trim());
        let is_stored = is_same_class && new.get(name) == stored.get(name);
        let has_effect = !value.is_empty() && plugin.config_def().get(name).is_some();
        if has_effect && !is_stored && !allowed.allows_value(form, value, &directory) {
            refusals.push(refusal(name, ""));
        }
    }
    Ok(refusals)
}

/// Takes what follows the scheme. An escape could hide a `..`.
fn path_of_url(rest: &str) -> Option<&Path> {
    let path = rest.split('?').next()?.trim_start_matches("file:");
    let path = path.strip_prefix("//").unwrap_or(path);
    (!path.contains('%') && (path.starts_with('/') || !rest.contains("//"))).then(|| Path::new(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_is_allowed_by_where_it_leads() {
        let root = tempfile::tempdir().unwrap();
        let work = root.path().join("work");
        std::fs::create_dir_all(work.join("data")).unwrap();
        std::os::unix::fs::symlink(root.path(), work.join("up")).unwrap();
        std::os::unix::fs::symlink(root.path().join("absent"), work.join("dangling")).unwrap();
        std::fs::write(work.join(".env"), "").unwrap();
        let default = AllowedPaths { denied: vec!["data".into()], ..Default::default() };
        let authenticated = AllowedPaths { has_authentication: true, ..default.clone() };
        let listed = AllowedPaths { listed: vec!["../logs".into()], ..authenticated.clone() };
        for (pattern, expected) in [
            ("in.txt", [true, true, false]),
            ("later/*.log", [true, true, false]),
            ("later/**/*.log", [true, true, false]),
            (".ssh/key", [false, true, false]),
            ("?env", [false, true, false]),
            ("../other", [false, true, false]),
            ("up/other", [false, true, false]),
            ("up/logs/**/*.log", [false, true, true]),
            ("../logs/*/../../other", [false; 3]),
            ("later/../../other", [false; 3]),
            ("dangling", [false; 3]),
            ("data/t-0/0.log", [false; 3]),
            ("*/t-0/0.log", [false; 3]),
        ] {
            let found = [&default, &authenticated, &listed].map(|paths| paths.allows_pattern(pattern, &work));
            assert_eq!(found, expected, "{pattern}");
        }
        assert!(!default.allows(&work.join("in.txt"), false, Path::new("/")));
    }

    #[test]
    fn a_folder_is_checked_as_its_sink_opens_it() {
        let root = tempfile::tempdir().unwrap();
        let work = root.path();
        let paths = AllowedPaths { denied: vec!["node/data".into()], ..Default::default() };
        let allows =
            |url: &str| paths.allows_value(Form::FolderUrl, &url.replace('~', work.to_str().unwrap()), work);
        assert!(allows("file://~/archive") && allows("https://s3.example"));
        for url in ["FILE:///etc", "file:etc/x", r"file://~/a\..\..\x", "file://~", "file://~/node"] {
            assert!(!allows(url), "{url}");
        }
    }

    #[test]
    fn urls_have_paths() {
        for (rest, expected) in [
            ("///a/b", Some("/a/b")),
            ("file:a.db?mode=ro", Some("a.db")),
            ("//localhost/a", None),
            ("/a/%2e%2e/b", None),
        ] {
            assert_eq!(path_of_url(rest), expected.map(Path::new), "{rest}");
        }
    }
}
