//! Finds the JAAS file as Kafka's scripts do, through `-Djava.security.auth.login.config=FILE` in `KAFKA_OPTS`, and turns
//! its sections into properties. So the rest of the crate needs neither the environment nor the file.

use super::tokens::quote;
use super::{CONFIG, Module, parser};
use crate::Error;
use crate::properties::{Properties, read_text};

const FILE: &str = "java.security.auth.login.config";
const SECTION_PREFIX: &str = "jaas.section.";

/// The system properties that are passed on under their own names.
const PASSED_ON: [&str; 5] = [
    "javax.net.ssl.trustStore",
    "javax.net.ssl.trustStorePassword",
    "javax.net.ssl.trustStoreType",
    "org.apache.kafka.sasl.oauthbearer.allowed.files",
    "org.apache.kafka.sasl.oauthbearer.allowed.urls",
];

/// The key ends like a JAAS line's, so that code which hides those hides a section too.
pub(crate) fn section_key(section: &str) -> String {
    format!("{SECTION_PREFIX}{section}.{CONFIG}")
}

pub(crate) fn is_section_key(key: &str) -> bool {
    key.starts_with(SECTION_PREFIX)
}

/// The value of `-Dname=value` in the environment variable `KAFKA_OPTS`.
pub fn java_option(name: &str) -> Option<String> {
    system_properties(&std::env::var("KAFKA_OPTS").unwrap_or_default()).remove(name)
}

/// [`java_options`] of the environment variable `KAFKA_OPTS`.
pub fn java_options_from_environment() -> Result<Properties, Error> {
    java_options(&std::env::var("KAFKA_OPTS").unwrap_or_default())
}

/// Reads what the options of a JVM say about SASL, above all the JAAS file. Add the result to the properties for
/// [`listener_properties`](crate::listener_properties) or [`Login::new`](crate::Login::new). It contains passwords.
pub fn java_options(options: &str) -> Result<Properties, Error> {
    let mut system = system_properties(options);
    let mut found = Properties::new();
    for (name, modules) in sections(&system, &is_of_kafka)? {
        found.insert(section_key(&name), modules.iter().map(line).collect::<Vec<_>>().join(" "));
    }
    found.extend(PASSED_ON.iter().filter_map(|key| system.remove_entry(*key)));
    Ok(found)
}

/// The class and the options of each login module in one section of the JAAS file that the options of a JVM name.
pub fn login_modules(options: &str, section: &str) -> Result<Vec<(String, Properties)>, Error> {
    let found = sections(&system_properties(options), &|name| name == section)?;
    Ok(found.into_iter().flat_map(|(_, modules)| modules).map(|it| (it.class, it.options)).collect())
}

/// The wanted sections of the JAAS file, with their variables replaced. Without a file there are none.
fn sections(
    system: &Properties,
    is_wanted: &dyn Fn(&str) -> bool,
) -> Result<Vec<(String, Vec<Module>)>, Error> {
    // A second equals sign tells Java to read no other file.
    let Some(location) = system.get(FILE).map(|value| value.trim_start_matches('=')) else {
        return Ok(Vec::new());
    };
    let path = location.strip_prefix("file://").or(location.strip_prefix("file:")).unwrap_or(location);
    let text = read_text(&format!("-D{FILE} in KAFKA_OPTS"), path)?;
    let mut sections =
        parser::sections(&text).map_err(|fault| Error::Config(format!("JAAS file {path}, {fault}")))?;
    sections.retain(|(name, _)| is_wanted(name));
    for (name, modules) in &mut sections {
        for value in modules.iter_mut().flat_map(|module| module.options.values_mut()) {
            *value = expand(value, system).ok_or_else(|| {
                Error::Config(format!(
                    "JAAS file {path}: a value in the section {name} has a ${{variable}} that is not set. Add \
                     -Dvariable=value to KAFKA_OPTS"
                ))
            })?;
        }
    }
    Ok(sections)
}

/// Applies Kafka's list of allowed `urls` or `files` to the setting `key`. Kafka demands the list; here it is optional.
pub(crate) fn check_allowed(
    properties: &Properties,
    kind: &str,
    key: &str,
    value: &str,
) -> Result<(), Error> {
    let name = format!("org.apache.kafka.sasl.oauthbearer.allowed.{kind}");
    // The author of a mirror or a connector must not replace the operator's list.
    if let Some(list) = java_option(&name).or_else(|| properties.get(&name).cloned())
        && !list.split(',').map(str::trim).any(|allowed| allowed == value || allowed == "*")
    {
        return Err(Error::Config(format!("{key} is not allowed. Add its value to -D{name} in KAFKA_OPTS")));
    }
    Ok(())
}

fn is_of_kafka(section: &str) -> bool {
    section == "KafkaClient" || section == "KafkaServer" || section.ends_with(".KafkaServer")
}

/// The `-Dname=value` words. Kafka's scripts split the variable at spaces; quotes around a word or a value are dropped.
fn system_properties(options: &str) -> Properties {
    let unquoted = |text: &str| text.trim_matches(['"', '\'']).to_owned();
    let given = options.split_whitespace().filter_map(|word| {
        let (name, value) = word.trim_start_matches(['"', '\'']).strip_prefix("-D")?.split_once('=')?;
        Some((name.to_owned(), unquoted(value)))
    });
    let of_java = [("user.home", "HOME"), ("user.name", "USER"), ("user.dir", "PWD")];
    let of_java =
        of_java.iter().filter_map(|(name, from)| Some(((*name).to_owned(), std::env::var(from).ok()?)));
    of_java.chain([("/".to_owned(), "/".to_owned())]).chain(given).collect()
}

/// Writes a module as a JAAS line.
fn line(module: &Module) -> String {
    let mut line = format!("{} required", quote(&module.class));
    for (key, value) in &module.options {
        line.push_str(&format!(" {}={}", quote(key), quote(value)));
    }
    line + ";"
}

/// Replaces each `${name}` by the system property, as Java does in a file but not in `sasl.jaas.config`.
fn expand(value: &str, system: &Properties) -> Option<String> {
    let (mut expanded, mut rest) = (String::new(), value);
    while let Some((before, after)) = rest.split_once("${")
        && let Some((name, after)) = after.split_once('}')
    {
        expanded.push_str(before);
        expanded.push_str(system.get(name)?);
        rest = after;
    }
    Some(expanded + rest)
}
