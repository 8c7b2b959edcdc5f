//! AlterConfigs and IncrementalAlterConfigs: the checks that every node makes, and the answers for resources that are
//! not sent to the controller.

use std::collections::BTreeSet;

use protocol::messages::{alter_configs_response, incremental_alter_configs_response};
use protocol::{ErrorCode, Response, Str};

/// A resource that this broker answers itself instead of forwarding it to the controller, either because the broker
/// rejected it or because it affects only this broker.
#[derive(Debug)]
pub struct LocallyAnsweredResource {
    pub resource_type: i8,
    pub name: Str,
    pub error: Option<(ErrorCode, String)>,
}

/// Returns Kafka's error message if a config key appears twice or is missing its value. Without this check, a client
/// that forgot a value would remove the config by accident. `configs` yields each key with a flag that is true if the
/// key has a value, or is being deleted and so needs none.
pub fn malformed<'a>(configs: impl Iterator<Item = (&'a Str, bool)>) -> Option<String> {
    let (mut seen, mut without_value) = (BTreeSet::new(), Vec::new());
    for (name, has_value) in configs {
        if !seen.insert(name) {
            return Some("Error due to duplicate config keys".to_owned());
        }
        if !has_value {
            without_value.push(name.as_str());
        }
    }
    (!without_value.is_empty())
        .then(|| format!("Null value not supported for : {}", without_value.join(", ")))
}

/// Completes the controller's answer with the resources that were not sent to the controller.
pub fn add_local_answers(mut response: Response, answered: Vec<LocallyAnsweredResource>) -> Response {
    for LocallyAnsweredResource { resource_type, name: resource_name, error } in answered {
        let error_code = error.as_ref().map_or(0, |(code, _)| code.code());
        let error_message = error.map(|(_, message)| Str::from(message));
        match &mut response {
            Response::AlterConfigs(response) => {
                response.responses.push(alter_configs_response::AlterConfigsResourceResponse {
                    error_code,
                    error_message,
                    resource_type,
                    resource_name,
                });
            }
            Response::IncrementalAlterConfigs(response) => {
                response.responses.push(incremental_alter_configs_response::AlterConfigsResourceResponse {
                    error_code,
                    error_message,
                    resource_type,
                    resource_name,
                });
            }
            _ => {}
        }
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duplicate_keys_and_missing_values_are_refused() {
        let none: Option<&str> = None;
        for (configs, expected) in [
            (&[("a", true), ("b", true)][..], none),
            (&[("a", false), ("b", true), ("c", false)], Some("Null value not supported for : a, c")),
            (&[("a", false), ("a", true)], Some("Error due to duplicate config keys")),
        ] {
            let names: Vec<(Str, bool)> =
                configs.iter().map(|(name, has)| (Str::from(*name), *has)).collect();
            let found = malformed(names.iter().map(|(name, has)| (name, *has)));
            assert_eq!(found.as_deref(), expected, "{configs:?}");
        }
    }
}
