//! Runs the role transition cases in `testdata/roles.txt`. Each row starts a node, puts it in a role and delivers one
//! message. The test then checks the new role, the persisted state and the response.

use platform::{Random, Time};
use raft::*;
use types::{LeaderEpoch, NodeId, Offset};

use crate::support::cluster::{endpoints, key, voter};
use crate::support::memory_log::{MemoryLog, Payload};

struct Node {
    raft: Raft,
    log: MemoryLog,
    now_ms: u64,
    out: Vec<Output>,
}

fn number(text: &str) -> i32 {
    text.parse().unwrap_or_else(|_| panic!("{text} is not a number"))
}

/// The word after `name`.
fn after<'a>(words: &[&'a str], name: &str) -> Option<&'a str> {
    let at = words.iter().position(|word| *word == name)?;
    words.get(at + 1).copied()
}

impl Node {
    fn start(durable: QuorumState) -> Node {
        Node::start_as(Settings::new(key(0), endpoints(0)), durable)
    }

    fn start_as(settings: Settings, durable: QuorumState) -> Node {
        let voters = VoterSet::new((0..3).map(voter));
        let records = vec![ControlRecord::KraftVersion(1), ControlRecord::Voters(voters)];
        let mut log = MemoryLog::new(Default::default()).with_bootstrap(records);
        for n in 0..10 {
            log.push(LeaderEpoch(2), Payload::Data(n));
        }
        log.flush(Offset(10));
        let quorum = log.quorum(VoterSet::default());
        let mut out = Vec::new();
        let now = Time { monotonic_us: 1000, wall_ms: 1 };
        let options = raft::StartOptions { settings, random: Random::new(1), quorum, durable: Some(durable) };
        let raft = Raft::start(options, now, &mut log, &mut out).unwrap();
        Node { raft, log, now_ms: 1, out }
    }

    fn step(&mut self, input: Input) -> Result<(), Fatal> {
        let now = Time { monotonic_us: self.now_ms * 1000, wall_ms: self.now_ms as i64 };
        self.raft.step(now, input, &mut self.log, &mut self.out)
    }

    /// Lets timers expire until the role changes or the node persists its state.
    fn wait(&mut self) {
        let before = (self.raft.role(), self.out.len());
        while before.0 == self.raft.role() && self.now_ms < 10_000 {
            self.now_ms = self.raft.deadline().unwrap().max(self.now_ms + 1);
            self.step(Input::Tick).unwrap();
            if self.out[before.1..].iter().any(|output| matches!(output, Output::Persist { .. })) {
                break;
            }
        }
    }

    fn answer_vote(&mut self, from: i32, granted: bool) {
        let sent = self.out.iter().rev().find_map(|output| match output {
            Output::Send { to, correlation, request: Request::Vote(_) } if to.id.0 == from => {
                Some(*correlation)
            }
            _ => None,
        });
        let body = Body::Vote { granted };
        self.answer(sent.expect("a vote request"), body);
    }

    fn answer(&mut self, correlation: u64, body: Body) {
        let epoch = self.raft.epoch();
        let leader = self.raft.leader();
        let answer = Answer {
            top: RaftErrorCode::NONE,
            code: RaftErrorCode::NONE,
            leader,
            epoch,
            endpoint: None,
            body,
        };
        self.step(Input::Answer { correlation, answer }).unwrap();
    }

    fn fetched(&mut self) {
        self.fetched_records(bytes::Bytes::new());
    }

    fn fetched_records(&mut self, records: bytes::Bytes) {
        let sent = self.out.iter().rev().find_map(|output| match output {
            Output::Send { correlation, request: Request::Fetch(_), .. } => Some(*correlation),
            _ => None,
        });
        let fetched = Fetched { records, ..Fetched::nothing(Some(Offset(0)), Offset(0)) };
        self.answer(sent.expect("a fetch"), Body::Fetch(fetched));
    }
}

