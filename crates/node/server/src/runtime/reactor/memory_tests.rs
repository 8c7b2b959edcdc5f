//! Tests the request memory limit with real sockets. A request must release its memory once it is written to the log,
//! requests other than Produce must always get through, and a fast sender must be slowed down without losing data.

use std::io::Write;
use std::net::TcpStream;
use std::thread;
use std::time::Duration;

use actor::event::Event;

use super::tests::{SHARD, Seen, TestReactor, UNANSWERED, UNWRITTEN, connect, settings, start_with, stop};
use super::{Mail, Settings};
use crate::network::request_memory::RequestMemory;

pub const PRODUCE: u8 = 0;
pub const HEARTBEAT: u8 = 12;
pub const ANSWERED: u8 = 9;
pub const MIB: usize = 1 << 20;
/// How long a test waits to confirm that nothing happens.
const QUIET: Duration = Duration::from_millis(100);

/// Builds a request in wire format.
pub fn frame(api_key: u8, version: u8, number: u8, size: usize) -> Vec<u8> {
    let mut frame = (size as u32).to_be_bytes().to_vec();
    frame.extend([0, api_key, 0, version, number]);
    frame.resize(4 + size, 7);
    frame
}

/// Starts a reactor with a 1 MiB memory limit for Produce requests and a maximum request size of 2 MiB.
fn start() -> TestReactor {
    start_with(SHARD, Settings { request_memory: RequestMemory::new(MIB), frame_max: 2 * MIB, ..settings() })
}

/// Writes the frames from a separate thread, because the reactor may read them late or never.
fn send(reactor: &TestReactor, frames: Vec<u8>) -> thread::JoinHandle<TcpStream> {
    let mut client = connect(reactor);
    thread::spawn(move || {
        let _ = client.write_all(&frames);
        client
    })
}

fn seen(reactor: &TestReactor, count: usize) -> Vec<u8> {
    let mut numbers: Vec<u8> = reactor
        .seen
        .iter()
        .take(count)
        .map(|seen| match seen {
            Seen::Frame(number) => number,
            Seen::Closed => panic!("closed"),
        })
        .collect();
    numbers.sort_unstable();
    numbers
}

#[test]
fn written_requests_hold_no_memory_while_they_wait_for_a_response() {
    let reactor = start();
    let clients: Vec<_> = (0..10)
        .map(|number| {
            let one = frame(PRODUCE, UNANSWERED, number, 700_000);
            send(&reactor, one.repeat(2))
        })
        .collect();
    assert_eq!(seen(&reactor, 20), (0..10).flat_map(|number| [number; 2]).collect::<Vec<_>>());
    drop(clients);
    stop(reactor);
}

/// Once a client has reached its limit of unanswered requests, its further frames are not read, so they do not take
/// memory away from other clients.
#[test]
fn a_client_that_does_not_wait_for_responses_does_not_fill_the_memory() {
    let reactor = start();
    let one = frame(PRODUCE, UNANSWERED, 1, 30_000);
    let clients: Vec<_> = (0..10).map(|_| send(&reactor, one.repeat(100))).collect();
    assert_eq!(seen(&reactor, 20), [1; 20]);
    let others = send(&reactor, frame(PRODUCE, ANSWERED, 2, MIB).repeat(5));
    assert_eq!(seen(&reactor, 5), [2; 5]);
    stop(reactor);
    drop((clients, others));
}

#[test]
fn other_requests_are_read_while_the_produce_memory_is_full() {
    let reactor = start();
    let full = send(&reactor, frame(PRODUCE, UNWRITTEN, 1, 2 * MIB));
    assert_eq!(seen(&reactor, 1), [1]);
    // Whether a request is small or large, the reactor reads only the first bytes, which determine its kind.
    let waiting =
        [send(&reactor, frame(PRODUCE, ANSWERED, 2, 5)), send(&reactor, frame(PRODUCE, ANSWERED, 2, MIB))];
    let mixed = [frame(HEARTBEAT, ANSWERED, 3, 5), frame(HEARTBEAT, ANSWERED, 3, 700_000)].concat();
    let mixed = send(
        &reactor,
        [mixed, frame(PRODUCE, ANSWERED, 2, 50_000), frame(HEARTBEAT, ANSWERED, 4, 5)].concat(),
    );
    assert_eq!(seen(&reactor, 2), [3, 3]);
    assert!(reactor.seen.recv_timeout(QUIET).is_err(), "there is no memory for more");
    reactor.mail.send(Mail::Event(Event::Leave));
    assert_eq!(seen(&reactor, 4), [2, 2, 2, 4]);
    drop((full, waiting, mixed));
    stop(reactor);
}

#[test]
fn a_frame_gets_through_even_if_it_is_larger_than_the_memory() {
    let reactor = start_with(SHARD, Settings { request_memory: RequestMemory::new(1), ..settings() });
    let clients: Vec<_> =
        (0..8).map(|number| send(&reactor, frame(PRODUCE, ANSWERED, number, 3 * MIB).repeat(2))).collect();
    assert_eq!(seen(&reactor, 16), (0..8).flat_map(|number| [number; 2]).collect::<Vec<_>>());
    drop(clients);
    stop(reactor);
}

#[test]
fn a_fast_sender_is_slowed_down_and_loses_nothing() {
    // Requests must get through even if the per-connection limit `held_max` is smaller than a single frame.
    let reactor = start_with(SHARD, Settings { held_max: 20_000, unanswered_max: 16, ..settings() });
    let client =
        send(&reactor, (0..200).flat_map(|number| frame(PRODUCE, ANSWERED, number, 30_000)).collect());
    let numbers: Vec<Seen> = reactor.seen.iter().take(200).collect();
    assert_eq!(numbers, (0..200).map(Seen::Frame).collect::<Vec<_>>(), "each once, in order");
    drop(client);
    stop(reactor);
}

#[test]
fn a_stalled_request_is_closed_to_free_memory() {
    let memory = RequestMemory::new(MIB);
    let reactor =
        start_with(SHARD, Settings { stalled_after_us: 50_000, request_memory: memory, ..settings() });
    let mut still = connect(&reactor);
    still.write_all(&frame(PRODUCE, ANSWERED, 1, 3 * MIB)[..2 * MIB]).unwrap();
    let other = send(&reactor, frame(PRODUCE, ANSWERED, 2, MIB));
    let both: Vec<Seen> = reactor.seen.iter().take(2).collect();
    assert!(both.contains(&Seen::Frame(2)) && both.contains(&Seen::Closed), "{both:?}");
    drop(other);
    stop(reactor);
}
