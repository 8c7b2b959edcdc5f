//! The client's side of GSSAPI. With a keytab, the library gets and renews the tickets itself, in a cache in memory.

use std::sync::{Mutex, PoisonError};

use libgssapi::context::{ClientCtx, CtxFlags, SecurityContext};
use libgssapi::credential::Cred;
use libgssapi::error::Error as GssError;
use libgssapi::name::Name;
use libgssapi::oid::{GSS_MECH_KRB5, GSS_NT_HOSTBASED_SERVICE};

use super::NO_SECURITY_LAYER;
use super::credentials::{Role, acquire, explain, keytab, principal};
use crate::jaas::{Jaas, is_true};
use crate::mechanism::Mechanism;
use crate::properties::get;
use crate::{Error, Properties};

const SERVICE_NAME: &str = "sasl.kerberos.service.name";
/// KRB5_KDC_UNREACH, KRB5_REALM_CANT_RESOLVE and KRB5KDC_ERR_SVC_UNAVAILABLE.
const KDC_UNAVAILABLE: [i32; 3] = [-1_765_328_228, -1_765_328_164, -1_765_328_355];

/// Logins with the same keytab and principal share a cache in memory. The library must not fill it twice at once.
static TICKETS: Mutex<()> = Mutex::new(());

pub(crate) struct Initiator {
    service: String,
    principal: Option<String>,
    /// As in Java, the ticket cache comes before the keytab.
    uses_cache: bool,
    cache: Option<String>,
    uses_keytab: bool,
    keytab: Option<String>,
}

impl Initiator {
    pub fn new(properties: &Properties, jaas: &Jaas) -> Result<Initiator, Error> {
        let options = jaas.options(Mechanism::Gssapi).unwrap_or_default();
        let service = match (get(properties, SERVICE_NAME), get(&options, "serviceName")) {
            (Some(one), Some(other)) if one != other => {
                return Err(Error::Config(format!(
                    "{SERVICE_NAME} is {one}, but serviceName in the JAAS line is {other}. Remove one of them"
                )));
            }
            (one, other) => one.or(other).ok_or_else(|| {
                Error::Config(format!(
                    "The SASL mechanism GSSAPI, which is the default, needs {SERVICE_NAME}: the first part of the \
                     brokers' principals, such as kafka"
                ))
            })?,
        };
        let uses_keytab = is_true(&options, "useKeyTab");
        Ok(Initiator {
            service: service.to_owned(),
            principal: principal(&options).map(str::to_owned),
            uses_cache: is_true(&options, "useTicketCache") || !uses_keytab,
            cache: get(&options, "ticketCache").map(str::to_owned),
            uses_keytab,
            keytab: if uses_keytab { keytab(&options)?.map(str::to_owned) } else { None },
        })
    }

    /// Gets the ticket for the server, which may take requests to the KDC.
    pub fn begin(&self, host: &str) -> Result<Initiating, Error> {
        let _only = TICKETS.lock().unwrap_or_else(PoisonError::into_inner);
        let first = |credential: Result<Cred, GssError>| {
            let target =
                Name::new(format!("{}@{host}", self.service).as_bytes(), Some(GSS_NT_HOSTBASED_SERVICE))?;
            let flags =
                CtxFlags::GSS_C_MUTUAL_FLAG | CtxFlags::GSS_C_SEQUENCE_FLAG | CtxFlags::GSS_C_INTEG_FLAG;
            let mut context = ClientCtx::new(Some(credential?), target, flags, Some(GSS_MECH_KRB5));
            let token = context.step(None, None)?.map(|token| token.to_vec());
            Ok(Initiating { context: Mutex::new(context), first: token, has_chosen: false })
        };
        let outcome = match self.uses_cache.then(|| first(self.of_cache())) {
            Some(outcome) if outcome.is_ok() || !self.uses_keytab => outcome,
            _ => first(self.of_keytab()),
        };
        outcome.map_err(|error: GssError| {
            let advice =
                if self.uses_keytab { "Check keyTab and principal" } else { "Run kinit, or set useKeyTab" };
            let text = format!("Kerberos gives no ticket for {}/{host}: {}", self.service, explain(error));
            match KDC_UNAVAILABLE.contains(&error.minor.cast_signed()) {
                true => Error::Unavailable(text),
                false => {
                    Error::Refused(format!("{text}. {advice} in sasl.jaas.config, and check {SERVICE_NAME}"))
                }
            }
        })
    }

    fn of_cache(&self) -> Result<Cred, GssError> {
        let store = self.cache.as_deref().map(|cache| (c"ccache", cache));
        acquire(Role::Client, self.principal.as_deref(), store.as_slice())
    }

    fn of_keytab(&self) -> Result<Cred, GssError> {
        let system = || std::env::var("KRB5_KTNAME").unwrap_or_else(|_| "/etc/krb5.keytab".to_owned());
        let keytab = self.keytab.clone().unwrap_or_else(system);
        let cache = format!("MEMORY:{keytab} {}", self.principal.as_deref().unwrap_or_default());
        acquire(Role::Client, self.principal.as_deref(), &[(c"client_keytab", &keytab), (c"ccache", &cache)])
    }
}

pub(crate) struct Initiating {
    /// The mutex makes the context `Sync`, as the client's futures must be.
    context: Mutex<ClientCtx>,
    first: Option<Vec<u8>>,
    /// The client has chosen its security layer.
    has_chosen: bool,
}

impl Initiating {
    pub fn step(&mut self, from_server: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        let refuse =
            |why: &str| Error::Refused(format!("GSSAPI authentication to the server has failed: {why}"));
        let failed = |error| refuse(&explain(error));
        if self.first.is_some() || self.has_chosen {
            return Ok(self.first.take());
        }
        let context = self.context.get_mut().unwrap_or_else(PoisonError::into_inner);
        if !context.is_complete() {
            let token = context.step(Some(from_server), None).map_err(failed)?;
            return Ok(Some(token.map(|token| token.to_vec()).unwrap_or_default()));
        }
        if !matches!(*context.unwrap(from_server).map_err(failed)?, [layers, _, _, _] if layers & 1 == 1) {
            return Err(refuse("it demands a security layer"));
        }
        self.has_chosen = true;
        Ok(Some(context.wrap(false, &NO_SECURITY_LAYER).map_err(failed)?.to_vec()))
    }
}
