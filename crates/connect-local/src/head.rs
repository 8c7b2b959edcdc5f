//! The first bytes of a file. They tell a file that has grown from one that was written again.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

use connect_api::SourceOffset;
use xxhash_rust::xxh3::xxh3_64;

const HEAD_BYTES_MAX: usize = 1024;
const HEAD_BYTES: &str = "head_bytes";
const HEAD_HASH: &str = "head_hash";

pub fn read_head(file: &File) -> io::Result<Vec<u8>> {
    let mut head = vec![0; HEAD_BYTES_MAX];
    let size = file.read_at(&mut head, 0)?;
    head.truncate(size);
    Ok(head)
}

/// The offset with the members that describe `head`.
pub fn with_head(offset: &SourceOffset, head: &[u8]) -> SourceOffset {
    offset.with_number(HEAD_BYTES, head.len() as i64).with_number(HEAD_HASH, hash(head))
}

/// Whether `head` continues the one that the offset describes. `None` if it describes none.
pub fn has_head(offset: &SourceOffset, head: &[u8]) -> Option<bool> {
    let size = usize::try_from(offset.get_i64(HEAD_BYTES)?).ok()?;
    Some(head.get(..size).map(hash) == Some(offset.get_i64(HEAD_HASH)?))
}

/// The hash has 53 bits, so that it survives JSON tools that read numbers as doubles.
fn hash(head: &[u8]) -> i64 {
    (xxh3_64(head) >> 11) as i64
}
