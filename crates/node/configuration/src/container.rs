//! Builds the configuration of a node that runs in the Barnabas container image. The variables and the files of Apache
//! Kafka's, Confluent's, Bitnami's and wurstmeister's images mean the same here. Those of Apache Kafka's image come
//! first, and the others only fill the gaps.

mod bitnami;
mod bitnami_sasl;
mod bitnami_tls;
mod commands;
mod controller;
mod data;
#[cfg(test)]
mod fuzz;
mod mounted_files;
mod secret_files;
mod service;
#[cfg(test)]
mod tests;
mod zookeeper;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use metadata::configs::{Properties, StaticConfig};

use crate::values::defaults::{
    ADVERTISED, Address, BOOTSTRAP_SERVERS, CONTROLLER_NAMES, LISTENERS, ROLES, VOTERS,
};
use crate::{ConfigurationValues, Invalid, ValueSource};
use secret_files::take_secret_files;
pub use service::{Program, Role, Service};

const MOUNTED_FILE: &str = "mnt/shared/config/server.properties";
/// Environment variables with these prefixes configure the JVM or Log4j in Kafka's container image.
const JAVA_PREFIXES: [&str; 8] = [
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_HEAP_OPTS",
    "KAFKA_JMX_",
    "KAFKA_JVM_",
    "KAFKA_LOG4J_LOGGERS",
    "KAFKA_LOG4J_OPTS",
    "KAFKA_OPTS",
    "KAFKA_TOOLS_LOG4J_",
];

type Variables = BTreeMap<String, String>;

/// A container's configuration, and what its first start needs.
#[derive(Default)]
pub struct Container {
    pub given: ConfigurationValues,
    /// The variable with the id for a new cluster, and its value.
    pub cluster_id: Option<(&'static str, String)>,
    pub initial_controllers: Option<String>,
    /// The passwords of a new cluster's SCRAM users, by mechanism and user.
    pub scram_users: BTreeMap<(String, String), String>,
    /// Whether the configuration had no controller, as one for ZooKeeper has none.
    pub has_added_controller: bool,
    root: PathBuf,
    mounts: BTreeSet<PathBuf>,
    anonymous_volumes: BTreeSet<PathBuf>,
    /// The configuration files that are read if they exist.
    read_files: BTreeSet<PathBuf>,
    variables: Variables,
    /// The keys that are set in the ways of Apache Kafka's image. Releases up to 0.3.0 read only these.
    apache_keys: BTreeSet<String>,
    /// Whether Bitnami's defaults apply.
    is_bitnami: bool,
    /// The value of `BARNABAS_REPLACE_ZOOKEEPER`, if it applies.
    replacement: Option<String>,
    /// What the tools in the container need to reach a listener with Bitnami's users and certificates.
    client_settings: Properties,
}

impl Container {
    /// Reads the mounted files and the variables, and adds the defaults. Paths in the container are relative to `root`.
    pub fn read(root: &Path, mut variables: Variables) -> Result<Container, Invalid> {
        commands::replace_placeholders(&mut variables)?;
        let mut container = Container {
            given: read_file(&root.join(MOUNTED_FILE))?.unwrap_or_else(|| ConfigurationValues {
                source: "KAFKA_* variables".to_owned(),
                ..ConfigurationValues::default()
            }),
            root: root.to_owned(),
            mounts: mounts(root),
            anonymous_volumes: crate::mount_table::anonymous_volumes(&mount_table(root)),
            read_files: BTreeSet::from([root.join(MOUNTED_FILE)]),
            variables: variables.clone(),
            ..Container::default()
        };
        let secret_files = take_secret_files(&mut variables);
        variables.retain(|name, _| !bitnami::is_variable(name) && !zookeeper::is_variable(name));
        container.given.add_container_variables(variables);
        container.apache_keys = container.given.values.keys().cloned().collect();
        container.add_bitnami_settings()?;
        container.add_zookeeper_settings()?;
        container.warn_of_unread_files();
        container.add_command_outputs()?;
        container.given.unescape_security_variables();
        container.given.resolve()?;
        container.choose_cluster_id();
        container.add_roles_and_directory()?;
        container.given.add_secret_files(root, &secret_files)?;
        // `check` reports an invalid configuration.
        if let Ok(config) = StaticConfig::parse(&container.given.values()) {
            container.add_bitnami_tls(&config)?;
            container.add_bitnami_sasl(&config)?;
            container.warn_of_scram_users_in_zookeeper(&config);
            container.secure_added_controller(&config)?;
            container.require_super_user(&config)?;
            container.warn_of_unused_volumes(&config);
            container.check_stored_data(&config)?;
        }
        Ok(container)
    }

