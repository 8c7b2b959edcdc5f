//! A process whose actors echo their frames: listeners, connections and the shutdown.

use std::io::{Read, Write};
use std::net::TcpStream;

use actor::event::{ListenerId, ShardId};
use bytes::{BufMut, BytesMut};
use metadata::configs::StaticConfig;
use platform::Time;
use protocol::Chunk;

use super::*;

use crate::network::dynamic_listeners::tests::properties;
use crate::network::limits::ConnectionLimits;
use crate::network::request_memory::RequestMemory;

const OLD: &str = "PLAINTEXT://127.0.0.1:9092";

#[test]
fn a_shutdown_says_what_it_waits_for() {
    let shard = |id| ActorId::Shard(ShardId(id));
    for (awaited, text) in [
        (Awaited::LeadershipTransfer, "other brokers to take over this node's partitions"),
        (Awaited::Stopped([ActorId::Quorum].into()), "the quorum to close its logs"),
        (Awaited::Stopped((0..3).map(shard).collect()), "shard 0, shard 1 and shard 2 to close their logs"),
    ] {
        assert_eq!(awaited.to_string(), text);
    }
}

/// How long `Echo` blocks its thread when it receives the frame `busy`.
const BUSY: Duration = Duration::from_millis(600);

/// An actor that echoes every frame. When it stands in for the quorum, it reports at once that it is ready.
struct Echo {
    quorum: bool,
}

impl Actor for Echo {
    fn step(&mut self, _: Time, event: Event, effects: &mut Vec<Effect>) {
        match event {
            Event::Frame { connection, bytes } => {
                if let Some(listeners) = bytes.strip_prefix(b"listeners=") {
                    let properties = properties(str::from_utf8(listeners).unwrap(), &[]);
                    effects.push(Effect::Reconfigured { properties: Arc::new(properties) });
                }
                if *bytes == *b"busy" {
                    thread::sleep(BUSY);
                }
                let mut size = BytesMut::new();
                size.put_i32(bytes.len() as i32);
                let chunks = vec![Chunk::Bytes(size.freeze()), Chunk::Bytes(bytes)];
                effects.push(Effect::Reply { connection, chunks });
            }
            Event::Tick if self.quorum => effects.push(Effect::Ready),
            Event::Leave => effects.push(Effect::Left),
            Event::Shutdown => effects.push(Effect::Stopped),
            Event::ReadMetrics => effects.push(Effect::Metrics(Default::default())),
            _ => {}
        }
    }

    fn end_of_turn(&mut self, _: Time, _: &mut Vec<Effect>) {}
}

fn node(shards: usize) -> Node<Echo, Echo> {
    let limits = ConnectionLimits::new(100, 100, Default::default());
    Node {
        shards: (0..shards).map(|_| Echo { quorum: false }).collect(),
        quorum: Echo { quorum: true },
        quorum_effects: Vec::new(),
        file_system: Arc::new(platform::OsFileSystem),
        clock: Clock::start(),
        settings: Settings {
            frame_max: 10 << 20,
            unanswered_max: 4,
            idle_us: 60_000_000,
            held_max: 64 << 20,
            stalled_after_us: 5_000_000,
            request_memory: RequestMemory::new(64 << 20),
            transport: Transport::with(&[]),
            events: Arc::default(),
            remote_store: None,
        },
        controller_listeners: Vec::new(),
        client_listeners: Acceptor::bind_for_shards(ListenerId(0), "127.0.0.1", 0, &limits).unwrap(),
        node_id: 1,
        dynamic_listeners: {
            let config = StaticConfig::parse(&properties(OLD, &[])).unwrap();
            DynamicListeners::new(&config.listeners, limits)
        },
        logins: Logins::default(),
        timeouts: Default::default(),
        http: None,
        handle: None,
        is_guest: false,
    }
}

/// Makes these tests run one at a time, because a signal reaches every node in the test process.
static SIGNAL_LOCK: std::sync::Mutex<()> = std::sync::Mutex::new(());

/// Sends one frame and reads it back.
fn echo(socket: &mut TcpStream, frame: &[u8]) {
    socket.write_all(&[&(frame.len() as i32).to_be_bytes()[..], frame].concat()).unwrap();
    let mut got = vec![0; frame.len() + 4];
    socket.read_exact(&mut got).unwrap();
    assert_eq!(&got[4..], frame);
}

/// Polls `holds` until it returns true. Panics after about ten seconds.
fn wait_until(mut holds: impl FnMut() -> bool) {
    for _ in 0..1000 {
        if holds() {
            return;
        }
        thread::sleep(Duration::from_millis(10));
    }
    panic!("the condition did not become true in time");
}

