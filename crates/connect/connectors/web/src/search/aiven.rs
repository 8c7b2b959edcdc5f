//! The keys of Aiven's OpenSearch sink.

use connect_api::{Config, ConfigDef, ConfigError, Key};

use super::server::Server;
use super::settings::{Id, Naming, Settings, Stream, connection_keys, document_keys, existing};
use crate::keys::{choice, given, group, list, number, switch, text, text_or, tls_settings, with_tls, word};

const USAGE: &str = "existing.resource.type";
const TEMPLATE: &str = "data.streams.existing.index.template.name";

pub fn config_def() -> ConfigDef {
    let definition =
        connection_keys().key(number("flush.timeout.ms", 10_000, 1, "The timeout for a whole request."));
    with_tls(group(document_keys(definition), "Documents", writing_keys()), "connection.")
        .refuse_unless(
            "connection.trust.all.certificates",
            &["false"],
            "Put the server's certificate into a trust store.",
        )
        .refuse_unless(
            "aws.*",
            &[""],
            "The connector does not sign requests for AWS. Use a user of the domain.",
        )
        .refuse_unless("routing.*", &["none", "false", ""], "Documents are routed by their ids.")
}

fn writing_keys() -> Vec<Key> {
    let usages = &[
        "none",
        "index",
        "data_stream",
        "datastream",
        "index_alias",
        "data_stream_alias",
        "datastream_alias",
    ];
    vec![
        choice(
            "index.write.method",
            &["insert", "upsert"],
            "`insert` replaces a document. `upsert` changes the record's fields.",
        ),
        choice(
            "key.ignore.id.strategy",
            &["topic.partition.offset", "record.key", "none"],
            "The id with `key.ignore`: `topic.partition.offset`, `record.key`, or `none` for the server's choice.",
        ),
        choice(
            "behavior.on.null.values",
            &["ignore", "fail", "delete"],
            "For a tombstone: `ignore`, `fail` or `delete`. Unset, one that would delete a document is a bad record, except after its delete event.",
        ),
        choice(
            "behavior.on.version.conflict",
            &["fail", "ignore", "warn", "report"],
            "For a document with a higher version: `fail`, `ignore`, `warn` or `report`.",
        ),
        switch("data.stream.enabled", false, "Writes to data streams."),
        text("data.stream.prefix", "Names a stream `prefix-topic`."),
        text_or(
            "data.stream.timestamp.field",
            "@timestamp",
            "A record without this field gets its timestamp there.",
        )
        .non_empty(),
        text(TEMPLATE, "The index template of the streams. It is created if it is missing."),
        choice(
            USAGE,
            usages,
            "Writes to an existing `index`, `data_stream`, `index_alias` or `data_stream_alias`.",
        ),
        list("topic.to.existing.resource.mapping", "`topic:resource` for each topic."),
    ]
}

pub fn read(config: &Config) -> Result<(Settings, Server), ConfigError> {
    let mut settings = Settings::new(config);
    settings.upserts = word(config, "index.write.method") == "upsert";
    settings.id_without_key = match &*word(config, "key.ignore.id.strategy") {
        "record.key" => Id::Key,
        "none" => Id::None,
        _ => Id::Coordinates,
    };
    let usage = word(config, USAGE);
    if config.boolean("data.stream.enabled") || usage.starts_with("data") {
        let time_field = config.string("data.stream.timestamp.field").to_owned();
        let template =
            given(config, TEMPLATE).unwrap_or("${stream}-connector-data-stream-template").to_owned();
        settings.stream =
            Some(Stream { time_sources: vec![time_field.clone()], time_field, template: Some(template) });
        if let Some(prefix) = given(config, "data.stream.prefix") {
            settings.naming = Naming::Pattern(format!("{prefix}-${{topic}}"));
        }
    }
    if let Some(naming) = existing(config, USAGE, usage != "none", "topic.to.existing.resource.mapping")? {
        settings.naming = naming;
    }
    settings.read_index_map(config)?;
    settings.check_upsert("index.write.method")?;
    let tls = ("connection.ssl.truststore.location", tls_settings(config, "connection."));
    Ok((settings, Server::new(config, false, tls, None)?))
}
