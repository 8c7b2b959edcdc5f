//! Builds the configuration of a node that runs in the Barnabas container image. A configuration written for Apache
//! Kafka's image means the same here, except that the default log directory is on the Barnabas image's volume.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use platform::OsFileSystem;

use super::container_secrets::take_secret_files;
use super::defaults::{ADVERTISED, Address, BOOTSTRAP_SERVERS, LISTENERS, VOTERS};
use super::{ConfigurationValues, Invalid, ValueSource};
use crate::directories::is_formatted;
use crate::start_check::check_writable;

const MOUNTED_FILE: &str = "mnt/shared/config/server.properties";
const VOLUME: &str = "var/lib/kafka/data";
const ZOOKEEPER: &str = "KAFKA_ZOOKEEPER_CONNECT";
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

impl ConfigurationValues {
    /// Reads the configuration file mounted into the container and the environment variables, then adds the container
    /// image's defaults. Paths in the container are resolved relative to `root`.
    pub fn of_container(
        root: &Path,
        mut variables: BTreeMap<String, String>,
    ) -> Result<ConfigurationValues, Invalid> {
        let path = root.join(MOUNTED_FILE);
        let mut given = match fs::read(&path) {
            Ok(bytes) => ConfigurationValues::file(&path, &bytes)?,
            Err(error) if error.kind() == ErrorKind::NotFound => ConfigurationValues {
                source: "KAFKA_* variables".to_owned(),
                ..ConfigurationValues::default()
            },
            Err(error) => {
                return Err(Invalid { place: path.display().to_string(), message: error.to_string() });
            }
        };
        let secret_files = take_secret_files(&mut variables);
        given.add_container_variables(variables);
        // Without this check, each broker of a ZooKeeper-based cluster would start as a separate single-node cluster.
        given.refuse_zookeeper()?;
        given.resolve()?;
        let is_single = !given.values.contains_key("process.roles");
        if !["log.dirs", "log.dir"].iter().any(|key| given.values.contains_key(*key)) {
            let of_kafka = if is_single { "tmp/kraft-combined-logs" } else { "tmp/kafka-logs" };
            let directory = given.choose_log_directory(root.join(VOLUME), root.join(of_kafka));
            given.add_missing("log.dirs", &directory.to_string_lossy());
        }
        if is_single {
            given.add_single_node();
        } else if let Some((advertised, _)) = given.values.get(ADVERTISED) {
            let listeners: Vec<String> = advertised.split(',').map(on_all_addresses).collect();
            given.add_missing(LISTENERS, &listeners.join(","));
        }
        given.add_secret_files(root, &secret_files)?;
        Ok(given)
    }

    fn add_container_variables(&mut self, mut variables: BTreeMap<String, String>) {
        // The SASL listeners read the JAAS file and the Kerberos configuration that `KAFKA_OPTS` names, and clients
        // read its lists of allowed addresses.
        let is_read = |value: &str| {
            ["-Djava.security.", "-Dbarnabas.msk.", ".oauthbearer.allowed."]
                .iter()
                .any(|part| value.contains(part))
        };
        variables.retain(|name, value| name != "KAFKA_OPTS" || !is_read(value));
        let is_for_java = |name: &&str| JAVA_PREFIXES.iter().any(|prefix| name.starts_with(prefix));
        let for_java: Vec<&str> = variables.keys().map(String::as_str).filter(is_for_java).collect();
        if !for_java.is_empty() {
            self.read_warnings
                .push(format!("{}: no effect, because Barnabas has no JVM", for_java.join(", ")));
        }
        if let Some(servers) = variables.remove(ZOOKEEPER) {
            let place = ValueSource::Environment(ZOOKEEPER.to_owned());
            self.values.insert("zookeeper.connect".to_owned(), (servers, place));
        }
        // Strip the trailing comma that Testcontainers for .NET adds to listener lists. Ignore an empty list, as
        // Kafka's container image does.
        for name in ["KAFKA_LISTENERS", "KAFKA_ADVERTISED_LISTENERS"] {
            let list = variables.remove(name).unwrap_or_default().trim().trim_end_matches(',').to_owned();
            if !list.is_empty() {
                variables.insert(name.to_owned(), list);
            }
        }
        self.add_environment(variables);
        self.unescape_security_variables();
    }

    /// Chooses the default log directory: this container image's volume, or the path that Kafka's image would use. A
    /// directory that is already formatted takes priority.
    fn choose_log_directory(&mut self, volume: PathBuf, of_kafka: PathBuf) -> PathBuf {
        if let Some(formatted) =
            [&of_kafka, &volume].into_iter().find(|path| is_formatted(&OsFileSystem, path))
        {
            return formatted.clone();
        }
        // Use Kafka's default directory if it exists. It is not part of this container image, so the user must have
        // mounted it.
        if of_kafka.exists() {
            return of_kafka;
        }
        // If the volume's host directory is missing, Docker creates it owned by root, so it may not be writable. Kafka
        // starts anyway because it never uses the volume, so warn and fall back instead of failing.
        let is_empty = fs::read_dir(&volume).is_ok_and(|mut entries| entries.next().is_none());
        if is_empty && check_writable(&volume).is_err() {
            self.read_warnings.push(format!(
                "cannot write to {}, so the data is in {} and is deleted with the container. To keep data, give the \
                 volume to user {}",
                volume.display(),
                of_kafka.display(),
                rustix::process::geteuid().as_raw()
            ));
            return of_kafka;
        }
        volume
    }

