//! Config providers (`config.providers`): replaces `${provider:path:key}` and `${provider:key}` in values by text
//! from the environment, from a properties file, or from the files of a directory.
//!
//! Kafka's three provider classes are built in, including their parameters. As in Kafka, a variable that cannot be
//! resolved is left in the text. Unlike Kafka, Barnabas also reports it, because a path that contains `${...}` is
//! almost certainly a mistake.

use std::collections::BTreeMap;
use std::io;
use std::path::{Component, Path, PathBuf};

use regex::Regex;

use crate::mistakes;
use crate::pattern::anchored;

const PROVIDERS: &str = "config.providers";
const PACKAGE: &str = "org.apache.kafka.common.config.provider.";
/// The hint shown when a `${...}` variable is not replaced because no config provider is configured.
pub const HOW_TO_USE_THE_ENVIRONMENT: &str = "To use environment variables, write ${env:NAME} and set \
    config.providers=env and config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider";

/// Gives access to the environment variables and files of the process, which this crate does not read itself.
pub struct Environment<'a> {
    pub variable: &'a dyn Fn(&str) -> Option<String>,
    pub read: &'a dyn Fn(&Path) -> io::Result<Vec<u8>>,
}

/// A config provider that cannot be used, or a file that it cannot read. `key` is the config that caused the error.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Refused {
    pub key: String,
    pub message: String,
}

/// A variable that could not be resolved, and the reason why. Such a variable is left in the text unchanged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{key}: the variable {variable} is not replaced: {reason}")]
pub struct Unresolved {
    pub key: String,
    /// The variable as written, for example `${env:DATA}`.
    pub variable: String,
    pub reason: String,
}

/// What the user should know about the variables of a config.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Findings {
    pub unresolved: Vec<Unresolved>,
    /// A warning, as `path:line: text`, for each suspicious line of a file that has given a value. None quotes the value.
    pub suspicious_lines: Vec<String>,
}

/// Replaces the `${...}` variables in `values` using the configured providers.
pub fn resolve(
    values: &mut BTreeMap<String, String>,
    surroundings: &Environment<'_>,
) -> Result<Findings, Refused> {
    let providers = providers(values, surroundings)?;
    let mut findings = Findings::default();
    if providers.is_empty() && !values.contains_key(PROVIDERS) {
        return Ok(findings);
    }
    for (key, value) in values.iter_mut().filter(|(_, value)| value.contains("${")) {
        let mut new = String::new();
        let mut rest = value.as_str();
        while let Some((before, variable, after)) = next_variable(rest) {
            new.push_str(before);
            let refused = |message| Refused { key: key.clone(), message };
            let found = match providers.get(variable.provider) {
                Some(provider) => provider
                    .value(&variable, surroundings, &mut findings.suspicious_lines)
                    .map_err(refused)?,
                None => Err(format!("{PROVIDERS} does not configure a provider {}", variable.provider)),
            };
            match found {
                Ok(found) => new.push_str(&found),
                Err(reason) => {
                    new.push_str(variable.text);
                    let (key, variable) = (key.clone(), variable.text.to_owned());
                    findings.unresolved.push(Unresolved { key, variable, reason });
                }
            }
            rest = after;
        }
        new.push_str(rest);
        *value = new;
    }
    findings.suspicious_lines.sort();
    findings.suspicious_lines.dedup();
    Ok(findings)
}

#[derive(Debug, PartialEq, Eq)]
struct Variable<'a> {
    /// The whole variable, for example `${env:DATA}`.
    text: &'a str,
    provider: &'a str,
    path: &'a str,
    key: &'a str,
}

/// Finds the next variable and returns the text before it, the variable, and the text after it. Only the first two
/// colons separate its parts, so a key may contain colons.
fn next_variable(text: &str) -> Option<(&str, Variable<'_>, &str)> {
    let mut from = 0;
    loop {
        let start = from + text.get(from..)?.find("${")?;
        let inside = text.get(start + 2..)?;
        let end = inside.find('}')?;
        let (all, after) = text.get(start..)?.split_at(end + 3);
        let Some((provider, rest)) = inside.get(..end)?.split_once(':') else {
            from = start + end + 3;
            continue;
        };
        let (path, key) = rest.split_once(':').unwrap_or(("", rest));
        return Some((text.get(..start)?, Variable { text: all, provider, path, key }, after));
    }
}

