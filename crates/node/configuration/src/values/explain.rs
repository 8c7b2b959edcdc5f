//! Extends Kafka's configuration errors for the operator. It adds the key as the operator wrote it, the source of the
//! value (such as file and line), and advice.

use metadata::configs::ConfigError;

use super::{ConfigurationValues, Invalid, PROTOCOL_KEYS, ValueSource, names_in};

/// Kafka's error messages about listeners that are caused by one of the `PROTOCOL_KEYS` settings but do not say which.
const PROTOCOL_MESSAGES: [&str; 2] = [
    "No security protocol defined for listener",
    "inter.broker.listener.name must be a listener name defined in advertised.listeners",
];
const CONTROLLER_NAMES: &str = "controller.listener.names";
const ADVERTISED: &str = "advertised.listeners";
/// The settings that contain addresses.
const ADDRESS_KEYS: [&str; 4] =
    ["listeners", ADVERTISED, "controller.quorum.bootstrap.servers", "controller.quorum.voters"];

impl ConfigurationValues {
    /// Converts a validation error into an error that tells the operator where the value was set and why it is invalid.
    pub(super) fn explain(&self, error: &ConfigError) -> Invalid {
        let name = error.name.as_deref().map(|name| self.written_name(name));
        let message = match error.name.as_deref() {
            Some("broker.id") if name == Some("node.id") => error.message.replace("broker.id", "node.id"),
            _ => error.message.clone(),
        };
        if let Some(text) = name.and_then(|name| self.unresolved_variable(name)) {
            return self.invalid(name.unwrap_or_default(), text);
        }
        if let Some(missing) = self.missing_controller_listener(&message) {
            let place = self.place_set_last([CONTROLLER_NAMES, "listeners"]);
            let text =
                format!("{CONTROLLER_NAMES} has {missing}, but listeners has no listener of this name");
            return Invalid { place, message: format!("{text}. {message}") };
        }
        let is_about_protocols = PROTOCOL_MESSAGES.iter().any(|text| message.contains(text));
        // `advertised.listeners` defaults to `listeners`, so if it is unset, an error about it really concerns
        // `listeners`.
        let is_from_listeners = name == Some(ADVERTISED) && !self.values.contains_key(ADVERTISED);
        let related = match (is_about_protocols, is_from_listeners) {
            (true, _) => &PROTOCOL_KEYS[..],
            (false, true) => &["listeners"],
            (false, false) => &[],
        };
        let blamed = name.into_iter().chain(names_in(&message));
        let place = self.place_set_last(blamed.chain(related.iter().copied()));
        let advice = self.advice(name.unwrap_or_default(), &message).unwrap_or_default();
        let message = if advice.is_empty() { &message } else { message.trim_end_matches('.') };
        Invalid { place, message: format!("{message}{advice}") }
    }

