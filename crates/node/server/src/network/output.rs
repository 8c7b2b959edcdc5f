//! The output queue of a connection. Bytes are sent with `writev` and large file ranges with `sendfile`, in order. If the
//! file system or a sandbox does not support `sendfile`, file ranges are read into memory piece by piece. With TLS,
//! all output is copied into the thread's buffer and encrypted from there.

use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::net::TcpStream;
use std::os::fd::{BorrowedFd, RawFd};

use bytes::{Buf, Bytes};
use platform::FileSlice;
use protocol::Chunk;
use rustix::io::Errno;
use rustix::net::SendFlags;

use crate::network::transport::{TlsSession, with_buffer};

/// The largest number of buffers for one `writev`.
const BUFFERS_MAX: usize = 64;
/// The maximum number of bytes per `sendfile` call. A flush ends when it has sent as many, so that one client cannot
/// monopolize the thread.
const SENDFILE_MAX: u64 = 4 << 20;
/// How much of a range is loaded at once, into the page cache or into memory.
const LOAD_MAX: u64 = 1 << 20;
/// How many bytes one flush copies, encrypts, or sends to a reader of cold data. Megabytes at once would delay the
/// thread's other clients.
const FLUSH_BYTES_MAX: usize = 256 << 10;
/// Copying a range of this size costs less than sending it in packets of its own.
const SMALL_RANGE_BYTES: u64 = 16 << 10;
/// A smaller range is rarely cached only in part, and is not worth the way to a disk thread unless it is cold.
const LARGE_RANGE_BYTES: u64 = 256 << 10;
/// A connection counts as a reader of cold data until this many pieces in a row were cached. One read of the disk can
/// bring in several.
const CACHED_PIECES_MIN: u8 = 16;

#[derive(Debug, PartialEq, Eq)]
pub enum FlushStatus {
    /// All queued output has been handed to the kernel.
    Done,
    /// The socket's send buffer is full, or the connection has had its share. It continues when epoll reports space.
    Full,
    /// The next file range to send may not be in the page cache. A disk thread must load it first.
    Cold,
}

#[derive(Debug, Default)]
pub struct Output {
    chunks: VecDeque<Chunk>,
    /// Size of the queued bytes in memory. File ranges do not count.
    queued_bytes: usize,
    /// True once a disk thread has loaded the file range at the front of the queue, so that it is sent without another
    /// page cache check.
    is_warmed: bool,
    /// How much of the piece that a disk thread has loaded is still to be sent.
    warmed_bytes: u64,
    /// How many more large pieces go to a disk thread without a check. Even a read of cached pages can start the
    /// kernel's readahead, which allocates pages and submits requests on the thread that reads.
    pieces_to_warm: u8,
}

impl Output {
    pub fn push(&mut self, chunk: Chunk) {
        match &chunk {
            Chunk::Bytes(bytes) if bytes.is_empty() => return,
            Chunk::File(slice) if slice.size == 0 => return,
            Chunk::Bytes(bytes) => self.queued_bytes += bytes.len(),
            Chunk::File(_) => {}
        }
        self.chunks.push_back(chunk);
    }

    pub fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    pub fn queued_bytes(&self) -> usize {
        self.queued_bytes
    }

    /// The file range to load into the page cache after a flush has returned `FlushStatus::Cold`.
    pub fn cold_piece(&self) -> Option<FileSlice> {
        match self.chunks.front() {
            Some(Chunk::File(slice)) => Some(FileSlice { size: slice.size.min(LOAD_MAX), ..slice.clone() }),
            _ => None,
        }
    }

    pub fn on_warmed(&mut self, has_read_disk: bool) {
        self.is_warmed = true;
        self.warmed_bytes = self.cold_piece().map_or(0, |piece| piece.size);
        self.pieces_to_warm =
            if has_read_disk { CACHED_PIECES_MIN } else { self.pieces_to_warm.saturating_sub(1) };
    }

    fn is_likely_cold(&self, slice: &FileSlice) -> bool {
        self.pieces_to_warm > 0 && self.warmed_bytes == 0 && slice.size >= LARGE_RANGE_BYTES
    }

