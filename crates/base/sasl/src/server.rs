//! The server's side of a login. A [`Session`] has no clock and does no I/O: it asks its [`Context`]. The one exception is
//! GSSAPI, whose library reads the keytab and the clock.

use std::fmt;
use std::sync::Arc;

use crate::error::printable;
use crate::jaas::Jaas;
use crate::kerberos::{Accepting, Acceptor};
use crate::mechanism::{CLIENT_CLASSES, Mechanism, SERVER_CLASSES, refuse_other_classes};
use crate::oauth::{Validator, Verdict};
use crate::{
    Error, KeySet, KeySource, Properties, ScramCredential, ScramHash, TokenCredential, plain, scram,
};

pub(crate) const OTHER_AUTHORIZATION_ID: &str =
    "Authentication failed: Client requested an authorization id that is different from username";

/// What a [`Session`] needs from the node.
pub trait Context {
    /// Milliseconds since 1970.
    fn now_ms(&self) -> i64;
    /// Fills `bytes` with random bytes that a client cannot predict.
    fn fill_random(&mut self, bytes: &mut [u8]);
    fn scram(&self, mechanism: &str, user: &str) -> Option<ScramCredential>;
    fn token(&self, mechanism: &str, token_id: &str) -> Option<TokenCredential>;
    /// The last result of the [`KeySource`] with this URL.
    fn keys(&self, url: &str) -> Option<Arc<KeySet>>;

    /// The credential of some user, the same on all nodes. Unknown users get its iterations and a salt of its form.
    fn any_scram(&self, _mechanism: &str) -> Option<ScramCredential> {
        None
    }

