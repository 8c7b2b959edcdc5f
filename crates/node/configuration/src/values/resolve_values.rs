//! Resolves the parts of the configuration that depend on this machine: variables from `config.providers`, and log
//! directory names that Java would decode differently.

use std::collections::BTreeMap;

use platform::{FileSystem, OsFileSystem};
use text::variables::{self, Environment};

use super::secrets::unresolved_warning;
use super::{ConfigurationValues, Invalid, ValueSource, log_dir_names};

/// Lets config variables be resolved from this process's real environment variables and files.
const SURROUNDINGS: Environment<'static> =
    Environment { variable: &|name| std::env::var(name).ok(), read: &|path| std::fs::read(path) };

/// Resolves the variables in dynamic configs. The broker calls this function through `Settings::resolve_variables`.
/// Returns a warning for each variable without a value, and for each suspicious line that has given one.
pub fn resolve_variables(values: &mut BTreeMap<String, String>) -> Result<Vec<String>, String> {
    let findings = variables::resolve(values, &SURROUNDINGS).map_err(|error| error.message)?;
    let unresolved = findings.unresolved.iter().map(|one| unresolved_warning(one, values));
    Ok(unresolved.chain(findings.suspicious_lines).collect())
}

impl ConfigurationValues {
    /// Substitutes the variables from `config.providers`, and maps each log directory name to the directory that
    /// actually exists on disk. Then sets the defaults that depend on other values. This must be called once, after
    /// every source has been added.
    pub fn resolve(&mut self) -> Result<(), Invalid> {
        self.resolve_with(&SURROUNDINGS, &OsFileSystem)
    }

    fn resolve_with(
        &mut self,
        surroundings: &Environment<'_>,
        file_system: &dyn FileSystem,
    ) -> Result<(), Invalid> {
        // `java_values` holds the properties file's values that Java would decode differently from Barnabas. Drop those
        // that another source has overridden.
        self.java_values.retain(|key, _| matches!(self.values.get(key), Some((_, ValueSource::File(..)))));
        let mut values = self.values();
        let mut java_values = values.clone();
        java_values.extend(std::mem::take(&mut self.java_values));
        for values in [&mut values, &mut java_values] {
            let findings = variables::resolve(values, surroundings)
                .map_err(|error| self.invalid(&error.key, error.message))?;
            self.read_warnings.extend(findings.suspicious_lines);
            for one in findings.unresolved {
                let place = self.place_text(Some(&one.key));
                self.read_warnings.push(format!("{place}: {}", unresolved_warning(&one, values)));
                self.unresolved.insert(one.key, one.reason);
            }
        }
        self.read_warnings.sort();
        self.read_warnings.dedup();
        for key in log_dir_names::SETTINGS {
            if let Some(value) = values.get(key) {
                if let Some(reason) = self.unresolved.get(key) {
                    return Err(
                        self.invalid(key, format!("{key}: {value} has a variable without a value: {reason}"))
                    );
                }
                let java_value = java_values.get(key).map(String::as_str);
                let resolved = log_dir_names::resolve(value, java_value, file_system)
                    .map_err(|message| self.invalid(key, format!("{key}: {message}")))?;
                values.insert(key.to_owned(), resolved);
            }
        }
        for (key, value) in values {
            if let Some((text, _)) = self.values.get_mut(&key) {
                *text = value;
            }
        }
        self.derive_listeners();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use platform::MemoryFileSystem;

    use super::*;

    fn resolved(text: &str, directories: &[&str]) -> Result<ConfigurationValues, Invalid> {
        let files = MemoryFileSystem::new(1);
        for directory in directories {
            files.create_directory_all(Path::new(directory)).unwrap();
            files.write_atomically(&Path::new(directory).join("meta.properties"), b"x").unwrap();
        }
        let variable = |name: &str| (name == "DATA").then(|| "/data".to_owned());
        let read = |_: &Path| -> std::io::Result<Vec<u8>> { Err(std::io::ErrorKind::NotFound.into()) };
        let mut given = ConfigurationValues::file(Path::new("server.properties"), text.as_bytes())?;
        given.resolve_with(&Environment { variable: &variable, read: &read }, &files)?;
        Ok(given)
    }

    #[test]
    fn dynamic_configs_take_values_from_the_environment() {
        let text = "config.providers=env\nconfig.providers.env.class=org.apache.kafka.common.config.provider.\
            EnvVarConfigProvider\na=${env:CARGO_PKG_NAME}\nb=${env:NO_SUCH}";
        let mut values = ConfigurationValues::file(Path::new("x"), text.as_bytes()).unwrap().values();
        let left = resolve_variables(&mut values).unwrap();
        assert_eq!(
            left,
            ["b: the variable ${env:NO_SUCH} is not replaced: the environment has no variable NO_SUCH"]
        );
        assert_eq!(values["a"], env!("CARGO_PKG_NAME"));
        values.insert("config.providers.env.class".to_owned(), "a.Vault".to_owned());
        assert!(resolve_variables(&mut values).unwrap_err().contains("Could not load config provider class"));
    }

    #[test]
    fn variables_are_replaced_by_their_values() {
        const ENV: &str = "config.providers=env\n\
            config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n";
        let given = resolved(&format!("{ENV}log.dirs=${{env:DATA}}/kafka\nbroker.rack=${{env:RACK}}\n"), &[])
            .unwrap();
        assert_eq!(given.values()["log.dirs"], "/data/kafka");
        let warning = "server.properties:4: broker.rack: the variable ${env:RACK} is not replaced: the environment has no \
                       variable RACK";
        assert_eq!(given.warnings(), [warning]);
        for (text, words) in [
            (
                format!("{ENV}log.dirs=${{env:NONE}}/kafka"),
                "server.properties:3: log.dirs: ${env:NONE}/kafka has a variable",
            ),
            (
                "log.dirs=${env:DATA}/kafka".to_owned(),
                "server.properties:1: log.dirs: ${env:DATA}/kafka has a variable",
            ),
        ] {
            let error = resolved(&text, &[]).unwrap_err().to_string();
            assert!(error.starts_with(words), "{error}");
        }
    }

    #[test]
    fn a_directory_made_by_kafka_is_found_under_the_name_that_java_reads() {
        let log_dirs =
            |existing: &[&str]| resolved("log.dirs=/é", existing).unwrap().values()["log.dirs"].clone();
        assert_eq!((log_dirs(&[]), log_dirs(&["/Ã©"])), ("/é".to_owned(), "/Ã©".to_owned()));
    }
}
