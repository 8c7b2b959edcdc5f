//! Variables such as `${file:/run/secrets:password}`, and the removal of secrets from texts. Only the worker's own
//! `config.providers` resolve variables, so a connector cannot go around their allow lists.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use client::Properties;
use settings::secrets::VisibleWords;
use text::variables::{self, Environment};

use crate::Error;

/// The limit for a file of secrets, so that a variable that names `/dev/zero` ends with an error.
const FILE_BYTES_MAX: u64 = 16 << 20;
/// The different variables of one config. Each may read a file.
const VARIABLES_MAX: usize = 5000;
/// A short variable can stand for a large file, and can be repeated.
const INSERTED_BYTES_MAX: usize = 64 << 20;

/// The worker's `config.providers*` properties.
#[derive(Clone)]
pub struct Providers(Properties);

/// Properties whose variables are replaced.
pub struct Resolved {
    pub values: Properties,
    pub secrets: Secrets,
    /// One for each suspicious line that has given a value, and for each variable that has none. Such a variable stays in
    /// the text, as in Kafka.
    pub warnings: Vec<String>,
}

impl Providers {
    /// Checks the classes and the parameters of the providers.
    pub fn new(worker: &Properties) -> Result<Providers, Error> {
        let mut own = worker.clone();
        own.retain(|name, _| name.starts_with("config.providers"));
        resolve(&mut own.clone())?;
        Ok(Providers(own))
    }

    /// Reads files, so it may block.
    pub fn resolve(&self, raw: &Properties) -> Result<Resolved, Error> {
        let mut resolved =
            Resolved { values: raw.clone(), secrets: Secrets::default(), warnings: Vec::new() };
        let mut known = BTreeMap::new();
        let mut inserted_bytes = 0;
        for (key, value) in raw.iter().filter(|(_, value)| value.contains("${")) {
            let mut new = String::new();
            let mut warned = BTreeSet::new();
            for (piece, is_variable) in pieces(value) {
                if is_variable && !known.contains_key(piece) {
                    if known.len() == VARIABLES_MAX {
                        return Err(Error::Invalid(format!(
                            "A config may have {VARIABLES_MAX} variables at most."
                        )));
                    }
                    let found = self.value_of(piece, &mut resolved.warnings)?;
                    found.iter().for_each(|found| resolved.secrets.add(found, piece));
                    known.insert(piece, found);
                }
                match known.get(piece) {
                    Some(Ok(found)) => {
                        inserted_bytes += found.len();
                        if inserted_bytes > INSERTED_BYTES_MAX {
                            return Err(Error::Invalid(
                                "The variables of a config may expand to 64 MiB at most.".into(),
                            ));
                        }
                        new.push_str(found);
                    }
                    Some(Err(reason)) if warned.insert(piece) => {
                        new.push_str(piece);
                        resolved
                            .warnings
                            .push(format!("{key}: the variable {piece} is not replaced: {reason}"));
                    }
                    _ => new.push_str(piece),
                }
            }
            resolved.values.insert(key.clone(), new);
        }
        Ok(resolved)
    }

    /// The file that a variable reads, unless its provider reads none or has `allowed.paths` of its own.
    pub fn unrestricted_path(&self, variable: &str) -> Option<PathBuf> {
        let (provider, rest) = variable.strip_prefix("${")?.strip_suffix('}')?.split_once(':')?;
        let (path, key) = rest.split_once(':')?;
        let setting =
            |name: &str| self.0.get(&format!("config.providers.{provider}.{name}")).map(|value| value.trim());
        if setting("param.allowed.paths").is_some_and(|paths| !paths.is_empty()) {
            return None;
        }
        match setting("class")?.rsplit('.').next()? {
            "FileConfigProvider" => Some(path.into()),
            "DirectoryConfigProvider" => Some(Path::new(path).join(key)),
            _ => None,
        }
    }

    /// The value of one variable, or the reason why it has none.
    fn value_of(&self, variable: &str, warnings: &mut Vec<String>) -> Result<Result<String, String>, Error> {
        const KEY: &str = "variable";
        let mut values = self.0.clone();
        values.entry("config.providers".to_owned()).or_default();
        values.insert(KEY.to_owned(), variable.to_owned());
        let findings = resolve(&mut values)?;
        warnings.extend(findings.suspicious_lines);
        let unresolved = findings.unresolved.into_iter().find(|one| one.key == KEY);
        Ok(unresolved.map_or_else(|| Ok(values.remove(KEY).unwrap_or_default()), |one| Err(one.reason)))
    }
}

