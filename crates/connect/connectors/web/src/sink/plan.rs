//! How records become requests.

use std::time::Duration;

use connect_api::{Bytes, Config, ConfigError, Error, Health, Key, Properties, Record, Regex, Result, Value};
use connect_converters::{JsonConverter, times};
use http_client::http::Method;
use url::Url;

use crate::delivery::Behavior;
use crate::keys::choice;
use crate::template::{HeaderTemplates, Template, field};
use crate::tombstones;
use crate::transport::{Client, Request, Retry, Statuses, shown};

/// The sink needs the body of an answer only for errors and reports.
pub const ANSWER_BYTES_MAX: u64 = 256 << 10;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// Java's `toString`, with the milliseconds of times. Bytes stay as they are.
    Text,
    Json,
    /// Strings and bytes stay as they are, and all else becomes JSON.
    TextOrJson,
}

/// What stands before, between and after the records of a request.
#[derive(Default)]
pub struct Frame {
    pub prefix: String,
    pub separator: String,
    pub suffix: String,
}

pub struct Plan {
    pub client: Client,
    pub method: Method,
    pub url: Template,
    pub headers: HeaderTemplates,
    pub batch_key: Template,
    pub batch_size: usize,
    pub frame: Frame,
    pub format: Format,
    pub converter: JsonConverter,
    pub replacements: Vec<(Regex, String)>,
    /// `behavior.on.null.values`, if it is set.
    pub on_null: Option<String>,
    pub on_error: Behavior,
    pub retry: Retry,
    pub retried_statuses: Statuses,
    /// With it the task never gives up on a server that is down. It waits this long and begins its retries again.
    pub backoff_after_retries: Option<Duration>,
}

/// Records that follow each other share a request if their heads are equal.
#[derive(PartialEq, Eq)]
pub struct Head {
    pub method: Method,
    pub url: Url,
    headers: Vec<(String, String)>,
    batch_key: String,
}

impl Plan {
    /// Where the record goes, and its part of the body. A tombstone becomes a DELETE.
    pub fn piece(&mut self, record: &Record, health: &Health) -> Result<(Head, Bytes)> {
        let is_delete = record.value.value.is_null();
        if is_delete && self.on_null.as_deref() != Some("delete") {
            return Err(match self.on_null {
                Some(_) => Error::data("The value is null. Drop tombstones with the transform Filter."),
                None => tombstones::unset_refusal(
                    "put ${key} into http.api.url and set behavior.on.null.values=delete, which sends a DELETE",
                ),
            });
        }
        let in_url = |name: &str| match variable(record, name)? {
            // `/orders/${key}` would name all orders.
            text if text.is_empty() => Err(Error::data(format_args!("${{{name}}} in the URL is empty."))),
            text => Ok(text),
        };
        let head = Head {
            method: if is_delete { Method::DELETE } else { self.method.clone() },
            url: self.url.fill_url(in_url)?,
            headers: self.headers.fill(|name| variable(record, name))?,
            batch_key: self.batch_key.fill(|name| Ok(variable(record, name).unwrap_or_default()))?,
        };
        Ok((head, if is_delete { Bytes::new() } else { self.body(record, health)? }))
    }

    fn body(&mut self, record: &Record, health: &Health) -> Result<Bytes> {
        let mut body = match (&record.value.value, self.format) {
            (Value::Bytes(bytes), Format::Text | Format::TextOrJson) => bytes.clone(),
            (Value::String(text), Format::Text | Format::TextOrJson) => text.as_bytes_ref().clone(),
            (value, Format::Text) => times::text(value, health).into(),
            _ => Bytes::copy_from_slice(self.converter.to_json(&record.value)?.unwrap_or_default()),
        };
        for (pattern, replacement) in &self.replacements {
            let text = std::str::from_utf8(&body)
                .map_err(|_| Error::data("regex.patterns needs values in UTF-8."))?;
            body = pattern.replace_all(text, replacement)?.into();
        }
        Ok(body)
    }

    /// Sends a HEAD, with empty text for each variable. Returns the sentence for a connection test.
    pub async fn test(&self) -> Result<String> {
        let empty = |_: &str| Ok(String::new());
        let url = self.url.fill_url(empty)?;
        let request = Request {
            method: Method::HEAD,
            url: url.clone(),
            headers: self.headers.fill(empty)?,
            body: None,
        };
        let status = self.client.send(request).await?.status;
        let text = format!("{} responds to a HEAD request with {status}.", shown(&url));
        match status {
            401 | 407 => Err(Error::failed(format_args!("{text} Check the credentials."))),
            500 | 502.. => Err(Error::failed(text)),
            // Many servers that take the sink's method have 403, 404, 405 or 501 for any other.
            _ => Ok(format!(
                "{text} Only a record shows whether it accepts the sink's {} requests.",
                self.method
            )),
        }
    }

    pub fn request(&self, head: &Head, pieces: &[Bytes]) -> Request {
        let Frame { prefix, separator, suffix } = &self.frame;
        let body =
            || [prefix.as_bytes(), &pieces.join(separator.as_bytes()), suffix.as_bytes()].concat().into();
        let body = (head.method != Method::DELETE).then(body);
        Request { method: head.method.clone(), url: head.url.clone(), headers: head.headers.clone(), body }
    }
}

fn variable(record: &Record, name: &str) -> Result<String> {
    let value = match name {
        "topic" => return Ok(record.topic.to_string()),
        "key" => Some(&record.key.value),
        _ => field(&record.value.value, name),
    };
    match value {
        None | Some(Value::Null) => {
            Err(Error::data(format_args!("The record has no value for ${{{name}}}.")))
        }
        Some(Value::Bytes(bytes)) => String::from_utf8(bytes.to_vec())
            .map_err(|_| Error::data(format_args!("${{{name}}} is not UTF-8."))),
        Some(value) => text_of(value),
    }
}

/// The type chooses the form of a time. Kafka's rule chooses by the number, and drops every date before 2 January 1970.
fn text_of(value: &Value) -> Result<String> {
    let form = match value {
        Value::Date(_) => "%Y-%m-%d",
        Value::Timestamp(_) => "%Y-%m-%dT%H:%M:%S%.3fZ",
        _ => return Ok(connect_api::values::to_text(value)),
    };
    let time = jiff::Timestamp::from_millisecond(value.as_millis().unwrap_or_default());
    Ok(time.map_err(|_| Error::data("A year in a variable may be 9999 at most."))?.strftime(form).to_string())
}

pub fn decimal_format() -> Key {
    choice("decimal.format", &["BASE64", "NUMERIC"], "A decimal in JSON: `BASE64` or `NUMERIC`.").low()
}

pub fn converter(config: &Config) -> Result<JsonConverter, ConfigError> {
    let keys = [
        ("schemas.enable", "false"),
        ("replace.null.with.default", "false"),
        ("decimal.format", config.string("decimal.format")),
    ];
    let keys = Properties::from(keys.map(|(name, value)| (name.to_owned(), value.to_owned())));
    JsonConverter::new(&JsonConverter::config_def().parse(&keys)?)
        .map_err(|error| ConfigError::about("decimal.format", error.message()))
}

/// The text with the blanks and line breaks around it, which the definition removes.
pub fn untrimmed<'a>(config: &'a Config, name: &str) -> &'a str {
    config.originals().get(name).map_or(config.string(name), String::as_str)
}
