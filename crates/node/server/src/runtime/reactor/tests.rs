//! Tests the event loop with real sockets and a slow actor, in particular what happens to requests after their
//! sender has disconnected.

use std::collections::VecDeque;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::os::unix::net::UnixStream;
use std::sync::{Arc, mpsc};
use std::thread;

use actor::event::{ActorId, ConnectionId, Effect, Event, ListenerId, ShardId};
use actor::loggers::Levels;
use bytes::Bytes;
use metadata::configs::SecurityProtocol;
use platform::{OsFileSystem, Time};
use rustix::net::sockopt;

use super::{Actor, Mail, Reactor, ReactorOptions, Settings};
use crate::disks::disk::Disk;
use crate::network::acceptor::Arrival;
use crate::network::limits::ConnectionLimits;
use crate::network::mailboxes::Mailboxes;
use crate::network::request_memory::RequestMemory;
use crate::network::transport::{ListenerSecurity, Transport};
use crate::observability::logging::{env_filter, filter_of};
use crate::system::clock::Clock;
use crate::system::mailbox;

/// The per-connection limit on unanswered frames. The tests deliberately send more than this.
const UNANSWERED_MAX: usize = 2;
const FRAMES: u8 = 20;
pub const SHARD: ActorId = ActorId::Shard(ShardId(0));

/// The test actor never answers requests with this API key.
const HELD_BACK: u8 = 1;

/// Special request versions that the test actor never answers. It drops a request with version `UNANSWERED`
/// immediately, and holds a request with version `UNWRITTEN` until it receives `Event::Leave`.
pub const UNANSWERED: u8 = 8;
pub const UNWRITTEN: u8 = 7;
/// A request with this API version makes the test actor mute the connection for `MUTE_US`.
const MUTING: u8 = 6;
/// The test actor answers a request with this API version at the end of the turn.
const DEFERRED: u8 = 5;
const MUTE_US: u64 = 30_000;

#[derive(Debug, PartialEq, Eq)]
pub enum Seen {
    Frame(u8),
    Closed,
}

/// A test actor that answers one frame per tick, in order. Produce requests get no response, as with acks=0.
struct Slow {
    seen: mpsc::Sender<Seen>,
    unwritten: Vec<Bytes>,
    unanswered: VecDeque<(ConnectionId, bool)>,
    deferred: Vec<ConnectionId>,
}

impl Actor for Slow {
    fn step(&mut self, now: Time, event: Event, effects: &mut Vec<Effect>) {
        match event {
            Event::Frame { connection, bytes } => {
                self.seen.send(Seen::Frame(bytes[4])).unwrap();
                if bytes[3] == MUTING {
                    effects.push(Effect::Mute { connection, until_monotonic_us: now.monotonic_us + MUTE_US });
                }
                match bytes[3] {
                    UNWRITTEN => self.unwritten.push(bytes),
                    UNANSWERED => {}
                    DEFERRED => self.deferred.push(connection),
                    _ if bytes[1] == HELD_BACK => {}
                    _ => self.unanswered.push_back((connection, bytes[1] == 0)),
                }
            }
            Event::Leave => self.unwritten.clear(),
            Event::ConnectionClosed { .. } => self.seen.send(Seen::Closed).unwrap(),
            Event::Tick => match self.unanswered.pop_front() {
                Some((connection, true)) => effects.push(Effect::NoReply { connection }),
                Some((connection, false)) => {
                    let chunks = vec![protocol::Chunk::Bytes(Bytes::from_static(b"answer"))];
                    effects.push(Effect::Reply { connection, chunks });
                }
                None => {}
            },
            Event::Shutdown => effects.push(Effect::Stopped),
            _ => {}
        }
        if !self.unanswered.is_empty() {
            effects.push(Effect::WakeAt { monotonic_us: now.monotonic_us + 200 });
        }
    }

    fn end_of_turn(&mut self, _: Time, effects: &mut Vec<Effect>) {
        effects.extend(self.deferred.drain(..).map(|connection| Effect::NoReply { connection }));
    }
}

