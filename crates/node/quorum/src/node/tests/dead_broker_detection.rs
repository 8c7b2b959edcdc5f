//! Tests of dead broker detection: a remote broker joins this node's cluster, and then its connections close.

use actor::event::{Address, ConnectionId, Event};
use actor::peers::HeaderTags;
use protocol::extensions::heartbeat::health;
use protocol::messages::{
    BrokerHeartbeatRequest, BrokerRegistrationRequest, FetchRequest, broker_registration_request,
    fetch_request,
};
use protocol::{Request, RequestHeader, Response, Str, Writer};
use types::Uuid;

use super::{Node, formatted, frame};

impl Node {
    /// Registers broker 2 on this connection, and lets its listener accept the reachability check. Returns
    /// the broker epoch.
    pub(super) fn join(&mut self, connection: ConnectionId) -> i64 {
        let epoch = self.join_unchecked(connection);
        let (check, address) = self.dialed.pop().expect("a reachability check");
        assert_eq!((&address, self.dialed.len()), (&Address::new("two", 9092), 0));
        self.step(Event::Dialed { connection: check });
        epoch
    }

    /// Registers and unfences broker 2. The controller does not know yet whether its listener can be reached.
    fn join_unchecked(&mut self, connection: ConnectionId) -> i64 {
        let epoch = self.register(connection, 2);
        assert!(!self.heartbeat(connection, epoch, false));
        epoch
    }

    /// Registers a broker of another process on this connection. Returns the broker epoch.
    pub(super) fn register(&mut self, connection: ConnectionId, broker_id: i32) -> i64 {
        self.open(connection);
        let feature = |(name, least, most): (&'static str, i16, i16)| broker_registration_request::Feature {
            name: Str::from_static(name),
            min_supported_version: least,
            max_supported_version: most,
        };
        let listener = broker_registration_request::Listener {
            name: "PLAINTEXT".into(),
            host: "two".into(),
            port: 9092,
            security_protocol: 0,
        };
        let request = BrokerRegistrationRequest {
            broker_id,
            cluster_id: Str::from(self.quorum.node.cluster_id.to_string()),
            incarnation_id: Uuid([2; 16]),
            listeners: vec![listener],
            features: metadata::features::Release::Kafka44.features().into_iter().map(feature).collect(),
            log_dirs: vec![Uuid([3; 16])],
            ..Default::default()
        };
        let reply = self.call(connection, 4, Request::BrokerRegistration(request));
        let Response::BrokerRegistration(reply) = reply else { panic!("{reply:?}") };
        assert_eq!(reply.error_code, 0);
        reply.broker_epoch
    }

    /// Sends a heartbeat of broker 2. Returns whether the broker is fenced.
    fn heartbeat(&mut self, connection: ConnectionId, broker_epoch: i64, want_fence: bool) -> bool {
        let current_metadata_offset = self.images.last().expect("an image").1;
        let request = BrokerHeartbeatRequest {
            broker_id: 2,
            broker_epoch,
            current_metadata_offset,
            want_fence,
            ..Default::default()
        };
        match self.call(connection, 1, Request::BrokerHeartbeat(request)) {
            Response::BrokerHeartbeat(reply) if reply.error_code == 0 => reply.is_fenced,
            other => panic!("{other:?}"),
        }
    }

    /// Sends a Fetch request for the metadata log as broker 2, without reading the response.
    fn fetch_metadata(&mut self, connection: ConnectionId) {
        let mut request = FetchRequest { max_wait_ms: 500, max_bytes: 1 << 20, ..Default::default() };
        request.replica_state.replica_id = 2;
        let partition = fetch_request::FetchPartition { partition_max_bytes: 1 << 20, ..Default::default() };
        request.topics.push(fetch_request::FetchTopic {
            topic_id: Uuid::METADATA_TOPIC,
            partitions: vec![partition],
            ..Default::default()
        });
        self.step(frame(connection, 17, &Request::Fetch(request)));
    }

    fn is_fenced(&self) -> bool {
        self.images.last().expect("an image").0.cluster.broker(2).expect("broker 2").fenced
    }
}

/// Each row has the result of the probe, and whether broker 2 is fenced after it.
#[test]
fn a_broker_is_fenced_when_its_connection_closes_and_the_probe_fails() {
    let refused = |connection| Some(Event::DialFailed { connection, reason: "refused".into() });
    let answered = |connection| Some(Event::Dialed { connection });
    type After = fn(ConnectionId) -> Option<Event>;
    let rows: [(&str, After, bool); 3] =
        [("refused", refused, true), ("connected", answered, false), ("silence", |_| None, true)];
    for (what, after, fenced) in rows {
        let mut node = Node::new();
        let connection = ConnectionId(7);
        node.join(connection);
        assert!(node.dialed.is_empty() && !node.is_fenced(), "{what}");
        node.step(Event::ConnectionClosed { connection });
        let [(probe, address)] = &node.dialed[..] else { panic!("{what}: {:?}", node.dialed) };
        assert_eq!(*address, Address::new("two", 9092));
        let event = after(*probe);
        node.now_ms += 100;
        node.step(event.unwrap_or(Event::Tick));
        assert_eq!(node.is_fenced(), fenced, "{what}");
        node.tick_after(100);
        assert_eq!(node.is_fenced(), fenced, "{what}, later");
    }
}

