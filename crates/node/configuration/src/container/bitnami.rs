//! The settings, the files and the defaults of Bitnami's image, in which `KAFKA_CFG_LOG_DIRS` sets `log.dirs`.

use std::fs;
use std::path::PathBuf;

use super::{Container, bitnami_sasl, bitnami_tls, invalid_variable, read_text};
use crate::log_directories::FORMAT_ON_START;
use crate::values::defaults::{ADVERTISED, BOOTSTRAP_SERVERS, CONTROLLER_NAMES, LISTENERS, ROLES, VOTERS};
use crate::values::environment::{environment_key, is_setting};
use crate::{Invalid, ValueSource};

const PREFIX: &str = "KAFKA_CFG_";
const CONFIG: &str = "opt/bitnami/kafka/config";
pub(super) const MOUNTED_CONFIG: &str = "bitnami/kafka/config";
const CLUSTER_IDS: [&str; 2] = ["KAFKA_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID"];
const INITIAL_CONTROLLERS: &str = "KAFKA_INITIAL_CONTROLLERS";
const SKIP_FORMAT: &str = "KAFKA_SKIP_KRAFT_STORAGE_INIT";
const EXTRA_FLAGS: &str = "KAFKA_EXTRA_FLAGS";
const CONFIG_VARIABLE: &str = "KAFKA_MOUNTED_CONF_DIR";
/// Names from before the prefix, with their settings.
const OLD_NAMES: [(&str, &str); 3] = [
    ("KAFKA_LOGS_DIRS", "log.dirs"),
    ("KAFKA_MAX_MESSAGE_BYTES", "message.max.bytes"),
    ("KAFKA_SEGMENT_BYTES", "log.segment.bytes"),
];
const SECURITY_WORDS: [&str; 5] = ["ssl.", "sasl.", "authorizer.", "super.users", ".acl."];

/// Whether only Bitnami's image has this variable.
pub(super) fn is_variable(name: &str) -> bool {
    let others = ["KAFKA_ENABLE_KRAFT", "KAFKA_NODE_ID_COMMAND", "KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND"];
    let is_other = others.contains(&name) || OLD_NAMES.iter().any(|(old, _)| *old == name);
    is_other
        || name.starts_with(PREFIX)
        || has_file_form(name)
        || name.strip_suffix("_FILE").is_some_and(has_file_form)
}

/// Whether `NAME_FILE` can name a file with the variable's value.
fn has_file_form(name: &str) -> bool {
    let is_of_setting = key_of(name).is_some_and(|key| is_setting(&key));
    is_of_setting
        || [INITIAL_CONTROLLERS, SKIP_FORMAT, CONFIG_VARIABLE].contains(&name)
        || CLUSTER_IDS.contains(&name)
        || bitnami_sasl::VARIABLES.contains(&name)
        || bitnami_tls::is_variable(name)
}

fn key_of(name: &str) -> Option<String> {
    let key = environment_key(&format!("KAFKA_{}", name.strip_prefix(PREFIX)?))?;
    // The image has no notation for the underscore or the hyphens in these names.
    Some(
        key.replace("sasl.ssl", "sasl_ssl")
            .replace("sasl.plaintext", "sasl_plaintext")
            .replace("scram.sha.", "scram-sha-"),
    )
}

fn is_about_security(key: &str, value: &str) -> bool {
    let secures_listener = key.contains("listener") && (value.contains("SASL_") || value.contains("SSL"));
    secures_listener || SECURITY_WORDS.iter().any(|word| key.contains(word))
}