    fn add_roles_and_directory(&mut self) -> Result<(), Invalid> {
        let stored_id = self.keep_earlier_data();
        if self.replace_zookeeper(stored_id)? {
            self.given.add_missing("group.initial.rebalance.delay.ms", "0");
        } else if self.is_bitnami {
            self.add_bitnami_defaults();
        } else if !self.given.values.contains_key(ROLES) {
            self.given.add_single_node();
        } else {
            self.given.listen_on_advertised_ports();
        }
        if let Some(id) = stored_id {
            self.keep_single_node(id);
        }
        self.add_log_directory();
        Ok(())
    }

    /// Takes over the changes that a script has made to a file with this configuration.
    pub fn apply_edited_file(&mut self, path: &Path) -> Result<(), Invalid> {
        let missing = || Invalid { place: path.display().to_string(), message: "no such file".to_owned() };
        let mut file = read_file(path)?.ok_or_else(missing)?;
        file.resolve()?;
        for (key, entry) in &mut file.values {
            // An unchanged value keeps its source, so that messages name the variable.
            if let Some(own) = self.given.values.remove(key).filter(|own| own.0.trim() == entry.0) {
                *entry = own;
            }
        }
        self.given.values = file.values;
        self.given.read_warnings.retain(|warning| *warning != mounted_files::unread_warning(path));
        self.given.read_warnings.extend(file.read_warnings);
        Ok(())
    }

    /// The value of a variable, unless it is empty.
    fn variable(&self, name: &str) -> Option<&str> {
        self.variables.get(name).map(|value| text::trim(value)).filter(|value| !value.is_empty())
    }

    /// Whether the user has mounted this path, or a directory above it.
    fn is_mounted(&self, path: &str) -> bool {
        let path = Path::new("/").join(path);
        self.mounts.iter().any(|point| point.parent().is_some() && path.starts_with(point))
    }

    /// Whether the configuration has its roles in the way of Apache Kafka's image. Many such files have a leftover
    /// variable or volume of another image, which must not bring that image's defaults.
    fn is_for_apache(&self) -> bool {
        self.apache_keys.contains(ROLES) && self.apache_keys.contains(CONTROLLER_NAMES)
    }

    /// Adds the settings of a file that no other source has.
    fn add_file(&mut self, path: &Path) -> Result<(), Invalid> {
        let Some(file) = read_file(path)? else { return Ok(()) };
        self.read_files.insert(path.to_owned());
        self.given.read_warnings.extend(file.read_warnings);
        for (key, entry) in file.values {
            if self.is_example_directory(&key, &entry.0) {
                self.given.warn_of_unused([format!("{key} ({})", entry.1)], "no volume is mounted there");
            } else if self.given.existing(&key).is_none() {
                self.given.values.insert(key, entry);
            }
        }
        Ok(())
    }
}

impl ConfigurationValues {
    /// The configuration that a node in a container would get.
    pub fn of_container(root: &Path, variables: Variables) -> Result<ConfigurationValues, Invalid> {
        Container::read(root, variables).map(|container| container.given)
    }

    fn add_container_variables(&mut self, mut variables: Variables) {
        for (name, value) in &variables {
            self.note_java_monitoring(name, value);
        }
        // The SASL listeners read the JAAS file and the Kerberos configuration that `KAFKA_OPTS` names, and clients
        // read its lists of allowed addresses.
        let is_read = |value: &str| {
            ["-Djava.security.", "-Dbarnabas.msk.", ".oauthbearer.allowed."]
                .iter()
                .any(|part| value.contains(part))
        };
        variables.retain(|name, value| name != "KAFKA_OPTS" || !is_read(value));
        variables.retain(|name, _| !self.java_monitoring.contains_key(name));
        let is_for_java = |name: &&String| JAVA_PREFIXES.iter().any(|prefix| name.starts_with(prefix));
        self.warn_of_unused(variables.keys().filter(is_for_java).cloned(), "Barnabas has no JVM");
        let of_confluent = variables.extract_if(.., |name, _| name.starts_with("KAFKA_CONFLUENT_"));
        self.warn_of_unused(of_confluent.map(|(name, _)| name), "only Confluent Server has such settings");
        // Strip the trailing comma that Testcontainers for .NET adds to listener lists. Ignore an empty list, as
        // Kafka's container image does.
        for name in ["KAFKA_LISTENERS", "KAFKA_ADVERTISED_LISTENERS"] {
            let list = variables.remove(name).unwrap_or_default().trim().trim_end_matches(',').to_owned();
            if !list.is_empty() {
                variables.insert(name.to_owned(), list);
            }
        }
        self.add_environment(variables);
    }

