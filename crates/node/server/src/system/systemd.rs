//! Feeds systemd's watchdog (`WatchdogSec`), so that a frozen process is killed and its kernel closes its connections.
//! The thread waits for nothing else, so a long recovery, a shutdown or a hung disk does not make the watchdog fire.

use std::ffi::OsStr;
use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;

/// Starts the thread if systemd has asked this process for it.
pub fn feed_watchdog() -> io::Result<()> {
    let number = |name: &str| std::env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    let is_for_another = number("WATCHDOG_PID").is_some_and(|pid| pid != u64::from(std::process::id()));
    match (std::env::var_os("NOTIFY_SOCKET"), number("WATCHDOG_USEC")) {
        (Some(socket), Some(timeout_us @ 1..)) if !is_for_another => {
            start(&socket, Duration::from_micros(timeout_us / 5))
        }
        _ => Ok(()),
    }
}

fn start(socket: &OsStr, interval: Duration) -> io::Result<()> {
    let address = match socket.as_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name)?,
        None => SocketAddr::from_pathname(socket)?,
    };
    let sender = UnixDatagram::unbound()?;
    let feed = move || sender.send_to_addr(b"WATCHDOG=1", &address);
    feed()?;
    std::thread::Builder::new().name("watchdog".to_owned()).stack_size(64 << 10).spawn(move || {
        loop {
            std::thread::sleep(interval);
            // A send fails during `systemctl daemon-reexec`, and the next one succeeds.
            let _ = feed();
        }
    })?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_watchdog_is_fed_again_and_again() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("notify");
        assert!(start(path.as_os_str(), Duration::from_millis(20)).is_err(), "nothing listens yet");
        let systemd = UnixDatagram::bind(&path).unwrap();
        start(path.as_os_str(), Duration::from_millis(20)).unwrap();
        for _ in 0..3 {
            let mut message = [0; 32];
            let length = systemd.recv(&mut message).unwrap();
            assert_eq!(&message[..length], b"WATCHDOG=1");
        }
    }
}
