//! Tests how a log directory's lock appears to other processes. Apache Kafka uses a POSIX record lock (`fcntl`) for it.

use std::io::ErrorKind;
use std::path::Path;
use std::process::Command;

use platform::{FileSystem, OsFileSystem};
use rustix::fs::{FlockOperation, fcntl_lock, flock};

const FILE: &str = "LOCK_TO_TRY";

/// Not a test itself: `locks_of_another_process` starts it in a new process.
#[test]
fn try_the_lock() {
    let Ok(path) = std::env::var(FILE) else { return };
    let file = std::fs::OpenOptions::new().read(true).write(true).open(path).unwrap();
    let record = fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive).is_ok();
    println!(
        "record lock: {record}; flock: {}",
        flock(&file, FlockOperation::NonBlockingLockExclusive).is_ok()
    );
}

/// Tries to lock `path` from a child process. Returns whether the child got a POSIX record lock, and whether it got an
/// `flock`.
fn locks_of_another_process(path: &Path) -> (bool, bool) {
    let mut command = Command::new(std::env::current_exe().unwrap());
    let output =
        command.args(["--exact", "locks::try_the_lock", "--nocapture"]).env(FILE, path).output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(text.contains("record lock: "), "{text}");
    (text.contains("record lock: true"), text.contains("flock: true"))
}

#[test]
fn the_lock_is_a_record_lock_and_no_flock() {
    let directory = tempfile::tempdir().unwrap();
    let (path, link) = (directory.path().join(".lock"), directory.path().join("link"));
    std::os::unix::fs::symlink(&path, &link).unwrap();
    let lock = OsFileSystem.lock(&path).unwrap();
    // No `flock` is held, because NFS implements `flock` as a record lock, which would conflict with this process's own
    // record lock.
    assert_eq!(locks_of_another_process(&path), (false, true));
    for name in [&path, &link] {
        assert_eq!(OsFileSystem.lock(name).unwrap_err().kind(), ErrorKind::WouldBlock);
    }
    // This process's two failed attempts to lock the file again must not have released the lock that it holds.
    assert_eq!(locks_of_another_process(&path), (false, true));
    drop(lock);
    assert_eq!(locks_of_another_process(&path), (true, true));
    drop(OsFileSystem.lock(&link).unwrap());
}
