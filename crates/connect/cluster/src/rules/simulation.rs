//! Workers with the real `Member` and `ConfigState` around a model of the coordinator, under seeded faults: crashes,
//! lost sessions, lost assignments, workers that lag behind the config topic, and compaction.
//!
//! After each step no job has two owners. When the faults end, the group comes to rest, every job runs, and the load is
//! even. If a worker then dies, its jobs wait for exactly the delay, and the other workers keep all of theirs.

use std::collections::BTreeMap;

use client::Properties;
use platform::Random;

use super::config_record::ConfigRecord;
use super::config_state::ConfigState;
use super::job::{Job, Jobs};
use super::member::{Election, Member};
use super::wire::{Assignment, Claim, Protocol};
use testkit::fuzzing::{each_seed, pick};

struct Worker {
    id: String,
    member: Member,
    configs: ConfigState,
}

struct Cluster {
    now_ms: u64,
    delay_ms: u64,
    is_eager: bool,
    /// By the number in their URL.
    workers: BTreeMap<u64, Worker>,
    leader: Option<u64>,
    /// A worker has left, so the coordinator begins a round.
    has_lost_member: bool,
    starts: u64,
    log: Vec<(i64, ConfigRecord)>,
    /// The number of tasks of each connector, as the user has asked.
    wanted: BTreeMap<String, usize>,
}

impl Worker {
    fn read(&mut self, log: &[(i64, ConfigRecord)], up_to: i64) {
        let from = self.configs.offset();
        for (offset, record) in log.iter().filter(|(offset, _)| (from..up_to).contains(offset)) {
            self.configs.replay(*offset, record.clone());
        }
    }
}

impl Cluster {
    fn start_worker(&mut self, number: u64, random: &mut Random) {
        self.kill(number);
        self.starts += 1;
        let protocol = *pick(&[Protocol::Compatible, Protocol::Sessioned], random);
        let protocol = if self.is_eager { Protocol::Eager } else { protocol };
        let member = Member::new(format!("http://{number}/"), protocol, self.delay_ms);
        let id = format!("{}-{}", random.below(100), self.starts);
        let mut worker = Worker { id, member, configs: ConfigState::default() };
        worker.read(&self.log, i64::MAX);
        self.workers.insert(number, worker);
    }

    fn kill(&mut self, number: u64) {
        self.has_lost_member |= self.workers.remove(&number).is_some();
        self.leader.take_if(|leader| *leader == number);
    }

    fn write(&mut self, records: Vec<ConfigRecord>) {
        let end = self.log.last().map_or(0, |(offset, _)| offset + 1);
        self.log.extend((end..).zip(records));
    }

    /// Keeps the last record of each key. Tombstones stay until every worker has read them.
    fn compact(&mut self) {
        let last: BTreeMap<String, i64> =
            self.log.iter().map(|(offset, record)| (record.encode().0, *offset)).collect();
        self.log.retain(|(offset, record)| last[&record.encode().0] == *offset);
    }

    fn fault(&mut self, random: &mut Random) {
        let (number, name) = (random.below(5), format!("c-{}", random.below(6)));
        match random.below(12) {
            0..3 => self.start_worker(number, random),
            3 => self.kill(number),
            4 => self.workers.get_mut(&number).into_iter().for_each(|worker| worker.member.on_loss()),
            5 if self.wanted.remove(&name).is_some() => self.write(vec![ConfigRecord::Connector(name, None)]),
            6 => self.compact(),
            7 => self.now_ms += random.below(self.delay_ms + 1),
            _ => {
                let tasks = random.below(6) as usize;
                self.wanted.insert(name.clone(), tasks);
                let config = [("tasks".to_owned(), tasks.to_string())].into();
                self.write(vec![ConfigRecord::Connector(name, Some(config))]);
            }
        }
    }

    /// The leader repairs what compaction has damaged, and each connector instance publishes its tasks if its worker does not see them.
    fn publish(&mut self) -> bool {
        let mut records = Vec::new();
        if let Some(leader) = self.leader.and_then(|leader| self.workers.get_mut(&leader)) {
            leader.read(&self.log, i64::MAX);
            records = leader.member.repairs(&leader.configs);
        }
        for worker in self.workers.values() {
            for Job { connector: name, .. } in worker.member.owned().iter().filter(|job| job.task.is_none()) {
                let Some(current) = worker.configs.connector(name) else { continue };
                let tasks = vec![Properties::new(); current.config["tasks"].parse().unwrap()];
                if self.wanted.contains_key(name) && !worker.configs.has_tasks(name, &tasks) {
                    records.extend(ConfigRecord::task_set(name, tasks));
                }
            }
        }
        let has_written = !records.is_empty();
        self.write(records);
        has_written
    }

    fn is_round_due(&self) -> bool {
        let must_join = |worker: &Worker| worker.member.must_join(self.now_ms, &worker.configs);
        !self.workers.is_empty() && (self.has_lost_member || self.workers.values().any(must_join))
    }