#[test]
fn a_fencing_is_reported_once_with_its_evidence_and_not_again_after_a_restart() {
    type Fault = fn(&mut Node, ConnectionId, i64);
    let refusal: Fault = |node, connection, _| {
        node.step(Event::ConnectionClosed { connection });
        let (connection, _) = node.dialed.pop().expect("a probe");
        node.step(Event::DialFailed { connection, reason: "refused".into() });
    };
    let silence: Fault = |node, _, _| {
        for _ in 0..24 {
            node.tick_after(500);
        }
    };
    let shutdown: Fault = |node, connection, broker_epoch| {
        let request =
            BrokerHeartbeatRequest { broker_id: 2, broker_epoch, want_shut_down: true, ..Default::default() };
        node.call(connection, 1, Request::BrokerHeartbeat(request));
    };
    for (fault, expected) in [
        (refusal, "broker 2 is fenced: it accepts no connections: refused"),
        (silence, "broker 2 is fenced: it sent no heartbeat within its session timeout of 9000 ms"),
        (shutdown, "broker 2 has finished a controlled shutdown"),
    ] {
        let file_system = formatted();
        let mut node = Node::start(&file_system, 1, 1);
        let connection = ConnectionId(7);
        let epoch = node.join(connection);
        fault(&mut node, connection, epoch);
        assert_eq!(node.events, ["broker 2 is unfenced and serves clients", expected]);
        let restarted = Node::start(&file_system, 1, node.now_ms + 1);
        assert!(
            restarted.quorum.local_broker.was_ready() && restarted.events.is_empty(),
            "{:?}",
            restarted.events
        );
    }
}

/// The controller's process is suspended while the broker accepts the probe connection. On resuming, the controller
/// handles another event before it sees the probe's result.
#[test]
fn a_probe_gets_more_time_after_the_controller_was_stopped() {
    for (is_answered, fenced) in [(true, false), (false, true)] {
        let mut node = Node::new();
        let connection = ConnectionId(7);
        node.join(connection);
        node.step(Event::ConnectionClosed { connection });
        let (probe, _) = node.dialed.pop().expect("a probe");
        node.tick_after(1000);
        assert!(!node.is_fenced(), "{is_answered}");
        if is_answered {
            node.step(Event::Dialed { connection: probe });
        }
        node.tick_after(100);
        assert_eq!(node.is_fenced(), fenced, "{is_answered}");
    }
}

/// Connections may be refused by a firewall, a proxy, or a listener that is meant for other clients. A failed
/// connection to an endpoint that has never been reachable is therefore no evidence that the broker has died.
#[test]
fn a_broker_that_was_never_reachable_is_not_fenced() {
    for is_refused in [true, false] {
        let mut node = Node::new();
        let connection = ConnectionId(7);
        node.join_unchecked(connection);
        for round in 0..8 {
            for (check, _) in std::mem::take(&mut node.dialed) {
                if is_refused {
                    node.step(Event::DialFailed { connection: check, reason: "refused".into() });
                }
            }
            if round == 4 {
                node.step(Event::ConnectionClosed { connection });
            }
            node.tick_after(1000);
            assert!(!node.is_fenced(), "{is_refused} {round}");
        }
    }
}

/// The broker opens another connection during the probe, and its listener refuses the probe.
#[test]
fn a_broker_that_sends_a_heartbeat_during_the_probe_is_not_fenced() {
    let mut node = Node::new();
    let (first, second) = (ConnectionId(7), ConnectionId(8));
    let epoch = node.join(first);
    node.step(Event::ConnectionClosed { connection: first });
    let (probe, _) = node.dialed.pop().expect("a probe");
    node.open(second);
    assert!(!node.heartbeat(second, epoch, false));
    node.step(Event::DialFailed { connection: probe, reason: "refused".into() });
    assert!(!node.is_fenced());
}

