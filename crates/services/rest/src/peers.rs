//! Finds the instance of a request, in this process or at a peer. Behind a load balancer, any node gets any request.
//!
//! A node that lacks the instance asks all its peers at once, remembers the one that has it, and passes the request on.
//! What comes from a peer has the header `PASSED_ON` and is never passed on again.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::body::Body;
use axum::extract::{FromRequest, FromRequestParts, Request};
use axum::http::header::{ACCEPT, AUTHORIZATION, CONTENT_LENGTH, HeaderMap, HeaderValue};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Response};
use barnabas_http::Hangup;
use bytes::Bytes;
use futures_util::future::select_ok;
use gateway::{Access, ApiError, Gateway};
use serde::de::DeserializeOwned;
use tokio::time::timeout;

use crate::errors::{BAD_REQUEST, NO_BROKER};
use crate::instances::{Instance, Instances, Key, no_instance};
use crate::producing::lock;
use crate::request::{Names, escaped, parse, read_body};

/// In a request: `REQUEST` or `QUESTION`. In a response: this node does not have the instance.
const PASSED_ON: &str = "barnabas-passed-on";
const REQUEST: &str = "request";
/// The peer only asks whether the instance is here.
const QUESTION: &str = "question";
const QUESTION_TIME_MAX: Duration = Duration::from_secs(5);
/// Longer than a read waits.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(120);
const HOLDERS_MAX: usize = 1000;

/// The URLs of the peers that hold a login's instances.
#[derive(Default)]
struct Holders(Mutex<HashMap<Key, String>>);

/// A request to an instance of this process. For an instance at a peer, the rejection is the peer's response.
pub struct Call {
    pub key: Key,
    pub instance: Arc<Instance>,
    pub head: Parts,
    pub body: Bytes,
}

impl Call {
    pub fn parse<T: DeserializeOwned>(&self) -> Result<T, ApiError> {
        parse(&self.body)
    }
}

impl FromRequest<Arc<Gateway>> for Call {
    type Rejection = Response;

    async fn from_request(request: Request, gateway: &Arc<Gateway>) -> Result<Call, Response> {
        let (mut head, body) = request.into_parts();
        let read = async {
            let names = Names::from_request_parts(&mut head, gateway).await?;
            let key = key(names.text("group_name"), names.text("instance"))?;
            Ok::<_, ApiError>((
                key,
                Access::from_request_parts(&mut head, gateway).await?,
                read_body(body).await?,
            ))
        };
        let (key, access, body) = read.await.map_err(ApiError::into_response)?;
        match (gateway.shared::<Instances>().find(&key, &access), head.headers.get(PASSED_ON)) {
            (Some(_), Some(kind)) if kind == QUESTION => Err(StatusCode::NO_CONTENT.into_response()),
            (Some(instance), _) => Ok(Call { key, instance, head, body }),
            (None, Some(_)) => Err(([(PASSED_ON, "not here")], no_instance()).into_response()),
            (None, None) => Err(pass_on(gateway, &access, key, &head, body).await.into_response()),
        }
    }
}

pub fn key(group: &str, name: &str) -> Result<Key, ApiError> {
    match [group, name].iter().all(|text| (1..=255).contains(&text.len()) && !matches!(*text, "." | "..")) {
        true => Ok((group.to_owned(), name.to_owned())),
        false => Err(ApiError::new(
            BAD_REQUEST,
            "The name of a group or an instance must have 1 to 255 bytes, and not be . or ..",
        )),
    }
}

/// The path of a consumer instance. It also serves for the question about the instance of a queue.
pub fn path((group, name): &Key) -> String {
    format!("/consumers/{}/instances/{}", escaped(group), escaped(name))
}

/// The URL of the peer that has this instance of the caller. A peer that does not answer has none.
pub async fn holder(gateway: &Gateway, access: &Access, key: &Key, headers: &HeaderMap) -> Option<String> {
    let peers = gateway.peers(access).await;
    let ask = |url: String| {
        Box::pin(async move {
            let question =
                request(Method::GET, &format!("{}/subscription", path(key)), headers, QUESTION, Bytes::new());
            let response = gateway.forward(&url, question.map_err(drop)?).await.map_err(drop)?;
            if response.status() == StatusCode::NO_CONTENT { Ok(url) } else { Err(()) }
        })
    };
    if peers.is_empty() {
        return None;
    }
    Some(timeout(QUESTION_TIME_MAX, select_ok(peers.into_iter().map(ask))).await.ok()?.ok()?.0)
}

async fn pass_on(
    gateway: &Gateway,
    access: &Access,
    key: Key,
    head: &Parts,
    body: Bytes,
) -> Result<Response, ApiError> {
    let holders = access.shared::<Holders>();
    // The entry comes back only after an answer, so a peer that has died is forgotten.
    let mut remembered = lock(&holders.0).remove(&key);
    for _ in 0..2 {
        let url = match remembered.take() {
            Some(url) => url,
            None => holder(gateway, access, &key, &head.headers).await.ok_or_else(no_instance)?,
        };
        let target = head.uri.path_and_query().map_or("/", |target| target.as_str());
        let passed = request(head.method.clone(), target, &head.headers, REQUEST, body.clone())?;
        let silent = |_| ApiError::new(NO_BROKER, "The node that has this instance does not respond.");
        // The holder must see that the client has gone, or it would take its records for delivered.
        let response = tokio::select! {
            response = timeout(ANSWER_TIME_MAX, gateway.forward(&url, passed)) => response.map_err(silent)??,
            () = Hangup::current().wait_for_late_close() => return Err(ApiError::new(408, "The client has gone.")),
        };
        if !response.headers().contains_key(PASSED_ON) {
            let mut holders = lock(&holders.0);
            if holders.len() >= HOLDERS_MAX {
                holders.clear();
            }
            holders.insert(key, url);
            return Ok(response);
        }
    }
    Err(no_instance())
}

fn request(
    method: Method,
    target: &str,
    given: &HeaderMap,
    kind: &'static str,
    body: Bytes,
) -> Result<Request, ApiError> {
    let mut request =
        Request::builder().method(method).uri(target).header(PASSED_ON, HeaderValue::from_static(kind));
    for name in [AUTHORIZATION, ACCEPT] {
        request = given.get_all(&name).iter().fold(request, |request, value| request.header(&name, value));
    }
    // Without a length, hyper would send no body with GET.
    let request = request.header(CONTENT_LENGTH, body.len()).body(Body::from(body));
    request.map_err(|cause| ApiError::new(BAD_REQUEST, cause.to_string()))
}
