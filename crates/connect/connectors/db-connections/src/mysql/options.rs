//! Where and how to connect, from a JDBC URL and the parameters of MySQL's and MariaDB's Java drivers.

use std::time::Duration;

use connect_api::{Error, Properties, Result};
use percent_encoding::percent_decode_str;

const PORT: u16 = 3306;

/// These change only how a Java driver works inside.
const WITHOUT_EFFECT: &[&str] = &[
    "allowmultiqueries",
    "allowpublickeyretrieval",
    "autoreconnect",
    "cacheprepstmts",
    "characterencoding",
    "defaultfetchsize",
    "rewritebatchedstatements",
    "tcpkeepalive",
    "usecursorfetch",
    "useserverprepstmts",
    "useunicode",
];

/// Whether the connection is encrypted, and how far the server's certificate is checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SslMode {
    Disabled,
    /// TLS if the server has it, without a check.
    Preferred,
    /// TLS without a check.
    Required,
    /// A trusted authority must have signed the certificate.
    VerifyCa,
    /// The certificate must also name the host.
    VerifyIdentity,
}

impl SslMode {
    /// Takes the names of both drivers.
    pub fn parse(name: &str) -> Result<SslMode> {
        Ok(match name.to_ascii_lowercase().replace('-', "_").as_str() {
            "disabled" | "disable" | "false" => SslMode::Disabled,
            "preferred" => SslMode::Preferred,
            "required" | "trust" => SslMode::Required,
            "verify_ca" => SslMode::VerifyCa,
            "verify_identity" | "verify_full" | "true" => SslMode::VerifyIdentity,
            _ => {
                return Err(Error::config(
                    "the SSL mode must be disabled, preferred, required, verify_ca or verify_identity",
                ));
            }
        })
    }
}

/// The settings of a connection. It holds passwords, so it has no `Debug`.
#[derive(Clone)]
pub struct Options {
    pub host: String,
    pub port: u16,
    pub user: String,
    pub password: String,
    pub database: Option<String>,
    pub ssl_mode: SslMode,
    /// The stores, under Kafka's names such as `ssl.truststore.location`.
    pub tls: Properties,
    pub connect_timeout: Duration,
    /// The limit that callers give to [`within`](super::within).
    pub answer_timeout: Duration,
    /// The zone that the parameters name. The session itself always runs in UTC.
    pub time_zone: Option<String>,
    /// Assignments that `SET` makes after the login.
    pub session_variables: Option<String>,
    /// Whether the password may be sent as it is, as LDAP and IAM logins need.
    pub allows_cleartext: bool,
    pub older_ssl: OlderSsl,
    /// The names of the unknown parameters.
    pub ignored: Vec<String>,
}

/// What decides the meaning of the TLS parameters that are older than `sslMode`.
#[derive(Clone, Copy, Default)]
pub struct OlderSsl {
    /// `sslMode` is set, so they do not count.
    is_overridden: bool,
    /// MariaDB's driver checks the certificate with `useSsl`, and MySQL's does not.
    is_mariadb: bool,
    trusts_any_server: bool,
}

impl Options {
    /// The drivers' defaults, with time limits.
    pub fn new(host: &str, port: u16) -> Options {
        Options {
            host: host.to_owned(),
            port,
            user: String::new(),
            password: String::new(),
            database: None,
            ssl_mode: SslMode::Preferred,
            tls: Properties::new(),
            connect_timeout: Duration::from_secs(30),
            answer_timeout: Duration::from_secs(600),
            time_zone: None,
            session_variables: None,
            allows_cleartext: false,
            older_ssl: OlderSsl::default(),
            ignored: Vec::new(),
        }
    }

