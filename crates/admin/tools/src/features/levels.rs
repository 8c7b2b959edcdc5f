//! Information about feature levels that needs no cluster: which levels belong to a release, and which levels of other
//! features a feature level depends on.

use metadata::features::{
    ELIGIBLE_LEADER_REPLICAS_VERSION, FEATURES, GROUP_VERSION, KRAFT_VERSION, METADATA_VERSION,
    MetadataVersion, SHARE_VERSION, STREAMS_VERSION, TRANSACTION_VERSION, bootstrap_levels,
};

use super::{pair, release};
use crate::ToolExit;
use crate::argparse::Arguments;
use crate::output::say;

/// The first release with dynamic voters, 3.9-IV0.
const DYNAMIC_VOTERS: MetadataVersion = MetadataVersion(21);

/// The features in the order in which Kafka's tool prints them.
const ORDER: [&str; 6] = [
    KRAFT_VERSION,
    TRANSACTION_VERSION,
    GROUP_VERSION,
    ELIGIBLE_LEADER_REPLICAS_VERSION,
    SHARE_VERSION,
    STREAMS_VERSION,
];

pub fn version_mapping(arguments: &Arguments) -> Result<(), ToolExit> {
    print_version_mapping(arguments.value("--release-version"))
}

/// Prints the feature levels of a release, and its name as the user wrote it. kafka-storage also calls this function.
pub fn print_version_mapping(text: Option<&str>) -> Result<(), ToolExit> {
    let version = text.map_or(Ok(MetadataVersion::LATEST_PRODUCTION), |text| release(text, false))?;
    let name = text.or_else(|| version.name()).unwrap_or_default();
    say!("{METADATA_VERSION}={} ({name})", version.0);
    for feature in ORDER {
        say!("{feature}={}", level_at(feature, version));
    }
    Ok(())
}

/// The level of a feature in a new cluster of this release.
pub fn level_at(feature: &str, version: MetadataVersion) -> i16 {
    match feature {
        METADATA_VERSION => version.0,
        KRAFT_VERSION => i16::from(version >= DYNAMIC_VOTERS),
        _ => bootstrap_levels(version)
            .into_iter()
            .find(|(name, _)| *name == feature)
            .map_or(0, |(_, level)| level),
    }
}

/// The names of all features, sorted.
pub fn feature_names() -> Vec<&'static str> {
    let mut all: Vec<&str> = ORDER.into_iter().chain([METADATA_VERSION]).collect();
    all.sort_unstable();
    all
}

pub fn dependencies(arguments: &Arguments) -> Result<(), ToolExit> {
    for text in arguments.values("--feature") {
        for line in dependency_lines(text)? {
            say!("{line}");
        }
    }
    Ok(())
}

/// Prints feature dependencies for kafka-storage, whose error messages differ from those of kafka-features.
pub fn print_storage_dependencies<'a>(features: impl Iterator<Item = &'a str>) -> Result<(), ToolExit> {
    for text in features {
        for line in storage_dependency_lines(text)? {
            say!("{line}");
        }
    }
    Ok(())
}

fn dependency_lines(text: &str) -> Result<Vec<String>, ToolExit> {
    let (name, level) = pair(text)?;
    lines_for_level(name, level, || format!("No feature:{name} with feature level {level}"))
}

fn storage_dependency_lines(text: &str) -> Result<Vec<String>, ToolExit> {
    let (name, level) = text.split_once('=').ok_or_else(|| {
        let form = "Expected format: 'feature=version' (e.g. 'group.version=1')";
        ToolExit::error(format!("Invalid feature format: {text}. {form}"))
    })?;
    let invalid = |_| ToolExit::error(format!("Invalid version format: {level} for feature {name}"));
    let level = level.parse().map_err(invalid)?;
    lines_for_level(name, level, || format!("Feature level {level} is not supported for feature {name}"))
}