    fn elect(&mut self) -> Election {
        let leader = *self.leader.get_or_insert(*self.workers.keys().next().unwrap());
        let mut offers = Vec::new();
        for worker in self.workers.values_mut() {
            worker.member.prepare_join();
            offers.push((worker.id.clone(), BTreeMap::from_iter(worker.member.claims(&worker.configs))));
        }
        let is_common = |protocol: &Protocol| offers.iter().all(|(_, claims)| claims.contains_key(protocol));
        let protocol = Protocol::ALL.into_iter().find(is_common).unwrap();
        let claims = offers.into_iter().map(|(id, claims)| (id, Claim::decode(&claims[&protocol]).unwrap()));
        Election { protocol, leader: self.workers[&leader].id.clone(), claims: claims.collect() }
    }

    fn round(&mut self, mut is_unlucky: impl FnMut() -> bool) {
        self.has_lost_member = false;
        let election = self.elect();
        let (protocol, leader) = (election.protocol, self.workers.get_mut(&self.leader.unwrap()).unwrap());
        let lags = leader.configs.offset() < election.config_offset() && is_unlucky();
        if !lags {
            leader.read(&self.log, election.config_offset());
        }
        let assignments = leader.member.lead(self.now_ms, election, (!lags).then_some(&leader.configs));
        for (id, assignment) in assignments {
            let worker = self.workers.values_mut().find(|worker| worker.id == id).unwrap();
            if is_unlucky() {
                worker.member.request_join();
                continue;
            }
            let assignment = Assignment::decode(&assignment.encode(protocol)).unwrap();
            worker.read(&self.log, assignment.config_offset);
            worker.member.on_assignment(self.now_ms, &id, protocol, assignment);
            self.running();
        }
    }

    /// Checks that no job has two owners.
    fn running(&self) -> Jobs {
        let mut all = Jobs::new();
        for job in self.workers.values().flat_map(|worker| worker.member.owned()) {
            assert!(all.insert(job.clone()), "{job} has two owners");
        }
        all
    }

    /// Runs without faults until nothing is left to do.
    fn settle(&mut self) {
        for _ in 0..40 {
            self.workers.values_mut().for_each(|worker| worker.read(&self.log, i64::MAX));
            if self.is_round_due() {
                self.round(|| false);
            } else if !self.publish() {
                match self.workers.values().filter_map(|worker| worker.member.join_at_ms()).min() {
                    Some(due) => self.now_ms = due,
                    None => return self.check_rest(),
                }
            }
        }
        panic!("the group does not come to rest");
    }

    fn check_rest(&self) {
        let of_connector = |(name, tasks): (&String, &usize)| {
            (0..*tasks as u32)
                .map(|task| Job::task(name, task))
                .chain([Job::instance(name)])
                .collect::<Vec<_>>()
        };
        assert_eq!(self.running(), self.wanted.iter().flat_map(of_connector).collect());
        for worker in self.workers.values() {
            assert!(worker.member.owned().iter().all(|job| worker.configs.config_of(job).is_some()));
        }
        for is_task in [false, true] {
            let count = |worker: &Worker| {
                worker.member.owned().iter().filter(|job| job.task.is_some() == is_task).count()
            };
            let counts: Vec<usize> = self.workers.values().map(count).collect();
            assert!(counts.iter().max().unwrap() - counts.iter().min().unwrap() <= 1, "{counts:?}");
        }
    }

    fn check_death_of_a_follower(&mut self) {
        let Some(dead) = self.workers.keys().copied().find(|number| Some(*number) != self.leader) else {
            return;
        };
        let (died_ms, had_jobs) = (self.now_ms, !self.workers[&dead].member.owned().is_empty());
        self.kill(dead);
        let before: Vec<Jobs> = self.workers.values().map(|worker| worker.member.owned().clone()).collect();
        self.settle();
        assert!(
            self.workers.values().zip(before).all(|(worker, kept)| worker.member.owned().is_superset(&kept))
        );
        assert_eq!(self.now_ms - died_ms, if had_jobs { self.delay_ms } else { 0 });
    }
}

#[test]
fn every_job_gets_exactly_one_owner() {
    each_seed(150, |random| {
        let mut cluster = Cluster {
            now_ms: 0,
            delay_ms: *pick(&[0, 100, 300_000], random),
            is_eager: random.one_in(6),
            workers: BTreeMap::new(),
            leader: None,
            has_lost_member: false,
            starts: 0,
            log: Vec::new(),
            wanted: BTreeMap::new(),
        };
        for _ in 0..random.below(60) {
            cluster.fault(random);
            cluster.now_ms += random.below(30);
            for worker in cluster.workers.values_mut().filter(|_| random.one_in(2)) {
                worker.read(&cluster.log, i64::MAX);
            }
            cluster.publish();
            if cluster.is_round_due() && !random.one_in(3) {
                cluster.round(|| random.one_in(6));
            }
        }
        cluster.start_worker(random.below(5), random);
        cluster.settle();
        if !cluster.is_eager {
            cluster.check_death_of_a_follower();
        }
    });
}
