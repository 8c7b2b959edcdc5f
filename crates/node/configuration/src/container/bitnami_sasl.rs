//! The users that Bitnami's image takes from variables. They become JAAS lines, and a new cluster's SCRAM users.

use std::collections::BTreeSet;

use metadata::configs::{Properties, StaticConfig};
use sasl::{ScramHash, listener_properties, password_module};

use super::{Container, invalid_variable};
use crate::Invalid;

const USERS: &str = "KAFKA_CLIENT_USERS";
const PASSWORDS: &str = "KAFKA_CLIENT_PASSWORDS";
const OLD_USERS: &str = "KAFKA_BROKER_USER";
const OLD_PASSWORDS: &str = "KAFKA_BROKER_PASSWORD";
const CLIENT_LISTENER: &str = "KAFKA_CLIENT_LISTENER_NAME";
const OLD_CLIENT_LISTENER: &str = "KAFKA_CLIENT_LISTENER";
const CLIENT_MECHANISM: &str = "KAFKA_CLIENT_SASL_MECHANISM";
pub(super) const VARIABLES: [&str; 11] = [
    USERS,
    PASSWORDS,
    OLD_USERS,
    OLD_PASSWORDS,
    CLIENT_LISTENER,
    OLD_CLIENT_LISTENER,
    CLIENT_MECHANISM,
    BROKER.user,
    BROKER.password,
    CONTROLLER.user,
    CONTROLLER.password,
];
pub(super) const JAAS: &str = "sasl.jaas.config";
pub(super) const MECHANISMS: &str = "sasl.enabled.mechanisms";
/// Bitnami's default mechanisms, from the weakest to the strongest.
const WITH_PASSWORD: [&str; 3] = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"];
const DEFAULT_PASSWORD: &str = "bitnami";

/// The variables and the setting with which a node logs in at brokers or at controllers.
pub(super) struct NodeLogin {
    user: &'static str,
    password: &'static str,
    default_user: &'static str,
    pub mechanism: &'static str,
}

pub(super) const BROKER: NodeLogin = NodeLogin {
    user: "KAFKA_INTER_BROKER_USER",
    password: "KAFKA_INTER_BROKER_PASSWORD",
    default_user: "user",
    mechanism: "sasl.mechanism.inter.broker.protocol",
};
pub(super) const CONTROLLER: NodeLogin = NodeLogin {
    user: "KAFKA_CONTROLLER_USER",
    password: "KAFKA_CONTROLLER_PASSWORD",
    default_user: "controller_user",
    mechanism: "sasl.mechanism.controller.protocol",
};

#[derive(Clone)]
struct User {
    name: String,
    password: String,
    /// The variable that would replace the default password, if the user has that.
    unset_variable: Option<&'static str>,
}

impl User {
    fn login(&self) -> Properties {
        Properties::from([
            ("username".to_owned(), self.name.clone()),
            ("password".to_owned(), self.password.clone()),
        ])
    }
}

pub(super) fn jaas_key(listener: &str, mechanism: &str) -> String {
    format!("listener.name.{listener}.{mechanism}.{JAAS}").to_ascii_lowercase()
}

impl Container {
    pub(super) fn add_bitnami_sasl(&mut self, config: &StaticConfig) -> Result<(), Invalid> {
        let names: Vec<String> =
            VARIABLES.into_iter().filter(|name| self.variable(name).is_some()).map(str::to_owned).collect();
        if !self.is_bitnami && names.is_empty() {
            return Ok(());
        }
        let is_controller = |name: &String| config.controller_listener_names.contains(name);
        let own = config.listeners.iter().map(|listener| &listener.name);
        let mut listeners: BTreeSet<&String> = own.chain(&config.controller_listener_names).collect();
        listeners
            .retain(|name| config.listener_security.get(*name).is_some_and(|protocol| protocol.has_sasl()));
        listeners.retain(|name| !(self.has_added_controller && is_controller(name)));
        if listeners.is_empty() && config.roles.broker {
            self.given.warn_of_unused(names, "no listener uses SASL");
            return Ok(());
        }
        let clients = self.client_users()?;
        if self.is_bitnami {
            self.given.add_missing(MECHANISMS, &WITH_PASSWORD.join(","));
        }
        if !config.roles.broker {
            self.add_users_of_brokers(&clients);
        }
        for listener in listeners {
            if is_controller(listener) {
                if let Some(mechanism) = self.given.filled(CONTROLLER.mechanism).map(str::to_owned) {
                    let key = format!("listener.name.{listener}.{MECHANISMS}").to_ascii_lowercase();
                    self.given.add_missing(&key, &mechanism);
                }
                self.add_logins(config, listener, &[], Some(&CONTROLLER))?;
            } else {
                self.add_logins(
                    config,
                    listener,
                    &clients,
                    (*listener == config.inter_broker_listener).then_some(&BROKER),
                )?;
            }
        }
        if let Some(user) = clients.first() {
            self.add_client_login(config, user);
        }
        Ok(())
    }