pub struct TestReactor {
    pub mail: mailbox::Sender<Mail>,
    pub seen: mpsc::Receiver<Seen>,
    thread: thread::JoinHandle<()>,
}

pub fn settings() -> Settings {
    Settings {
        frame_max: 16 << 20,
        unanswered_max: UNANSWERED_MAX,
        idle_us: u64::MAX / 4,
        held_max: 32 << 20,
        stalled_after_us: 5_000_000,
        request_memory: RequestMemory::new(16 << 20),
        transport: Transport::with(&[]),
        events: Arc::default(),
        remote_store: None,
    }
}

fn start(id: ActorId) -> TestReactor {
    start_with(id, settings())
}

pub fn start_with(id: ActorId, settings: Settings) -> TestReactor {
    let (own, inbox) = mailbox::mailbox::<Mail>().unwrap();
    start_among(id, settings, (own.clone(), inbox), vec![own])
}

fn start_among(
    id: ActorId,
    settings: Settings,
    (own, inbox): (mailbox::Sender<Mail>, mailbox::Receiver<Mail>),
    shards: Vec<mailbox::Sender<Mail>>,
) -> TestReactor {
    let (seen_by, seen) = mpsc::channel();
    let mail = own.clone();
    let log = tracing::dispatcher::get_default(Clone::clone);
    let thread = thread::spawn(move || {
        let _log = tracing::dispatcher::set_default(&log);
        let parts = ReactorOptions {
            actor: Slow {
                seen: seen_by,
                unwritten: Vec::new(),
                unanswered: VecDeque::new(),
                deferred: Vec::new(),
            },
            effects: Vec::new(),
            id,
            clock: Clock::start(),
            settings,
            file_system: Arc::new(OsFileSystem),
            disk: Disk::start("test", Default::default()).unwrap(),
            own: own.clone(),
            mailbox: inbox,
            mailboxes: Mailboxes { quorum: own, shards },
            notices: mpsc::channel().0,
        };
        Reactor::new(parts).unwrap().run().unwrap();
    });
    TestReactor { mail, seen, thread }
}

/// Opens a connection to the reactor.
pub fn connect(reactor: &TestReactor) -> TcpStream {
    let (client, socket, arrival) = arrive(SecurityProtocol::Plaintext);
    reactor.mail.send(Mail::Accepted(socket, arrival));
    client
}

/// Connects to a listener with this protocol. Returns the client's socket and the accepted one.
pub fn arrive(protocol: SecurityProtocol) -> (TcpStream, TcpStream, Arrival) {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    let (socket, peer) = listener.accept().unwrap();
    socket.set_nonblocking(true).unwrap();
    let limits = ConnectionLimits::new(10, 10, Default::default());
    let slot = limits.take(peer.ip()).unwrap();
    let security = ListenerSecurity::new(protocol.name(), protocol);
    (client, socket, Arrival { peer, listener: ListenerId(0), security, slot })
}

/// Builds `count` numbered frames of one API in wire format, followed by an incomplete frame.
fn frames(api_key: u8, count: u8) -> Vec<u8> {
    let whole = (0..count).flat_map(|number| [0, 0, 0, 5, 0, api_key, 0, 9, number]);
    whole.chain([0, 0, 0, 5, 0, api_key]).collect()
}

fn expected() -> Vec<Seen> {
    (0..FRAMES).map(Seen::Frame).chain([Seen::Closed]).collect()
}

pub fn stop(reactor: TestReactor) {
    reactor.mail.send(Mail::Event(Event::Shutdown));
    reactor.thread.join().unwrap();
}

