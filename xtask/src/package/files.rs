//! The operations on files that several kinds of packages need.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::support::install::quietly;
use crate::support::shell::root;

/// The path of a file in `packaging/`.
pub fn source(name: &str) -> PathBuf {
    root().join("packaging").join(name)
}

/// Creates the folder, or deletes its contents.
pub fn empty_folder(path: PathBuf) -> Result<PathBuf> {
    if path.exists() {
        fs::remove_dir_all(&path)?;
    }
    fs::create_dir_all(&path)?;
    Ok(path)
}

/// The sorted names of a folder's entries.
pub fn names(folder: &Path) -> Result<Vec<String>> {
    let entries = fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    let mut names = entries.collect::<Result<Vec<_>>>()?;
    names.sort();
    Ok(names)
}

/// Copies a file or a folder. Links inside a folder stay links. All users can read the copy.
pub fn copy(from: impl AsRef<Path>, to: impl AsRef<Path>) -> Result<()> {
    create_parent(to.as_ref())?;
    quietly(Command::new("cp").arg("-RHT").args([from.as_ref(), to.as_ref()]))?;
    quietly(Command::new("chmod").args(["-R", "a+rX"]).arg(to.as_ref()))?;
    Ok(())
}

pub fn write(path: &Path, text: &str) -> Result<()> {
    create_parent(path)?;
    fs::write(path, text).with_context(|| path.display().to_string())
}

fn create_parent(path: &Path) -> Result<()> {
    Ok(path.parent().map_or(Ok(()), fs::create_dir_all)?)
}

pub fn sha256(path: &Path) -> Result<String> {
    Ok(quietly(Command::new("sha256sum").stdin(fs::File::open(path)?))?.chars().take(64).collect())
}

/// A `tar` command that takes files from `folder`. In the archive, they belong to `owner` and to root's group.
pub fn tar(archive: &Path, folder: &Path, owner: u32) -> Command {
    let mut command = Command::new("tar");
    command.args(["--sort=name", "--numeric-owner", "--group=0", &format!("--owner={owner}")]);
    command.arg("--file").arg(archive).current_dir(folder);
    command
}

/// The shared libraries that a program loads. A static program has none.
pub fn libraries(program: &Path) -> Result<Vec<PathBuf>> {
    // The exit code is ignored, because `ldd` fails for some static programs.
    let output = Command::new("ldd").arg(program).output().context("ldd could not be started")?;
    let text = String::from_utf8_lossy(&output.stdout);
    Ok(text.split_whitespace().filter(|word| word.starts_with('/')).map(PathBuf::from).collect())
}
