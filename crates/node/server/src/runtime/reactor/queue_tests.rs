//! Tests the size of the request queue that a scrape gets. The test gives the reactor each turn, so requests can wait.

use std::io::Write;
use std::sync::{Arc, mpsc};

use actor::event::{Effect, Event};
use metadata::configs::SecurityProtocol;
use platform::{OsFileSystem, Time};

use super::tests::{SHARD, arrive, settings};
use super::{Actor, Mail, Notice, Reactor, ReactorOptions};
use crate::disks::disk::Disk;
use crate::network::mailboxes::Mailboxes;
use crate::system::clock::Clock;
use crate::system::mailbox::mailbox;

struct Scraped;

impl Actor for Scraped {
    fn step(&mut self, _: Time, event: Event, effects: &mut Vec<Effect>) {
        match event {
            Event::ReadMetrics => effects.push(Effect::Metrics(Box::default())),
            Event::Frame { connection, .. } => effects.push(Effect::NoReply { connection }),
            _ => {}
        }
    }

    fn end_of_turn(&mut self, _: Time, _: &mut Vec<Effect>) {}
}

#[test]
fn the_queue_has_the_requests_that_wait_for_the_thread() {
    let (own, inbox) = mailbox().unwrap();
    let (notices, noticed) = mpsc::channel();
    let options = ReactorOptions {
        actor: Scraped,
        effects: Vec::new(),
        id: SHARD,
        clock: Clock::start(),
        settings: settings(),
        file_system: Arc::new(OsFileSystem),
        disk: Disk::start("test", Default::default()).unwrap(),
        own: own.clone(),
        mailbox: inbox,
        mailboxes: Mailboxes { quorum: own.clone(), shards: vec![own.clone()] },
        notices,
    };
    let mut reactor = Reactor::new(options).unwrap();
    let mut scrape = || {
        own.send(Mail::Event(Event::ReadMetrics));
        let mut events = Vec::with_capacity(16);
        reactor.wait(&mut events).unwrap();
        reactor.turn(reactor.clock.now(), &mut events);
        let Ok(Notice::Metrics(_, collected)) = noticed.try_recv() else { panic!("the turn has no metrics") };
        collected.1.queued_requests
    };
    let mut clients = Vec::new();
    for _ in 0..3 {
        let (client, socket, arrival) = arrive(SecurityProtocol::Plaintext);
        clients.push((client, socket.try_clone().unwrap()));
        own.send(Mail::Accepted(socket, arrival));
    }
    assert_eq!(scrape(), 0);
    for (client, accepted) in &mut clients {
        client.write_all(&[0, 0, 0, 5, 0, 3, 0, 9, 0]).unwrap();
        testkit::wait_until(|| accepted.peek(&mut [0]).is_ok());
    }
    assert_eq!(scrape(), 3);
    assert_eq!(scrape(), 0);
}
