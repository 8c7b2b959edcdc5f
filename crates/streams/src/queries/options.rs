//! What a query server offers, where it listens, and which logins it accepts.

use std::collections::BTreeMap;
use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;

use client::Properties;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::ServedStore;
use super::served::{Base64, Format, Serdes};
use crate::Item;

/// The options of a [`QueryServer`](crate::QueryServer). Give all instances the same stores, logins and trust.
pub struct QueryOptions {
    pub(super) stores: BTreeMap<String, Arc<dyn Format>>,
    pub(super) listener: Option<TcpListener>,
    pub(super) logins: Vec<(String, String)>,
    pub(super) tls: Option<Properties>,
    pub(super) allows_anonymous: bool,
    pub(super) timeout: Duration,
}

impl Default for QueryOptions {
    fn default() -> QueryOptions {
        QueryOptions {
            stores: BTreeMap::new(),
            listener: None,
            logins: Vec::new(),
            tls: None,
            allows_anonymous: false,
            timeout: Duration::from_secs(5),
        }
    }
}

impl QueryOptions {
    /// No stores, no TLS and no logins.
    pub fn new() -> QueryOptions {
        QueryOptions::default()
    }

    /// Serves a store. HTTP clients get its keys and values as JSON, whatever their serdes are.
    pub fn store<K, V>(mut self, store: &impl ServedStore<K, V>) -> QueryOptions
    where
        K: Item + Serialize + DeserializeOwned,
        V: Item + Serialize,
    {
        self.stores.insert(store.as_ref().name.clone(), Arc::new(Serdes::of(store)));
        self
    }

    /// Serves a store whose types lack serde's traits. HTTP clients get its bytes in base64.
    pub fn binary_store(mut self, name: &str) -> QueryOptions {
        self.stores.insert(name.to_owned(), Arc::new(Base64));
        self
    }

    /// Listens on this socket instead of on `application.server`, for example on `0.0.0.0` in a container.
    pub fn listener(self, listener: TcpListener) -> QueryOptions {
        QueryOptions { listener: Some(listener), ..self }
    }

    /// Requires a password (HTTP Basic), and adds a user. An instance asks other instances as its first user.
    pub fn login(mut self, user: &str, password: &str) -> QueryOptions {
        self.logins.push((user.to_owned(), password.to_owned()));
        self
    }

    /// Speaks HTTPS with Kafka's `ssl.*` settings, also to other instances. With `ssl.client.auth=required` a client
    /// certificate is the login, and an instance presents its own certificate.
    pub fn tls(
        self,
        settings: impl IntoIterator<Item = (impl Into<String>, impl Into<String>)>,
    ) -> QueryOptions {
        let settings = settings.into_iter().map(|(key, value)| (key.into(), value.into()));
        QueryOptions { tls: Some(settings.collect()), ..self }
    }

    /// Lets other machines read the stores without a login. Otherwise a server without logins must listen on loopback.
    pub fn allow_anonymous(self) -> QueryOptions {
        QueryOptions { allows_anonymous: true, ..self }
    }

    /// How long a query waits for another instance. The default is 5 seconds.
    pub fn timeout(self, timeout: Duration) -> QueryOptions {
        QueryOptions { timeout, ..self }
    }
}
