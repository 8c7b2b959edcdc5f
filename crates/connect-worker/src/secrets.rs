//! Variables such as `${file:/run/secrets:password}`, and the removal of secrets from texts. Only the worker's own
//! `config.providers` resolve variables, so a connector cannot go around their allow lists.

use client::Properties;
use text::variables::{self, Environment};

use crate::Error;

/// The limit for a file of secrets, so that a variable that names `/dev/zero` ends with an error.
const FILE_BYTES_MAX: u64 = 16 << 20;
/// A secret shorter than this is only replaced where it is a whole word. Otherwise it would garble every text.
const SHORT: usize = 6;

/// The worker's `config.providers*` properties.
#[derive(Clone)]
pub struct Providers(Properties);

/// Properties whose variables are replaced.
pub struct Resolved {
    pub values: Properties,
    pub secrets: Secrets,
    /// One for each variable that has no value. Such a variable stays in the text, as in Kafka.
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
        for (key, value) in resolved.values.iter_mut().filter(|(_, value)| value.contains("${")) {
            let mut new = String::new();
            for (piece, is_variable) in pieces(value) {
                match is_variable.then(|| self.value_of(piece)).transpose()? {
                    None => new.push_str(piece),
                    Some(Ok(found)) => {
                        new.push_str(&found);
                        resolved.secrets.add(&found, piece);
                    }
                    Some(Err(reason)) => {
                        new.push_str(piece);
                        resolved
                            .warnings
                            .push(format!("{key}: the variable {piece} is not replaced: {reason}"));
                    }
                }
            }
            *value = new;
        }
        Ok(resolved)
    }

    /// The value of one variable, or the reason why it has none.
    fn value_of(&self, variable: &str) -> Result<Result<String, String>, Error> {
        const KEY: &str = "variable";
        let mut values = self.0.clone();
        values.entry("config.providers".to_owned()).or_default();
        values.insert(KEY.to_owned(), variable.to_owned());
        let unresolved = resolve(&mut values)?.into_iter().find(|one| one.key == KEY);
        Ok(unresolved.map_or_else(|| Ok(values.remove(KEY).unwrap_or_default()), |one| Err(one.reason)))
    }
}

fn resolve(values: &mut Properties) -> Result<Vec<variables::Unresolved>, Error> {
    let variable = |name: &str| std::env::var(name).ok();
    let environment = Environment { variable: &variable, read: &read_limited };
    variables::resolve(values, &environment).map_err(|refused| Error::Invalid(refused.message))
}

fn read_limited(path: &std::path::Path) -> std::io::Result<Vec<u8>> {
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

/// Texts that must not be shown, each with its replacement. The longest text comes first.
#[derive(Clone, Default)]
pub struct Secrets(Vec<(String, String)>);

impl Secrets {
    /// Also adds the secret without its surrounding blanks, as parsers quote it.
    pub fn add(&mut self, secret: &str, replacement: &str) {
        for secret in [secret, secret.trim()] {
            if !secret.trim().is_empty() && self.0.iter().all(|(known, _)| known != secret) {
                let at = self.0.partition_point(|(known, _)| known.len() >= secret.len());
                self.0.insert(at, (secret.to_owned(), replacement.to_owned()));
            }
        }
    }

    pub fn extend(&mut self, other: &Secrets) {
        other.0.iter().for_each(|(secret, replacement)| self.add(secret, replacement));
    }

    /// `keep` gets each secret and its replacement.
    pub fn retain(&mut self, keep: impl Fn(&str, &str) -> bool) {
        self.0.retain(|(secret, replacement)| keep(secret, replacement));
    }

    /// Replaces each secret in the text.
    pub fn scrub(&self, text: &str) -> String {
        let mut clean = String::with_capacity(text.len());
        let (mut rest, mut is_in_word) = (text, false);
        while let Some(first) = rest.chars().next() {
            let found = self.0.iter().find(|(secret, _)| {
                rest.strip_prefix(secret.as_str()).is_some_and(|after| {
                    secret.len() >= SHORT || !(is_in_word || after.starts_with(char::is_alphanumeric))
                })
            });
            let length = found.map_or(first.len_utf8(), |(secret, _)| secret.len());
            clean.push_str(found.map_or(&rest[..length], |(_, replacement)| replacement));
            (rest, is_in_word) = (&rest[length..], found.is_none() && first.is_alphanumeric());
        }
        clean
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
    fn short_secrets_are_replaced_as_words_and_long_ones_everywhere() {
        let mut secrets = Secrets::default();
        for (secret, replacement) in [("an", "<a>"), ("sesame", "<s>"), ("sesame!ü ", "<l>"), (" ", "<>")] {
            secrets.add(secret, replacement);
        }
        assert_eq!(secrets.scrub("an plan 'an' xsesamex sesame!ü."), "<a> plan '<a>' x<s>x <l>.");
    }
}
