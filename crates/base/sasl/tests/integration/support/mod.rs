//! A node's side of the tests, and a login that runs in memory.

pub mod web;

use std::collections::BTreeMap;
use std::sync::Arc;

use sasl::*;

pub const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";
pub const SCRAM: &str = "org.apache.kafka.common.security.scram.ScramLoginModule required";
pub const OAUTH: &str = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required";

#[derive(Default)]
pub struct Node {
    pub now_ms: i64,
    pub draws: u8,
    pub users: BTreeMap<String, ScramCredential>,
    pub tokens: BTreeMap<String, TokenCredential>,
    pub keys: Option<Arc<KeySet>>,
    pub cluster_id: String,
}

impl Context for Node {
    fn now_ms(&self) -> i64 {
        self.now_ms
    }

    fn fill_random(&mut self, bytes: &mut [u8]) {
        self.draws = self.draws.wrapping_add(1);
        bytes.fill(self.draws);
    }

    fn scram(&self, _: &str, user: &str) -> Option<ScramCredential> {
        self.users.get(user).cloned()
    }

    fn token(&self, _: &str, token_id: &str) -> Option<TokenCredential> {
        self.tokens.get(token_id).cloned()
    }

    fn keys(&self, _: &str) -> Option<Arc<KeySet>> {
        self.keys.clone()
    }

    fn any_scram(&self, _: &str) -> Option<ScramCredential> {
        self.users.values().next().cloned()
    }

    fn cluster_id(&self) -> String {
        self.cluster_id.clone()
    }
}

/// Properties from lines of `key=value`.
pub fn properties(lines: &str) -> Properties {
    let pairs = lines.lines().filter_map(|line| line.trim().split_once('='));
    pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

pub fn login(mechanism: &str, jaas: &str) -> Login {
    Login::new(&properties(&format!("sasl.mechanism={mechanism}\nsasl.jaas.config={jaas}"))).unwrap()
}

pub fn verifier(mechanism: &str, jaas: &str) -> Verifier {
    Verifier::new(&properties(&format!("sasl.mechanism={mechanism}\nsasl.jaas.config={jaas}"))).unwrap()
}

pub fn log_in(login: &Login, verifier: &Verifier, node: &mut Node) -> Result<Identity, Failure> {
    let (mut exchange, mut session) = (login.begin("localhost").unwrap(), verifier.begin());
    let mut from_server = Vec::new();
    loop {
        let message = exchange.step(&from_server).unwrap().expect("the server waits for a message");
        match session.step(&message, node) {
            Step::Challenge(challenge) => from_server = challenge,
            Step::Failed(failure) => return Err(failure),
            Step::Done { reply, identity } => {
                assert_eq!(exchange.step(&reply), Ok(None));
                return Ok(identity);
            }
        }
    }
}

#[track_caller]
pub fn failure(step: Step) -> Failure {
    match step {
        Step::Failed(failure) => failure,
        other => panic!("{other:?}"),
    }
}

#[track_caller]
pub fn assert_has(text: impl ToString, part: &str) {
    let text = text.to_string();
    assert!(text.contains(part), "`{part}` is not in: {text}");
}

pub fn now_ms() -> i64 {
    std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() as i64
}
