//! What HTTP services share as clients of a cluster: logins, connections and errors.
//!
//! A handler names [`Access`] among its arguments, and gets connections that are logged in as its caller. The cluster
//! checks the password, the ACLs and the quotas, and writes the audit log. No service has rules of its own.

mod abandoned;
mod access;
mod budgets;
mod connect;
mod error;
mod extract;
mod logins;
mod oidc;
mod outgoing;
mod parsed_json;
mod peers;
pub mod quoted;
mod registry;
mod rest_clients;
pub mod routing;
mod service;
mod sessions;
mod shared;
mod target;

use std::sync::Arc;

pub use abandoned::unless_abandoned;
pub use access::Access;
pub use budgets::{BodyMemory, Seat};
pub use connect::{ConnectUse, TargetConnect};
pub use error::ApiError;
pub use extract::{BODY_BYTES_MAX, Body, Params, read_body};
pub use oidc::SingleSignOn;
pub use outgoing::send;
pub use parsed_json::{check_json, reserve_json};
pub use registry::{TargetRegistry, topic_of_subject};
pub use rest_clients::RestClients;
pub use service::{limits, router};
pub use target::{Metrics, OwnLogin, Target};

/// The routes of one area, with their part of the OpenAPI document.
pub type Routes = utoipa_axum::router::OpenApiRouter<Arc<Gateway>>;

/// The settings of a gateway that are the same for all its clusters.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The scheme, host and port under which this process is reached, without a `/` at the end.
    pub own_url: String,
    /// The URLs of the other processes behind the same load balancer. See [`Gateway::peers`].
    pub peers: Vec<String>,
    /// Whether requests that change something are refused.
    pub is_read_only: bool,
    /// Whether this process runs in place of Confluent's REST proxy.
    pub is_rest_proxy: bool,
}

/// The clusters of this process, and the logins of its callers.
pub struct Gateway {
    targets: Vec<Arc<Target>>,
    options: Options,
    logins: logins::Logins,
    sessions: sessions::Sessions,
    shared: shared::Shared,
}

impl Gateway {
    /// Opens no connection. Paths without a cluster refer to the first of `targets`.
    pub fn new(targets: Vec<Target>, options: Options) -> Arc<Gateway> {
        let targets = targets.into_iter().map(Arc::new).collect();
        let (logins, sessions, shared) = Default::default();
        Arc::new(Gateway { targets, options, logins, sessions, shared })
    }

    pub fn options(&self) -> &Options {
        &self.options
    }

    pub fn targets(&self) -> &[Arc<Target>] {
        &self.targets
    }

    /// The one value of this type in the process.
    pub fn shared<T: Default + Send + Sync + 'static>(&self) -> Arc<T> {
        self.shared.get()
    }
}

fn lock<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}
