//! `barnabas connectors check`: which connectors of a 0.5.0 worker stop after an upgrade. That release warned of the
//! losses at which a task now stops, so its warnings name the connectors that have met one.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::ToolExit;
use crate::connectors::{Worker, own_status};
use crate::output::{say, table};

const ACCEPT_LOSSES: &str = "barnabas.accept.losses";

/// Each line has `stops` or `may stop`, the setting that accepts the loss, and a phrase of the warning.
const CASES: &str = include_str!("connectors_check.txt");

/// Lists the connectors, and exits with 1 if there are any.
pub fn run(worker: &Worker, as_json: bool) -> Result<(), ToolExit> {
    let all = worker.call("GET", "/connectors?expand=status&expand=info", None)?;
    let connectors: BTreeMap<&String, &Value> = all.as_object().into_iter().flatten().collect();
    let rows: Vec<Value> = connectors.iter().flat_map(|(name, connector)| stops(name, connector)).collect();
    let is_clear = rows.is_empty();
    if as_json || !is_clear {
        table(&["connector", "outcome", "setting", "warning"], rows, as_json);
    }
    if !as_json {
        match is_clear {
            true => {
                say!("No connector has warned of a loss that would stop it ({} checked).", connectors.len())
            }
            false => say!(
                "\nRemove the cause, or add the setting, which accepts the loss. {ACCEPT_LOSSES} is a list."
            ),
        }
        say!(
            "A restart clears some warnings, and some losses had none. See \"From 0.5\" in the manual's upgrade steps."
        );
    }
    if is_clear { Ok(()) } else { Err(ToolExit::Code(1)) }
}

/// One row for each setting that the connector lacks.
fn stops(name: &str, connector: &Value) -> Vec<Value> {
    let status = &connector["status"];
    let own = own_status(status);
    let parts = status["tasks"].as_array().into_iter().flatten().chain([&own]);
    let lists = parts.flat_map(|part| [&part["warnings"], &part["acknowledged_warnings"]]);
    let warnings: Vec<&str> = lists.filter_map(Value::as_array).flatten().filter_map(Value::as_str).collect();
    let mut rows = BTreeMap::new();
    for [outcome, setting, phrase] in cases() {
        if let Some(warning) = warnings.iter().find(|warning| warning.contains(phrase))
            && !has_chosen(&connector["info"]["config"], setting)
        {
            let row = json!({"connector": name, "outcome": outcome, "setting": setting, "warning": warning});
            rows.entry(setting).or_insert(row);
        }
    }
    rows.into_values().chain(changed_times(name, &connector["info"]["config"])).collect()
}

/// A bulk source has no offset, so it looks new after the upgrade. Its times may be whole seconds, and then it has no warning.
fn changed_times(name: &str, config: &Value) -> Option<Value> {
    let setting = "timestamp.granularity=connect_logical";
    let is_bulk = config["connector.class"].as_str()?.contains("JdbcSource") && config["mode"] == "bulk";
    let warning = "Columns of times with more than three fractional digits become ISO text in the topic.";
    (is_bulk && !has_chosen(config, setting))
        .then(|| json!({"connector": name, "outcome": "may change", "setting": setting, "warning": warning}))
}

fn cases() -> impl Iterator<Item = [&'static str; 3]> {
    CASES.lines().filter_map(|line| line.split('|').map(str::trim).collect::<Vec<_>>().try_into().ok())
}

/// A key that is set is a choice, whatever its value. `*` stands for a transform's alias, or for `key` or `value`.
fn has_chosen(config: &Value, setting: &str) -> bool {
    let (key, value) = setting.split_once('=').unwrap_or((setting, ""));
    if key == ACCEPT_LOSSES {
        let accepted = config[key].as_str().unwrap_or_default();
        return value.split(',').all(|loss| accepted.split(',').any(|given| given.trim() == loss));
    }
    let mut keys = config.as_object().into_iter().flatten().map(|(given, _)| given);
    match key.split_once('*') {
        Some((start, end)) => keys.any(|given| given.starts_with(start) && given.ends_with(end)),
        None => keys.any(|given| given == key),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_is_a_case() {
        assert_eq!(cases().count(), CASES.lines().count());
        for [outcome, setting, phrase] in cases() {
            assert!(["stops", "may stop"].contains(&outcome) && setting.contains('='), "{phrase}");
        }
    }

    #[test]
    fn a_connector_is_listed_until_it_has_the_setting() {
        let settings = |config: Value| {
            let tasks = json!([
                {"warnings": ["Cast has changed 2 values", "The slot is large"]},
                {"acknowledged_warnings": ["Unwrapping has dropped a delete"]},
            ]);
            let own =
                json!({"warnings": ["The table a was truncated, and its topic has no record of that."]});
            let status = json!({"connector": {}, "connector_health": own, "tasks": tasks});
            let rows = stops("shop", &json!({"status": status, "info": {"config": config}}));
            rows.iter().map(|row| row["setting"].as_str().unwrap().to_owned()).collect::<Vec<_>>()
        };
        assert_eq!(
            settings(json!({ACCEPT_LOSSES: "overflow"})),
            [
                "barnabas.accept.losses=overflow,wrong-type",
                "skipped.operations=t",
                "transforms.*.delete.handling.mode=drop"
            ]
        );
        let chosen = json!({
            ACCEPT_LOSSES: "wrong-type, overflow",
            "skipped.operations": "none",
            "transforms.unwrap.delete.handling.mode": "rewrite",
        });
        assert!(settings(chosen).is_empty());
    }
}
