//! Fuzz tests for configuration files and mount tables. Parsing a damaged file must either succeed or fail with an
//! error that names a line, and must use no more memory than a few times the size of the file.

use std::path::Path;

use server::configuration::ConfigurationValues;
use server::mounts;
use testkit::fuzzing::{STRANGE, each_seed, mutate, mutate_text, peak_of, random_bytes};
use text::properties::parse;

const FILE: &str = "# a node
process.roles=broker,controller
node.id : 1
controller.quorum.bootstrap.servers localhost:9093
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://:9092,\\
    CONTROLLER://:9093
log.dirs=/tmp/\\u006cogs
! and more
log.retention.hours=168
num.partitions=3
barnabas.shards=2
a\\ name=a\\tvalue
";

#[test]
fn damaged_files() {
    each_seed(30, |random| {
        let bytes = match random.below(6) {
            0 => random_bytes(300, random),
            1 | 2 => mutate(FILE.as_bytes(), random),
            _ => mutate_text(FILE, STRANGE, random),
        };
        let lines = bytes.iter().filter(|byte| matches!(byte, b'\n' | b'\r')).count() + 1;
        let (parsed, peak) = peak_of(|| parse(&bytes));
        assert!(peak <= 100 * bytes.len() + 4096, "{peak} bytes");
        match parsed {
            Ok(entries) => assert!(entries.iter().all(|entry| (1..=lines).contains(&entry.line))),
            Err(error) => assert!((1..=lines).contains(&error.line)),
        }
        let ((), peak) = peak_of(|| check(&bytes));
        assert!(peak <= 100 * bytes.len() + (2 << 20), "{peak} bytes");
    });
}

const FSTAB: &str = "# disks
/dev/sda1 / ext4 defaults 0 1
UUID=1-2 /my\\040disk xfs noauto 0 2
";
const MOUNTED: &str = "30 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw
31 30 8:2 / /my\\040disk rw - xfs /dev/sdb rw
";
const UNIT: &str = "[Mount]
What=/dev/sdb
Where=/my%%disk
Type=ext4
";

/// Parsing a corrupted fstab, mount unit or mount table must yield only absolute paths.
#[test]
fn damaged_tables_of_mounts() {
    each_seed(30, |random| {
        let place = Path::new("/etc/systemd/system/my\\x2ddisk.mount");
        let named = mounts::fstab(&mutate_text(FSTAB, STRANGE, random), place);
        let unit = mounts::unit(&mutate_text(UNIT, STRANGE, random), place);
        assert!(named.iter().chain(&unit).all(|one| one.point.is_absolute()));
        mounts::mounted(&mutate(MOUNTED.as_bytes(), random));
    });
}

/// A mount point with any characters in its name is read correctly.
#[test]
fn mount_points_are_unescaped() {
    each_seed(30, |random| {
        let name: String = (0..random.below(9)).map(|_| char::from(b' ' + random.below(95) as u8)).collect();
        let escaped: String = name.bytes().map(|byte| format!("\\{byte:03o}")).collect();
        let named = mounts::fstab(format!("/dev/sdb\t/{escaped} ext4\n").as_bytes(), Path::new("/etc/fstab"));
        assert_eq!(named[0].point, Path::new(&format!("/{name}")));
        let mounted = mounts::mounted(format!("1 0 8:1 / /{escaped} rw - ext4 /dev/sdb rw").as_bytes());
        assert!(mounted.contains(&named[0].point));
    });
}

fn check(bytes: &[u8]) {
    let Ok(mut given) = ConfigurationValues::file(Path::new("/f"), bytes) else { return };
    let text = String::from_utf8_lossy(bytes).into_owned();
    for line in text.lines().take(3) {
        let _ = given.add_override(line);
        given.add_environment([(format!("KAFKA_{line}"), line.to_owned())]);
    }
    let _ = given.warnings();
    if let Err(error) = given.check() {
        assert!(!error.place.is_empty() && !error.message.is_empty());
    }
}
