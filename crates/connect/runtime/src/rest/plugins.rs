//! `/connector-plugins`: the catalog, the keys of a plugin, and the validation of a config.

use std::cmp::Ordering;

use client::Properties;
use connect_api::PluginKind;
use connect_cluster::{Error, Herder};
use serde_json::json;

use super::bodies;
use super::call::{Call, Outcome, answer};
use super::connectors::stored_config;

pub fn list(herder: &Herder, call: &Call) -> Outcome {
    let is_wanted = |kind| {
        call.flag("connectorsOnly") == Some(false) || matches!(kind, PluginKind::Sink | PluginKind::Source)
    };
    let plugins = herder.worker().plugins().iter().filter(|plugin| is_wanted(plugin.kind()));
    let rows =
        plugins.map(|it| json!({"class": &*it.class, "type": it.kind().name(), "version": it.version}));
    answer(200, rows.collect::<Vec<_>>())
}

pub fn config(herder: &Herder, call: &Call, name: &str) -> Outcome {
    let plugin = herder.worker().plugins().find_any(name);
    let plugin = plugin.ok_or_else(|| Error::new(404, format!("Unknown plugin {name}.")))?;
    let range = call.parameter("version").unwrap_or_default();
    let message = match is_in_range(plugin.version, &range) {
        Some(true) => return answer(200, herder.worker().config_keys(plugin)),
        Some(false) => format!(
            "Plugin {} not found that matches the version range {range}, available versions: [{}]",
            plugin.class, plugin.version
        ),
        None => format!("Invalid version specification: {range}"),
    };
    Err(Error::new(400, message))
}

pub async fn validate(herder: &Herder, call: &Call, name: &str) -> Outcome {
    let mut config = bodies::config(&call.json()?)?;
    connect_worker::check_config_size(&config)?;
    let short =
        |name: &str| name.strip_suffix("Connector").filter(|it| !it.is_empty()).unwrap_or(name).to_owned();
    if let Some(class) = config.get("connector.class").filter(|class| !short(class).ends_with(&short(name))) {
        return Err(Error::new(
            400,
            format!("Included connector type {class} does not match request type {name}"),
        ));
    }
    let mut stored = Properties::new();
    if let Some(connector) = config.get("name") {
        stored = stored_config(herder, connector).await?;
        config = herder.worker().unmasked(&config, &stored);
    }
    let refusals = herder.worker().refused_paths(&config, &stored).await?;
    config.retain(|name, _| refusals.iter().all(|refusal| refusal.name.as_ref() != Some(name)));
    let tests_connection = call.flag("test_connection") == Some(true) && refusals.is_empty();
    let mut infos = herder.worker().validate_with(&config, tests_connection).await?;
    for refusal in refusals {
        infos.refuse_left_out(refusal);
    }
    answer(200, infos.to_json())
}

/// Whether the version is the named one, or lies in one of Maven's ranges, such as `[1.0,2),[3,)`. `None` if the text is
/// neither.
pub fn is_in_range(version: &str, ranges: &str) -> Option<bool> {
    let ranges = ranges.trim();
    if !ranges.starts_with(['[', '(']) {
        return Some(
            ranges.is_empty() || ranges.eq_ignore_ascii_case("latest") || compare(version, ranges).is_eq(),
        );
    }
    let mut is_inside = false;
    for range in ranges.split_inclusive([']', ')']) {
        let range = range.trim_start_matches([',', ' ']);
        let inner = range.strip_prefix(['[', '('])?.strip_suffix([']', ')'])?;
        let (lowest, highest) = inner.split_once(',').unwrap_or((inner, inner));
        let passes = |bound: &str, beyond: Ordering, is_included: bool| {
            let order = compare(version, bound.trim());
            bound.trim().is_empty() || order == beyond || is_included && order.is_eq()
        };
        is_inside |= passes(lowest, Ordering::Greater, range.starts_with('['))
            && passes(highest, Ordering::Less, range.ends_with(']'));
    }
    Some(is_inside)
}

fn compare(one: &str, other: &str) -> Ordering {
    let numbers = |version: &str| {
        let mut numbers: Vec<u64> = version.split(['.', '-']).map_while(|part| part.parse().ok()).collect();
        while numbers.pop_if(|last| *last == 0).is_some() {}
        numbers
    };
    numbers(one).cmp(&numbers(other))
}

#[cfg(test)]
mod tests {
    #[test]
    fn versions_are_matched_as_maven_does() {
        for (ranges, expected) in [
            ("", Some(true)),
            ("latest", Some(true)),
            ("4.3.1.0", Some(true)),
            ("4.3", Some(false)),
            ("[4.3.1]", Some(true)),
            ("[4, 4.10)", Some(true)),
            ("(4.3.1,)", Some(false)),
            ("(,1],[4.3.1,)", Some(true)),
            ("[1", None),
            ("[1,2]x", None),
        ] {
            assert_eq!(super::is_in_range("4.3.1", ranges), expected, "{ranges}");
        }
    }
}
