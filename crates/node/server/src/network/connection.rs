//! A TCP connection with its incoming frames and its output queue. It also decides when reading must pause.

use std::collections::VecDeque;
use std::io;
use std::net::TcpStream;
use std::os::fd::AsFd;
use std::sync::Arc;

use actor::connection::is_pipelined;
use actor::event::{ConnectionId, ListenerId};
use bytes::Bytes;
use protocol::Chunk;
use rustix::event::epoll::EventFlags;
use rustix::io::Errno;

use crate::network::frames::{FrameError, FrameReader, kind_of_request};
use crate::network::limits::Slot;
use crate::network::output::{FlushStatus, Output};
use crate::network::parts::{Frame, JoinError, Part, ResponseJoiner, Sizes, ends_request};
use crate::network::receive_threshold::ReceiveThreshold;
use crate::network::request_memory::{FreeMemory, HeldBytes, Permit, RequestKind};
use crate::network::transport::{ListenerSecurity, NodeLogin, TlsSession};

/// No further request is read while this many bytes of responses wait to be sent.
const OUTPUT_MAX: usize = 4 << 20;
/// If at least this many bytes of a frame have yet to arrive, they are read straight into the frame's own buffer.
const DIRECT_MIN: usize = 32 << 10;
const PRODUCE: i16 = protocol::ApiKey::Produce as i16;
/// The maximum number of reads from one connection in a turn, so that a busy connection does not starve the others.
const READS_PER_TURN: usize = 16;
/// A non-Produce request up to this size is read even if the memory for such requests is exhausted, provided that the
/// connection has no other unanswered non-Produce request. The size allows for a follower's fetch of tens of thousands
/// of partitions.
const ALWAYS_READ_MAX: usize = 1 << 20;
/// A partially received request counts as stalled if fewer than this many bytes arrive within
/// `Settings::stalled_after_us`.
const PROGRESS_MIN: usize = 16 << 10;

/// What an actor must be told of a new connection, besides its addresses.
pub struct Introduction {
    pub security: Arc<ListenerSecurity>,
    /// From the client's certificate.
    pub principal: Option<Arc<str>>,
}

pub struct TcpConnection {
    pub id: ConnectionId,
    pub socket: TcpStream,
    pub tls: Option<Box<TlsSession>>,
    /// On an accepted connection of a SASL listener: the time by which the client must log in, until it has done so.
    pub login_deadline_us: Option<u64>,
    /// How many bytes this connection contributes to its thread's total of frames that arrive before a login.
    pub login_bytes: usize,
    /// On a dialed connection to a SASL listener: this node's login.
    pub node_login: Option<Box<NodeLogin>>,
    /// On an accepted connection until its first request has arrived, which may move it to another thread.
    pub introduction: Option<Box<Introduction>>,
    /// On an accepted connection until a request has shown whether it comes from a node: its principal so far.
    pub unclassified: Option<Arc<str>>,
    pub output: Output,
    reader: FrameReader,
    receive_threshold: ReceiveThreshold,
    /// Complete frames that the actor has not received yet.
    undelivered: VecDeque<Frame>,
    /// Frames that the actor has received but not answered.
    pub unanswered: VecDeque<Unanswered>,
    /// Collects the responses to the parts of a split request until the last part has been answered.
    response_joiner: ResponseJoiner,
    /// The size of all frames in `undelivered` and `unanswered`.
    frame_bytes: usize,
    /// The size of those frames in `undelivered` and `unanswered` that are not Produce requests.
    other_bytes: usize,
    /// How many bytes this connection currently contributes to its thread's total of request memory. Complete Produce
    /// requests are counted separately.
    pub counted_bytes: HeldBytes,
    /// Allows this connection to read one more request even though the node's request memory limit has been reached.
    pub permit: Option<Permit>,
    /// When the current frame last made progress, which means that it grew by `PROGRESS_MIN` bytes. The next field
    /// counts the bytes that have arrived since then.
    progress_us: u64,
    bytes_since_progress: usize,
    /// True while reading is suspended because there is no memory left for the kind of request that is arriving.
    pub starved: bool,
    pub side: Side,
    pub muted_until_us: u64,
    /// True while a large Produce request is being delivered in parts and the actor has received some of them, but not
    /// the last.
    is_between_parts: bool,
    pub last_active_us: u64,
    /// True once the connection is closing. No more frames are delivered to the actor, and the socket is closed when
    /// the queued output has been sent.
    pub closing: bool,
    peer_state: PeerState,
    /// The peer's address. It is cached because the kernel no longer reports it after a connection reset. `None` if an
    /// outgoing connection was reset before the address was read.
    address: Option<std::net::SocketAddr>,
    /// True while a disk thread is loading the next file range to be sent into the page cache.
    pub warming: bool,
    pub socket_full: bool,
    /// The events that are registered with epoll.
    pub interest: EventFlags,
    /// True if the connection is in the list of those to flush at the end of the turn.
    pub dirty: bool,
}