    /// Whether users have Bitnami's default password. A configuration with JAAS of its own never gets such users.
    fn has_default_password(&self) -> bool {
        let has_jaas_file = self.variable("KAFKA_OPTS").is_some_and(|it| it.contains("auth.login.config"));
        self.is_bitnami
            && !has_jaas_file
            && !self.apache_keys.iter().any(|key| key.ends_with(JAAS) || key.ends_with(MECHANISMS))
            && !self
                .variables
                .keys()
                .any(|name| name.starts_with("KAFKA_") && name.ends_with("_SASL_JAAS_CONFIG"))
            && ["kafka_jaas.conf", "server.properties"].iter().all(|name| self.bitnami_file(name).is_none())
    }

    fn client_users(&self) -> Result<Vec<User>, Invalid> {
        let names = self.variable(OLD_USERS).or(self.variable(USERS));
        let passwords = self.variable(OLD_PASSWORDS).or(self.variable(PASSWORDS));
        if passwords.is_none() && (!self.has_default_password() || self.given_passwords().next().is_some()) {
            return names
                .map_or(Ok(Vec::new()), |_| Err(invalid_variable(USERS, format!("set {PASSWORDS} too"))));
        }
        let unset_variable = passwords.is_none().then_some(PASSWORDS);
        let names = items(names.unwrap_or(BROKER.default_user));
        let passwords = items(passwords.unwrap_or(DEFAULT_PASSWORD));
        if names.len() != passwords.len() {
            let message = format!(
                "it needs one password for each of the {} users in {USERS}. Commas, semicolons and spaces separate them",
                names.len()
            );
            return Err(invalid_variable(PASSWORDS, message));
        }
        Ok(names
            .into_iter()
            .zip(passwords)
            .map(|(name, password)| User { name, password, unset_variable })
            .collect())
    }

    fn given_passwords(&self) -> impl Iterator<Item = &str> {
        [PASSWORDS, OLD_PASSWORDS, BROKER.password, CONTROLLER.password]
            .into_iter()
            .filter_map(|name| self.variable(name))
    }

    fn node_user(&self, login: &NodeLogin, clients: &[User]) -> Option<User> {
        let name = self.variable(login.user).unwrap_or(login.default_user).to_owned();
        if let Some(password) = self.variable(login.password) {
            return Some(User { name, password: password.to_owned(), unset_variable: None });
        }
        // The default password must not replace the one that a client of this name has.
        let client = clients.iter().find(|client| client.name == name).cloned();
        let default =
            User { name, password: DEFAULT_PASSWORD.to_owned(), unset_variable: Some(login.password) };
        client.or(self.has_default_password().then_some(default))
    }

    /// A configuration that has any password of its own never gets the well-known one.
    fn without_known_password(
        &self,
        user: User,
        config: &StaticConfig,
        mechanism: &str,
    ) -> Result<User, Invalid> {
        let given = Vec::from_iter(self.given_passwords()).join(",");
        let Some(variable) = user.unset_variable else { return Ok(user) };
        if given.is_empty() {
            return Ok(user);
        }
        // A client that knows all other passwords can compute the one below, and SCRAM would store it for good.
        let may_derive = mechanism == "PLAIN" && self.given.filled("authorizer.class.name").is_none();
        if !may_derive || !config.roles.broker || !crate::is_only_controller(config) {
            let message = format!(
                "set it on all nodes, or anyone could log in as '{}' with Bitnami's default password",
                user.name
            );
            return Err(invalid_variable(variable, message));
        }
        // Only this node needs the password. The processes of its services must arrive at the same one.
        let key = ScramHash::Sha256.credential(given.as_bytes(), variable.as_bytes(), 1).stored_key;
        let password = key.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat();
        Ok(User { password, unset_variable: None, ..user })
    }

    /// The first metadata comes from a controller, so one without a broker also creates the brokers' users.
    fn add_users_of_brokers(&mut self, clients: &[User]) {
        let broker = self.node_user(&BROKER, clients);
        for user in clients.iter().chain(&broker).filter(|user| user.unset_variable.is_none()) {
            for mechanism in self.mechanisms("") {
                self.add_scram_user(&mechanism, user);
            }
        }
    }

