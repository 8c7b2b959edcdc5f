//! Finds disks that should be mounted but are not, by comparing `/etc/fstab` and systemd's mount units with the
//! kernel's mount table. An empty log directory under such a mount point must not be mistaken for that of a new node,
//! because the node's data is on the unmounted disk.

use std::collections::{BTreeMap, VecDeque};
use std::ffi::OsString;
use std::fmt;
use std::os::unix::ffi::OsStringExt;
use std::path::{Component, Path, PathBuf};

use actor::findings::shell_word;
pub use configuration::mount_table::mounted;
use configuration::mount_table::unescaped;

/// In-memory file system types. No data is missing if one of these is not mounted.
const MEMORY_FILE_SYSTEMS: [&str; 2] = ["tmpfs", "ramfs"];

/// The maximum number of symbolic links to follow when resolving a path, the same as the kernel's limit.
const LINKS_MAX: usize = 40;

/// The paths of the system files that list configured and active mounts.
#[derive(Clone, Debug)]
pub struct MountFiles {
    pub fstab: PathBuf,
    /// The directories that hold systemd `*.mount` units. A unit overrides any unit of the same name in a later
    /// directory.
    pub units: Vec<PathBuf>,
    pub mounted: PathBuf,
}

impl MountFiles {
    pub fn of_system() -> MountFiles {
        let units = ["/etc/systemd/system", "/run/systemd/system", "/usr/lib/systemd/system"];
        MountFiles {
            fstab: "/etc/fstab".into(),
            units: units.map(PathBuf::from).to_vec(),
            mounted: "/proc/self/mountinfo".into(),
        }
    }

    /// Returns the disk that should be mounted somewhere along the path to `directory` but is not. If there are
    /// several, returns the one closest to the root.
    pub fn missing(&self, directory: &Path) -> Option<MissingDisk> {
        let mounted = mounted(&std::fs::read(&self.mounted).ok()?);
        let directory = real_path(directory);
        let missing = self.configured_disks().into_iter().filter_map(|mut one| {
            one.point = real_path(&one.point);
            let is_missing = directory.starts_with(&one.point) && !mounted.contains(&one.point);
            // Never report `/` as missing, because the root file system is always mounted.
            (is_missing && one.point != Path::new("/")).then_some(one)
        });
        missing.min_by_key(|one| one.point.components().count())
    }

    fn configured_disks(&self) -> Vec<MissingDisk> {
        let mut configured_disks = fstab(&std::fs::read(&self.fstab).unwrap_or_default(), &self.fstab);
        let mut units: BTreeMap<OsString, PathBuf> = BTreeMap::new();
        for folder in &self.units {
            for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
                let path = entry.path();
                if path.extension().is_some_and(|extension| extension == "mount") {
                    units.entry(entry.file_name()).or_insert(path);
                }
            }
        }
        let read = |path: &PathBuf| unit(&std::fs::read(path).unwrap_or_default(), path);
        configured_disks.extend(units.values().filter_map(read));
        configured_disks
    }
}

/// A disk that is configured but not mounted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MissingDisk {
    pub disk: String,
    pub point: PathBuf,
    /// The fstab file or systemd mount unit that configures the disk.
    pub file: PathBuf,
    /// The command that mounts the disk.
    pub command: String,
}

impl fmt::Display for MissingDisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let MissingDisk { disk, point, file, command } = self;
        let (point, file) = (point.display(), file.display());
        write!(f, "the disk {disk} is not mounted at {point}, although {file} lists it. Mount it: {command}")
    }
}

/// Reads the disks of an fstab file. A line has the form `disk mount-point type options …`.
pub fn fstab(bytes: &[u8], file: &Path) -> Vec<MissingDisk> {
    let line = |line: &[u8]| {
        let mut fields = line.split(|byte| byte.is_ascii_whitespace()).filter(|field| !field.is_empty());
        let (disk, point, kind) = (fields.next()?, unescaped(fields.next()?), fields.next()?);
        let is_disk =
            !disk.starts_with(b"#") && !MEMORY_FILE_SYSTEMS.iter().any(|one| one.as_bytes() == kind);
        // Require an absolute path, because fstab entries without a mount point have `none` or `swap` in that field.
        (is_disk && point.is_absolute()).then(|| MissingDisk {
            disk: unescaped(disk).display().to_string(),
            command: format!("mount {}", shell_word(&point.display().to_string())),
            point,
            file: file.to_owned(),
        })
    };
    bytes.split(|byte| *byte == b'\n').filter_map(line).collect()
}

