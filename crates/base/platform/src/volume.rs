//! What differs between file systems: the entries that they add to directories, and the calls that they lack.

use std::io::{self, ErrorKind};
use std::path::Path;

/// True for the name of an entry that the file system has made for itself. NFS and FUSE rename a deleted file, and keep
/// it until it is closed. File servers and ZFS show their snapshots as a directory.
pub fn belongs_to_file_system(name: &str) -> bool {
    let is_serial = |rest: &str| rest.len() >= 16 && rest.bytes().all(|byte| byte.is_ascii_hexdigit());
    let is_deleted = |prefix: &&str| name.strip_prefix(prefix).is_some_and(is_serial);
    [".nfs", ".fuse_hidden"].iter().any(is_deleted) || matches!(name, "lost+found" | ".snapshot" | ".zfs")
}

/// Makes the creation, renaming and removal of entries in this directory durable.
pub fn sync_directory(path: &Path) -> io::Result<()> {
    ignore_unsupported(std::fs::File::open(path)?.sync_all())
}

/// Treats an unsupported directory sync as a success. Some virtual machine and network file systems do not offer this
/// operation, because they make directory changes durable immediately.
fn ignore_unsupported(synced: io::Result<()>) -> io::Result<()> {
    match synced {
        Err(error) if matches!(error.kind(), ErrorKind::InvalidInput | ErrorKind::Unsupported) => Ok(()),
        synced => synced,
    }
}

#[cfg(test)]
mod tests {
    use rustix::io::Errno;

    use super::*;

    #[test]
    fn an_unsupported_directory_sync_is_no_error() {
        for errno in [Errno::INVAL, Errno::OPNOTSUPP, Errno::NOSYS] {
            assert!(ignore_unsupported(Err(errno.into())).is_ok(), "{errno}");
        }
        assert!(ignore_unsupported(Err(Errno::IO.into())).is_err());
    }
}