    /// Adds the settings of a single node that clients reach at localhost:9092.
    fn add_single_node(&mut self) {
        let id = ["node.id", "broker.id"].iter().find_map(|key| self.values.get(*key));
        let id = id.map_or_else(|| "1".to_owned(), |(id, _)| id.clone());
        if !self.values.contains_key(BOOTSTRAP_SERVERS) {
            self.add_missing(VOTERS, &format!("{id}@localhost:9093"));
        }
        for (key, value) in [
            ("process.roles", "broker,controller"),
            ("node.id", &id),
            ("controller.listener.names", "CONTROLLER"),
            (LISTENERS, "PLAINTEXT://:9092,CONTROLLER://:9093"),
            (ADVERTISED, "PLAINTEXT://localhost:9092"),
            ("offsets.topic.replication.factor", "1"),
            ("transaction.state.log.replication.factor", "1"),
            ("transaction.state.log.min.isr", "1"),
            ("group.initial.rebalance.delay.ms", "0"),
            ("group.streams.initial.rebalance.delay.ms", "0"),
        ] {
            self.add_missing(key, value);
        }
    }

    fn add_missing(&mut self, key: &str, value: &str) {
        self.values.entry(key.to_owned()).or_insert_with(|| (value.to_owned(), ValueSource::Default));
    }
}

/// Removes the host from a listener, so that it binds to all interfaces. An invalid listener is returned unchanged, for
/// `check` to report.
fn on_all_addresses(listener: &str) -> String {
    Address::parse(listener)
        .map_or_else(|| listener.to_owned(), |one| format!("{}://:{}", one.name, one.port))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a container configuration under a temporary root, after creating each of `files` with the content
    /// `num.partitions=2`.
    fn configure(files: &[&str], variables: &str) -> Result<ConfigurationValues, Invalid> {
        let root = tempfile::tempdir().unwrap();
        for path in files.iter().map(|file| root.path().join(file)) {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, "num.partitions=2").unwrap();
        }
        let pairs = variables.split(' ').filter_map(|pair| pair.split_once('='));
        let variables = pairs.map(|(name, value)| (format!("KAFKA_{name}"), value.to_owned()));
        ConfigurationValues::of_container(root.path(), variables.collect())
    }

    #[test]
    fn variables_override_the_file_and_defaults_fill_the_gaps() {
        let check = |files: &[&str], variables: &str, key: &str, end: &str| {
            let value =
                configure(files, variables).unwrap().values().remove(key).unwrap_or("unset".to_owned());
            assert!(value.ends_with(end), "{files:?} {variables}: {key}={value}");
        };
        let (broker, on_volume) = ("PROCESS_ROLES=broker", "var/lib/kafka/data/meta.properties");
        check(&[MOUNTED_FILE], "", "num.partitions", "2");
        check(&[MOUNTED_FILE], "NUM_PARTITIONS=3", "num.partitions", "3");
        check(&[], "BROKER_ID=7", "controller.quorum.voters", "7@localhost:9093");
        check(&[], "", "group.initial.rebalance.delay.ms", "0");
        check(&[], broker, "group.initial.rebalance.delay.ms", "unset");
        check(&[], broker, "offsets.topic.replication.factor", "unset");
        check(&[], "PROCESS_ROLES=controller ADVERTISED_LISTENERS=", ADVERTISED, "unset");
        check(
            &[],
            "PROCESS_ROLES=broker ADVERTISED_LISTENERS=A://a:1,B://[::1]:2,",
            LISTENERS,
            "A://:1,B://:2",
        );
        check(&[], broker, "log.dirs", VOLUME);
        check(&[], "LOG_DIR=/data", "log.dirs", "unset");
        check(&["tmp/kafka-logs/.lock"], broker, "log.dirs", "kafka-logs");
        check(&["tmp/kafka-logs/.lock", on_volume], broker, "log.dirs", VOLUME);
        check(&["tmp/kafka-logs/meta.properties", on_volume], broker, "log.dirs", "kafka-logs");
    }

    #[test]
    fn zookeeper_is_refused_and_options_of_the_jvm_are_named() {
        assert!(configure(&[], "ZOOKEEPER_CONNECT=z:2181").unwrap_err().place.contains(ZOOKEEPER));
        let warnings = configure(&[], "HEAP_OPTS=-Xmx1g").unwrap().warnings();
        let with_jaas_file = configure(&[], "OPTS=-Djava.security.auth.login.config=/f").unwrap().warnings();
        assert_eq!(with_jaas_file, warnings[1..]);
        assert_eq!(warnings[0], "KAFKA_HEAP_OPTS: no effect, because Barnabas has no JVM");
    }
}