#[test]
fn only_the_first_request_moves_a_connection_and_none_is_lost() {
    let mailboxes = [(); 2].map(|()| mailbox::mailbox::<Mail>().unwrap());
    let shards = Vec::from_iter(mailboxes.iter().map(|(sender, _)| sender.clone()));
    let settings = settings();
    let mut ids = (0..).map(|number| ActorId::Shard(ShardId(number)));
    let [first, second] =
        mailboxes.map(|one| start_among(ids.next().unwrap(), settings.clone(), one, shards.clone()));
    let request = |number: u8, client_id: &str| {
        let length = client_id.len() as u8;
        [&[0, 0, 0, 10 + length, 0, 3, 0, 9, number, 0, 0, 0, 0, length], client_id.as_bytes()].concat()
    };
    let mut client = connect(&first);
    let pipelined = [request(0, "a-shard-1-of-2"), request(1, "a"), request(2, "a")].concat();
    let (whole, rest) = pipelined.split_at(pipelined.len() - 3);
    client.write_all(whole).unwrap();
    assert_eq!(first.seen.recv(), Ok(Seen::Closed));
    client.write_all(rest).unwrap();
    client.read_exact(&mut [0; 3 * 6]).unwrap();
    client.write_all(&request(3, "a-shard-0-of-2")).unwrap();
    client.read_exact(&mut [0; 6]).unwrap();
    assert!(second.seen.try_iter().eq((0..4).map(Seen::Frame)));
    assert!(first.seen.try_recv().is_err());
    stop(first);
    stop(second);
}

#[test]
fn requests_are_carried_out_after_their_sender_has_disconnected() {
    for (name, end) in [
        ("closed", (|socket| drop(socket)) as fn(TcpStream)),
        ("reset", |socket| {
            sockopt::set_socket_linger(&socket, Some(std::time::Duration::ZERO)).unwrap();
        }),
    ] {
        let reactor = start(SHARD);
        let mut client = connect(&reactor);
        client.write_all(&frames(0, FRAMES)).unwrap();
        // Wait until the reactor has read the frames before ending the connection. Otherwise a TCP reset could discard
        // them.
        assert_eq!(reactor.seen.recv().unwrap(), Seen::Frame(0), "{name}");
        end(client);
        let seen: Vec<Seen> = reactor.seen.iter().take(usize::from(FRAMES)).collect();
        assert_eq!(seen, &expected()[1..], "{name}");
        stop(reactor);
    }
}

#[test]
fn a_frame_that_a_response_lets_in_gets_the_end_of_a_turn() {
    let reactor = start(SHARD);
    let mut client = connect(&reactor);
    // Without those turns, each pair of frames would wait five seconds for the next sweep.
    let count = 100;
    client
        .write_all(&Vec::from_iter((0..count).flat_map(|number| [0, 0, 0, 5, 0, 0, 0, DEFERRED, number])))
        .unwrap();
    for number in 0..count {
        assert_eq!(reactor.seen.recv_timeout(std::time::Duration::from_secs(4)), Ok(Seen::Frame(number)));
    }
    stop(reactor);
}

/// Builds a frame in wire format that contains `number`, padded to `size` bytes.
fn frame_of(number: u8, size: usize) -> Vec<u8> {
    let mut frame = (size as u32).to_be_bytes().to_vec();
    frame.extend([0, 0, 0, 9, number]);
    frame.resize(4 + size, 7);
    frame
}

#[test]
fn no_frame_waits_for_the_next_one() {
    let reactor = start(SHARD);
    let mut client = connect(&reactor);
    client.set_nodelay(true).unwrap();
    let sizes = [700_000, 5, 64 << 10, 300_001, 256 << 10, 131_077, 6, 600_000, 65_541];
    for (number, size) in (0u8..).zip(sizes) {
        for piece in [usize::MAX, 1, 1000, 65_535, size - 1] {
            let bytes = frame_of(number, size);
            // Write the first three chunks with `piece` bytes each, then the rest at once.
            let (first, rest) = bytes.split_at(bytes.len().min(piece.saturating_mul(3)));
            first.chunks(piece.min(first.len())).for_each(|piece| client.write_all(piece).unwrap());
            client.write_all(rest).unwrap();
            assert_eq!(reactor.seen.recv().unwrap(), Seen::Frame(number), "{size} in pieces of {piece}");
        }
    }
    stop(reactor);
}