#[derive(Debug)]
enum Provider {
    Environment { allowed: Option<Regex> },
    File { allowed: Option<Vec<PathBuf>> },
    Directory { allowed: Option<Vec<PathBuf>> },
}

/// The providers that `config.providers` names, with their parameters.
fn providers(
    values: &BTreeMap<String, String>,
    surroundings: &Environment<'_>,
) -> Result<BTreeMap<String, Provider>, Refused> {
    let names = values.get(PROVIDERS).map_or("", String::as_str);
    let mut found = BTreeMap::new();
    for name in names.split(',').map(str::trim).filter(|name| !name.is_empty()) {
        let key = format!("{PROVIDERS}.{name}.class");
        let Some(class) = values.get(&key) else { continue };
        let parameter = |parameter: &str| {
            let key = format!("{PROVIDERS}.{name}.param.{parameter}");
            values.get(&key).map(|value| (key, value.as_str()))
        };
        let class = class.trim();
        let provider = match class.strip_prefix(PACKAGE) {
            Some("EnvVarConfigProvider") => {
                Provider::Environment { allowed: pattern(parameter("allowlist.pattern"))? }
            }
            Some("FileConfigProvider") => {
                Provider::File { allowed: allowed_paths(parameter("allowed.paths"), surroundings)? }
            }
            Some("DirectoryConfigProvider") => {
                Provider::Directory { allowed: allowed_paths(parameter("allowed.paths"), surroundings)? }
            }
            _ => {
                let message = format!(
                    "Invalid value {class} for configuration {key}: Could not load config provider class. Use \
                     EnvVarConfigProvider, FileConfigProvider or DirectoryConfigProvider of {PACKAGE}*"
                );
                return Err(Refused { key, message });
            }
        };
        found.insert(name.to_owned(), provider);
    }
    Ok(found)
}

/// The `allowlist.pattern`, which must match the whole name of an environment variable.
fn pattern(parameter: Option<(String, &str)>) -> Result<Option<Regex>, Refused> {
    let Some((key, pattern)) = parameter else { return Ok(None) };
    match Regex::new(&anchored(pattern)) {
        Ok(pattern) => Ok(Some(pattern)),
        Err(_) => {
            let message =
                format!("Invalid value {pattern} for configuration {key}: not a regular expression");
            Err(Refused { key, message })
        }
    }
}

fn allowed_paths(
    parameter: Option<(String, &str)>,
    surroundings: &Environment<'_>,
) -> Result<Option<Vec<PathBuf>>, Refused> {
    let Some((key, list)) = parameter.filter(|(_, list)| !list.trim().is_empty()) else { return Ok(None) };
    let refused = |message| Refused { key: key.clone(), message };
    let path = |text: &str| {
        let path = normalize(Path::new(text.trim()));
        if !path.is_absolute() {
            return Err(refused(format!("Path {} is not absolute", path.display())));
        }
        // The read only serves to check that the path exists. Reading a directory fails too, but with a different error
        // than reading a missing path.
        match (surroundings.read)(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                Err(refused(format!("Path {} does not exist", path.display())))
            }
            _ => Ok(path),
        }
    };
    list.split(',').map(path).collect::<Result<_, _>>().map(Some)
}

/// Removes `.` and `..` from the text of a path, without following links.
fn normalize(path: &Path) -> PathBuf {
    let mut normalized = PathBuf::new();
    for component in path.components() {
        match component {
            Component::CurDir => {}
            Component::ParentDir if normalized.file_name().is_some() => _ = normalized.pop(),
            Component::ParentDir if normalized.has_root() => {}
            other => normalized.push(other),
        }
    }
    normalized
}

/// The result of looking up a variable. An outer error is fatal, and the process must not start. The inner result is
/// either the value or the reason why the variable has none.
type Found = Result<Result<String, String>, String>;