/// Which side opened a connection. An accepted (incoming) connection receives requests, and a dialed (outgoing) one
/// receives responses.
#[derive(Debug)]
pub enum Side {
    Accepted { listener: ListenerId, address: std::net::SocketAddr, slot: Slot },
    Dialed { _slot: Slot },
}

/// A request that has no response yet.
#[derive(Clone, Copy, Debug)]
pub struct Unanswered {
    pub api_key: i16,
    pub size: usize,
    pub since_us: u64,
    pub part: Option<Part>,
}

/// The state of the peer's end of the connection. Fully received requests are processed in every state, because a
/// producer with acks=0 may disconnect right after sending.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PeerState {
    Open,
    /// The peer has closed its sending side, but may still read responses.
    HalfClosed,
    /// The connection is broken.
    Gone,
}

/// The limits for reading from a connection.
#[derive(Clone, Copy, Debug)]
pub struct ReadLimits {
    pub frame_max: usize,
    /// The limit for the unanswered requests of the connection, in bytes.
    pub held_max: usize,
    pub free_memory: FreeMemory,
}

/// The reason why reading has ended.
#[derive(Debug)]
pub enum ReadEnd {
    Closed,
    Failed(io::Error),
    Invalid(FrameError),
}

impl TcpConnection {
    pub fn new(id: ConnectionId, socket: TcpStream, side: Side, now_us: u64) -> TcpConnection {
        let reader = match side {
            Side::Accepted { .. } => FrameReader::of_requests(Sizes::USUAL),
            Side::Dialed { .. } => FrameReader::default(),
        };
        let address = match side {
            Side::Accepted { address, .. } => Some(address),
            Side::Dialed { .. } => socket.peer_addr().ok(),
        };
        TcpConnection {
            id,
            socket,
            tls: None,
            login_deadline_us: None,
            login_bytes: 0,
            node_login: None,
            introduction: None,
            unclassified: None,
            output: Output::default(),
            reader,
            receive_threshold: ReceiveThreshold::default(),
            undelivered: Default::default(),
            unanswered: VecDeque::new(),
            response_joiner: ResponseJoiner::default(),
            frame_bytes: 0,
            other_bytes: 0,
            counted_bytes: HeldBytes::default(),
            permit: None,
            progress_us: now_us,
            bytes_since_progress: 0,
            starved: false,
            side,
            muted_until_us: 0,
            is_between_parts: false,
            last_active_us: now_us,
            closing: false,
            peer_state: PeerState::Open,
            address,
            warming: false,
            socket_full: false,
            interest: EventFlags::empty(),
            dirty: false,
        }
    }

    pub fn is_dialed(&self) -> bool {
        matches!(self.side, Side::Dialed { .. })
    }

    pub fn awaits_login(&self) -> bool {
        self.login_deadline_us.is_some()
    }

    /// A client that has not logged in has a separate budget, so that it cannot take memory from producers.
    fn uses_request_memory(&self) -> bool {
        !self.is_dialed() && !self.awaits_login()
    }

    /// The size of the incomplete frame of a client that has not logged in.
    pub fn arrived_before_login(&self) -> usize {
        if self.awaits_login() { self.reader.arrived() } else { 0 }
    }

    /// The peer's address, formatted for log messages.
    pub fn peer_name(&self) -> String {
        self.address.map_or_else(|| "unknown address".to_owned(), |address| address.to_string())
    }

    /// The listener that accepted the connection.
    pub fn listener(&self) -> Option<ListenerId> {
        match self.side {
            Side::Accepted { listener, .. } => Some(listener),
            Side::Dialed { .. } => None,
        }
    }

