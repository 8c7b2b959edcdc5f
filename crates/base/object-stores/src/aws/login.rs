//! Keeps the credentials of one client, and fetches temporary ones again before they expire.

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use async_trait::async_trait;
use http_client::Proxy;
use jiff::{SignedDuration, Timestamp};
use object_store::CredentialProvider;
use object_store::aws::AwsCredential;

use super::credentials::Lease;
use super::{Keys, Source};
use crate::Result;

pub(super) const RENEW_BEFORE: SignedDuration = SignedDuration::from_mins(5);
const RENEW_INTERVAL_MIN: SignedDuration = SignedDuration::from_secs(10);

/// What the sources of credentials need to know about their user.
pub struct Context {
    pub region: String,
    /// The names of the two settings for an access key, as a message shows them.
    pub key_settings: String,
    /// For the Security Token Service.
    pub proxy: Option<Proxy>,
}

pub struct Login {
    source: Source,
    context: Context,
    /// With the time at which it is renewed.
    lease: Mutex<Option<(Lease, Timestamp)>>,
}

impl Login {
    pub fn new(source: Source, context: Context) -> Login {
        Login { source, context, lease: Mutex::new(None) }
    }

    /// Blocks while it renews the credentials. If that fails, the old ones serve until they expire.
    pub fn current(&self) -> Result<Keys> {
        if let Some(keys) = self.fresh() {
            return Ok(keys);
        }
        let lease = self.source.fetch(&self.context).or_else(|error| self.valid().ok_or(error))?;
        let now = Timestamp::now();
        let due = lease.ends.checked_sub(RENEW_BEFORE).unwrap_or(now).max(now + RENEW_INTERVAL_MIN);
        Ok(self.lock().insert((lease, due)).0.keys.clone())
    }

    pub fn expire(&self) {
        *self.lock() = None;
    }

    fn fresh(&self) -> Option<Keys> {
        let held = self.lock();
        let (lease, due) = held.as_ref()?;
        (Timestamp::now() < *due).then(|| lease.keys.clone())
    }

    fn valid(&self) -> Option<Lease> {
        self.lock().as_ref().map(|(lease, _)| lease.clone()).filter(|lease| Timestamp::now() < lease.ends)
    }

    fn lock(&self) -> MutexGuard<'_, Option<(Lease, Timestamp)>> {
        self.lease.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A login for async calls. At most one thread renews it, and a call waits for that only if it has no valid credentials.
pub struct Provider {
    login: Arc<Login>,
    renewal: Arc<tokio::sync::Mutex<()>>,
}

impl Provider {
    pub fn new(login: Login) -> Provider {
        Provider { login: Arc::new(login), renewal: Arc::default() }
    }
}

#[async_trait]
impl CredentialProvider for Provider {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
        if let Some(keys) = self.login.fresh() {
            return Ok(keys.0);
        }
        let renew = |guard| {
            let login = Arc::clone(&self.login);
            tokio::task::spawn_blocking(move || {
                let _guard = guard;
                login.current()
            })
        };
        if let Some(lease) = self.login.valid() {
            if let Ok(guard) = Arc::clone(&self.renewal).try_lock_owned() {
                renew(guard);
            }
            return Ok(lease.keys.0);
        }
        match renew(Arc::clone(&self.renewal).lock_owned().await).await? {
            Ok(keys) => Ok(keys.0),
            Err(error) => Err(object_store::Error::Generic { store: "S3", source: Box::new(error) }),
        }
    }
}

impl fmt::Debug for Provider {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Provider")
    }
}
