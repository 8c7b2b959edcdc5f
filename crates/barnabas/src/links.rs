//! `barnabas links DIR`: creates links to this binary that are named after Kafka's scripts.

use std::ffi::OsString;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result, bail};
use clap::Parser;

/// Creates kafka-topics.sh and Kafka's other script names as links to this binary.
#[derive(Parser)]
#[command(
    bin_name = "barnabas links",
    after_help = "Kafka's tools also get a name without .sh.
Even --force keeps kafka-run-class.sh, connect-*.sh, Confluent's schema-registry-start, and the scripts of tools that Barnabas lacks.

Examples:
  barnabas links ~/.cargo/bin
  barnabas links --force /opt/kafka/bin"
)]
pub struct Arguments {
    /// The directory for the links; it is created if it is missing
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    /// Replace other files that have these names, such as Kafka's own scripts
    #[arg(long)]
    force: bool,
}

pub fn run(arguments: Vec<OsString>) -> ExitCode {
    let Arguments { folder, force } = crate::arguments::parse(arguments);
    let binary = std::env::current_exe().context("cannot find the path of this program");
    match binary.and_then(|binary| create(&binary, &folder, force)) {
        Ok(()) => {
            println!("{} has kafka-topics.sh and the names of Kafka's other scripts.", folder.display());
            ExitCode::SUCCESS
        }
        Err(error) => crate::node::fail(&format!("{error:#}")),
    }
}

/// The names of the scripts that Barnabas replaces.
fn names() -> Vec<String> {
    let tools = tools::names().chain(["server-start", "server-stop", "storage"]);
    let tools = tools.flat_map(|tool| [format!("kafka-{tool}.sh"), format!("kafka-{tool}")]);
    let zookeeper = ["zookeeper-server-start.sh", "zookeeper-server-stop.sh"];
    tools.chain(zookeeper.map(String::from)).collect()
}

/// The names that never replace a script. Barnabas lacks these tools, and Kafka's scripts for them call
/// `kafka-run-class.sh`. Connect's scripts stay because they may run Java plugins, and the script of Confluent's registry
/// because that is a service of its own.
fn optional_names() -> impl Iterator<Item = String> {
    let tools = crate::missing_tools::names()
        .chain(["kafka-run-class"])
        .chain(crate::connect::NAMES)
        .map(|name| format!("{name}.sh"));
    tools.chain(["schema-registry-start".to_owned()])
}

/// Creates the missing links. If an unrelated file already has one of the names, no links are created unless `force` is
/// set.
fn create(binary: &Path, folder: &Path, force: bool) -> Result<()> {
    fs::create_dir_all(folder)
        .with_context(|| format!("cannot create the directory {}", folder.display()))?;
    let folder = folder.canonicalize()?;
    // Links beside the binary are relative, so that their directory can be moved.
    let target = binary.strip_prefix(&folder).unwrap_or(binary);
    let optional = optional_names().filter(|name| !is_foreign(&folder.join(name)));
    let paths = names().into_iter().chain(optional).map(|name| folder.join(name));
    let missing: Vec<PathBuf> =
        paths.filter(|path| !path.canonicalize().is_ok_and(|to| to == binary)).collect();
    if !force && let Some(path) = missing.iter().find(|path| is_foreign(path)) {
        bail!(
            "{} exists and is not a link to barnabas. Choose another directory, or add --force",
            path.display()
        );
    }
    for path in missing {
        if path.symlink_metadata().is_ok() {
            fs::remove_file(&path).with_context(|| format!("cannot replace {}", path.display()))?;
        }
        symlink(target, &path).with_context(|| format!("cannot create {}", path.display()))?;
    }
    Ok(())
}

/// Whether the path exists, and is not a link to some version of Barnabas.
fn is_foreign(path: &Path) -> bool {
    path.symlink_metadata().is_ok() && !path.read_link().is_ok_and(|target| target.ends_with("barnabas"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_follow_a_new_binary_and_replace_other_files_only_by_force() {
        let temporary = tempfile::tempdir().unwrap();
        let folder = temporary.path().canonicalize().unwrap();
        let (old, script) = (Path::new("/old/barnabas"), folder.join("kafka-topics.sh"));
        fs::write(&script, "Kafka's").unwrap();
        assert!(create(old, &folder, false).unwrap_err().to_string().contains("--force"));
        assert_eq!(fs::read_dir(&folder).unwrap().count(), 1);
        assert_eq!(fs::read_to_string(&script).unwrap(), "Kafka's");
        fs::write(folder.join("kafka-run-class.sh"), "Kafka's").unwrap();
        create(old, &folder, true).unwrap();
        assert!(!folder.join("kafka-run-class.sh").is_symlink());
        assert_eq!(script.read_link().unwrap(), old);
        assert_eq!(folder.join("schema-registry-start").read_link().unwrap(), old);
        create(&folder.join("barnabas"), &folder, false).unwrap();
        assert_eq!(script.read_link().unwrap(), Path::new("barnabas"));
    }
}