fn lines_for_level(name: &str, level: i16, no_level: impl Fn() -> String) -> Result<Vec<String>, ToolExit> {
    if name == METADATA_VERSION {
        let version = MetadataVersion(level).name();
        let version = version.ok_or_else(|| ToolExit::error(format!("Unknown metadata.version {level}")))?;
        return Ok(vec![format!("{name}={level} ({version}) has no dependencies.")]);
    }
    let feature = FEATURES.iter().find(|feature| feature.name == name);
    let max_level = match (name, feature) {
        (KRAFT_VERSION, _) => 1,
        (_, Some(feature)) => feature.max,
        _ => return Err(ToolExit::error(format!("Unknown feature: {name}"))),
    };
    if !(0..=max_level).contains(&level) {
        return Err(ToolExit::error(no_level()));
    }
    let needed = feature.map_or(&[][..], |feature| feature.needs);
    let needed = needed.iter().filter(|(at, _)| *at <= level).map(|(_, needed)| *needed).max();
    Ok(match needed {
        None => vec![format!("{name}={level} has no dependencies.")],
        Some(needed) => {
            let version = MetadataVersion(needed).name().unwrap_or_default();
            vec![format!("{name}={level} requires:"), format!("    {METADATA_VERSION}={needed} ({version})")]
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn releases_have_the_feature_levels_of_kafka() {
        for (release, expected) in [
            ("4.4", [1, 2, 1, 1, 2, 1]),
            ("4.4-IV0", [1, 2, 1, 1, 1, 1]),
            ("4.3-IV0", [1, 2, 1, 1, 1, 1]),
            ("4.0-IV3", [1, 2, 1, 0, 0, 0]),
            ("3.8-IV0", [0; 6]),
        ] {
            let version = MetadataVersion::from_name(release).unwrap();
            assert_eq!(ORDER.map(|feature| level_at(feature, version)), expected, "{release}");
        }
    }

    #[test]
    fn dependencies_are_printed_with_the_text_of_kafka() {
        let error = |text: &str| Err(ToolExit::error(text));
        for (text, expected) in [
            ("transaction.version=2", Ok(vec!["transaction.version=2 has no dependencies."])),
            ("kraft.version=1", Ok(vec!["kraft.version=1 has no dependencies."])),
            ("metadata.version=30", Ok(vec!["metadata.version=30 (4.3-IV0) has no dependencies."])),
            (
                "eligible.leader.replicas.version=1",
                Ok(vec!["eligible.leader.replicas.version=1 requires:", "    metadata.version=23 (4.0-IV1)"]),
            ),
            ("foo=2", error("Unknown feature: foo")),
            ("metadata.version=99", error("Unknown metadata.version 99")),
            ("share.version=9", error("No feature:share.version with feature level 9")),
            (
                "share.version",
                error("Can't parse feature=level string share.version: equals sign not found."),
            ),
            (
                "share.version=x",
                error("Can't parse feature=level string share.version=x: unable to parse x as a short."),
            ),
        ] {
            let expected = expected.map(|lines: Vec<&str>| lines.into_iter().map(String::from).collect());
            assert_eq!(dependency_lines(text), expected, "{text}");
        }
        for (text, expected) in [
            ("share.version=1", Ok(vec!["share.version=1 has no dependencies."])),
            ("share.version=9", error("Feature level 9 is not supported for feature share.version")),
            ("share.version=x", error("Invalid version format: x for feature share.version")),
            ("metadata.version=3", error("Unknown metadata.version 3")),
            ("=1", error("Unknown feature: ")),
            (
                "share.version",
                error(
                    "Invalid feature format: share.version. Expected format: 'feature=version' (e.g. 'group.version=1')",
                ),
            ),
        ] {
            let expected = expected.map(|lines: Vec<&str>| lines.into_iter().map(String::from).collect());
            assert_eq!(storage_dependency_lines(text), expected, "{text}");
        }
    }
}
