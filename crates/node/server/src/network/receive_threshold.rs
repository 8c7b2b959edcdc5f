//! Sets how many bytes a socket buffers before it wakes its thread (`SO_RCVLOWAT`). While a large frame is arriving,
//! the threshold is the number of bytes still missing, up to a limit. It never exceeds the missing bytes, so a complete
//! frame is never delayed. The kernel also wakes the thread when the receive buffer is full, when the peer closes the
//! connection, or when memory is scarce. Older kernels do not wake the thread on a full buffer, so no threshold is used
//! on them.

use std::os::fd::{AsRawFd, BorrowedFd};

use platform::KernelVersion;

/// The upper limit for the threshold. Without any threshold, each TCP segment of a large frame would wake the thread.
const THRESHOLD_MAX: usize = 1 << 20;
/// `SO_RCVLOWAT` is raised for a frame only if at least this many of its bytes have yet to arrive. For fewer, it is not
/// worth a system call.
const THRESHOLD_MIN: usize = 64 << 10;

/// Manages one socket's `SO_RCVLOWAT`, the number of bytes that must arrive before the reader is woken. `on_read` must
/// be called after each read.
#[derive(Debug)]
pub struct ReceiveThreshold {
    /// The socket's current `SO_RCVLOWAT` value.
    bytes: usize,
    max: usize,
}

impl Default for ReceiveThreshold {
    /// The initial `SO_RCVLOWAT` state of a new socket.
    fn default() -> ReceiveThreshold {
        ReceiveThreshold::for_kernel(KernelVersion::running())
    }
}

impl ReceiveThreshold {
    fn for_kernel(kernel: KernelVersion) -> ReceiveThreshold {
        ReceiveThreshold { bytes: 1, max: if kernel.wakes_for_full_sockets() { THRESHOLD_MAX } else { 1 } }
    }

    pub fn is_raised(&self) -> bool {
        self.bytes > 1
    }

    /// Updates the socket's `SO_RCVLOWAT` after a read. `missing` is how many bytes of the current frame have yet to
    /// arrive, if known.
    pub fn on_read(&mut self, socket: BorrowedFd<'_>, missing: Option<usize>) {
        self.set(socket, wanted(self.bytes, missing).min(self.max));
    }

    pub fn reset(&mut self, socket: BorrowedFd<'_>) {
        self.set(socket, 1);
    }

    fn set(&mut self, socket: BorrowedFd<'_>, bytes: usize) {
        if bytes == self.bytes {
            return;
        }
        let Ok(value) = libc::c_int::try_from(bytes) else { return };
        let size = size_of_val(&value) as libc::socklen_t;
        // SAFETY: the kernel reads one `int` from `value`, which has this type and outlives the call.
        let result = unsafe {
            let (level, name) = (libc::SOL_SOCKET, libc::SO_RCVLOWAT);
            libc::setsockopt(socket.as_raw_fd(), level, name, (&raw const value).cast(), size)
        };
        if result == 0 {
            self.bytes = bytes;
        }
    }
}

/// Returns the `SO_RCVLOWAT` value to set. Once raised for a frame, it keeps tracking the missing bytes until that
/// frame is complete.
fn wanted(current: usize, missing: Option<usize>) -> usize {
    match missing {
        Some(missing) if missing >= THRESHOLD_MIN || current > 1 => missing.clamp(1, THRESHOLD_MAX),
        _ => 1,
    }
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};
    use std::os::fd::AsFd;

    use super::*;

    #[test]
    fn the_threshold_is_not_used_on_old_kernels() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let socket = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        for (kernel, expected) in
            [(KernelVersion(5, 7), 1), (KernelVersion(3, 10), 1), (KernelVersion(5, 8), THRESHOLD_MIN)]
        {
            let mut threshold = ReceiveThreshold::for_kernel(kernel);
            threshold.on_read(socket.as_fd(), Some(THRESHOLD_MIN));
            assert_eq!((threshold.bytes, threshold.is_raised()), (expected, expected > 1), "{kernel:?}");
        }
    }

    #[test]
    fn the_threshold_never_exceeds_the_missing_bytes() {
        for (current, missing, expected) in [
            (1, None, 1),
            (1, Some(0), 1),
            (1, Some(THRESHOLD_MIN - 1), 1),
            (1, Some(THRESHOLD_MIN), THRESHOLD_MIN),
            (1, Some(usize::MAX), THRESHOLD_MAX),
            (THRESHOLD_MAX, Some(THRESHOLD_MAX + 1), THRESHOLD_MAX),
            (THRESHOLD_MAX, Some(THRESHOLD_MAX - 1), THRESHOLD_MAX - 1),
            (THRESHOLD_MAX, Some(7), 7),
            (7, Some(0), 1),
            (7, None, 1),
        ] {
            assert_eq!(wanted(current, missing), expected, "{current} {missing:?}");
        }
    }
}