/// An exiting process closes its connections before it closes its listener. The first probes may therefore still
/// connect, but they are closed again without the process ever accepting them.
#[test]
fn a_closed_probe_is_repeated_up_to_five_times() {
    for (closed, fenced) in [(1, true), (5, true), (6, false)] {
        let mut node = Node::new();
        let connection = ConnectionId(7);
        node.join(connection);
        node.step(Event::ConnectionClosed { connection });
        for times in 1..=closed {
            assert_eq!(node.dialed.len(), times);
            let probe = node.dialed[times - 1].0;
            node.now_ms += 50;
            node.step(Event::Dialed { connection: probe });
            node.step(Event::ConnectionClosed { connection: probe });
        }
        let last = node.dialed.last().expect("a probe").0;
        node.step(Event::DialFailed { connection: last, reason: "refused".into() });
        assert_eq!(node.is_fenced(), fenced, "{closed} closed");
        node.tick_after(2000);
        assert_eq!(node.is_fenced(), fenced, "{closed} closed, later");
    }
}

/// The broker dies before this controller has received a heartbeat from it.
#[test]
fn a_broker_is_probed_when_its_metadata_fetch_connection_closes() {
    let mut node = Node::new();
    let (heartbeats, fetches) = (ConnectionId(7), ConnectionId(8));
    node.join(heartbeats);
    node.open(fetches);
    node.fetch_metadata(fetches);
    node.step(Event::ConnectionClosed { connection: heartbeats });
    assert!(node.dialed.is_empty(), "the broker has another connection");
    node.step(Event::ConnectionClosed { connection: fetches });
    assert_eq!(node.dialed.len(), 1);
}

#[test]
fn a_broker_with_another_connection_or_already_fenced_is_not_changed() {
    let mut node = Node::new();
    let (first, second, third) = (ConnectionId(7), ConnectionId(8), ConnectionId(9));
    let epoch = node.join(first);
    node.open(second);
    assert!(!node.heartbeat(second, epoch, false));
    node.step(Event::ConnectionClosed { connection: first });
    assert!(node.dialed.is_empty());
    node.step(Event::ConnectionClosed { connection: second });
    let (probe, _) = node.dialed[0];
    // The broker asks to be fenced before the probe has ended.
    node.open(third);
    assert!(node.heartbeat(third, epoch, true));
    assert!(node.is_fenced());
    let end = node.images.last().expect("an image").1;
    node.step(Event::DialFailed { connection: probe, reason: "refused".into() });
    assert_eq!(node.images.last().expect("an image").1, end, "the failed probe changes nothing");
}

/// Once this node has closed a broker's connection itself, that connection must no longer count as evidence that the
/// broker is alive.
#[test]
fn a_connection_closed_by_the_controller_is_no_sign_of_life() {
    let mut node = Node::new();
    let (first, second) = (ConnectionId(7), ConnectionId(8));
    let epoch = node.join(first);
    node.open(second);
    assert!(!node.heartbeat(second, epoch, false));
    node.step(Event::Frame { connection: first, bytes: bytes::Bytes::from_static(b"nonsense") });
    assert!(node.dialed.is_empty());
    node.step(Event::ConnectionClosed { connection: second });
    assert_eq!(node.dialed.len(), 1);
}

/// A heartbeat response must not wait for an unrelated record to be flushed, because the broker does not send its next
/// heartbeat until it gets the response.
#[test]
fn a_heartbeat_is_answered_while_a_flush_is_pending() {
    let mut node = Node::new();
    let connection = ConnectionId(7);
    let epoch = node.join(connection);
    node.held_flushes = Some(Default::default());
    node.tick_after(501);
    assert_eq!(
        node.held_flushes.as_ref().map(|held| held.len()),
        Some(1),
        "a NoOp record waits for its flush"
    );
    assert!(!node.heartbeat(connection, epoch, false));
}

#[test]
fn a_broker_that_freezes_as_it_is_unfenced_is_fenced_before_its_session_expires() {
    let mut node = Node::start(&formatted(), 1, 0);
    let connection = ConnectionId(1);
    let broker_epoch = node.register(connection, 2);
    let heartbeat = Request::BrokerHeartbeat(BrokerHeartbeatRequest {
        broker_id: 2,
        broker_epoch,
        current_metadata_offset: broker_epoch,
        ..Default::default()
    });
    let mut tags = HeaderTags::default();
    tags.insert(health::TAG, health::encode(&Default::default()));
    let header = RequestHeader {
        api_key: heartbeat.api_key().code(),
        api_version: 1,
        correlation_id: 1,
        client_id: None,
    };
    let mut writer = Writer::new();
    tags.encode(&header, &mut writer).unwrap();
    heartbeat.encode(1, &mut writer).unwrap();
    node.step(Event::Frame { connection, bytes: writer.into_bytes().unwrap() });
    assert!(!node.is_fenced());
    for _ in 0..30 {
        node.tick_after(100);
    }
    assert!(node.is_fenced());
}
