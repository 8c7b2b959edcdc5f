//! The clock of the process. Each turn reads it once and passes the time on as `Time`. The wall clock can only be
//! shifted in a binary that is built with the feature `test-clock`; a released binary does not contain that code.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use platform::Time;

#[derive(Clone, Copy, Debug)]
pub struct Clock {
    start: Instant,
}

impl Clock {
    pub fn start() -> Clock {
        #[cfg(feature = "test-clock")]
        jumps::watch();
        Clock { start: Instant::now() }
    }

    pub fn now(&self) -> Time {
        let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as i64;
        #[cfg(feature = "test-clock")]
        let wall = wall + jumps::offset_ms();
        Time { monotonic_us: self.start.elapsed().as_micros() as u64, wall_ms: wall }
    }
}

/// The CPU time that the calling thread has used. It does not advance while the thread is not running.
pub fn thread_time_ns() -> u64 {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
    time.tv_sec as u64 * 1_000_000_000 + time.tv_nsec as u64
}

/// Lets other threads read the processor time of the thread that runs an actor.
#[derive(Clone, Debug, Default)]
pub struct ThreadClock(Arc<Mutex<Option<libc::clockid_t>>>);

impl ThreadClock {
    pub fn follow_this_thread(&self) {
        let mut id = 0;
        // SAFETY: the calling thread exists, and `id` is writable.
        let code = unsafe { libc::pthread_getcpuclockid(libc::pthread_self(), &raw mut id) };
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = (code == 0).then_some(id);
    }

    pub fn read(&self) -> Option<(i64, i64)> {
        let id = (*self.0.lock().unwrap_or_else(PoisonError::into_inner))?;
        let mut time = std::mem::MaybeUninit::<libc::timespec>::zeroed();
        // SAFETY: `time` is writable, and valid when zeroed. The clock of a thread that has ended gives an error.
        let (code, time) = unsafe { (libc::clock_gettime(id, time.as_mut_ptr()), time.assume_init()) };
        (code == 0).then_some((time.tv_sec, time.tv_nsec))
    }
}

/// Shifts the wall clock in tests. `BARNABAS_TEST_CLOCK` names a file that holds the shift in milliseconds.
#[cfg(feature = "test-clock")]
mod jumps {
    use std::sync::Once;
    use std::sync::atomic::{AtomicI64, Ordering};
    use std::time::Duration;

    static OFFSET_MS: AtomicI64 = AtomicI64::new(0);
    static WATCH: Once = Once::new();
    const POLL_INTERVAL: Duration = Duration::from_millis(20);

    pub fn offset_ms() -> i64 {
        OFFSET_MS.load(Ordering::Relaxed)
    }

    pub fn watch() {
        let Some(file) = std::env::var_os("BARNABAS_TEST_CLOCK") else { return };
        WATCH.call_once(|| {
            let read = move || {
                let text = std::fs::read_to_string(&file).unwrap_or_default();
                OFFSET_MS.store(text.trim().parse().unwrap_or(0), Ordering::Relaxed);
            };
            read();
            std::thread::spawn(move || {
                loop {
                    std::thread::sleep(POLL_INTERVAL);
                    read();
                }
            });
        });
    }
}
