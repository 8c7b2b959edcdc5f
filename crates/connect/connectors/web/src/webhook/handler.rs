//! One request: its checks, its record, and the wait for Kafka.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Request, State};
use axum::http::header::{ALLOW, RETRY_AFTER};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use barnabas_http::KeepAlive;
use connect_api::{Bytes, Config, ConfigError, Data, Header, Health, Loss, Record, RecordMetadata, Str};
use serde_json::{Value as Json, json};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

use super::check::{Check, header_name};
use crate::json_size::{VALUE_BYTES, count_values};
use crate::keys::{given, millis, word};
use crate::long_numbers;
use crate::poll::values;

const NEVER_COPIED: [&str; 3] = ["authorization", "proxy-authorization", "cookie"];
const KEY_POINTER: &str = "webhook.key.json.pointer";

/// The memory of the parsed bodies that wait for Kafka.
pub const PARSED_BYTES_MAX: usize = 256 << 20;

type Refusal = (StatusCode, &'static str);

/// A request that waits for Kafka.
pub struct Waiter {
    /// Gets `None` if the worker has filtered or skipped the record.
    pub answer: oneshot::Sender<Option<RecordMetadata>>,
    _place: OwnedSemaphorePermit,
    _memory: OwnedSemaphorePermit,
}

pub struct Rules {
    topic: Arc<str>,
    path: String,
    check: Option<Check>,
    format: String,
    key_header: Option<HeaderName>,
    key_pointer: Option<String>,
    /// In lower case.
    copied_headers: Vec<String>,
    timeout: Duration,
}

pub struct Inbox {
    pub rules: Rules,
    /// Bounds `queue` and the records that the worker holds.
    pub places: Arc<Semaphore>,
    /// Has a permit for each of `PARSED_BYTES_MAX`.
    pub memory: Arc<Semaphore>,
    pub queue: mpsc::UnboundedSender<(Record, Waiter)>,
    pub health: Health,
}

impl Rules {
    pub fn new(config: &Config) -> Result<Rules, ConfigError> {
        for key in ["webhook.path", KEY_POINTER] {
            if let Some(text) = given(config, key).filter(|text| !text.starts_with('/')) {
                return Err(ConfigError::invalid(key, text, "it must begin with /"));
            }
        }
        let key_header =
            given(config, "webhook.key.header").map(|name| header_name("webhook.key.header", name));
        if key_header.is_some() && given(config, KEY_POINTER).is_some() {
            return Err(ConfigError::about(
                KEY_POINTER,
                format!("Set webhook.key.header or {KEY_POINTER}, not both."),
            ));
        }
        Ok(Rules {
            topic: config.string("topic").into(),
            path: given(config, "webhook.path").unwrap_or("/").to_owned(),
            check: Check::new(config)?,
            format: word(config, "webhook.value.format"),
            key_header: key_header.transpose()?,
            key_pointer: given(config, KEY_POINTER).map(str::to_owned),
            copied_headers: config
                .list("webhook.headers")
                .iter()
                .map(|name| name.to_ascii_lowercase())
                .collect(),
            timeout: millis(config, "webhook.timeout.ms"),
        })
    }

    fn admit(&self, head: &Parts, body: &[u8]) -> Result<(), Refusal> {
        if head.uri.path() != self.path {
            Err((StatusCode::NOT_FOUND, "the webhook has another path"))
        } else if !matches!(head.method, Method::POST | Method::PUT) {
            Err((StatusCode::METHOD_NOT_ALLOWED, "the webhook takes POST and PUT"))
        } else if self.check.as_ref().is_some_and(|check| !check.accepts(&head.headers, body)) {
            Err((StatusCode::UNAUTHORIZED, "the token or the signature is missing or wrong"))
        } else {
            Ok(())
        }
    }

    /// The memory that the record of this body takes beyond the body's size. A body that needs all of it waits alone.
    fn parsed_bytes(&self, body: &[u8]) -> u32 {
        let values = if self.format == "json" { count_values(body) } else { 0 };
        values.saturating_mul(VALUE_BYTES).min(PARSED_BYTES_MAX) as u32
    }

    fn record(&self, headers: &HeaderMap, body: Bytes, health: &Health) -> Result<Record, Refusal> {
        let json = match self.format == "json" || self.key_pointer.is_some() {
            true => {
                long_numbers::parse(&body).map_err(|_| (StatusCode::BAD_REQUEST, "the body is not JSON"))?
            }
            false => Json::Null,
        };
        let value = match &*self.format {
            "json" => Data::schemaless(values::without_schema(&json)),
            "bytes" => body.into(),
            _ if std::str::from_utf8(&body).is_ok() => Str::from_bytes(body).into(),
            _ => return Err((StatusCode::BAD_REQUEST, "the body is not UTF-8")),
        };
        let is_text = |bytes: &[u8]| {
            str::from_utf8(bytes).is_ok() || health.accepted_losses().contains(Loss::InvalidText)
        };
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let key_header = self.key_header.as_ref().and_then(|name| headers.get(name));
        if key_header.is_some_and(|key| !is_text(key.as_bytes())) {
            let why = "the header with the key is not UTF-8: encode it, or give the connector barnabas.accept.losses=invalid-text";
            return Err((StatusCode::BAD_REQUEST, why));
        }
        let of_header = key_header.map(|key| text(key.as_bytes()));
        let of_body =
            self.key_pointer.as_ref().and_then(|pointer| json.pointer(pointer)).filter(|key| !key.is_null());
        let key = of_header
            .or(of_body.map(|key| key.as_str().map_or_else(|| long_numbers::to_text(key), str::to_owned)));
        let mut record = Record::new(self.topic.clone(), value).with_key(key.map_or(Data::NULL, Data::from));
        let copied = headers.iter().filter(|(name, _)| self.copies(name));
        for (name, value) in copied {
            record.headers.push(match value.as_bytes() {
                bytes if is_text(bytes) => Header::new(name.as_str(), text(bytes)),
                bytes => Header::new(name.as_str(), Bytes::copy_from_slice(bytes)),
            });
        }
        Ok(record)
    }

    fn copies(&self, name: &HeaderName) -> bool {
        let is_secret = NEVER_COPIED.contains(&name.as_str())
            || self.check.as_ref().is_some_and(|check| check.header == name);
        !is_secret && self.copied_headers.iter().any(|listed| listed == "*" || listed == name.as_str())
    }
}

pub async fn handle(State(inbox): State<Arc<Inbox>>, request: Request) -> Response {
    match inbox.write(request).await {
        Ok(RecordMetadata { partition, offset, .. }) => {
            axum::Json(json!({"partition": partition, "offset": offset})).into_response()
        }
        Err((status @ StatusCode::SERVICE_UNAVAILABLE, text)) => {
            (status, [(RETRY_AFTER, "1")], text).into_response()
        }
        Err((status @ StatusCode::METHOD_NOT_ALLOWED, text)) => {
            (status, [(ALLOW, "POST, PUT")], text).into_response()
        }
        Err(refusal) => refusal.into_response(),
    }
}

impl Inbox {
    async fn write(&self, request: Request) -> Result<RecordMetadata, Refusal> {
        let later = |text| (StatusCode::SERVICE_UNAVAILABLE, text);
        let (head, body) = request.into_parts();
        // The server has read the body, within its limit.
        let body =
            axum::body::to_bytes(body, usize::MAX).await.map_err(|_| later("the body is incomplete"))?;
        self.rules.admit(&head, &body)?;
        if let Some(keep_alive) = head.extensions.get::<KeepAlive>() {
            keep_alive.grant();
        }
        let place = Arc::clone(&self.places)
            .try_acquire_owned()
            .map_err(|_| later("too many requests wait for Kafka"))?;
        let memory = Arc::clone(&self.memory)
            .try_acquire_many_owned(self.rules.parsed_bytes(&body))
            .map_err(|_| later("too much JSON waits for Kafka"))?;
        let (record, (answer, answered)) =
            (self.rules.record(&head.headers, body, &self.health)?, oneshot::channel());
        self.queue
            .send((record, Waiter { answer, _place: place, _memory: memory }))
            .map_err(|_| later("the connector stops"))?;
        match tokio::time::timeout(self.rules.timeout, answered).await {
            Ok(Ok(Some(metadata))) => Ok(metadata),
            Ok(Ok(None)) => {
                Err((StatusCode::UNPROCESSABLE_ENTITY, "the connector has filtered or skipped the record"))
            }
            _ => Err(later("Kafka has not confirmed the record")),
        }
    }
}

#[cfg(test)]
mod tests {
    use connect_api::SourceConnector;
    use connect_api::testing::run;

    use super::*;
    use crate::webhook::WebhookSource;

    #[test]
    fn a_header_that_is_not_text_keeps_its_bytes_and_is_no_key() {
        let record = |key, name| {
            let keys = [("topic", "t"), ("webhook.port", "1"), ("webhook.auth.type", "none"), (key, name)];
            let rules = Rules::new(&crate::tests::config(&WebhookSource::config_def(), &keys)).unwrap();
            let headers = HeaderMap::from_iter([(
                HeaderName::from_static("city"),
                (&b"K\xf6ln"[..]).try_into().unwrap(),
            )]);
            rules.record(&headers, Bytes::new(), &Health::default())
        };
        assert_eq!(
            record("webhook.headers", "*").unwrap().headers[0].data,
            Bytes::from_static(b"K\xf6ln").into()
        );
        assert_eq!(record("webhook.key.header", "city").unwrap_err().0, StatusCode::BAD_REQUEST);
    }

    #[test]
    fn waiting_bodies_are_limited_by_their_parsed_size() {
        let keys = [
            ("topic", "t"),
            ("webhook.port", "1"),
            ("webhook.auth.type", "none"),
            ("webhook.value.format", "json"),
            ("webhook.timeout.ms", "1"),
        ];
        let rules = Rules::new(&crate::tests::config(&WebhookSource::config_def(), &keys)).unwrap();
        let (queue, mut waiting) = mpsc::unbounded_channel();
        let memory = Arc::new(Semaphore::new(1500 * VALUE_BYTES));
        let inbox =
            Inbox { rules, places: Arc::new(Semaphore::new(100)), memory, queue, health: Health::default() };
        let refusal =
            |body: String| run(inbox.write(Request::post("/").body(body.into()).unwrap())).unwrap_err().1;
        let dense = || format!("[{}0]", "0,".repeat(1000));
        let queued = "Kafka has not confirmed the record";
        assert_eq!(refusal(dense()), queued);
        assert_eq!(refusal(dense()), "too much JSON waits for Kafka");
        assert_eq!(refusal(format!("{:?}", dense())), queued);
        waiting.try_recv().unwrap();
        assert_eq!(refusal(dense()), queued);
    }
}
