//! GSSAPI in a build without it: the constructors refuse, so no value of these types exists.

use std::convert::Infallible;

use crate::jaas::Jaas;
use crate::server::{Refusal, Step};
use crate::{Error, Properties};

pub(crate) struct Acceptor(Infallible);
pub(crate) struct Accepting(Infallible);
pub(crate) struct Initiator(Infallible);
pub(crate) struct Initiating(Infallible);

fn refusal(keys: &str) -> Error {
    Error::Config(format!(
        "This build does not have the SASL mechanism GSSAPI (Kerberos). Set {keys} to \
         PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER, or build with \
         `cargo build --release -p barnabas --features gssapi`"
    ))
}

impl Acceptor {
    pub fn new(_: &Properties, _: &Jaas) -> Result<Acceptor, Error> {
        Err(refusal("sasl.enabled.mechanisms"))
    }

    pub fn begin(&self) -> Accepting {
        match self.0 {}
    }
}

impl Accepting {
    pub fn step(&mut self, _: &[u8]) -> Result<Step, Refusal> {
        match self.0 {}
    }
}

impl Initiator {
    pub fn new(_: &Properties, _: &Jaas) -> Result<Initiator, Error> {
        Err(refusal(
            "sasl.mechanism (on a node: sasl.mechanism.inter.broker.protocol and sasl.mechanism.controller.protocol)",
        ))
    }

    pub fn begin(&self, _: &str) -> Result<Initiating, Error> {
        match self.0 {}
    }
}

impl Initiating {
    pub fn step(&mut self, _: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        match self.0 {}
    }
}
