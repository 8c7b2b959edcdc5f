//! What a node keeps of its worker while the worker's process is restarted.

use std::net::TcpListener;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use connect_worker::Worker;

use crate::Plan;

const READER: &str = "barnabas-console";

/// The bound ports and the generated login of a plan. Only a node uses this, so it may change in any release.
#[doc(hidden)]
pub struct Reserved {
    /// One for each listener, in their order.
    pub sockets: Vec<TcpListener>,
    /// As `Connect::url`.
    pub url: Option<String>,
    /// As `Connect::reader_login`.
    pub reader_login: Option<String>,
}

impl Plan {
    /// Binds the listeners, and makes the checks that are left before the start.
    #[doc(hidden)]
    pub fn reserve(&self) -> Result<Reserved, String> {
        let mut reserved = Reserved { sockets: Vec::new(), url: None, reader_login: None };
        if let Some(listeners) = &self.listeners {
            let bound = listeners.bind(self.is_in_node)?;
            reserved.url = Some(bound.advertised.to_string());
            reserved.sockets = bound.all.into_iter().map(|(_, socket)| socket).collect();
        }
        if self.is_in_node && self.logins.are_needed() {
            reserved.reader_login = Some(format!("{READER}:{}", random_password()?));
        }
        for flow in &self.flows {
            Worker::check(&flow.settings, &flow.plugins).map_err(|error| error.to_string())?;
        }
        Ok(reserved)
    }
}

fn random_password() -> Result<String, String> {
    let mut bytes = [0; 24];
    aws_lc_rs::rand::fill(&mut bytes).map_err(|_| "the system gives no random numbers")?;
    Ok(BASE64_URL_SAFE_NO_PAD.encode(bytes))
}