impl Provider {
    fn value(
        &self,
        variable: &Variable<'_>,
        surroundings: &Environment<'_>,
        warnings: &mut Vec<String>,
    ) -> Found {
        match self {
            Provider::Environment { allowed } => {
                if !variable.path.is_empty() {
                    let path = variable.path;
                    return Err(format!(
                        "Path is not supported for EnvVarConfigProvider, invalid value '{path}'"
                    ));
                }
                let name = variable.key;
                if allowed.as_ref().is_some_and(|pattern| !pattern.is_match(name)) {
                    return Ok(Err(format!("allowlist.pattern does not allow {name}")));
                }
                let found = (surroundings.variable)(name);
                Ok(found.ok_or_else(|| format!("the environment has no variable {name}")))
            }
            Provider::File { allowed } => {
                let Some(path) = allowed_path(variable.path, allowed.as_deref()) else {
                    return Ok(Err(not_allowed(variable.path)));
                };
                let read = (surroundings.read)(&path).map_err(|error| error.to_string());
                let entries = read
                    .and_then(|bytes| crate::properties::parse(&bytes).map_err(|fault| fault.to_string()));
                let entries = entries.map_err(|why| {
                    format!("Could not read properties from file {}: {why}", path.display())
                })?;
                let found = entries.iter().rfind(|entry| entry.key == variable.key);
                // Other lines may belong to other programs. A full-width separator makes the value a part of the key.
                let meant = found
                    .or_else(|| entries.iter().rfind(|entry| has_swallowed_value(&entry.key, variable.key)));
                warnings.extend(meant.and_then(|entry| mistakes::placed_warning(&path, entry)));
                let missing = || format!("{} has no {}", path.display(), variable.key);
                Ok(found.map(|entry| entry.value.clone()).ok_or_else(missing))
            }
            Provider::Directory { allowed } => {
                let Some(folder) = allowed_path(variable.path, allowed.as_deref()) else {
                    return Ok(Err(not_allowed(variable.path)));
                };
                file_content(&folder, variable.key, surroundings)
            }
        }
    }
}

fn has_swallowed_value(found_key: &str, wanted_key: &str) -> bool {
    found_key.strip_prefix(wanted_key).is_some_and(|rest| rest.starts_with(['＝', '：']))
}

fn not_allowed(path: &str) -> String {
    match path {
        "" => "the variable has no path".to_owned(),
        path => format!("The path {path} is not allowed to be accessed"),
    }
}

fn allowed_path(path: &str, allowed: Option<&[PathBuf]>) -> Option<PathBuf> {
    if path.is_empty() {
        return None;
    }
    let Some(allowed) = allowed else { return Some(PathBuf::from(path)) };
    let path = normalize(Path::new(path));
    allowed.iter().any(|one| path.starts_with(one)).then_some(path)
}