    /// Reads frames from the socket into `undelivered`, with a limited number of reads per turn. If request memory is
    /// scarce or the connection has reached `held_max`, it reads only to the end of the current frame, so that this
    /// frame can be processed.
    pub fn read(&mut self, scratch: &mut [u8], limits: ReadLimits) -> Result<(), ReadEnd> {
        let mut frames = Vec::new();
        let mut result = Ok(());
        let is_limited =
            !limits.free_memory.is_ample || self.frame_bytes >= limits.held_max || self.awaits_login();
        let frame_by_frame = !self.is_dialed() && is_limited;
        for _ in 0..READS_PER_TURN {
            if frame_by_frame && self.blocked_kind(limits.free_memory).is_some() {
                break;
            }
            match self.read_once(scratch, frame_by_frame, limits.frame_max, &mut frames) {
                Ok(true) if frame_by_frame && self.reader.is_empty() => break,
                Ok(true) => {}
                Ok(false) => break,
                Err(end) => {
                    result = Err(end);
                    break;
                }
            }
        }
        for frame in &frames {
            self.frame_bytes += frame.bytes.len();
            self.other_bytes += other_bytes(frame);
        }
        self.undelivered.extend(frames);
        let at_socket = |missing| self.tls.as_ref().map_or(missing, |tls| tls.missing_at_socket(missing));
        let missing = self.reader.missing_of_frame().map(at_socket);
        self.receive_threshold.on_read(self.socket.as_fd(), missing);
        result
    }

    /// Restarts the stall timer if at least `PROGRESS_MIN` more bytes have arrived, or if there is no partially
    /// received frame that could stall.
    pub fn update_progress(&mut self, now_us: u64) {
        if self.bytes_since_progress >= PROGRESS_MIN || self.is_between_frames() {
            self.progress_us = now_us;
            self.bytes_since_progress = 0;
        }
    }

    /// Returns the kind of the arriving request if reading it has to pause for lack of memory, or `None` if reading may
    /// continue. The first bytes of a frame may always be read, because they are needed to determine its kind.
    pub fn blocked_kind(&self, free_memory: FreeMemory) -> Option<RequestKind> {
        let (kind, length) = self.reader.arriving().filter(|_| self.uses_request_memory())?;
        let has_permit = self.permit.as_ref().is_some_and(|permit| permit.kind == kind);
        let is_small = kind == RequestKind::Other && length <= ALWAYS_READ_MAX;
        let may = free_memory.is_for(kind) || self.is_next_unblocked() && (has_permit || is_small);
        (!may).then_some(kind)
    }

    /// Whether all pending requests of this connection are Produce requests. In that case the next request does not
    /// have to wait behind any other kind of request, so it will not stay in memory for long.
    fn is_next_unblocked(&self) -> bool {
        self.other_bytes == 0
    }

    /// Whether no frame is partially received and any unanswered requests are Produce requests.
    pub fn is_idle(&self) -> bool {
        self.is_between_frames() && self.is_next_unblocked()
    }

    pub fn can_use_permit(&self) -> bool {
        self.is_next_unblocked() && self.has_unread()
    }

    /// Allows reading again on a connection that was paused for lack of request memory.
    pub fn resume(&mut self, now_us: u64, permit: Option<Permit>) {
        self.starved = false;
        self.permit = permit;
        self.last_active_us = now_us;
        if self.has_unread() {
            self.progress_us = now_us;
            self.bytes_since_progress = 0;
        }
    }

    /// Whether the connection holds a partly received request while the memory for that kind of request is exhausted.
    pub fn holds_scarce_memory(&self, free_memory: FreeMemory) -> bool {
        self.uses_request_memory()
            && self.reader.arriving().is_some_and(|(kind, _)| !free_memory.is_for(kind))
    }

    /// Whether the peer has stalled in the middle of a request: there has been no progress for `stalled_after_us`, and
    /// the socket has no unread bytes.
    pub fn is_stalled(&self, stalled_after_us: u64, now_us: u64) -> bool {
        let is_slow = !self.is_between_frames() && now_us.saturating_sub(self.progress_us) > stalled_after_us;
        is_slow && !self.has_unread()
    }

    /// Whether the socket has unread bytes, or an unread end of the stream.
    pub fn has_unread(&self) -> bool {
        let flags = rustix::net::RecvFlags::PEEK | rustix::net::RecvFlags::DONTWAIT;
        self.has_buffered_input()
            || !matches!(rustix::net::recv(self.socket.as_fd(), &mut [0u8; 1], flags), Err(Errno::AGAIN))
    }

    /// Whether the TLS session holds input that epoll will not report.
    pub fn has_buffered_input(&self) -> bool {
        self.tls.as_ref().is_some_and(|tls| tls.has_input())
    }

    /// Whether bytes wait to be sent.
    pub fn has_output(&self) -> bool {
        !self.output.is_empty() || self.tls.as_ref().is_some_and(|tls| tls.has_output() && !self.is_gone())
    }

