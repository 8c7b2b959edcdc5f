//! The client's side of SCRAM. The login is complete only when the server has proved that it knows the user's keys.

use std::sync::{Arc, Mutex, PoisonError};

use aws_lc_rs::constant_time::verify_slices_are_equal;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;

use super::keys::xor;
use super::messages::{ServerFinal, ServerFirst, escape};
use super::{ITERATIONS_MIN, ScramHash};
use crate::Error;
use crate::error::printable;
use crate::jaas::Account;

/// Limits the time that a server can make a client spend. Kafka stores at most 16,384.
const ITERATIONS_MAX: u32 = 1_000_000;

pub(crate) struct ScramLogin {
    hash: ScramHash,
    account: Account,
    /// The last salted password. All nodes send the same salt, so one derivation serves all connections.
    salted: Mutex<Option<Salted>>,
}

struct Salted {
    salt: Vec<u8>,
    iterations: u32,
    password: Vec<u8>,
}

impl ScramLogin {
    pub fn new(hash: ScramHash, account: Account) -> ScramLogin {
        ScramLogin { hash, account, salted: Mutex::new(None) }
    }

    fn salted_password(&self, salt: &[u8], iterations: u32) -> Vec<u8> {
        let last = || self.salted.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(same) = last().as_ref().filter(|last| last.salt == salt && last.iterations == iterations)
        {
            return same.password.clone();
        }
        let password = self.hash.salted_password(self.account.password.as_bytes(), salt, iterations);
        *last() = Some(Salted { salt: salt.to_vec(), iterations, password: password.clone() });
        password
    }
}

pub(crate) struct ScramExchange {
    login: Arc<ScramLogin>,
    nonce: String,
    state: State,
}

enum State {
    New,
    SentFirst { bare: String },
    SentFinal { server_signature: Vec<u8> },
}

impl ScramExchange {
    pub fn new(login: Arc<ScramLogin>, nonce: String) -> ScramExchange {
        ScramExchange { login, nonce, state: State::New }
    }

    pub fn step(&mut self, from_server: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        let (message, next) = match &self.state {
            State::New => self.first(),
            State::SentFirst { bare } => self.prove(bare, from_server)?,
            State::SentFinal { server_signature } => {
                return self.check(server_signature, from_server).map(|()| None);
            }
        };
        self.state = next;
        Ok(Some(message.into_bytes()))
    }

    fn first(&self) -> (String, State) {
        let account = &self.login.account;
        let extension = if account.is_token { ",tokenauth=true" } else { "" };
        let bare = format!("n={},r={}{extension}", escape(&account.user), self.nonce);
        (format!("n,,{bare}"), State::SentFirst { bare })
    }

    fn prove(&self, bare: &str, from_server: &[u8]) -> Result<(String, State), Error> {
        let first =
            ServerFirst::parse(from_server).ok_or_else(|| self.refuse("its first message is malformed"))?;
        if !first.nonce.starts_with(&self.nonce) {
            return Err(self.refuse("its nonce does not begin with the nonce of the client"));
        }
        if !(ITERATIONS_MIN..=ITERATIONS_MAX).contains(&first.iterations) {
            return Err(self.refuse(&format!(
                "it asks for {} iterations, but only {ITERATIONS_MIN} to {ITERATIONS_MAX} are allowed",
                first.iterations
            )));
        }
        let hash = self.login.hash;
        let salted = self.login.salted_password(&first.salt, first.iterations);
        let without_proof = format!("c=biws,r={}", first.nonce);
        let signed = format!("{bare},{},{without_proof}", first.whole);
        let proof = xor(&hash.client_key(&salted), &hash.sign(&hash.stored_key(&salted), signed.as_bytes()));
        let server_signature = hash.sign(&hash.server_key(&salted), signed.as_bytes());
        Ok((
            format!("{without_proof},p={}", BASE64_STANDARD.encode(proof)),
            State::SentFinal { server_signature },
        ))
    }

    fn check(&self, expected: &[u8], from_server: &[u8]) -> Result<(), Error> {
        match ServerFinal::parse(from_server) {
            Some(ServerFinal::Signature(signature)) => verify_slices_are_equal(&signature, expected)
                .map_err(|_| self.refuse("its signature is wrong, so it does not know the user's keys")),
            Some(ServerFinal::Error(error)) => {
                Err(self.refuse(&format!("it responds with {}", printable(error))))
            }
            None => Err(self.refuse("its final message is malformed")),
        }
    }

    fn refuse(&self, why: &str) -> Error {
        Error::Refused(format!(
            "{} authentication to the server has failed: {why}",
            self.login.hash.mechanism()
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NONCE: &str = "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";

    fn after_first() -> ScramExchange {
        let account = Account { user: "user".into(), password: "pencil".into(), is_token: false };
        let login = Arc::new(ScramLogin::new(ScramHash::Sha256, account));
        let mut exchange = ScramExchange::new(login, "rOprNGfwEbeRWgbNEkqO".into());
        assert_eq!(exchange.step(b"").unwrap().unwrap(), b"n,,n=user,r=rOprNGfwEbeRWgbNEkqO");
        exchange
    }

    fn after_final() -> ScramExchange {
        let mut exchange = after_first();
        let sent = exchange.step(format!("r={NONCE},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096").as_bytes());
        let expected = format!("c=biws,r={NONCE},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=");
        assert_eq!(sent.unwrap().unwrap(), expected.as_bytes());
        exchange
    }

    #[test]
    fn the_example_of_rfc_7677() {
        assert_eq!(after_final().step(b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="), Ok(None));
    }

    #[test]
    fn a_server_that_breaks_the_rules_is_refused() {
        for (first, part) in [
            (format!("r={NONCE},s=AAAA,i=4095"), "4095 iterations"),
            (format!("r={NONCE},s=AAAA,i=2000000000"), "2000000000 iterations"),
            ("r=other,s=AAAA,i=4096".to_owned(), "nonce"),
            (String::new(), "malformed"),
        ] {
            assert!(after_first().step(first.as_bytes()).unwrap_err().to_string().contains(part), "{first}");
        }
        for (last, part) in [
            ("v=7rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=", "signature is wrong"),
            ("v=", "signature is wrong"),
            ("e=invalid-proof", "invalid-proof"),
            ("", "malformed"),
        ] {
            assert!(after_final().step(last.as_bytes()).unwrap_err().to_string().contains(part), "{last}");
        }
    }
}
