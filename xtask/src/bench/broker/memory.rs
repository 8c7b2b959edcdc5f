//! Fills the page cache with clean pages before each benchmark, as it would be on a machine that has been running for a
//! long time. Otherwise the first broker to touch a page would be at a disadvantage. A virtual machine's host may have
//! to provide the page first, which costs seconds per GiB.

use std::fs::{self, File};
use std::io::{Read, Seek};
use std::path::PathBuf;

use anyhow::{Context, Result};

const BLOCK: usize = 1 << 20;
/// Number of blocks that are read before the free memory is checked again.
const BLOCKS: usize = 64;
/// How much memory is left free. This is enough for the kernel to reclaim pages before they are needed.
const LEFT_KIB: u64 = 512 << 10;

/// A sparse file that is read in a loop, so that its pages fill the memory without using disk space. The kernel
/// reclaims the least recently read pages first, and these are exactly the pages that the loop reads next.
pub struct Filler {
    path: PathBuf,
    file: File,
    size: u64,
    block: Vec<u8>,
}

impl Filler {
    /// Creates a sparse file of `gib` GiB and reads it to fill the page cache. With 0, nothing is filled.
    pub fn new(path: PathBuf, gib: u64) -> Result<Filler> {
        let file = File::options().read(true).write(true).create(true).truncate(true).open(&path)?;
        let size = gib << 30;
        file.set_len(size)?;
        let mut filler = Filler { path, file, size, block: vec![0; BLOCK] };
        filler.top_up()?;
        Ok(filler)
    }

    /// Reads the file into the page cache until almost no memory is free.
    pub fn top_up(&mut self) -> Result<()> {
        let mut read = 0;
        while read < self.size && free_kib()? > LEFT_KIB {
            for _ in 0..BLOCKS {
                if self.file.read(&mut self.block)? == 0 {
                    self.file.rewind()?;
                }
                read += BLOCK as u64;
            }
        }
        Ok(())
    }
}

impl Drop for Filler {
    fn drop(&mut self) {
        // the file may already be gone
        let _ = fs::remove_file(&self.path);
    }
}

/// `MemAvailable` in `/proc/meminfo`.
pub fn available_gib() -> Result<u64> {
    Ok(meminfo("MemAvailable:")? >> 20)
}

fn free_kib() -> Result<u64> {
    meminfo("MemFree:")
}

fn meminfo(name: &str) -> Result<u64> {
    let text = fs::read_to_string("/proc/meminfo")?;
    let line = text.lines().find(|line| line.starts_with(name)).unwrap_or_default();
    let kib = line.split_whitespace().nth(1).and_then(|kib| kib.parse().ok());
    kib.with_context(|| format!("no {name} in /proc/meminfo"))
}
