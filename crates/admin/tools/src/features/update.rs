//! `upgrade`, `downgrade` and `disable`: one request for all named features. The cluster changes all of them
//! or none.

use std::collections::BTreeMap;

use client::Error;
use metadata::features::{METADATA_VERSION, MetadataVersion};
use protocol::messages::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest};
use protocol::{ErrorCode, Str};

use super::levels::{feature_names, level_at};
use super::{check_servers, pair, release};
use crate::ToolExit;
use crate::admin::Admin;
use crate::argparse::Arguments;
use crate::connecting::block_on;
use crate::output::say;
use crate::subcommands;

const TIMEOUT_MS: i32 = 60_000;

/// Levels by feature.
type Levels = BTreeMap<String, i16>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verb {
    Upgrade,
    Downgrade,
    Disable,
}

impl Verb {
    fn name(self) -> &'static str {
        match self {
            Verb::Upgrade => "upgrade",
            Verb::Downgrade => "downgrade",
            Verb::Disable => "disable",
        }
    }

    /// The `upgrade_type` code for UpdateFeatures: 1 is an upgrade, 2 a safe downgrade, and 3 a downgrade that may lose
    /// metadata.
    fn upgrade_type(self, is_unsafe: bool) -> i8 {
        match (self, is_unsafe) {
            (Verb::Upgrade, _) => 1,
            (_, false) => 2,
            (_, true) => 3,
        }
    }

    /// The line that is printed about one feature: the change, or the change that a dry run would make.
    fn outcome(self, (feature, level): (&str, i16), dry_run: bool, failure: Option<&str>) -> String {
        let to = match self {
            Verb::Disable => String::new(),
            _ => format!(" to {level}"),
        };
        let name = self.name();
        match (dry_run, failure) {
            (false, None) => format!("{feature} was {name}d{to}."),
            (true, None) => format!("{feature} can be {name}d{to}."),
            (false, Some(why)) => format!("Could not {name} {feature}{to}. {why}"),
            (true, Some(why)) => format!("Can not {name} {feature}{to}. {why}"),
        }
    }
}

pub fn upgrade(arguments: &Arguments) -> Result<(), ToolExit> {
    check_servers(arguments)?;
    update(arguments, Verb::Upgrade, requested_levels(arguments, Verb::Upgrade, false)?)
}

pub fn downgrade(arguments: &Arguments) -> Result<(), ToolExit> {
    check_servers(arguments)?;
    update(arguments, Verb::Downgrade, requested_levels(arguments, Verb::Downgrade, false)?)
}

pub fn disable(arguments: &Arguments) -> Result<(), ToolExit> {
    check_servers(arguments)?;
    let mut levels = Levels::new();
    for feature in arguments.values("--feature") {
        add(&mut levels, feature, 0)?;
    }
    check_not_empty(&levels, Verb::Disable)?;
    update(arguments, Verb::Disable, levels)
}

/// Returns the feature levels that the user has requested, either with --release-version or with --metadata and
/// --feature. `unstable` is true for a cluster that has enabled unstable levels.
fn requested_levels(arguments: &Arguments, verb: Verb, unstable: bool) -> Result<Levels, ToolExit> {
    let mut levels = Levels::new();
    if let Some(text) = arguments.value("--release-version") {
        if arguments.has("--metadata") || arguments.has("--feature") {
            return Err(ToolExit::error("Can not specify `release-version` with other feature flags."));
        }
        let version = release(text, unstable)?;
        for feature in feature_names() {
            let level = level_at(feature, version);
            // Level 0 means that the release does not have the feature. An upgrade skips such a feature, because it is
            // impossible to upgrade to level 0.
            if level > 0 || verb != Verb::Upgrade {
                levels.insert(feature.to_owned(), level);
            }
        }
        return Ok(levels);
    }
    if let Some(text) = arguments.value("--metadata") {
        // The first call has printed this.
        if !unstable {
            say!(" `metadata` flag is deprecated and may be removed in a future release.");
        }
        levels.insert(METADATA_VERSION.to_owned(), release(text, unstable)?.0);
    }
    for text in arguments.values("--feature") {
        let (feature, level) = pair(text)?;
        check_level(verb, level)?;
        add(&mut levels, feature, level)?;
    }
    check_not_empty(&levels, verb)?;
    Ok(levels)
}

fn check_level(verb: Verb, level: i16) -> Result<(), ToolExit> {
    match level {
        0 if verb == Verb::Upgrade => Err(ToolExit::error(
            "The upgradeType flag should be set to SAFE_DOWNGRADE or UNSAFE_DOWNGRADE when the provided maxVersionLevel:0 \
             is < 1.",
        )),
        ..0 => Err(ToolExit::error("Cannot specify a negative version level.")),
        _ => Ok(()),
    }
}

fn add(levels: &mut Levels, feature: &str, level: i16) -> Result<(), ToolExit> {
    match levels.insert(feature.to_owned(), level) {
        None => Ok(()),
        Some(_) => Err(ToolExit::error(format!("Feature {feature} was specified more than once."))),
    }
}

