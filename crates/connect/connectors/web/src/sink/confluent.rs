//! The keys of Confluent's HTTP sink.

use connect_api::{Config, ConfigDef, ConfigError, Key, Regex};
use http_client::http::Method;

use super::plan::{ANSWER_BYTES_MAX, Format, Frame, Plan, converter, decimal_format, untrimmed};
use super::reporter;
use crate::confluent::{self, separator};
use crate::delivery::Behavior;
use crate::keys::{choice, chosen_word, count, group, number, secret, switch, text_or, word};
use crate::template::{HeaderTemplates, Place, Template};
use crate::tombstones;

const URL: &str = "http.api.url";

pub fn config_def() -> ConfigDef {
    own_keys().embed("", &confluent::config_def())
}

pub fn own_keys() -> ConfigDef {
    let request = vec![
        Key::string(URL).high().doc("The URL. It may have `${topic}`, `${key}` and `${field}`."),
        choice("request.method", &["POST", "PUT", "PATCH"], "`POST`, `PUT` or `PATCH`."),
        secret("headers", "Headers as `name:value`. The values may have the variables of the URL."),
        secret("sensitive.headers", "More headers."),
        separator("header.separator", "|", "The separator between two headers."),
        choice(
            "request.body.format",
            &["string", "json"],
            "`string` sends the text or the bytes of the value, `json` its JSON.",
        ),
        decimal_format(),
        choice(
            tombstones::KEY,
            &["ignore", "delete", "log", "fail"],
            "For a tombstone: `ignore`, `delete` (sends DELETE), `log` or `fail`. Unset, it is a bad record, except after its delete event.",
        ),
        choice(
            "behavior.on.error",
            &["fail", "log", "ignore"],
            "After the last retry: `fail`, or skip with `log` or `ignore`.",
        ),
        text_or("regex.patterns", "", "Patterns that are replaced in the text of each record."),
        text_or("regex.replacements", "", "Their replacements."),
        separator("regex.separator", "~", "The separator between two patterns or replacements."),
    ];
    let batches = vec![
        number("batch.max.size", 1, 0, "The most records in one request."),
        text_or(
            "batch.key.pattern",
            "",
            "Records share a request only if this text, with its variables, is equal.",
        ),
        text_or("batch.prefix", "", "The text before the first record."),
        text_or("batch.separator", ",", "The text between two records."),
        text_or("batch.suffix", "", "The text after the last record."),
        switch(
            "batch.json.as.array",
            true,
            "With `json`, puts the records into an array, also a single one.",
        ),
    ];
    reporter::with_keys(group(group(ConfigDef::new(), "Request", request), "Batches", batches))
}

pub fn read(config: &Config) -> Result<Plan, ConfigError> {
    let (url, server) = Template::of_url(URL, config.string(URL))?;
    let format = match &*word(config, "request.body.format") {
        "json" => Format::Json,
        _ => Format::Text,
    };
    let mut headers = confluent::headers(config, ["headers", "sensitive.headers"], "header.separator")?;
    if !headers.iter().any(|(name, _)| name == "content-type") {
        let kind = if format == Format::Json { "application/json" } else { "text/plain; charset=UTF-8" };
        headers.push(("content-type".to_owned(), kind.to_owned()));
    }
    let (retry, retried_statuses) = confluent::retries(config)?;
    Ok(Plan {
        client: confluent::client(config, &server, ANSWER_BYTES_MAX)?,
        method: match &*word(config, "request.method") {
            "put" => Method::PUT,
            "patch" => Method::PATCH,
            _ => Method::POST,
        },
        url,
        headers: HeaderTemplates::new(headers),
        batch_key: Template::new(config.string("batch.key.pattern"), Place::Plain),
        batch_size: count(config, "batch.max.size"),
        frame: frame(config, format),
        format,
        converter: converter(config)?,
        replacements: replacements(config)?,
        on_null: chosen_word(config, tombstones::KEY),
        on_error: Behavior::of(&word(config, "behavior.on.error")),
        retry,
        retried_statuses,
        backoff_after_retries: None,
    })
}

fn frame(config: &Config, format: Format) -> Frame {
    let [prefix, separator, suffix] =
        ["batch.prefix", "batch.separator", "batch.suffix"].map(|key| untrimmed(config, key).to_owned());
    if format == Format::Json && config.boolean("batch.json.as.array") {
        return Frame { prefix: prefix + "[", separator: ",".to_owned(), suffix: format!("]{suffix}") };
    }
    Frame { prefix, separator, suffix }
}

fn replacements(config: &Config) -> Result<Vec<(Regex, String)>, ConfigError> {
    const KEY: &str = "regex.patterns";
    if config.string(KEY).is_empty() {
        return Ok(Vec::new());
    }
    let [patterns, replacements] = [KEY, "regex.replacements"]
        .map(|key| config.string(key).split(config.string("regex.separator")).collect::<Vec<_>>());
    if patterns.len() != replacements.len() {
        return Err(ConfigError::about(
            KEY,
            "regex.replacements must have one item for each of regex.patterns.",
        ));
    }
    let pair = |(pattern, replacement): (&str, &str)| match Regex::new(pattern) {
        Ok(regex) => Ok((regex, replacement.to_owned())),
        Err(error) => Err(ConfigError::invalid(KEY, pattern, error)),
    };
    patterns.into_iter().zip(replacements).map(pair).collect()
}
