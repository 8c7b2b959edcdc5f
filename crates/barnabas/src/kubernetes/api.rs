//! Requests to the Kubernetes API, with the service account of the pod.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use http_client::http::{Method, Request, StatusCode};
use http_client::{Client, Options};
use serde_json::{Value, json};

const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
const TIMEOUT: Duration = Duration::from_secs(30);
const RESPONSE_BYTES_MAX: u64 = 8 << 20;

pub struct Api {
    client: Client,
    url: String,
    token: String,
    namespace: String,
}

impl Api {
    pub fn of_pod() -> Result<Api> {
        let variable = |name: &str| {
            std::env::var(name).with_context(|| format!("this command works only in a pod: {name}"))
        };
        let read = |name: &str| {
            let path = format!("{ACCOUNT}/{name}");
            std::fs::read_to_string(&path).map(|text| text.trim().to_owned()).context(path)
        };
        let host = variable("KUBERNETES_SERVICE_HOST")?;
        let host = if host.contains(':') { format!("[{host}]") } else { host };
        let trust = [("ssl.truststore.location".to_owned(), format!("{ACCOUNT}/ca.crt"))];
        let tls = tls::ClientTls::load(&trust.into())?.config;
        Ok(Api {
            client: Client::new(Options { tls: Some(tls), ..Options::default() }),
            url: format!("https://{host}:{}/api/v1", variable("KUBERNETES_SERVICE_PORT")?),
            token: read("token")?,
            namespace: read("namespace")?,
        })
    }

    pub fn node(&self, name: &str) -> Result<Value> {
        let node = self.send(Method::GET, &format!("nodes/{name}"), None)?;
        node.with_context(|| format!("the node {name} does not exist"))
    }

    pub fn service(&self, name: &str) -> Result<Value> {
        let service =
            self.send(Method::GET, &format!("namespaces/{}/services/{name}", self.namespace), None)?;
        service.with_context(|| format!("the service {name} does not exist"))
    }

    pub fn secret(&self, name: &str) -> Result<Option<Value>> {
        self.send(Method::GET, &format!("namespaces/{}/secrets/{name}", self.namespace), None)
    }

    /// The secret gets neither an owner nor the release's labels, so that no tool prunes it.
    pub fn create_secret(&self, name: &str, texts: &Value) -> Result<()> {
        let secret = json!({ "metadata": { "name": name }, "stringData": texts }).to_string();
        let path = format!("namespaces/{}/secrets", self.namespace);
        self.send(Method::POST, &path, Some(secret.as_bytes()))?.context("the namespace does not exist")?;
        Ok(())
    }

    /// Returns `None` if nothing has this path.
    fn send(&self, method: Method, path: &str, body: Option<&[u8]>) -> Result<Option<Value>> {
        let url = format!("{}/{path}", self.url);
        let head = Request::builder()
            .method(method)
            .uri(&url)
            .header("authorization", format!("Bearer {}", self.token))
            .header("content-type", "application/json");
        let response = self.client.send(head, body, TIMEOUT).with_context(|| url.clone())?;
        let status = response.status();
        if status == StatusCode::NOT_FOUND {
            return Ok(None);
        }
        let bytes = response.into_body().read(RESPONSE_BYTES_MAX).with_context(|| url.clone())?;
        let object: Value = serde_json::from_slice(&bytes).with_context(|| format!("{url}: {status}"))?;
        ensure!(status.is_success(), "{url}: {status}: {}", object["message"].as_str().unwrap_or_default());
        Ok(Some(object))
    }
}