    /// Adds the settings of a single node that clients reach at localhost:9092.
    fn add_single_node(&mut self) {
        let id = ["node.id", "broker.id"].iter().find_map(|key| self.values.get(*key));
        let id = id.map_or_else(|| "1".to_owned(), |(id, _)| id.clone());
        if !self.values.contains_key(BOOTSTRAP_SERVERS) {
            self.add_missing(VOTERS, &format!("{id}@localhost:9093"));
        }
        for (key, value) in [
            (ROLES, "broker,controller"),
            ("node.id", &id),
            (CONTROLLER_NAMES, "CONTROLLER"),
            (LISTENERS, "PLAINTEXT://:9092,CONTROLLER://:9093"),
            (ADVERTISED, "PLAINTEXT://localhost:9092"),
            ("group.initial.rebalance.delay.ms", "0"),
            ("group.streams.initial.rebalance.delay.ms", "0"),
        ] {
            self.add_missing(key, value);
        }
    }

    fn add_missing(&mut self, key: &str, value: &str) {
        self.values.entry(key.to_owned()).or_insert_with(|| (value.to_owned(), ValueSource::Default));
    }

    /// Replaces a value. Messages still name the source of the old one.
    fn replace(&mut self, key: &str, value: String) {
        self.values.entry(key.to_owned()).or_insert((String::new(), ValueSource::Default)).0 = value;
    }

    /// The value and the source of a setting, under any of its names.
    fn existing(&self, key: &str) -> Option<&(String, ValueSource)> {
        let synonyms = [["node.id", "broker.id"], ["log.dirs", "log.dir"]];
        let names = synonyms.into_iter().find(|names| names.contains(&key)).unwrap_or([key, key]);
        names.iter().find_map(|name| self.values.get(*name))
    }

    /// The valid entries of a list of listeners.
    fn addresses(&self, key: &str) -> Vec<Address<'_>> {
        self.filled(key).unwrap_or_default().split(',').filter_map(Address::parse).collect()
    }

    fn listen_on_advertised_ports(&mut self) {
        if let Some(advertised) = self.filled(ADVERTISED) {
            let listeners: Vec<String> = advertised.split(',').map(on_all_addresses).collect();
            self.add_missing(LISTENERS, &listeners.join(","));
        }
    }

    fn warn_of_unused(&mut self, names: impl IntoIterator<Item = String>, reason: &str) {
        let names = Vec::from_iter(names);
        if !names.is_empty() {
            self.read_warnings.push(format!("{}: no effect, because {reason}", names.join(", ")));
        }
    }
}

/// Removes the host from a listener, so that it binds to all interfaces. An invalid listener is returned unchanged, for
/// `check` to report.
fn on_all_addresses(listener: &str) -> String {
    Address::parse(listener)
        .map_or_else(|| listener.to_owned(), |one| format!("{}://:{}", one.name, one.port))
}

fn mounts(root: &Path) -> BTreeSet<PathBuf> {
    crate::mount_table::mounted(&mount_table(root))
}

fn mount_table(root: &Path) -> Vec<u8> {
    fs::read(root.join("proc/self/mountinfo")).unwrap_or_default()
}

fn read_file(path: &Path) -> Result<Option<ConfigurationValues>, Invalid> {
    match fs::read(path) {
        Ok(bytes) => ConfigurationValues::file(path, &bytes).map(Some),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Invalid { place: path.display().to_string(), message: error.to_string() }),
    }
}

fn read_text(path: &Path) -> Result<String, Invalid> {
    let refuse = |message: String| Invalid { place: path.display().to_string(), message };
    let user = rustix::process::geteuid().as_raw();
    let bytes = fs::read(path)
        .map_err(|error| refuse(format!("{error}. Mount a file there that user {user} can read")))?;
    text::decode(&bytes).map_err(|fault| refuse(fault.to_string()))
}

fn invalid_variable(name: &str, message: impl Into<String>) -> Invalid {
    Invalid { place: ValueSource::Environment(name.to_owned()).to_string(), message: message.into() }
}
