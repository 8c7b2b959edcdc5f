//! The certificates that Bitnami's image finds in its `certs` directory, and the variables that go with them.

use std::path::PathBuf;

use metadata::configs::StaticConfig;

use super::secret_files::uses_tls;
use super::{Container, invalid_variable, read_text};
use crate::{Invalid, ValueSource};

const TYPE: &str = "KAFKA_TLS_TYPE";
const PASSWORD: &str = "KAFKA_CERTIFICATE_PASSWORD";
const TRUST_STORE: &str = "KAFKA_TLS_TRUSTSTORE_FILE";
const CLIENT_AUTH: &str = "KAFKA_TLS_CLIENT_AUTH";

pub(super) fn is_variable(name: &str) -> bool {
    [TYPE, PASSWORD, TRUST_STORE, CLIENT_AUTH].contains(&name) || listener_of(name).is_some()
}

/// The listener in a name such as `KAFKA_TLS_EXTERNAL_CLIENT_AUTH`.
fn listener_of(name: &str) -> Option<&str> {
    name.strip_prefix("KAFKA_TLS_")?.strip_suffix("_CLIENT_AUTH")
}

impl Container {
    pub(super) fn add_bitnami_tls(&mut self, config: &StaticConfig) -> Result<(), Invalid> {
        let names: Vec<String> = self.variables.keys().filter(|name| is_variable(name)).cloned().collect();
        if !uses_tls(config) {
            self.given.warn_of_unused(names, "no listener uses TLS");
            return Ok(());
        }
        for name in &names {
            self.add_client_auth(name, config)?;
        }
        let has_apache_store = self.apache_keys.iter().any(|key| key.contains("ssl.keystore."))
            || self.variable("KAFKA_SSL_KEYSTORE_FILENAME").is_some();
        let has_certificates =
            ["jks", "pem"].iter().any(|kind| self.certificate(&format!("keystore.{kind}")).is_ok());
        let has_own_store =
            has_apache_store || !self.is_bitnami || self.bitnami_file("server.properties").is_some();
        if self.has_final_file() || (!has_certificates && has_own_store) {
            let unused = names.into_iter().filter(|name| !name.ends_with("_CLIENT_AUTH"));
            self.given.warn_of_unused(unused, "the ssl.* settings name the certificates");
            return Ok(());
        }
        self.given.add_missing("ssl.client.auth", "required");
        self.add_stores()?;
        let is_for_clients =
            |key: &str| ["ssl.key", "ssl.trust", "ssl.endpoint"].iter().any(|it| key.starts_with(it));
        self.client_settings.extend(self.given.values().into_iter().filter(|(key, _)| is_for_clients(key)));
        Ok(())
    }

    fn add_client_auth(&mut self, name: &str, config: &StaticConfig) -> Result<(), Invalid> {
        let Some(value) = self.variable(name).map(str::to_ascii_lowercase) else { return Ok(()) };
        let has_tls = |listener: &str| config.listener_security.get(listener).is_some_and(|it| it.has_tls());
        let prefix = |listener: &str| format!("listener.name.{}.", listener.to_ascii_lowercase());
        let prefix = match listener_of(name) {
            None if name == CLIENT_AUTH => String::new(),
            None => return Ok(()),
            Some(listener) if has_tls(listener) => prefix(listener),
            Some(listener) if value == "required" => {
                return Err(invalid_variable(
                    name,
                    format!("{listener} is not a listener with TLS. Correct the name"),
                ));
            }
            Some(listener) => {
                self.given
                    .warn_of_unused([name.to_owned()], &format!("{listener} is not a listener with TLS"));
                return Ok(());
            }
        };
        if !["none", "requested", "required"].contains(&value.as_str()) {
            return Err(invalid_variable(name, "the value must be none, requested or required"));
        }
        self.add_bitnami_setting(name, &format!("{prefix}ssl.client.auth"), &value)
    }

    fn add_stores(&mut self) -> Result<(), Invalid> {
        let kind = self.variable(TYPE).unwrap_or("JKS").to_ascii_lowercase();
        if kind != "jks" && kind != "pem" {
            return Err(invalid_variable(TYPE, "the value must be JKS or PEM"));
        }
        let mut settings = Vec::new();
        let mut password_keys = vec!["ssl.key.password"];
        if kind == "jks" {
            password_keys.extend(["ssl.keystore.password", "ssl.truststore.password"]);
        }
        let lacks = |keys: [&str; 2]| keys.iter().all(|key| self.given.filled(key).is_none());
        if lacks(["ssl.keystore.location", "ssl.keystore.key"]) {
            if kind == "pem" {
                settings
                    .push(("ssl.keystore.certificate.chain", read_text(&self.certificate("keystore.pem")?)?));
                settings.push(("ssl.keystore.key", read_text(&self.certificate("keystore.key")?)?));
            } else {
                settings
                    .push(("ssl.keystore.location", self.certificate("keystore.jks")?.display().to_string()));
            }
            settings.push(("ssl.keystore.type", kind.to_ascii_uppercase()));
        }
        // Without a trust store, the public authorities would vouch for clients.
        if lacks(["ssl.truststore.location", "ssl.truststore.certificates"]) {
            let path = match self.variable(TRUST_STORE) {
                Some(path) => PathBuf::from(path),
                None => self.certificate(&format!("truststore.{kind}"))?,
            };
            settings.push(("ssl.truststore.location", path.display().to_string()));
            settings.push(("ssl.truststore.type", kind.to_ascii_uppercase()));
        }
        for (key, value) in settings {
            self.given.add_missing(key, &value);
        }
        if let Some(password) = self.variable(PASSWORD).map(str::to_owned) {
            for key in password_keys {
                let entry = (password.clone(), ValueSource::Environment(PASSWORD.to_owned()));
                self.given.values.entry(key.to_owned()).or_insert(entry);
            }
        }
        Ok(())
    }

    fn certificate(&self, name: &str) -> Result<PathBuf, Invalid> {
        self.bitnami_file(&format!("certs/kafka.{name}")).ok_or_else(|| Invalid {
            place: format!("/opt/bitnami/kafka/config/certs/kafka.{name}"),
            message: format!(
                "a listener uses TLS, so mount this file. {TYPE} chooses between JKS and PEM files"
            ),
        })
    }
}