impl Container {
    pub(super) fn add_bitnami_settings(&mut self) -> Result<(), Invalid> {
        self.read_file_variables()?;
        let file = self.bitnami_file("server.properties");
        let has_signs = file.is_some()
            || self.variable("ALLOW_PLAINTEXT_LISTENER").is_some()
            || self.variables.keys().any(|name| is_variable(name));
        self.is_bitnami = has_signs && !self.is_for_apache();
        if self.is_bitnami && self.variable(EXTRA_FLAGS).is_some() {
            return Err(invalid_variable(
                EXTRA_FLAGS,
                "it is not supported. Give each setting a KAFKA_CFG_* variable",
            ));
        }
        if let Some(path) = file {
            self.add_file(&path)?;
        }
        for (name, key) in OLD_NAMES {
            match self.variables.get(name).cloned() {
                Some(value) if self.is_bitnami => self.add_bitnami_setting(name, key, &value)?,
                Some(_) => {
                    self.given.warn_of_unused([name.to_owned()], &format!("the setting is called {key}"))
                }
                None => {}
            }
        }
        // In reverse order, `node.id` comes before `broker.id`, and `log.dirs` before `log.dir`.
        for (name, value) in self.variables.clone().iter().rev() {
            let Some(key) = key_of(name) else { continue };
            if self.is_bitnami || self.given.existing(&key).is_some() {
                self.add_bitnami_setting(name, &key, text::trim(value))?;
            } else {
                self.skip_leftover(name, &key, text::trim(value))?;
            }
        }
        self.initial_controllers = self.variable(INITIAL_CONTROLLERS).map(str::to_owned);
        if self.initial_controllers.is_some() && self.given.filled(VOTERS).is_some() {
            self.given.warn_of_unused([INITIAL_CONTROLLERS.to_owned()], &format!("{VOTERS} is set"));
        }
        let skip = self.variable(SKIP_FORMAT).unwrap_or_default().to_ascii_lowercase();
        if ["yes", "true", "1"].contains(&skip.as_str()) {
            self.add_bitnami_setting(SKIP_FORMAT, FORMAT_ON_START, "false")?;
        }
        Ok(())
    }

    /// Apache Kafka's image ignores Bitnami's variables. Applying a forgotten one, such as a retention, could lose data.
    fn skip_leftover(&mut self, name: &str, key: &str, value: &str) -> Result<(), Invalid> {
        let reason = "the roles are set as for Apache Kafka's image, which reads no KAFKA_CFG_* variable. Remove it, or \
                      the CFG_ in its name";
        if !value.is_empty() && is_about_security(key, value) {
            return Err(invalid_variable(name, reason));
        }
        self.given.warn_of_unused([name.to_owned()], reason);
        Ok(())
    }

    /// Whether there is a file to which Bitnami's image adds nothing. It does complete one in its own directory.
    pub(super) fn has_final_file(&self) -> bool {
        self.mounted_config().join("server.properties").exists()
    }

    /// A missing file is an error, because the node would otherwise take a well-known default password.
    fn read_file_variables(&mut self) -> Result<(), Invalid> {
        for (name, path) in self.variables.clone() {
            let Some(plain) = name.strip_suffix("_FILE").filter(|plain| has_file_form(plain)) else {
                continue;
            };
            // Some settings end with `.file` themselves.
            if path.is_empty() || has_file_form(&name) {
                continue;
            }
            let value = read_text(&self.root.join(path.trim_start_matches('/')));
            let value = value.map_err(|error| invalid_variable(&name, error.to_string()))?;
            if text::trim(&value).is_empty() {
                return Err(invalid_variable(&name, format!("{path} is empty. Write the value into it")));
            }
            self.variables.insert(plain.to_owned(), value);
            self.variables.remove(&name);
        }
        Ok(())
    }

    /// Sets a key that no other source has. As in Bitnami's image, a mounted file and `KAFKA_*` come first.
    pub(super) fn add_bitnami_setting(&mut self, name: &str, key: &str, value: &str) -> Result<(), Invalid> {
        // An empty algorithm turns the check of host names off. Other empty variables are left over from templates.
        if value.is_empty() && !key.ends_with("ssl.endpoint.identification.algorithm") {
            return Ok(());
        }
        let value = if key.ends_with(LISTENERS) { value.trim_end_matches(',') } else { value };
        let Some((other, place)) = self.given.existing(key) else {
            self.given
                .values
                .insert(key.to_owned(), (value.to_owned(), ValueSource::Environment(name.to_owned())));
            return Ok(());
        };
        if other.trim() != value {
            let reason = format!("{place} gives {key} another value");
            if is_about_security(key, value) {
                return Err(invalid_variable(name, format!("{reason}. Remove one of the two")));
            }
            self.given.warn_of_unused([name.to_owned()], &reason);
        }
        Ok(())
    }

