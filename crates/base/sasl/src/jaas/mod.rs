//! JAAS: the login modules and their options, from `sasl.jaas.config` or from a section of a JAAS file.
//!
//! Any word of a JAAS line can be a piece of a badly quoted password. So errors give positions, not words.

mod file;
mod parser;
mod tokens;

use std::collections::BTreeMap;

pub(crate) use file::{check_allowed, is_section_key, section_key};
pub use file::{java_option, java_options, java_options_from_environment, login_modules};

use crate::Error;
use crate::mechanism::Mechanism;
use crate::properties::{Properties, get};

pub(crate) const CONFIG: &str = "sasl.jaas.config";

const PLAIN_MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";
const SCRAM_MODULE: &str = "org.apache.kafka.common.security.scram.ScramLoginModule";
const OAUTH_MODULE: &str = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule";
pub(crate) const MSK_MODULE: &str = "software.amazon.msk.auth.iam.IAMLoginModule";
const KERBEROS_MODULE: &str = "com.sun.security.auth.module.Krb5LoginModule";
const IBM_KERBEROS_MODULE: &str = "com.ibm.security.auth.module.Krb5LoginModule";

pub(crate) type Options = BTreeMap<String, String>;

struct Module {
    class: String,
    options: Options,
}

impl Module {
    /// Compares the end of the name, because some products move Kafka's classes into a package of their own.
    fn is_one_of(&self, classes: &[&str]) -> bool {
        classes.iter().any(|class| self.class.ends_with(class))
    }
}

fn classes_of(mechanism: Mechanism) -> &'static [&'static str] {
    match mechanism {
        Mechanism::Plain => &[PLAIN_MODULE],
        Mechanism::Scram(_) => &[SCRAM_MODULE],
        Mechanism::OAuthBearer => &[OAUTH_MODULE, MSK_MODULE],
        Mechanism::Gssapi => &[KERBEROS_MODULE, IBM_KERBEROS_MODULE],
    }
}

/// Writes the JAAS line of PLAIN or SCRAM. Any text is safe in the options.
pub fn password_module(mechanism: &str, options: &Properties) -> String {
    let mut line = format!("{} required", if mechanism == "PLAIN" { PLAIN_MODULE } else { SCRAM_MODULE });
    for (key, value) in options {
        let is_word = key.chars().all(tokens::is_of_word);
        let key = if is_word { key.clone() } else { tokens::quote(key) };
        line.push_str(&format!(" {key}={}", tokens::quote(value)));
    }
    line + ";"
}

/// The login modules of a configuration. There may be none.
pub(crate) struct Jaas(Vec<Module>);

impl Jaas {
    /// Reads `sasl.jaas.config`, or else the section `KafkaClient` of the JAAS file.
    pub fn of(properties: &Properties) -> Result<Jaas, Error> {
        let jaas = Jaas::of_msk(properties)?;
        if jaas.0.iter().any(|module| module.is_one_of(&[MSK_MODULE])) {
            return Err(Error::Config(format!(
                "{CONFIG}: {MSK_MODULE} is only for clients with sasl.mechanism=AWS_MSK_IAM"
            )));
        }
        Ok(jaas)
    }

    /// Also accepts the module of MSK's IAM authentication.
    pub fn of_msk(properties: &Properties) -> Result<Jaas, Error> {
        let line = get(properties, CONFIG).or_else(|| get(properties, &section_key("KafkaClient")));
        let modules = parser::modules(line.unwrap_or_default())
            .map_err(|fault| Error::Config(format!("{CONFIG}, {fault}")))?;
        let known =
            [PLAIN_MODULE, SCRAM_MODULE, OAUTH_MODULE, MSK_MODULE, KERBEROS_MODULE, IBM_KERBEROS_MODULE];
        if let Some(other) = modules.iter().find(|module| !module.is_one_of(&known)) {
            let name = if other.class.ends_with("Module") { &other.class } else { "that it names" };
            return Err(Error::Config(format!(
                "{CONFIG}: the login module {name} is not supported. Use {PLAIN_MODULE}, {SCRAM_MODULE}, \
                 {OAUTH_MODULE} or {KERBEROS_MODULE}"
            )));
        }
        Ok(Jaas(modules))
    }

    /// The options of the mechanism's modules, or None if it has no module. The first module with an option decides.
    pub fn options(&self, mechanism: Mechanism) -> Option<Options> {
        let own = self.0.iter().rev().filter(|module| module.is_one_of(classes_of(mechanism)));
        own.map(|module| module.options.clone()).reduce(|mut later, earlier| {
            later.extend(earlier);
            later
        })
    }

    /// The options with `username` and `password`. As in Kafka, another mechanism's module may have them.
    pub fn account(&self, mechanism: Mechanism) -> Result<Account, Error> {
        let own = self.options(mechanism);
        let mut all = own.iter().chain(self.0.iter().map(|module| &module.options));
        let filled =
            |options: &Options, key: &str| options.get(key).filter(|value| !value.is_empty()).cloned();
        let account = all.find_map(|options| {
            Some(Account {
                user: filled(options, "username")?,
                password: filled(options, "password")?,
                is_token: is_true(options, "tokenauth"),
            })
        });
        account.ok_or_else(|| {
            missing(mechanism, "a user name and a password", r#"username="NAME" password="PASSWORD""#)
        })
    }
}

/// What a client logs in with.
pub(crate) struct Account {
    pub user: String,
    pub password: String,
    /// The user is the id of a delegation token, and the password its HMAC.
    pub is_token: bool,
}

pub(crate) fn is_true(options: &Options, key: &str) -> bool {
    options.get(key).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}

/// The error for a JAAS line that lacks something, with a line to copy.
pub(crate) fn missing(mechanism: Mechanism, what: &str, options: &str) -> Error {
    let (name, class) = (mechanism.name(), classes_of(mechanism)[0]);
    Error::Config(format!(
        "The SASL mechanism {name} needs {what}. Set {CONFIG}={class} required {options}; (on a node, with the prefix \
         listener.name.<listener>.{}.), or name a JAAS file in KAFKA_OPTS=-Djava.security.auth.login.config=FILE",
        name.to_ascii_lowercase()
    ))
}
