//! The names of the mechanisms, and the Java classes that a configuration may name for them.

use crate::properties::{Properties, get};
use crate::{Error, ScramHash};

pub const MECHANISMS: [&str; 5] = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", "GSSAPI"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mechanism {
    Plain,
    Scram(ScramHash),
    OAuthBearer,
    Gssapi,
}

impl Mechanism {
    /// Reads `sasl.mechanism`. Its default is GSSAPI, as in Kafka.
    pub fn of(properties: &Properties) -> Result<Mechanism, Error> {
        let name = get(properties, "sasl.mechanism").unwrap_or("GSSAPI");
        match name.to_ascii_uppercase().as_str() {
            "PLAIN" => Ok(Mechanism::Plain),
            "OAUTHBEARER" => Ok(Mechanism::OAuthBearer),
            "GSSAPI" => Ok(Mechanism::Gssapi),
            other => ScramHash::of_mechanism(other).map(Mechanism::Scram).ok_or_else(|| {
                Error::Config(format!(
                    "The SASL mechanism {name} is not supported. Use one of {}",
                    MECHANISMS.join(", ")
                ))
            }),
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Mechanism::Plain => "PLAIN",
            Mechanism::Scram(hash) => hash.mechanism(),
            Mechanism::OAuthBearer => "OAUTHBEARER",
            Mechanism::Gssapi => "GSSAPI",
        }
    }
}

const KAFKA_PACKAGE: &str = "org.apache.kafka.common.security.";

/// The settings that name a class for a server, each with the classes of Kafka whose work is built in.
pub(crate) const SERVER_CLASSES: &[(&str, &[&str])] = &[
    (
        "sasl.server.callback.handler.class",
        &[
            "OAuthBearerValidatorCallbackHandler",
            "OAuthBearerUnsecuredValidatorCallbackHandler",
            "PlainServerCallbackHandler",
            "ScramServerCallbackHandler",
            "SaslServerCallbackHandler",
        ],
    ),
    (
        "sasl.oauthbearer.jwt.validator.class",
        &["DefaultJwtValidator", "BrokerJwtValidator", "ClientJwtValidator"],
    ),
];

/// The same for a client.
pub(crate) const CLIENT_CLASSES: &[(&str, &[&str])] = &[
    (
        "sasl.login.callback.handler.class",
        &["OAuthBearerLoginCallbackHandler", "OAuthBearerUnsecuredLoginCallbackHandler"],
    ),
    (
        "sasl.client.callback.handler.class",
        &[
            "SaslClientCallbackHandler",
            "OAuthBearerSaslClientCallbackHandler",
            "KerberosClientCallbackHandler",
        ],
    ),
    ("sasl.login.class", &["DefaultLogin", "KerberosLogin", "OAuthBearerRefreshingLogin"]),
    (
        "sasl.oauthbearer.jwt.retriever.class",
        &[
            "DefaultJwtRetriever",
            "ClientCredentialsJwtRetriever",
            "JwtBearerJwtRetriever",
            "FileJwtRetriever",
        ],
    ),
];

/// The name without its package, if the setting names a class of Kafka.
pub(crate) fn kafka_class<'a>(properties: &'a Properties, key: &str) -> Option<&'a str> {
    get(properties, key)?.strip_prefix(KAFKA_PACKAGE)?.rsplit('.').next()
}

/// Refuses classes that are not built in. Such a class may check what nothing else would check.
pub(crate) fn refuse_other_classes(properties: &Properties, table: &[(&str, &[&str])]) -> Result<(), Error> {
    for (key, built_in) in table {
        let Some(class) = get(properties, key) else { continue };
        if !kafka_class(properties, key).is_some_and(|name| built_in.contains(&name)) {
            return Err(Error::Config(format!(
                "{key} is {class}, but Java classes are not supported. Remove this setting, or name one of Kafka's own \
                 classes with its package: {}",
                built_in.join(", ")
            )));
        }
    }
    Ok(())
}