/// Reads a file's content for use as a value. The trailing newline is removed, because `echo` adds one and it would
/// otherwise end up inside a path.
fn file_content(folder: &Path, name: &str, surroundings: &Environment<'_>) -> Found {
    let missing = || Ok(Err(format!("{} has no file {name}", folder.display())));
    if name.is_empty() || name.contains('/') || matches!(name, "." | "..") {
        return missing();
    }
    let path = folder.join(name);
    let text = match (surroundings.read)(&path) {
        Err(error)
            if matches!(
                error.kind(),
                io::ErrorKind::NotFound | io::ErrorKind::IsADirectory | io::ErrorKind::NotADirectory
            ) =>
        {
            return missing();
        }
        read => read
            .map_err(|error| error.to_string())
            .and_then(|bytes| crate::decode(&bytes).map_err(|fault| fault.to_string())),
    };
    let text =
        text.map_err(|why| format!("Could not read file {} for property {name}: {why}", path.display()))?;
    let text = text.strip_suffix('\n').unwrap_or(&text);
    Ok(Ok(text.strip_suffix('\r').unwrap_or(text).to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLASSES: &str = "config.providers=env, file,dir
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
";

    fn read(path: &Path) -> io::Result<Vec<u8>> {
        match path.to_str() {
            Some("/s/secrets.properties") => Ok(b"a=1\na=2\nc\\:d=x\\=y\n".to_vec()),
            Some("/s/typed") => {
                Ok("db.password=\"canary\"\nuser=ann # canary\npin＝canary\nother='canary'\nok=1".into())
            }
            Some("/s/password") => Ok(b"hush\n".to_vec()),
            Some("/s/binary") => Ok(b"\xff".to_vec()),
            Some("/s" | "/s/folder") => Err(io::ErrorKind::IsADirectory.into()),
            _ => Err(io::ErrorKind::NotFound.into()),
        }
    }

    fn resolved(more: &str) -> Result<(BTreeMap<String, String>, Findings), Refused> {
        let entries = crate::properties::parse(format!("{CLASSES}{more}").as_bytes()).expect("good lines");
        let mut values = entries.into_iter().map(|entry| (entry.key, entry.value)).collect();
        let variable = |name: &str| (name == "DATA").then(|| "/data".to_owned());
        let findings = resolve(&mut values, &Environment { variable: &variable, read: &read })?;
        Ok((values, findings))
    }

    #[test]
    fn variables_are_replaced_by_the_values_of_their_providers() {
        for (value, expected) in [
            ("${env:DATA}/kafka", "/data/kafka"),
            ("${env:DATA}/a,${env:DATA}/b}", "/data/a,/data/b}"),
            ("${file:/s/secrets.properties:a}", "2"),
            ("${file:/s/secrets.properties:c:d}", "x=y"),
            ("<${dir:/s:password}>", "<hush>"),
            ("${DATA}${env:DATA}", "${DATA}/data"),
            ("$${env:DATA", "$${env:DATA"),
        ] {
            let (values, findings) = resolved(&format!("v={value}")).unwrap();
            assert_eq!((values["v"].as_str(), findings), (expected, Findings::default()), "{value}");
        }
    }

    #[test]
    fn suspicious_lines_that_give_values_are_reported_once_and_without_their_values() {
        let variables =
            ["db.password", "user", "user", "pin", "ok"].map(|key| format!("${{file:/s/typed:{key}}}"));
        let (values, findings) = resolved(&format!("v={}", variables.concat())).unwrap();
        assert!(values["v"].starts_with("\"canary\"ann # canary"));
        let expected = [
            "/s/typed:1: db.password: the quotes are part of the value. Remove them",
            "/s/typed:2: a comment after a value is part of the value. Put it on a line of its own",
            "/s/typed:3: the full-width ＝ is not a separator. Write =",
        ];
        assert_eq!(findings.suspicious_lines, expected);
    }

    #[test]
    fn a_variable_without_a_value_stays_and_is_reported() {
        for (value, reason) in [
            ("${env:NONE}", "the environment has no variable NONE"),
            ("${vault:x}", "config.providers does not configure a provider vault"),
            ("${file:x}", "the variable has no path"),
            ("${file:/s/secrets.properties:b}", "/s/secrets.properties has no b"),
            ("${dir:/s:folder}", "/s has no file folder"),
            ("${dir:/s:../s/password}", "/s has no file ../s/password"),
        ] {
            let (values, Findings { unresolved, .. }) = resolved(&format!("v={value}")).unwrap();
            assert_eq!(values["v"], value);
            let unresolved: Vec<_> =
                unresolved.iter().map(|one| (one.variable.as_str(), one.reason.as_str())).collect();
            assert_eq!(unresolved, [(value, reason)]);
        }
    }

    #[test]
    fn parameters_limit_what_providers_read() {
        let first = |more: &str| resolved(more).map(|(values, _)| values["v"].clone());
        let allowed = "config.providers.dir.param.allowed.paths=/s/folder\nv=";
        assert_eq!(
            first(&format!("{allowed}${{dir:/s/folder/..:password}}")).unwrap(),
            "${dir:/s/folder/..:password}"
        );
        assert_eq!(
            first("config.providers.dir.param.allowed.paths=/s/./\nv=${dir:/s:password}").unwrap(),
            "hush"
        );
        assert_eq!(
            first("config.providers.env.param.allowlist.pattern=DA|TA\nv=${env:DATA}").unwrap(),
            "${env:DATA}"
        );
        assert_eq!(
            first("config.providers.env.param.allowlist.pattern=DA.*\nv=${env:DATA}").unwrap(),
            "/data"
        );
    }

    #[test]
    fn invalid_providers_and_unreadable_files_are_errors() {
        for (more, key, message) in [
            ("config.providers.env.class=a.Vault", "config.providers.env.class", "Invalid value a.Vault for"),
            (
                "config.providers.env.param.allowlist.pattern=(",
                "config.providers.env.param.allowlist.pattern",
                "Invalid value ( for",
            ),
            (
                "config.providers.dir.param.allowed.paths=s",
                "config.providers.dir.param.allowed.paths",
                "Path s is not absolute",
            ),
            (
                "config.providers.dir.param.allowed.paths=/x",
                "config.providers.dir.param.allowed.paths",
                "Path /x does not exist",
            ),
            ("v=${env:a:b}", "v", "Path is not supported for EnvVarConfigProvider, invalid value 'a'"),
            ("v=${file:/x:a}", "v", "Could not read properties from file /x: "),
            (
                "v=${dir:/s:binary}",
                "v",
                "Could not read file /s/binary for property binary: line 1, column 1: ",
            ),
        ] {
            let refused = resolved(more).unwrap_err();
            assert_eq!(refused.key, key, "{refused}");
            assert!(refused.message.starts_with(message), "{refused}");
        }
    }
}
