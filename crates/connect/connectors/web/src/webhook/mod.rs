//! Receives HTTP requests and writes each as a record. A request gets 200 only after Kafka has the record.

pub(crate) mod check;
mod handler;
mod task;

use connect_api::{Config, ConfigDef, ConfigError, Key, SourceConnector};

use crate::keys::{choice, group, list, number, secret, text, text_or};

#[derive(Default)]
pub struct WebhookSource;

impl SourceConnector for WebhookSource {
    const CLASS: &'static str = "barnabas.connect.WebhookSourceConnector";
    type Task = task::WebhookTask;

    fn config_def() -> ConfigDef {
        let keys = vec![
            Key::string("topic").non_empty().high().doc("The topic for the requests."),
            Key::int("webhook.port").between(1, 65_535).high().doc("The port to listen on."),
            text_or("webhook.listen.address", "0.0.0.0", "The address to listen on."),
            text_or("webhook.path", "/", "The path of the requests."),
            choice(
                "webhook.auth.type",
                &["token", "hmac", "none"],
                "How a sender proves itself: `token`, `hmac` or `none`.",
            )
            .high(),
            secret("webhook.secret", "The token, or the key of the HMAC.").high(),
            text(
                "webhook.auth.header",
                "The header of the proof. Without it: `Authorization` or `X-Hub-Signature-256`.",
            ),
            choice("webhook.hmac.algorithm", &["sha256", "sha1", "sha512"], "`sha256`, `sha1` or `sha512`."),
            choice(
                "webhook.value.format",
                &["string", "bytes", "json"],
                "The body becomes a `string`, `bytes`, or parsed `json`.",
            ),
            text("webhook.key.header", "The header whose value is the record's key."),
            text("webhook.key.json.pointer", "The member of a JSON body whose value is the record's key."),
            list(
                "webhook.headers",
                "The headers that the record gets. `*` is all but credentials and cookies.",
            ),
            number("webhook.max.body.bytes", 1_000_000, 1, "A larger body gets 413."),
            number(
                "webhook.max.pending.requests",
                100,
                1,
                "The most requests that wait for Kafka. Further ones get 503.",
            ),
            number("webhook.timeout.ms", 9000, 1, "A request that waits longer for Kafka gets 503."),
            text(
                "webhook.ssl.keystore.location",
                "The file of the server's key and certificate. It switches HTTPS on.",
            ),
            secret("webhook.ssl.keystore.password", "The password of the key store."),
            secret("webhook.ssl.key.password", "The password of the key."),
        ];
        group(ConfigDef::new(), "Webhook", keys).pattern(
            "webhook.ssl.*",
            "Kafka's other TLS settings, such as `ssl.keystore.type` and `ssl.client.auth`.",
        )
    }

    async fn validate(config: &Config) -> Vec<ConfigError> {
        [handler::Rules::new(config).err(), task::security(config).err()].into_iter().flatten().collect()
    }

    /// A sender that has missed the answer sends its request again.
    fn supports_exactly_once(_: &Config) -> Option<bool> {
        Some(false)
    }
}
