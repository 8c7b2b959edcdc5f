//! Where and how to connect, also from pgJDBC's URLs and properties. No error shows a URL or a property's value.

use std::time::Duration;

use percent_encoding::percent_decode_str;

use super::{Error, Result, Ssl, SslMode};

const DEFAULT_PORT: u16 = 5432;
/// What 0, pgJDBC's "no limit", stands for.
const LONGEST_TIMEOUT: Duration = Duration::from_secs(7 * 24 * 3600);

/// Which of several hosts is taken.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Target {
    #[default]
    Any,
    Primary,
    Secondary,
    PreferPrimary,
    PreferSecondary,
}

impl Target {
    pub(super) fn fits(self, is_standby: bool) -> bool {
        self == Target::Any || is_standby == matches!(self, Target::Secondary | Target::PreferSecondary)
    }
}

/// It has no `Debug`, because it holds passwords.
#[derive(Clone)]
pub struct Options {
    /// They are tried in this order.
    pub hosts: Vec<(String, u16)>,
    pub database: String,
    pub user: String,
    pub password: String,
    pub ssl: Ssl,
    pub target: Target,
    /// The time for one host, with its login.
    pub connect_timeout: Duration,
    /// The longest wait for the server's next bytes.
    pub silence_timeout: Duration,
    /// TCP keepalive, which finds a dead host in a minute.
    pub keepalive: bool,
    /// The session accepts the commands of logical replication and simple queries, but no prepared statements.
    pub replication: bool,
    /// Settings of the session, such as `application_name`, `search_path` and `TimeZone`.
    pub settings: Vec<(String, String)>,
    /// The caller keeps no state in the session, and runs [`super::Connection::local_settings`] in each transaction.
    pub allows_pooler: bool,
    /// A sentence for each property that has no effect.
    pub warnings: Vec<String>,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            hosts: Vec::new(),
            database: String::new(),
            user: String::new(),
            password: String::new(),
            ssl: Ssl::default(),
            target: Target::Any,
            connect_timeout: Duration::from_secs(30),
            silence_timeout: Duration::from_secs(600),
            keepalive: true,
            replication: false,
            settings: Vec::new(),
            allows_pooler: false,
            warnings: Vec::new(),
        }
    }
}