    /// Finds a file in the two directories in which Bitnami's image takes its configuration.
    pub(super) fn bitnami_file(&self, name: &str) -> Option<PathBuf> {
        let paths = [self.mounted_config().join(name), self.root.join(CONFIG).join(name)];
        // A directory that cannot be read may hold security settings, so the attempt to read them must fail.
        paths.into_iter().find(|path| path.try_exists().unwrap_or(!self.is_for_apache()))
    }

    fn mounted_config(&self) -> PathBuf {
        self.root.join(self.variable(CONFIG_VARIABLE).unwrap_or(MOUNTED_CONFIG).trim_start_matches('/'))
    }

    pub(super) fn choose_cluster_id(&mut self) {
        for name in ["CLUSTER_ID"].into_iter().chain(CLUSTER_IDS) {
            let Some(id) = self.variable(name).map(str::to_owned) else { continue };
            match &self.cluster_id {
                None if self.is_bitnami || !CLUSTER_IDS.contains(&name) => self.cluster_id = Some((name, id)),
                Some((_, chosen)) if *chosen == id => {}
                chosen => {
                    let other = chosen.as_ref().map_or("CLUSTER_ID", |(other, _)| *other);
                    self.given.warn_of_unused([name.to_owned()], &format!("the id comes from {other}"));
                }
            }
        }
    }

    /// Completes the settings of a node without ZooKeeper.
    pub(super) fn add_bitnami_defaults(&mut self) {
        let is_from_bitnami = |key: &str| self.given.filled(key).is_some() && !self.apache_keys.contains(key);
        let has_network = [LISTENERS, VOTERS].into_iter().any(is_from_bitnami);
        let given = &mut self.given;
        if given.filled(ROLES).is_none() && !has_network {
            return given.add_single_node();
        }
        given.add_missing(ROLES, "broker,controller");
        given.add_missing(CONTROLLER_NAMES, "CONTROLLER");
        if given.existing("node.id").is_none() {
            given.add_missing("node.id", "1");
        }

        if !given.filled(ROLES).is_some_and(|roles| roles.contains("controller")) {
            return;
        }
        given.add_missing(LISTENERS, "PLAINTEXT://:9092,CONTROLLER://:9093");
        if given.filled(VOTERS).or(given.filled(BOOTSTRAP_SERVERS)).is_none() {
            match self.controller_port() {
                Some(port) => self.given.add_missing(BOOTSTRAP_SERVERS, &format!("localhost:{port}")),
                None => self.add_only_controller(self.node_id().unwrap_or(1)),
            }
        }
    }

    /// Whether Bitnami's image would listen on port 9092, whichever port is advertised.
    pub(super) fn has_bitnami_listener(&self) -> bool {
        let is_default = matches!(self.given.addresses(ADVERTISED)[..], [only] if only.name == "PLAINTEXT");
        self.is_bitnami && is_default && !self.apache_keys.contains(ADVERTISED)
    }

    /// Writes the files with which health checks and the tools in the container log in.
    pub fn write_client_files(&self, warn: fn(&str)) {
        if self.client_settings.is_empty() {
            return;
        }
        let settings = self.client_settings.iter().map(|(key, value)| (key.as_str(), value.as_str()));
        let text = text::properties::write(settings);
        for name in ["consumer.properties", "producer.properties"] {
            let path = format!("{CONFIG}/{name}");
            let is_from_user = self.is_mounted(&path) || self.mounted_config().join(name).exists();
            if !is_from_user && let Err(error) = fs::write(self.root.join(&path), &text) {
                warn(&format!("cannot write the client's login to /{path}: {error}"));
            }
        }
    }
}