/// Parses a systemd mount unit. Returns `None` for an empty unit, which only serves to mask another unit.
pub fn unit(bytes: &[u8], file: &Path) -> Option<MissingDisk> {
    let text = String::from_utf8_lossy(bytes);
    let value = |name: &str| {
        let values = text.lines().filter_map(|line| line.trim().split_once('='));
        values.filter(|(key, _)| key.trim() == name).map(|(_, value)| value.trim().to_owned()).next_back()
    };
    let (place, disk) = (value("Where")?, value("What")?);
    if MEMORY_FILE_SYSTEMS.contains(&value("Type").unwrap_or_default().as_str()) {
        return None;
    }
    let name = file.file_name()?.to_string_lossy();
    // If the path contains specifiers or escapes, derive the mount point from the unit's name, which has no specifiers.
    // This is reliable because systemd only accepts a unit whose name matches its path.
    let point = match place.contains(['%', '\\']) {
        true => mount_point_of_unit(name.strip_suffix(".mount")?),
        false => PathBuf::from(place),
    };
    let command = format!("systemctl start {}", shell_word(&name));
    point.is_absolute().then(|| MissingDisk { disk, point, file: file.to_owned(), command })
}

/// Converts a systemd mount unit's name to its mount point: `mnt-my\x2ddisk` becomes `/mnt/my-disk`.
fn mount_point_of_unit(name: &str) -> PathBuf {
    let mut bytes = vec![b'/'];
    let mut rest = name.as_bytes();
    while let Some((&first, more)) = rest.split_first() {
        let digits = more.strip_prefix(b"x").filter(|_| first == b'\\').and_then(|digits| digits.get(..2));
        let byte = digits.and_then(|digits| u8::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok());
        bytes.push(byte.unwrap_or(if first == b'-' { b'/' } else { first }));
        rest = if byte.is_some() { more.get(3..).unwrap_or_default() } else { more };
    }
    PathBuf::from(OsString::from_vec(bytes))
}

