//! What a handler knows about the client of a request.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::Credentials;

/// The client of a request. A handler gets it with the extractor `axum::Extension<Caller>`.
#[derive(Clone, Debug)]
pub struct Caller {
    /// `User:NAME`, or `User:ANONYMOUS` if the request needed no login.
    pub principal: String,
    pub address: IpAddr,
    /// The SASL mechanism that accepted the credentials, and the credentials. With them a service can log in at the
    /// cluster as its caller. `None` for a client certificate, whose key only the client has.
    pub login: Option<(String, Credentials)>,
}

impl Caller {
    pub(crate) const ANONYMOUS: &str = "User:ANONYMOUS";

    pub(crate) fn anonymous(address: IpAddr) -> Caller {
        Caller { principal: Caller::ANONYMOUS.to_owned(), address, login: None }
    }
}

/// An extension of each request. A service that checks logins by itself lets the client keep its connection with it.
#[derive(Clone, Debug, Default)]
pub struct KeepAlive(Arc<AtomicBool>);

impl KeepAlive {
    pub fn grant(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_granted(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}