    /// Whether the socket's `SO_RCVLOWAT` is raised, so that bytes may have arrived without waking this thread.
    pub fn delays_wakeups(&self) -> bool {
        self.receive_threshold.is_raised()
    }

    /// Resets the receive threshold, so that any amount of data wakes the thread, including data that has already
    /// arrived.
    pub fn stop_delaying_wakeups(&mut self) {
        self.receive_threshold.reset(self.socket.as_fd());
    }

    /// Reads once. Returns true if the socket may have more bytes.
    fn read_once(
        &mut self,
        scratch: &mut [u8],
        frame_by_frame: bool,
        frame_max: usize,
        frames: &mut Vec<Frame>,
    ) -> Result<bool, ReadEnd> {
        if let Some(tls) = &mut self.tls {
            let bytes_max = if frame_by_frame { self.reader.missing_of_piece() } else { usize::MAX };
            let whole = frames.len();
            let has_more = tls.read(&self.socket, bytes_max, |plain| {
                self.bytes_since_progress += plain.len();
                self.reader.push(plain, frame_max, frames).map_err(ReadEnd::Invalid)
            })?;
            return Ok(has_more && frames.len() == whole);
        }
        let socket = self.socket.as_fd();
        let is_known = !frame_by_frame || self.reader.arriving().is_some();
        if is_known && let Some(mut direct) = self.reader.direct_read() {
            let spare = direct.spare();
            if spare.len() >= DIRECT_MIN {
                let capacity = spare.len();
                let whole = frames.len();
                let count = match rustix::io::read(socket, spare) {
                    Ok((filled, _)) => filled.len(),
                    Err(error) => return on_read_error(error),
                };
                if count == 0 {
                    return Err(ReadEnd::Closed);
                }
                self.bytes_since_progress += count;
                // SAFETY: the read has filled `count` bytes.
                unsafe { direct.filled(count, frame_max, frames) }.map_err(ReadEnd::Invalid)?;
                // Stop reading once a large frame is complete, so that it is processed while it is still in the CPU
                // caches.
                return Ok(count == capacity && frames.len() == whole);
            }
        }
        let bytes_max =
            if frame_by_frame { self.reader.missing_of_piece().min(scratch.len()) } else { scratch.len() };
        let scratch = &mut scratch[..bytes_max];
        match rustix::io::read(socket, &mut *scratch) {
            Ok(0) => Err(ReadEnd::Closed),
            Ok(count) => {
                self.bytes_since_progress += count;
                self.reader.push(&scratch[..count], frame_max, frames).map_err(ReadEnd::Invalid)?;
                Ok(count == scratch.len())
            }
            Err(error) => on_read_error(error),
        }
    }

    /// Whether more bytes may be read from the socket. `held_max` is not enforced in the middle of a frame, so it may
    /// safely be smaller than a frame.
    pub fn wants_read(&self, unanswered_max: usize, held_max: usize, now_us: u64) -> bool {
        !self.closing
            && self.peer_state == PeerState::Open
            && self.undelivered.is_empty()
            && self.unanswered.len() < unanswered_max
            && (self.frame_bytes < held_max || !self.is_between_frames())
            && (self.is_dialed() || self.output.queued_bytes() < OUTPUT_MAX)
            && !self.is_muted(now_us)
    }

    /// Whether the next frame may be delivered to the actor now.
    pub fn may_deliver(&self, unanswered_max: usize, now_us: u64) -> bool {
        !self.closing && self.unanswered.len() < unanswered_max && !self.is_muted(now_us)
    }

    /// Whether a quota currently mutes this connection. Muting does not apply between the parts of a split Produce
    /// request, because that would delay its response.
    fn is_muted(&self, now_us: u64) -> bool {
        self.muted_until_us > now_us && !self.is_between_parts
    }

    /// Stops reading. An incomplete frame is dropped.
    pub fn stop_reading(&mut self) {
        self.reader = FrameReader::default();
        if self.peer_state == PeerState::Open {
            self.peer_state = PeerState::HalfClosed;
        }
    }

    /// Stops reading and writing.
    pub fn abandon(&mut self) {
        self.stop_reading();
        self.peer_state = PeerState::Gone;
        self.socket_full = false;
        self.output = Output::default();
    }

    pub fn is_open(&self) -> bool {
        self.peer_state == PeerState::Open
    }

    pub fn is_gone(&self) -> bool {
        self.peer_state == PeerState::Gone
    }

