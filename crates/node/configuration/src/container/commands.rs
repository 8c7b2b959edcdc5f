//! The variables of wurstmeister's and Bitnami's images that hold a shell command, such as `HOSTNAME_COMMAND`. A command
//! runs only if its output is needed, and the output is never run.

use std::process::{Command, Stdio};

use super::{Container, Variables, invalid_variable};
use crate::values::defaults::{ADVERTISED, LISTENERS, VOTERS};
use crate::{Invalid, ValueSource};

const HOSTNAME: &str = "HOSTNAME_COMMAND";
const INIT_SCRIPT: &str = "CUSTOM_INIT_SCRIPT";
/// Each variable, and the setting that gets its output.
const OF_SETTINGS: [(&str, &str); 6] = [
    ("KAFKA_NODE_ID_COMMAND", "node.id"),
    ("KAFKA_BROKER_ID_COMMAND", "node.id"),
    ("BROKER_ID_COMMAND", "node.id"),
    ("KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND", VOTERS),
    ("RACK_COMMAND", "broker.rack"),
    (HOSTNAME, "advertised.host.name"),
];

/// Replaces `_{HOSTNAME_COMMAND}` and `_{PORT_COMMAND}` in the settings.
pub(super) fn replace_placeholders(variables: &mut Variables) -> Result<(), Invalid> {
    for command in [HOSTNAME, "PORT_COMMAND"] {
        let placeholder = format!("_{{{command}}}");
        let has_it = |name: &str, value: &str| {
            name.starts_with("KAFKA_") && !name.ends_with("_COMMAND") && value.contains(&placeholder)
        };
        if !variables.iter().any(|(name, value)| has_it(name, value)) {
            continue;
        }
        let text = output(command, variables)?;
        for (_, value) in variables.iter_mut().filter(|(name, value)| has_it(name, value)) {
            *value = value.replace(&placeholder, &text);
        }
    }
    Ok(())
}

impl Container {
    pub(super) fn add_command_outputs(&mut self) -> Result<(), Invalid> {
        let has_listeners = self.given.filled(LISTENERS).or(self.given.filled(ADVERTISED)).is_some();
        if self.replacement.is_some() && self.variable(INIT_SCRIPT).is_some() {
            // The script may secure the broker by changing a file that this image does not write.
            let message = "it is not supported. Use variables for its settings, and run its other steps in the \
                           container's command, before start-kafka.sh";
            return Err(invalid_variable(INIT_SCRIPT, message));
        }
        for (name, key) in OF_SETTINGS {
            if self.variable(name).is_none() || (name == HOSTNAME && has_listeners) {
                continue;
            }
            if !self.is_bitnami && self.replacement.is_none() {
                self.given
                    .warn_of_unused([name.to_owned()], "the other variables are for Apache Kafka's image");
            } else if self.given.existing(key).is_some() {
                self.given.warn_of_unused([name.to_owned()], &format!("{key} is set"));
            } else {
                let entry = (output(name, &self.variables)?, ValueSource::Environment(name.to_owned()));
                self.given.values.insert(key.to_owned(), entry);
            }
        }
        Ok(())
    }
}

fn output(name: &str, variables: &Variables) -> Result<String, Invalid> {
    let refuse = |problem: String| {
        let advice = "The image has bash, BusyBox and curl, but no docker. Change the command, or write its \
                      result into the setting";
        invalid_variable(name, format!("{problem}. {advice}"))
    };
    let script =
        variables.get(name).ok_or_else(|| invalid_variable(name, "set it, because a setting uses it"))?;
    let output = Command::new("bash").arg("-c").arg(script).stderr(Stdio::inherit()).output();
    let output = output.map_err(|error| refuse(format!("cannot run bash: {error}")))?;
    let text = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    if !output.status.success() || text.lines().count() != 1 {
        return Err(refuse(format!(
            "the command must succeed and print one line, but printed {text:?} ({})",
            output.status
        )));
    }
    Ok(text)
}