    /// The salts of unknown users are derived from it, because a client learns it only after its login.
    fn cluster_id(&self) -> String {
        String::new()
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Send these bytes, and pass the client's answer to the next step.
    Challenge(Vec<u8>),
    Done {
        reply: Vec<u8>,
        identity: Identity,
    },
    Failed(Failure),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// Such as `User:alice`.
    pub principal: String,
    /// The delegation token with which the client has logged in.
    pub token_id: Option<String>,
    /// When the token expires, in milliseconds since 1970.
    pub expires_ms: Option<i64>,
}

impl Identity {
    pub(crate) fn user(name: &str, expires_ms: Option<i64>) -> Identity {
        Identity { principal: format!("User:{name}"), token_id: None, expires_ms }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Failure {
    /// Kafka's text. It does not tell whether the user exists.
    pub for_client: String,
    /// The true reason, in one short line.
    pub for_log: String,
    /// The name that the client has given, shortened and without control characters.
    pub claimed_user: Option<String>,
    /// The token is signed with a key that is not in the key set. The provider may have a new key: fetch the set again.
    pub is_key_unknown: bool,
}

/// A [`Failure`] as a mechanism reports it. Without a text for the client, the session adds Kafka's general one.
#[derive(Debug)]
pub(crate) struct Refusal(Failure);

impl Refusal {
    pub fn new(for_log: &str) -> Refusal {
        Refusal(Failure { for_log: printable(for_log), ..Failure::default() })
    }

    /// A reason that the client may know.
    pub fn told(reason: impl AsRef<str>) -> Refusal {
        Refusal::new(reason.as_ref()).telling(reason.as_ref())
    }

    pub fn telling(self, for_client: &str) -> Refusal {
        Refusal(Failure { for_client: for_client.to_owned(), ..self.0 })
    }

    pub fn wanting_keys(self, is_key_unknown: bool) -> Refusal {
        Refusal(Failure { is_key_unknown, ..self.0 })
    }

    pub fn of(self, user: &str) -> Refusal {
        Refusal(Failure { claimed_user: Some(printable(user)), ..self.0 })
    }
}

/// Checks the logins with one mechanism on one listener.
#[derive(Clone)]
pub struct Verifier {
    mechanism: Mechanism,
    check: Check,
    warnings: Vec<String>,
}

#[derive(Clone)]
enum Check {
    Plain(Arc<plain::Users>),
    Scram(ScramHash),
    OAuth(Arc<Validator>),
    Kerberos(Arc<Acceptor>),
}

impl Verifier {
    /// `properties` is the result of [`listener_properties`](crate::listener_properties).
    pub fn new(properties: &Properties) -> Result<Verifier, Error> {
        let mechanism = Mechanism::of(properties)?;
        refuse_other_classes(properties, SERVER_CLASSES)?;
        let jaas = Jaas::of(properties)?;
        // These classes check nothing on a server. `Login::new` refuses them if the node logs in with this listener.
        let unused = refuse_other_classes(properties, CLIENT_CLASSES).err();
        let mut warnings: Vec<String> = unused.iter().map(Error::to_string).collect();
        let check = match mechanism {
            Mechanism::Plain => Check::Plain(Arc::new(plain::Users::new(&jaas, &mut warnings)?)),
            Mechanism::Scram(hash) => Check::Scram(hash),
            Mechanism::OAuthBearer => {
                Check::OAuth(Arc::new(Validator::new(properties, &jaas, &mut warnings)?))
            }
            Mechanism::Gssapi => Check::Kerberos(Arc::new(Acceptor::new(properties, &jaas)?)),
        };
        Ok(Verifier { mechanism, check, warnings })
    }

    pub fn mechanism(&self) -> &str {
        self.mechanism.name()
    }

    /// What the operator should know about the configuration. Log these at the start.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Where the keys of OAUTHBEARER come from. The caller fetches them, and offers them in [`Context::keys`].
    pub fn key_source(&self) -> Option<KeySource> {
        let Check::OAuth(validator) = &self.check else { return None };
        validator.key_source()
    }

    pub fn begin(&self) -> Session {
        Session { mechanism: self.mechanism, state: State::New(self.check.clone()), is_repeated: false }
    }

    /// Begins a re-authentication (KIP-368). Only the text of a failure differs.
    pub fn begin_again(&self) -> Session {
        Session { is_repeated: true, ..self.begin() }
    }
}

/// One login of one connection.
pub struct Session {
    mechanism: Mechanism,
    state: State,
    is_repeated: bool,
}

enum State {
    New(Check),
    Scram(Box<scram::Challenged>),
    /// The client has been told that its token is bad. Whatever it answers, the login fails.
    BadToken(Failure),
    Kerberos(Accepting),
    Ended,
}

impl Session {
    /// Takes the client's next message. After `Done` or `Failed`, each further step fails.
    pub fn step(&mut self, from_client: &[u8], context: &mut dyn Context) -> Step {
        self.advance(from_client, context).unwrap_or_else(|Refusal(mut failure)| {
            if failure.for_client.is_empty() {
                failure.for_client = format!(
                    "Authentication failed during {} due to invalid credentials with SASL mechanism {}",
                    if self.is_repeated { "re-authentication" } else { "authentication" },
                    self.mechanism.name()
                );
            }
            Step::Failed(failure)
        })
    }

    /// Whether the client waits for the reply of [`Step::Done`] after a SaslHandshake of version 0. A GSSAPI client does
    /// not, and would take the reply for the answer to its first request.
    pub fn has_last_raw_reply(&self) -> bool {
        self.mechanism != Mechanism::Gssapi
    }

    /// The failure that the next step will report. OAUTHBEARER tells a client of a bad token in a challenge, and some
    /// clients do not answer that: ask here when a connection ends during its login.
    pub fn pending_failure(&self) -> Option<&Failure> {
        let State::BadToken(failure) = &self.state else { return None };
        Some(failure)
    }

    fn continue_kerberos(&mut self, mut accepting: Accepting, message: &[u8]) -> Result<Step, Refusal> {
        let step = accepting.step(message)?;
        if matches!(step, Step::Challenge(_)) {
            self.state = State::Kerberos(accepting);
        }
        Ok(step)
    }

    fn advance(&mut self, message: &[u8], context: &mut dyn Context) -> Result<Step, Refusal> {
        match std::mem::replace(&mut self.state, State::Ended) {
            State::New(Check::Plain(users)) => {
                Ok(Step::Done { reply: Vec::new(), identity: users.verify(message)? })
            }
            State::New(Check::Scram(hash)) => {
                let (challenged, reply) = scram::challenge(hash, message, context)?;
                self.state = State::Scram(Box::new(challenged));
                Ok(Step::Challenge(reply))
            }
            State::Scram(challenged) => {
                let (identity, reply) = challenged.verify(message, context.now_ms())?;
                Ok(Step::Done { reply, identity })
            }
            State::New(Check::OAuth(validator)) => match validator.verify(message, context)? {
                Verdict::Accepted(identity) => Ok(Step::Done { reply: Vec::new(), identity }),
                Verdict::BadToken(Refusal(failure)) => {
                    let error = failure.for_client.clone().into_bytes();
                    self.state = State::BadToken(failure);
                    Ok(Step::Challenge(error))
                }
            },
            State::BadToken(failure) => Ok(Step::Failed(failure)),
            State::New(Check::Kerberos(acceptor)) => self.continue_kerberos(acceptor.begin(), message),
            State::Kerberos(accepting) => self.continue_kerberos(accepting, message),
            State::Ended => {
                Err(Refusal::new("the client has sent a message after the end of authentication"))
            }
        }
    }
}

impl fmt::Debug for Verifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Verifier({})", self.mechanism.name())
    }
}

impl fmt::Debug for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Session({})", self.mechanism.name())
    }
}