    /// Whether the connection can be removed after the peer has closed it. All its requests must have been answered. If
    /// the peer no longer reads responses, it is enough that they have all been started.
    pub fn is_done(&self) -> bool {
        match self.peer_state {
            PeerState::Open => false,
            PeerState::HalfClosed if self.is_dialed() => self.undelivered.is_empty(),
            PeerState::HalfClosed => {
                self.undelivered.is_empty() && self.unanswered.is_empty() && !self.has_output()
            }
            PeerState::Gone => self.undelivered.is_empty() && self.are_all_started(),
        }
    }

    /// Whether the broker has started processing all requests. The broker starts a request only after all earlier ones
    /// have been answered, except that a Produce request may start while earlier Produce requests are still unanswered.
    fn are_all_started(&self) -> bool {
        self.unanswered.len() <= 1 || self.unanswered.iter().all(|one| is_pipelined(one.api_key))
    }

    /// Returns the bytes to send for a response. If the request was split into parts, nothing is sent until the last
    /// part has been answered.
    pub fn join(&mut self, part: Option<Part>, answer: Vec<Chunk>) -> Result<Vec<Chunk>, JoinError> {
        match part {
            None => Ok(answer),
            Some(part) => self.response_joiner.add(part, answer),
        }
    }

    /// Queues `chunks` for sending, or drops them if the connection is broken.
    pub fn push(&mut self, chunks: Vec<Chunk>) {
        if self.peer_state != PeerState::Gone {
            chunks.into_iter().for_each(|chunk| self.output.push(chunk));
        }
    }

    pub fn flush(&mut self) -> io::Result<FlushStatus> {
        let progress = match &mut self.tls {
            Some(tls) => self.output.flush_encrypted(&self.socket, tls)?,
            None => self.output.flush(self.socket.as_fd())?,
        };
        self.socket_full = progress == FlushStatus::Full;
        Ok(progress)
    }

    /// Takes the next frame for the actor. A request counts as unanswered from now on.
    pub fn take_next(&mut self, now_us: u64) -> Option<Frame> {
        let frame = self.undelivered.pop_front()?;
        let size = frame.bytes.len();
        if self.is_dialed() {
            self.frame_bytes -= size;
            self.other_bytes -= other_bytes(&frame);
            return Some(frame);
        }
        let api_key = frame.bytes.first_chunk::<2>().map_or(-1, |bytes| i16::from_be_bytes(*bytes));
        self.is_between_parts = !ends_request(frame.part);
        self.unanswered.push_back(Unanswered { api_key, size, since_us: now_us, part: frame.part });
        Some(frame)
    }

    /// Removes the oldest unanswered frame, because it has been answered.
    pub fn finish_oldest(&mut self) -> Option<Unanswered> {
        let done = self.unanswered.pop_front()?;
        self.frame_bytes -= done.size;
        if done.api_key != PRODUCE {
            self.other_bytes -= done.size;
        }
        Some(done)
    }

    /// Returns the introduction once, with the first request, when that has arrived.
    pub fn take_introduction(&mut self) -> Option<(Box<Introduction>, Bytes)> {
        let request = self.undelivered.front()?.bytes.clone();
        Some((self.introduction.take()?, request))
    }

    pub fn has_undelivered(&self) -> bool {
        !self.undelivered.is_empty()
    }

    pub fn drop_undelivered(&mut self) {
        for frame in self.undelivered.drain(..) {
            self.frame_bytes -= frame.bytes.len();
            self.other_bytes -= other_bytes(&frame);
        }
    }

    /// The request memory that this connection holds. Fully received Produce requests are excluded, because they are
    /// counted separately.
    pub fn held(&self) -> HeldBytes {
        if !self.uses_request_memory() {
            return HeldBytes::default();
        }
        let (arrived, others) = (self.reader.arrived() as isize, self.other_bytes as isize);
        match self.reader.arriving() {
            Some((RequestKind::Produce, _)) => HeldBytes { arriving: arrived, unwritten: 0, others },
            _ => HeldBytes { others: others + arrived, ..HeldBytes::default() },
        }
    }

    /// Whether the stream is at a frame boundary, with no partially received frame.
    pub fn is_between_frames(&self) -> bool {
        self.reader.is_empty()
    }
}

fn other_bytes(frame: &Frame) -> usize {
    match kind_of_request(&frame.bytes) {
        RequestKind::Produce => 0,
        RequestKind::Other => frame.bytes.len(),
    }
}

fn on_read_error(error: Errno) -> Result<bool, ReadEnd> {
    match error {
        Errno::AGAIN => Ok(false),
        Errno::INTR => Ok(true),
        other => Err(ReadEnd::Failed(other.into())),
    }
}
