//! The keys of Aiven's HTTP sink.

use std::time::Duration;

use connect_api::{Config, ConfigDef, ConfigError, Key};
use http_client::http::Method;

use super::plan::{ANSWER_BYTES_MAX, Format, Frame, Plan, converter, decimal_format, untrimmed};
use crate::confluent::IDLE_TIME;
use crate::delivery::Behavior;
use crate::keys::{
    choice, count, given, group, has_stores, millis, needed, number, secret, switch, text, text_or,
    tls_settings, with_tls, word,
};
use crate::template::{HeaderTemplates, Place, Template};
use crate::transport::{
    Backoff, Client, Login, OAuth, Options, Retry, Statuses, parse_headers, parse_url, proxy,
};

const URL: &str = "http.url";
const TOKEN_URL: &str = "oauth2.access.token.url";
const LAST_BACKOFF: &str = "kafka.retry.backoff.ms";

pub fn config_def() -> ConfigDef {
    let request = vec![
        Key::string(URL).high().doc("The URL. It may have `${topic}`, `${key}` and `${field}`."),
        text("http.headers.content.type", "The header `Content-Type`."),
        secret("http.headers.additional", "More headers as `name:value`, with commas between them."),
        decimal_format(),
        switch("batching.enabled", false, "Sends several records in one request."),
        number("batch.max.size", 500, 1, "The most records in one request."),
        text_or(
            "batch.prefix",
            "",
            "The text before the first record. All three may have `\\n`, `\\r` and `\\t`.",
        ),
        text_or("batch.separator", "\\n", "The text between two records."),
        text_or("batch.suffix", "\\n", "The text after the last record."),
        number("max.retries", 1, 0, "How often a request is retried."),
        number(
            "retry.backoff.ms",
            3000,
            0,
            "The retry backoff. A longer `Retry-After` takes precedence, up to an hour.",
        ),
        Key::long(LAST_BACKOFF)
            .optional()
            .between(0, 86_400_000)
            .doc("If a server is down, the task waits this long instead of failing."),
        number("http.timeout", 30, 1, "The timeout in seconds for a request and its response."),
        text("http.proxy.host", "A proxy that allows `CONNECT`."),
        number("http.proxy.port", -1, -1, "The port of the proxy."),
    ];
    with_tls(group(group(ConfigDef::new(), "Request", request), "Authentication", login_keys()), "http.")
        .refuse_unless(
            "http.ssl.trust.all.certs",
            &["false"],
            "Put the server's certificate into a trust store.",
        )
        .without_effect(&["max.outstanding.records"], "A task holds the records of one poll.")
}

fn login_keys() -> Vec<Key> {
    vec![
        choice("http.authorization.type", &["none", "static", "oauth2"], "`none`, `static` or `oauth2`."),
        secret("http.headers.authorization", "The header `Authorization` for `static`."),
        text(TOKEN_URL, "Where the client credentials grant gives a token."),
        text("oauth2.client.id", "The client's id."),
        secret("oauth2.client.secret", "The client's secret."),
        choice(
            "oauth2.client.authorization.mode",
            &["HEADER", "URL"],
            "`URL` sends the id and the secret in the form.",
        ),
        text("oauth2.client.scope", "The scope."),
        text_or("oauth2.grant.type", "client_credentials", "The grant type."),
        text_or("oauth2.request.grant.type.property", "grant_type", "Its name in the form."),
        text_or("oauth2.request.client.id.property", "client_id", "The name of the id in the form."),
        text_or(
            "oauth2.request.client.secret.property",
            "client_secret",
            "The name of the secret in the form.",
        ),
        text_or(
            "oauth2.response.token.property",
            "access_token",
            "The member of the response that has the token.",
        ),
    ]
}

