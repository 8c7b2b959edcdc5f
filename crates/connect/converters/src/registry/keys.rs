//! The keys that the three converters with a registry share. `barnabas-schema-client` and `barnabas-serdes` read them.

use connect_api::{ConfigDef, Key};

pub(crate) fn switch(name: &'static str, default: bool, doc: &str) -> Key {
    Key::boolean(name).default(default).doc(doc)
}

pub(crate) fn common() -> ConfigDef {
    let text = |name, doc: &str| Key::string(name).optional().doc(doc);
    let secret = |name, doc: &str| Key::password(name).optional().doc(doc);
    let number =
        |name, default: i32, least, doc: &str| Key::int(name).default(default).at_least(least).low().doc(doc);
    let strategies = "TopicNameStrategy (the default), RecordNameStrategy or TopicRecordNameStrategy.";
    let placements =
        "PrefixSchemaIdSerializer (the default) or HeaderSchemaIdSerializer. Both forms are read.";
    let keys = [
        Key::list("schema.registry.url").high().doc("The URLs of the registry."),
        switch("auto.register.schemas", true, "Whether a source registers a schema that the subject lacks."),
        switch("normalize.schemas", false, "Whether the registry normalizes a schema before it compares it."),
        switch(
            "use.latest.version",
            false,
            "Whether a source writes with the subject's latest version. Fields are matched by name.",
        ),
        Key::int("use.schema.id").default(-1).doc("The id of the schema with which a source writes."),
        switch(
            "latest.compatibility.strict",
            true,
            "Whether the latest version must be able to read the record's own schema.",
        ),
        switch("id.compatibility.strict", true, "The same for `use.schema.id`."),
        text("key.subject.name.strategy", strategies),
        text("value.subject.name.strategy", strategies),
        text("key.schema.id.serializer", placements),
        text("value.schema.id.serializer", placements),
        number("schemas.cache.size", 1000, 1, "The most schemas that the converter keeps."),
        number("schemas.cache.config", 1000, 1, "An older name of `schemas.cache.size`."),
        number("max.schemas.per.subject", 1000, 1, "The most schemas that the registry's client keeps."),
        number(
            "latest.cache.ttl.sec",
            60,
            -1,
            "How long the latest version is used before it is fetched from the registry again.",
        ),
        Key::int("http.connect.timeout.ms")
            .optional()
            .low()
            .doc("The timeout for a connection to the registry."),
        number("http.read.timeout.ms", 30_000, 1, "The timeout for one lookup, with all its retries."),
        Key::int("max.retries").optional().low().doc("How often the URLs are tried again within that time."),
        Key::int("retries.wait.ms").optional().low().doc("The initial backoff between retries."),
        text("basic.auth.credentials.source", "URL, USER_INFO or SASL_INHERIT."),
        secret("basic.auth.user.info", "`user:password`"),
        secret("schema.registry.basic.auth.user.info", "An older name of `basic.auth.user.info`."),
        secret("sasl.jaas.config", "The credentials for SASL_INHERIT."),
        secret("bearer.auth.token", "A fixed bearer token."),
        secret("bearer.auth.client.secret", "The secret of an OAuth client."),
    ];
    keys.into_iter()
        .fold(ConfigDef::new(), ConfigDef::key)
        .pattern("bearer.auth.*", "The other keys of OAuth authentication.")
        .pattern(
            "schema.registry.*",
            "TLS (`schema.registry.ssl.*`), and the client's keys with this prefix.",
        )
        .refuse("rule.*", "Rules of data contracts, such as the encryption of fields, are not run.")
        .refuse("use.latest.with.metadata", "Choose the schema with `use.schema.id`.")
        .refuse_unless(
            "context.name.strategy",
            &["io.confluent.kafka.serializers.context.NullContextNameStrategy"],
            "Put the context into the URL: `http://host/contexts/.name`.",
        )
        .refuse_unless("proxy.host", &[""], "The registry is reached directly.")
        .refuse_unless(
            "generalized.sum.type.support",
            &["false"],
            "Unions and enums keep the form of their own format.",
        )
}