    /// Gives each mechanism of a listener its users. `login` is set if nodes connect to this listener.
    fn add_logins(
        &mut self,
        config: &StaticConfig,
        listener: &str,
        clients: &[User],
        login: Option<&NodeLogin>,
    ) -> Result<(), Invalid> {
        let node = login.and_then(|login| self.node_user(login, clients));
        let node_mechanism = login.and_then(|login| self.given.filled(login.mechanism)).map(str::to_owned);
        let existing = self.with_jaas_file()?;
        let has_line =
            |mechanism: &String| listener_properties(&existing, listener, mechanism).contains_key(JAAS);
        let node = match node {
            Some(user) if user.unset_variable.is_some() && self.mechanisms(listener).iter().all(has_line) => {
                None
            }
            Some(user) => Some(self.without_known_password(
                user,
                config,
                node_mechanism.as_deref().unwrap_or("PLAIN"),
            )?),
            None => None,
        };
        for mechanism in self.mechanisms(listener) {
            let is_of_node = mechanism == "PLAIN" || node_mechanism.as_ref() == Some(&mechanism);
            let users: Vec<&User> =
                clients.iter().chain(if is_of_node { node.as_ref() } else { None }).collect();
            for user in &users {
                self.add_scram_user(&mechanism, user);
            }
            let key = jaas_key(listener, &mechanism);
            if let Some(line) = listener_properties(&existing, listener, &mechanism).get(JAAS) {
                self.given.add_missing(&key, line);
                if mechanism == "PLAIN" && users.iter().any(|user| user.unset_variable.is_none()) {
                    let subject = format!("the users in variables, for PLAIN on listener {listener}");
                    self.given.warn_of_unused([subject], "a JAAS file or line names its users");
                }
            } else if WITH_PASSWORD.contains(&mechanism.as_str()) {
                let mut options = node.as_ref().map(User::login).unwrap_or_default();
                if mechanism == "PLAIN" {
                    for user in users {
                        self.warn_of_default_password(user);
                        options.insert(format!("user_{}", user.name), user.password.clone());
                    }
                }
                self.given.add_missing(&key, &password_module(&mechanism, &options));
            }
        }
        Ok(())
    }

    fn add_scram_user(&mut self, mechanism: &str, user: &User) {
        if ScramHash::of_mechanism(mechanism).is_some() {
            self.warn_of_default_password(user);
            self.scram_users.insert((mechanism.to_owned(), user.name.clone()), user.password.clone());
        }
    }

    fn warn_of_default_password(&mut self, user: &User) {
        let Some(variable) = user.unset_variable else { return };
        let warning = format!(
            "anyone can log in as '{}' with Bitnami's default password. Set {variable}. SCRAM keeps the password of the \
             first start, so also change it with `barnabas users add`, or empty the volume",
            user.name
        );
        if !self.given.read_warnings.contains(&warning) {
            self.given.read_warnings.push(warning);
        }
    }

    fn add_client_login(&mut self, config: &StaticConfig, user: &User) {
        let named = self.variable(CLIENT_LISTENER).or(self.variable(OLD_CLIENT_LISTENER));
        let listener = named.unwrap_or("CLIENT").to_ascii_uppercase();
        let Some(protocol) = config.listener_security.get(&listener).filter(|it| it.has_sasl()) else {
            return;
        };
        let enabled = self.mechanisms(&listener);
        let strongest = WITH_PASSWORD.into_iter().rfind(|name| enabled.iter().any(|other| other == name));
        let Some(mechanism) = self.variable(CLIENT_MECHANISM).or(strongest).map(str::to_owned) else {
            return;
        };
        self.client_settings.insert("security.protocol".to_owned(), protocol.name().to_owned());
        self.client_settings.insert(JAAS.to_owned(), password_module(&mechanism, &user.login()));
        self.client_settings.insert("sasl.mechanism".to_owned(), mechanism);
    }

    fn mechanisms(&self, listener: &str) -> Vec<String> {
        let list = listener_properties(&self.given.values(), listener, "").remove(MECHANISMS);
        items(&list.unwrap_or_default().to_ascii_uppercase())
    }

    /// The settings, and the sections of the JAAS file that is in `KAFKA_OPTS` or at Bitnami's path.
    pub(super) fn with_jaas_file(&self) -> Result<Properties, Invalid> {
        let mut options = self.variable("KAFKA_OPTS").unwrap_or_default().to_owned();
        if let Some(path) = self.bitnami_file("kafka_jaas.conf") {
            options += &format!(" -Djava.security.auth.login.config={}", path.display());
        }
        let sections = sasl::java_options(&options);
        let mut all =
            sections.map_err(|error| Invalid { place: "JAAS".to_owned(), message: error.to_string() })?;
        all.extend(self.given.values());
        Ok(all)
    }
}

fn items(list: &str) -> Vec<String> {
    let is_separator = |c: char| c == ',' || c == ';' || c.is_ascii_whitespace();
    list.split(is_separator).filter(|item| !item.is_empty()).map(str::to_owned).collect()
}