    /// Sends as much as the socket accepts. After any error the connection must be closed. A file that turns out to be
    /// shorter than its queued range is such an error too.
    pub fn flush(&mut self, socket: BorrowedFd<'_>) -> io::Result<FlushStatus> {
        let mut budget = FLUSH_BYTES_MAX;
        let piece_max = match self.pieces_to_warm {
            0 if self.is_warmed => LOAD_MAX,
            0 => SENDFILE_MAX,
            _ => FLUSH_BYTES_MAX as u64,
        };
        let mut file_budget = piece_max;
        loop {
            let sent = match self.chunks.front() {
                None => return Ok(FlushStatus::Done),
                Some(Chunk::Bytes(_)) => budget > 0 && self.send_bytes(socket, &mut budget)?,
                Some(Chunk::File(slice)) if self.is_likely_cold(slice) => return Ok(FlushStatus::Cold),
                Some(Chunk::File(_)) if file_budget == 0 => false,
                Some(Chunk::File(slice)) => {
                    let piece = FileSlice { size: slice.size.min(piece_max), ..slice.clone() };
                    match piece.file.raw_fd() {
                        Some(file) => {
                            if !self.is_warmed && is_cold(file, &piece) {
                                return Ok(FlushStatus::Cold);
                            }
                            file_budget = file_budget.saturating_sub(piece.size);
                            self.send_file(socket, file, &piece)?
                        }
                        None => {
                            self.read_into_memory(&piece)?;
                            true
                        }
                    }
                }
            };
            if !sent {
                return Ok(FlushStatus::Full);
            }
        }
    }

    /// Like `flush`, for a connection with TLS. It encrypts a piece only when the one before is sent.
    pub fn flush_encrypted(&mut self, socket: &TcpStream, tls: &mut TlsSession) -> io::Result<FlushStatus> {
        let mut encrypted = 0;
        with_buffer(|buffer| {
            while tls.send(socket)? {
                if self.chunks.is_empty() {
                    return Ok(FlushStatus::Done);
                }
                if encrypted >= FLUSH_BYTES_MAX {
                    break;
                }
                let count = self.take(buffer)?;
                if count == 0 {
                    return Ok(FlushStatus::Cold);
                }
                tls.encrypt(&buffer[..count])?;
                encrypted += count;
            }
            Ok(FlushStatus::Full)
        })
    }

    /// Moves queued output into `buffer`, until it is full or the next file range is not in the page cache. Returns the
    /// number of bytes.
    fn take(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut filled = 0;
        while let (Some(chunk), free_space @ [_, ..]) = (self.chunks.front(), &mut buffer[filled..]) {
            match chunk {
                Chunk::Bytes(bytes) => {
                    let count = bytes.len().min(free_space.len());
                    free_space[..count].copy_from_slice(&bytes[..count]);
                    self.consume(count);
                    filled += count;
                }
                Chunk::File(slice) if self.is_likely_cold(slice) => break,
                Chunk::File(slice) => {
                    let Some(count) = read_start(slice, free_space, self.is_warmed)? else { break };
                    self.consume_file(count as u64);
                    filled += count;
                }
            }
        }
        Ok(filled)
    }

    /// Reads the small cached ranges near the front of the queue into memory, so that one write sends them all.
    fn load_small_ranges(&mut self) {
        for chunk in self.chunks.iter_mut().take(BUFFERS_MAX) {
            let Chunk::File(slice) = chunk else { continue };
            if slice.size > SMALL_RANGE_BYTES || self.queued_bytes >= FLUSH_BYTES_MAX {
                return;
            }
            let mut bytes = vec![0; slice.size as usize];
            // An error or a cold range is handled when the range reaches the front.
            if read_start(slice, &mut bytes, false).ok().flatten() != Some(bytes.len()) {
                return;
            }
            self.queued_bytes += bytes.len();
            *chunk = Chunk::Bytes(bytes.into());
        }
    }