fn node_in_role(text: &str) -> Node {
    let words: Vec<&str> = text.split_whitespace().collect();
    let epoch = LeaderEpoch(number(words[1]));
    let mut state = QuorumState::new(epoch);
    state.leader = after(&words, "leader").map(|id| NodeId(number(id))).filter(|_| words[0] != "leader");
    state.vote = after(&words, "vote").map(|id| key(number(id) as usize - 1));
    match words[0] {
        "candidate" | "leader" => state.vote = Some(key(0)),
        "resigned" => state.leader = Some(NodeId(1)),
        _ => {}
    }
    let mut node = Node::start(state);
    match words[0] {
        "prospective" => node.wait(),
        "leader" => node.answer_vote(2, true),
        _ if words.contains(&"fetched") => node.fetched(),
        _ => {}
    }
    node
}

fn replica(words: &[&str], name: &str) -> ReplicaKey {
    let id = number(after(words, name).unwrap());
    ReplicaKey::new(NodeId(id), key((id - 1).max(0) as usize).directory_id)
}

fn message(words: &[&str]) -> Request {
    let epoch = LeaderEpoch(number(words[1]));
    let leader = || NodeId(number(after(words, "leader").unwrap()));
    match words[0] {
        "vote" | "pre-vote" => {
            let (last_epoch, last_offset) = after(words, "log").unwrap().split_once('@').unwrap();
            let to = after(words, "to").map_or(key(0), |id| key(number(id) as usize - 1));
            Request::Vote(VoteRequest {
                candidate: replica(words, "from"),
                epoch,
                last_epoch: LeaderEpoch(number(last_epoch)),
                last_offset: Offset(number(last_offset).into()),
                pre_vote: words[0] == "pre-vote",
                voter: Some(to),
            })
        }
        "begin" => Request::BeginQuorumEpoch(BeginQuorumEpochRequest {
            leader: leader(),
            epoch,
            endpoints: endpoints(leader().0 as usize - 1),
            voter: Some(key(0)),
        }),
        "end" => Request::EndQuorumEpoch(EndQuorumEpochRequest {
            leader: leader(),
            epoch,
            endpoints: Vec::new(),
            candidates: words[5..].iter().map(|id| key(number(id) as usize - 1)).collect(),
        }),
        "fetch" => Request::Fetch(FetchRequest {
            replica: replica(words, "from"),
            epoch,
            offset: Offset(number(after(words, "at").unwrap()).into()),
            last_epoch: LeaderEpoch(number(after(words, "after").unwrap())),
            max_wait_ms: 500,
            max_bytes: 1,
            high_watermark: Offset(-1),
        }),
        other => panic!("{other} is not a message"),
    }
}

fn shown(id: Option<NodeId>) -> String {
    id.map_or("-".into(), |id| id.to_string())
}

fn role(node: &Node) -> String {
    let state = node.raft.persisted();
    let name = format!("{:?}", node.raft.role()).to_lowercase();
    let own = matches!(node.raft.role(), RoleName::Leader | RoleName::Resigned | RoleName::Prospective);
    let leader = state.leader.filter(|_| !own).map_or(String::new(), |id| format!(" leader {id}"));
    let vote = state.vote.map_or(String::new(), |vote| format!(" vote {}", vote.id));
    format!("{name} {}{leader}{vote}", state.epoch)
}

fn persisted(out: &[Output]) -> String {
    let last = out.iter().rev().find_map(|output| match output {
        Output::Persist { state, .. } => Some(*state),
        _ => None,
    });
    last.map_or("-".into(), |state| {
        let vote = shown(state.vote.map(|vote| vote.id));
        format!("{} leader {} vote {vote}", state.epoch, shown(state.leader))
    })
}

fn answered(out: &[Output], is_fetch: bool, log: &MemoryLog) -> String {
    let answer = out.iter().find_map(|output| match output {
        Output::Answer { answer, .. } => Some(answer),
        _ => None,
    });
    let Some(answer) = answer else { return if is_fetch { "waits".into() } else { "-".into() } };
    let detail = match &answer.body {
        Body::Vote { granted } => if *granted { " granted" } else { " rejected" }.to_owned(),
        Body::Fetch(fetched) if answer.code == RaftErrorCode::NONE => match fetched.diverging {
            Some(end) => format!(" diverging {}@{}", end.epoch, end.end_offset),
            None => format!(" records {}", log.first_offset(&fetched.records)),
        },
        _ => String::new(),
    };
    format!("{:?}{detail}", answer.code)
}