fn resolve(values: &mut Properties) -> Result<variables::Findings, Error> {
    let variable = |name: &str| std::env::var(name).ok();
    let environment = Environment { variable: &variable, read: &read_limited };
    variables::resolve(values, &environment).map_err(|refused| Error::Invalid(refused.message))
}

fn read_limited(path: &Path) -> std::io::Result<Vec<u8>> {
    use std::io::Read;
    let mut bytes = Vec::new();
    std::fs::File::open(path)?.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)?;
    match bytes.len() as u64 > FILE_BYTES_MAX {
        true => Err(std::io::Error::other("the file is larger than 16 MiB")),
        false => Ok(bytes),
    }
}

/// Cuts a value into plain texts and variables. The flag is true for a variable.
pub fn pieces(mut rest: &str) -> impl Iterator<Item = (&str, bool)> {
    std::iter::from_fn(move || {
        let (end, is_variable) = match rest.find("${") {
            _ if rest.is_empty() => return None,
            Some(0) => rest.find('}').map_or((rest.len(), false), |end| (end + 1, rest[..end].contains(':'))),
            Some(start) => (start, false),
            None => (rest.len(), false),
        };
        let (piece, after) = rest.split_at(end);
        rest = after;
        Some((piece, is_variable))
    })
}

/// Texts that must not be shown.
#[derive(Clone, Default)]
pub struct Secrets {
    /// Each text with its replacement. The longest text comes first.
    texts: BTreeMap<(Reverse<usize>, String), String>,
    /// The words of the config that its readers see.
    visible: Option<Arc<VisibleWords>>,
}

impl Secrets {
    /// Also adds the secret without its surrounding blanks, as parsers quote it.
    pub fn add(&mut self, secret: &str, replacement: &str) {
        if secret.trim().is_empty() {
            return;
        }
        for secret in [secret, secret.trim()] {
            self.texts
                .entry((Reverse(secret.len()), secret.to_owned()))
                .or_insert_with(|| replacement.to_owned());
        }
    }

    pub fn extend(&mut self, other: &Secrets) {
        other.texts.iter().for_each(|((_, secret), replacement)| self.add(secret, replacement));
        self.visible = other.visible.clone().or(self.visible.take());
    }

    pub fn set_visible(&mut self, words: Arc<VisibleWords>) {
        self.visible = Some(words);
    }

    pub fn count(&self) -> usize {
        self.texts.len()
    }

    /// `keep` gets each secret and its replacement.
    pub fn retain(&mut self, keep: impl Fn(&str, &str) -> bool) {
        self.texts.retain(|(_, secret), replacement| keep(secret, replacement));
    }

    /// Replaces each secret that the text may quote. Where two overlap, the longer one is replaced. The time for each
    /// secret is linear in the text.
    pub fn scrub(&self, text: &str) -> String {
        let nothing = VisibleWords::default();
        let visible = self.visible.as_deref().unwrap_or(&nothing);
        // The end and the replacement of each match, by its start.
        let mut matches = BTreeMap::<usize, (usize, &str)>::new();
        for ((_, secret), replacement) in self.texts.range((Reverse(text.len()), String::new())..) {
            let mut from = 0;
            while let Some(start) = text[from..].find(secret.as_str()).map(|at| from + at) {
                let end = start + secret.len();
                let taken_until = matches.range(..end).next_back().map(|(_, (end, _))| *end);
                // A secret that follows another one does not continue its word.
                let context = if taken_until == Some(start) { start } else { 0 };
                from = match taken_until {
                    Some(until) if until > start => until,
                    _ if visible.is_coincidence(&text[context..], start - context..end - context) => end,
                    _ => {
                        matches.insert(start, (end, replacement));
                        end
                    }
                };
            }
        }
        let mut clean = String::with_capacity(text.len());
        let mut copied = 0;
        for (start, (end, replacement)) in matches {
            clean.extend([&text[copied..start], replacement]);
            copied = end;
        }
        clean + &text[copied..]
    }

