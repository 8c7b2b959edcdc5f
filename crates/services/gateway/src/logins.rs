//! Logs in at a cluster with a caller's credentials, and keeps the connections for the caller's next request.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use aws_lc_rs::digest::{Context, SHA256};
use barnabas_http::Credentials;
use barnabas_schema_client::Registry;
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use client::{Cluster, Error, ErrorCode, boxed};
use futures_util::future::BoxFuture;
use serde_json::Value;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep};

use crate::oidc::Grant;
use crate::shared::Shared;
use crate::target::TOKEN_MECHANISM;
use crate::{ApiError, Target, TargetConnect, lock};

/// A login that nobody uses is dropped after this time, with its connections and caches.
const IDLE_TIME: Duration = Duration::from_secs(300);
const LOGINS_MAX: usize = 1000;
/// The number of logins that are tried at the same time.
const ATTEMPTS_MAX: usize = 8;
/// A broker refuses the first token with a new key of the provider, and then fetches the keys. This is the time for that.
const KEY_FETCH_TIME: Duration = Duration::from_secs(1);

/// How a caller proves who they are.
#[derive(Clone)]
pub enum Proof {
    Given(Credentials),
    /// The tokens of a single sign-on.
    Grant(Arc<Grant>),
}

/// A digest of a cluster's name and credentials. Looking it up takes a time that tells nothing of a password.
pub type Key = [u8; 32];

pub struct Login {
    pub key: Key,
    pub target: Arc<Target>,
    pub cluster: Cluster,
    pub cluster_id: String,
    pub principal: String,
    pub shared: Shared,
    pub registry: Option<Registry>,
    pub connect: Option<TargetConnect>,
    grant: Option<Weak<Grant>>,
    used: Mutex<Instant>,
    /// `None` while the credentials must be tried again.
    accepted: Mutex<Option<Instant>>,
}

impl Login {
    /// Notes that the login is in use. Tries its credentials again if the cluster has not accepted them lately.
    pub async fn confirm(&self) -> Result<(), ApiError> {
        let grant = self.grant.as_ref().map(Grant::of_session).transpose()?;
        if let Some(grant) = &grant {
            grant.access_token().await?;
        }
        let now = Instant::now();
        let trusted_from = *lock(&self.target.trusted_from);
        let is_trusted =
            lock(&self.accepted).is_some_and(|at| at >= trusted_from && now < at + self.target.trust_time);
        if self.target.needs_login() && !is_trusted {
            match &grant {
                Some(grant) => drop(connect_with_grant(grant, || self.own_connections()).await?),
                None => drop(self.own_connections().any().await.map_err(failure)?),
            }
            *lock(&self.accepted) = Some(now);
        }
        *lock(&self.used) = now;
        Ok(())
    }

    /// The brokers that are known by now are bootstrap servers too, because the configured ones may be down.
    pub fn own_connections(&self) -> Cluster {
        let mut options = self.cluster.config().clone();
        let servers = &mut options.bootstrap_servers;
        for address in self.cluster.metadata().brokers.values().map(client::Broker::address) {
            if !servers.contains(&address) {
                servers.push(address);
            }
        }
        Cluster::new(options)
    }
}

type Known = Arc<Mutex<HashMap<Key, Arc<Login>>>>;

pub struct Logins {
    known: Known,
    attempts: Semaphore,
}

impl Default for Logins {
    fn default() -> Logins {
        Logins { known: Known::default(), attempts: Semaphore::new(ATTEMPTS_MAX) }
    }
}

impl Logins {
    /// Credentials are ignored where the cluster needs none.
    pub async fn get(&self, target: &Arc<Target>, given: Option<&Proof>) -> Result<Arc<Login>, ApiError> {
        let proof = given.filter(|_| target.needs_login());
        if target.needs_login() && proof.is_none() {
            return Err(ApiError::unauthorized("This cluster requires authentication."));
        }
        let key = key(target, proof);
        let known = lock(&self.known).get(&key).cloned();
        match known {
            Some(login) => login.confirm().await.map(|()| login),
            None => self.add(key, target, proof).await,
        }
    }

    /// Like `get`, but asks the cluster in any case, so that an old password opens no new session.
    pub async fn verify(&self, target: &Arc<Target>, proof: &Proof) -> Result<Arc<Login>, ApiError> {
        if let Some(login) = lock(&self.known).get(&key(target, Some(proof))) {
            *lock(&login.accepted) = None;
        }
        self.get(target, Some(proof)).await
    }