fn run(row: &str) -> String {
    let columns: Vec<&str> = row.split('|').map(str::trim).collect();
    let mut node = node_in_role(columns[0]);
    node.out.clear();
    let mut words: Vec<&str> = columns[1].split_whitespace().collect();
    let mut result = Ok(());
    match words[0] {
        "wait" => node.wait(),
        "gone" => {
            result = node.step(Input::Gone(NodeId(number(words[1]))));
            if let Some(ms) = after(&words, "after") {
                node.now_ms += u64::from(number(ms).unsigned_abs());
                node.step(Input::Tick).unwrap();
            }
        }
        "granted" | "rejected" => {
            let from = number(words[1]);
            node = node_in_role(columns[0]);
            let before = node.out.len();
            node.answer_vote(from, words[0] == "granted");
            node.out.drain(..before);
        }
        _ => {
            if words[0] == "end" && words.len() == 4 {
                words.push("to");
            }
            let request = message(&words);
            let listener = "CONTROLLER".to_owned();
            result = node.step(Input::Request { token: Token(1), listener, request });
        }
    }
    let (given, message) = (columns[0], columns[1]);
    if result.is_err() {
        return format!("{given} | {message} | fatal | - | -");
    }
    let answer = answered(&node.out, words[0] == "fetch", &node.log);
    format!("{given} | {message} | {} | {} | {answer}", role(&node), persisted(&node.out))
}

#[test]
fn each_role_handles_messages_as_in_the_table() {
    let table = include_str!("../../testdata/roles.txt");
    let rows: Vec<&str> =
        table.lines().filter(|line| !line.starts_with('#') && !line.trim().is_empty()).collect();
    let wrong: Vec<String> = rows
        .iter()
        .map(|row| (row, run(row)))
        .filter(|(row, actual)| **row != actual)
        .map(|(row, actual)| format!("expected {row}\n  actual {actual}"))
        .collect();
    assert!(wrong.is_empty(), "{} of {} rows\n{}", wrong.len(), rows.len(), wrong.join("\n"));
}

fn follower_of(leader: i32) -> QuorumState {
    QuorumState { leader: Some(NodeId(leader)), ..QuorumState::new(LeaderEpoch(3)) }
}

/// A broker-only node publishes metadata to its shards only once it is on the node's own disk, so even an observer has
/// to flush what it fetches.
#[test]
fn an_observer_flushes_the_records_that_it_fetches() {
    let settings = Settings { is_controller: false, ..Settings::new(key(8), endpoints(8)) };
    let mut node = Node::start_as(settings, follower_of(2));
    node.fetched();
    let mut leader = node.log.clone();
    for n in 0..2 {
        leader.push(LeaderEpoch(3), Payload::Data(n));
    }
    node.fetched_records(leader.read(Offset(10), 1 << 20).unwrap());
    assert_eq!(node.log.end_offset(), Offset(12));
    assert!(node.out.iter().any(|output| matches!(output, Output::Flush { .. })), "{:?}", node.out);
}

/// If a leader hangs, all voters stop hearing from it at the same moment. Their fetch timeouts must differ, or they
/// would start elections together and split the vote.
#[test]
fn fetch_timeouts_of_voters_expire_one_after_the_other() {
    for (own, leader, ms) in
        [(0, 3, 2000), (0, 2, 2000), (1, 3, 2050), (1, 1, 2000), (2, 1, 2050), (2, 2, 2050)]
    {
        let mut node = Node::start_as(Settings::new(key(own), endpoints(own)), follower_of(leader));
        node.fetched();
        for (late, role) in [(ms - 1, RoleName::Follower), (ms, RoleName::Prospective)] {
            node.now_ms = 1 + late;
            node.step(Input::Tick).unwrap();
            assert_eq!(node.raft.role(), role, "node {} of leader {leader} after {late} ms", own + 1);
        }
    }
}

