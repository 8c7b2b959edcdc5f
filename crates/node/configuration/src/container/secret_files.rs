//! The variables with which Apache Kafka's container image names key stores and passwords in `/etc/kafka/secrets`.

use std::collections::BTreeMap;
use std::path::Path;

use metadata::configs::StaticConfig;

use crate::values::defaults::ADVERTISED;
use crate::{ConfigurationValues, Invalid, ValueSource};

const FOLDER: &str = "etc/kafka/secrets";

/// Each variable names a file in `FOLDER`. A location gets the file's path, and a password gets its content.
const VARIABLES: [(&str, &str); 5] = [
    ("KAFKA_SSL_KEYSTORE_FILENAME", "ssl.keystore.location"),
    ("KAFKA_SSL_KEYSTORE_CREDENTIALS", "ssl.keystore.password"),
    ("KAFKA_SSL_KEY_CREDENTIALS", "ssl.key.password"),
    ("KAFKA_SSL_TRUSTSTORE_FILENAME", "ssl.truststore.location"),
    ("KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "ssl.truststore.password"),
];

/// One of `VARIABLES` that is set.
pub(super) struct SecretFile {
    variable: &'static str,
    key: &'static str,
    name: String,
}

/// Removes the variables that name such files, and returns them.
pub(super) fn take_secret_files(variables: &mut BTreeMap<String, String>) -> Vec<SecretFile> {
    let take = |(variable, key)| Some(SecretFile { variable, key, name: variables.remove(variable)? });
    VARIABLES.into_iter().filter_map(take).filter(|file| !file.name.trim().is_empty()).collect()
}

impl ConfigurationValues {
    /// Call this when the listeners are known.
    pub(super) fn add_secret_files(&mut self, root: &Path, files: &[SecretFile]) -> Result<(), Invalid> {
        let Ok(config) = StaticConfig::parse(&self.values()) else { return Ok(()) };
        if !uses_tls(&config) {
            self.warn_of_unused(files.iter().map(|file| file.variable.to_owned()), "no listener uses TLS");
            return Ok(());
        }
        for file in files {
            if self.values.contains_key(file.key) && !self.is_read_by_kafka(file) {
                continue;
            }
            let place = ValueSource::Environment(file.variable.to_owned());
            let value = file.value(root).map_err(|message| Invalid { place: place.to_string(), message })?;
            self.values.insert(file.key.to_owned(), (value, place));
        }
        Ok(())
    }

    /// Whether Kafka's image would read the variable, and let it override the setting. In the other cases, the variable
    /// only fills a gap.
    fn is_read_by_kafka(&self, file: &SecretFile) -> bool {
        let has = |key: &str, part: &str| self.values.get(key).is_some_and(|(value, _)| value.contains(part));
        let checks_clients = has("ssl.client.auth", "required") || has("ssl.client.auth", "requested");
        has(ADVERTISED, "SSL://") && (checks_clients || !file.key.contains("truststore"))
    }

    /// Kafka's image copies the variables into a properties file, so `\n` and a `\` at the end of a line work in them.
    /// People use both in keys, certificates and JAAS lines.
    pub(super) fn unescape_security_variables(&mut self) {
        for (key, (value, place)) in &mut self.values {
            let is_security = ["ssl.", "sasl.", "super.users"].iter().any(|part| key.contains(part));
            if is_security && matches!(place, ValueSource::Environment(_)) {
                *value = unescaped(value);
            }
        }
    }
}

/// A text with plain line breaks would be several entries of a file, and stays as it is.
pub(super) fn unescaped(value: &str) -> String {
    match text::properties::parse(format!("key={value}").as_bytes()).as_deref() {
        Ok([entry]) => entry.value.trim().to_owned(),
        _ => value.to_owned(),
    }
}

pub(super) fn uses_tls(config: &StaticConfig) -> bool {
    let own = config.listeners.iter().map(|listener| &listener.name);
    let mut all = own.chain(&config.controller_listener_names).chain([&config.inter_broker_listener]);
    all.any(|name| config.listener_security.get(name).is_some_and(|protocol| protocol.has_tls()))
}

impl SecretFile {
    fn value(&self, root: &Path) -> Result<String, String> {
        let folder = root.join(FOLDER);
        let path = folder.join(self.name.trim().trim_start_matches('/'));
        if self.key.ends_with(".location") {
            return Ok(path.display().to_string());
        }
        // The message leaves the name out, because people put the password itself into this variable.
        let refuse = |reason: String| {
            format!("it must name a file in {} that contains the password: {reason}", folder.display())
        };
        let bytes = std::fs::read(&path).map_err(|error| refuse(error.to_string()))?;
        let content = text::decode(&bytes).map_err(|fault| refuse(fault.to_string()))?;
        Ok(unescaped(text::trim(&content)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TLS: &str = "ADVERTISED_LISTENERS=SSL://node:9092|INTER_BROKER_LISTENER_NAME=SSL|LISTENERS=SSL://:9092,\
                       CONTROLLER://:9093|LISTENER_SECURITY_PROTOCOL_MAP=SSL:SSL,CONTROLLER:PLAINTEXT";

    fn configure(variables: &str) -> Result<ConfigurationValues, Invalid> {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(root.path().join(FOLDER)).unwrap();
        std::fs::write(root.path().join(FOLDER).join("creds"), "\u{feff}from a file\r\n").unwrap();
        let pairs = variables.split('|').filter_map(|pair| pair.split_once('='));
        let variables = pairs.map(|(name, value)| (format!("KAFKA_{name}"), value.to_owned()));
        ConfigurationValues::of_container(root.path(), variables.collect())
    }

    #[test]
    fn variables_give_the_settings_that_they_give_in_the_image_of_kafka() {
        const TRUST: &str = "SSL_TRUSTSTORE_CREDENTIALS=creds|SSL_TRUSTSTORE_PASSWORD=direct";
        for (variables, key, end) in [
            ("SSL_KEYSTORE_FILENAME=a.jks", "ssl.keystore.location", "/etc/kafka/secrets/a.jks"),
            ("SSL_KEYSTORE_CREDENTIALS=creds", "ssl.keystore.password", "from a file"),
            ("SSL_KEY_CREDENTIALS=creds|SSL_KEY_PASSWORD=direct", "ssl.key.password", "from a file"),
            ("SSL_TRUSTSTORE_FILENAME=t.jks", "ssl.truststore.location", "/etc/kafka/secrets/t.jks"),
            (TRUST, "ssl.truststore.password", "direct"),
            (&format!("{TRUST}|SSL_CLIENT_AUTH=required"), "ssl.truststore.password", "from a file"),
            (r"SSL_KEYSTORE_KEY=one\ntwo", "ssl.keystore.key", "one\ntwo"),
            ("SSL_KEYSTORE_KEY=one\ntwo", "ssl.keystore.key", "one\ntwo"),
            (
                "LISTENER_NAME_SASL__SSL_SCRAM___SHA___256_SASL_JAAS_CONFIG=Module \\\n  required;\n",
                "listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config",
                "Module required;",
            ),
        ] {
            let value = configure(&format!("{TLS}|{variables}")).unwrap().values().remove(key);
            assert!(value.as_ref().is_some_and(|value| value.ends_with(end)), "{variables}: {value:?}");
        }
    }

    #[test]
    fn a_missing_file_matters_only_with_tls() {
        let error = configure(&format!("{TLS}|SSL_KEY_CREDENTIALS=canary")).unwrap_err().to_string();
        assert!(
            error.starts_with("environment variable KAFKA_SSL_KEY_CREDENTIALS: it must name a file"),
            "{error}"
        );
        assert!(!error.contains("canary"), "{error}");
        let warnings = configure("SSL_KEY_CREDENTIALS=canary").unwrap().warnings();
        assert_eq!(warnings[0], "KAFKA_SSL_KEY_CREDENTIALS: no effect, because no listener uses TLS");
    }
}