    /// Reads `jdbc:mysql://user:password@host:port/database?name=value`. No error repeats a part of the URL.
    pub fn from_url(url: &str) -> Result<Options> {
        let rest = url.strip_prefix("jdbc:mysql://").or_else(|| url.strip_prefix("jdbc:mariadb://"));
        let rest = rest.ok_or_else(bad_url)?;
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (login, rest) = rest.rsplit_once('@').unwrap_or(("", rest));
        let (address, database) = rest.split_once('/').unwrap_or((rest, ""));
        let mut options = at(address).ok_or_else(bad_url)?;
        let (user, password) = login.split_once(':').unwrap_or((login, ""));
        (options.user, options.password) = (decode(user), decode(password));
        options.database = (!database.is_empty()).then(|| decode(database));
        options.older_ssl.is_mariadb = url.starts_with("jdbc:mariadb:");
        for pair in query.split('&') {
            match pair.split_once('=') {
                Some((name, value)) => options.set(name, &decode(value))?,
                None if pair.eq_ignore_ascii_case("useSsl") => options.set(pair, "true")?,
                None => {}
            }
        }
        Ok(options)
    }

    /// Takes one parameter of a Java driver. The log warns of an unknown one.
    pub fn set(&mut self, name: &str, value: &str) -> Result<()> {
        let lower = name.to_ascii_lowercase();
        if let Some(key) = store_key(&lower) {
            let is_path = key.ends_with("location");
            let path = value.strip_prefix("file://").or_else(|| value.strip_prefix("file:"));
            let key = if is_path && value.contains("-BEGIN") { "ssl.truststore.certificates" } else { key };
            self.tls.insert(key.to_owned(), path.filter(|_| is_path).unwrap_or(value).to_owned());
            return Ok(());
        }
        match lower.as_str() {
            "user" => self.user = value.to_owned(),
            "password" => self.password = value.to_owned(),
            "sslmode" => (self.ssl_mode, self.older_ssl.is_overridden) = (SslMode::parse(value)?, true),
            "usessl" | "requiressl" | "verifyservercertificate" | "trustservercertificate" => {
                self.set_older_ssl(&lower, switch(name, value)?);
            }
            "connecttimeout" => set_limit(&mut self.connect_timeout, name, value)?,
            "sockettimeout" => set_limit(&mut self.answer_timeout, name, value)?,
            "connectiontimezone" | "servertimezone" | "timezone" => self.time_zone = Some(value.to_owned()),
            "sessionvariables" => self.session_variables = Some(value.replace(';', ",")),
            "allowcleartextpasswords" => self.allows_cleartext = switch(name, value)?,
            "socketfactory" | "socksproxyhost" | "localsocket" | "pipe" => {
                return Err(Error::config(format!("{name} is not supported. Connect to a host and a port")));
            }
            known if WITHOUT_EFFECT.contains(&known) => {}
            _ => {
                tracing::warn!("the driver parameter {name} has no effect");
                self.ignored.push(name.to_owned());
            }
        }
        Ok(())
    }

    fn set_older_ssl(&mut self, name: &str, is_on: bool) {
        self.older_ssl.trusts_any_server |= is_on && name == "trustservercertificate";
        let OlderSsl { is_overridden, is_mariadb, trusts_any_server } = self.older_ssl;
        self.ssl_mode = match (name, is_on) {
            _ if is_overridden => return,
            ("usessl", false) => SslMode::Disabled,
            ("usessl", true) if is_mariadb && trusts_any_server => SslMode::Required,
            ("usessl", true) if is_mariadb => SslMode::VerifyIdentity,
            ("trustservercertificate", true) if is_mariadb => self.ssl_mode.min(SslMode::Required),
            ("requiressl", true) => self.ssl_mode.max(SslMode::Required),
            ("verifyservercertificate", true) => self.ssl_mode.max(SslMode::VerifyCa),
            _ => return,
        };
    }

    /// The host and the port, for messages.
    pub fn address(&self) -> String {
        format!("{}:{}", self.host, self.port)
    }
}

fn bad_url() -> Error {
    Error::config("the URL must have the form jdbc:mysql://host:port/database, with one host")
}

