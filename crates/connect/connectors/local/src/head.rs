//! The first bytes of a file. They tell a file that has grown from one that was written again.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

use connect_api::SourceOffset;
use xxhash_rust::xxh3::xxh3_64;

const HEAD_BYTES_MAX: usize = 1024;

pub fn read_head(file: &File) -> io::Result<Vec<u8>> {
    let mut head = vec![0; HEAD_BYTES_MAX];
    let size = file.read_at(&mut head, 0)?;
    head.truncate(size);
    Ok(head)
}

/// The names of the members with which an offset describes a head.
pub struct HeadMembers {
    pub bytes: &'static str,
    pub hash: &'static str,
}

impl HeadMembers {
    pub fn add(&self, offset: &SourceOffset, head: &[u8]) -> SourceOffset {
        offset.with_number(self.bytes, head.len() as i64).with_number(self.hash, hash(head))
    }

    /// An offset that an operator has set may lack them.
    pub fn are_in(&self, offset: &SourceOffset) -> bool {
        self.matches(offset, &[]).is_some()
    }

    /// Whether `head` continues the one that the offset describes. `None` if it describes none.
    pub fn matches(&self, offset: &SourceOffset, head: &[u8]) -> Option<bool> {
        let size = usize::try_from(offset.get_i64(self.bytes)?).ok()?;
        Some(head.get(..size).map(hash) == Some(offset.get_i64(self.hash)?))
    }
}

/// The hash has 53 bits, so that it survives JSON tools that read numbers as doubles.
fn hash(head: &[u8]) -> i64 {
    (xxh3_64(head) >> 11) as i64
}
