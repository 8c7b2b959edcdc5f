//! Who may call the REST API: every caller, the users of a password file, or the users of the Kafka cluster.

use std::sync::Arc;
use std::time::Duration;

use axum::http::HeaderMap;
use client::Properties;
use connect_cluster::Error;
use gateway::{ApiError, ConnectUse, Gateway, Target};

use super::{Passwords, list, value};

const EXTENSIONS: &str = "rest.extension.classes";
const BASIC_EXTENSION: &str =
    "org.apache.kafka.connect.rest.basic.auth.extension.BasicAuthSecurityRestExtension";
const METHOD: &str = "authentication.method";
/// The delay before the answer to a wrong password, as on a broker.
const FAILURE_DELAY: Duration = Duration::from_millis(100);

pub enum Logins {
    None,
    File(Passwords),
    /// The cluster checks each caller's password or token, and its ACLs decide.
    Cluster(Arc<Gateway>),
}

impl Logins {
    /// `callers` are the client properties with which callers log in at the cluster.
    pub fn read(properties: &Properties, callers: Properties) -> Result<Logins, String> {
        let extensions = list(properties, EXTENSIONS);
        let is_basic =
            |class: &&str| *class == BASIC_EXTENSION || BASIC_EXTENSION.rsplit('.').next() == Some(class);
        if let Some(other) = extensions.iter().find(|class| !is_basic(class)) {
            return Err(format!(
                "{EXTENSIONS}: {other} is Java code, and the API might be open without it. Remove it. For authentication, use \
                 {BASIC_EXTENSION} or {METHOD}=BASIC"
            ));
        }
        let logins = match (
            value(properties, METHOD).map(str::to_ascii_uppercase).as_deref(),
            extensions.is_empty(),
        ) {
            (None | Some("NONE"), true) => return Ok(Logins::None),
            (None | Some("NONE"), false) => {
                Logins::File(Passwords::read(&std::env::var("KAFKA_OPTS").unwrap_or_default())?)
            }
            (Some("BASIC"), true) => Logins::of_cluster(callers)?,
            (Some("BASIC"), false) => {
                return Err(format!("set either {METHOD}=BASIC or {EXTENSIONS}, not both"));
            }
            (Some(other), _) => return Err(format!("{METHOD} must be NONE or BASIC, not '{other}'")),
        };
        if value(properties, "connect.protocol").is_some_and(|it| !it.eq_ignore_ascii_case("sessioned")) {
            return Err(
                "authentication needs connect.protocol=sessioned, because workers sign their own requests only then"
                    .to_owned(),
            );
        }
        Ok(logins)
    }

    fn of_cluster(callers: Properties) -> Result<Logins, String> {
        let target = Target::new("connect", callers).map_err(|error| format!("{METHOD}=BASIC: {error}"))?;
        if !target.needs_login() {
            return Err(format!(
                "{METHOD}=BASIC needs SASL in security.protocol, because the cluster checks the passwords"
            ));
        }
        Ok(Logins::Cluster(Gateway::new(vec![target], gateway::Options::default())))
    }

    pub fn are_needed(&self) -> bool {
        !matches!(self, Logins::None)
    }

    /// Checks the caller. A user of the cluster needs the same rights as in the console.
    pub async fn check(&self, headers: &HeaderMap, wanted: ConnectUse) -> Result<(), Error> {
        match self {
            Logins::None => Ok(()),
            Logins::File(passwords) if passwords.accepts_header(headers) => Ok(()),
            Logins::File(_) => {
                tokio::time::sleep(FAILURE_DELAY).await;
                Err(Error::new(401, "User cannot access the resource."))
            }
            Logins::Cluster(gateway) => {
                let failed = |error: ApiError| Error::new(error.status.as_u16(), error.message);
                let access = gateway.access(&gateway.targets()[0], headers).await.map_err(failed)?;
                access.check_connect_right(wanted).await.map_err(failed)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::properties;

    #[test]
    fn a_login_that_cannot_be_checked_is_refused() {
        for (lines, protocol, expected) in [
            ("rest.extension.classes=com.example.Guard", "PLAINTEXT", "is Java code"),
            ("authentication.method=BEARER", "PLAINTEXT", "NONE or BASIC"),
            ("authentication.method=basic", "PLAINTEXT", "needs SASL"),
            ("authentication.method=BASIC\nconnect.protocol=eager", "SASL_PLAINTEXT", "sessioned"),
            (
                "authentication.method=BASIC\nrest.extension.classes=BasicAuthSecurityRestExtension",
                "SASL_PLAINTEXT",
                "not both",
            ),
        ] {
            let callers = properties(&format!("bootstrap.servers=a:1\nsecurity.protocol={protocol}"));
            let error = Logins::read(&properties(lines), callers).err().unwrap();
            assert!(error.contains(expected), "{lines}: {error}");
        }
    }
}