    /// Sends the in-memory chunks at the front of the queue. Returns false if the socket's send buffer is full.
    fn send_bytes(&mut self, socket: BorrowedFd<'_>, budget: &mut usize) -> io::Result<bool> {
        self.load_small_ranges();
        let empty: &[u8] = &[];
        let mut pieces = [IoSlice::new(empty); BUFFERS_MAX];
        let mut count = 0;
        let mut left = *budget;
        for (piece, chunk) in pieces.iter_mut().zip(&self.chunks) {
            let Chunk::Bytes(bytes) = chunk else { break };
            *piece = IoSlice::new(&bytes[..bytes.len().min(left)]);
            left -= piece.len();
            count += 1;
            if left == 0 {
                break;
            }
        }
        let result = if count == 1 {
            // The fields before a range share its first packet, instead of waking the peer by themselves.
            let mut flags = SendFlags::NOSIGNAL;
            flags.set(SendFlags::MORE, matches!(self.chunks.get(1), Some(Chunk::File(_))));
            rustix::net::send(socket, &pieces[0], flags)
        } else {
            rustix::io::writev(socket, &pieces[..count])
        };
        match result {
            Ok(sent) => {
                self.consume(sent);
                *budget -= sent;
                Ok(true)
            }
            Err(Errno::AGAIN) => Ok(false),
            Err(Errno::INTR) => Ok(true),
            Err(error) => Err(error.into()),
        }
    }

    fn consume(&mut self, mut sent: usize) {
        self.queued_bytes -= sent;
        while sent > 0 {
            let Some(Chunk::Bytes(bytes)) = self.chunks.front_mut() else { return };
            if sent < bytes.len() {
                bytes.advance(sent);
                return;
            }
            sent -= bytes.len();
            self.chunks.pop_front();
        }
    }

    /// Removes the first `count` bytes of the file range at the front of the queue.
    fn consume_file(&mut self, count: u64) {
        self.is_warmed = false;
        self.warmed_bytes = self.warmed_bytes.saturating_sub(count);
        let Some(Chunk::File(slice)) = self.chunks.front_mut() else { return };
        slice.position += count;
        slice.size -= count;
        if slice.size == 0 {
            self.chunks.pop_front();
        }
    }

