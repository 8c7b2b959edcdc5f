//! The nodes of a cluster: requests with failover, and the creation of indices, data streams and mappings.

use std::io::Write;

use connect_api::{Bytes, Config, ConfigError, Error, Properties, Result};
use flate2::Compression;
use flate2::write::GzEncoder;
use http_client::Proxy;
use http_client::http::Method;
use serde_json::{Value as Json, json};
use url::Url;

use super::settings::{Naming, Settings, Stream};
use crate::keys::{given, has_stores, millis, needed};
use crate::transport::{Client, Login, Options, Request, Response, encode, excerpt, parse_url, shown};

const URL: &str = "connection.url";
const ANSWER_BYTES_MAX: u64 = 64 << 20;

pub struct Server {
    client: Client,
    /// The first is the node in use.
    urls: Vec<Url>,
    compresses: bool,
}

impl Server {
    pub fn new(
        config: &Config,
        needs_tls: bool,
        tls: (&'static str, Properties),
        proxy: Option<Proxy>,
    ) -> Result<Server, ConfigError> {
        let listed = config.list(URL);
        let has_tls = needs_tls || listed.iter().any(|url| url.to_ascii_lowercase().starts_with("https:"));
        if has_stores(&tls.1) && !has_tls {
            return Err(ConfigError::about(
                URL,
                "A trust store or a key store needs a URL that begins with https://.",
            ));
        }
        let client = Client::new(Options {
            connect_time: millis(config, "connection.timeout.ms"),
            read_time: millis(config, "read.timeout.ms"),
            request_time: millis(config, "flush.timeout.ms"),
            idle_time: millis(config, "max.connection.idle.time.ms"),
            answer_bytes_max: ANSWER_BYTES_MAX,
            tls: has_tls.then_some(tls),
            proxy,
            login: login(config)?,
        })?;
        let urls = listed.iter().map(|text| node_url(text, has_tls)).collect::<Result<_, _>>()?;
        Ok(Server { client, urls, compresses: config.boolean("connection.compression") })
    }

    pub fn warnings(&self) -> Vec<String> {
        self.client.warnings.clone()
    }

    /// The error for an answer that the caller cannot use. It is retriable if the cluster is busy or not whole.
    pub fn error(&self, action: &str, response: &Response) -> Error {
        let text = format!("Could not {action}. {}", response.describe(&self.urls[0]));
        match response.status {
            408 | 429 | 500.. => Error::retriable(text),
            401 | 403 => {
                Error::failed(format_args!("{text}. Check the credentials and the user's privileges."))
            }
            _ => Error::failed(text),
        }
    }

    pub async fn bulk(&mut self, mut lines: Vec<u8>) -> Result<Response> {
        let mut headers = vec![("content-type".to_owned(), "application/x-ndjson".to_owned())];
        if self.compresses {
            let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
            encoder.write_all(&lines)?;
            lines = encoder.finish()?;
            headers.push(("content-encoding".to_owned(), "gzip".to_owned()));
        }
        let path = "_bulk?filter_path=error,items.*.status,items.*.error";
        self.send(Method::POST, path, headers, Some(lines.into())).await
    }

    /// Asks each node in turn until one answers.
    async fn send(
        &mut self,
        method: Method,
        path: &str,
        headers: Vec<(String, String)>,
        body: Option<Bytes>,
    ) -> Result<Response> {
        let mut others = self.urls.len() - 1;
        loop {
            let url = parse_url(URL, &format!("{}/{path}", self.urls[0].as_str().trim_end_matches('/')))?;
            let request =
                Request { method: method.clone(), url, headers: headers.clone(), body: body.clone() };
            let outcome = self.client.send(request).await;
            if others == 0 || outcome.as_ref().is_ok_and(|response| !matches!(response.status, 502..=504)) {
                return outcome;
            }
            others -= 1;
            self.urls.rotate_left(1);
        }
    }

    /// Fails unless the status is a success or one of `expected`.
    async fn call(
        &mut self,
        method: Method,
        path: &str,
        body: Option<Json>,
        expected: &[u16],
    ) -> Result<Response> {
        let headers =
            body.iter().map(|_| ("content-type".to_owned(), "application/json".to_owned())).collect();
        // Some proxies refuse a PUT without a length.
        let body = body.map(|json| json.to_string().into()).or((method == Method::PUT).then(Bytes::new));
        let response = self.send(method.clone(), path, headers, body).await?;
        match response.is_success() || expected.contains(&response.status) {
            true => Ok(response),
            false => Err(self.error(&format!("{method} /{path}"), &response)),
        }
    }

    /// Asks for the server's version. Returns the sentence for a connection test.
    pub async fn test(&mut self) -> Result<String> {
        let response = self.call(Method::GET, "", None, &[403]).await?;
        let server = shown(&self.urls[0]);
        if response.status == 403 {
            return Ok(format!(
                "{server} responds, but hides its version from this user. The sink does not need it."
            ));
        }
        let about: Json = serde_json::from_slice(&response.body).unwrap_or_default();
        match about["version"]["number"].as_str() {
            Some(version) => {
                Ok(format!("{server} accepts the request, and has version {}.", excerpt(version)))
            }
            None => Err(Error::failed(format_args!(
                "{server} responds, but not as Elasticsearch or OpenSearch does. Check {URL}."
            ))),
        }
    }

    /// A user who may only write gets 403. The bulk request then tells whether the resource is there.
    async fn is_missing(&mut self, path: &str) -> Result<bool> {
        Ok(self.call(Method::HEAD, path, None, &[403, 404]).await?.status == 404)
    }

    /// Creates the index or the data stream if it is missing, and gives `mapping` to an index that has none.
    pub async fn prepare(&mut self, settings: &Settings, name: &str, mapping: Option<Json>) -> Result<()> {
        let path = encode(name);
        if self.is_missing(&path).await? {
            match (&settings.naming, &settings.stream) {
                (Naming::Existing(_), _) => {
                    return Err(Error::failed(format_args!(
                        "The resource '{name}' does not exist. Create it first."
                    )));
                }
                (_, Some(stream)) => return self.create_stream(stream, name).await,
                // Another task may be faster. The bulk request tells of a name that the server refuses.
                (_, None) => {
                    let response = self.call(Method::PUT, &path, Some(json!({})), &[400, 403]).await?;
                    // The request for the mapping would only say that the index is missing.
                    if mapping.is_some() && !response.is_success() && self.is_missing(&path).await? {
                        return Err(self.error(&format!("create the index '{name}'"), &response));
                    }
                }
            }
        }
        let Some(mapping) = mapping.filter(|_| settings.stream.is_none()) else { return Ok(()) };
        let path = format!("{path}/_mapping");
        let response = self.call(Method::GET, &path, None, &[]).await?;
        let indices: Json = serde_json::from_slice(&response.body).unwrap_or_default();
        let is_unmapped = |index: &Json| index["mappings"].as_object().is_some_and(|rules| rules.is_empty());
        if indices.as_object().is_some_and(|indices| indices.values().all(is_unmapped)) {
            self.call(Method::PUT, &path, Some(mapping), &[]).await?;
        }
        Ok(())
    }

    /// The mapping of an index, or of the last index of an alias or a data stream. It is null if the server hides it.
    pub async fn mapping(&mut self, name: &str) -> Result<Json> {
        let response = self
            .call(Method::GET, &format!("{}/_mapping", encode(name)), None, &[400, 403, 404, 405])
            .await?;
        let indices: Json = serde_json::from_slice(&response.body).unwrap_or_default();
        let last = indices.as_object().and_then(|indices| indices.iter().max_by_key(|(index, _)| *index));
        Ok(last.map_or(Json::Null, |(_, index)| index["mappings"].clone()))
    }

    async fn create_stream(&mut self, stream: &Stream, name: &str) -> Result<()> {
        if let Some(template) = &stream.template {
            let path = format!("_index_template/{}", encode(&template.replace("${stream}", name)));
            if self.is_missing(&path).await? {
                // Only OpenSearch lets a template name the field.
                let data_stream = match &*stream.time_field {
                    "@timestamp" => json!({}),
                    field => json!({"timestamp_field": {"name": field}}),
                };
                let template = json!({"index_patterns": [name], "priority": 200, "data_stream": data_stream});
                self.call(Method::PUT, &path, Some(template), &[]).await?;
            }
        }
        // Elasticsearch refuses a body here, even an empty object.
        let response =
            self.call(Method::PUT, &format!("_data_stream/{}", encode(name)), None, &[400]).await?;
        // Without a template for streams, a bulk request would create a plain index of this name.
        if !response.is_success() && self.is_missing(&encode(name)).await? {
            return Err(self.error(&format!("create the data stream '{name}'"), &response));
        }
        Ok(())
    }
}

/// The scheme may be left out. With TLS, http becomes https.
pub fn node_url(text: &str, has_tls: bool) -> Result<Url, ConfigError> {
    match text.split_once("://").unwrap_or(("http", text)) {
        (scheme, rest) if scheme.eq_ignore_ascii_case("http") => {
            parse_url(URL, &format!("{}://{rest}", if has_tls { "https" } else { "http" }))
        }
        _ => parse_url(URL, text),
    }
}

fn login(config: &Config) -> Result<Login, ConfigError> {
    const KEY: &str = "connection.api.key";
    match (given(config, "connection.username"), given(config, KEY)) {
        (Some(_), Some(_)) => {
            Err(ConfigError::about(KEY, "Set connection.username or connection.api.key, not both."))
        }
        (Some(user), None) => {
            Ok(Login::basic(user, needed(config, "connection.password", "connection.username")?))
        }
        (None, Some(key)) => Login::header(KEY, format!("ApiKey {key}")),
        (None, None) if !config.string("connection.password").is_empty() => {
            Err(ConfigError::about("connection.password", "Set connection.username too."))
        }
        (None, None) => Ok(Login::OfUrl),
    }
}
