//! The space on the disks of the log directories and the metadata log. It is read on the thread of the scrape.

use std::io;
use std::path::PathBuf;

use platform::{FileSystem, OsFileSystem};

use super::text::Exposition;

pub fn write(directories: &[PathBuf], out: &mut Exposition<'_>) -> io::Result<()> {
    let mut disks = Vec::new();
    for path in directories {
        // A failed directory has an alert of its own, and some file systems do not know their size.
        if let Ok((total, free)) = OsFileSystem.space(path)
            && total != u64::MAX
        {
            disks.push((path.display(), total, free));
        }
    }
    out.family("barnabas_disk_size_bytes", "gauge", "Size of the file system of a log directory.")?;
    for (path, total, _) in &disks {
        out.sample(&[("logDirectory", path)], total)?;
    }
    out.family(
        "barnabas_disk_free_bytes",
        "gauge",
        "Space on that file system that the node may still use.",
    )?;
    for (path, _, free) in &disks {
        out.sample(&[("logDirectory", path)], free)?;
    }
    Ok(())
}