pub fn read(config: &Config) -> Result<Plan, ConfigError> {
    const TYPE: &str = "http.headers.content.type";
    let (url, server) = Template::of_url(URL, config.string(URL))?;
    let mut headers =
        parse_headers("http.headers.additional", config.string("http.headers.additional"), ",")?;
    if let Some(kind) = given(config, TYPE) {
        headers.extend(parse_headers(TYPE, &format!("content-type:{kind}"), "\0")?);
    }
    let has_batches = config.boolean("batching.enabled");
    let [prefix, separator, suffix] =
        ["batch.prefix", "batch.separator", "batch.suffix"].map(|key| unescaped(untrimmed(config, key)));
    Ok(Plan {
        client: client(config, server.scheme() == "https")?,
        method: Method::POST,
        url,
        headers: HeaderTemplates::new(headers),
        batch_key: Template::new("", Place::Plain),
        batch_size: if has_batches { count(config, "batch.max.size") } else { 1 },
        frame: if has_batches { Frame { prefix, separator, suffix } } else { Frame::default() },
        format: Format::TextOrJson,
        converter: converter(config)?,
        replacements: Vec::new(),
        on_null: Some("fail".to_owned()),
        on_error: Behavior::Fail,
        retry: Retry::new(config, Backoff::Constant),
        retried_statuses: Statuses::parse("400-")?,
        backoff_after_retries: config.optional_integer(LAST_BACKOFF).map(|_| millis(config, LAST_BACKOFF)),
    })
}

fn unescaped(text: &str) -> String {
    let parts =
        text.split("\\\\").map(|part| part.replace("\\n", "\n").replace("\\r", "\r").replace("\\t", "\t"));
    parts.collect::<Vec<_>>().join("\\")
}

fn client(config: &Config, is_secure: bool) -> Result<Client, ConfigError> {
    let mut settings = tls_settings(config, "http.");
    settings.remove("ssl.trust.all.certs");
    let has_tls = is_secure || config.string(TOKEN_URL).to_ascii_lowercase().starts_with("https:");
    if has_stores(&settings) && !has_tls {
        return Err(ConfigError::about(URL, "The http.ssl.* keys need a URL that begins with https://."));
    }
    let time = Duration::from_secs(config.integer("http.timeout").unsigned_abs());
    Client::new(Options {
        connect_time: time,
        read_time: time,
        request_time: time,
        idle_time: IDLE_TIME,
        answer_bytes_max: ANSWER_BYTES_MAX,
        tls: has_tls.then_some(("http.ssl.truststore.location", settings)),
        proxy: proxy(
            "http.proxy.host",
            config.string("http.proxy.host"),
            config.integer("http.proxy.port"),
            "",
            "",
        )?,
        login: login(config)?,
    })
}

fn login(config: &Config) -> Result<Login, ConfigError> {
    const HEADER: &str = "http.headers.authorization";
    let kind = word(config, "http.authorization.type");
    let needed = |key| needed(config, key, &format!("http.authorization.type={kind}"));
    match &*kind {
        "static" => Login::header(HEADER, needed(HEADER)?.to_owned()),
        _ if given(config, HEADER).is_some() => {
            Err(ConfigError::about(HEADER, format!("{HEADER} needs http.authorization.type=static.")))
        }
        "oauth2" => Ok(Login::oauth(OAuth {
            url: parse_url(TOKEN_URL, needed(TOKEN_URL)?)?,
            client: [
                (config.string("oauth2.request.client.id.property"), needed("oauth2.client.id")?),
                (config.string("oauth2.request.client.secret.property"), needed("oauth2.client.secret")?),
            ],
            is_client_in_form: word(config, "oauth2.client.authorization.mode") == "url",
            form: vec![
                (config.string("oauth2.request.grant.type.property"), config.string("oauth2.grant.type")),
                ("scope", config.string("oauth2.client.scope")),
            ],
            headers: Vec::new(),
            token_property: config.string("oauth2.response.token.property"),
        })),
        _ => Ok(Login::OfUrl),
    }
}