    /// Returns the setting's name as the operator wrote it. Kafka reports an invalid `node.id` under its old name
    /// `broker.id`, which the operator may not have used.
    fn written_name<'a>(&self, name: &'a str) -> &'a str {
        let is_synonym = name == "broker.id" && !self.values.contains_key(name);
        if is_synonym { "node.id" } else { name }
    }

    /// Returns the error message for a setting whose value is invalid because it contains an unresolved variable.
    fn unresolved_variable(&self, name: &str) -> Option<String> {
        let (value, _) = self.values.get(name).filter(|(value, _)| value.contains("${"))?;
        let reason = match self.unresolved.get(name) {
            Some(reason) => format!(": {reason}"),
            None => format!(". {}", text::variables::HOW_TO_USE_THE_ENVIRONMENT),
        };
        Some(format!("{name}: {value} has a variable without a value{reason}"))
    }

    /// Returns the first name in `controller.listener.names` that does not appear in `listeners`, provided that the
    /// missing listener could be the cause of the error in `message`.
    fn missing_controller_listener(&self, message: &str) -> Option<&str> {
        let is_consequence = message.contains(PROTOCOL_MESSAGES[0])
            || (message.starts_with(CONTROLLER_NAMES) && !message.contains("must not contain"));
        let value = |key: &str| self.values.get(key).map(|(value, _)| value.as_str());
        let is_controller = value("process.roles").is_some_and(|roles| roles.contains("controller"));
        let listeners = value("listeners").filter(|_| is_consequence && is_controller)?;
        let names = || listeners.split(',').filter_map(|listener| listener.trim().split_once("://"));
        let is_missing = |wanted: &&str| !names().any(|(name, _)| name.eq_ignore_ascii_case(wanted));
        value(CONTROLLER_NAMES)?.split(',').map(str::trim).find(is_missing)
    }

    /// Returns advice on how to fix the error, if the value or the message reveals the cause.
    fn advice(&self, name: &str, message: &str) -> Option<String> {
        if let Some((_, listener)) = message.split_once("No security protocol defined for listener ") {
            return Some(format!(
                ". listener.security.protocol.map must have an entry for each listener, for example {listener}:PLAINTEXT"
            ));
        }
        let (value, place) = self.values.get(name)?;
        if ADDRESS_KEYS.contains(&name) {
            let ports = value.split(',').filter_map(|address| address.trim().rsplit_once(':'));
            let too_high = |port: &&str| port.parse::<u64>().is_ok_and(|port| port > u64::from(u16::MAX));
            let port = ports.map(|(_, port)| port).find(too_high)?;
            return Some(format!(". The port {port} is too high: a port is at most {}", u16::MAX));
        }
        let has_comment = matches!(place, ValueSource::File(..)) && value.contains(" #");
        (has_comment && message.contains("Invalid value"))
            .then(|| ". In a properties file, a comment needs a line of its own".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    const ROLES: &str =
        "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@localhost:9093\n";
    const LISTENERS: &str = "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\n";
    const NAMES: &str = "controller.listener.names=CONTROLLER\n";

    fn error(text: &str) -> String {
        let mut given = ConfigurationValues::file(Path::new("f"), text.as_bytes()).unwrap();
        given.resolve().unwrap();
        given.check().unwrap_err().to_string()
    }

    #[test]
    fn an_error_says_what_to_change() {
        let rest = format!("{ROLES}{LISTENERS}{NAMES}");
        let no_protocol = "Error creating broker listeners from '[PLAINTEXT://:9092, CONTROLLER://:9093]': No security \
                           protocol defined for listener CONTROLLER";
        const MAP: &str = "listener.security.protocol.map=PLAINTEXT:PLAINTEXT";
        for (text, expected) in [
            (
                format!("{}node.id=1  # the first\n", rest.replace("node.id=1\n", "")),
                "f:5: Invalid value 1  # the first for configuration node.id: Not a number of type INT. In a properties \
                 file, a comment needs a line of its own"
                    .to_owned(),
            ),
            (
                format!("broker.id=x\n{}", rest.replace("node.id=1\n", "")),
                "f:1: Invalid value x for configuration broker.id: Not a number of type INT".to_owned(),
            ),
            (
                format!("{ROLES}{LISTENERS}controller.listener.names=CONTROLER\n"),
                format!(
                    "f:5: controller.listener.names has CONTROLER, but listeners has no listener of this name. {no_protocol}"
                ),
            ),
            (
                format!("{ROLES}{NAMES}listeners=PLAINTEXT://:9092\n"),
                "f:4: controller.listener.names has CONTROLLER, but listeners has no listener of this name. \
                 controller.listener.names must contain at least one value appearing in the 'listeners' configuration when \
                 running the KRaft controller role"
                    .to_owned(),
            ),
            (
                format!("{rest}{MAP}"),
                format!(
                    "f:4: {no_protocol}. listener.security.protocol.map must have an entry for each listener, for example \
                     CONTROLLER:PLAINTEXT"
                ),
            ),
            (
                format!("{ROLES}{NAMES}listeners=PLAINTEXT://:221920,CONTROLLER://:9093"),
                "f:5: Error creating broker listeners from '[PLAINTEXT://:221920, CONTROLLER://:9093]': Unable to parse \
                 PLAINTEXT://:221920 to a broker endpoint. The port 221920 is too high: a port is at most 65535"
                    .to_owned(),
            ),
            (
                format!("{ROLES}{NAMES}listeners=PLAINTEXT://0.0.0.0:9092,CONTROLLER://:9093"),
                "f:5: advertised.listeners cannot use the nonroutable meta-address 0.0.0.0. Use a routable IP address."
                    .to_owned(),
            ),
            (
                format!("{rest}log.retention.hours=${{env:HOURS}}"),
                format!(
                    "f:6: log.retention.hours: ${{env:HOURS}} has a variable without a value. {}",
                    text::variables::HOW_TO_USE_THE_ENVIRONMENT
                ),
            ),
            (
                format!(
                    "{rest}log.retention.hours=${{env:NO_SUCH_HOURS}}\nconfig.providers=env\n\
                     config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider"
                ),
                "f:6: log.retention.hours: ${env:NO_SUCH_HOURS} has a variable without a value: the environment has no \
                 variable NO_SUCH_HOURS"
                    .to_owned(),
            ),
        ] {
            assert_eq!(error(&text), expected, "{text}");
        }
    }

    #[test]
    fn a_port_of_a_controller_is_checked_too() {
        for setting in ["voters=1@localhost:221920", "bootstrap.servers=localhost:221920"] {
            let text = format!(
                "process.roles=broker,controller\nnode.id=1\n{LISTENERS}{NAMES}controller.quorum.{setting}\n"
            );
            let error = error(&text);
            assert!(error.starts_with("f:5: "), "{error}");
            assert!(error.ends_with("The port 221920 is too high: a port is at most 65535"), "{error}");
        }
    }
}
