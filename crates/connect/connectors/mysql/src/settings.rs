//! The configuration, read once.

use std::rc::Rc;
use std::time::Duration;

use connect_api::{Config, Error, Regex, Result};
use connect_cdc::{Family, Settings, TableId, is_refusal};
use connect_db_connections::mysql::{Options, SslMode};

use crate::keys;
use crate::values::{Booleans, Conversion};

const DAY: Duration = Duration::from_secs(86_400);

#[derive(Clone, Copy, PartialEq)]
pub enum Locking {
    /// Until the definitions are read.
    Minimal,
    /// Percona's lock for backups, which lets writers go on.
    Backup,
    /// Until the rows are read.
    Extended,
    None,
}

pub struct SourceSettings {
    pub config: Config,
    pub shared: Rc<Settings>,
    pub options: Options,
    pub server_id: u32,
    pub silence_max: Duration,
    pub write_timeout_s: i64,
    pub locking: Locking,
    pub conversion: Conversion,
    pub booleans: Booleans,
    pub includes_query: bool,
    gtid_includes: Vec<Regex>,
    gtid_excludes: Vec<Regex>,
}

impl SourceSettings {
    pub fn new(config: &Config) -> Result<SourceSettings> {
        let shared = Rc::new(Settings::new(config, Family::MySql)?);
        let patterns =
            |key| config.list(key).iter().map(|pattern| Regex::new(pattern)).collect::<Result<_>>();
        Ok(SourceSettings {
            options: options(config)?,
            server_id: config.integer("database.server.id") as u32,
            silence_max: millis(config, "connect.keep.alive.interval.ms"),
            write_timeout_s: Some(config.integer("binlog.net.write.timeout"))
                .filter(|s| *s > 0)
                .unwrap_or(3600),
            locking: match config.string("snapshot.locking.mode").to_ascii_lowercase().as_str() {
                "minimal" => Locking::Minimal,
                "extended" => Locking::Extended,
                "none" => Locking::None,
                _ => Locking::Backup,
            },
            conversion: Conversion {
                modes: shared.modes.clone(),
                has_precise_bigints: config
                    .string("bigint.unsigned.handling.mode")
                    .eq_ignore_ascii_case("precise"),
                adjusts_years: config.boolean("enable.time.adjuster"),
            },
            booleans: Booleans::new(config)?,
            includes_query: config.boolean("include.query"),
            gtid_includes: patterns("gtid.source.includes")?,
            gtid_excludes: patterns("gtid.source.excludes")?,
            config: config.clone(),
            shared,
        })
    }

    pub fn filters_sources(&self) -> bool {
        !self.gtid_includes.is_empty() || !self.gtid_excludes.is_empty()
    }

    pub fn includes_source(&self, source: &str) -> bool {
        let matches = |patterns: &[Regex]| patterns.iter().any(|pattern| pattern.matches(source) == Ok(true));
        (self.gtid_includes.is_empty() || matches(&self.gtid_includes)) && !matches(&self.gtid_excludes)
    }

    /// Whether the history keeps the DDL of this table. An empty name stands for the database.
    pub fn keeps_ddl_of(&self, id: &TableId) -> bool {
        let only =
            |what| self.config.boolean(&format!("schema.history.internal.store.only.captured.{what}.ddl"));
        if only("tables") && !id.name.is_empty() {
            return self.shared.captures(id);
        }
        !only("databases") || self.shared.captures_namespace(&id.namespace)
    }

    /// Returns the error, or warns if the settings say to go on. The error is permanent: a restart would meet the same
    /// event, or with `snapshot.mode=always` hide it.
    pub fn on_bad_event(&self, error: Error) -> Result<()> {
        const KEY: &str = "event.deserialization.failure.handling.mode";
        if self.config.optional_string(KEY).is_some() {
            self.follow(KEY, error)
        } else {
            self.shared.on_bad_event(error).map_err(Error::permanent)
        }
    }

    /// The same for rows that do not fit what is known of their table.
    pub fn on_misfit(&self, error: Error) -> Result<()> {
        self.follow("inconsistent.schema.handling.mode", error)
    }

    fn follow(&self, key: &str, error: Error) -> Result<()> {
        if is_refusal(&error) {
            return Err(error);
        }
        if self.config.string(key).eq_ignore_ascii_case("fail") {
            return Err(Error::failed(format!("{error}. To skip such events, set {key}=warn")).permanent());
        }
        self.shared.count_skipped_event(&error);
        Ok(())
    }
}

pub fn millis(config: &Config, key: &str) -> Duration {
    Duration::from_millis(config.integer(key).unsigned_abs())
}

fn options(config: &Config) -> Result<Options> {
    let mut options =
        Options::new(config.string("database.hostname"), config.integer("database.port") as u16);
    options.user = config.string("database.user").to_owned();
    options.password = config.optional_string("database.password").unwrap_or_default().to_owned();
    set_ssl_mode(&mut options, config.string("database.ssl.mode"))?;
    options.connect_timeout = millis(config, "connect.timeout.ms");
    options.answer_timeout =
        Some(millis(config, "database.query.timeout.ms")).filter(|t| !t.is_zero()).unwrap_or(DAY);
    for store in ["truststore", "keystore"] {
        for (suffix, own) in [("", "location"), (".password", "password")] {
            let value = config.optional_string(&format!("database.ssl.{store}{suffix}"));
            options.tls.extend(value.map(|value| (format!("ssl.{store}.{own}"), value.to_owned())));
        }
    }
    // The names of the drivers' parameters have no dots.
    let own = keys::config_def();
    let mut parameters = config.with_prefix("database.");
    parameters.retain(|name, _| {
        !name.contains('.') && name != "protocol" && own.get(&format!("database.{name}")).is_none()
    });
    parameters.extend(config.with_prefix("driver."));
    parameters.iter().try_for_each(|(name, value)| options.set(name, value))?;
    Ok(options)
}

/// The drivers' older parameters, such as `useSSL=false`, cannot weaken a mode that requires TLS.
fn set_ssl_mode(options: &mut Options, mode: &str) -> Result<()> {
    options.ssl_mode = SslMode::parse(mode)?;
    if options.ssl_mode >= SslMode::Required { options.set("sslMode", mode) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use connect_api::SourceConnector;

    use super::*;

    #[test]
    fn the_defaults_encrypt_and_keep_the_years() {
        let config = crate::MariaDbSource::config_def().parse(&crate::tests::required_keys()).unwrap();
        let settings = SourceSettings::new(&config).unwrap();
        assert_eq!(settings.options.ssl_mode, SslMode::Preferred);
        assert!(!settings.conversion.adjusts_years);
    }

    #[test]
    fn an_older_parameter_does_not_turn_required_tls_off() {
        for (mode, expected) in [("verify_ca", SslMode::VerifyCa), ("preferred", SslMode::Disabled)] {
            let mut options = Options::new("db", 3306);
            set_ssl_mode(&mut options, mode).unwrap();
            options.set("useSSL", "false").unwrap();
            assert_eq!(options.ssl_mode, expected);
        }
    }
}
