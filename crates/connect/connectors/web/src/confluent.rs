//! The keys that Confluent's HTTP sink and HTTP source share: logins, retries, time limits, proxy and TLS.

use std::time::Duration;

use connect_api::{Config, ConfigDef, ConfigError, Key};
use url::Url;

use crate::keys::{
    choice, given, group, has_stores, millis, needed, number, secret, switch, text, text_or, tls_settings,
    with_tls, word,
};
use crate::transport::{
    Backoff, Client, Login, OAuth, Options, Retry, Statuses, parse_headers, parse_url, proxy,
};

/// Servers close idle connections after a few seconds, and a request on such a connection would fail.
pub const IDLE_TIME: Duration = Duration::from_secs(4);

pub fn config_def() -> ConfigDef {
    let connection = vec![
        number("max.retries", 10, 0, "How often a request is retried."),
        number(
            "retry.backoff.ms",
            3000,
            0,
            "The initial backoff. A longer `Retry-After` takes precedence, up to an hour.",
        ),
        choice(
            "retry.backoff.policy",
            &["EXPONENTIAL_WITH_JITTER", "CONSTANT_VALUE"],
            "Whether the backoff doubles, up to a minute, or is `CONSTANT_VALUE`.",
        ),
        text_or("retry.on.status.codes", "400-", "The statuses that are repeated, such as `408,429,500-`."),
        number("http.connect.timeout.ms", 30_000, 1, "The timeout for a connection."),
        number("http.request.timeout.ms", 30_000, 1, "The timeout for a request and its response."),
        text("http.proxy.host", "A proxy that allows `CONNECT`."),
        number("http.proxy.port", 0, 0, "The port of the proxy."),
        text("http.proxy.user", "The user at the proxy."),
        secret("http.proxy.password", "The password at the proxy."),
        switch("https.ssl.enabled", false, "Refuses a URL that is not https."),
        switch("https.host.verifier.enabled", true, "Whether the certificate must name the host."),
    ];
    let definition = group(group(ConfigDef::new(), "Authentication", login_keys()), "Connection", connection);
    with_tls(definition, "https.")
        .refuse_unless("oauth2.jwt.enabled", &["false"], "The connector signs no JWT. Use a client secret.")
        .without_effect(&["oauth2.jwt.*"], "It belongs to oauth2.jwt.enabled.")
        .without_effect(
            &["confluent.license", "confluent.topic", "confluent.topic.*"],
            "Barnabas needs no licence.",
        )
}

fn login_keys() -> Vec<Key> {
    let types = &["none", "basic", "bearer", "oauth2"];
    vec![
        choice(
            "auth.type",
            types,
            "`none`, `basic`, `bearer` or `oauth2`. With `none`, credentials in the URL are used.",
        ),
        text("connection.user", "The user for `basic`."),
        secret("connection.password", "The password for `basic`."),
        secret("bearer.token", "The token for `bearer`."),
        text("oauth2.token.url", "Where the client credentials grant gives a token."),
        text("oauth2.client.id", "The client's id."),
        secret("oauth2.client.secret", "The client's secret."),
        choice(
            "oauth2.client.auth.mode",
            &["header", "url"],
            "`url` sends the id and the secret in the form.",
        ),
        text_or("oauth2.client.scope", "any", "The scope. Empty sends none."),
        text_or("oauth2.token.property", "access_token", "The member of the response that has the token."),
        secret("oauth2.client.headers", "More headers for the identity provider, as `name:value`."),
        separator("oauth2.client.header.separator", "|", "The separator between them."),
    ]
}

pub fn separator(name: &'static str, default: &str, doc: &str) -> Key {
    text_or(name, default, doc).non_empty().low()
}

/// The headers in two keys with one separator.
pub fn headers(
    config: &Config,
    keys: [&str; 2],
    separator: &str,
) -> Result<Vec<(String, String)>, ConfigError> {
    let [first, second] = keys.map(|key| parse_headers(key, config.string(key), config.string(separator)));
    Ok([first?, second?].concat())
}

pub fn retries(config: &Config) -> Result<(Retry, Statuses), ConfigError> {
    let is_constant = word(config, "retry.backoff.policy") == "constant_value";
    let retry = Retry::new(config, if is_constant { Backoff::Constant } else { Backoff::Doubling });
    Ok((retry, Statuses::parse(config.string("retry.on.status.codes"))?))
}

/// The client for the server of `url`.
pub fn client(config: &Config, url: &Url, answer_bytes_max: u64) -> Result<Client, ConfigError> {
    let mut settings = tls_settings(config, "https.");
    settings.remove("ssl.enabled");
    if !config.boolean("https.host.verifier.enabled") {
        settings.insert("ssl.endpoint.identification.algorithm".to_owned(), String::new());
    }
    let is_secure = |key| config.string(key).to_ascii_lowercase().starts_with("https:");
    let has_tls = url.scheme() == "https" || is_secure("oauth2.token.url") || is_secure("http.proxy.host");
    if (config.boolean("https.ssl.enabled") && url.scheme() != "https") || (has_stores(&settings) && !has_tls)
    {
        return Err(ConfigError::about(
            "https.ssl.enabled",
            "The https.ssl.* keys need a URL that begins with https://.",
        ));
    }
    let [host, user, password] =
        ["http.proxy.host", "http.proxy.user", "http.proxy.password"].map(|key| config.string(key));
    let request_time = millis(config, "http.request.timeout.ms");
    Client::new(Options {
        connect_time: millis(config, "http.connect.timeout.ms"),
        read_time: request_time,
        request_time,
        idle_time: IDLE_TIME,
        answer_bytes_max,
        tls: has_tls.then_some(("https.ssl.truststore.location", settings)),
        proxy: proxy("http.proxy.host", host, config.integer("http.proxy.port"), user, password)?,
        login: login(config)?,
    })
}

fn login(config: &Config) -> Result<Login, ConfigError> {
    let kind = word(config, "auth.type");
    let needed = |key| needed(config, key, &format!("auth.type={kind}"));
    Ok(match &*kind {
        "basic" => Login::basic(needed("connection.user")?, config.string("connection.password")),
        "bearer" => Login::header("bearer.token", format!("Bearer {}", needed("bearer.token")?))?,
        "oauth2" => Login::oauth(OAuth {
            url: parse_url("oauth2.token.url", needed("oauth2.token.url")?)?,
            client: [
                ("client_id", needed("oauth2.client.id")?),
                ("client_secret", needed("oauth2.client.secret")?),
            ],
            is_client_in_form: word(config, "oauth2.client.auth.mode") == "url",
            form: vec![("grant_type", "client_credentials"), ("scope", config.string("oauth2.client.scope"))],
            headers: parse_headers(
                "oauth2.client.headers",
                config.string("oauth2.client.headers"),
                config.string("oauth2.client.header.separator"),
            )?,
            token_property: given(config, "oauth2.token.property").unwrap_or("access_token"),
        }),
        _ => Login::OfUrl,
    })
}