#[test]
fn a_listener_is_opened_and_closed_with_its_connections() {
    let _alone = SIGNAL_LOCK.lock().unwrap();
    let (ready, address) = mpsc::channel();
    thread::spawn(move || run(node(2), |addresses| ready.send(addresses[0]).unwrap()).unwrap());
    let mut first = TcpStream::connect(address.recv().unwrap()).unwrap();
    let port = testkit::free_port();
    echo(&mut first, format!("listeners={OLD},NEW://127.0.0.1:{port}").as_bytes());
    // Open one connection for each shard's thread.
    let mut others = Vec::new();
    wait_until(|| {
        others.extend(TcpStream::connect(("127.0.0.1", port)).ok());
        others.len() == 2
    });
    others.iter_mut().for_each(|socket| echo(socket, b"hello"));
    echo(&mut first, format!("listeners={OLD}").as_bytes());
    for mut socket in others {
        assert_eq!(socket.read(&mut [0; 10]).unwrap_or(0), 0, "closed");
    }
    wait_until(|| TcpStream::connect(("127.0.0.1", port)).is_err());
    echo(&mut first, b"still here");
}

/// Shard 0's thread accepts connections for all shards. While it is blocked, two clients connect, and then their
/// listener is removed from the configs.
#[test]
fn no_connection_outlives_its_listener() {
    let _alone = SIGNAL_LOCK.lock().unwrap();
    let (ready, address) = mpsc::channel();
    thread::spawn(move || run(node(2), |addresses| ready.send(addresses[0]).unwrap()).unwrap());
    let address = address.recv().unwrap();
    let [mut first_shard, mut second_shard] = [0, 1].map(|_| TcpStream::connect(address).unwrap());
    echo(&mut first_shard, b"hello");
    let port = testkit::free_port();
    echo(&mut second_shard, format!("listeners={OLD},NEW://127.0.0.1:{port}").as_bytes());
    let mut early = None;
    wait_until(|| {
        early = TcpStream::connect(("127.0.0.1", port)).ok();
        early.is_some()
    });
    // A successful echo shows that shard 0's thread now accepts connections on the new listener.
    echo(&mut early.unwrap(), b"hello");
    first_shard.write_all(b"\0\0\0\x04busy").unwrap();
    thread::sleep(BUSY / 4);
    let late = [0, 1].map(|_| TcpStream::connect(("127.0.0.1", port)).unwrap());
    echo(&mut second_shard, format!("listeners={OLD}").as_bytes());
    for mut socket in late {
        socket.set_read_timeout(Some(BUSY * 5)).unwrap();
        let end = socket.read(&mut [0; 10]).map_err(|error| error.kind());
        assert!(matches!(end, Ok(0) | Err(io::ErrorKind::ConnectionReset)), "{end:?}");
    }
}

fn echo_some(address: SocketAddr, seed: usize) {
    let mut socket = TcpStream::connect(address).unwrap();
    let frames: Vec<Vec<u8>> = (0..50)
        .map(|i| vec![(i + seed) as u8; (i * i * i * seed) % 300_000 + usize::from(i % 7 != 0)])
        .collect();
    let bytes: Vec<u8> =
        frames.iter().flat_map(|f| [&(f.len() as i32).to_be_bytes()[..], f].concat()).collect();
    let mut writer = socket.try_clone().unwrap();
    let expected = bytes.clone();
    let thread = thread::spawn(move || writer.write_all(&bytes).unwrap());
    let mut got = vec![0; expected.len()];
    socket.read_exact(&mut got).unwrap();
    thread.join().unwrap();
    assert!(got == expected, "what came back differs");
}

#[test]
fn frames_come_back_in_order_and_a_signal_stops_the_node() {
    let _alone = SIGNAL_LOCK.lock().unwrap();
    let (ready, address) = mpsc::channel();
    let process = thread::spawn(move || run(node(3), |addresses| ready.send(addresses[0]).unwrap()).unwrap());
    let address = address.recv().unwrap();
    let clients: Vec<_> = (1..8).map(|seed| thread::spawn(move || echo_some(address, seed))).collect();
    clients.into_iter().for_each(|client| client.join().unwrap());
    let mut nonsense = TcpStream::connect(address).unwrap();
    nonsense.write_all(&(-1i32).to_be_bytes()).unwrap();
    assert_eq!(nonsense.read(&mut [0; 10]).unwrap_or(0), 0, "closed");
    rustix::process::kill_process(rustix::process::getpid(), rustix::process::Signal::TERM).unwrap();
    assert_eq!(process.join().unwrap(), ProcessEnd::Stopped);
}
