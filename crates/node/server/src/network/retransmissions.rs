//! Reads from the kernel how often it has had to send a segment of a connection again (`TCP_INFO`).

use std::net::TcpStream;
use std::os::fd::AsRawFd;

/// `None` if the kernel does not tell.
pub fn count(socket: &TcpStream) -> Option<u32> {
    let mut size = size_of::<libc::tcp_info>() as libc::socklen_t;
    // SAFETY: the struct has only integers, so zeros are valid. The kernel writes at most `size` bytes to it.
    let (result, info) = unsafe {
        let mut info: libc::tcp_info = std::mem::zeroed();
        let (level, name) = (libc::IPPROTO_TCP, libc::TCP_INFO);
        (libc::getsockopt(socket.as_raw_fd(), level, name, (&raw mut info).cast(), &raw mut size), info)
    };
    (result == 0).then_some(info.tcpi_total_retrans)
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn a_new_connection_has_sent_nothing_again() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let socket = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        assert_eq!(count(&socket), Some(0));
    }
}