#[test]
fn a_peer_that_disconnects_inside_a_large_frame_is_closed() {
    let reactor = start(SHARD);
    let mut client = connect(&reactor);
    client.write_all(&frame_of(1, 500_000)[..200_000]).unwrap();
    drop(client);
    assert_eq!(reactor.seen.recv().unwrap(), Seen::Closed);
    stop(reactor);
}

#[test]
fn a_half_closed_connection_gets_all_responses_before_the_end() {
    let reactor = start(SHARD);
    let mut client = connect(&reactor);
    client.write_all(&frames(18, FRAMES)).unwrap();
    client.shutdown(Shutdown::Write).unwrap();
    let mut answers = Vec::new();
    client.read_to_end(&mut answers).unwrap();
    assert_eq!(String::from_utf8(answers).unwrap(), "answer".repeat(usize::from(FRAMES)));
    assert_eq!(reactor.seen.iter().take(usize::from(FRAMES) + 1).collect::<Vec<_>>(), expected());
    stop(reactor);
}

#[test]
fn requests_of_a_broken_connection_do_not_wait_for_their_responses() {
    let reactor = start(SHARD);
    let mut client = connect(&reactor);
    client.write_all(&frames(18, FRAMES)).unwrap();
    assert_eq!(reactor.seen.recv().unwrap(), Seen::Frame(0));
    // Disconnect, so that the reactor cannot deliver any response. The remaining requests must still reach the actor.
    drop(client);
    assert_eq!(reactor.seen.iter().take(usize::from(FRAMES)).collect::<Vec<_>>(), &expected()[1..]);
    stop(reactor);
}

/// The quorum's clients are other nodes, and it detects that a node has died when that node's connections close. The
/// close must be reported without waiting for the response to a pending metadata fetch, because that response may be
/// delayed for half a second.
#[test]
fn a_connection_to_the_quorum_ends_before_its_fetch_is_answered() {
    let reactor = start(ActorId::Quorum);
    let mut client = connect(&reactor);
    client.write_all(&frames(HELD_BACK, 1)).unwrap();
    assert_eq!(reactor.seen.recv().unwrap(), Seen::Frame(0));
    client.shutdown(Shutdown::Write).unwrap();
    assert_eq!(reactor.seen.recv().unwrap(), Seen::Closed);
    stop(reactor);
}

/// Ends a connection by calling `end`. Returns the first line that `kafka.network` then logs at this level, and the
/// client's address.
fn line_of_network(level: &'static str, end: impl FnOnce(TcpStream, &TestReactor)) -> (String, String) {
    let (lines, written) = UnixStream::pair().unwrap();
    let levels = Levels::from_iter([("root".to_owned(), "OFF"), ("kafka.network".to_owned(), level)]);
    let log = tracing_subscriber::fmt()
        .with_writer(Arc::new(written))
        .with_env_filter(env_filter(&filter_of(&levels)))
        .finish();
    let _log = tracing::subscriber::set_default(log);
    let reactor = start(SHARD);
    let client = connect(&reactor);
    let address = client.local_addr().unwrap().to_string();
    end(client, &reactor);
    lines.set_read_timeout(Some(std::time::Duration::from_secs(5))).unwrap();
    let mut line = String::new();
    BufReader::new(lines).read_line(&mut line).unwrap();
    stop(reactor);
    (line, address)
}

#[test]
fn the_log_says_why_a_connection_was_closed() {
    for (size, expected) in [
        (-1, "a frame has the invalid size -1"),
        (
            (16 << 20) + 1,
            "a frame of 16777217 bytes exceeds the limit of 16777216 bytes (socket.request.max.bytes)",
        ),
    ] {
        let (line, address) =
            line_of_network("WARN", |mut client, _| client.write_all(&i32::to_be_bytes(size)).unwrap());
        assert!(line.ends_with(&format!("{address}: closed: {expected}\n")), "{line}");
    }
}