    pub fn scrub_error(&self, error: Error) -> Error {
        error.map_text(|text| self.scrub(text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::properties;

    #[test]
    fn variables_are_resolved_within_the_allow_lists() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().display();
        std::fs::create_dir(folder.path().join("open")).unwrap();
        for file in ["open/db", "closed"] {
            std::fs::write(folder.path().join(file), "\u{feff}user=ann\r\npassword=opensesame\r\n").unwrap();
        }
        std::fs::write(folder.path().join("open/token"), "t0ken-t0ken\n").unwrap();
        let providers = Providers::new(&properties(&format!(
            "config.providers=f,d,e
             config.providers.f.class=org.apache.kafka.common.config.provider.FileConfigProvider
             config.providers.f.param.allowed.paths={root}/open
             config.providers.d.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
             config.providers.e.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
             config.providers.e.param.allowlist.pattern=CARGO_PKG_N.*"
        )))
        .unwrap();
        for (raw, expected) in [
            (
                format!("${{f:{root}/open/db:user}}:${{f:{root}/open/db:password}}@h"),
                Some("ann:opensesame@h"),
            ),
            (format!("${{d:{root}/open:token}}"), Some("t0ken-t0ken")),
            ("${topic}-${e:CARGO_PKG_NAME}".to_owned(), Some("${topic}-connect-worker")),
            (format!("${{f:{root}/open/../closed:user}}"), None),
            ("${e:PATH}".to_owned(), None),
            ("${own:PATH}".to_owned(), None),
        ] {
            let own = "config.providers=own
                config.providers.own.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider";
            let resolved = providers.resolve(&properties(&format!("{own}\na={raw}"))).unwrap();
            assert_eq!(resolved.values["a"], expected.unwrap_or(&raw));
            assert_eq!(resolved.warnings.len(), usize::from(expected.is_none()), "{raw}");
            assert_eq!(resolved.secrets.scrub(&resolved.values["a"]), raw);
        }
    }

    #[test]
    fn a_suspicious_line_of_a_providers_file_gets_a_warning() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "password='canary'").unwrap();
        let class = "config.providers.f.class=org.apache.kafka.common.config.provider.FileConfigProvider";
        let providers = Providers::new(&properties(&format!("config.providers=f\n{class}"))).unwrap();
        let path = file.path().display();
        let resolved = providers.resolve(&properties(&format!("a=${{f:{path}:password}}"))).unwrap();
        assert_eq!(resolved.warnings, [format!("{path}:1: the quotes are part of the value. Remove them")]);
    }

    #[test]
    fn secrets_like_words_are_replaced_as_words_and_others_everywhere() {
        let mut secrets = Secrets::default();
        for (secret, replacement) in [("la", "<a>"), ("sesam3", "<s>"), ("sesam3!ü ", "<l>"), (" ", "<>")] {
            secrets.add(secret, replacement);
        }
        assert_eq!(secrets.scrub("la plan 'la' xsesam3x sesam3!ü."), "<a> plan '<a>' x<s>x <l>.");
    }

    #[test]
    fn no_long_secret_remains_however_secrets_overlap() {
        testkit::fuzzing::each_seed(300, |random| {
            let mut word = |letters: u64| -> String {
                (0..letters).map(|_| *testkit::fuzzing::pick(&['!', '!', 'é'], random)).collect()
            };
            let words = [6, 7, 9].map(&mut word);
            let text = [word(3), words[1].clone(), words[0].clone(), word(40), words[2].clone()].concat();
            let mut secrets = Secrets::default();
            words.iter().for_each(|secret| secrets.add(secret, "*"));
            let clean = secrets.scrub(&text);
            assert!(words.iter().all(|secret| !clean.contains(secret)), "{words:?} in {text}: {clean}");
        });
    }

    #[test]
    fn variables_cannot_multiply_a_file() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("large"), "x".repeat(1 << 20)).unwrap();
        let class =
            "config.providers.d.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider";
        let providers = Providers::new(&properties(&format!("config.providers=d\n{class}"))).unwrap();
        let refusal = |value: String| {
            providers
                .resolve(&Properties::from([("a".to_owned(), value)]))
                .err()
                .map(|error| error.to_string())
        };
        let variable = format!("${{d:{}:large}}", folder.path().display());
        assert_eq!(refusal(variable.repeat(3)), None);
        assert!(refusal(variable.repeat(100_000)).unwrap().contains("64 MiB"));
        let different = (0..=VARIABLES_MAX).map(|number| format!("${{none:{number}}}")).collect();
        assert!(refusal(different).unwrap().contains("5000 variables"));
    }
}
