//! Finds the database and the login in a connector's keys. No message shows the URL, which may hold a password.

use connect_api::{Config, ConfigError, Error, Result};
use connect_db_connections::{mysql, postgres};

use super::{Dialect, sqlite};
use crate::keys;

const URL: &str = "connection.url";
/// The keys under `connection.` that are not parameters of the driver.
const OWN_KEYS: [&str; 9] =
    ["url", "user", "username", "password", "attempts", "backoff", "provider", "pool", "restart"];

pub enum Address {
    Postgres(postgres::Options),
    MySql(mysql::Options),
    Sqlite(sqlite::Options),
}

impl Address {
    pub fn new(config: &Config, user_key: &str) -> Result<Address, ConfigError> {
        let read = || {
            let mut address = Address::from_url(config.string(URL))?;
            let parameters =
                ["connection.", "hibernate.connection."].map(|prefix| config.with_prefix(prefix));
            for (name, value) in parameters.iter().flatten() {
                if !OWN_KEYS.contains(&name.split('.').next().unwrap_or_default()) {
                    address.set(name, value)?;
                }
            }
            for (name, key) in [("user", user_key), ("password", "connection.password")] {
                if let Some(value) = keys::text(config, key).filter(|_| address.dialect() != Dialect::Sqlite)
                {
                    address.set(name, value)?;
                }
            }
            Ok(address)
        };
        read().map_err(|error: Error| ConfigError::about(URL, error.message()))
    }

    /// A sentence for each parameter that has no effect.
    pub fn warnings(&self) -> Vec<String> {
        match self {
            Address::Postgres(options) => options.warnings.clone(),
            Address::MySql(options) if options.time_zone.is_some() => {
                vec!["The URL's time zone has no effect. Set db.timezone or use.time.zone.".to_owned()]
            }
            Address::MySql(_) | Address::Sqlite(_) => Vec::new(),
        }
    }

    pub fn dialect(&self) -> Dialect {
        match self {
            Address::Postgres(_) => Dialect::Postgres,
            Address::MySql(_) => Dialect::MySql,
            Address::Sqlite(_) => Dialect::Sqlite,
        }
    }

    fn from_url(url: &str) -> Result<Address> {
        match url.strip_prefix("jdbc:").and_then(|rest| rest.split_once(':')) {
            Some(("postgresql", _)) => Ok(Address::Postgres(postgres::Options {
                allows_pooler: true,
                ..postgres::Options::from_url(url)?
            })),
            Some(("mysql" | "mariadb", _)) => Ok(Address::MySql(mysql::Options::from_url(url)?)),
            Some(("sqlite", path)) => Ok(Address::Sqlite(sqlite::Options::new(path)?)),
            _ => Err(Error::config(
                "The URL must begin with jdbc:postgresql:, jdbc:mysql:, jdbc:mariadb: or jdbc:sqlite:. \
                 For another database, run the connector on a JVM worker",
            )),
        }
    }

    fn set(&mut self, name: &str, value: &str) -> Result<()> {
        match self {
            Address::Postgres(options) => Ok(options.set(name, value)?),
            Address::MySql(options) => options.set(name, value),
            Address::Sqlite(options) => options.set(name, value),
        }
    }
}
