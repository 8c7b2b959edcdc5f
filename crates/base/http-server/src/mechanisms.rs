//! Checks a password or a token with the SASL mechanisms of a listener.

use std::sync::Arc;
use std::time::UNIX_EPOCH;

use sasl::{Failure, KeySet, ScramCredential, ScramHash, Step, TokenCredential, Verifier};
use tokio::sync::Semaphore;

use crate::signing_keys::SigningKeys;
use crate::{Accounts, Credentials};

const PLAIN: &str = "PLAIN";
const OAUTHBEARER: &str = "OAUTHBEARER";
/// The iterations with which the password of an unknown user is hashed. Most users have this many.
const USUAL_ITERATIONS: u32 = 4096;
/// Passwords are hashed one at a time, so wrong ones can keep one core busy at most.
static HASHING: Semaphore = Semaphore::const_new(1);

/// The mechanisms of a listener that HTTP can carry.
pub struct Mechanisms {
    plain: Option<Verifier>,
    scram: Vec<ScramHash>,
    bearer: Option<(Verifier, Option<Arc<SigningKeys>>)>,
}

/// The mechanism that has decided, with the principal or with the reason of the failure.
type Verdict = (&'static str, Result<String, String>);

impl Mechanisms {
    /// `None` if HTTP can carry none of these, as with GSSAPI alone.
    pub fn new(verifiers: &[Verifier]) -> Option<Mechanisms> {
        let find = |name: &str| verifiers.iter().find(|verifier| verifier.mechanism() == name).cloned();
        let mechanisms = Mechanisms {
            plain: find(PLAIN),
            scram: verifiers
                .iter()
                .filter_map(|verifier| ScramHash::of_mechanism(verifier.mechanism()))
                .collect(),
            bearer: find(OAUTHBEARER).map(|verifier| {
                let keys = verifier.key_source().map(SigningKeys::new).map(Arc::new);
                (verifier, keys)
            }),
        };
        (mechanisms.takes_passwords() || mechanisms.takes_tokens()).then_some(mechanisms)
    }

    pub(crate) fn takes_passwords(&self) -> bool {
        self.plain.is_some() || !self.scram.is_empty()
    }

    pub(crate) fn takes_tokens(&self) -> bool {
        self.bearer.is_some()
    }

    pub(crate) async fn verify(&self, credentials: &Credentials, accounts: &dyn Accounts) -> Verdict {
        match credentials {
            Credentials::Password { user, password } => self.verify_password(user, password, accounts).await,
            Credentials::Token(token) => self.verify_token(token).await,
        }
    }

    /// Tries PLAIN, and then each SCRAM credential of the user.
    async fn verify_password(&self, user: &str, password: &str, accounts: &dyn Accounts) -> Verdict {
        let mut verdict = ("", Err("the listener has no mechanism with passwords".to_owned()));
        if let Some(plain) = &self.plain {
            verdict = (PLAIN, step(plain, &format!("\0{user}\0{password}"), None).map_err(|it| it.for_log));
        }
        for &hash in &self.scram {
            if verdict.1.is_ok() {
                break;
            }
            let credential = accounts.scram(hash.mechanism(), user);
            let is_known = credential.is_some();
            match (is_password(hash, credential, password.to_owned()).await, is_known) {
                (true, _) => verdict = (hash.mechanism(), Ok(format!("User:{user}"))),
                (false, true) => verdict = (hash.mechanism(), Err("wrong password".to_owned())),
                (false, false) if verdict.0.is_empty() => {
                    verdict = (hash.mechanism(), Err("unknown user".to_owned()))
                }
                (false, false) => {}
            }
        }
        verdict
    }

    async fn verify_token(&self, token: &str) -> Verdict {
        let Some((verifier, keys)) = &self.bearer else {
            return ("", Err("the listener has no mechanism with tokens".to_owned()));
        };
        let message = format!("n,,\u{1}auth=Bearer {token}\u{1}\u{1}");
        let Some(keys) = keys else {
            return (OAUTHBEARER, step(verifier, &message, None).map_err(|it| it.for_log));
        };
        let mut outcome = step(verifier, &message, keys.current().await);
        if outcome.as_ref().is_err_and(|failure| failure.is_key_unknown) {
            outcome = step(verifier, &message, keys.renewed().await);
        }
        (OAUTHBEARER, outcome.map_err(|failure| failure.for_log))
    }
}

/// Hashes on a worker thread. An unknown user costs a hash too, so that the time does not tell who exists.
async fn is_password(hash: ScramHash, credential: Option<ScramCredential>, password: String) -> bool {
    let permit = HASHING.acquire().await;
    let hashed = tokio::task::spawn_blocking(move || {
        let _permit = permit;
        let Some(credential) = credential else {
            std::hint::black_box(hash.salted_password(password.as_bytes(), &[0; 16], USUAL_ITERATIONS));
            return false;
        };
        hash.is_password(&credential, password.as_bytes())
    });
    hashed.await.unwrap_or(false)
}

/// Runs a mechanism whose client sends one message.
fn step(verifier: &Verifier, message: &str, keys: Option<Arc<KeySet>>) -> Result<String, Failure> {
    let mut session = verifier.begin();
    match session.step(message.as_bytes(), &mut KeysOnly(keys)) {
        Step::Done { identity, .. } => Ok(identity.principal),
        Step::Failed(failure) => Err(failure),
        Step::Challenge(_) => Err(session.pending_failure().cloned().unwrap_or_default()),
    }
}

/// All that PLAIN and OAUTHBEARER ask of the node.
struct KeysOnly(Option<Arc<KeySet>>);

impl sasl::Context for KeysOnly {
    fn now_ms(&self) -> i64 {
        UNIX_EPOCH.elapsed().map_or(0, |since| since.as_millis() as i64)
    }

    fn fill_random(&mut self, _: &mut [u8]) {
        unreachable!("only SCRAM needs a nonce, and it gets no session here")
    }

    fn scram(&self, _: &str, _: &str) -> Option<ScramCredential> {
        None
    }

    fn token(&self, _: &str, _: &str) -> Option<TokenCredential> {
        None
    }

    fn keys(&self, _: &str) -> Option<Arc<KeySet>> {
        self.0.clone()
    }
}
