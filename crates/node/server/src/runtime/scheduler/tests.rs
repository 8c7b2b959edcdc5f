//! Real threads, whose actors pass messages around and run what a test gives them.

use std::collections::BTreeSet;

use actor::event::{ActorId, Effect, Event, ShardId};
use actor::message::{Message, WorkId};
use platform::{OsFileSystem, Time};
use testkit::Wait;

use super::*;
use crate::disks::disk::Disk;
use crate::network::mailboxes::Mailboxes;
use crate::runtime::reactor::ReactorOptions;
use crate::system::clock::ThreadClock;
use crate::system::mailbox::mailbox;

const SHARDS: u16 = 4;
const TIMEOUT: Duration = Duration::from_secs(60);

type Task = Box<dyn FnOnce(Time, &mut Vec<Effect>) + Send>;

struct Relay {
    id: u16,
    tasks: mpsc::Receiver<Task>,
    arrived: mpsc::Sender<()>,
    has_started: bool,
}

/// A message that is passed on `hops` times.
fn relay(to: u16, hops: u64) -> Effect {
    Effect::Send {
        to: ActorId::Shard(ShardId(to % SHARDS)),
        message: Message::FetchWake { id: WorkId(hops) },
    }
}

impl Actor for Relay {
    fn step(&mut self, now: Time, event: Event, effects: &mut Vec<Effect>) {
        match event {
            Event::Message { message: Message::FetchWake { id: WorkId(hops @ 1..) }, .. } => {
                effects.push(relay(self.id + 1 + (hops % 3) as u16, hops - 1));
            }
            Event::Tick if !self.has_started => self.has_started = true,
            Event::Message { .. } | Event::Tick => self.arrived.send(()).unwrap(),
            Event::Shutdown => effects.push(Effect::Stopped),
            _ => self.tasks.recv().unwrap()(now, effects),
        }
    }

    fn end_of_turn(&mut self, _: Time, _: &mut Vec<Effect>) {}
}

struct TestNode {
    mailboxes: Vec<Sender<Mail>>,
    tasks: Vec<mpsc::Sender<Task>>,
    clocks: Vec<ThreadClock>,
    arrivals: mpsc::Receiver<()>,
    scheduler: thread::JoinHandle<io::Result<()>>,
}

impl TestNode {
    /// Returns once all shards share one thread.
    fn start(cores: usize) -> TestNode {
        let (mailboxes, receivers): (Vec<_>, Vec<_>) = (0..SHARDS).map(|_| mailbox().unwrap()).unzip();
        let (arrived, arrivals) = mpsc::channel();
        let clock = Clock::start();
        let mut tasks = Vec::new();
        let mut reactors = Vec::new();
        for (id, mailbox) in (0..).zip(receivers) {
            let (sender, receiver) = mpsc::channel();
            tasks.push(sender);
            let options = ReactorOptions {
                actor: Relay { id, tasks: receiver, arrived: arrived.clone(), has_started: false },
                effects: Vec::new(),
                id: ActorId::Shard(ShardId(id)),
                clock,
                settings: crate::runtime::reactor::tests::settings(),
                file_system: Arc::new(OsFileSystem),
                disk: Disk::start("test", Default::default()).unwrap(),
                own: mailboxes[usize::from(id)].clone(),
                mailbox,
                mailboxes: Mailboxes { quorum: mailboxes[0].clone(), shards: mailboxes.clone() },
                notices: mpsc::channel().0,
            };
            reactors.push(Reactor::new(options).unwrap());
        }
        let clocks = reactors.iter().map(|reactor| reactor.thread_clock.clone()).collect();
        let scheduler = thread::spawn(move || run(reactors, cores));
        let node = TestNode { mailboxes, tasks, clocks, arrivals, scheduler };
        Wait::MINUTE.until(|| node.thread_count() == 1);
        node
    }

    fn submit(&self, shard: usize, task: impl FnOnce(Time, &mut Vec<Effect>) + Send + 'static) {
        self.tasks[shard].send(Box::new(task)).unwrap();
        self.mailboxes[shard].send(Mail::Event(Event::ReadMetrics));
    }

    fn thread_of(&self, shard: usize) -> String {
        let (sender, name) = mpsc::channel();
        self.submit(shard, move |_, _| sender.send(thread::current().name().unwrap().to_owned()).unwrap());
        name.recv_timeout(TIMEOUT).unwrap()
    }

    fn thread_count(&self) -> usize {
        BTreeSet::from_iter((0..self.tasks.len()).map(|shard| self.thread_of(shard))).len()
    }

    fn stop(self) {
        for mailbox in &self.mailboxes {
            mailbox.send(Mail::Event(Event::Shutdown));
        }
        self.scheduler.join().unwrap().unwrap();
    }
}

#[test]
fn load_spreads_the_shards_over_all_cores_and_loses_no_message_or_timer() {
    let node = TestNode::start(3);
    Wait::MINUTE.until(|| {
        for shard in 0..4 {
            node.submit(shard, |now, effects| {
                effects
                    .extend([relay(0, 10_000), Effect::WakeAt { monotonic_us: now.monotonic_us + 30_000 }]);
            });
        }
        for _ in 0..8 {
            node.arrivals.recv_timeout(TIMEOUT).unwrap();
        }
        node.thread_count() == 3
    });
    node.stop();
}

#[test]
fn a_blocked_shard_holds_up_no_other_and_its_processor_time_stands_still() {
    let node = TestNode::start(1);
    let (release, released) = mpsc::channel::<()>();
    let (block, blocked) = mpsc::channel();
    node.submit(2, move |_, effects| {
        block.send(()).unwrap();
        released.recv().unwrap();
        // The thread has been replaced by now, and must not keep this message to itself.
        effects.push(relay(0, 0));
    });
    blocked.recv().unwrap();
    assert_eq!([0, 1, 3].map(|shard| node.thread_of(shard)), ["shard-0", "shard-1", "shard-3"]);
    Wait::MINUTE.until(|| {
        let before = [node.clocks[0].read(), node.clocks[2].read()];
        node.thread_of(0);
        thread::sleep(Duration::from_millis(20));
        node.clocks[0].read() > before[0] && before[1].is_some() && node.clocks[2].read() == before[1]
    });
    release.send(()).unwrap();
    node.arrivals.recv_timeout(TIMEOUT).unwrap();
    Wait::MINUTE.until(|| node.thread_count() == 1);
    node.stop();
}
