//! The variables that a service has not read yet. Each has a key in the form of a setting, so `CONNECT_GROUP_ID` is
//! `connect.group.id`.

use std::collections::BTreeMap;

use metadata::configs::Properties;

use crate::Invalid;
use crate::container::secret_files::unescaped;
use crate::container::{Variables, invalid_variable};
use crate::values::environment::dotted;

/// A key with one of these is for the JVM, Log4j, ZooKeeper, or the scripts and the monitoring of Confluent's images.
const NEEDLESS: [&str; 9] = [
    ".confluent.license",
    ".confluent.monitoring.",
    ".confluent.support.",
    ".confluent.topic.",
    ".cub.",
    ".jmx",
    ".log4j.",
    ".opts",
    ".zookeeper",
];

/// A key with one of these may protect something.
const SECURITY: [&str; 25] = [
    ".acl",
    ".allowlist",
    ".audit",
    ".blocklist",
    ".confluent.metadata.",
    ".extension.",
    ".initializor.",
    ".ldap",
    ".masking",
    ".principal",
    ".public.key.",
    ".rbac",
    ".tls",
    "auth",
    "jaas",
    "keystore",
    "sasl",
    "secur",
    "ssl",
    "truststore",
    // The files and texts that these name can have any setting.
    "akhq.configuration",
    "config.file",
    "kafka.properties",
    "spring.application.json",
    "spring.config.",
];

/// A key with one of these endings turns off a part of an API or a UI if it is `false`.
const RESTRICTIONS: [&str; 7] = [
    ".config.edit.enable",
    ".createenabled",
    ".deleteenabled",
    ".sendenabled",
    ".topic.inspection.enable",
    ".v2.enable",
    ".v3.enable",
];

/// The variables with the command line of a Spring application. Later ones override earlier ones.
const COMMAND_LINE: [&str; 5] =
    ["java.tool.options", "jdk.java.options", "java.opts", "jvm.opts", "cmd.args"];

pub(super) struct Variable {
    pub name: String,
    pub value: String,
}

pub(super) struct Unread {
    variables: BTreeMap<String, Variable>,
    /// The names of the variables that were dropped as needless.
    pub needless: Vec<String>,
}

impl Unread {
    pub fn new(variables: &Variables) -> Unread {
        let mut unread = Unread { variables: BTreeMap::new(), needless: Vec::new() };
        for (name, value) in variables.iter().filter(|(name, value)| !is_from_kubernetes(name, value)) {
            let key = dotted(name);
            // The other images copy the values into a properties file, except kafka-ui.
            let has_escapes =
                (key.contains("ssl.") || key.contains("sasl.")) && !key.starts_with("kafka.clusters.");
            let value = if has_escapes { unescaped(value) } else { value.trim().to_owned() };
            unread.variables.insert(key, Variable { name: name.clone(), value });
        }
        unread
    }

    /// Adds the options `-Dkey=value` and `--key=value` below these prefixes, which Spring prefers to the variables.
    pub fn add_spring_options(&mut self, prefixes: &[&str]) {
        for source in COMMAND_LINE {
            let Some(Variable { name, value: line }) = self.variables.remove(source) else { continue };
            for word in line.replace(['"', '\''], "").split_whitespace() {
                let option = word.strip_prefix("-D").or_else(|| word.strip_prefix("--"));
                let Some((given, value)) = option.and_then(|it| it.split_once('=')) else { continue };
                let key = given.to_ascii_lowercase().replace('[', ".").replace([']', '-'], "");
                if starts_with_any(&key, prefixes) {
                    let variable = Variable { name: format!("{name} ({given})"), value: value.to_owned() };
                    self.variables.insert(key, variable);
                }
            }
        }
    }

    /// A variable, unless it is empty.
    pub fn get(&self, key: &str) -> Option<&Variable> {
        self.variables.get(key).filter(|variable| !variable.value.is_empty())
    }

    /// The names of the variables that are not empty, and whose key and value match.
    pub fn names(&self, matches: impl Fn(&str, &str) -> bool) -> Vec<String> {
        let found = self.variables.iter().filter(|(key, it)| !it.value.is_empty() && matches(key, &it.value));
        found.map(|(_, variable)| variable.name.clone()).collect()
    }

    pub fn take(&mut self, key: &str) -> Option<String> {
        self.variables.remove(key).map(|variable| variable.value).filter(|value| !value.is_empty())
    }

    /// Takes the variables whose key continues after `prefix` with one of `starts`. The result's keys lack `prefix`.
    pub fn take_all(&mut self, prefix: &str, starts: &[&str]) -> Properties {
        let is_wanted =
            |key: &str| key.strip_prefix(prefix).is_some_and(|rest| starts_with_any(rest, starts));
        let taken = self.variables.extract_if(.., |key, _| is_wanted(key));
        taken.map(|(key, variable)| (key[prefix.len()..].to_owned(), variable.value)).collect()
    }

    /// Drops the variables below `prefix` that have no use here. `own` has further parts of their keys.
    pub fn drop_needless(&mut self, prefix: &str, own: &[&str]) {
        let is_needless = |key: &str, value: &str| {
            let is_monitoring = |class: &str| class.trim().starts_with("io.confluent.monitoring.");
            NEEDLESS.iter().chain(own).any(|part| key.contains(part))
                || key.ends_with(".interceptor.classes") && value.split(',').all(is_monitoring)
        };
        let dropped =
            self.variables.extract_if(.., |key, it| key.starts_with(prefix) && is_needless(key, &it.value));
        // The image's command has read the log level.
        let dropped = dropped.filter(|(key, _)| !key.ends_with(".log4j.root.loglevel"));
        self.needless.extend(dropped.map(|(_, variable)| variable.name));
    }

    /// Refuses the security settings below these prefixes. Call it after the supported ones are taken.
    pub fn refuse_security(&mut self, prefixes: &[&str]) -> Result<(), Invalid> {
        let is_off = |value: &str| ["", "false", "none", "disabled"].contains(&&*value.to_ascii_lowercase());
        let is_security = |key: &str| SECURITY.iter().any(|part| format!(".{key}").contains(part));
        self.variables
            .retain(|key, it| !(starts_with_any(key, prefixes) && is_security(key) && is_off(&it.value)));
        let refused = self.names(|key, value| {
            let is_restriction =
                value.eq_ignore_ascii_case("false") && RESTRICTIONS.iter().any(|end| key.ends_with(end));
            starts_with_any(key, prefixes) && (is_security(key) || is_restriction)
        });
        if refused.is_empty() {
            return Ok(());
        }
        let message = "Barnabas does not support this security setting, and the service might be open without it. \
                       Keep the old image for this service, or remove the setting. docs/getting-started/docker.md \
                       lists the supported ones";
        Err(invalid_variable(&refused.join(", "), message))
    }
}

pub(super) fn starts_with_any(key: &str, prefixes: &[&str]) -> bool {
    prefixes.iter().any(|prefix| key.starts_with(prefix))
}

/// Kubernetes gives each pod variables such as `CONNECT_SERVICE_HOST` and `CONNECT_PORT_8083_TCP` for each service.
fn is_from_kubernetes(name: &str, value: &str) -> bool {
    let has_port_number =
        name.split("_PORT_").skip(1).any(|rest| rest.starts_with(|first: char| first.is_ascii_digit()));
    has_port_number
        || name.ends_with("_SERVICE_HOST")
        || name.contains("_SERVICE_PORT")
        || name.ends_with("_PORT") && value.contains("://")
}
