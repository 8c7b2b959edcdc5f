//! Requests to other workers: those of callers that are passed on, and the worker's own.

use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::header::{ACCEPT, CONTENT_TYPE};
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, Request};
use client::Properties;
use connect_cluster::{
    Error, Herder, InternalRequest, SIGNATURE_ALGORITHM_HEADER, SIGNATURE_HEADER, Signature,
};
use serde_json::Value;

use super::call::{Answer, Call, EXTENDED, Outcome};
use super::{BODY_BYTES_MAX, REQUEST_TIME};
use crate::settings::Listener;

/// The headers of a caller that the other worker gets.
const PASSED_ON: [&str; 3] = ["authorization", SIGNATURE_HEADER, SIGNATURE_ALGORITHM_HEADER];

/// What the signature of `Peers::get` covers. It names the worker, so no other worker accepts it.
pub fn signed_text(worker_id: &str, path: &str) -> String {
    format!("GET {worker_id}{path}")
}

pub fn signature_of(headers: &HeaderMap) -> Option<Signature> {
    let text = |name: &str| Some(headers.get(name)?.to_str().ok()?.to_owned());
    Some(Signature { algorithm: text(SIGNATURE_ALGORITHM_HEADER)?, value: text(SIGNATURE_HEADER)? })
}

fn signature_headers(signature: Option<&Signature>) -> HeaderMap {
    let pairs = signature
        .into_iter()
        .flat_map(|it| [(SIGNATURE_HEADER, &it.value), (SIGNATURE_ALGORITHM_HEADER, &it.algorithm)]);
    pairs.filter_map(|(name, value)| Some((name.parse::<HeaderName>().ok()?, value.parse().ok()?))).collect()
}

/// How this worker reaches the others.
pub struct Peers {
    /// The `ssl.*` settings of its listeners.
    pub tls: Properties,
    /// `None` for MirrorMaker without a port.
    pub advertised: Option<Listener>,
}

impl Peers {
    fn has_tls(&self) -> bool {
        self.advertised.as_ref().is_some_and(|listener| listener.has_tls)
    }

    /// Passes a request on to the worker at `url`, with this body. As in Kafka, a request takes two hops at most.
    pub async fn forward(&self, call: &Call, url: &str, body: Bytes) -> Outcome {
        let may_go_further = match call.flag("forward") {
            Some(false) => {
                let text =
                    "Cannot complete request because of a conflicting operation (e.g. worker rebalance)";
                return Err(Error::new(409, text));
            }
            flag => flag.is_none(),
        };
        let query = call.head.uri.query().unwrap_or_default().split('&');
        let mut query: String = query
            .filter(|it| !it.is_empty() && !it.starts_with("forward="))
            .map(|it| format!("&{it}"))
            .collect();
        if call.flag("forward").is_none() {
            query.push_str(&format!("&{EXTENDED}=true"));
        }
        let target =
            format!("{}{}?forward={may_go_further}{query}", url.trim_end_matches('/'), call.head.uri.path());
        let mut headers = call.head.headers.clone();
        let others = call
            .head
            .headers
            .keys()
            .filter(|key| !PASSED_ON.iter().any(|it| it.eq_ignore_ascii_case(key.as_str())));
        others.for_each(|key| drop(headers.remove(key)));
        self.send(call.head.method.clone(), &target, headers, body, REQUEST_TIME).await
    }

    /// Asks the worker with this id. Ids come from the status topic, so the worker gets a signature and no caller's login.
    pub async fn get(&self, herder: &Herder, worker_id: &str, path: &str, limit: Duration) -> Outcome {
        let headers = signature_headers(herder.sign(&signed_text(worker_id, path)).as_ref());
        let url = format!("{}://{worker_id}{path}", if self.has_tls() { "https" } else { "http" });
        self.send(Method::GET, &url, headers, Bytes::new(), limit).await
    }

    pub async fn send_internal(&self, request: InternalRequest, prefix: &str) -> Result<(), Error> {
        if self.advertised.is_none() || !request.worker_url.contains("://") {
            return Err(Error::new(
                500,
                "Several nodes of MirrorMaker need dedicated.mode.enable.internal.rest=true",
            ));
        }
        let headers = signature_headers(request.signature.as_ref());
        let url = format!("{}/{prefix}{}", request.worker_url.trim_end_matches('/'), request.path);
        let method = request.method.parse().unwrap_or(Method::POST);
        self.send(method, &url, headers, request.body.into(), REQUEST_TIME).await.map(drop)
    }

    async fn send(
        &self,
        method: Method,
        url: &str,
        headers: HeaderMap,
        body: Bytes,
        limit: Duration,
    ) -> Outcome {
        let worker = url.split('/').take(3).collect::<Vec<_>>().join("/");
        let failed = |reason: &str| {
            Error::new(500, format!("IO Error trying to forward REST request to {worker}: {reason}"))
        };
        // Any member of the group can claim to lead, but only a worker with a trusted certificate may get secrets.
        if self.has_tls() && !url.starts_with("https:") {
            return Err(failed("that worker has no TLS. Give all workers the same rest.advertised.listener"));
        }
        let mut request = Request::new(Body::from(body));
        (*request.method_mut(), *request.headers_mut()) = (method, headers);
        request
            .headers_mut()
            .extend([ACCEPT, CONTENT_TYPE].map(|name| (name, HeaderValue::from_static("application/json"))));
        let exchange = async {
            let (head, body) =
                gateway::send(url, &self.tls, request).await.map_err(|it| it.to_string())?.into_parts();
            let body = axum::body::to_bytes(body, BODY_BYTES_MAX).await.map_err(|error| error.to_string())?;
            Ok::<_, String>((head.status, body))
        };
        let answered = tokio::time::timeout(limit, exchange)
            .await
            .map_err(|_| failed("it has not responded in time"))?;
        let (status, body) = answered.map_err(|reason| failed(&reason))?;
        let json = if body.is_empty() { Some(Value::Null) } else { serde_json::from_slice(&body).ok() };
        match (status.as_u16(), json) {
            (status @ 200..300, Some(body)) => Ok(Answer { status, body }),
            (status @ 400..600, json) => {
                let message = json.as_ref().and_then(|json| json["message"].as_str()).map(str::to_owned);
                Err(Error::new(
                    status,
                    message
                        .unwrap_or_else(|| format!("The worker at {worker} responds with status {status}")),
                ))
            }
            _ => Err(failed("its response is not one of Kafka Connect")),
        }
    }
}