/// If a fetch waited longer than half the fetch timeout, a follower could start an election against a live leader that
/// has no new records.
#[test]
fn a_fetch_waits_at_most_half_the_fetch_timeout() {
    for (fetch_timeout_ms, wait) in [(2000, 500), (1000, 500), (500, 250), (1, 0)] {
        let settings = Settings { fetch_timeout_ms, ..Settings::new(key(0), endpoints(0)) };
        let node = Node::start_as(settings, follower_of(2));
        let waits: Vec<i32> = node
            .out
            .iter()
            .filter_map(|output| match output {
                Output::Send { request: Request::Fetch(fetch), .. } => Some(fetch.max_wait_ms),
                _ => None,
            })
            .collect();
        assert_eq!(waits, [wait], "{fetch_timeout_ms}");
    }
}

#[test]
fn a_voter_with_a_shorter_log_is_asked_again_when_it_has_given_up_the_leader_too() {
    for (log, expected) in [("2@9", RoleName::Candidate), ("2@10", RoleName::Prospective)] {
        let mut node = node_in_role("prospective 3 leader 3");
        node.answer_vote(2, false);
        deliver(&mut node, &format!("pre-vote 3 from 2 log {log}"));
        node.answer_vote(2, true);
        assert_eq!(node.raft.role(), expected, "{log}");
    }
}

#[test]
fn a_voter_that_has_lost_records_supports_only_logs_that_have_them_until_its_wait_ends() {
    let damaged = |role, wait_ms| {
        let mut node = node_in_role(role);
        node.raft.on_records_lost(Offset(15), Time { monotonic_us: 0, wall_ms: 0 }, wait_ms);
        node
    };
    for (log, wait_ms, is_granted) in [("2@14", 60_000, false), ("2@15", 60_000, true), ("2@14", 0, true)] {
        let mut node = damaged("unattached 3", wait_ms);
        deliver(&mut node, &format!("vote 4 from 2 log {log}"));
        assert_eq!(answered(&node.out, false, &node.log) == "NONE granted", is_granted, "{log} {wait_ms}");
    }
    for (wait_ms, expected) in [(60_000, RoleName::Prospective), (0, RoleName::Candidate)] {
        let mut node = damaged("prospective 3 leader 3", wait_ms);
        node.answer_vote(2, true);
        assert_eq!(node.raft.role(), expected);
    }
}

fn deliver(node: &mut Node, text: &str) {
    let request = message(&text.split(' ').collect::<Vec<_>>());
    node.step(Input::Request { token: Token(1), listener: "CONTROLLER".to_owned(), request }).unwrap();
}

#[test]
fn a_late_fetch_response_of_a_resigned_leader_is_ignored() {
    let election_ms = |has_late_response: bool| {
        let mut node = node_in_role("follower 3 leader 2 fetched");
        deliver(&mut node, "end 3 leader 2 to 3 1");
        if has_late_response {
            let mut leader = node.log.clone();
            leader.push(LeaderEpoch(3), Payload::Data(0));
            node.fetched_records(leader.read(Offset(10), 1 << 20).unwrap());
        }
        assert_eq!(node.log.end_offset(), Offset(10));
        node.wait();
        assert_eq!(node.raft.role(), RoleName::Prospective);
        node.now_ms
    };
    assert_eq!(election_ms(true), election_ms(false));
}

#[test]
fn the_second_successor_supports_the_first_or_stands_sooner() {
    for (log, is_granted, election_ms) in [("2@10", true, 501), ("2@9", false, 51)] {
        let mut node = node_in_role("follower 3 leader 2 fetched");
        deliver(&mut node, "end 3 leader 2 to 3 1");
        deliver(&mut node, &format!("pre-vote 3 from 3 log {log}"));
        let grants = |output: &Output| {
            matches!(output, Output::Answer { answer: Answer { body: Body::Vote { granted: true }, .. }, .. })
        };
        assert_eq!(node.out.iter().any(grants), is_granted, "{log}");
        node.wait();
        assert_eq!((node.raft.role(), node.now_ms), (RoleName::Prospective, election_ms), "{log}");
    }
}

