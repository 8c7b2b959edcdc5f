//! Configures the services that the image runs in place of another image: a schema registry, a Connect worker, a REST
//! proxy or a web UI. Each variable takes effect, is named in the output, or stops the start if it is about security.

mod connect;
mod console;
#[cfg(test)]
mod fuzz;
mod messages;
mod registry;
mod selection;
#[cfg(test)]
mod tests;
mod unread;

use std::path::Path;

use metadata::configs::Properties;

use super::{Variables, invalid_variable, read_file};
use crate::Invalid;
use crate::values::environment::is_setting;
use selection::Selection;
use unread::Unread;

/// What a container runs.
pub enum Role {
    /// The warning names a service's variable that has no effect.
    Node {
        warning: Option<String>,
    },
    Service(Service),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Program {
    SchemaRegistry,
    Connect,
    /// The REST API, whose port also serves the console.
    RestProxy,
    /// The console, whose port also serves the REST API.
    Console,
}

pub struct Service {
    pub program: Program,
    /// The variable that has selected the service.
    pub selector: String,
    /// What the program would read from its file.
    pub properties: Properties,
    /// The host names that the variables give to the service.
    pub hosts: Vec<String>,
    pub warnings: Vec<String>,
    /// The variables that only a Java program needs. Nobody has to act on them.
    pub needless: Vec<String>,
    variable_names: Vec<String>,
}

impl Role {
    /// Paths in the container are relative to `root`.
    pub fn read(root: &Path, variables: &Variables) -> Result<Role, Invalid> {
        let mut unread = Unread::new(variables);
        let (selector, image) = match selection::select(root, &unread)? {
            Selection::Node { warning } => return Ok(Role::Node { warning }),
            Selection::Service { selector, image } => (selector, image),
        };
        let hosts = unread.take("barnabas.http.hosts").unwrap_or_default();
        let mut service = Service {
            program: image.program,
            selector,
            properties: Properties::new(),
            hosts: hosts.split(',').map(|host| host.trim().to_owned()).collect(),
            warnings: Vec::new(),
            needless: Vec::new(),
            variable_names: variables.keys().cloned().collect(),
        };
        (image.configure)(&mut service, &mut unread)?;
        // These may remain after a user has added the line that selects the service, or are meant for a node.
        unread.refuse_security(&[
            "akhq.",
            "barnabas.console.",
            "config.filepath",
            "console.config.",
            "karapace.",
            "micronaut.",
        ])?;
        service.hosts.retain(|host| !host.is_empty());
        service.require_https_for_certificates()?;
        let of_node = unread.names(|key, _| is_setting(key.strip_prefix("kafka.").unwrap_or(key)));
        service.warn_of_unused(&of_node, "this container runs no broker");
        service.needless = unread.needless;
        Ok(Role::Service(service))
    }
}

impl Service {
    /// Takes over a file with the properties, which a script may have changed.
    pub fn apply_edited_file(&mut self, path: &Path) -> Result<(), Invalid> {
        let missing = || Invalid { place: path.display().to_string(), message: "no such file".to_owned() };
        self.properties = read_file(path)?.ok_or_else(missing)?.values();
        Ok(())
    }

    fn set(&mut self, key: &str, value: impl Into<String>) {
        self.properties.insert(key.to_owned(), value.into());
    }

    fn add_missing(&mut self, key: &str, value: &str) {
        if self.properties.get(key).is_none_or(String::is_empty) {
            self.set(key, value);
        }
    }

    /// Adds the hosts of a setting that has a host name or URLs.
    fn add_hosts(&mut self, key: &str) {
        for entry in self.properties.get(key).into_iter().flat_map(|list| list.split(',')) {
            let address = entry.split_once("://").map_or(entry, |(_, address)| address);
            self.hosts.extend(address.split(':').next().map(|host| host.trim().to_owned()));
        }
    }

    fn warn_of_unused(&mut self, names: &[String], reason: &str) {
        if !names.is_empty() {
            self.warnings.push(format!("{}: no effect, because {reason}", names.join(", ")));
        }
    }

    fn require_https_for_certificates(&self) -> Result<(), Invalid> {
        let has_https = self.properties.get("listeners").is_some_and(|urls| has_https(urls));
        let is_required = |key: &str| {
            self.properties.get(key).is_some_and(|mode| ["required", "true"].contains(&&*mode.to_lowercase()))
        };
        let keys = ["ssl.client.auth", "ssl.client.authentication", "listeners.https.ssl.client.auth"];
        match keys.into_iter().find(|key| is_required(key)) {
            Some(key) if !has_https && matches!(self.program, Program::SchemaRegistry | Program::Connect) => {
                Err(invalid_variable(
                    &self.selector,
                    format!(
                        "{key} requires client certificates, but no listener has TLS. Use an https listener"
                    ),
                ))
            }
            _ => Ok(()),
        }
    }
}

fn has_https(listeners: &str) -> bool {
    listeners.to_ascii_lowercase().contains("https:")
}

/// Confluent's scripts pass a JAAS file in an `_OPTS` variable of each service's own. This adds its login to the
/// properties of a client that has none.
fn add_jaas_login(client: &mut Properties, unread: &mut Unread, options_key: &str) -> Result<(), Invalid> {
    let has_sasl =
        client.get("security.protocol").is_some_and(|name| name.to_uppercase().starts_with("SASL_"));
    if !has_sasl || client.contains_key("sasl.jaas.config") {
        return Ok(());
    }
    for key in [options_key, "kafka.opts"] {
        let Some(options) = unread.get(key) else { continue };
        let found = sasl::java_options(&options.value);
        let found = found.map_err(|error| invalid_variable(&options.name, error.to_string()))?;
        if let Some((_, login)) = found.into_iter().find(|(key, _)| key.contains("KafkaClient")) {
            client.insert("sasl.jaas.config".to_owned(), login);
            unread.take(key);
            break;
        }
    }
    Ok(())
}
