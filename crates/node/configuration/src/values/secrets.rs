//! Keeps secrets out of messages about the configuration. No message quotes the value of a password setting or of an
//! unknown name. This file handles the mistakes that put a secret where messages do quote: into a name, or into the
//! value of another setting.

use std::collections::BTreeMap;

use metadata::configs::{Scope, registry, unknown_names};
use text::properties::Entry;
use text::variables::Unresolved;

use super::{ConfigurationValues, Invalid};

/// The names of the password settings.
fn secret_names() -> impl Iterator<Item = &'static str> {
    registry::all(Scope::Broker).filter(|row| row.is_sensitive()).map(|row| row.name)
}

/// Whether a name, which may have a prefix or be misspelled, suggests that a secret follows it.
pub fn suggests_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    secret_names().any(|secret| name.ends_with(secret))
        || ["passw", "passphrase", "secret", "jaas"].iter().any(|word| name.contains(word))
}

/// A word of the command line as a message may show it: without anything that follows a name.
pub fn without_value(word: &str) -> String {
    let is_of_name = |character: char| character.is_ascii_alphanumeric() || "._-".contains(character);
    let name = word.split(|character| !is_of_name(character)).next().unwrap_or_default();
    let end = secret_names().find_map(|secret| Some(name.find(secret)? + secret.len())).unwrap_or(name.len());
    if end == word.len() { word.to_owned() } else { format!("{}...", &word[..end]) }
}

/// Finds the lines of a file that are not settings, and that may be or contain a secret.
#[derive(Default)]
pub(super) struct StrayLines {
    /// The last setting, if its value is a secret.
    after: Option<String>,
    /// Whether a stray line has followed that setting already.
    is_reported: bool,
}

pub(super) enum Line {
    Setting,
    /// The line must be left out. The first of several such lines has a warning.
    Stray(Option<String>),
}

impl StrayLines {
    /// Call this for each entry of a file, in order.
    pub(super) fn classify(&mut self, entry: &Entry) -> Line {
        let key = entry.key.as_str();
        let is_unknown = || !unknown_names(&BTreeMap::from([(key.to_owned(), String::new())])).is_empty();
        let is_dotted = key.contains('.') && !key.contains(|character: char| character.is_ascii_uppercase());
        if let Some(secret) = &self.after
            && (!is_dotted || entry.value.is_empty())
            && is_unknown()
        {
            let warning = format!(
                "this line is not a setting. If it continues the value of {secret}, end the line before it with \\"
            );
            return Line::Stray((!std::mem::replace(&mut self.is_reported, true)).then_some(warning));
        }
        let runs_on =
            |secret: &&str| key.split(secret).skip(1).any(|rest| !rest.is_empty() && !rest.starts_with('.'));
        if let Some(secret) = secret_names().find(runs_on)
            && is_unknown()
        {
            return Line::Stray(Some(format!("this line is not a setting: = must follow {secret}")));
        }
        *self = StrayLines { after: suggests_secret(key).then(|| key.to_owned()), is_reported: false };
        Line::Setting
    }
}

impl ConfigurationValues {
    /// Refuses a value that has swallowed a password setting, as after a `\` at the end of a line. Errors and
    /// DescribeConfigs would show that value.
    pub(super) fn refuse_swallowed_secret(&self) -> Result<(), Invalid> {
        for (key, (value, _)) in self.values.iter().filter(|(key, _)| !suggests_secret(key)) {
            let is_set = |secret: &&str| {
                value.split(secret).skip(1).any(|after| after.trim_start().starts_with(['=', ':']))
            };
            if let Some(secret) = secret_names().find(is_set).filter(|_| !value.contains("${")) {
                let advice = "Give each setting a line of its own, and end no other line with \\";
                return Err(self.invalid(key, format!("the value of {key} contains {secret}. {advice}")));
            }
        }
        Ok(())
    }
}

/// The warning about a variable without a value. In a secret, `${a:b}` may be a part of the password, so it is quoted only
/// if it names one of the config providers.
pub(super) fn unresolved_warning(unresolved: &Unresolved, values: &BTreeMap<String, String>) -> String {
    let mut providers = values.get("config.providers").map_or("", String::as_str).split(',');
    let is_variable = providers.any(|name| unresolved.variable.starts_with(&format!("${{{}:", name.trim())));
    match is_variable || !suggests_secret(&unresolved.key) {
        true => unresolved.to_string(),
        false => format!(
            "{}: a ${{...}} is not replaced, because config.providers lacks its provider",
            unresolved.key
        ),
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    const NODE: &str = "process.roles=broker\nnode.id=1\ncontroller.listener.names=C\n\
                        controller.quorum.voters=2@localhost:2\nlisteners=PLAINTEXT://localhost:1\n";

    /// All that the start prints about these lines, and all names that DescribeConfigs would list.
    fn shown(lines: &str) -> String {
        let mut given =
            ConfigurationValues::file(Path::new("f"), format!("{NODE}{lines}").as_bytes()).unwrap();
        let error = given.resolve().and_then(|()| given.check()).err();
        format!("{error:?} {:?} {:?} {given:?}", given.warnings(), given.values().keys())
    }

    #[test]
    fn a_mistake_is_told_without_the_secret() {
        const CONTINUES: &str = "f:7: this line is not a setting. If it continues the value of";
        for (lines, expected) in [
            ("ssl.keystore.pasword=canary", "unknown configuration ssl.keystore.pasword (did you mean"),
            ("ssl.key.password=\ncanary", CONTINUES),
            ("ssl.key.passwrd=\nmy.canary\n", CONTINUES),
            ("ssl.keystore.key=-----BEGIN PRIVATE KEY-----\nMIIcanary\ncanary+/==\n-----END", CONTINUES),
            ("listener.name.a.plain.sasl.jaas.config=a.Module required password=\n\"canary\";", CONTINUES),
            ("ssl.key.password=x\nnum.partitons=2", "unknown configuration num.partitons"),
            (
                "listener.name.a.ssl.key.passwordcanary",
                "f:6: this line is not a setting: = must follow ssl.key",
            ),
            (
                "num.partitions=3\\\nssl.key.password=canary",
                "the value of num.partitions contains ssl.key.password",
            ),
            ("ssl.keystore.location=/a ssl.keystore.password = canary", "contains ssl.keystore.password"),
            (
                "config.providers=\nssl.key.password=a${canary:canary}",
                "ssl.key.password: a ${...} is not replaced",
            ),
        ] {
            let shown = shown(lines);
            assert!(shown.contains(expected) && !shown.contains("canary"), "{lines}: {shown}");
        }
    }

    #[test]
    fn an_argument_is_shown_without_its_value() {
        for (word, expected) in [
            ("num.partitions", "num.partitions"),
            ("ssl.key.password:canary", "ssl.key.password..."),
            ("ssl.key.password canary", "ssl.key.password..."),
            ("ssl.key.passwordcanary", "ssl.key.password..."),
            ("password=\"canary\"", "password..."),
            ("é", "..."),
        ] {
            assert_eq!(without_value(word), expected);
        }
    }
}