impl Options {
    /// Reads `jdbc:postgresql://host:port,host/database?name=value&...`, or `jdbc:postgresql:database`.
    pub fn from_url(url: &str) -> Result<Options> {
        let rest = url.trim().strip_prefix("jdbc:postgresql:").ok_or_else(bad_url)?;
        let (place, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (hosts, database) = match place.strip_prefix("//") {
            Some(place) => place.split_once('/').unwrap_or((place, "")),
            None => ("", place.trim_start_matches('/')),
        };
        if place.contains('@') {
            return Err(Error::config(
                "the URL has credentials before its host. Write ?user=...&password=... instead",
            ));
        }
        let hosts = hosts.split(',').map(address).collect::<Result<_>>()?;
        let mut options = Options { hosts, database: decode(database), ..Options::default() };
        let pairs = query.split('&').filter(|pair| !pair.is_empty());
        let mut pairs: Vec<_> = pairs.map(|pair| pair.split_once('=').unwrap_or((pair, ""))).collect();
        // `ssl` only gives the default of `sslmode`, and `sslfactory` changes what a mode checks.
        pairs.sort_by_key(|(name, _)| (*name != "ssl", *name == "sslfactory"));
        for (name, value) in pairs {
            options.set(name, &decode(value))?;
        }
        Ok(options)
    }

    /// Applies one property of pgJDBC.
    pub fn set(&mut self, name: &str, value: &str) -> Result<()> {
        let text = || Some(value.to_owned()).filter(|value| !value.is_empty());
        match name {
            "user" => self.user = value.to_owned(),
            "password" => self.password = value.to_owned(),
            "ssl" if value.is_empty() || value.eq_ignore_ascii_case("true") => {
                self.ssl.mode = SslMode::VerifyFull
            }
            "ssl" => {}
            "sslmode" => self.ssl.mode = value.parse()?,
            "sslrootcert" => self.ssl.root_certificate = text(),
            "sslcert" => self.ssl.certificate = text(),
            "sslkey" => self.ssl.key = text(),
            "sslpassword" => self.ssl.password = text(),
            "sslfactory" => self.set_ssl_factory(value)?,
            "targetServerType" => self.target = target(value)?,
            "connectTimeout" | "loginTimeout" => self.connect_timeout = seconds(name, value)?,
            "socketTimeout" => self.silence_timeout = seconds(name, value)?,
            "tcpKeepAlive" => self.keepalive = value.eq_ignore_ascii_case("true"),
            "ApplicationName" => self.settings.push(("application_name".into(), value.into())),
            "currentSchema" => self.settings.push(("search_path".into(), value.into())),
            "options" => self.settings.push(("options".into(), value.into())),
            "readOnly" => self.settings.push(("default_transaction_read_only".into(), value.into())),
            // Barnabas never prepares a statement under a name, which is what this value asks for.
            "prepareThreshold" if value == "0" => {}
            _ => self.warnings.extend(unsupported(name, value)?),
        }
        Ok(())
    }

    fn set_ssl_factory(&mut self, class: &str) -> Result<()> {
        match class.strip_prefix("org.postgresql.ssl.") {
            Some("LibPQFactory" | "jdbc4.LibPQFactory") => {}
            Some("NonValidatingFactory") => self.ssl.mode = self.ssl.mode.min(SslMode::Require),
            Some("DefaultJavaSSLFactory") if self.ssl.mode == SslMode::Disable => {}
            Some("DefaultJavaSSLFactory") => self.ssl.mode = self.ssl.mode.max(SslMode::VerifyCa),
            _ => return Err(java_class("sslfactory")),
        }
        Ok(())
    }
}

/// Refuses a protection that Barnabas lacks, and returns a warning for any other property.
fn unsupported(name: &str, value: &str) -> Result<Option<String>> {
    match name {
        "channelBinding" | "gssEncMode" if !value.eq_ignore_ascii_case("require") => Ok(None),
        "channelBinding" | "gssEncMode" | "requireAuth" => Err(Error::config(format_args!(
            "Barnabas cannot enforce {name}. Remove it, and protect the credentials with sslmode=verify-full"
        ))),
        "socketFactory" | "sslhostnameverifier" | "sslpasswordcallback" | "authenticationPluginClassName" => {
            Err(java_class(name))
        }
        // A password with an unescaped & would end up in the name.
        _ if value.is_empty() => {
            Ok(Some("A property of PostgreSQL's driver has no value and no effect.".to_owned()))
        }
        _ => Ok(Some(format!("The property {name} of PostgreSQL's driver has no effect in Barnabas."))),
    }
}

fn java_class(name: &str) -> Error {
    Error::config(format_args!("{name} names Java code, which Barnabas cannot run. Remove it"))
}

fn bad_url() -> Error {
    Error::config("the URL must have the form jdbc:postgresql://host:port/database")
}

fn decode(text: &str) -> String {
    percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned()
}

fn address(text: &str) -> Result<(String, u16)> {
    let (host, port) = match text.rsplit_once(':') {
        Some((host, port)) if !text.ends_with(']') => (host, port.parse().map_err(|_| bad_url())?),
        _ => (text, DEFAULT_PORT),
    };
    Ok((if host.is_empty() { "localhost" } else { host }.to_owned(), port))
}

fn seconds(name: &str, value: &str) -> Result<Duration> {
    match value.parse() {
        Ok(0) => Ok(LONGEST_TIMEOUT),
        Ok(seconds) => Ok(Duration::from_secs(seconds).min(LONGEST_TIMEOUT)),
        Err(_) => Err(Error::config(format_args!("{name} must be a number of seconds"))),
    }
}

fn target(value: &str) -> Result<Target> {
    Ok(match value {
        "any" => Target::Any,
        "primary" | "master" => Target::Primary,
        "secondary" | "slave" => Target::Secondary,
        "preferPrimary" => Target::PreferPrimary,
        "preferSecondary" | "preferSlave" => Target::PreferSecondary,
        _ => {
            return Err(Error::config(
                "targetServerType must be any, primary, secondary, preferPrimary or preferSecondary",
            ));
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_gives_hosts_database_and_properties() {
        let url = "jdbc:postgresql://a:1,[::1],[::2]:3/my%20db?sslmode=require&ssl=true&password=p%26q+r&currentSchema=s";
        let options = Options::from_url(url).unwrap();
        assert_eq!(options.hosts, [("a".into(), 1), ("[::1]".into(), 5432), ("[::2]".into(), 3)]);
        assert_eq!((options.database.as_str(), options.password.as_str()), ("my db", "p&q r"));
        assert_eq!(options.ssl.mode, SslMode::Require);
        assert_eq!(options.settings, [("search_path".into(), "s".into())]);
        assert_eq!(Options::from_url("jdbc:postgresql:shop?ssl").unwrap().ssl.mode, SslMode::VerifyFull);
    }

    #[test]
    fn a_refused_url_is_not_shown() {
        for rest in ["//u:secret@h/d", "//h:secret/d", "//h/d?sslmode=secret", "//h/d?socketFactory=secret"] {
            let error = Options::from_url(&format!("jdbc:postgresql:{rest}")).err().unwrap();
            assert!(!error.to_string().contains("secret"), "{error}");
        }
        assert!(Options::from_url("jdbc:postgresql://h/d?channelBinding=require").is_err());
    }
}