#[test]
fn a_first_successor_that_was_refused_stands_again_if_the_second_cannot_win() {
    let mut node = node_in_role("follower 3 leader 2 fetched");
    deliver(&mut node, "end 3 leader 2 to 1 3");
    node.wait();
    // The old leader has a longer log, and node 3 has not heard of the resignation yet.
    node.answer_vote(2, false);
    node.answer_vote(3, false);
    assert_eq!(node.raft.role(), RoleName::Follower);
    let refused_ms = node.now_ms;
    deliver(&mut node, "pre-vote 3 from 3 log 2@9");
    node.wait();
    assert_eq!((node.raft.role(), node.now_ms - refused_ms), (RoleName::Prospective, 50));
}

#[test]
fn an_observer_looks_for_the_leader_among_the_voters_in_its_log() {
    let state = QuorumState { epoch: LeaderEpoch(2), leader: None, vote: None };
    let mut node = Node::start_as(Settings::new(key(7), endpoints(7)), state);
    node.step(Input::Tick).unwrap();
    assert!(node.out.iter().any(|output| matches!(output, Output::Send { request: Request::Fetch(_), .. })));
}

/// KAFKA-20661: voters whose stored addresses are wrong can never elect a leader again.
#[test]
fn a_leader_stores_a_new_address_only_if_the_voter_responds_there() {
    let mut node = node_in_role("leader 3");
    let end = node.log.end_offset();
    node.step(Input::Flushed { generation: 0, end }).unwrap();
    deliver(&mut node, &format!("fetch 3 from 2 at {end} after 3"));
    let announcement = last_sent_to(&node, "c2").unwrap();
    node.answer(announcement, Body::BeginQuorumEpoch);

    let moved = vec![Endpoint { host: "moved".into(), ..endpoints(1).remove(0) }];
    let update = UpdateVoterRequest {
        epoch: LeaderEpoch(3),
        voter: key(1),
        endpoints: moved.clone(),
        supported: VersionRange::OURS,
    };
    // The address is dead, then it belongs to another node, and then it is right.
    for (code, stored) in [
        (RaftErrorCode::BROKER_NOT_AVAILABLE, endpoints(1)),
        (RaftErrorCode::INVALID_VOTER_KEY, endpoints(1)),
        (RaftErrorCode::INVALID_VOTER_KEY, endpoints(1)),
        (RaftErrorCode::NONE, moved),
    ] {
        let request = Request::UpdateVoter(update.clone());
        node.step(Input::Request { token: Token(2), listener: "CONTROLLER".into(), request }).unwrap();
        assert_eq!(node.raft.voters().endpoints(NodeId(2)), endpoints(1));
        let correlation = last_sent_to(&node, "moved").expect("a probe");
        let answer = Answer {
            top: RaftErrorCode::NONE,
            code,
            leader: Some(NodeId(1)),
            epoch: LeaderEpoch(3),
            endpoint: None,
            body: Body::BeginQuorumEpoch,
        };
        node.step(Input::Answer { correlation, answer }).unwrap();
        assert_eq!(node.raft.voters().endpoints(NodeId(2)), stored, "{code:?}");
    }
    let warnings = node.out.iter().filter(|output| matches!(output, Output::UnreachableVoter(_)));
    assert_eq!(warnings.count(), 1);
}

/// The correlation id of the latest request to this host.
fn last_sent_to(node: &Node, host: &str) -> Option<u64> {
    node.out.iter().rev().find_map(|output| match output {
        Output::Send { to, correlation, .. } if to.host == host => Some(*correlation),
        _ => None,
    })
}

#[test]
fn a_follower_backs_off_if_it_cannot_append_the_fetched_records() {
    let mut node = Node::start(follower_of(2));
    // The first fetch only compares the logs.
    let last = node.log.read(Offset(9), 1).unwrap();
    node.fetched_records(last.clone());
    let fetches_from_leader = |node: &Node| {
        let is_fetch = |output: &&Output| match output {
            Output::Send { to, request: Request::Fetch(_), .. } => to.id == NodeId(2),
            _ => false,
        };
        node.out.iter().filter(is_fetch).count()
    };
    assert_eq!(fetches_from_leader(&node), 2);
    node.fetched_records(last);
    assert_eq!(fetches_from_leader(&node), 2);
    node.now_ms = node.raft.deadline().unwrap();
    node.step(Input::Tick).unwrap();
    assert_eq!(fetches_from_leader(&node), 3);
}