#[test]
fn the_log_has_the_address_of_a_client_that_reset_its_connection() {
    let (line, address) = line_of_network("DEBUG", |mut client, reactor| {
        client.write_all(&frames(0, 1)).unwrap();
        assert_eq!(reactor.seen.recv().unwrap(), Seen::Frame(0));
        sockopt::set_socket_linger(&client, Some(std::time::Duration::ZERO)).unwrap();
    });
    assert!(line.contains(&format!("{address}: closed: Connection reset by peer")), "{line}");
}

/// Builds a Produce request with an empty topic name and `partitions` partitions of 100,000 bytes each. Every byte of
/// its correlation id is `number`.
fn produce(number: u8, partitions: i32) -> Vec<u8> {
    let header = [0, 0, 0, 3, number, number, number, number, 0xff, 0xff];
    let mut frame = [&header[..], &[0xff, 0xff, 0, 0, 0, 0, 0, 9, 0, 0, 0, 1, 0, 0]].concat();
    frame.extend(partitions.to_be_bytes());
    for index in 0..partitions {
        frame.extend([index, 100_000].map(i32::to_be_bytes).concat());
        frame.resize(frame.len() + 100_000, 7);
    }
    [&(frame.len() as u32).to_be_bytes()[..], &frame].concat()
}

/// Counts how many consecutive frames tagged with `number` the actor sees. Also returns the event that follows them.
fn count(reactor: &TestReactor, number: u8) -> (usize, Seen) {
    let mut count = 0;
    loop {
        match reactor.seen.recv().unwrap() {
            Seen::Frame(seen) if seen == number => count += 1,
            other => return (count, other),
        }
    }
}

#[test]
fn a_large_produce_request_is_delivered_in_parts() {
    let reactor = start(SHARD);
    let mut client = connect(&reactor);
    for number in [1, 3] {
        client.write_all(&produce(number, 90)).unwrap();
        client.write_all(&frame_of(number + 1, 5)).unwrap();
        let (parts, next) = count(&reactor, number);
        assert!((8..20).contains(&parts), "{parts} parts of nine million bytes");
        assert_eq!(next, Seen::Frame(number + 1), "and the next request in its place");
    }
    stop(reactor);
}

#[test]
fn the_first_parts_of_an_incomplete_or_invalid_request_are_delivered() {
    for name in ["breaks off", "nonsense"] {
        let reactor = start(SHARD);
        let mut client = connect(&reactor);
        let mut bytes = produce(1, 90);
        if name == "nonsense" {
            // Corrupt the records length of the 61st partition.
            let at = 28 + 4 + 60 * 100_008 + 4;
            assert_eq!(bytes[at..at + 4], 100_000i32.to_be_bytes());
            bytes[at] = 0x7f;
        }
        // Ignore write errors, because the reactor stops reading at the invalid data.
        let _ = client.write_all(&bytes[..8_000_000]);
        let _ = client.shutdown(Shutdown::Write);
        let (parts, next) = count(&reactor, 1);
        assert!((4..10).contains(&parts), "{name}: {parts} parts");
        assert_eq!(next, Seen::Closed, "{name}");
        stop(reactor);
    }
}

#[test]
fn a_mute_delays_frames_that_were_read_already_and_loses_none() {
    let reactor = start_with(SHARD, Settings { unanswered_max: 16, ..settings() });
    let clock = Clock::start();
    let frames: Vec<u8> = (0..4).flat_map(|number| [0, 0, 0, 5, 0, 0, 0, MUTING, number]).collect();
    connect(&reactor).write_all(&frames).unwrap();
    for number in 0..4 {
        assert_eq!(reactor.seen.recv().unwrap(), Seen::Frame(number));
        assert!(clock.now().monotonic_us >= u64::from(number) * MUTE_US, "frame {number} came too early");
    }
    assert_eq!(reactor.seen.recv().unwrap(), Seen::Closed);
    stop(reactor);
}
