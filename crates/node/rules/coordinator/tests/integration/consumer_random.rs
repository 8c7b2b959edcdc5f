//! Clients of both protocols start and stop in one group, while writes fail, replies get lost and the coordinator
//! changes. No partition may ever have two owners. When the faults end, every partition must get an owner, and a
//! compacted log must restore the group.

use coordinator::group::{Command, Response};
use platform::Random;
use protocol::messages::ConsumerGroupDescribeRequest;
use protocol::{ErrorCode, Str};

use crate::harness::Driver;
use crate::harness::consumer_client::{Client, GROUP, SESSION_MS};

const PARTITIONS: i32 = 7;
const CLIENTS: usize = 4;

struct World {
    driver: Driver,
    clients: [Option<Client>; CLIENTS],
    random: Random,
}

impl World {
    fn new(random: &mut Random) -> World {
        let mut driver = Driver::new(random.next_u64());
        driver.set_partitions(PARTITIONS);
        driver.config.initial_rebalance_delay_ms = 0;
        driver.config.may_downgrade = !random.one_in(5);
        driver.config.consumer.defaults.session_timeout_ms = SESSION_MS;
        driver.config.consumer.defaults.assignment_interval_ms = random.below(2) as i32 * 200;
        World { driver, clients: Default::default(), random: random.fork() }
    }

    fn send(&mut self, slot: usize) {
        if let Some(client) = self.clients[slot].as_mut().filter(|client| client.waits_for.is_none()) {
            let (version, command) = client.request(PARTITIONS);
            client.waits_for = Some(self.driver.command(version, "c", command));
        }
    }

    /// Stops the client in a slot, or starts one. The first slot has a static member.
    fn toggle(&mut self, slot: usize) {
        if let Some(client) = self.clients[slot].take() {
            if let Some((version, command)) = client.farewell().filter(|_| !self.random.one_in(8)) {
                self.driver.command(version, "c", command);
            }
            return;
        }
        let is_classic = self.random.one_in(2);
        self.clients[slot] = Some(Client {
            is_classic,
            uses_regex: self.random.one_in(4),
            id: if is_classic { Str::default() } else { Str::from(self.random.uuid().to_string()) },
            instance_id: (slot == 0).then(|| Str::from("static")),
            ..Client::default()
        });
    }

    fn deliver(&mut self, loses_replies: bool) {
        for (token, reply) in self.driver.take_replies() {
            let Some(client) =
                self.clients.iter_mut().flatten().find(|client| client.waits_for == Some(token))
            else {
                continue;
            };
            client.waits_for = None;
            if !(loses_replies && self.random.one_in(12)) {
                client.on_reply(reply);
            }
        }
        let owned = self.owned();
        assert!(owned.is_sorted_by(|a, b| a < b), "a partition has two owners: {:?}", self.clients);
    }

    fn owned(&self) -> Vec<i32> {
        let mut owned: Vec<i32> =
            self.clients.iter().flatten().flat_map(|client| client.owned.clone()).collect();
        owned.sort_unstable();
        owned
    }

    /// This takes less time than a session, so no running client is removed while it owns partitions.
    fn disturb(&mut self) {
        self.driver.hold = true;
        for _ in 0..150 {
            let (slot, writes) = (self.random.below(CLIENTS as u64) as usize, self.driver.held.len());
            match self.random.below(60) {
                0 => self.driver.reload(),
                1..6 => self.toggle(slot),
                6..12 => self.driver.advance(50),
                12..28 => self.driver.commit(),
                _ => self.send(slot),
            }
            if self.driver.held.len() > writes && self.random.one_in(8) {
                self.driver.fail_last(ErrorCode::NotEnoughReplicas);
            }
            self.deliver(true);
        }
        self.driver.hold = false;
        self.driver.commit();
    }

    fn settle(&mut self) {
        for _ in 0..50 {
            for slot in 0..CLIENTS {
                self.send(slot);
                self.deliver(false);
            }
            self.driver.advance(1_000);
        }
        let expected = if self.clients.iter().any(Option::is_some) { PARTITIONS } else { 0 };
        assert!(self.owned().into_iter().eq(0..expected), "a partition has no owner: {:?}", self.clients);
        assert!(self.driver.answered.values().all(|count| *count == 1));
        assert_eq!(self.driver.answered.len() as u64, self.driver.next_token - 1, "a request has no reply");
    }

    fn describe(&mut self) -> Response {
        let request = ConsumerGroupDescribeRequest { group_ids: vec![GROUP], ..Default::default() };
        self.driver.command(1, "c", Command::ConsumerGroupDescribe(request));
        self.driver.only_reply()
    }
}

#[test]
fn each_partition_has_one_owner() {
    testkit::fuzzing::each_seed(60, |random| {
        let mut world = World::new(random);
        for _ in 0..4 {
            world.disturb();
            world.settle();
            let before = world.describe();
            world.driver.compact();
            world.driver.reload();
            assert_eq!(world.describe(), before);
        }
    });
}
