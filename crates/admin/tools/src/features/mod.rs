//! kafka-features: describes and changes the features of a cluster, and prints the feature levels of a
//! release.

mod describe;
mod levels;
mod update;

pub use levels::{print_storage_dependencies, print_version_mapping};

use std::process::ExitCode;

use metadata::features::{METADATA_VERSION, MetadataVersion};

use crate::ToolExit;
use crate::argparse::{Argument, ArgumentLine, Arguments, switch, value};
use crate::subcommands::{self, CONFIG, CONTROLLER, SERVER, Subcommand};

const METADATA: Argument =
    value("--metadata", "release", "Deprecated: the level of metadata.version, such as 4.3-IV0.");
const RELEASE: Argument =
    value("--release-version", "release", "The release whose level each feature gets, such as 4.3-IV0.");
const FEATURE: Argument = value("--feature", "feature=level", "A feature and its level; can be repeated.");
const UNSAFE: Argument = switch("--unsafe", "Allows a downgrade that loses metadata.");
const DRY_RUN: Argument = switch("--dry-run", "Checks the change without making it.");

pub const COMMANDS: &[Subcommand] = &[
    Subcommand {
        name: "describe",
        line: &ArgumentLine {
            program: "kafka-features",
            about: "Shows the supported levels of each feature, and the finalized one.",
            arguments: &[
                SERVER,
                CONTROLLER,
                CONFIG,
                value("--node-id", "id", "The node to ask. Default: any."),
            ],
            examples: &["--bootstrap-server localhost:9092 describe"],
        },
        run: describe::run,
    },
    Subcommand {
        name: "upgrade",
        line: &ArgumentLine {
            program: "kafka-features",
            about: "Raises features to higher levels.",
            arguments: &[SERVER, CONTROLLER, CONFIG, METADATA, RELEASE, FEATURE, DRY_RUN],
            examples: &[
                "--bootstrap-server localhost:9092 upgrade --release-version 4.3-IV0",
                "--bootstrap-server localhost:9092 upgrade --feature group.version=1 --dry-run",
            ],
        },
        run: update::upgrade,
    },
    Subcommand {
        name: "downgrade",
        line: &ArgumentLine {
            program: "kafka-features",
            about: "Lowers features to lower levels.",
            arguments: &[SERVER, CONTROLLER, CONFIG, METADATA, RELEASE, FEATURE, UNSAFE, DRY_RUN],
            examples: &["--bootstrap-server localhost:9092 downgrade --feature share.version=0"],
        },
        run: update::downgrade,
    },
    Subcommand {
        name: "disable",
        line: &ArgumentLine {
            program: "kafka-features",
            about: "Disables features. The same as a downgrade to level 0.",
            arguments: &[
                SERVER,
                CONTROLLER,
                CONFIG,
                value("--feature", "feature", "A feature. Can be repeated."),
                UNSAFE,
                DRY_RUN,
            ],
            examples: &["--bootstrap-server localhost:9092 disable --feature share.version"],
        },
        run: update::disable,
    },
    Subcommand {
        name: "version-mapping",
        line: &ArgumentLine {
            program: "kafka-features",
            about: "Shows the level of each feature in a release. Needs no cluster.",
            arguments: &[
                SERVER,
                CONTROLLER,
                CONFIG,
                value("--release-version", "release", "The release. Default: 4.3-IV0."),
            ],
            examples: &["version-mapping --release-version 4.2-IV1"],
        },
        run: levels::version_mapping,
    },
    Subcommand {
        name: "feature-dependencies",
        line: &ArgumentLine {
            program: "kafka-features",
            about: "Shows the levels of other features that a feature level requires. Needs no cluster.",
            arguments: &[SERVER, CONTROLLER, CONFIG, FEATURE.required()],
            examples: &["feature-dependencies --feature eligible.leader.replicas.version=1"],
        },
        run: levels::dependencies,
    },
];

pub fn main(arguments: Vec<String>) -> ExitCode {
    subcommands::main("kafka-features", COMMANDS, arguments)
}

/// Refuses a command line that has neither --bootstrap-server nor --bootstrap-controller.
fn check_servers(arguments: &Arguments) -> Result<(), ToolExit> {
    match arguments.has("--bootstrap-server") || arguments.has("--bootstrap-controller") {
        true => Ok(()),
        false => {
            Err(ToolExit::usage("You must specify either --bootstrap-controller or --bootstrap-server."))
        }
    }
}

/// Parses `feature=level`.
fn pair(text: &str) -> Result<(&str, i16), ToolExit> {
    let wrong = |why: String| ToolExit::error(format!("Can't parse feature=level string {text}: {why}"));
    let (name, level) = text.split_once('=').ok_or_else(|| wrong("equals sign not found.".to_owned()))?;
    let (name, level) = (name.trim(), level.trim());
    let level = level.parse().map_err(|_| wrong(format!("unable to parse {level} as a short.")))?;
    Ok((name, level))
}

/// Finds a release by its name. The cluster decides whether it accepts the release.
fn release(text: &str, unstable: bool) -> Result<MetadataVersion, ToolExit> {
    MetadataVersion::supported_by_name(text, unstable).map_err(ToolExit::error)
}

/// A feature level as text. Levels of metadata.version are printed by name.
fn level(feature: &str, level: i16) -> String {
    let named = (feature == METADATA_VERSION).then(|| MetadataVersion(level).name()).flatten();
    named.map_or_else(|| level.to_string(), str::to_owned)
}
