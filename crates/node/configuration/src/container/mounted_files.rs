//! Finds the configuration files that a user has mounted for a command of another image. The image has examples with
//! the same names, so only mounts count.

use std::path::{Path, PathBuf};

use super::{Container, MOUNTED_FILE, mounts};

const OF_BROKER: [&str; 3] = ["server.properties", "broker.properties", "controller.properties"];

/// The paths in the container of a broker's files, whether they are mounted themselves or with their directory.
pub(super) fn of_broker(root: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for point in mounts(root).into_iter().filter(|point| point.parent().is_some()) {
        if OF_BROKER.iter().any(|name| point.ends_with(name)) {
            files.push(point);
        } else {
            let inside = ["server.properties", "kraft/server.properties"].map(|name| point.join(name));
            files.extend(inside.into_iter().filter(|path| in_root(root, path).exists()));
        }
    }
    files.sort();
    files.dedup();
    files
}

/// The path in the container of a Connect worker's file.
pub(super) fn of_worker(root: &Path) -> Option<PathBuf> {
    mounts(root).into_iter().find(|point| {
        point.extension().is_some_and(|extension| extension == "properties")
            && point.file_name().is_some_and(|name| name.to_string_lossy().starts_with("connect"))
            && !point.ends_with("connect-log4j.properties")
    })
}

fn in_root(root: &Path, path: &Path) -> PathBuf {
    root.join(path.strip_prefix("/").unwrap_or(path))
}

pub(super) fn unread_warning(path: &Path) -> String {
    format!("{}: no effect, because this file is not read. Mount it at /{MOUNTED_FILE}", path.display())
}

impl Container {
    pub(super) fn warn_of_unread_files(&mut self) {
        for path in of_broker(&self.root) {
            if !self.read_files.contains(&in_root(&self.root, &path)) {
                self.given.read_warnings.push(unread_warning(&path));
            }
        }
    }
}