    fn send_file(&mut self, socket: BorrowedFd<'_>, file: RawFd, piece: &FileSlice) -> io::Result<bool> {
        // SAFETY: the slice keeps its file open
        let file = unsafe { BorrowedFd::borrow_raw(file) };
        let mut position = piece.position;
        match sendfile(socket, file, &mut position, piece.size as usize) {
            Ok(0) => Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(sent) => {
                self.consume_file(sent as u64);
                // After a short write, another call would only report that the socket is full.
                Ok(sent as u64 == piece.size)
            }
            Err(Errno::AGAIN) => Ok(false),
            Err(Errno::INTR) => Ok(true),
            Err(Errno::INVAL | Errno::NOSYS | Errno::OPNOTSUPP) => {
                self.read_into_memory(piece)?;
                Ok(true)
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Reads the next piece of the first queued file range into memory, and queues these bytes in its place. The
    /// remainder stays queued as a file range.
    fn read_into_memory(&mut self, piece: &FileSlice) -> io::Result<()> {
        let piece = FileSlice { size: piece.size.min(LOAD_MAX), ..piece.clone() };
        let bytes = Bytes::from(piece.read()?);
        self.consume_file(piece.size);
        self.queued_bytes += bytes.len();
        self.chunks.push_front(Chunk::Bytes(bytes));
        Ok(())
    }
}

/// Whether a flush has failed because of the file, not of the socket. A file that is too short is no such error, because
/// a replica may truncate its log at any time.
pub fn is_read_error(error: &io::Error) -> bool {
    // The last two are for corruption that the file system has found.
    matches!(
        Errno::from_io_error(error),
        Some(Errno::IO | Errno::STALE | Errno::NODATA | Errno::BADMSG | Errno::UCLEAN)
    )
}

/// Wraps the `sendfile` system call so that tests can inject failures.
fn sendfile(
    socket: BorrowedFd<'_>,
    file: BorrowedFd<'_>,
    position: &mut u64,
    count: usize,
) -> Result<usize, Errno> {
    #[cfg(test)]
    tests::fail_if_requested()?;
    rustix::fs::sendfile(socket, file, Some(position), count)
}

/// Reads the first bytes of `slice` into `buffer`. Returns `None` if they are not in the page cache, unless `may_wait`.
fn read_start(slice: &FileSlice, buffer: &mut [u8], may_wait: bool) -> io::Result<Option<usize>> {
    let count = slice.size.min(buffer.len() as u64) as usize;
    let buffer = &mut buffer[..count];
    if let Some(file) = slice.file.raw_fd().filter(|_| !may_wait) {
        // SAFETY: the slice keeps its file open
        let file = unsafe { BorrowedFd::borrow_raw(file) };
        let flags = rustix::io::ReadWriteFlags::NOWAIT;
        match rustix::io::preadv2(file, &mut [io::IoSliceMut::new(buffer)], slice.position, flags) {
            Err(Errno::AGAIN) => return Ok(None),
            Ok(count @ 1..) => return Ok(Some(count)),
            // Some file systems lack this flag. The ordinary read below reports real errors.
            Ok(0) | Err(_) => {}
        }
    }
    match slice.file.read_at(buffer, slice.position)? {
        0 => Err(io::ErrorKind::UnexpectedEof.into()),
        count => Ok(Some(count)),
    }
}

/// Whether `piece` is missing from the page cache. Tests this with non-blocking reads of single bytes (`preadv2` with
/// `RWF_NOWAIT`).
fn is_cold(file: RawFd, piece: &FileSlice) -> bool {
    // SAFETY: the slice keeps its file open
    let file = unsafe { BorrowedFd::borrow_raw(file) };
    let is_missing = |at: u64| {
        let mut byte = [0u8; 1];
        let mut buffers = [io::IoSliceMut::new(&mut byte)];
        let flags = rustix::io::ReadWriteFlags::NOWAIT;
        matches!(rustix::io::preadv2(file, &mut buffers, piece.position + at, flags), Err(Errno::AGAIN))
    };
    // Lookups and appends can have brought in both ends of a cold range.
    piece.size > LARGE_RANGE_BYTES && is_missing(piece.size / 2) || is_missing(piece.size - 1)
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::io::{IoSlice, Read};
    use std::net::{TcpListener, TcpStream};
    use std::os::fd::AsFd;

    use platform::{FileSystem, OpenMode, OsFileSystem};

    use super::*;

    thread_local! {
        /// An injected failure: how many `sendfile` calls succeed, and the error that all later calls return.
        static FAILURE: Cell<Option<(u32, Errno)>> = const { Cell::new(None) };
    }

    pub(super) fn fail_if_requested() -> Result<(), Errno> {
        match FAILURE.get() {
            Some((0, errno)) => Err(errno),
            Some((left, errno)) => {
                FAILURE.set(Some((left - 1, errno)));
                Ok(())
            }
            None => Ok(()),
        }
    }

    /// Sends a file range between two in-memory chunks. Returns the bytes that the peer receives.
    fn sent(content: &[u8], range: (usize, usize)) -> io::Result<Vec<u8>> {
        let directory = tempfile::tempdir().unwrap();
        let file = OsFileSystem.open(&directory.path().join("a"), OpenMode::CreateNew).unwrap();
        file.write_at(&mut [IoSlice::new(content)], 0).unwrap();
        let mut output = Output::default();
        output.push(Chunk::Bytes(Bytes::from_static(b"before")));
        output.push(Chunk::File(FileSlice { file, position: range.0 as u64, size: range.1 as u64 }));
        output.push(Chunk::Bytes(Bytes::from_static(b"after")));

        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let socket = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let (mut reader, _) = listener.accept().unwrap();
        let reading = std::thread::spawn(move || {
            let mut bytes = Vec::new();
            reader.read_to_end(&mut bytes).unwrap();
            bytes
        });
        let flushed = loop {
            match output.flush(socket.as_fd()) {
                Ok(FlushStatus::Done) => break Ok(()),
                Ok(FlushStatus::Cold) => output.on_warmed(true),
                Ok(FlushStatus::Full) => {}
                Err(error) => break Err(error),
            }
        };
        drop(socket);
        let bytes = reading.join().unwrap();
        assert!(flushed.is_err() || output.is_empty() && output.queued_bytes() == 0);
        flushed.map(|()| bytes)
    }

    #[test]
    fn small_ranges_leave_in_one_write() {
        // Each write is one datagram.
        let (socket, peer) = std::os::unix::net::UnixDatagram::pair().unwrap();
        let mut output = Output::default();
        for _ in 0..3 {
            output.push(Chunk::Bytes(Bytes::from_static(&[7])));
            output.push(cached_range(2));
        }
        assert_eq!(output.flush(socket.as_fd()).unwrap(), FlushStatus::Done);
        let mut received = [0; 20];
        let size = peer.recv(&mut received).unwrap();
        assert_eq!(received[..size], [7, 1, 1].repeat(3));
        assert_eq!(output.queued_bytes(), 0);
    }

    #[test]
    fn one_flush_sends_only_a_share_of_a_large_response() {
        let (socket, _peer) = std::os::unix::net::UnixStream::pair().unwrap();
        rustix::net::sockopt::set_socket_send_buffer_size(&socket, 1 << 20).unwrap();
        socket.set_nonblocking(true).unwrap();
        let mut output = Output::default();
        output.push(Chunk::Bytes(vec![1; 100].into()));
        output.push(Chunk::Bytes(vec![2; FLUSH_BYTES_MAX].into()));
        assert_eq!(output.flush(socket.as_fd()).unwrap(), FlushStatus::Full);
        assert_eq!(output.queued_bytes(), 100);
        assert_eq!(output.flush(socket.as_fd()).unwrap(), FlushStatus::Done);
    }

    fn cached_range(size: u64) -> Chunk {
        let directory = tempfile::tempdir().unwrap();
        let file = OsFileSystem.open(&directory.path().join("a"), OpenMode::CreateNew).unwrap();
        file.write_at(&mut [IoSlice::new(&vec![1; size as usize])], 0).unwrap();
        Chunk::File(FileSlice { file, position: 0, size })
    }

    #[test]
    fn one_flush_sends_only_a_share_of_a_large_file_range() {
        // It stands in for a socket whose peer keeps up.
        let sink = tempfile::tempfile().unwrap();
        let mut output = Output::default();
        output.push(cached_range(2 * SENDFILE_MAX));
        assert_eq!(output.flush(sink.as_fd()).unwrap(), FlushStatus::Full);
        assert_eq!(sink.metadata().unwrap().len(), SENDFILE_MAX);
        output.on_warmed(true);
        assert_eq!(output.flush(sink.as_fd()).unwrap(), FlushStatus::Full);
        assert_eq!(sink.metadata().unwrap().len(), SENDFILE_MAX + FLUSH_BYTES_MAX as u64);
    }

    #[test]
    fn large_ranges_of_a_cold_reader_go_to_the_disk_thread_until_it_has_caught_up() {
        let sink = tempfile::tempfile().unwrap();
        let large = cached_range(LARGE_RANGE_BYTES);
        let mut output = Output::default();
        output.on_warmed(true);
        output.push(cached_range(100));
        assert_eq!(output.flush(sink.as_fd()).unwrap(), FlushStatus::Done);
        for _ in 0..CACHED_PIECES_MIN {
            output.push(large.clone());
            assert_eq!(output.flush(sink.as_fd()).unwrap(), FlushStatus::Cold);
            assert_eq!(output.take(&mut [0; 10]).unwrap(), 0, "the same with TLS");
            output.on_warmed(false);
            assert_eq!(output.flush(sink.as_fd()).unwrap(), FlushStatus::Done);
        }
        output.push(large);
        assert_eq!(output.flush(sink.as_fd()).unwrap(), FlushStatus::Done);
    }

    #[test]
    fn the_same_bytes_arrive_without_sendfile() {
        let content: Vec<u8> = (0..2 * SENDFILE_MAX + 500_000).map(|at| (at * 7 / 3) as u8).collect();
        let range = (1_234, content.len() - 200_000);
        let expected = [b"before", &content[range.0..range.0 + range.1], b"after"].concat();
        // Make `sendfile` fail as unsupported, on the first call or partway through the range. The peer must still
        // receive all the data.
        for errno in [Errno::INVAL, Errno::NOSYS, Errno::OPNOTSUPP] {
            for calls in [0, 1, 2] {
                FAILURE.set(Some((calls, errno)));
                assert!(sent(&content, range).unwrap() == expected, "{errno} after {calls} calls");
            }
        }
        FAILURE.set(Some((1, Errno::IO)));
        assert!(is_read_error(&sent(&content, range).unwrap_err()));
        FAILURE.set(Some((1, Errno::PIPE)));
        assert!(!is_read_error(&sent(&content, range).unwrap_err()));
        FAILURE.set(Some((0, Errno::INVAL)));
        assert_eq!(sent(b"short", (2, 100)).unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
        FAILURE.set(None);
    }
}
