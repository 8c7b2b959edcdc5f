//! Lets the threads that serve clients run before background work.

use std::io;

/// Longer than Linux's default time slice, which is at most 3 ms.
const BACKGROUND_SLICE_NS: u64 = 4_000_000;

/// Raises the nice value of the calling thread, and of the threads and processes that it starts.
///
/// A nice value only limits a thread's share: a shard that wakes would still wait for the end of the thread's time
/// slice. From Linux 6.12 on, it does not wait if its own slice is shorter.
pub fn lower(increment: i32) -> io::Result<()> {
    if increment == 0 {
        return Ok(());
    }
    let attributes = libc::sched_attr {
        size: size_of::<libc::sched_attr>() as u32,
        sched_policy: 0,
        sched_flags: libc::SCHED_FLAG_KEEP_POLICY as u64,
        sched_nice: rustix::process::nice(increment)?,
        sched_priority: 0,
        sched_runtime: BACKGROUND_SLICE_NS,
        sched_deadline: 0,
        sched_period: 0,
    };
    // Older kernels ignore the slice or refuse the call, and the nice value holds anyway.
    // SAFETY: the call only reads `attributes`, whose size it is told
    unsafe { libc::syscall(libc::SYS_sched_setattr, 0, &raw const attributes, 0) };
    Ok(())
}

/// Leaves the calling thread, and those that it starts, only processor time that no other thread wants. They starve on a
/// busy node, and cannot raise their priority again.
pub fn lower_to_idle() -> io::Result<()> {
    // SAFETY: all fields of the parameters are numbers, and the call only reads them
    let code = unsafe { libc::sched_setscheduler(0, libc::SCHED_IDLE, &std::mem::zeroed()) };
    if code == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The calling thread's nice value and time slice.
    fn current() -> (i32, u64) {
        // SAFETY: all fields are numbers
        let mut attributes: libc::sched_attr = unsafe { std::mem::zeroed() };
        let size = size_of::<libc::sched_attr>();
        // SAFETY: the call writes at most `size` bytes
        assert_eq!(unsafe { libc::syscall(libc::SYS_sched_getattr, 0, &raw mut attributes, size, 0) }, 0);
        (attributes.sched_nice, attributes.sched_runtime)
    }

    #[test]
    fn only_the_calling_thread_is_lowered() {
        let (nice, slice) = current();
        let lowered = std::thread::spawn(|| lower(10).map(|()| current())).join().unwrap().unwrap();
        // A kernel without time slices of a thread's own reports 0.
        assert_eq!(lowered, ((nice + 10).min(19), if slice == 0 { 0 } else { BACKGROUND_SLICE_NS }));
        assert_eq!(current(), (nice, slice));
    }
}
