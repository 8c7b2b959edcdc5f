//! The server's side of GSSAPI: accepts the ticket, agrees on no security layer, and turns the principal into a user name.
//! It never asks the KDC. The library reads the keytab for each login, so a new key needs no restart.

use std::sync::Arc;

use libgssapi::context::{CtxFlags, SecurityContext, ServerCtx};
use libgssapi::credential::Cred;

use super::credentials::{Role, acquire, default_realm, explain, keytab, principal};
use super::{KerberosRules, NO_SECURITY_LAYER};
use crate::jaas::{self, Jaas};
use crate::mechanism::Mechanism;
use crate::server::{Identity, Refusal, Step};
use crate::{Error, Properties};

pub(crate) struct Acceptor {
    credential: Cred,
    rules: Arc<KerberosRules>,
}

impl Acceptor {
    pub fn new(properties: &Properties, jaas: &Jaas) -> Result<Acceptor, Error> {
        let example = r#"useKeyTab=true keyTab="FILE" principal="kafka/HOST@REALM""#;
        let options = jaas.options(Mechanism::Gssapi).filter(|options| options.contains_key("principal"));
        let options =
            options.ok_or_else(|| jaas::missing(Mechanism::Gssapi, "a principal and its keytab", example))?;
        let store = keytab(&options)?.map(|path| (c"keytab", path));
        let credential = acquire(Role::Server, principal(&options), store.as_slice()).map_err(|error| {
            Error::Config(format!(
                "sasl.jaas.config: the keyTab has no key of the principal: {}",
                explain(error)
            ))
        })?;
        let rules = KerberosRules::new(properties, &default_realm().unwrap_or_default())?;
        Ok(Acceptor { credential, rules: Arc::new(rules) })
    }

    pub fn begin(&self) -> Accepting {
        let context = ServerCtx::new(Some(self.credential.clone()));
        Accepting { context, rules: self.rules.clone(), has_offered: false }
    }
}

pub(crate) struct Accepting {
    context: ServerCtx,
    rules: Arc<KerberosRules>,
    /// The server has offered its security layers.
    has_offered: bool,
}

fn refusal(error: libgssapi::error::Error) -> Refusal {
    Refusal::new(&format!("Kerberos refuses the client's message: {}", explain(error)))
}

impl Accepting {
    pub fn step(&mut self, message: &[u8]) -> Result<Step, Refusal> {
        if self.has_offered {
            return self.finish(message);
        }
        if !self.context.is_complete() {
            // The library takes an empty token as a request for SPNEGO.
            if message.is_empty() {
                return Err(Refusal::new("the GSSAPI message is empty"));
            }
            if let Some(token) = self.context.step(message, None).map_err(refusal)? {
                return Ok(Step::Challenge(token.to_vec()));
            }
        }
        self.has_offered = true;
        Ok(Step::Challenge(self.context.wrap(false, &NO_SECURITY_LAYER).map_err(refusal)?.to_vec()))
    }

    /// The message may end with an authorization id. Kafka ignores it: the ticket tells who the client is.
    fn finish(&mut self, message: &[u8]) -> Result<Step, Refusal> {
        let choice = self.context.unwrap(message).map_err(refusal)?;
        let name = self.context.source_name().and_then(|name| name.display_name()).map_err(refusal)?;
        let name = str::from_utf8(&name).map_err(|_| Refusal::new("the Kerberos principal is not UTF-8"))?;
        if !matches!(*choice, [1, _, _, _, ..]) {
            return Err(Refusal::new("the client demands a security layer of GSSAPI").of(name));
        }
        let is_anonymous = self.context.flags().map_err(refusal)?.contains(CtxFlags::GSS_C_ANON_FLAG);
        if is_anonymous || name.starts_with("WELLKNOWN/ANONYMOUS@") {
            return Err(Refusal::new("the ticket is anonymous"));
        }
        let user = self.rules.user(name).map_err(|reason| Refusal::new(&reason).of(name))?;
        Ok(Step::Done { reply: Vec::new(), identity: Identity::user(&user, None) })
    }
}
