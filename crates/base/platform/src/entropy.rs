//! Random bytes from the operating system, for seeds, ids and salts.

use std::fs::File;
use std::io::{self, Read};

use rustix::io::Errno;
#[cfg(target_os = "linux")]
use rustix::rand::{GetRandomFlags, getrandom};

/// Fills the whole buffer with unpredictable bytes, or fails.
pub fn fill_random(buffer: &mut [u8]) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    let system_call = |rest: &mut [u8]| getrandom(rest, GetRandomFlags::empty());
    #[cfg(not(target_os = "linux"))]
    let system_call = |_: &mut [u8]| Err(Errno::NOSYS);
    fill_with(buffer, system_call)
}

fn fill_with(
    mut buffer: &mut [u8],
    getrandom: impl Fn(&mut [u8]) -> std::result::Result<usize, Errno>,
) -> io::Result<()> {
    while !buffer.is_empty() {
        match getrandom(buffer) {
            Ok(filled) => buffer = buffer.split_at_mut(filled).1,
            Err(Errno::INTR) => {}
            // `getrandom` is missing before Linux 3.17, and some sandboxes refuse it.
            Err(Errno::NOSYS | Errno::PERM) => return File::open("/dev/urandom")?.read_exact(buffer),
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fallback_gives_random_bytes_too() {
        for refusal in [None, Some(Errno::NOSYS), Some(Errno::PERM)] {
            let draw = || {
                let mut bytes = [0; 32];
                fill_with(&mut bytes, |rest| {
                    refusal.map_or_else(|| getrandom(rest, GetRandomFlags::empty()), Err)
                })
                .unwrap();
                bytes
            };
            assert_ne!(draw(), draw());
        }
        assert!(fill_with(&mut [0], |_| Err(Errno::IO)).is_err());
    }
}
