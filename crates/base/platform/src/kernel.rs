//! Detects the Linux kernel version. This is needed for system calls that succeed on older kernels but give weaker
//! guarantees there. Calls that an older kernel lacks entirely need no version check, because they simply fail.

use std::sync::OnceLock;

/// Major and minor version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KernelVersion(pub u32, pub u32);

impl KernelVersion {
    /// The version of the running kernel.
    pub fn running() -> KernelVersion {
        static RUNNING: OnceLock<KernelVersion> = OnceLock::new();
        *RUNNING.get_or_init(|| KernelVersion::parse(&rustix::system::uname().release().to_string_lossy()))
    }

    /// Parses a kernel release string; for example, `6.1.0-18-amd64` is version 6.1. A string with no version number is
    /// treated as the oldest possible version.
    fn parse(release: &str) -> KernelVersion {
        let mut numbers = release.split(|c: char| !c.is_ascii_digit()).map(|digits| digits.parse().ok());
        match (numbers.next().flatten(), numbers.next().flatten()) {
            (Some(major), Some(minor)) => KernelVersion(major, minor),
            _ => KernelVersion(0, 0),
        }
    }

    /// True if `syncfs` reports write errors.
    pub fn syncfs_reports_errors(self) -> bool {
        self >= KernelVersion(5, 8)
    }

    /// True if a full receive buffer wakes the reader of a socket, even when `SO_RCVLOWAT` is larger than the buffer.
    pub fn wakes_for_full_sockets(self) -> bool {
        self >= KernelVersion(5, 8)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions() {
        for (release, expected) in [
            ("6.1.0-18-amd64", KernelVersion(6, 1)),
            ("5.10.102.1-microsoft-standard-WSL2", KernelVersion(5, 10)),
            ("4.4.0", KernelVersion(4, 4)),
            ("3.10.0-1160.el7.x86_64", KernelVersion(3, 10)),
            ("5", KernelVersion(0, 0)),
            ("unknown", KernelVersion(0, 0)),
            ("99999999999.1", KernelVersion(0, 0)),
        ] {
            assert_eq!(KernelVersion::parse(release), expected, "{release}");
        }
        assert!(KernelVersion::running() > KernelVersion(2, 6));
        for (kernel, is_new) in [
            (KernelVersion(5, 7), false),
            (KernelVersion(4, 19), false),
            (KernelVersion(5, 8), true),
            (KernelVersion(6, 0), true),
        ] {
            assert_eq!((kernel.syncfs_reports_errors(), kernel.wakes_for_full_sockets()), (is_new, is_new));
        }
    }
}