fn check_not_empty(levels: &Levels, verb: Verb) -> Result<(), ToolExit> {
    match levels.is_empty() {
        true => Err(ToolExit::error(format!("You must specify at least one feature to {}", verb.name()))),
        false => Ok(()),
    }
}

fn update(arguments: &Arguments, verb: Verb, mut levels: Levels) -> Result<(), ToolExit> {
    let dry_run = arguments.has("--dry-run");
    let upgrade_type = verb.upgrade_type(arguments.has("--unsafe"));
    let row = |(feature, level): (&String, &i16)| FeatureUpdateKey {
        feature: Str::from(feature.as_str()),
        max_version_level: *level,
        // Only version 0 of the request used this field.
        allow_downgrade: false,
        upgrade_type,
    };
    let cluster = subcommands::cluster(arguments)?;
    let failures = block_on(async {
        let admin = crate::admin::connect_to(cluster, "updateFeatures").await?;
        let is_newest = levels.get(METADATA_VERSION) == Some(&MetadataVersion::NEWEST.0);
        if is_newest && has_unstable_levels(&admin).await? {
            levels = requested_levels(arguments, verb, true)?;
        }
        let request = UpdateFeaturesRequest {
            timeout_ms: TIMEOUT_MS,
            feature_updates: levels.iter().map(row).collect(),
            validate_only: dry_run,
        };
        send_update(&admin, &request, &levels).await
    })?;
    for (feature, level) in &levels {
        let failure = failures.get(feature.as_str()).map(String::as_str);
        say!("{}", verb.outcome((feature, *level), dry_run, failure));
    }
    match failures.len() {
        0 => Ok(()),
        failed => Err(ToolExit::error(format!("{failed} out of {} operation(s) failed.", levels.len()))),
    }
}

async fn has_unstable_levels(admin: &Admin) -> Result<bool, ToolExit> {
    let supported = admin.cluster.versions().await?.supported_features;
    Ok(supported
        .iter()
        .any(|one| one.name == METADATA_VERSION && one.max_version == MetadataVersion::UNSTABLE.0))
}

/// Sends the update. Returns an error text for each feature that was not changed. If the whole request fails, for
/// example because the controller has moved, all features get its error.
async fn send_update(
    admin: &Admin,
    request: &UpdateFeaturesRequest,
    levels: &Levels,
) -> Result<BTreeMap<String, String>, ToolExit> {
    let response = admin.call(request).await?;
    if response.error_code != ErrorCode::None.code() {
        let error =
            Error::Broker(response.error_code.into(), response.error_message.map(|text| text.to_string()));
        crate::own_command::note_denial(&error);
        return Ok(levels.keys().map(|feature| (feature.clone(), error.to_string())).collect());
    }
    let failed = response.results.iter().filter_map(|result| {
        let error = Error::check(result.error_code, result.error_message.as_ref()).err()?;
        Some((result.feature.to_string(), error.to_string()))
    });
    Ok(failed.collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::features::COMMANDS;

    fn parsed(verb: &str, line: &[&str]) -> Arguments {
        let command = COMMANDS.iter().find(|command| command.name == verb).unwrap();
        let words: Vec<String> = line.iter().map(|word| (*word).to_owned()).collect();
        Arguments::parse(command.line.arguments, &words).unwrap()
    }

    #[test]
    fn options_select_the_requested_levels() {
        let error = |text: &str| Err(ToolExit::error(text));
        let release = "--release-version=4.0-IV0";
        for (verb, line, expected) in [
            (Verb::Upgrade, vec![release], Ok("group.version=1 kraft.version=1 metadata.version=22")),
            (Verb::Upgrade, vec!["--feature", "a=1", "--feature", " b = 2"], Ok("a=1 b=2")),
            (Verb::Upgrade, vec!["--metadata", "4.2"], Ok("metadata.version=29")),
            (
                Verb::Upgrade,
                vec!["--metadata", "4.2", "--feature", "metadata.version=30"],
                error("Feature metadata.version was specified more than once."),
            ),
            (
                Verb::Downgrade,
                vec![release, "--feature", "a=1"],
                error("Can not specify `release-version` with other feature flags."),
            ),
            (Verb::Downgrade, vec![], error("You must specify at least one feature to downgrade")),
        ] {
            let levels = requested_levels(&parsed(verb.name(), &line), verb, false).map(|levels| {
                let pairs: Vec<String> =
                    levels.iter().map(|(name, level)| format!("{name}={level}")).collect();
                pairs.join(" ")
            });
            assert_eq!(levels, expected.map(String::from), "{line:?}");
        }
    }

    #[test]
    fn outcomes_are_printed_with_the_text_of_kafka() {
        for (verb, dry_run, failure, expected) in [
            (Verb::Upgrade, false, None, "f was upgraded to 1."),
            (Verb::Downgrade, true, None, "f can be downgraded to 1."),
            (Verb::Disable, false, None, "f was disabled."),
            (Verb::Upgrade, true, Some("No."), "Can not upgrade f to 1. No."),
            (Verb::Disable, false, Some("No."), "Could not disable f. No."),
        ] {
            assert_eq!(verb.outcome(("f", 1), dry_run, failure), expected);
        }
    }
}