/// Resolves the symbolic links in a path, even if the path does not exist. This is needed because a link to an
/// unmounted disk is dangling.
pub fn real_path(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let components =
        |path: &Path| path.components().map(|part| part.as_os_str().to_owned()).collect::<VecDeque<_>>();
    let (mut remaining, mut real, mut links) = (components(&path), PathBuf::new(), 0);
    while let Some(part) = remaining.pop_front() {
        match Path::new(&part).components().next() {
            Some(Component::ParentDir) => _ = real.pop(),
            Some(Component::CurDir) | None => {}
            Some(Component::RootDir | Component::Prefix(_)) => real = PathBuf::from("/"),
            Some(Component::Normal(name)) => match std::fs::read_link(real.join(name)) {
                Ok(target) if links < LINKS_MAX => {
                    links += 1;
                    let mut target = components(&target);
                    target.append(&mut remaining);
                    remaining = target;
                }
                _ => real.push(name),
            },
        }
    }
    real
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use super::*;

    /// Creates a temporary directory with an fstab, mount units and a mount table. `NAME` in the arguments is replaced
    /// with the directory's path.
    fn system(fstab: &str, units: &[(&str, &str)], mounted: &[&str]) -> (tempfile::TempDir, MountFiles) {
        let folder = tempfile::tempdir().expect("a folder");
        let root = folder.path().canonicalize().expect("it is there");
        let full = |text: &str| text.replace("NAME", &root.display().to_string());
        let files = MountFiles {
            fstab: root.join("fstab"),
            units: vec![root.join("etc"), root.join("lib")],
            mounted: root.join("mounted"),
        };
        fs::write(&files.fstab, full(fstab)).expect("written");
        for (name, text) in units {
            let path = root.join(name);
            fs::create_dir_all(path.parent().expect("it has one")).expect("made");
            fs::write(path, full(text)).expect("written");
        }
        let line =
            |point: &&str| full(&format!("30 1 8:1 / {point} rw,relatime shared:1 - ext4 /dev/x rw\n"));
        fs::write(&files.mounted, mounted.iter().map(line).collect::<String>()).expect("written");
        (folder, files)
    }

    fn point(files: &MountFiles, directory: &str) -> Option<String> {
        let root = files.fstab.parent().expect("it has one");
        let missing = files.missing(&root.join(directory))?;
        let point = missing.point.strip_prefix(root).expect("within").display().to_string();
        Some(format!("{} {point}", missing.disk))
    }

    #[test]
    fn an_unmounted_disk_of_fstab_is_found_above_a_directory() {
        let fstab = "# disks\n/dev/sda1 / ext4 defaults 0 1\n\nUUID=1-2\tNAME/data\txfs\tnoauto,nofail 0 2\n\
            /dev/sdc NAME/data/in ext4\n/dev/sdd NAME/my\\040disk ext4 defaults\n/srv NAME/bound none bind\n\
            /dev/sde none swap sw 0 0\ntmpfs NAME/tmp tmpfs size=1g\n/dev/sdf NAME/there ext4\nbroken\n";
        let (_folder, files) = system(fstab, &[], &["/", "NAME/there"]);
        for (directory, expected) in [
            ("data/kafka", Some("UUID=1-2 data")),
            ("data", Some("UUID=1-2 data")),
            ("data/in/kafka", Some("UUID=1-2 data")),
            ("data2", None),
            ("my disk/kafka", Some("/dev/sdd my disk")),
            ("bound/a/../b", Some("/srv bound")),
            ("tmp/kafka", None),
            ("there/kafka", None),
            ("other", None),
        ] {
            assert_eq!(point(&files, directory).as_deref(), expected, "{directory}");
        }
        let said = files.missing(&files.fstab.with_file_name("my disk")).expect("missing").to_string();
        assert!(
            said.contains("the disk /dev/sdd is not mounted at /") && said.contains("Mount it: mount '/"),
            "{said}"
        );
    }

    #[test]
    fn symbolic_links_to_an_unmounted_disk_are_followed() {
        let (folder, files) = system("/dev/sdb NAME/mnt/disk ext4\n", &[], &["/"]);
        let root = folder.path();
        fs::create_dir_all(root.join("mnt/disk")).expect("made");
        symlink("mnt/disk/kafka", root.join("link")).expect("a link");
        symlink("loop", root.join("loop")).expect("a link");
        assert_eq!(point(&files, "link/logs").as_deref(), Some("/dev/sdb mnt/disk"));
        assert_eq!(point(&files, "loop/logs"), None);
    }

    #[test]
    fn mount_units_configure_disks_too() {
        let unit =
            |place: &str, kind: &str| format!("[Mount]\nWhat=/dev/sdb\nWhere = {place}\nType={kind}\n");
        let (_folder, files) = system(
            "",
            &[
                ("etc/data.mount", &unit("NAME/data", "ext4")),
                ("lib/masked.mount", &unit("NAME/masked", "ext4")),
                ("etc/masked.mount", ""),
                ("lib/tmp.mount", &unit("NAME/tmp", "tmpfs")),
                ("lib/readme.txt", &unit("NAME/readme", "ext4")),
            ],
            &["/"],
        );
        assert_eq!(point(&files, "data/kafka").as_deref(), Some("/dev/sdb data"));
        let missing = files.missing(&files.fstab.with_file_name("data")).expect("missing");
        assert_eq!(missing.command, "systemctl start data.mount");
        for none in ["masked", "tmp", "readme"] {
            assert_eq!(point(&files, none), None, "{none}");
        }
        let configured_disks =
            super::unit(unit("/mnt/%i", "").as_bytes(), Path::new("/etc/mnt-my\\x2ddisk.mount"));
        let configured_disks = configured_disks.expect("a unit");
        assert_eq!(configured_disks.point, Path::new("/mnt/my-disk"));
        assert_eq!(configured_disks.command, "systemctl start 'mnt-my\\x2ddisk.mount'");
    }

    #[test]
    fn an_automount_point_without_its_disk_is_not_mounted() {
        let lines = b"1 0 0:1 / /a\\040b rw - autofs systemd-1 rw\n2 0 8:1 / /c\\040d rw - ext4 /dev/x rw\n";
        assert_eq!(mounted(lines), std::collections::BTreeSet::from([PathBuf::from("/c d")]));
    }
}
