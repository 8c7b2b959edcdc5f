//! The request for one entity. Its name comes from the configuration and is put in as it is. The offset comes from the
//! server and is encoded.

use std::sync::Arc;

use connect_api::{Config, ConfigError, Result, SourcePartition};
use http_client::http::Method;

use super::ENTITIES;
use crate::confluent;
use crate::keys::word;
use crate::template::{HeaderTemplates, Place, Template};
use crate::transport::{Client, Request, Retry, Statuses};

pub const PARTITION: &str = "entityName";
const NAME: &str = "${entityName}";
const BODY: &str = "http.request.body";
const TOPIC: &str = "topic.name.pattern";

pub struct Entity {
    pub topic: Arc<str>,
    pub partition: SourcePartition,
    pub client: Client,
    pub retry: Retry,
    pub retried_statuses: Statuses,
    url: Template,
    headers: HeaderTemplates,
    /// `None` for a GET.
    body: Option<Template>,
}

pub fn read_all(config: &Config) -> Result<Vec<Entity>, ConfigError> {
    let names = config.list(ENTITIES);
    let mut entities = vec![Entity::new(config, names.first().map_or("", String::as_str), None)?];
    for name in names.iter().skip(1) {
        entities.push(Entity::new(config, name, Some(entities[0].client.clone()))?);
    }
    Ok(entities)
}

impl Entity {
    /// The entities of a task share one client, and so one token.
    fn new(config: &Config, name: &str, client: Option<Client>) -> Result<Entity, ConfigError> {
        let named = |key: &str| match config.string(key) {
            text if name.is_empty() && text.contains(NAME) => {
                Err(ConfigError::about(key, format!("{key} has {NAME}. Set {ENTITIES}, or change {key}.")))
            }
            text => Ok(text.replace(NAME, name)),
        };
        let parameters = named("http.request.parameters")?;
        let address =
            with_query(named("url")?, parameters.split(config.string("http.request.parameters.separator")));
        let (url, server) = Template::of_url("url", &address)?;
        let keys = ["http.request.headers", "http.request.sensitive.headers"];
        let mut headers = confluent::headers(config, keys, "http.request.headers.separator")?;
        headers.iter_mut().for_each(|(_, value)| *value = value.replace(NAME, name));
        let body = body(config, &named(BODY)?, &mut headers)?;
        let (headers, (retry, retried_statuses)) =
            (HeaderTemplates::new(headers), confluent::retries(config)?);
        let mut variables = url.names().chain(headers.names()).chain(body.iter().flat_map(Template::names));
        if let Some(unknown) = variables.find(|variable| *variable != "offset") {
            return Err(ConfigError::about(
                "url",
                format!("The request has ${{{unknown}}}. It may have ${{offset}} and {NAME}."),
            ));
        }
        drop(variables);
        let bytes_max = config.integer("http.response.max.bytes").unsigned_abs();
        let client = client.map_or_else(|| confluent::client(config, &server, bytes_max), Ok)?;
        let (topic, partition) = (named(TOPIC)?.into(), SourcePartition::new([(PARTITION, name)]));
        Ok(Entity { topic, partition, client, retry, retried_statuses, url, headers, body })
    }

    pub fn request(&self, offset: &str) -> Result<Request> {
        let value_of = |_: &str| Ok(offset.to_owned());
        Ok(Request {
            method: if self.body.is_some() { Method::POST } else { Method::GET },
            url: self.url.fill_url(value_of)?,
            headers: self.headers.fill(value_of)?,
            body: self.body.as_ref().map(|body| body.fill(value_of)).transpose()?.map(Into::into),
        })
    }
}

fn with_query<'a>(mut url: String, parameters: impl Iterator<Item = &'a str>) -> String {
    for parameter in parameters.filter(|parameter| !parameter.is_empty()) {
        url.push(if url.contains('?') { '&' } else { '?' });
        url += &parameter.replace('&', "%26").replace('#', "%23");
    }
    url
}

/// A body that begins with a bracket is JSON, and any other is a form.
fn body(
    config: &Config,
    text: &str,
    headers: &mut Vec<(String, String)>,
) -> Result<Option<Template>, ConfigError> {
    if word(config, "http.request.method") == "get" {
        let refused = || Err(ConfigError::about(BODY, format!("{BODY} needs http.request.method=POST.")));
        return if text.is_empty() { Ok(None) } else { refused() };
    }
    let (kind, place) = match text.starts_with(['{', '[']) {
        true => ("application/json", Place::Json),
        false => ("application/x-www-form-urlencoded", Place::Url),
    };
    if !headers.iter().any(|(name, _)| name == "content-type") {
        headers.push(("content-type".to_owned(), kind.to_owned()));
    }
    Ok(Some(Template::new(text, place)))
}
