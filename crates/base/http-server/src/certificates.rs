//! The TLS configuration of the server. A new connection makes the server look at the files, so no timer runs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tls::{FileVersions, ServerTls};
use tokio::sync::Mutex;
use tokio::time::Instant;

const CLIENT_AUTH: &str = "ssl.client.auth";
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// The key store and the trust store of a listener, as the files have them now.
pub struct Certificates {
    properties: Arc<BTreeMap<String, String>>,
    /// Whether the listener requires a client certificate. The handshake only requests one, so that public paths work
    /// without it.
    pub(crate) are_required_of_clients: bool,
    loaded: Mutex<Loaded>,
}

#[derive(Clone)]
struct Loaded {
    tls: Arc<ServerTls>,
    files: FileVersions,
    next_look: Instant,
}

impl Certificates {
    /// Reads the stores that the `ssl.*` properties name.
    pub fn load(mut properties: BTreeMap<String, String>) -> Result<Certificates, tls::Error> {
        let client_auth = properties.get(CLIENT_AUTH);
        let are_required_of_clients =
            client_auth.is_some_and(|it| it.trim().eq_ignore_ascii_case("required"));
        if are_required_of_clients {
            properties.insert(CLIENT_AUTH.to_owned(), "requested".to_owned());
        }
        let files = FileVersions::of_stores(&properties);
        let tls = Arc::new(ServerTls::load(&properties)?);
        let loaded = Mutex::new(Loaded { tls, files, next_look: Instant::now() });
        Ok(Certificates { properties: Arc::new(properties), are_required_of_clients, loaded })
    }

    pub(crate) async fn current(&self) -> Arc<ServerTls> {
        let mut loaded = self.loaded.lock().await;
        if Instant::now() >= loaded.next_look {
            let (old, properties) = (loaded.clone(), Arc::clone(&self.properties));
            if let Ok(new) = tokio::task::spawn_blocking(move || old.refreshed(&properties)).await {
                *loaded = new;
            }
        }
        Arc::clone(&loaded.tls)
    }
}

impl Loaded {
    /// Reads the files again if they have changed. Files that cannot be used leave the old certificates in place.
    fn refreshed(mut self, properties: &BTreeMap<String, String>) -> Loaded {
        if self.files.has_changed() {
            let new = ServerTls::load(properties);
            match new.and_then(|new| self.tls.check_replacement(&new, properties).map(|()| new)) {
                Ok(new) => self.tls = Arc::new(new),
                Err(error) => tracing::warn!("HTTPS keeps its certificates: {error}"),
            }
        }
        Loaded { next_look: Instant::now() + LOOK_INTERVAL, ..self }
    }
}