fn at(address: &str) -> Option<Options> {
    let (host, port) = match address.strip_prefix('[') {
        Some(rest) => rest.split_once(']').map(|(host, port)| (host, port.trim_start_matches(':')))?,
        None => address.split_once(':').unwrap_or((address, "")),
    };
    let is_host = !host.is_empty() && host.chars().all(|c| c.is_alphanumeric() || ".-_:".contains(c));
    let port = if port.is_empty() { PORT } else { port.parse().ok()? };
    is_host.then(|| Options::new(host, port))
}

fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

fn store_key(parameter: &str) -> Option<&'static str> {
    Some(match parameter {
        "trustcertificatekeystoreurl" | "truststore" | "serversslcert" => "ssl.truststore.location",
        "trustcertificatekeystorepassword" | "truststorepassword" => "ssl.truststore.password",
        "trustcertificatekeystoretype" | "truststoretype" => "ssl.truststore.type",
        "clientcertificatekeystoreurl" | "keystore" => "ssl.keystore.location",
        "clientcertificatekeystorepassword" | "keystorepassword" => "ssl.keystore.password",
        "clientcertificatekeystoretype" | "keystoretype" => "ssl.keystore.type",
        "keypassword" => "ssl.key.password",
        _ => return None,
    })
}

fn switch(name: &str, value: &str) -> Result<bool> {
    match value.to_ascii_lowercase().as_str() {
        "true" | "yes" | "1" => Ok(true),
        "false" | "no" | "0" => Ok(false),
        _ => Err(Error::config(format!("{name} must be true or false"))),
    }
}

/// Zero means no limit to the drivers. Here it keeps the default.
fn set_limit(limit: &mut Duration, name: &str, value: &str) -> Result<()> {
    match value.parse::<u32>() {
        Ok(0) => {}
        Ok(ms) => *limit = Duration::from_millis(ms.into()),
        Err(_) => return Err(Error::config(format!("{name} must be a number of milliseconds"))),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_urls() {
        let url =
            "jdbc:mysql://ann:p%40ss@[::1]:3307/shop?sslMode=VERIFY_CA&useSSL=false&trustStore=file:/t.jks";
        let options = Options::from_url(url).unwrap();
        assert_eq!((options.user.as_str(), options.password.as_str()), ("ann", "p@ss"));
        assert_eq!((options.address(), options.database), ("::1:3307".into(), Some("shop".into())));
        assert_eq!(options.ssl_mode, SslMode::VerifyCa);
        assert_eq!(options.tls["ssl.truststore.location"], "/t.jks");
        let options = Options::from_url("jdbc:mariadb://db?useSsl=true").unwrap();
        assert_eq!((options.port, options.ssl_mode), (3306, SslMode::VerifyIdentity));
    }

    #[test]
    fn the_older_parameters_do_not_weaken_tls() {
        let cases = [
            ("mysql://db?useSSL=yes&requireSSL=yes", None, SslMode::Required),
            ("mysql://db?sslMode=VERIFY_CA", Some(("useSSL", "false")), SslMode::VerifyCa),
            ("mariadb://db", Some(("useSsl", "true")), SslMode::VerifyIdentity),
            ("mariadb://db?useSsl&requireSSL=true", None, SslMode::VerifyIdentity),
            ("mariadb://db?useSsl=1&trustServerCertificate=true", None, SslMode::Required),
            ("mariadb://db?trustServerCertificate=true", Some(("useSsl", "true")), SslMode::Required),
        ];
        for (url, property, expected) in cases {
            let mut options = Options::from_url(&format!("jdbc:{url}")).unwrap();
            property.inspect(|(name, value)| options.set(name, value).unwrap());
            assert_eq!(options.ssl_mode, expected, "{url}");
        }
        assert!(Options::from_url("jdbc:mysql://db?useSSL=ture").is_err());
    }

    #[test]
    fn errors_show_no_secret() {
        for url in ["jdbc:mysql://a,b/d?password=secret", "jdbc:mysql://u:secret", "mysql://u:secret@h"] {
            assert!(!Options::from_url(url).err().unwrap().message().contains("secret"), "{url}");
        }
    }
}
