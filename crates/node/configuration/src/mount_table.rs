//! Parses the kernel's mount table.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;

/// Reads the mount points of `/proc/self/mountinfo`. An automount point only counts once its disk is mounted.
pub fn mounted(bytes: &[u8]) -> BTreeSet<PathBuf> {
    let line = |line: &[u8]| {
        let mut fields = line.split(|byte| *byte == b' ');
        let point = unescaped(fields.nth(4)?);
        let kind = fields.skip_while(|field| *field != b"-").nth(1)?;
        (kind != b"autofs").then_some(point)
    };
    bytes.split(|byte| *byte == b'\n').filter_map(line).collect()
}

/// The mount points of Docker's and Podman's anonymous volumes, whose names are 64 hexadecimal digits.
pub fn anonymous_volumes(bytes: &[u8]) -> BTreeSet<PathBuf> {
    let line = |line: &[u8]| {
        let mut fields = line.split(|byte| *byte == b' ');
        let name = fields.nth(3)?.strip_suffix(b"/_data")?.rsplit(|byte| *byte == b'/').next()?;
        let is_anonymous = name.len() == 64 && name.iter().all(u8::is_ascii_hexdigit);
        is_anonymous.then_some(unescaped(fields.next()?))
    };
    bytes.split(|byte| *byte == b'\n').filter_map(line).collect()
}

/// Decodes octal escapes. fstab and the mount table write whitespace and backslashes as a backslash followed by three
/// octal digits.
pub fn unescaped(field: &[u8]) -> PathBuf {
    let mut bytes = Vec::with_capacity(field.len());
    let mut rest = field;
    while let Some((&first, more)) = rest.split_first() {
        let digits =
            more.get(..3).filter(|_| first == b'\\').and_then(|digits| std::str::from_utf8(digits).ok());
        match digits.and_then(|digits| u8::from_str_radix(digits, 8).ok()) {
            Some(byte) => {
                bytes.push(byte);
                rest = more.get(3..).unwrap_or_default();
            }
            None => {
                bytes.push(first);
                rest = more;
            }
        }
    }
    PathBuf::from(OsString::from_vec(bytes))
}