    fn add<'a>(
        &'a self,
        key: Key,
        target: &'a Arc<Target>,
        proof: Option<&'a Proof>,
    ) -> BoxFuture<'a, Result<Arc<Login>, ApiError>> {
        Box::pin(async move {
            let _attempt = self.attempts.acquire().await;
            let cluster = connect(target, proof).await?;
            let cluster_id = cluster.refresh(Some(&[])).await?.cluster_id.map(|id| id.to_string());
            let cluster_id = cluster_id.unwrap_or_else(|| target.name.clone());
            target.cluster_id.get_or_init(|| cluster_id.clone());
            let mut known = lock(&self.known);
            if let Some(first) = known.get(&key) {
                return Ok(Arc::clone(first));
            }
            if known.len() >= LOGINS_MAX {
                let oldest = known.values().min_by_key(|login| *lock(&login.used)).map(|login| login.key);
                known.remove(&oldest.unwrap_or(key));
            }
            let (credentials, grant) = match proof {
                Some(Proof::Given(credentials)) => (Some(credentials), None),
                Some(Proof::Grant(grant)) => (None, Some(Arc::downgrade(grant))),
                None => (None, None),
            };
            let login = Arc::new(Login {
                key,
                target: Arc::clone(target),
                cluster,
                cluster_id,
                principal: principal(proof),
                shared: Shared::default(),
                registry: target.registry.as_ref().map(|registry| registry.of_caller(proof)),
                connect: target.connect.as_ref().map(|connect| connect.of_caller(credentials)),
                grant,
                used: Mutex::new(Instant::now()),
                accepted: Mutex::new(Some(Instant::now())),
            });
            known.insert(key, Arc::clone(&login));
            tokio::spawn(boxed(drop_when_idle(Arc::clone(&self.known), Arc::downgrade(&login))));
            Ok(login)
        })
    }
}

async fn drop_when_idle(known: Known, login: Weak<Login>) {
    loop {
        let Some((key, end)) = login.upgrade().map(|it| (it.key, *lock(&it.used) + IDLE_TIME)) else {
            return;
        };
        if Instant::now() >= end {
            let mut known = lock(&known);
            if known.get(&key).is_some_and(|found| std::ptr::eq(Arc::as_ptr(found), login.as_ptr())) {
                known.remove(&key);
            }
            return;
        }
        sleep(end - Instant::now()).await;
    }
}

/// Tries the mechanisms that suit the credentials. A user may have a password for only one of them.
async fn connect(target: &Target, proof: Option<&Proof>) -> Result<Cluster, ApiError> {
    let options = target.options()?;
    let credentials = match proof {
        None => return Ok(Cluster::new(options)),
        Some(Proof::Given(credentials)) => credentials,
        Some(Proof::Grant(grant)) => {
            let mut options = options;
            options.security = options.security.with_token_supplier(grant.supplier());
            return connect_with_grant(grant, || Cluster::new(options.clone())).await;
        }
    };
    for &mechanism in &target.mechanisms {
        let security = match (credentials, mechanism) {
            (Credentials::Token(token), TOKEN_MECHANISM) => options.security.with_token(token),
            (Credentials::Token(_), _) | (_, TOKEN_MECHANISM) => continue,
            (Credentials::Password { user, password }, _) => {
                options.security.with_password(mechanism, user, password)
            }
        };
        let mut options = options.clone();
        options.security = security.map_err(|error| ApiError::unauthorized(error.to_string()))?;
        let cluster = Cluster::new(options);
        match cluster.any().await {
            Ok(_) => return Ok(cluster),
            Err(error) if is_refusal(&error) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Err(refused())
}

async fn connect_with_grant(
    grant: &Arc<Grant>,
    new_cluster: impl Fn() -> Cluster,
) -> Result<Cluster, ApiError> {
    for wait in [Duration::ZERO, KEY_FETCH_TIME] {
        sleep(wait).await;
        // A failure of the provider must not look like a refusal by the cluster.
        grant.access_token().await?;
        let cluster = new_cluster();
        match cluster.any().await {
            Ok(_) => return Ok(cluster),
            Err(error) if is_refusal(&error) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Err(grant.refusal())
}

fn is_refusal(error: &Error) -> bool {
    matches!(error.code(), Some(ErrorCode::SaslAuthenticationFailed | ErrorCode::UnsupportedSaslMechanism))
}

fn refused() -> ApiError {
    ApiError::unauthorized("The cluster has refused the credentials.")
}

fn failure(error: Error) -> ApiError {
    if is_refusal(&error) { refused() } else { error.into() }
}

fn key(target: &Target, proof: Option<&Proof>) -> Key {
    let (kind, first, second) = match proof {
        None => ("", "", ""),
        Some(Proof::Given(Credentials::Password { user, password })) => {
            ("password", user.as_str(), password.as_str())
        }
        Some(Proof::Given(Credentials::Token(token))) => ("token", token.as_str(), ""),
        Some(Proof::Grant(grant)) => ("grant", grant.id.as_str(), ""),
    };
    let mut digest = Context::new(&SHA256);
    for part in [&target.name, kind, first, second] {
        digest.update(&part.len().to_be_bytes());
        digest.update(part.as_bytes());
    }
    let mut key = Key::default();
    key.copy_from_slice(digest.finish().as_ref());
    key
}

/// The name to show. No decision depends on it: the cluster may take another claim of a token for the principal.
fn principal(proof: Option<&Proof>) -> String {
    match proof {
        None => "User:ANONYMOUS".to_owned(),
        Some(Proof::Given(Credentials::Password { user, .. })) => format!("User:{user}"),
        Some(Proof::Given(Credentials::Token(token))) => {
            format!("User:{}", claims(token).unwrap_or_default()["sub"].as_str().unwrap_or("?"))
        }
        Some(Proof::Grant(grant)) => format!("User:{}", grant.user),
    }
}

/// The claims of a JWT, without any check.
pub fn claims(token: &str) -> Option<Value> {
    let json = BASE64_URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?.trim_end_matches('=')).ok()?;
    serde_json::from_slice(&json).ok()
}
